//! Updates objects, and retries on conflicts.

use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer};

/// Reads, edits and replaces an object, and retries after a conflict. `edit` returns whether it changed anything.
/// Returns `None` if the object does not exist.
pub async fn edit_with_retry<K>(
    writer: &Writer,
    namespace: Option<&str>,
    name: &str,
    edit: impl Fn(&mut K) -> bool,
) -> Result<Option<K>, ApiError>
where
    K: Resource<DynamicType = ()> + Serialize + DeserializeOwned + 'static,
{
    let mut retry = ConflictRetry::with_jitter();
    loop {
        let Some(mut live) = writer.get::<K>(namespace, name).await? else {
            return Ok(None);
        };
        if !edit(&mut live) {
            return Ok(Some(live));
        }
        match writer.replace(&live).await {
            Ok(written) => return Ok(Some(written)),
            Err(error) => retry.retry_if_conflict(error).await?,
        }
    }
}

/// Sets an annotation, and returns whether it changed.
pub fn annotate<K: ResourceExt>(object: &mut K, key: &str, value: &str) -> bool {
    object
        .annotations_mut()
        .insert(key.to_owned(), value.to_owned())
        .as_deref()
        != Some(value)
}

/// Sets or removes an annotation, and returns whether it changed.
pub fn set_annotation<K: ResourceExt>(object: &mut K, key: &str, value: Option<&str>) -> bool {
    match value {
        Some(value) => annotate(object, key, value),
        None => object.annotations_mut().remove(key).is_some(),
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::member::MemberCluster;

    use super::*;

    #[test]
    fn annotate_returns_whether_the_value_changed() {
        let mut cluster = MemberCluster::default();
        assert!(annotate(&mut cluster, "a", "b"));
        assert!(!annotate(&mut cluster, "a", "b"));
        assert!(annotate(&mut cluster, "a", "c"));
    }
}

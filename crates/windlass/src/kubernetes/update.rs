//! Updates objects, and retries on conflicts.

use std::time::Duration;

use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_cluster::{ApiError, Writer, clock};

/// The maximum number of attempts if writes conflict.
pub const TRIES: usize = 5;

/// Waits a short, random time before the next attempt.
pub async fn conflict_delay() {
    clock::sleep(clock::jitter(Duration::from_millis(100), 0.5)).await;
}

/// Reads, edits and replaces an object, and retries after a conflict. `edit` returns whether it changed anything.
/// Returns `None` if the object does not exist.
pub async fn change<K>(
    writer: &Writer,
    namespace: Option<&str>,
    name: &str,
    edit: impl Fn(&mut K) -> bool,
) -> Result<Option<K>, ApiError>
where
    K: Resource<DynamicType = ()> + Serialize + DeserializeOwned,
{
    let mut conflict = ApiError::transient("it keeps changing");
    for _ in 0..TRIES {
        let Some(mut live) = writer.get::<K>(namespace, name).await? else {
            return Ok(None);
        };
        if !edit(&mut live) {
            return Ok(Some(live));
        }
        match writer.replace(&live).await {
            Err(error @ ApiError::Conflict(_)) => conflict = error,
            other => return other.map(Some),
        }
        conflict_delay().await;
    }
    Err(conflict)
}

/// Sets an annotation, and returns whether it changed.
pub fn annotate<K: ResourceExt>(object: &mut K, key: &str, value: &str) -> bool {
    object
        .annotations_mut()
        .insert(key.to_owned(), value.to_owned())
        .as_deref()
        != Some(value)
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

//! Finds the hub that manages a cluster, and the placement that an object belongs to.

use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::Unreadable;
use windlass_member::claim::{self, Claim};

/// Returns an error message if another hub has locked the cluster. `hub` is this hub's UID.
pub(crate) fn ownership_lock_conflict(
    works: &[AppliedWork],
    cluster: &MemberCluster,
    hub: &str,
) -> Option<String> {
    let ownership_lock = works.iter().find(|work| work.name_any() == claim::NAME)?;
    let ownership_lock = Claim::of(ownership_lock)?;
    let copy = cluster.annotations().get(keys::HUB_COPY);
    let us = claim::hub_name(hub, copy.map(String::as_str));
    if ownership_lock.hub == us && ownership_lock.contested_by.is_none() {
        return None;
    }
    Some(other_hub_message(cluster, &ownership_lock.whose()))
}

/// The error message for a cluster that the hub `other` manages.
pub(crate) fn other_hub_message(cluster: &MemberCluster, other: &str) -> String {
    let mode = if cluster.is_push() { "" } else { " --pull" };
    format!(
        "cluster {} is managed by another hub, {other}; to let this hub manage it: windlass join {0}{mode} \
         --take-over --member-context CONTEXT",
        cluster.name_any()
    )
}

/// The placement that an unreadable binding belongs to.
pub(crate) fn placement_of_unreadable(binding: &Unreadable) -> Option<ObjectKey> {
    let name = binding
        .metadata
        .labels
        .as_ref()?
        .get(labels::PARENT_PLACEMENT)?;
    Some(ObjectKey::namespaced(&binding.key.namespace, name))
}

/// The placement in an AppliedWork's labels. Older AppliedWorks have no labels.
pub(crate) fn placement_of(work: &AppliedWork) -> Option<ObjectKey> {
    let name = work.labels().get(labels::PARENT_PLACEMENT)?;
    let namespace = work.labels().get(labels::PARENT_NAMESPACE);
    Some(ObjectKey::namespaced(
        namespace.map(String::as_str).unwrap_or_default(),
        name,
    ))
}

#[cfg(test)]
mod tests {
    use windlass_api::work::AppliedWorkSpec;

    use super::*;

    #[test]
    fn foreign_or_contested_ownership_lock_is_detected() {
        // The hub in the ownership lock, who contests it, this hub's copy ID, and whether another hub manages the
        // cluster.
        let rows = [
            (None, None, None, false),
            (Some("us"), None, None, false),
            (Some("us/copy"), None, None, true),
            (Some("us/copy"), None, Some("copy"), false),
            (Some("us"), Some("x"), None, true),
            (Some("them"), None, None, true),
        ];
        for (hub, contested, copy, is_another) in rows {
            let mut work = AppliedWork::new(claim::NAME, AppliedWorkSpec::default());
            let annotations = [
                ("windlass.dev/hub-uid", hub),
                ("windlass.dev/contested-by", contested),
            ];
            for (key, value) in annotations {
                let value = value.map(|value| (key.to_owned(), value.to_owned()));
                work.annotations_mut().extend(value);
            }
            let mut cluster = MemberCluster::default();
            let copy = copy.map(|copy| (keys::HUB_COPY.to_owned(), copy.to_owned()));
            cluster.annotations_mut().extend(copy);
            let reported = ownership_lock_conflict(&[work], &cluster, "us");
            assert_eq!(reported.is_some(), is_another, "{hub:?} {contested:?}");
            assert_eq!(ownership_lock_conflict(&[], &cluster, "us"), None);
        }
    }
}

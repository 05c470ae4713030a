//! A member's namespace that is being deleted. The hub helps its deletion, and reports what blocks it.
//!
//! | the namespace is deleted | what happens |
//! |---|---|
//! | because its cluster leaves or changes its mode | see [`super::leave`] and [`crate::members::migrate`] |
//! | but its cluster stays, or was recreated with the same name | its Works are deleted; the namespace is recreated afterwards |
//! | after its cluster was deleted without the hub | its Works are deleted |
//!
//! The agent's rights are among the first objects to be deleted in it. So even a working agent may be unable to
//! remove its finalizers from the Works, and without the hub the namespace would stay forever. The objects that the
//! Works placed stay.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Resource, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;

use super::super::Members;

impl Members {
    /// Unblocks the deletion of the namespace of a cluster that stays. Returns what the deletion waits for.
    pub(super) async fn unblock_namespace_deletion(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Option<String>, ApiError> {
        let name = names::member_namespace(&cluster.name_any());
        let cached = self.world.pull.namespaces.get(&ObjectKey::cluster(&name));
        let Some(cached) = cached.filter(|cached| is_terminating(&cached.metadata)) else {
            return Ok(None);
        };
        self.delete_works_and_namespace(&name).await?;
        let whose = describe_namespace_owner(&cached.metadata, cluster);
        let waits = self.namespace_wait_message(&name).await?;
        Ok(Some(format!(
            "{waits}; it belongs to {whose} and will be recreated"
        )))
    }

    /// Unblocks the deletion of a namespace whose cluster no longer exists.
    pub(in crate::members) async fn clear_orphaned_namespace(
        &self,
        cluster: &str,
    ) -> Result<Next, ApiError> {
        let name = names::member_namespace(cluster);
        let cached = self.world.pull.namespaces.get(&ObjectKey::cluster(&name));
        // A cluster's absence from the cache proves nothing until the cache is synced.
        if self.writer.gate().is_open()
            && self.world.clusters.is_synced()
            && cached.is_some_and(|cached| is_terminating(&cached.metadata))
        {
            self.delete_works_and_namespace(&name).await?;
        }
        Ok(Next::Event)
    }

    /// Clusters whose namespaces are being deleted.
    pub(in crate::members) fn terminating_namespace_clusters(&self) -> Vec<String> {
        let all = self.world.pull.namespaces.list();
        let going = all.iter().filter(|live| is_terminating(&live.metadata));
        going
            .filter_map(|live| names::cluster_of_namespace(&live.name_any()).map(str::to_owned))
            .collect()
    }

    /// The message that the hub waits for a namespace, and what blocks its deletion.
    pub(in crate::members) async fn namespace_wait_message(
        &self,
        name: &str,
    ) -> Result<String, ApiError> {
        let live = self.writer.get::<Namespace>(None, name).await?;
        let waits = format!("Waiting for Namespace {name} to be gone");
        Ok(match live.as_ref().and_then(deletion_blocker) {
            Some(why) => format!("{waits}: {why}"),
            None => waits,
        })
    }
}

fn is_terminating(namespace: &ObjectMeta) -> bool {
    namespace.deletion_timestamp.is_some()
}

/// Which cluster owns a namespace of that name, for a message.
fn describe_namespace_owner(namespace: &ObjectMeta, cluster: &MemberCluster) -> &'static str {
    let owners = namespace.owner_references.as_deref().unwrap_or_default();
    let mut clusters = owners
        .iter()
        .filter(|owner| owner.kind == MemberCluster::kind(&()));
    match clusters.all(|owner| Some(&owner.uid) == cluster.metadata.uid.as_ref()) {
        true => "this cluster",
        false => "an earlier cluster of the same name",
    }
}

/// What the deletion of a namespace waits for, according to its own conditions.
fn deletion_blocker(namespace: &Namespace) -> Option<String> {
    let conditions = namespace.status.as_ref()?.conditions.as_deref()?;
    let mut messages: Vec<&str> = conditions
        .iter()
        .filter(|condition| condition.status == "True")
        .filter_map(|condition| condition.message.as_deref())
        .collect();
    messages.sort_unstable();
    (!messages.is_empty()).then(|| messages.join("; "))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn blocked_namespace_deletion_is_explained_from_its_conditions() {
        let condition = |type_: &str, status: &str, message: &str| json!({ "type": type_, "status": status, "message": message });
        let content = "Some resources are remaining: works has 1 resource instances";
        let finalizers =
            "Some content in the namespace has finalizers remaining: x in 1 resource instances";
        for (conditions, expected) in [
            (Value::Null, None),
            (
                json!([condition(
                    "NamespaceDeletionDiscoveryFailure",
                    "False",
                    "all well"
                )]),
                None,
            ),
            (
                json!([
                    condition("NamespaceFinalizersRemaining", "True", finalizers),
                    condition("NamespaceContentRemaining", "True", content),
                ]),
                Some(format!("{finalizers}; {content}")),
            ),
        ] {
            let namespace = json!({ "status": { "conditions": conditions } });
            let namespace: Namespace = serde_json::from_value(namespace).unwrap();
            assert_eq!(deletion_blocker(&namespace), expected);
        }
    }

    #[test]
    fn namespace_owner_uid_distinguishes_a_recreated_cluster() {
        let mut cluster = MemberCluster::default();
        cluster.metadata.uid = Some("u1".into());
        for (owner, expected) in [
            ("u1", "this cluster"),
            ("u0", "an earlier cluster of the same name"),
        ] {
            let namespace = json!({ "ownerReferences": [
                { "apiVersion": "v1", "kind": "Other", "name": "a", "uid": "u7" },
                { "apiVersion": "v1", "kind": "MemberCluster", "name": "a", "uid": owner },
            ] });
            let namespace: ObjectMeta = serde_json::from_value(namespace).unwrap();
            assert_eq!(describe_namespace_owner(&namespace, &cluster), expected);
        }
    }
}

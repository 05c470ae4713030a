//! The UID that a member had when its source began to lead to another cluster was only in a message.

use windlass_api::member::MemberCluster;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_status::conditions::find;

pub(crate) fn upgrade(cluster: &mut MemberCluster) {
    if let Some(uid) = uid_before_change(cluster).map(str::to_owned) {
        let all = cluster.metadata.annotations.get_or_insert_default();
        all.entry(keys::SOURCE_CHANGED_FROM.to_owned())
            .or_insert(uid);
    }
}

fn uid_before_change(cluster: &MemberCluster) -> Option<&str> {
    let conditions = cluster.status.as_ref()?.conditions.as_deref()?;
    let discovered = find(conditions, condition_types::DISCOVERED)
        .filter(|it| it.reason == reasons::CLUSTER_CHANGED)?;
    let (_, rest) = discovered.message.split_once("kube-system has the UID ")?;
    Some(rest.split_once(';')?.0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{condition, upgraded};

    #[test]
    fn uid_in_the_message_of_a_changed_cluster_becomes_an_annotation() {
        let key = "windlass.dev/source-changed-from";
        let message = "Cluster a/east leads to another cluster than east, whose namespace kube-system has the UID 1-2; \
            nothing was changed";
        for (reason, stored, expected) in [
            ("ClusterChanged", json!({}), Some("1-2")),
            ("ClusterChanged", json!({key: "3-4"}), Some("3-4")),
            ("ClusterJoined", json!({}), None),
        ] {
            let mut cluster = json!(MemberCluster::new("east", Default::default()));
            cluster["metadata"]["annotations"] = stored;
            cluster["status"]["conditions"] = json!([condition("Discovered", reason, message)]);
            let found = upgraded::<MemberCluster>(cluster);
            assert_eq!(found["metadata"]["annotations"][key].as_str(), expected);
        }
    }
}

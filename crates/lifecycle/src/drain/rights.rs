//! Checks the user's rights before a drain changes anything. Otherwise, a cluster could stay cordoned with nothing
//! evicted.

use k8s_openapi::api::authorization::v1::ResourceAttributes;
use windlass_cluster::Writer;
use windlass_frontend::kubernetes::is_denied;

const CLUSTERS: &str = "cluster.kubernetes-fleet.io";
const PLACEMENTS: &str = "placement.kubernetes-fleet.io";
/// The required rights as API group, resource and verbs. docs/examples/drain-rights.yaml grants them.
const NEEDED: [(&str, &str, &[&str]); 5] = [
    (CLUSTERS, "memberclusters", &["get", "list", "update"]),
    (PLACEMENTS, "clusterresourceplacements", &["get", "list"]),
    (PLACEMENTS, "clusterresourcebindings", &["get", "list"]),
    (PLACEMENTS, "resourcebindings", &["list"]),
    (
        PLACEMENTS,
        "clusterresourceplacementevictions",
        &["get", "list", "watch", "create"],
    ),
];

/// Lists the missing rights as `VERB RESOURCE`. If an access review fails, the right counts as granted.
pub(crate) async fn missing(hub: &Writer) -> Vec<String> {
    let mut missing = Vec::new();
    for (group, resource, verbs) in NEEDED {
        for verb in verbs {
            let right = ResourceAttributes {
                group: Some(group.to_owned()),
                resource: Some(resource.to_owned()),
                verb: Some((*verb).to_owned()),
                ..ResourceAttributes::default()
            };
            if is_denied(hub, right).await {
                missing.push(format!("{verb} {resource}"));
            }
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn example_role_grants_exactly_the_required_rights() {
        let text = include_str!("../../../../docs/examples/drain-rights.yaml");
        let role: serde_json::Value = windlass_files::yaml::read(text).unwrap();
        let words = |value: &serde_json::Value| -> Vec<String> {
            let list = value.as_array().unwrap().iter();
            list.map(|word| word.as_str().unwrap().to_owned()).collect()
        };
        let mut documented = BTreeSet::new();
        for rule in role["rules"].as_array().unwrap() {
            for group in words(&rule["apiGroups"]) {
                for resource in words(&rule["resources"]) {
                    for verb in words(&rule["verbs"]) {
                        documented.insert(format!("{verb} {group}/{resource}"));
                    }
                }
            }
        }
        let needed = NEEDED.iter().flat_map(|(group, resource, verbs)| {
            verbs
                .iter()
                .map(move |verb| format!("{verb} {group}/{resource}"))
        });
        assert_eq!(documented, needed.collect());
    }
}

//! Apps that can be evicted, and their budgets.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, condition, eventually};

/// A namespace and its placement.
pub(crate) fn app(name: &str, policy: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---{}",
        Placement::new(name)
            .spec(&format!("policy: {policy}"))
            .yaml()
    )
}

/// Places one app for each placement type.
pub(crate) fn place(fleet: &Fleet) {
    fleet.apply(
        "hub",
        &app("web", "{placementType: PickN, numberOfClusters: 3}"),
    );
    fleet.apply("hub", &app("all", "{placementType: PickAll}"));
    let fixed = "{placementType: PickFixed, clusterNames: [member-3]}";
    fleet.apply("hub", &app("fixed", fixed));
    for (name, clusters) in [("web", 3), ("all", 3), ("fixed", 1)] {
        eventually("everything is placed", || is_whole(fleet, name, clusters));
    }
}

pub(crate) fn budget(name: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacementDisruptionBudget, \
         metadata: {{name: {name}}}, spec: {spec}}}"
    )
}

/// Whether a placement is available on all its clusters, and has this number of them.
pub(crate) fn is_whole(fleet: &Fleet, placement: &str, clusters: usize) -> bool {
    let path = "{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].status}";
    fleet.get("hub", &format!("crp {placement}"), path) == vec!["True"; clusters].join(" ")
        && condition(fleet, placement, "Available", "status") == "True"
}

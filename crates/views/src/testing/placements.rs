//! Placements for tests.

use serde_json::{Value, json};
use windlass_api::scoped::Placement;

pub(crate) fn condition(type_: &str, status: &str, reason: &str, message: &str) -> Value {
    json!({ "type": type_, "status": status, "reason": reason, "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z" })
}

pub(crate) fn placement(name: &str, status: &Value) -> Placement {
    serde_json::from_value(json!({
        "metadata": { "name": name }, "spec": { "resourceSelectors": [] }, "status": status,
    }))
    .unwrap()
}

/// One cluster fails on the new version, and one still runs the old version.
pub(crate) fn rolling() -> Placement {
    placement(
        "web",
        &json!({
            "observedResourceIndex": "3",
            "conditions": [
                condition("ClusterResourcePlacementScheduled", "True", "SchedulingPolicyFulfilled", "found 2"),
                condition("ClusterResourcePlacementRolloutStarted", "False", "RolloutNotStartedYet", "1 waits"),
            ],
            "placementStatuses": [
                { "conditions": [condition("Scheduled", "False", "ScheduleFailed", "no\ncluster\u{1b}[2J fits")] },
                { "clusterName": "west", "observedResourceIndex": "2", "conditions": [
                    condition("Scheduled", "True", "Scheduled", ""),
                    condition("Applied", "True", "ApplySucceeded", ""),
                    condition("Available", "True", "ResourceAvailable", "all are ready"),
                ] },
                { "clusterName": "east", "observedResourceIndex": "3", "conditions": [
                    condition("Scheduled", "True", "Scheduled", ""),
                    condition("Applied", "True", "ApplySucceeded", ""),
                    condition("Available", "False", "ResourceNotAvailableYet", "Deployment web/app is not ready"),
                ] },
            ],
        }),
    )
}

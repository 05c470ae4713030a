//! Update runs for tests.

use serde_json::{Value, json};
use windlass_api::scoped::UpdateRun;

pub(crate) fn condition(type_: &str, status: &str, reason: &str, message: &str) -> Value {
    json!({ "type": type_, "status": status, "reason": reason, "message": message,
            "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z" })
}

pub(crate) fn run(state: &str, status: &Value) -> UpdateRun {
    serde_json::from_value(json!({
        "metadata": { "name": "web-3", "uid": "u", "generation": 1 },
        "spec": { "placementName": "web", "stagedRolloutStrategyName": "careful",
                  "resourceSnapshotIndex": "3", "state": state },
        "status": status,
    }))
    .unwrap()
}

/// The status of a run whose first stage waits for a timed wait and an approval.
pub(crate) fn asks() -> Value {
    let cluster =
        |name: &str, conditions: Value| json!({ "clusterName": name, "conditions": conditions });
    json!({
        "resourceSnapshotIndexUsed": "3",
        "stagedUpdateStrategySnapshot": { "stages": [
            { "name": "canary", "afterStageTasks": [{ "type": "TimedWait", "waitTime": "10m" }, { "type": "Approval" }] },
            { "name": "prod", "beforeStageTasks": [{ "type": "Approval" }] },
        ] },
        "stagesStatus": [
            {
                "stageName": "canary",
                "clusters": [
                    cluster("east", json!([
                        condition("Started", "True", "ClusterUpdatingStarted", ""),
                        condition("Succeeded", "True", "ClusterUpdatingSucceeded", ""),
                    ])),
                    cluster("west", json!([
                        condition("Started", "True", "ClusterUpdatingStarted", ""),
                        condition("Succeeded", "False", "ClusterUpdatingFailed", "apply\nfailed"),
                    ])),
                ],
                "afterStageTaskStatus": [
                    { "type": "TimedWait" },
                    { "type": "Approval", "approvalRequestName": "web-3-after-canary", "conditions": [
                        condition("ApprovalRequestCreated", "True", "StageTaskApprovalRequestCreated", "") ] },
                ],
                "conditions": [condition("Progressing", "False", "StageUpdatingWaiting", "Waiting")],
            },
            {
                "stageName": "prod",
                "clusters": [{ "clusterName": "a" }, { "clusterName": "b" }],
                "beforeStageTaskStatus": [{ "type": "Approval", "approvalRequestName": "web-3-before-prod" }],
            },
        ],
        "deletionStageStatus": { "stageName": "kubernetes-fleet.io/deleteStage", "clusters": [{ "clusterName": "old" }] },
        "conditions": [
            condition("Initialized", "True", "UpdateRunInitializedSuccessfully", ""),
            condition("Progressing", "False", "UpdateRunWaiting", "Stage canary waits"),
        ],
    })
}

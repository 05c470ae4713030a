//! Objects for the tests of view models.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Placement, UpdateRun};

use windlass_views::overview::PlacementWithEntries;

pub(crate) fn object<K: DeserializeOwned>(value: Value) -> Arc<K> {
    Arc::new(serde_json::from_value(value).unwrap())
}

/// Conditions from words such as `Applied Available=False/Timeout`. Each message names its type.
pub(crate) fn conditions(words: &str) -> Value {
    let condition = |word: &str| {
        let (type_, rest) = word.split_once('=').unwrap_or((word, "True"));
        let (status, reason) = rest.split_once('/').unwrap_or((rest, "Reason"));
        json!({ "type": type_, "status": status, "reason": reason, "message": format!("about {type_}"),
            "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z" })
    };
    words.split_whitespace().map(condition).collect()
}

pub(crate) fn entry(cluster: &str, index: &str, words: &str) -> Value {
    json!({ "clusterName": cluster, "observedResourceIndex": index, "conditions": conditions(words) })
}

pub(crate) fn placement(name: &str, index: &str, words: &str, entries: &[Value]) -> Arc<Placement> {
    object(json!({
        "metadata": { "name": name, "generation": 1, "uid": "u" }, "spec": { "resourceSelectors": [] },
        "status": { "observedResourceIndex": index, "conditions": conditions(words), "placementStatuses": entries },
    }))
}

pub(crate) fn cluster(name: &str, labels: &Value, words: &str) -> Arc<MemberCluster> {
    object(json!({
        "metadata": { "name": name, "labels": labels }, "spec": { "identity": { "kind": "User", "name": name } },
        "status": { "conditions": conditions(words), "agentStatus": [{
            "type": "MemberAgent", "conditions": conditions(words), "lastReceivedHeartbeat": "2026-01-01T00:00:00Z" }] },
    }))
}

/// A placement whose latest version is 2.
pub(crate) fn app(
    name: &str,
    words: &str,
    entries: &[Value],
    runs: &[Arc<UpdateRun>],
) -> PlacementWithEntries {
    PlacementWithEntries::new(placement(name, "2", words, entries), &[], runs)
}

/// A run to version 2. Each stage selects the clusters with its name as their label `env`, and lists its members.
/// The stage `waiting` waits for an approval.
pub(crate) fn run(
    second: u32,
    words: &str,
    stages: &[(&str, &str)],
    waiting: &str,
) -> Arc<UpdateRun> {
    let config = |(name, _): &(&str, &str)| json!({ "name": name, "labelSelector": { "matchLabels": { "env": name } } });
    let status = |(name, members): &(&str, &str)| {
        let asked = conditions(if *name == waiting {
            "ApprovalRequestCreated"
        } else {
            ""
        });
        let clusters = Vec::from_iter(
            members
                .split_whitespace()
                .map(|it| json!({ "clusterName": it })),
        );
        json!({ "stageName": name, "clusters": clusters,
            "beforeStageTaskStatus": [{ "type": "Approval", "approvalRequestName": "q", "conditions": asked }] })
    };
    object(json!({
        "metadata": { "name": format!("r{second}"), "generation": 1, "creationTimestamp": format!("2026-01-01T00:00:{second:02}Z") },
        "spec": { "placementName": "web", "stagedRolloutStrategyName": "s", "state": "Run" },
        "status": { "conditions": conditions(words), "resourceSnapshotIndexUsed": "2",
            "stagedUpdateStrategySnapshot": { "stages": Vec::from_iter(stages.iter().map(config)) },
            "stagesStatus": Vec::from_iter(stages.iter().map(status)) },
    }))
}

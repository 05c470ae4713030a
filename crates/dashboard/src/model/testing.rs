//! Objects for the tests of view models.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Placement;

pub fn object<K: DeserializeOwned>(value: Value) -> Arc<K> {
    Arc::new(serde_json::from_value(value).unwrap())
}

/// Conditions from words such as `Applied Available=False/Timeout`. Each message names its type.
pub fn conditions(words: &str) -> Value {
    let condition = |word: &str| {
        let (type_, rest) = word.split_once('=').unwrap_or((word, "True"));
        let (status, reason) = rest.split_once('/').unwrap_or((rest, "Reason"));
        json!({ "type": type_, "status": status, "reason": reason, "message": format!("about {type_}"),
            "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z" })
    };
    words.split_whitespace().map(condition).collect()
}

pub fn entry(cluster: &str, index: &str, words: &str) -> Value {
    json!({ "clusterName": cluster, "observedResourceIndex": index, "conditions": conditions(words) })
}

pub fn placement(name: &str, index: &str, words: &str, entries: &[Value]) -> Arc<Placement> {
    object(json!({
        "metadata": { "name": name, "generation": 1, "uid": "u" }, "spec": { "resourceSelectors": [] },
        "status": { "observedResourceIndex": index, "conditions": conditions(words), "placementStatuses": entries },
    }))
}

pub fn cluster(name: &str, labels: &Value, words: &str) -> Arc<MemberCluster> {
    object(json!({
        "metadata": { "name": name, "labels": labels }, "spec": { "identity": { "kind": "User", "name": name } },
        "status": { "conditions": conditions(words), "agentStatus": [{
            "type": "MemberAgent", "conditions": conditions(words), "lastReceivedHeartbeat": "2026-01-01T00:00:00Z" }] },
    }))
}

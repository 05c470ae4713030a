//! Replicas that are divided among clusters (docs/reference/replicas.md): what a binding records about its share.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// JSON pointer to the replica count of a Deployment, and of most other workloads.
pub const DEFAULT_PATH: &str = "/spec/replicas";

/// The key of a workload in [`Shares`], such as `Deployment.apps/shop/web`. The namespace may be empty.
#[must_use]
pub fn workload_key(group: &str, kind: &str, namespace: &str, name: &str) -> String {
    format!("{kind}.{group}/{namespace}/{name}")
}

/// The replicas that one cluster gets.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct Shares {
    /// Increases whenever a count changes. An annotation has no generation, so after 5, 7 and 5 again, the first
    /// report would otherwise count for the last change.
    pub serial: u64,
    /// The share of each workload, by [`workload_key`].
    pub workloads: BTreeMap<String, Share>,
}

/// The replicas of one workload on one cluster.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// The replicas that the cluster runs.
    pub count: u32,
    /// JSON pointer to the replica count, unless it is [`DEFAULT_PATH`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The previous count, while a move waits for the additional replicas. It doesn't affect the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<u32>,
    /// The total, for the time after the hub's object is no longer divided. Until then, only one binding has it, so
    /// that scaling doesn't rewrite all. It doesn't affect the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub total: Option<u32>,
}

//! The failover settings of a class.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::run::DURATION_PATTERN;

/// What happens when a selected cluster is unhealthy. A PickN placement gets a replacement. The healthy clusters of
/// any placement take over the cluster's divided replicas. Traffic and data don't move, and both copies may run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Failover {
    /// How long a cluster must be unhealthy before it fails over. Defaults to `5m`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub after: Option<String>,
    /// How long a replacement, or additional replicas, may take to become available. After that, the hub tries another
    /// cluster. Defaults to `5m`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub timeout: Option<String>,
    /// Which copy stays after the cluster has recovered. Defaults to Return.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_return: Option<OnReturn>,
    /// How long a cluster must be healthy again before `onReturn` applies. Defaults to `10m`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), extend("pattern" = DURATION_PATTERN))]
    pub return_after: Option<String>,
    /// Allows the failover of apps with persistent volumes. The replacement starts without the data, and the hub
    /// removes neither copy. Defaults to false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_volumes: Option<bool>,
}

/// Which copy stays after a cluster has recovered.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum OnReturn {
    /// The hub removes the replacement.
    #[default]
    Return,
    /// The hub removes the copy on the recovered cluster.
    Stay,
    /// The hub keeps both copies.
    Both,
}

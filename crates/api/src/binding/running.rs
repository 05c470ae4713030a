//! What a binding's cluster runs: its version and its replicas.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Time, schema};

/// Maximum number of divided workloads in a status. Their keys also fit into an annotation of the binding, so the list
/// stays below 400 KiB.
pub const MAX_WORKLOADS: usize = 1000;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningStatus {
    #[serde(flatten)]
    pub version: RunningVersion,
    /// When the cluster got this version and these images. Unset if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub since: Option<Time>,
    /// Whether its workloads have been available with these images.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub started: bool,
    /// The versions that it replaces, while their Pods may still run. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<EarlierVersion>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EarlierVersion {
    #[serde(flatten)]
    pub version: RunningVersion,
    /// Whether it had started before it was replaced.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub started: bool,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningVersion {
    /// Number of the version.
    pub index: u64,
    /// The ID of its images in the placement's status.versions. Unset if they are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_set: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObservedReplicas {
    /// The divided workloads. Those with a problem come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_WORKLOADS))]
    pub divided: Vec<ObservedWorkload>,
    /// Whether any undivided workload has an available Pod. Unset if all of them are available.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undivided_serving: Option<bool>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObservedWorkload {
    /// The workload, as KIND.GROUP/NAMESPACE/NAME.
    pub key: String,
    /// The count in the cluster's object.
    pub replicas: u32,
    /// How many replicas are available. Unset if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub available: Option<u32>,
    /// While containers keep restarting: the fewest replicas that were available since they began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub steady: Option<u32>,
    /// A Pod has found no node since all replicas were last available.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unschedulable: bool,
    /// What competes with the cluster's share: the count from before the division, an autoscaler or an override.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conflict: Option<ReplicaConflict>,
}

impl ObservedWorkload {
    /// Whether some replicas are known not to be available, or only now and then.
    #[must_use]
    pub fn has_unavailable_replicas(&self) -> bool {
        self.steady.is_some() || self.available.is_some_and(|it| it < self.replicas)
    }

    /// The replicas that are available, and not only now and then.
    #[must_use]
    pub fn serving_replicas(&self) -> Option<u32> {
        self.steady.or(self.available)
    }
}

/// What competes with a cluster's share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ReplicaConflict {
    /// The workload ran with more replicas before it was divided. It stays as it is until its share includes them.
    Earlier,
    /// An autoscaler on the cluster sets the count.
    Autoscaler,
    /// An override sets the count, and the share replaces that.
    Override,
}

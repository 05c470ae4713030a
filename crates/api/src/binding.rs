//! ClusterResourceBinding: one placement on one cluster.

mod failures;
mod running;
mod state;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::placement::{
    ApplyStrategy, DiffedResourcePlacement, DriftedResourcePlacement, FailedResourcePlacement,
    LeftoverResourcePlacement, NamespacedName,
};
use crate::schema;
use crate::snapshot::ClusterDecision;

pub use self::failures::*;
pub use self::running::*;
pub use self::state::*;

/// ClusterResourceBinding records which version of a placement one cluster runs, and its status there.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourceBinding",
    plural = "clusterresourcebindings",
    shortname = "crb",
    category = "fleet",
    category = "fleet-placement",
    status = "BindingStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "WorkSynchronized",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="WorkSynchronized")].status"#
    ),
    printcolumn(
        name = "ResourcesApplied",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Applied")].status"#
    ),
    printcolumn(
        name = "ResourceAvailable",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Available")].status"#,
        priority = 1
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct BindingSpec {
    /// Lifecycle state of the binding.
    pub state: BindingState,
    /// Name of the resource snapshot with the version that the cluster runs. Empty until the first rollout.
    pub resource_snapshot_name: String,
    /// ResourceOverride snapshots in effect, sorted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_override_snapshots: Option<Vec<NamespacedName>>,
    /// ClusterResourceOverride snapshots in effect, sorted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_resource_override_snapshots: Option<Vec<String>>,
    /// Policy snapshot that chose the cluster.
    pub scheduling_policy_snapshot_name: String,
    /// Name of the member cluster.
    pub target_cluster: String,
    /// Why the scheduler chose the cluster.
    pub cluster_decision: ClusterDecision,
    /// How to apply manifests on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply_strategy: Option<ApplyStrategy>,
}

/// Lifecycle state of a binding. The schema does not restrict the values, because other controllers may add states.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(from = "String", into = "String")]
#[schemars(with = "String")]
pub enum BindingState {
    /// The scheduler chose the cluster, but the rollout has not reached it yet.
    #[default]
    Scheduled,
    /// The rollout has reached the cluster.
    Bound,
    /// The scheduler no longer chooses the cluster. The binding will be removed.
    Unscheduled,
    /// Written by another controller. A rolling update skips it, and assumes that the cluster has the resources.
    Other(String),
}

impl BindingState {
    /// The string in the object.
    #[must_use]
    pub fn as_str(&self) -> &str {
        match self {
            Self::Scheduled => "Scheduled",
            Self::Bound => "Bound",
            Self::Unscheduled => "Unscheduled",
            Self::Other(text) => text,
        }
    }
}

impl From<String> for BindingState {
    fn from(text: String) -> Self {
        match text.as_str() {
            "Scheduled" => Self::Scheduled,
            "Bound" => Self::Bound,
            "Unscheduled" => Self::Unscheduled,
            _ => Self::Other(text),
        }
    }
}

impl From<BindingState> for String {
    fn from(state: BindingState) -> Self {
        state.as_str().to_owned()
    }
}

/// Status of the placement on the cluster. Only the delivery controller writes it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BindingStatus {
    /// Objects that failed to apply or to become available.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub failed_placements: Option<Vec<FailedResourcePlacement>>,
    /// Objects that were changed on the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub drifted_placements: Option<Vec<DriftedResourcePlacement>>,
    /// Objects whose configuration differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub diffed_placements: Option<Vec<DiffedResourcePlacement>>,
    /// Extension: objects that are no longer desired but can't be deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub leftover_placements: Option<Vec<LeftoverResourcePlacement>>,
    /// RolloutStarted, Overridden, WorkSynchronized, Applied, Available, DiffReported.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: the state of the cluster. The hub decides by this field, and the conditions show it.
    #[serde(default, skip_serializing_if = "state::is_default")]
    pub state: ClusterState,
    /// Extension: digest (hex SHA-256) of the desired state that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_digest: Option<String>,
    /// Extension: name of the resource snapshot with the version that the cluster has applied, in whole or in part.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_resource_snapshot_name: Option<String>,
    /// Extension: time since which the cluster has not been ready in its desired state. Unset if the cluster is ready
    /// or has no desired state. The placement's spec.strategy.timeout counts from this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub processing_since: Option<Time>,
    /// Extension: digest (hex SHA-256) of the desired state that processingSince refers to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub processing_digest: Option<String>,
    /// Extension: the unknown version that the cluster keeps, as the cluster records it. Present while state.foreign
    /// is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_version: Option<String>,
    /// Extension: which objects have failed with this version, and which before it. Unset if all are available.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failures: Option<FailureRecord>,
    /// Extension: the replicas on the cluster. The condition ReplicasAvailable summarizes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_replicas: Option<ObservedReplicas>,
    /// Extension: what the cluster runs. Unset if it has applied no version that the hub knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<RunningStatus>,
    /// Extension: whether an available object is scaled to zero.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub scaled_to_zero: bool,
    /// Extension: whether the workloads are known to want Pods, and to have none available.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub down: bool,
}

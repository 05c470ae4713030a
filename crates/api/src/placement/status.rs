//! The status of a placement.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::versions::{RollbackStatus, VersionStatus};
use crate::schema;

/// The selected resources and their state, overall and per cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlacementStatus {
    /// The resources of the version that this status describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selected_resources: Option<Vec<ResourceIdentifier>>,
    /// Number of the version that this status describes. Empty if clusters run different versions (strategy External).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_resource_index: Option<String>,
    /// One entry per selected cluster, and one unnamed entry for each cluster that the scheduler could not find.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement_statuses: Option<Vec<PerClusterPlacementStatus>>,
    /// The generation that the condition Ready describes; -1 until the hub has seen the placement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the placement as a whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: the problems and omissions that the message of Scheduled names after its count of clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduling_notes: Option<String>,
    /// Extension: what this status has no entries for, while the condition StatusTruncated is True.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omitted: Option<OmittedEntries>,
    /// Extension: number of the version that the condition AutoRun reports as not rolled out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_resource_index: Option<u64>,
    /// Extension: the latest version, and those that clusters run or are about to get. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<VersionStatus>,
    /// Extension: the rollback that the condition RollbackComplete is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackStatus>,
    /// Extension: what the placement's class holds back. It still waits if the class is removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gated: Option<GatedRollout>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GatedRollout {
    /// Digest of the latest version, if update runs roll it out although the strategy is not External.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version_for_runs: Option<String>,
    /// Digest of the version whose rolling update waits for the class or its windows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_version: Option<String>,
    /// Name of the active update run, if the checks or windows of the class apply to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_run: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OmittedEntries {
    /// Number of selected clusters without an entry.
    #[schemars(with = "u64")]
    pub clusters: usize,
    /// How many of those clusters are available. Unset if the placement is complete or only reports differences.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<u64>")]
    pub available: Option<usize>,
    /// Number of selected resources without an entry.
    #[schemars(with = "u64")]
    pub resources: usize,
}

/// Names one object.
#[derive(
    Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct ResourceIdentifier {
    /// API group. Defaults to the core group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// API version.
    pub version: String,
    /// Kind.
    pub kind: String,
    /// Name.
    pub name: String,
    /// Namespace. Unset for cluster-scoped objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The envelope that contains the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub envelope: Option<EnvelopeIdentifier>,
}

/// Names an envelope.
#[derive(
    Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct EnvelopeIdentifier {
    /// Name of the envelope.
    pub name: String,
    /// Namespace of a ResourceEnvelope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Kind of the envelope.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "ConfigMap"))]
    pub type_: Option<EnvelopeType>,
}

/// Kind of an envelope.
#[derive(
    Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, JsonSchema,
)]
pub enum EnvelopeType {
    /// Obsolete.
    ConfigMap,
    /// Cluster-scoped manifests.
    ClusterResourceEnvelope,
    /// Manifests of one namespace.
    ResourceEnvelope,
}

/// The state of the placement on one cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PerClusterPlacementStatus {
    /// Name of the cluster. Unset if the scheduler found no cluster for this entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_name: Option<String>,
    /// Number of the version that this cluster has applied, in whole or in part. While the next one fails to arrive or
    /// waits for a hook, the conditions describe that one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_resource_index: Option<String>,
    /// ResourceOverride snapshots in effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applicable_resource_overrides: Option<Vec<NamespacedName>>,
    /// ClusterResourceOverride snapshots in effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applicable_cluster_resource_overrides: Option<Vec<String>>,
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
    /// Extension: in an entry without a cluster, why the scheduler has not picked one of the others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_picked: Option<String>,
    /// Extension: what an entry leaves out to limit the size of the status. The cluster's binding has the details.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omits: Option<OmittedDetail>,
    /// Extension: whether an available object is scaled to zero.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub scaled_to_zero: bool,
    /// The cluster's conditions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    pub conditions: Option<Vec<Condition>>,
}

/// Change stands for the condition ChangePending, and the others for a list of objects.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum OmittedDetail {
    Change,
    Diffs,
    Drift,
    Leftovers,
}

/// Name and namespace of an object.
#[derive(
    Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct NamespacedName {
    /// Name.
    pub name: String,
    /// Namespace.
    pub namespace: String,
}

/// An object that failed, with the reason.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedResourcePlacement {
    /// The object.
    #[serde(flatten)]
    pub identifier: ResourceIdentifier,
    /// The condition that is not True.
    #[schemars(with = "schema::Condition")]
    pub condition: Condition,
}

/// Extension: an object that is no longer desired but can't be deleted.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeftoverResourcePlacement {
    /// The object.
    #[serde(flatten)]
    pub identifier: ResourceIdentifier,
    /// Why the deletion is blocked.
    pub message: String,
}

/// An object that was changed on the member.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DriftedResourcePlacement {
    /// The object.
    #[serde(flatten)]
    pub identifier: ResourceIdentifier,
    /// When the drift was last checked.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
    /// Generation of the member's object.
    pub target_cluster_observed_generation: i64,
    /// When the drift was first seen.
    #[schemars(with = "schema::Time")]
    pub first_drifted_observed_time: Time,
    /// Fields that differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_drifts: Option<Vec<PatchDetail>>,
}

/// An object whose configuration differs.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DiffedResourcePlacement {
    /// The object.
    #[serde(flatten)]
    pub identifier: ResourceIdentifier,
    /// When the difference was last checked.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
    /// Generation of the member's object. Unset when it does not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_cluster_observed_generation: Option<i64>,
    /// When the difference was first seen.
    #[schemars(with = "schema::Time")]
    pub first_diffed_observed_time: Time,
    /// Fields that differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_diffs: Option<Vec<PatchDetail>>,
}

/// One differing field.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PatchDetail {
    /// JSON pointer of the field.
    pub path: String,
    /// The member's value. Unset when the member has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_in_member: Option<String>,
    /// The hub's value. Unset when the hub has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value_in_hub: Option<String>,
}

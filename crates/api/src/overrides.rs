//! Overrides, which change objects on some clusters, and their snapshots.

use k8s_openapi::ByteString;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::placement::{ClusterSelector, ResourceSelectorTerm};
use crate::raw::RawValue;

/// ClusterResourceOverride changes cluster-scoped objects, and everything in named namespaces, on some
/// clusters.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourceOverride",
    plural = "clusterresourceoverrides",
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct ClusterResourceOverrideSpec {
    /// The placement that the override applies to. If unset, it applies to all placements.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<PlacementRef>,
    /// Objects to override. Selecting a Namespace also selects everything in it.
    #[schemars(length(min = 1, max = 20))]
    pub cluster_resource_selectors: Vec<ResourceSelectorTerm>,
    /// The changes to make, and the clusters to make them on.
    pub policy: OverridePolicy,
}

/// ResourceOverride changes objects of its namespace on some clusters.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ResourceOverride",
    plural = "resourceoverrides",
    namespaced,
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct ResourceOverrideSpec {
    /// The placement that the override applies to. If unset, it applies to all placements.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<PlacementRef>,
    /// Objects to override, in the override's own namespace.
    #[schemars(length(min = 1, max = 20))]
    pub resource_selectors: Vec<ResourceSelector>,
    /// The changes to make, and the clusters to make them on.
    pub policy: OverridePolicy,
}

/// Names a placement.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlacementRef {
    /// Name of the placement.
    pub name: String,
    /// Scope of the placement. A namespaced placement must be in the override's namespace. Defaults to Cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Cluster"))]
    pub scope: Option<ResourceScope>,
}

/// Scope of the placement, which determines its kind.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ResourceScope {
    /// A ClusterResourcePlacement.
    Cluster,
    /// A ResourcePlacement.
    Namespaced,
}

/// Names an object in the override's namespace.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceSelector {
    /// API group. Empty means the core group.
    pub group: String,
    /// API version.
    pub version: String,
    /// Kind.
    pub kind: String,
    /// Name.
    pub name: String,
}

/// The changes to make, and the clusters to make them on.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OverridePolicy {
    /// Override rules. All rules that match a cluster apply in order, up to the first Delete rule.
    #[schemars(length(min = 1, max = 20))]
    pub override_rules: Vec<OverrideRule>,
}

/// Changes for the clusters that a selector matches.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OverrideRule {
    /// Selects clusters by label. If unset, it matches no clusters. An empty list of terms matches all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_selector: Option<ClusterSelector>,
    /// Whether the rule patches objects or leaves them out. Defaults to JSONPatch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "JSONPatch"))]
    pub override_type: Option<OverrideType>,
    /// The patches, applied in order.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 20))]
    pub json_patch_overrides: Option<Vec<JsonPatchOverride>>,
}

/// How a rule changes an object.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum OverrideType {
    /// The object is patched.
    #[serde(rename = "JSONPatch")]
    JsonPatch,
    /// The object is not placed.
    Delete,
}

/// One operation of a JSON patch (RFC 6902).
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JsonPatchOverride {
    /// The operation to perform.
    pub op: JsonPatchOperator,
    /// JSON pointer of the field (RFC 6901).
    pub path: String,
    /// Value for the operation. Omit it for remove. The hub replaces variables such as `${MEMBER-CLUSTER-NAME}` in its
    /// strings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<RawValue>,
}

/// The operations that an override may use.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum JsonPatchOperator {
    /// Adds a field, or inserts into a list.
    Add,
    /// Removes an existing field.
    Remove,
    /// Replaces an existing field.
    Replace,
}

/// ClusterResourceOverrideSnapshot is one version of a ClusterResourceOverride.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourceOverrideSnapshot",
    plural = "clusterresourceoverridesnapshots",
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct ClusterResourceOverrideSnapshotSpec {
    /// The override's spec at the time of the snapshot.
    pub override_spec: ClusterResourceOverrideSpec,
    /// Hash of the spec.
    #[schemars(with = "String", extend("format" = "byte"))]
    pub override_hash: ByteString,
}

/// ResourceOverrideSnapshot is one version of a ResourceOverride.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ResourceOverrideSnapshot",
    plural = "resourceoverridesnapshots",
    namespaced,
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct ResourceOverrideSnapshotSpec {
    /// The override's spec at the time of the snapshot.
    pub override_spec: ResourceOverrideSpec,
    /// Hash of the spec.
    #[schemars(with = "String", extend("format" = "byte"))]
    pub override_hash: ByteString,
}

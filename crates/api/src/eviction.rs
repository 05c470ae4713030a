//! Evictions and disruption budgets. As in KubeFleet, they exist only for cluster-scoped placements.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// ClusterResourcePlacementEviction removes the resources of a ClusterResourcePlacement from one cluster, within the
/// placement's disruption budget.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourcePlacementEviction",
    plural = "clusterresourceplacementevictions",
    shortname = "crpe",
    category = "fleet",
    category = "fleet-placement",
    status = "EvictionStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Valid",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Valid")].status"#
    ),
    printcolumn(
        name = "Executed",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Executed")].status"#
    )
)]
#[serde(rename_all = "camelCase")]
pub struct EvictionSpec {
    /// Name of the ClusterResourcePlacement.
    #[schemars(length(max = 255), extend("x-kubernetes-validations" = [
        {"rule": "self == oldSelf",
         "message": "placementName is immutable; create another eviction"}]))]
    pub placement_name: String,
    /// Name of the member cluster to remove the resources from.
    #[schemars(length(max = 255), extend("x-kubernetes-validations" = [
        {"rule": "self == oldSelf",
         "message": "clusterName is immutable; create another eviction"}]))]
    pub cluster_name: String,
    /// Extension: whether the eviction waits if the disruption budget, or the state of the placement on the cluster,
    /// does not allow it. Defaults to Never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry: Option<EvictionRetry>,
}

/// How the hub handles an eviction that is not currently allowed.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum EvictionRetry {
    /// The eviction fails.
    Never,
    /// The eviction waits until it is allowed.
    WhenAllowed,
}

impl EvictionSpec {
    /// Whether the eviction waits while it is not allowed.
    #[must_use]
    pub fn waits(&self) -> bool {
        self.retry == Some(EvictionRetry::WhenAllowed)
    }
}

/// Result of the eviction. Only the hub writes it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EvictionStatus {
    /// Valid, Executed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: UID of the binding that this eviction deletes. The hub records it before it requests the deletion.
    /// Once that binding is deleted, the eviction counts as executed, even if the cluster has received resources since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evicting: Option<String>,
}

/// ClusterResourcePlacementDisruptionBudget limits how many clusters evictions may remove from the
/// ClusterResourcePlacement of the same name.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourcePlacementDisruptionBudget",
    plural = "clusterresourceplacementdisruptionbudgets",
    shortname = "crpdb",
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "!(has(self.maxUnavailable) && has(self.minAvailable))",
     "message": "maxUnavailable and minAvailable are mutually exclusive"}]))]
pub struct DisruptionBudgetSpec {
    /// Maximum number of unavailable clusters: a number, or a percentage of the placement's target count, rounded up.
    /// Not allowed for PickAll, which has no target count.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::IntOrString>")]
    #[schemars(extend("x-kubernetes-validations" = [
        {"rule": "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0",
         "message": "maxUnavailable must be a non-negative number or a percentage from 0% to 100%"}]))]
    pub max_unavailable: Option<IntOrString>,
    /// Minimum number of clusters that must stay available: a number, or a percentage of the placement's target count,
    /// rounded up. Must be a number for PickAll.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::IntOrString>")]
    #[schemars(extend("x-kubernetes-validations" = [
        {"rule": "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0",
         "message": "minAvailable must be a non-negative number or a percentage from 0% to 100%"}]))]
    pub min_available: Option<IntOrString>,
}

//! ClusterResourcePlacement: what to place, where, and how to roll it out.

mod policy;
mod status;
mod strategy;
mod versions;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

pub use self::policy::*;
pub use self::status::*;
pub use self::strategy::*;
pub use self::versions::*;

/// ClusterResourcePlacement selects cluster-scoped resources and whole namespaces on the hub and places
/// them on member clusters.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterResourcePlacement",
    plural = "clusterresourceplacements",
    shortname = "crp",
    category = "fleet",
    category = "fleet-placement",
    status = "PlacementStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(name = "Gen", type_ = "string", json_path = ".metadata.generation"),
    printcolumn(
        name = "Type",
        type_ = "string",
        json_path = ".spec.policy.placementType",
        priority = 1
    ),
    printcolumn(
        name = "Scheduled",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementScheduled")].status"#
    ),
    printcolumn(
        name = "Scheduled-Gen",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementScheduled")].observedGeneration"#
    ),
    printcolumn(
        name = "Work-Synchronized",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementWorkSynchronized")].status"#,
        priority = 1
    ),
    printcolumn(
        name = "Work-Synchronized-Gen",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementWorkSynchronized")].observedGeneration"#,
        priority = 1
    ),
    printcolumn(
        name = "Available",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementAvailable")].status"#
    ),
    printcolumn(
        name = "Available-Gen",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="ClusterResourcePlacementAvailable")].observedGeneration"#
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.observedResourceIndex"
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    ),
    // The column Version again, under the name that scripts look up.
    printcolumn(
        name = "Index",
        type_ = "string",
        json_path = ".status.observedResourceIndex",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct PlacementSpec {
    /// Resources to place. The placement includes every resource that matches any selector.
    #[schemars(length(min = 1, max = 100))]
    pub resource_selectors: Vec<ResourceSelectorTerm>,
    /// Policy that selects the clusters. Defaults to all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<PlacementPolicy>,
    /// How changes reach the clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strategy: Option<RolloutStrategy>,
    /// Number of old versions to keep, of the resources and of the policy. Defaults to 10.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000), extend("default" = 10))]
    pub revision_history_limit: Option<i32>,
    /// Whether the status is also copied into the selected namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "ClusterScopeOnly"))]
    pub status_reporting_scope: Option<StatusReportingScope>,
}

/// Who can read a placement's status.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum StatusReportingScope {
    /// The status is only on the cluster-scoped placement.
    ClusterScopeOnly,
    /// The hub also copies the status to a ClusterResourcePlacementStatus in the selected namespace.
    NamespaceAccessible,
}

/// Selects resources on the hub.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceSelectorTerm {
    /// API group. Empty means the core group.
    pub group: String,
    /// API version.
    pub version: String,
    /// Kind of the object.
    pub kind: String,
    /// Exact name of the object. Mutually exclusive with `labelSelector`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Selects objects by label. If you set neither a name nor a selector, every object of the kind matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// Whether a selected Namespace includes the objects in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "NamespaceWithResources"))]
    pub selection_scope: Option<SelectionScope>,
}

/// Which resources a selected Namespace includes.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum SelectionScope {
    /// Just the Namespace object.
    NamespaceOnly,
    /// The Namespace and everything in it that can be placed.
    NamespaceWithResources,
    /// The Namespace and the objects in it that the other selectors match.
    NamespaceWithResourceSelectors,
}

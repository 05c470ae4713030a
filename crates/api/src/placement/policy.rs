//! The policy that selects a placement's clusters.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// Selects the clusters to place resources on.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlacementPolicy {
    /// How the scheduler chooses clusters. Defaults to PickAll.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "PickAll"))]
    pub placement_type: Option<PlacementType>,
    /// Names of the clusters to select with PickFixed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub cluster_names: Option<Vec<String>>,
    /// Number of clusters to select with PickN.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub number_of_clusters: Option<i32>,
    /// Requirements and preferences for clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    /// How evenly PickN spreads over the values of a cluster label.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topology_spread_constraints: Option<Vec<TopologySpreadConstraint>>,
    /// Taints that the placement tolerates.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub tolerations: Option<Vec<Toleration>>,
}

/// How the scheduler chooses clusters.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum PlacementType {
    /// Every cluster that qualifies.
    PickAll,
    /// The best N clusters.
    PickN,
    /// The named clusters.
    PickFixed,
}

/// Groups the kinds of affinity.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Affinity {
    /// Affinity to member clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_affinity: Option<ClusterAffinity>,
}

/// Required and preferred terms for choosing clusters.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterAffinity {
    /// The scheduler does not choose a cluster that matches none of the terms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub required_during_scheduling_ignored_during_execution: Option<ClusterSelector>,
    /// The weights of all matching terms add up to a cluster's score.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preferred_during_scheduling_ignored_during_execution: Option<Vec<PreferredClusterSelector>>,
}

/// A list of selector terms. A cluster must match at least one.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSelector {
    /// Selector terms. A cluster must match at least one.
    #[schemars(length(max = 10))]
    pub cluster_selector_terms: Vec<ClusterSelectorTerm>,
}

/// A weighted preference.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PreferredClusterSelector {
    /// Score for a matching cluster. A negative weight makes the cluster less preferred.
    #[schemars(range(min = -100, max = 100))]
    pub weight: i32,
    /// Term that describes the preferred clusters.
    pub preference: ClusterSelectorTerm,
}

/// Selects clusters by labels and properties. A cluster must match all parts.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSelectorTerm {
    /// Labels of the MemberCluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// Numeric requirements on cluster properties. Allowed only in required terms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub property_selector: Option<PropertySelector>,
    /// Ranks clusters by a property. Allowed only in preferred terms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub property_sorter: Option<PropertySorter>,
}

/// Numeric requirements on cluster properties.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PropertySelector {
    /// The requirements. A cluster must meet all of them.
    pub match_expressions: Vec<PropertySelectorRequirement>,
}

/// A numeric requirement on one property.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PropertySelectorRequirement {
    /// Name of the property.
    pub name: String,
    /// One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
    pub operator: String,
    /// Exactly one quantity.
    #[schemars(length(max = 1))]
    pub values: Vec<String>,
}

/// Ranks clusters by a property.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PropertySorter {
    /// Name of the property.
    pub name: String,
    /// `Descending` favours large values, `Ascending` small ones.
    pub sort_order: PropertySortOrder,
}

/// Direction of a [`PropertySorter`].
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum PropertySortOrder {
    /// Large values first.
    Descending,
    /// Small values first.
    Ascending,
}

/// How evenly PickN spreads over the values of a cluster label.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TopologySpreadConstraint {
    /// Largest allowed difference between domains.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("default" = 1))]
    pub max_skew: Option<i32>,
    /// MemberCluster label whose values are the domains.
    pub topology_key: String,
    /// Whether the constraint is hard or soft.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "DoNotSchedule"))]
    pub when_unsatisfiable: Option<UnsatisfiableConstraintAction>,
}

/// How the scheduler handles a spread constraint that it can't satisfy.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum UnsatisfiableConstraintAction {
    /// The cluster is not chosen.
    DoNotSchedule,
    /// The cluster gets a lower score.
    ScheduleAnyway,
}

/// Allows a placement on clusters that have a matching taint.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "self.operator != 'Exists' || !has(self.value) || self.value == ''",
     "message": "toleration value needs to be empty, when operator is Exists"},
    {"rule": "(has(self.key) && self.key != '') || self.operator == 'Exists'",
     "message": "toleration key needs to be set, when operator is not Exists"},
]))]
pub struct Toleration {
    /// Taint key. An empty key with `Exists` matches every taint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// How key and value are compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Equal"))]
    pub operator: Option<TolerationOperator>,
    /// Taint value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Taint effect to match. If empty, all effects match.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<TaintEffect>,
}

/// How a toleration matches a taint.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum TolerationOperator {
    /// Key and value are equal.
    Equal,
    /// The key exists.
    Exists,
}

/// Effect of a taint.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum TaintEffect {
    /// Nothing new is placed on the cluster.
    #[default]
    NoSchedule,
}

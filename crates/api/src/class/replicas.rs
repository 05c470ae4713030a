//! The rules of a class for dividing replicas.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// How the replicas of workloads with the annotation `windlass.dev/divide-replicas: "true"` are divided among the
/// selected clusters.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Replicas {
    /// The first rule that matches a cluster applies to it. A cluster without a rule gets no replicas. If no selected
    /// cluster has a rule, all get equal shares.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub clusters: Vec<ReplicaRule>,
}

/// The share of each cluster that a selector matches.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "!has(self.min) || !has(self.max) || self.min <= self.max", "message": "min must not be more than max"}]))]
pub struct ReplicaRule {
    /// Labels of the MemberCluster. If unset or empty, the rule matches all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// Share of each cluster, relative to the others in its tier. With 0, a cluster gets only `min`. Defaults to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_000_000))]
    pub weight: Option<i32>,
    /// Replicas that each cluster gets first, in any tier, as far as the total allows. Defaults to 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub min: Option<i32>,
    /// Maximum number of replicas of a workload on each cluster. If unset, there is no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub max: Option<i32>,
    /// Lower tiers fill first. A tier gets more than its minimums only when all lower ones are at `max`. Defaults to 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1000))]
    pub tier: Option<i32>,
}

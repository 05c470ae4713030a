//! How an Addon's chart is rendered, and what the last render has found.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::raw::any_object_schema;
use crate::schema;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RenderOptions {
    /// Whether the chart's hooks run on the clusters. `Run` runs those of installs, upgrades and rollbacks.
    /// `RunWithDelete` also runs `pre-delete` hooks, which may delete data. Defaults to Skip.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hooks: Option<HookPolicy>,
    /// Whether the files in the chart's folder `crds/` are placed. CRDs among the templates always are. Defaults to
    /// Place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crds: Option<CrdPolicy>,
    /// Whether the values are checked against the chart's `values.schema.json`. Defaults to Check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values_schema: Option<SchemaPolicy>,
    /// Values for some clusters, or with variables. Every rule that matches a cluster applies, in order, on top of
    /// `values`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[schemars(extend("x-kubernetes-list-type" = "atomic", "x-kubernetes-validations" = [
        {"rule": "self.all(a, self.exists_one(b, a.name == b.name))", "message": "each rule needs its own name"}]))]
    pub cluster_values: Option<Vec<ValuesRule>>,
    /// A number for each Secret whose generated values you rotate, by its name. Raise the number to replace the
    /// values on all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 50))]
    pub rotations: Option<BTreeMap<String, u64>>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum HookPolicy {
    #[default]
    Skip,
    Run,
    RunWithDelete,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum CrdPolicy {
    #[default]
    Place,
    Skip,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum SchemaPolicy {
    #[default]
    Check,
    Skip,
}

/// Values for the clusters that a selector matches.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValuesRule {
    /// Name of the rule in statuses.
    #[schemars(
        length(min = 1, max = 63),
        regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Selects clusters by their labels. Defaults to all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// The values. Strings and keys can contain `${MEMBER-CLUSTER-NAME}`, `${MEMBER-CLUSTER-LABEL-KEY-key}` and
    /// `${MEMBER-CLUSTER-VALUE-key}`.
    #[schemars(schema_with = "any_object_schema")]
    pub values: Value,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RenderDetails {
    /// The combinations of `spec.clusterValues` that the hub has rendered, or has tried to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variants: Option<Vec<VariantStatus>>,
    /// Objects with generated values that each cluster keeps, as `kind/name`. Lists at most 50.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generated_values: Option<Vec<String>>,
    /// What the hub could not check of the chart's `values.schema.json`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked_schema: Option<String>,
}

/// The clusters that match the same rules of `spec.clusterValues`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VariantStatus {
    /// Names of the rules, in order.
    pub rules: Vec<String>,
    /// Number of member clusters that match exactly these rules, whether the placement selects them or not.
    pub clusters: i32,
    /// Rendered, Failed, or WaitingForValues while no cluster has all the labels and values that the rules use.
    pub state: VariantState,
    /// Why the variant has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum VariantState {
    Rendered,
    Failed,
    WaitingForValues,
}

impl RenderOptions {
    #[must_use]
    pub fn values_rules(&self) -> &[ValuesRule] {
        self.cluster_values.as_deref().unwrap_or_default()
    }
}

/// The name of the variant with these rules, for people.
#[must_use]
pub fn variant_name(rules: &[String]) -> String {
    match rules.is_empty() {
        true => "(no rule)".to_owned(),
        false => rules.join("+"),
    }
}

//! The pod settings of a Runtime. It can't set probes, the identity, volumes, host namespaces or extra containers.

use std::borrow::Cow;
use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Affinity;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::cel::{is_label_value, is_qualified_name};
use crate::schema;

/// What a pod needs and may use.
// A rule for all resources exceeds the cost limit of Kubernetes 1.30. The Deployment's validation checks the others.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "!has(self.requests) || !has(self.limits) || ['cpu', 'memory', 'ephemeral-storage'].all(k, !(k in self.requests) || !(k in self.limits) || quantity(string(self.requests[k])).compareTo(quantity(string(self.limits[k]))) <= 0)",
     "message": "resources: a request must not be more than its limit"}]))]
pub struct Resources {
    /// Maximum amount of each resource that a pod may use.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 16))]
    pub limits: Option<BTreeMap<String, Quantity>>,
    /// Amount of each resource that a pod requires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 16))]
    pub requests: Option<BTreeMap<String, Quantity>>,
}

/// An amount of a resource, such as `500m`, `2Gi`, or `2`; never negative.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, Default)]
#[serde(transparent)]
pub struct Quantity(pub String);

impl<'de> Deserialize<'de> for Quantity {
    /// Accepts a number as well as a string.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::String(text) => Ok(Self(text)),
            Value::Number(number) => Ok(Self(number.to_string())),
            _ => Err(serde::de::Error::custom(
                "a quantity must be a string or a number",
            )),
        }
    }
}

impl JsonSchema for Quantity {
    fn schema_name() -> Cow<'static, str> {
        "Quantity".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "x-kubernetes-int-or-string": true,
            "minimum": 0,
            "maxLength": 32,
            "pattern": r"^(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+?[0-9]{1,3}|-[0-9])))?$",
        })
    }
}

/// Labels and annotations for the pods, in addition to those that the operator sets.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
pub struct PodMetadata {
    /// Pod labels. Labels that the operator sets are not allowed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 32, "x-kubernetes-validations" = [
        {"rule": concat!("self.all(k, size(k) < 318 && ", is_qualified_name!("k"), ")"),
         "message": "podMetadata.labels: a key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"},
        {"rule": concat!("self.all(k, size(self[k]) < 64 && ", is_label_value!("self[k]"), ")"),
         "message": "podMetadata.labels: a value must be at most 63 letters, digits, '-', '_' and '.'"},
        {"rule": "!('app.kubernetes.io/name' in self || 'app.kubernetes.io/instance' in self || 'app.kubernetes.io/component' in self || 'app.kubernetes.io/managed-by' in self || 'pod-template-hash' in self) && !self.exists(k, k.startsWith('workloads.windlass.dev/'))",
         "message": "podMetadata.labels: app.kubernetes.io/name, instance, component and managed-by, pod-template-hash and workloads.windlass.dev/* are set by the operator"}]))]
    pub labels: Option<BTreeMap<String, String>>,
    /// Pod annotations. Annotations that the operator sets are not allowed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 32, "x-kubernetes-validations" = [
        {"rule": concat!("self.all(k, size(k) < 318 && ", is_qualified_name!("k.lowerAscii()"), ")"),
         "message": "podMetadata.annotations: a key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"},
        {"rule": "!self.exists(k, k.startsWith('workloads.windlass.dev/'))",
         "message": "podMetadata.annotations: workloads.windlass.dev/* are set by the operator"}]))]
    #[schemars(extend("additionalProperties" = { "type": "string", "maxLength": 4096 }))]
    pub annotations: Option<BTreeMap<String, String>>,
}

/// Which nodes the pods may run on.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Scheduling {
    /// Labels that a node must have.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 32, "x-kubernetes-validations" = [
        {"rule": concat!("self.all(k, size(k) < 318 && ", is_qualified_name!("k"), " && size(self[k]) < 64 && ", is_label_value!("self[k]"), ")"),
         "message": "nodeSelector must hold labels: keys that are qualified names, values of at most 63 letters, digits, '-', '_' and '.'"}]))]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Taints that the pods tolerate.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub tolerations: Option<Vec<Toleration>>,
    /// Node and pod affinity, as in a pod spec.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Affinity>")]
    pub affinity: Option<Affinity>,
}

/// Allows a pod on nodes that have a matching taint.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.operator) && self.operator == 'Exists' ? !has(self.value) || self.value == '' : has(self.key) && self.key != ''",
     "message": "toleration: value must be empty when operator is Exists; other operators require a key"},
    {"rule": "!has(self.tolerationSeconds) || has(self.effect) && self.effect == 'NoExecute'",
     "message": "toleration: tolerationSeconds needs the effect NoExecute"}]))]
pub struct Toleration {
    /// Key of the taint. If unset, operator `Exists` matches every taint.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 317), extend("x-kubernetes-validations" = [
        {"rule": concat!("self == '' || ", is_qualified_name!("self")),
         "message": "toleration key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"}]))]
    pub key: Option<String>,
    /// How key and value are compared. Defaults to Equal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<Operator>,
    /// Value of the taint.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 63),
        regex(pattern = r"^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$")
    )]
    pub value: Option<String>,
    /// Taint effect to match. If unset, all effects match.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<Effect>,
    /// Seconds that a pod stays on a node after the node gets the taint. If unset, the pod stays forever.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub toleration_seconds: Option<i64>,
}

/// How a toleration matches a taint.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Operator {
    /// Key and value are equal.
    Equal,
    /// The key exists.
    Exists,
}

/// Effect of a taint.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Effect {
    /// New pods are not scheduled on the node.
    NoSchedule,
    /// New pods are scheduled on the node only if no other node fits.
    PreferNoSchedule,
    /// New pods are not scheduled on the node, and running pods are evicted.
    NoExecute,
}

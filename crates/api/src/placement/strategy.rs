//! How a placement's objects are rolled out, applied and deleted.

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// How changes reach the clusters.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutStrategy {
    /// Type of the rollout. Defaults to RollingUpdate.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "RollingUpdate", "x-kubernetes-validations" = [
        {"rule": "!(self != 'External' && oldSelf == 'External')",
         "message": "cannot change rollout strategy type from 'External' to other types"}]))]
    pub type_: Option<RolloutStrategyType>,
    /// Limits of a rolling update. Allowed only with type RollingUpdate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolling_update: Option<RollingUpdateConfig>,
    /// How to apply manifests on the members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply_strategy: Option<ApplyStrategy>,
    /// How to handle placed objects when the placement is deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_strategy: Option<DeleteStrategy>,
    /// Whether to mirror the status of placed objects to the hub.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report_back_strategy: Option<ReportBackStrategy>,
    /// Extension: time limit for a reachable cluster to become ready in its desired state, such as 10m or 1h30m. After
    /// that, its first condition that is not True gets the reason Timeout. Defaults to 10m. Use 0s for no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = r"^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$"))]
    pub timeout: Option<String>,
    /// Extension: fields that the clusters control. Windlass sets them when it creates an object and ignores later
    /// differences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ignore_differences: Option<Vec<IgnoredDifferences>>,
}

/// Extension: fields of the matching objects that the clusters control.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.jsonPointers) || has(self.managedFieldsManagers)",
     "message": "set jsonPointers, managedFieldsManagers, or both"}]))]
pub struct IgnoredDifferences {
    /// API group. Defaults to the core group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Kind.
    pub kind: String,
    /// Namespace of the objects. If unset, all namespaces match.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the object. If unset, every object of the kind matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Fields to ignore, as JSON pointers such as /spec/replicas.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1), inner(regex(pattern = "^/")))]
    pub json_pointers: Vec<String>,
    /// Field managers on the cluster, as in metadata.managedFields. The fields that they own are ignored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1))]
    pub managed_fields_managers: Vec<String>,
}

/// Type of the rollout, which determines who drives it.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum RolloutStrategyType {
    /// The hub rolls out changes, within the limits of the rolling update.
    RollingUpdate,
    /// Update runs or a person roll out changes.
    External,
}

/// Limits of a rolling update.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RollingUpdateConfig {
    /// Maximum number of clusters that are not ready: a number, or a percentage of the target, rounded up.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::IntOrString>")]
    #[schemars(extend("default" = "25%", "pattern" = "^((100|[0-9]{1,2})%|[0-9]+)$"))]
    pub max_unavailable: Option<IntOrString>,
    /// Extra clusters allowed above the target: a number, or a percentage of it, rounded up.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::IntOrString>")]
    #[schemars(extend("default" = "25%", "pattern" = "^((100|[0-9]{1,2})%|[0-9]+)$"))]
    pub max_surge: Option<IntOrString>,
    /// Seconds before resources whose readiness can't be tracked count as ready. If an update replaces Pods, its
    /// first batch must also stay available for this long, but at most 60 seconds, before other clusters follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0), extend("default" = 60), transform = crate::raw::remove_integer_format)]
    pub unavailable_period_seconds: Option<i64>,
}

/// How to apply manifests on the members.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplyStrategy {
    /// Which fields count as drift.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "PartialComparison"))]
    pub comparison_option: Option<ComparisonOption>,
    /// Whether to overwrite drifted objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Always"))]
    pub when_to_apply: Option<WhenToApply>,
    /// How manifests reach the member.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "ClientSideApply"))]
    pub type_: Option<ApplyStrategyType>,
    /// Whether an object may have owners other than Windlass.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allow_co_ownership: Option<bool>,
    /// Options of server-side apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_side_apply_config: Option<ServerSideApplyConfig>,
    /// How to handle existing objects that Windlass does not own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub when_to_take_over: Option<WhenToTakeOver>,
}

/// Which fields count as drift.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ComparisonOption {
    /// Fields that the manifest sets.
    PartialComparison,
    /// Every field.
    FullComparison,
}

/// Whether to overwrite drifted objects.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum WhenToApply {
    /// Windlass applies the manifest even if the object has drifted.
    Always,
    /// If the object has drifted, Windlass reports the drift and does not apply the manifest.
    IfNotDrifted,
}

/// How manifests reach the member.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ApplyStrategyType {
    /// Behaves like a three-way merge. Windlass implements it with a forced server-side apply.
    ClientSideApply,
    /// Windlass uses server-side apply and reports conflicts.
    ServerSideApply,
    /// Nothing is applied; differences are reported.
    ReportDiff,
}

/// How to handle existing objects that Windlass does not own. If unset, it takes over those that would lose no value.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum WhenToTakeOver {
    /// Windlass takes over existing objects, and overwrites their values.
    Always,
    /// Windlass takes over an existing object only if it does not differ from the manifest.
    IfNoDiff,
    /// Windlass does not take over existing objects.
    Never,
}

/// Options of server-side apply.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServerSideApplyConfig {
    /// If true, Windlass takes over conflicting fields.
    #[serde(rename = "force", skip_serializing_if = "Option::is_none")]
    pub force_conflicts: Option<bool>,
}

/// How to handle placed objects when the placement is deleted.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeleteStrategy {
    /// Whether to delete or keep placed objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Delete"))]
    pub propagation_policy: Option<DeletePropagationPolicy>,
}

/// Whether to delete or keep placed objects.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum DeletePropagationPolicy {
    /// The placed objects stay on the clusters, and the placement no longer owns them.
    Abandon,
    /// The placed objects are deleted.
    Delete,
}

/// Whether to mirror the status of placed objects to the hub.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "!(self.type == 'Mirror' && !has(self.destination))",
     "message": "when reportBackStrategy.type is Mirror, a destination must be specified"}]))]
pub struct ReportBackStrategy {
    /// Whether to mirror the status of placed objects to the hub.
    #[serde(rename = "type")]
    #[schemars(extend("default" = "Disabled"))]
    pub type_: ReportBackStrategyType,
    /// Where to write the mirrored status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub destination: Option<ReportBackDestination>,
}

/// Whether to mirror the status of placed objects to the hub.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ReportBackStrategyType {
    /// Nothing is mirrored.
    Disabled,
    /// Status is mirrored.
    Mirror,
}

/// Where to write the mirrored status.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ReportBackDestination {
    /// The status is written to the original object on the hub.
    OriginalResource,
    /// The status is written to the Work.
    WorkAPI,
}

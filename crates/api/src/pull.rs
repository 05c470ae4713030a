//! The kinds through which the hub and a member's agent communicate. The hub writes the specs, and the agent writes the
//! statuses. Both kinds are in the member's namespace on the hub.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::member::LeftData;
use crate::member::{AgentStatus, PropertyValue, ResourceUsage};
use crate::placement::{ApplyStrategy, PatchDetail, ReportBackStrategy};
use crate::raw::RawObject;
use crate::schema;

/// InternalMemberCluster tells a member's agent whether the cluster belongs to the fleet, and holds the agent's
/// reports.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "cluster.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "InternalMemberCluster",
    plural = "internalmemberclusters",
    shortname = "imc",
    category = "fleet",
    category = "fleet-cluster",
    namespaced,
    status = "InternalMemberClusterStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct InternalMemberClusterSpec {
    /// Whether the cluster should be in the fleet.
    pub state: MembershipState,
    /// How often the agent reports, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 600), extend("default" = 60))]
    pub heartbeat_period_seconds: Option<i32>,
}

/// Whether a cluster should be in the fleet. The schema does not restrict the values.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(from = "String", into = "String")]
#[schemars(with = "String")]
pub enum MembershipState {
    /// The cluster should be in the fleet.
    #[default]
    Join,
    /// The cluster should leave the fleet.
    Leave,
    /// A state that another controller wrote. Agents ignore it.
    Other(String),
}

impl MembershipState {
    /// The string in the object.
    #[must_use]
    pub fn as_str(&self) -> &str {
        match self {
            Self::Join => "Join",
            Self::Leave => "Leave",
            Self::Other(text) => text,
        }
    }
}

impl From<String> for MembershipState {
    fn from(text: String) -> Self {
        match text.as_str() {
            "Join" => Self::Join,
            "Leave" => Self::Leave,
            _ => Self::Other(text),
        }
    }
}

impl From<MembershipState> for String {
    fn from(state: MembershipState) -> Self {
        state.as_str().to_owned()
    }
}

/// The member's agents report this status.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InternalMemberClusterStatus {
    /// Conditions that show whether the agent could collect the properties.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    pub conditions: Option<Vec<Condition>>,
    /// Properties by name, such as `kubernetes-fleet.io/node-count`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub properties: Option<BTreeMap<String, PropertyValue>>,
    /// Resource capacity and usage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_usage: Option<ResourceUsage>,
    /// One entry per agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent_status: Option<Vec<AgentStatus>>,
    /// Namespaces on the member, with the AppliedWork that owns each (empty when none does).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<BTreeMap<String, String>>,
    /// Extension: the data that apps have left on the cluster, for at most 200 apps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_data: Vec<LeftData>,
}

/// Work holds some or all of the manifests of one placement for one cluster.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "Work",
    plural = "works",
    category = "fleet",
    category = "fleet-placement",
    namespaced,
    status = "WorkStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct WorkSpec {
    /// The objects to apply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload: Option<WorkloadTemplate>,
    /// How to apply the objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply_strategy: Option<ApplyStrategy>,
    /// Whether to mirror the status of the objects to the hub.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report_back_strategy: Option<ReportBackStrategy>,
}

/// The objects of a Work.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WorkloadTemplate {
    /// Complete objects. Their order defines their ordinals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Vec<RawObject>>,
}

/// Only the agent writes the status of a Work.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WorkStatus {
    /// Applied, Available, DiffReported, StatusTrimmed.
    #[schemars(with = "Vec<schema::Condition>")]
    pub conditions: Vec<Condition>,
    /// One entry per object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifest_conditions: Option<Vec<ManifestCondition>>,
}

/// Status of one object.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestCondition {
    /// Identifies the object.
    pub identifier: WorkResourceIdentifier,
    /// Applied, Available, DiffReported.
    #[schemars(with = "Vec<schema::Condition>")]
    pub conditions: Vec<Condition>,
    /// Changes made to the object on the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drift_details: Option<DriftDetails>,
    /// How the member's object differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diff_details: Option<DiffDetails>,
    /// Mirrored status of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub back_reported_status: Option<BackReportedStatus>,
}

/// Names an object of a Work.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WorkResourceIdentifier {
    /// Position among the manifests.
    #[schemars(transform = crate::raw::remove_integer_format)]
    pub ordinal: i32,
    /// API group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// API version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Plural name of the kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// Namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
}

/// Changes made to the object on the member.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DriftDetails {
    /// When the drift was last checked.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
    /// Generation of the member's object.
    pub observed_in_member_cluster_generation: i64,
    /// When the drift was first seen.
    #[schemars(with = "schema::Time")]
    pub first_drifted_observed_time: Time,
    /// Fields that differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_drifts: Option<Vec<PatchDetail>>,
}

/// How the member's object differs.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DiffDetails {
    /// When the difference was last checked.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
    /// Generation of the member's object. Unset when it does not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_in_member_cluster_generation: Option<i64>,
    /// When the difference was first seen.
    #[schemars(with = "schema::Time")]
    pub first_diffed_observed_time: Time,
    /// Fields that differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_diffs: Option<Vec<PatchDetail>>,
}

/// The mirrored status of an object.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackReportedStatus {
    /// apiVersion, kind and status of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_status: Option<RawObject>,
    /// When the status was observed.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
}

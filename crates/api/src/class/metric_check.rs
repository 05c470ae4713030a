//! The measurements of one check, for one stage of one update run. The kind exists in two scopes, which share one type
//! ([`crate::scoped::MetricCheck`]).

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schema;

/// ClusterMetricCheck records the measurements of one check of a PlacementClass, for one stage of a
/// ClusterStagedUpdateRun. The hub creates it, and it is deleted with the run.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.windlass.dev",
    version = "v1alpha1",
    kind = "ClusterMetricCheck",
    plural = "clustermetricchecks",
    shortname = "cmcheck",
    category = "windlass",
    status = "MetricCheckStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(name = "Update-Run", type_ = "string", json_path = ".spec.runName"),
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stageName"),
    printcolumn(name = "Check", type_ = "string", json_path = ".spec.checkName"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.message")
)]
#[serde(rename_all = "camelCase")]
pub struct MetricCheckSpec {
    /// Name of the update run.
    #[schemars(length(max = 253))]
    pub run_name: String,
    /// UID of the update run. The measurements don't count for another run of the same name.
    #[serde(rename = "runUID")]
    #[schemars(length(max = 64))]
    pub run_uid: String,
    /// Name of the stage whose clusters are measured.
    #[schemars(length(max = 63))]
    pub stage_name: String,
    /// Name of the check in the placement's class.
    #[schemars(length(max = 63))]
    pub check_name: String,
    /// The user who skipped the check. If set, the run continues without it. `windlass run skip` sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub skipped_by: Option<String>,
    /// Whether the measurements have no effect on the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// Only the hub writes the measurements.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MetricCheckStatus {
    /// The state after the last measurement.
    pub phase: CheckPhase,
    /// The state in words. It never contains text from the server's answer.
    pub message: String,
    /// Number of consecutive measurements that have passed.
    pub passes: i32,
    /// Number of measurements that have failed.
    pub failures: i32,
    /// A copy of the check's limits, for users who can't read the class.
    pub limits: CheckLimits,
    /// Digest of the check's definition. If the definition changes, the counts restart. It ends with `-early` while
    /// the stage has unfinished clusters. When they have finished, the count of passes restarts.
    pub check_digest: String,
    /// The query that has decided the last measurement, as it was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// The last 60 measurements, oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 60))]
    pub measurements: Vec<Measurement>,
    /// When the next measurement is due. A pass no longer counts a few seconds after this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub next_measurement_time: Option<Time>,
    /// Since when all measurements have had an error or no data.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub inconclusive_since: Option<Time>,
}

/// The state of a check.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum CheckPhase {
    /// The check has neither passed nor failed.
    #[default]
    Measuring,
    /// Enough measurements have passed, including the last one. A later one can revoke this.
    Passed,
    /// Too many measurements have failed. This is final.
    Failed,
    /// A user has skipped the check.
    Skipped,
}

/// The limits of a check.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct CheckLimits {
    /// The lowest value that passes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min: Option<String>,
    /// The highest value that passes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max: Option<String>,
    /// Number of consecutive measurements that must pass.
    pub passes: i32,
    /// Number of measurements that may fail.
    pub max_failures: i32,
}

/// One measurement of all updated clusters of a stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Measurement {
    /// When the measurement ended.
    #[schemars(with = "schema::Time")]
    pub time: Time,
    /// How the measurement counts.
    pub outcome: Outcome,
    /// The worst value of all series and clusters: a number, `+Inf` or `-Inf`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The cluster that decided the outcome, if the query has a variable of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

/// How a measurement counts.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Outcome {
    /// All values are within the limits.
    Pass,
    /// A value is outside the limits.
    Fail,
    /// A result is empty, or has only NaN.
    NoData,
    /// A query has failed.
    Error,
}

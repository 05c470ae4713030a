//! Staged update runs: a run rolls out a version to the clusters of a placement stage by stage, with approvals and
//! waits between the stages.
//!
//! Each kind exists in two scopes, which share one type ([`crate::scoped`]).

mod stored;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, LabelSelector, Time};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::stored::StoredRunStatus;
pub use self::stored::compressed_size;
use crate::placement::{ApplyStrategy, NamespacedName};
use crate::schema;

/// Name of the stage that removes the placement from clusters that it no longer selects.
pub const DELETION_STAGE: &str = "kubernetes-fleet.io/deleteStage";
/// Form of the durations in this API.
pub(crate) const DURATION_PATTERN: &str = "^(?:(?:0|[1-9][0-9]*)(\\.[0-9]+)?(?:s|m|h))+$";

/// ClusterStagedUpdateRun rolls out one version of a ClusterResourcePlacement to its clusters, stage by stage.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterStagedUpdateRun",
    plural = "clusterstagedupdateruns",
    shortname = "csur",
    category = "fleet",
    category = "fleet-placement",
    status = "UpdateRunStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Placement",
        type_ = "string",
        json_path = ".spec.placementName"
    ),
    printcolumn(
        name = "Resource-Snapshot-Index",
        type_ = "string",
        json_path = ".spec.resourceSnapshotIndex"
    ),
    printcolumn(
        name = "Policy-Snapshot-Index",
        type_ = "string",
        json_path = ".status.policySnapshotIndexUsed"
    ),
    printcolumn(
        name = "Initialized",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Initialized")].status"#
    ),
    printcolumn(
        name = "Progressing",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Progressing")].status"#
    ),
    printcolumn(
        name = "Succeeded",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Succeeded")].status"#
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Strategy",
        type_ = "string",
        json_path = ".spec.stagedRolloutStrategyName",
        priority = 1
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[-1:].message"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct UpdateRunSpec {
    /// Name of the placement; it must have strategy External, or a class with `autoRun`. Immutable.
    #[schemars(length(max = 255))]
    pub placement_name: String,
    /// Number of the version to roll out. If empty or unset, the run uses the latest content at the time it is
    /// initialized. Immutable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_snapshot_index: Option<String>,
    /// Name of the strategy that defines the stages. Immutable.
    pub staged_rollout_strategy_name: String,
    /// Desired state of the run. Defaults to Initialize.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Initialize"))]
    pub state: Option<RunState>,
    /// Extension: how many clusters may fail in the whole run. If unset, failures don't end the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<FailureThreshold>,
    /// Extension: how the run handles clusters that are added or removed while it is in progress. Defaults to Skip.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership_changes: Option<MembershipChanges>,
}

/// Desired state of the run.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum RunState {
    /// The run computes its stages, but updates no cluster.
    #[default]
    Initialize,
    /// The run updates clusters.
    Run,
    /// The run starts no more cluster updates, and waits for those in progress.
    Stop,
}

/// How a run in progress handles clusters that are added or removed.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum MembershipChanges {
    /// The run skips a cluster that leaves. A cluster that joins waits for the next run.
    #[default]
    Skip,
    /// The run fails, as it does in KubeFleet.
    Fail,
}

/// How many clusters may fail, and what counts as a failure. An unreachable cluster never counts as failed.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailureThreshold {
    /// How many clusters may fail: a number, or a percentage of the clusters of the stage or run, rounded
    /// down. The run stops when more have failed.
    #[schemars(with = "schema::IntOrString")]
    #[schemars(extend("pattern" = "^(100|[1-9]?[0-9])%$"))]
    pub max_failures: IntOrString,
    /// Kinds of failure to count. Defaults to all kinds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 3))]
    pub count: Option<Vec<FailureKind>>,
    /// Time limit for an updated cluster to become available, or to recover if it becomes unavailable later in the run.
    /// After that, it counts as Unavailable. Defaults to 5m.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = DURATION_PATTERN))]
    pub unavailable_after: Option<String>,
    /// Action to take when too many clusters have failed. Defaults to Rollback in an automatic run, and otherwise to
    /// Stop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_exceeded: Option<OnExceeded>,
}

/// A kind of cluster failure.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum FailureKind {
    /// The cluster's version of the resources could not be rendered or applied.
    ApplyFailed,
    /// The cluster was updated and is reachable, but did not become available within `unavailableAfter`.
    Unavailable,
    /// The cluster exceeded the placement's timeout.
    Timeout,
}

/// Action to take when too many clusters have failed.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
pub enum OnExceeded {
    /// The run fails; clusters stay as they are.
    #[default]
    Stop,
    /// The run rolls the updated clusters back to their previous versions, in reverse order, and then fails.
    Rollback,
}

/// Progress of the run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(
    rename_all = "camelCase",
    into = "StoredRunStatus",
    try_from = "StoredRunStatus"
)]
#[schemars(!into, !try_from, transform = stored::add_compressed_field)]
pub struct UpdateRunStatus {
    /// Index of the policy snapshot that chose the clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy_snapshot_index_used: Option<String>,
    /// Number of clusters that the policy snapshot chose.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(transform = crate::raw::remove_integer_format)]
    pub policy_observed_cluster_count: Option<i64>,
    /// Number of the version that the run rolls out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_snapshot_index_used: Option<String>,
    /// The placement's apply strategy at the time the run was initialized.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_strategy: Option<ApplyStrategy>,
    /// The update strategy at the time the run was initialized.
    #[serde(
        rename = "stagedUpdateStrategySnapshot",
        skip_serializing_if = "Option::is_none"
    )]
    pub strategy_snapshot: Option<UpdateStrategySpec>,
    /// The stages, in order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stages_status: Option<Vec<StageStatus>>,
    /// The stage that removes resources that are no longer placed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_stage_status: Option<StageStatus>,
    /// Initialized, Progressing, Succeeded; extensions: Superseded, RolledBack, Aborted, TasksSkipped, Changes,
    /// NewerVersion.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: what blocks the clusters in progress. The message of Progressing ends with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked: Option<String>,
    /// Extension: names of the clusters chosen after the run was initialized. They wait for the next run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub joined_clusters: Option<Vec<String>>,
    /// Extension: progress of the rollback, in rollback order. The stage that started last comes first. Within a stage,
    /// the cluster that was updated last comes first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback_status: Option<Vec<StageStatus>>,
}

/// Status of a stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StageStatus {
    /// Name of the stage.
    pub stage_name: String,
    /// Clusters of the stage, in order.
    pub clusters: Vec<ClusterStatus>,
    /// Tasks that run before the stage updates its first cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1))]
    pub before_stage_task_status: Option<Vec<TaskStatus>>,
    /// Tasks that run after the stage updates its last cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2))]
    pub after_stage_task_status: Option<Vec<TaskStatus>>,
    /// When the stage started to update its first cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub start_time: Option<Time>,
    /// When the stage finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub end_time: Option<Time>,
    /// Progressing, Succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
}

/// Status of a cluster in the run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterStatus {
    /// Name of the cluster.
    pub cluster_name: String,
    /// ResourceOverride snapshots for the cluster, chosen when the run was initialized.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_override_snapshots: Option<Vec<NamespacedName>>,
    /// ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_resource_override_snapshots: Option<Vec<String>>,
    /// Started, Succeeded; extensions: Skipped, InReach.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: state of the cluster before the run updated it. Unset if the run has not updated it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<ClusterVersion>,
}

/// The version that a cluster ran before an update.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterVersion {
    /// Name of the resource snapshot. Unset if the cluster had none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_snapshot_name: Option<String>,
    /// ResourceOverride snapshots.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_override_snapshots: Option<Vec<NamespacedName>>,
    /// ClusterResourceOverride snapshots.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_resource_override_snapshots: Option<Vec<String>>,
    /// The previous apply strategy, if it differs from the run's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply_strategy: Option<ApplyStrategy>,
}

/// Status of a task.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TaskStatus {
    /// Type of the task.
    #[serde(rename = "type")]
    pub type_: TaskType,
    /// Name of the approval request for an Approval task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval_request_name: Option<String>,
    /// ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
}

/// ClusterStagedUpdateStrategy defines the stages in which a run updates clusters.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterStagedUpdateStrategy",
    plural = "clusterstagedupdatestrategies",
    shortname = "csus",
    category = "fleet",
    category = "fleet-placement",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct UpdateStrategySpec {
    /// The stages, in order.
    #[schemars(length(max = 31))]
    pub stages: Vec<StageConfig>,
}

/// A stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StageConfig {
    /// Name of the stage. The names of its approval requests include it.
    #[schemars(length(max = 63), extend("pattern" = "^[a-z0-9]+$"))]
    pub name: String,
    /// Selects the stage's clusters by label. An empty selector matches all clusters. If unset, it matches none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// Key of a label with an integer value. The stage sorts its clusters by that value, then by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sorting_label_key: Option<String>,
    /// Number of clusters to update at once: a number, or a percentage of the stage's clusters, rounded down but at
    /// least 1. Defaults to 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::IntOrString>")]
    #[schemars(extend("default" = 1, "pattern" = "^(100|[1-9][0-9]?)%$"))]
    pub max_concurrency: Option<IntOrString>,
    /// Tasks that run before the stage updates its first cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1))]
    pub before_stage_tasks: Option<Vec<StageTask>>,
    /// Tasks that run after the stage updates its last cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2))]
    pub after_stage_tasks: Option<Vec<StageTask>>,
    /// Extension: how many clusters of the stage may fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<FailureThreshold>,
}

/// A gate before or after a stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StageTask {
    /// Type of the task.
    #[serde(rename = "type")]
    pub type_: TaskType,
    /// How long a TimedWait task waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("pattern" = DURATION_PATTERN))]
    pub wait_time: Option<String>,
}

/// Kinds of tasks.
#[derive(
    Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema,
)]
pub enum TaskType {
    /// Waits for a fixed time.
    TimedWait,
    /// Waits for a person's approval.
    Approval,
}

/// ClusterApprovalRequest asks a person whether a run may continue.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "ClusterApprovalRequest",
    plural = "clusterapprovalrequests",
    shortname = "careq",
    category = "fleet",
    category = "fleet-placement",
    status = "ApprovalRequestStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Update-Run",
        type_ = "string",
        json_path = ".spec.parentStageRollout"
    ),
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.targetStage"),
    printcolumn(
        name = "Approved",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Approved")].status"#
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalRequestSpec {
    /// Name of the run.
    pub parent_stage_rollout: String,
    /// Name of the stage.
    pub target_stage: String,
}

/// The response to the request.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalRequestStatus {
    /// A person sets Approved. The hub sets ApprovalAccepted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Extension: the user who approved. Admission records the name from the API request, so users can't claim another
    /// name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<String>,
}

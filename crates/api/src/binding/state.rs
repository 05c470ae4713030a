//! The state of a binding's cluster. Decisions read this value. The conditions show it to people and to other tools.
//!
//! Whether the hub is in contact with the cluster is not stored here: an outage would rewrite each of its bindings.

use k8s_openapi::jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cause::Cause;
use crate::schema;

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[allow(clippy::struct_excessive_bools, reason = "these facts are independent")]
pub struct ClusterState {
    /// Generation of the binding that this state describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// When the hub first reported on a version for this cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub reported_since: Option<Timestamp>,
    /// What the cluster runs. While the binding's version is not sent, this describes the previous one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub runs: Runs,
    /// Set if the cluster keeps a copy that this binding has not delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub foreign: Option<ForeignCopy>,
    /// How far the cluster is with the binding's version.
    #[serde(default, skip_serializing_if = "is_default")]
    pub progress: Progress,
    /// When the cluster came to the current step, or finished the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub since: Option<Timestamp>,
    /// Whether the cluster was reachable, and has taken longer than the placement's spec.strategy.timeout.
    #[serde(default, skip_serializing_if = "is_default")]
    pub timed_out: bool,
    /// Since when all objects have been applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub applied_since: Option<Timestamp>,
    /// Since when the version has been available, except for new counts and for moments with at least half of its Pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub serving_since: Option<Timestamp>,
    /// Whether the version has been available, although it is not now.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_available: bool,
    /// Since when some replicas in observedReplicas have not been available.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub short_since: Option<Timestamp>,
    /// Since when the hub has waited for the first status of a custom resource. Unset after the wait.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub awaits_status_since: Option<Timestamp>,
    /// Whether that resource is known to have no status. KubeFleet's agent doesn't say.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lacks_status: bool,
    /// Whether the update strategy of a workload keeps Pods of an earlier version.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_outdated_pods: bool,
    /// Whether objects that are no longer placed are still to be deleted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_pruning: bool,
    /// Whether this state depends on the health rules of a class.
    #[serde(default, skip_serializing_if = "is_default")]
    pub uses_rules: bool,
    /// Set while a hook of the version has not succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hook: Option<UnfinishedHook>,
    /// Set while an object fails on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing: Option<FailingObject>,
    /// Set while a health rule says that an object has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_rule: Option<FailedRule>,
}

/// What a cluster runs.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum Runs {
    /// No report says so. The cluster may have a copy all the same.
    #[default]
    Unknown,
    /// A copy that is not known to be available.
    Unproven,
    /// A copy that was available at the last report.
    Available,
}

/// A copy that a binding has not delivered.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum ForeignCopy {
    /// It ran before the binding's first version, and stays until the cluster's turn.
    Found,
    /// The hub doesn't know its version. It stays until a user decides.
    UnknownVersion,
    /// It is from another placement with the same name. It stays until a user decides.
    OtherPlacement,
}

/// How far a cluster is with the version of its binding.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum Progress {
    /// There is no report.
    #[default]
    Unknown,
    /// The cluster waits for its turn.
    Waiting,
    /// An override can't be applied, so nothing was sent.
    OverrideFailed,
    /// The version was not sent, or the removal is blocked.
    SyncFailed,
    /// The objects are being removed.
    Removing,
    /// The version was sent, and is not applied yet.
    Applying,
    /// An object can't be applied.
    ApplyFailed,
    /// All objects are applied, and some are not available.
    Applied,
    /// All objects are available.
    Available,
    /// All objects are available, except that some can't be tracked.
    Untracked,
    /// The version was sent, and is not compared yet.
    Comparing,
    /// An object can't be compared.
    CompareFailed,
    /// The differences are reported.
    Compared,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub struct UnfinishedHook {
    /// Whether it has failed. Otherwise it is running.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failed: bool,
    /// Since when the version has waited for its hooks.
    #[schemars(with = "schema::Time")]
    pub since: Timestamp,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub struct FailingObject {
    /// The cause, such as CrashLoop.
    #[schemars(with = "String")]
    pub cause: Cause,
    /// Since when an object has been failing, for any cause.
    #[schemars(with = "schema::Time")]
    pub since: Timestamp,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedRule {
    /// Whether the rule has failedIsFinal.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_final: bool,
    /// Since when a rule has reported a failure.
    #[schemars(with = "schema::Time")]
    pub since: Timestamp,
}

impl ClusterState {
    /// Whether a pre hook keeps the version from the cluster.
    #[must_use]
    pub const fn is_blocked_by_pre_hook(&self) -> bool {
        self.hook.is_some() && matches!(self.progress, Progress::Applying | Progress::ApplyFailed)
    }

    /// Whether the cluster has reported a result of applying or comparing the version.
    #[must_use]
    pub fn has_result(&self) -> bool {
        match self.progress {
            Progress::ApplyFailed => !self.timed_out && !self.is_blocked_by_pre_hook(),
            Progress::CompareFailed => !self.timed_out,
            other => other == Progress::Applied || other.is_done(),
        }
    }
}

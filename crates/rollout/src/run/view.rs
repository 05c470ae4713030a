//! The input of a run's planner, and its decisions.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use windlass_api::Condition;
use windlass_api::binding::{BindingSpec, BindingState, ClusterState};
use windlass_api::placement::{ApplyStrategy, NamespacedName};
use windlass_api::run::{
    ClusterStatus, ClusterVersion, FailureThreshold, OnExceeded, UpdateRunStatus,
};
use windlass_api::scoped::{ApprovalRequest, UpdateRun};
use windlass_status::assignment::Assignment;
use windlass_status::ready::Readiness;

use super::gates::{RunGates, Wait};
use super::paused::PausedCluster;

/// A run at one moment, and everything that it depends on.
#[derive(Clone, Copy)]
pub struct RunView<'a> {
    /// The update run as stored on the hub.
    pub run: &'a UpdateRun,
    /// Every binding of its placement.
    pub bindings: &'a [RunBinding<'a>],
    /// Every approval request that names the run.
    pub requests: &'a [&'a ApprovalRequest],
    /// The clusters that exist and are not leaving.
    pub members: &'a [Member<'a>],
    /// The clusters that the placement selects now.
    pub selected: &'a BTreeSet<&'a str>,
    /// Whether the selection is known. If not, `selected` are the clusters that have a binding. A missing cluster
    /// then proves nothing, and nothing is removed.
    pub is_settled: bool,
    /// Index of the latest policy snapshot.
    pub policy_index: &'a str,
    /// The current apply strategy of the placement.
    pub apply_strategy: &'a ApplyStrategy,
    /// Why no run can continue with the placement, if none can.
    pub unfit: Option<&'a str>,
    /// The run that has taken over, if one has ([`super::superseded`]).
    pub superseded_by: Option<&'a str>,
}

/// What a run must know besides its [`RunView`].
#[derive(Clone, Debug, Default)]
pub struct RunInput<'a> {
    /// One value per cluster. A cluster without an entry has the default.
    pub clusters: BTreeMap<&'a str, RunCluster>,
    /// A sentence about the clusters in progress that report a problem.
    pub blocked: Option<String>,
    /// What holds back the whole run, or its stages.
    pub gates: RunGates,
    /// The run is only for some of the selected clusters, so the others have not joined later.
    pub is_partial: bool,
    /// The replicas of draining clusters can move only to clusters that have no version yet.
    pub needs_new_cluster: bool,
    /// The threshold of the placement's class.
    pub threshold: Option<FailureThreshold>,
    /// What the run does after a failure, unless a threshold says. With `Rollback`, no cluster may fail by default.
    pub on_failure: OnExceeded,
    /// Why the run ends early, and takes its clusters back.
    pub abort: Option<RunAbortReason>,
    /// The run brings back an earlier version, so it needs no task that guards nothing, and never undoes itself.
    pub is_rollback: bool,
    /// A cluster has never run what it gets. Even a rollback then needs the tasks of the stages that it leaves alone.
    pub has_new_content: bool,
}

impl<'a> RunInput<'a> {
    /// The value of a cluster, to change it.
    pub fn cluster_mut(&mut self, name: &'a str) -> &mut RunCluster {
        self.clusters.entry(name).or_default()
    }
}

/// What a run must know about a cluster besides the spec of its binding. By default, the binding shows all that a run
/// must do.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunCluster {
    /// What it waits for before it gets the run's version.
    pub update_wait: Option<Wait>,
    /// What it waits for before the run removes it.
    pub removal_wait: Option<Wait>,
    /// It has the content of the run's version, whatever its snapshots are called.
    pub is_unchanged: bool,
    /// It needs an update even if it has the run's snapshots, because the run's labels change its overrides.
    pub is_relabelled: bool,
    /// The run has changed its overrides through labels, so a rollback must restore the labels.
    pub is_relabelled_back: bool,
    /// The version that a rollback gives it, if that is not the one that its binding had before the run.
    pub rollback_version: Option<Box<ClusterVersion>>,
    /// An earlier run has left it on a version that never succeeded. A rollback includes it.
    pub is_left_behind: bool,
    /// It keeps a version that the hub doesn't know, whatever its binding asks for.
    pub keeps_unknown_version: bool,
    /// It reports a failure, or why a workload can't start.
    pub is_failing: bool,
    /// The failures that count if no threshold applies to it.
    pub failures: Vec<ReportedFailure>,
    /// Another owner still has some of its objects, and nothing else fails there.
    pub awaits_hand_over: bool,
    /// Since when it names an object that is not applied. `Applied` is also False while an agent has not answered.
    pub unapplied_since: Option<Timestamp>,
    /// Set if it is not available. If the run has finished it, it holds the run.
    pub unavailable: Option<ClusterUnavailability>,
    /// Whether it lets the waiting time of its stage end.
    pub stability: Stability,
    /// Until this time, its name stood for another cluster.
    pub reports_since: Option<Timestamp>,
    /// Another cluster has taken over its work. The run skips it.
    pub is_replaced: bool,
    /// The entry for that other cluster, if the run doesn't have one yet.
    pub replacement: Option<Box<ClusterStatus>>,
    /// It is a replacement that has the run's version, so it doesn't wait for the next run.
    pub is_updated_replacement: bool,
    /// It is unhealthy, and the others run its replicas. The run skips it, but a rollback waits for it.
    pub is_absent: bool,
    /// It runs no replica of a divided workload.
    pub lacks_replicas: bool,
    /// It must not be removed yet, because others have not taken over its replicas.
    pub is_draining: bool,
    /// It has the last copy that serves, and its replacement is not starting.
    pub lacks_replacement: bool,
    /// It is no longer selected, but protection keeps its resources.
    pub is_protected: bool,
    /// Set if it is paused.
    pub paused: Option<PausedCluster>,
}

impl RunCluster {
    /// Whether a run passes over it because it is paused.
    pub(super) fn is_passed_over(&self, is_forward: bool) -> bool {
        let paused = self.paused.as_ref();
        paused.is_some_and(|it| !(is_forward && it.is_up_to_date))
    }
}

/// The longest time for which a cluster must be available without interruption before others follow. Even a
/// healthy app may never manage the hours that a stage can wait.
pub const MAX_BAKE_TIME: SignedDuration = SignedDuration::from_secs(60);

/// How long a cluster has been available without interruption. A greater value is worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stability {
    /// For at least [`MAX_BAKE_TIME`], as far as the hub knows.
    #[default]
    Stable,
    AvailableSince(Timestamp),
    Unavailable,
}

/// A failure that a cluster reports, as opposed to being slow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportedFailure {
    /// Since when the cluster has reported it without interruption.
    pub since: Timestamp,
    /// How long it must last.
    pub counts_after: SignedDuration,
    pub message: String,
}

/// A cluster that is not available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterUnavailability {
    /// Since when it has been so, and reachable, without interruption. None while the hub has no current report.
    pub since: Option<Timestamp>,
}

/// Why a run ends early although nothing has failed.
#[derive(Clone, Debug)]
pub struct RunAbortReason {
    /// The reason of the run's condition Aborted.
    pub reason: &'static str,
    pub message: String,
}

/// A member cluster.
#[derive(Clone, Copy, Debug)]
pub struct Member<'a> {
    /// Name of the cluster.
    pub name: &'a str,
    /// Labels of the cluster.
    pub labels: &'a BTreeMap<String, String>,
}

/// A binding, and the state of its cluster.
#[derive(Clone, Copy, Debug)]
pub struct RunBinding<'a> {
    /// Name of the binding.
    pub name: &'a str,
    /// The binding's current spec.
    pub spec: &'a BindingSpec,
    /// The binding is being deleted.
    pub deleting: bool,
    /// UID of the last run that changed the binding.
    pub moved_by: Option<&'a str>,
    /// The cluster's state with this spec.
    pub readiness: Readiness,
    /// The hub has just started and has no report from the cluster yet, but the cluster was healthy before. It is
    /// neither assessed nor treated as unreachable.
    pub unheard: bool,
    /// The last report about this spec.
    pub state: ClusterState,
    /// The condition whose message says why the cluster is not ready.
    pub why: Option<&'a Condition>,
}

/// An [`Assignment`] that owns its parts.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// Name of the resource snapshot.
    pub snapshot: String,
    /// ClusterResourceOverride snapshots.
    pub cluster_overrides: Option<Vec<String>>,
    /// ResourceOverride snapshots.
    pub overrides: Option<Vec<NamespacedName>>,
    /// The apply strategy.
    pub apply: ApplyStrategy,
}

pub(super) fn is_bound_to(spec: &BindingSpec, assignment: Assignment<'_>) -> bool {
    spec.state == BindingState::Bound && Assignment::of(spec) == assignment
}

/// Whether a binding never had a version, because it is new or was recreated.
pub(super) fn has_no_version(spec: &BindingSpec) -> bool {
    spec.resource_snapshot_name.is_empty()
}

/// The version that a binding asks for, for a later rollback. `apply` is the apply strategy of the run.
#[must_use]
pub(crate) fn version_of(spec: &BindingSpec, apply: &ApplyStrategy) -> ClusterVersion {
    Assignment::of(spec).to_record(apply)
}

/// The writes for an update run, in order. The state is valid after each write.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunPlan {
    /// Names of approval requests that belong to an earlier run of the same name, to be deleted.
    pub discard: Vec<String>,
    /// Approval requests to create.
    pub ask: Vec<Ask>,
    /// Names of approved requests to accept.
    pub accept: Vec<String>,
    /// The run's status; unchanged if there is nothing to record.
    pub status: UpdateRunStatus,
    /// Bindings to change after the status is written.
    pub moves: Vec<Move>,
    /// Names of bindings to delete after the status is written.
    pub remove: Vec<String>,
    /// When to continue even if nothing changes.
    pub wake_at: Option<Timestamp>,
}

impl RunPlan {
    /// Schedules the next reconcile for `at`, unless an earlier one is scheduled.
    pub(super) fn requeue_at(&mut self, at: Timestamp) {
        self.wake_at = Some(self.wake_at.map_or(at, |known| known.min(at)));
    }
}

/// An approval request to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ask {
    /// Name of the request.
    pub name: String,
    /// The stage that the request is for.
    pub stage: String,
    /// Whether the request must be approved before the stage starts.
    pub before: bool,
}

/// A binding to change.
#[derive(Clone, Debug, PartialEq)]
pub struct Move {
    /// Name of the binding.
    pub binding: String,
    /// The version that the binding should ask for.
    pub target: Target,
}

impl Move {
    pub(super) fn new(binding: &RunBinding<'_>, assignment: Assignment<'_>) -> Self {
        let (cluster_overrides, overrides) = assignment.overrides.to_fields();
        Self {
            binding: binding.name.to_owned(),
            target: Target {
                snapshot: assignment.snapshot.to_owned(),
                cluster_overrides,
                overrides,
                apply: assignment.apply.to_strategy(),
            },
        }
    }
}

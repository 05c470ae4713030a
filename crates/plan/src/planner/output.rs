//! The result of planning a placement: everything to write.

use std::borrow::Cow;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_rollout::EvictionPlan;
use windlass_rollout::run::RunPlan;
use windlass_scheduler::Schedule;

use super::bindings::BindingPlan;
use super::gates::report::Report;
use super::observed_state::{Due, RolloutLag};
use super::policy::PolicyPlan;
use super::resource_snapshots::SnapshotPlan;
use crate::move_plan::MovePlan;
use crate::snapshots::LatestSnapshot;

/// The writes for a placement, in order. Each prefix of the writes is a valid state.
#[derive(Debug, Default)]
pub struct PlacementPlan {
    /// Resource snapshots; none while a new one must wait.
    pub snapshots: Option<SnapshotPlan>,
    /// The resource snapshot that is the latest after these writes.
    pub latest: LatestSnapshot,
    /// Policy snapshots.
    pub policy: PolicyPlan,
    /// Which clusters are selected, and why the others are not.
    pub schedule: Schedule,
    /// A new value of the placement's annotation `keys::LEDGER`.
    pub ledger: Option<String>,
    /// Other annotations of the placement, for the decisions of users. They are in the same write.
    pub annotations: Vec<(&'static str, String)>,
    /// Update runs. A run records each step before its bindings change.
    pub runs: RunsPlan,
    /// Bindings, with the changes of update runs.
    pub bindings: BindingPlan,
    /// For the placements that depend on this one, if there are any.
    pub lag: Option<RolloutLag>,
    /// An automatic run to create. It starts after a later plan has named it in the ledger.
    pub auto_run: Option<UpdateRun>,
    /// Metric checks to create.
    pub checks: Vec<MetricCheck>,
    /// Automatic runs that have ended, and are beyond the limit of the history.
    pub expired_runs: Vec<Arc<UpdateRun>>,
    /// The automatic run or the rolling update that is needed, for the next plan. It is safe to lose.
    pub due: Option<Due>,
    /// When time alone can open a gate, or change a move or a count.
    pub recheck_at: Option<Timestamp>,
    /// Failovers and other moves.
    pub moves: MovePlan,
    /// What the steps have found for the status.
    pub(super) report: Report,
    /// The status after these writes; none while it must wait.
    pub status: Option<PlacementStatus>,
    /// The decisions about the placement's evictions.
    pub evictions: EvictionPlan,
    /// A fact that the observed state lacks. The hub executes the plan only if this is `None`.
    pub missing: Option<Missing>,
}

/// A fact that a plan depends on. It costs a request, so the hub reads it only when a plan asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Missing {
    /// The content of the snapshot with this name, for `ObservedState::contents`.
    Content(String),
    /// Whether the selection is up to date, for `ObservedState::is_current`.
    Current,
}

impl PlacementPlan {
    /// Whether the plan creates a resource snapshot.
    #[must_use]
    pub fn creates_snapshot(&self) -> bool {
        self.snapshots
            .as_ref()
            .is_some_and(|snapshots| !snapshots.create.is_empty())
    }

    /// Whether clusters wait for the bake time of a rolling update.
    #[must_use]
    pub const fn is_baking(&self) -> bool {
        self.report.baking.is_some()
    }

    /// Why the strategy never lets the waiting clusters have their turn.
    #[must_use]
    pub fn endless_wait(&self) -> Option<&str> {
        let turn = self.report.turn.as_ref().filter(|it| it.is_endless)?;
        Some(&turn.message)
    }

    /// When to plan again even if nothing changes.
    #[must_use]
    pub fn wake_at(&self) -> Option<Timestamp> {
        let all = [
            self.bindings.wake_at,
            self.schedule.wake_at,
            self.runs.wake_at,
            self.evictions.wake_at,
            self.recheck_at,
        ];
        all.into_iter().flatten().min()
    }
}

/// The writes for a placement's update runs, in order.
#[derive(Debug, Default)]
pub struct RunsPlan {
    /// The next step of each run.
    pub steps: Vec<RunStep>,
    /// Name of the run that rolls out the placement after these steps.
    pub rolling: Option<String>,
    /// When to continue even if nothing changes.
    pub wake_at: Option<Timestamp>,
    /// Whether a run needs the API server to confirm that the latest snapshot is up to date before it starts.
    pub needs_current: bool,
    /// Whether a further step can follow these steps at once. A status write triggers no reconcile by itself.
    pub continues: bool,
}

impl RunsPlan {
    /// A run with the status that these steps give it.
    pub(super) fn after_step<'a>(&self, run: &'a UpdateRun) -> Cow<'a, UpdateRun> {
        let mut steps = self.steps.iter();
        let step = steps.rfind(|it| it.run.metadata.uid == run.metadata.uid);
        let mut run = Cow::Borrowed(run);
        if let Some(step) = step.filter(|it| run.status.as_ref() != Some(&it.plan.status)) {
            run.to_mut().status = Some(step.plan.status.clone());
        }
        run
    }
}

/// The next step of an update run.
#[derive(Debug)]
pub struct RunStep {
    /// The run before this step.
    pub run: Arc<UpdateRun>,
    /// The changes of this step.
    pub plan: RunPlan,
    /// Name of the run that takes over. It starts only after this step is written.
    pub taken_over_by: Option<String>,
}

/// The earlier of two times.
#[must_use]
pub fn sooner(one: Option<Timestamp>, other: Option<Timestamp>) -> Option<Timestamp> {
    one.into_iter().chain(other).min()
}

//! A plan while its steps refine it.

use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_scheduler::Schedule;

use super::cluster::ClusterPlans;
use super::context::PlanContext;
use super::gates::report::Report;
use super::observed_state::{Due, RolloutLag};
use super::output::{Missing, RunsPlan};
use crate::move_plan::MovePlan;

/// What the steps have decided so far. A field without a comment is that of [`super::output::PlacementPlan`].
pub(crate) struct PlanDraft<'a> {
    pub clusters: ClusterPlans<'a>,
    /// Why each cluster is selected or not. It is empty while the selection is unknown.
    pub schedule: Schedule,
    pub runs: RunsPlan,
    pub auto_run_record: Option<String>,
    pub annotations: Vec<(&'static str, String)>,
    pub lag: Option<RolloutLag>,
    pub auto_run: Option<UpdateRun>,
    pub checks: Vec<MetricCheck>,
    pub expired_runs: Vec<Arc<UpdateRun>>,
    pub due: Option<Due>,
    pub recheck_at: Option<Timestamp>,
    pub moves: MovePlan,
    pub report: Report,
    /// When a rolling update can continue even if nothing changes.
    pub wake_at: Option<Timestamp>,
    /// Whether to plan again after any write of a binding. A write that changes no cluster causes no status, which
    /// would trigger the next plan.
    pub continues: bool,
    /// The first fact that a step needs, and that the observed state lacks.
    pub missing: Option<Missing>,
}

impl<'a> PlanDraft<'a> {
    /// A draft that changes nothing.
    pub(crate) fn of(context: &'a PlanContext<'a>) -> Self {
        Self {
            clusters: ClusterPlans::of(context),
            schedule: Schedule {
                selected: Vec::new(),
                unselected: Vec::new(),
                advice: None,
                fulfilled: true,
                message: String::new(),
                wake_at: None,
                trouble: Vec::new(),
            },
            runs: RunsPlan::default(),
            auto_run_record: None,
            annotations: Vec::new(),
            lag: None,
            auto_run: None,
            checks: Vec::new(),
            expired_runs: Vec::new(),
            due: None,
            recheck_at: None,
            moves: MovePlan::default(),
            report: Report::default(),
            wake_at: None,
            continues: false,
            missing: None,
        }
    }

    /// Asks for the content of a snapshot, if one is named.
    pub(super) fn request_snapshot_content(&mut self, snapshot: Option<String>) {
        self.missing = self.missing.take().or(snapshot.map(Missing::Content));
    }
}

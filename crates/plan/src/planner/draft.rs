//! A plan while its steps refine it.

use jiff::Timestamp;

use super::cluster::ClusterPlans;
use super::context::PlanContext;
use super::ledger::Ledger;
use super::output::{Missing, PlacementPlan};

/// What the steps have decided so far.
pub(crate) struct PlanDraft<'a> {
    pub clusters: ClusterPlans<'a>,
    /// It gets its snapshots and bindings after the last step. Its schedule is empty while the selection is unknown.
    pub plan: PlacementPlan,
    /// The ledger after this plan; none outside the steps that write it.
    pub ledger: Option<Ledger>,
    /// When a rolling update can continue even if nothing changes.
    pub wake_at: Option<Timestamp>,
    /// Whether to plan again after any write of a binding. A write that changes no cluster causes no status, which
    /// would trigger the next plan.
    pub continues: bool,
}

impl<'a> PlanDraft<'a> {
    /// A draft that changes nothing.
    pub(crate) fn of(context: &'a PlanContext<'a>) -> Self {
        let mut plan = PlacementPlan::default();
        plan.schedule.fulfilled = true;
        Self {
            clusters: ClusterPlans::of(context),
            plan,
            ledger: None,
            wake_at: None,
            continues: false,
        }
    }

    /// Asks for the content of a snapshot, if one is named.
    pub(super) fn request_snapshot_content(&mut self, snapshot: Option<String>) {
        self.plan.missing = self.plan.missing.take().or(snapshot.map(Missing::Content));
    }
}

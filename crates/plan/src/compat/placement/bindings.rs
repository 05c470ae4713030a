//! Bindings: what to write, from the scheduler's decision and the rollout's permission.

use windlass_api::snapshot::ClusterDecision;

pub use crate::planner::bindings::{
    BindingPlan, Digests, apply_strategy, behind, digest_of, of_leaving, staying,
};
use crate::planner::context::PlanContext;
use crate::planner::draft::PlanDraft;
use crate::planner::gates::Gates;
use crate::planner::observed_state::ObservedState;
use crate::planner::{PlannerInput, holds, rolling, scheduling, writes};
use crate::snapshots::LatestSnapshot;

/// The former name of [`Desired`].
#[deprecated(note = "use `Desired`")]
pub type Decided<'a> = Desired<'a>;

/// The state that the bindings should reach: which clusters get which snapshots.
pub struct Desired<'a> {
    /// The clusters that the scheduler chose.
    pub selected: &'a [ClusterDecision],
    /// Name of the latest policy snapshot.
    pub policy_snapshot: &'a str,
    /// The latest resource snapshot.
    pub latest: &'a LatestSnapshot,
}

/// Decides which bindings to create, replace and delete.
#[must_use]
pub fn plan(observed: &ObservedState, desired: &Desired<'_>) -> BindingPlan {
    let observed = &*super::selected(observed);
    let gates = Gates::default();
    let input = PlannerInput::new(observed, &gates);
    let context = &PlanContext::new(&input, desired.latest, desired.policy_snapshot);
    let mut draft = PlanDraft::of(context);
    scheduling::set_roles_from_schedule(context, desired.selected, &mut draft.clusters);
    holds::add_cluster_holds(context, &mut draft);
    rolling::advance_rolling_update(context, &mut draft);
    writes::plan_binding_writes(context, &draft)
}

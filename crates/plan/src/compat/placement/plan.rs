//! The plan for one placement: a pure function from an [`ObservedState`] to everything that must be written.

use windlass_aggregator::readiness::Readiness;

use crate::planner::gates::{GatePlan, Gates};
use crate::planner::observed_state::ObservedState;
use crate::planner::other_clusters::OtherClusters;
pub use crate::planner::output::{Missing, PlacementPlan};
pub use crate::planner::scheduling::{ineligible, select as schedule_on};
pub use crate::planner::summary_after as summary;
use crate::planner::{self, PlannerInput};

/// Plans all writes for a placement.
#[must_use]
pub fn plan(observed: &ObservedState) -> PlacementPlan {
    plan_with(observed, None)
}

/// As [`plan`]. With `others`, the observed state needs only the clusters that have bindings.
#[must_use]
pub fn plan_with(observed: &ObservedState, others: Option<&OtherClusters>) -> PlacementPlan {
    plan_gated(observed, others, &Gates::default()).0
}

/// As [`plan_with`], with the placement's class and dependencies.
#[must_use]
pub fn plan_gated(
    observed: &ObservedState,
    others: Option<&OtherClusters>,
    gates: &Gates,
) -> (PlacementPlan, GatePlan) {
    let plan = planner::plan(PlannerInput::new(observed, gates).with_other_clusters(others));
    (plan.placement, plan.gates)
}

/// The readiness after the writes of a plan. Unlike the status, it exists in every status form.
#[must_use]
pub fn readiness(observed: &ObservedState, plan: &PlacementPlan) -> Readiness {
    planner::readiness_after_writes(observed, plan, &GatePlan::default())
}

/// Plans only snapshots, clusters and bindings.
#[must_use]
pub fn rollout(observed: &ObservedState) -> PlacementPlan {
    super::forecast::rollout(observed, &Gates::default())
}

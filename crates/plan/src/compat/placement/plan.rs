//! The plan for one placement: a pure function from a [`Picture`] to everything that must be written.

use windlass_aggregator::readiness::Readiness;

use crate::planner::gates::{GatePlan, Gates};
use crate::planner::other_clusters::OtherClusters;
pub use crate::planner::output::{Missing, PlacementPlan};
use crate::planner::picture::Picture;
pub use crate::planner::scheduling::{ineligible, select as schedule_on};
pub use crate::planner::summary_after as summary;
use crate::planner::{self, PlannerInput};

/// Plans all writes for a placement.
#[must_use]
pub fn plan(picture: &Picture) -> PlacementPlan {
    plan_with(picture, None)
}

/// As [`plan`]. With `others`, the picture needs only the clusters that have bindings.
#[must_use]
pub fn plan_with(picture: &Picture, others: Option<&OtherClusters>) -> PlacementPlan {
    plan_gated(picture, others, &Gates::default()).0
}

/// As [`plan_with`], with the placement's class and dependencies.
#[must_use]
pub fn plan_gated(
    picture: &Picture,
    others: Option<&OtherClusters>,
    gates: &Gates,
) -> (PlacementPlan, GatePlan) {
    let plan = planner::plan(PlannerInput::new(picture, gates).with_other_clusters(others));
    (plan.placement, plan.gates)
}

/// The readiness after the writes of a plan. Unlike the status, it exists in every status form.
#[must_use]
pub fn readiness(picture: &Picture, plan: &PlacementPlan) -> Readiness {
    planner::readiness_after_writes(picture, plan, &GatePlan::default())
}

/// Plans only snapshots, clusters and bindings.
#[must_use]
pub fn rollout(picture: &Picture) -> PlacementPlan {
    super::forecast::rollout(picture, &Gates::default())
}

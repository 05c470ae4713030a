//! Bindings: what to write, from the scheduler's decision and the rollout's permission.

use windlass_api::snapshot::ClusterDecision;

pub use crate::planner::bindings::{
    BindingPlan, Digests, apply_strategy, behind, digest_of, of_leaving, staying,
};
use crate::planner::context::Context;
use crate::planner::draft::Draft;
use crate::planner::gates::Gates;
use crate::planner::picture::Picture;
use crate::planner::{Input, holds, rolling, scheduling, writes};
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
pub fn plan(picture: &Picture, desired: &Desired<'_>) -> BindingPlan {
    let picture = &*super::selected(picture);
    let gates = Gates::default();
    let input = Input::new(picture, &gates);
    let context = &Context::new(&input, desired.latest, desired.policy_snapshot);
    let mut draft = Draft::of(context);
    scheduling::follow_schedule(context, desired.selected, &mut draft.clusters);
    holds::note(context, &mut draft);
    rolling::update(context, &mut draft);
    writes::bindings(context, &draft)
}

//! The plan for one placement: a pure function from its [`ObservedState`] to everything that must be written. The hub
//! carries it out in its order, and previews and `windlass wait` compare it with what exists.
//!
//! If a write fails, the hub adds that to the observed state, and asks for a new plan.

use std::borrow::Cow;

use windlass_aggregator::Scheduling;
use windlass_aggregator::readiness::Readiness;
use windlass_aggregator::summary::Summary;
use windlass_api::placement::PlacementStatus;
use windlass_scheduler::Schedule;

use super::bindings::BindingPlan;
use super::draft::PlanDraft;
use super::observed_state::{ClusterShortage, HeldEdit, ObservedState, Writes};
use super::output::{Missing, PlacementPlan};
use super::policy::PolicyPlan;
use super::recording::read_context;
use super::resource_snapshots::{self, SnapshotPlan};
use super::steps::{PlannerStep, STEPS};
use super::version_statuses::versions_after;
use super::{evictions, gated, holds, policy, readiness, scheduling, status, summary, writes};
use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

/// Plans all writes for a placement.
#[must_use]
pub fn plan(observed: &ObservedState) -> PlacementPlan {
    let mut plan = execute_steps(observed, STEPS);
    // During a large rollout most reconciles end here, so they don't copy the observed state.
    if observed.status_waits && observed.evictions.all.is_empty() {
        return plan;
    }
    plan.report.shortage = match &observed.other_clusters {
        _ if observed.unselected.is_some() => None,
        Some(others) => others.shortage.clone(),
        None => ClusterShortage::of(observed, &plan.schedule),
    };
    let after = observed_after_writes(Cow::Borrowed(observed), &plan.bindings);
    plan.evictions = evictions::plan(&after, &plan.latest);
    if after.status_waits {
        return plan;
    }
    // The entries of the clusters get the room that the versions leave.
    plan.report.versions = versions_after(&after, &plan);
    if let Some(mut draft) = status_after_writes(&after, &plan) {
        draft.status.versions.clone_from(&plan.report.versions);
        let missing = draft.missing.map(Missing::Content);
        plan.missing = plan.missing.take().or(missing);
        plan.status = Some(draft.status);
    }
    plan
}

/// Takes the steps. The result has neither the status nor the verdicts on evictions.
pub(crate) fn execute_steps(observed: &ObservedState, steps: &[&[PlannerStep]]) -> PlacementPlan {
    let (snapshots, latest) = next_snapshot(observed);
    let is_decided = observed.unselected.is_none();
    let mut policy = match is_decided {
        true => policy::plan(observed),
        false => PolicyPlan::default(),
    };
    let context = read_context(observed, &latest, &policy.latest);
    let mut draft = PlanDraft::of(&context);
    for step in steps.iter().copied().flatten() {
        step(&context, &mut draft);
    }
    holds::report_blocking_gates(&context, &mut draft);
    gated::record_gated_rollout(&context, &mut draft);
    let bindings = writes::plan_binding_writes(&context, &draft);
    let plan = draft.plan;
    policy.status = is_decided.then(|| policy::decisions(observed, &policy, &plan.schedule));
    PlacementPlan {
        snapshots,
        latest,
        policy,
        bindings,
        ..plan
    }
}

/// What the selectors and the policy of a placement ask for. No class changes that.
#[derive(Debug)]
pub struct DesiredPlacement {
    /// The resource snapshot that is the latest after the next plan.
    pub latest: LatestSnapshot,
    /// Whether that plan creates it.
    pub is_new: bool,
    /// The clusters that the scheduler selects, before any move.
    pub schedule: Schedule,
}

impl DesiredPlacement {
    #[must_use]
    pub fn of(observed: &ObservedState) -> Self {
        let (snapshots, latest) = next_snapshot(observed);
        Self {
            latest,
            is_new: snapshots.is_some_and(|it| !it.create.is_empty()),
            schedule: scheduling::select(observed, &policy::plan(observed).latest),
        }
    }
}

/// The resource snapshots to write, and the latest one after that.
fn next_snapshot(observed: &ObservedState) -> (Option<SnapshotPlan>, LatestSnapshot) {
    if observed.unselected.is_some() {
        return (None, observed.groups.newest().unwrap_or_default());
    }
    let plan = resource_snapshots::plan(observed);
    if observed.snapshot_waits
        && !plan.create.is_empty()
        && let Some(latest) = observed.groups.newest()
    {
        return (None, latest);
    }
    let latest = plan.latest.clone();
    (Some(plan), latest)
}

/// The summary of the rollout after the writes of a plan. During a rollback, it counts the clusters that are back.
#[must_use]
pub fn summary_after(observed: &ObservedState, plan: &PlacementPlan) -> Summary {
    let after = observed_after_writes(Cow::Borrowed(observed), &plan.bindings);
    readiness::summary_towards_target(&after, &plan.latest, &plan.report).unwrap_or_else(|| {
        let outdated = summary::outdated_clusters(&after, &plan.latest, &plan.bindings.held);
        summary::summarize_selected_clusters(&after, &plan.latest, &outdated)
    })
}

/// The readiness after the writes of a plan. Unlike the status, it exists in every status form.
#[must_use]
pub fn readiness_after_writes(observed: &ObservedState, plan: &PlacementPlan) -> Readiness {
    let none = PlacementStatus::default();
    let status = plan.status.as_ref().unwrap_or(&none);
    readiness::readiness_of_plan(
        &observed_after_writes(Cow::Borrowed(observed), &plan.bindings),
        plan,
        status,
    )
}

/// The observed state after the writes of bindings.
fn observed_after_writes<'a>(
    mut observed: Cow<'a, ObservedState>,
    plan: &BindingPlan,
) -> Cow<'a, ObservedState> {
    if !plan.is_empty() && observed.writes == Writes::Expected {
        observed.to_mut().bindings = plan.after(&observed.bindings, observed.now);
    }
    observed
}

/// The status after the writes; none if there is nothing to report yet.
fn status_after_writes(after: &ObservedState, plan: &PlacementPlan) -> Option<status::StatusDraft> {
    let scheduling = match &after.unselected {
        None => return Some(status::status_after_decision(after, plan)),
        Some(SelectError::Pending(_)) => return None,
        Some(SelectError::User(message)) if after.held_edit == Some(HeldEdit::Policy) => {
            Scheduling::HeldPolicy(message)
        }
        Some(SelectError::User(message)) => Scheduling::InvalidSelectors(message),
        Some(SelectError::Unwritten(message) | SelectError::Api { message, .. }) => {
            Scheduling::Undecided(message)
        }
    };
    Some(status::status_without_decision(after, scheduling, plan))
}

//! The plan for one placement: a pure function from a [`Picture`] to everything that must be written. The hub carries
//! it out in its order, and the preview shows it.
//!
//! If a write fails, the hub adds that to the picture, and asks for a new plan.

use std::borrow::Cow;
use std::collections::BTreeSet;

use windlass_aggregator::Scheduling;
use windlass_aggregator::readiness::Readiness;
use windlass_aggregator::summary::Summary;
use windlass_api::placement::PlacementStatus;
use windlass_rollout::EvictionPlan;
use windlass_scheduler::{Schedule, may_become_eligible};

use super::bindings::{BindingPlan, Desired};
use super::gates::holds::{Held, Holds};
use super::gates::report::Report;
use super::gates::{GatePlan, Gates};
use super::moves::{self, Moves};
use super::other_clusters::OtherClusters;
use super::picture::{Picture, Writes};
use super::policy::PolicyPlan;
use super::run_facts::RunFacts;
use super::runs::{RunStep, RunsPlan};
use super::versions::{self, SnapshotPlan};
pub use super::writes::{Missing, PlacementPlan};
use super::{
    auto_run, bindings, division, evictions, policy, readiness, retention, runs, scheduling,
    status, summary,
};
use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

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
    let (whole, picture) = (picture, &*retention::active(picture));
    let holds = &Holds::of(picture, gates).within(whole);
    let mut held = Held::default();
    let (mut plan, moves) = match &picture.unselected {
        None => rollout_with_moves(holds, &mut held),
        Some(_) => {
            let plan = unchanged(picture);
            let moves = moves::undecided(holds, &plan.latest);
            (plan, moves)
        }
    };
    if picture.unselected.is_none() {
        if let Some(others) = others {
            others.complete(&mut plan.schedule);
        }
        let status = policy::decisions(picture, &plan.policy, &plan.schedule);
        plan.policy.status = Some(status);
    }
    plan.runs = next_steps(holds, &plan);
    for step in &plan.runs.steps {
        runs::apply_step(&mut plan.bindings, picture, step);
    }
    let mut gated = gate_plan(holds, &mut plan, held);
    let needs_current = plan.runs.needs_current.then_some(Missing::Current);
    plan.missing = plan.missing.take().or(needs_current);
    evictions::mark(holds, &mut plan);
    gated.report.division = division::plan(holds, &mut plan);
    gated.wake_at = runs::sooner(gated.wake_at, gated.report.division.wake_at);
    gated.wake_at = runs::sooner(gated.wake_at, moves.wake_at);
    (gated.moves, gated.report.moves) = (moves.plan, moves.report);
    // During a large rollout most reconciles end here, so they don't copy the picture.
    if picture.status_waits && picture.evictions.all.is_empty() {
        return (plan, gated);
    }
    gated.report.retained = retention::message(&whole.bindings);
    let after = after(picture, &plan.bindings);
    plan.evictions = evictions::plan_gated(&after, gates, &plan.latest);
    if !picture.status_waits
        && let Some(draft) = report(&after, &plan, &gated.report)
    {
        plan.missing = plan.missing.or(draft.missing.map(Missing::Content));
        plan.status = Some(draft.status);
    }
    (plan, gated)
}

/// Plans automatic runs and metric checks, and gives new clusters the last version that succeeded.
fn gate_plan(holds: &Holds<'_>, plan: &mut PlacementPlan, mut held: Held) -> GatePlan {
    let (picture, mut gated) = (holds.picture, GatePlan::default());
    let is_admitting = auto_run::admit(holds, &mut gated);
    if holds.is_empty() {
        return gated;
    }
    let is_rolling = |step: &&RunStep| step.run.metadata.name == plan.runs.rolling;
    for step in plan.runs.steps.iter().filter(is_rolling) {
        gated.checks = holds.missing_checks(&step.run, &step.plan.status);
        gated.report.measuring = holds.measuring(&step.run, &step.plan.status);
        holds.note_held(&step.run, &step.plan.status, &mut held);
    }
    if picture.unselected.is_none() && !is_admitting {
        let facts = RunFacts::decided(picture, &plan.schedule, &plan.policy.latest, &plan.latest);
        let planned = (&plan.runs, &plan.bindings);
        let first = auto_run::plan((holds, &facts), planned, (&mut gated, &mut held));
        auto_run::bind(&mut plan.bindings, picture, first);
    }
    let opens = holds
        .closed
        .filter(|_| held.by_window)
        .and_then(|it| it.until);
    gated.wake_at = runs::sooner(gated.wake_at, opens);
    gated.report.add(holds, &held);
    gated
}

/// The summary of the rollout after the writes of a plan.
#[must_use]
pub fn summary(picture: &Picture, plan: &PlacementPlan) -> Summary {
    let after = after(picture, &plan.bindings);
    let outdated = summary::outdated(&after, &plan.latest, &plan.bindings.held);
    summary::of(&after, &plan.latest, &outdated)
}

/// The readiness after the writes of a plan. Unlike the status, it exists in every status form.
#[must_use]
pub fn readiness(picture: &Picture, plan: &PlacementPlan) -> Readiness {
    let none = PlacementStatus::default();
    let status = plan.status.as_ref().unwrap_or(&none);
    readiness::of_plan(
        &after(picture, &plan.bindings),
        plan,
        &Report::default(),
        status,
    )
}

/// Plans only snapshots, clusters and bindings. A rollout simulation repeats this step.
#[must_use]
pub fn rollout(picture: &Picture) -> PlacementPlan {
    gated_rollout(picture, &Gates::default(), &mut Held::default())
}

pub(super) fn gated_rollout(picture: &Picture, gates: &Gates, held: &mut Held) -> PlacementPlan {
    let active = retention::active(picture);
    rollout_with_moves(&Holds::of(&active, gates).within(picture), held).0
}

fn rollout_with_moves(holds: &Holds<'_>, held: &mut Held) -> (PlacementPlan, Moves) {
    let (snapshots, latest) = content(holds.whole);
    let policy = policy::plan(holds.whole);
    let mut schedule = schedule_on(holds.whole, &policy.latest);
    let mut moves = moves::plan(holds, &latest, &mut schedule, held);
    let desired = Desired {
        selected: &schedule.selected,
        policy_snapshot: &policy.latest,
        latest: &latest,
    };
    let bindings = bindings::plan_gated(holds, (&desired, &moves.edits), held);
    moves.name_bindings(&bindings);
    let plan = PlacementPlan {
        snapshots,
        latest,
        policy,
        schedule,
        runs: RunsPlan::default(),
        bindings,
        status: None,
        evictions: EvictionPlan::default(),
        missing: moves.missing.take().map(Missing::Content),
    };
    (plan, moves)
}

/// If it is unknown what the placement selects, its clusters keep what they run. Only the bindings of leaving clusters
/// are deleted. Otherwise anybody who can edit the placement could stop a cluster from leaving.
fn unchanged(picture: &Picture) -> PlacementPlan {
    let mut members = bindings::staying(&picture.clusters);
    members.extend(picture.unreadable.iter().cloned());
    PlacementPlan {
        snapshots: None,
        latest: picture.groups.newest().unwrap_or_default(),
        policy: PolicyPlan::default(),
        schedule: Schedule {
            selected: Vec::new(),
            unselected: Vec::new(),
            fulfilled: true,
            message: String::new(),
            wake_at: None,
            trouble: Vec::new(),
        },
        runs: RunsPlan::default(),
        bindings: BindingPlan {
            delete: bindings::of_leaving(&picture.bindings, &members),
            ..BindingPlan::default()
        },
        status: None,
        evictions: EvictionPlan::default(),
        missing: None,
    }
}

fn next_steps(holds: &Holds<'_>, plan: &PlacementPlan) -> RunsPlan {
    let picture = holds.picture;
    if picture.runs.is_empty() {
        return RunsPlan::default();
    }
    let latest = &plan.latest;
    let Some(why) = &picture.unselected else {
        let policy = &plan.policy.latest;
        return runs::plan_gated(
            &RunFacts::decided(picture, &plan.schedule, policy, latest),
            holds,
        );
    };
    match RunFacts::undecided(picture, why, latest) {
        Some(facts) => runs::plan_gated(&facts, holds),
        None => runs::hold(picture, why),
    }
}

/// The picture after the writes of bindings.
fn after<'a>(picture: &'a Picture, plan: &BindingPlan) -> Cow<'a, Picture> {
    if plan.is_empty() || picture.writes != Writes::Expected {
        return Cow::Borrowed(picture);
    }
    Cow::Owned(Picture {
        bindings: plan.after(&picture.bindings, picture.now),
        ..picture.clone()
    })
}

/// The status after the writes; none if there is nothing to report yet.
fn report(after: &Picture, plan: &PlacementPlan, gates: &Report) -> Option<status::Draft> {
    let scheduling = match &after.unselected {
        None => return Some(status::decided(after, plan, gates)),
        Some(SelectError::Pending(_)) => return None,
        Some(SelectError::User(message)) => Scheduling::InvalidSelectors(message),
        Some(SelectError::Unwritten(message) | SelectError::Api { message, .. }) => {
            Scheduling::Undecided(message)
        }
    };
    Some(status::undecided(after, scheduling, plan, gates))
}

/// Plans the resource snapshots, unless a new snapshot must wait.
fn content(picture: &Picture) -> (Option<SnapshotPlan>, LatestSnapshot) {
    let plan = versions::plan(picture);
    if picture.snapshot_waits
        && !plan.create.is_empty()
        && let Some(latest) = picture.groups.newest()
    {
        return (None, latest);
    }
    let latest = plan.latest.clone();
    (Some(plan), latest)
}

/// The clusters that the scheduler passes over because of a temporary problem. The placement may select them later.
#[must_use]
pub fn ineligible(picture: &Picture) -> BTreeSet<String> {
    let paused =
        scheduling::clusters(picture).filter(|cluster| may_become_eligible(cluster, picture.now));
    paused.map(|cluster| cluster.name.to_owned()).collect()
}

/// Selects the clusters. `policy_snapshot` names the latest policy snapshot.
#[must_use]
pub fn schedule_on(picture: &Picture, policy_snapshot: &str) -> Schedule {
    scheduling::select(picture, policy_snapshot)
}

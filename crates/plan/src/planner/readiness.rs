//! Whether the version on the hub runs everywhere, and if not, why. The other conditions may describe an earlier
//! version, or the last report of an unreachable cluster. The first matching row applies:
//!
//! | situation | state | reason |
//! |---|---|---|
//! | Argo CD or Flux is syncing | Reconciling | SnapshotPending |
//! | an edit that selects no object or no cluster is held | Stalled | NoResourceSelected, NoClusterSelected |
//! | the selection is unknown, or no cluster is selected | as the other conditions say | theirs |
//! | the API server rejects the snapshot, or an app's Secret is overdue | Stalled | SnapshotRejected |
//! | the rollout is over, and a change waits for its snapshot, or no object is selected | Reconciling | SnapshotPending, NoResourceSelected |
//! | a cluster has timed out on the latest version | Stalled | Timeout |
//! | a cluster fails, and the automatic run did not succeed | Stalled | VersionNotRolledOut |
//! | a cluster blocks the rollout | Reconciling | the commonest cause |
//! | too few clusters are selected | Reconciling | that of Scheduled |
//! | a cluster waits for the class, a dependency, a window, the end of a pause or an automatic run | Stalled if a user must act, else Reconciling | that of the gate |
//! | only paused clusters are behind, or a stage has no other | Reconciling | ClusterPaused |
//! | all clusters are updated, but checks still measure, or the automatic run did not succeed | Reconciling, or Stalled | RunInProgress, VersionNotRolledOut |
//! | all reachable clusters are updated, but divided replicas are moving, left over or refused | Stalled if a user must act, else Reconciling | that of ReplicasDivided |
//! | a reachable cluster is not updated | Reconciling | Progressing, Baking, or RolloutPending if it waits for an update run |
//! | a cluster is unreachable | Reconciling | ReadyWhereReachable |
//! | otherwise | as the other conditions say | theirs |
//!
//! Only the message counts towards another target, such as that of a rollback. [`dead_end`] marks the states Reconciling
//! that don't end by themselves.

mod dead_end;
mod paused_clusters;
mod rollback;
pub mod run_wait;

use kube_core::ResourceExt;
use windlass_aggregator::StatusForm;
use windlass_aggregator::readiness::{Readiness, State, clear};
use windlass_aggregator::summary::Summary;
use windlass_api::Condition;
use windlass_api::cause::Cause;
use windlass_api::class::{GateCondition, GateReason};
use windlass_api::conditions::{Reason, Stage, Status, placement_scheduled};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::reasons::{PROGRESSING, READY_WHERE_REACHABLE};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::{Placement, Scope};
use windlass_status::conditions::{self, find};

use self::paused_clusters::PausedClusters;
use super::gates::division_report;
use super::gates::report::Report;
use super::gates::report::target::TargetKind;
use super::observed_state::{ClusterShortage, HeldEdit, ObservedState, Writes};
use super::output::PlacementPlan;
use super::removals::removals_by_runs_message;
use super::summary;

use crate::selection::error::SelectError;
use crate::snapshots::LatestSnapshot;

/// The readiness of a plan's status. The observed state includes the plan's writes.
pub(super) fn readiness_of_plan(
    observed: &ObservedState,
    plan: &PlacementPlan,
    status: &PlacementStatus,
) -> Readiness {
    let gates = &plan.report;
    let mut readiness = compute_readiness(observed, plan, status);
    if let Some(shortage) = cluster_shortage(gates, &readiness) {
        let message = match &*readiness.reason {
            reasons::NO_CLUSTER_SELECTED => shortage.message.clone(),
            _ => format!("{}. {}", shortage.message, readiness.message),
        };
        readiness = Readiness::new(readiness.state, &readiness.reason, &message);
    }
    let last_copy = gates.last_copy.as_ref().map(|it| it.message.clone());
    // The message of Scheduled has it, too, and may be quoted already.
    let last_copy = last_copy.filter(|it| !readiness.message.contains(it.as_str()));
    for removals in removals_by_runs_message(observed)
        .into_iter()
        .chain(last_copy)
    {
        let message = format!("{}. {removals}.", readiness.message.trim_end_matches('.'));
        readiness = Readiness::new(readiness.state, &readiness.reason, &message);
    }
    readiness.with_class_warnings(status)
}

/// The Addon whose chart a placement places.
fn addon_of(placement: &Placement) -> Option<&str> {
    let selectors = placement.spec.resource_selectors.iter();
    let mut selected = selectors.filter_map(|it| it.label_selector.as_ref()?.match_labels.as_ref());
    selected.find_map(|it| it.get(keys::ADDON).map(String::as_str))
}

/// Why clusters are missing, if that is what the placement waits for.
fn cluster_shortage<'a>(gates: &'a Report, readiness: &Readiness) -> Option<&'a ClusterShortage> {
    let is_short = readiness.reason == reasons::NO_CLUSTER_SELECTED
        || readiness.reason == Reason::SchedulingPolicyUnfulfilled.as_str();
    gates.shortage.as_ref().filter(|_| is_short)
}

fn compute_readiness(
    observed: &ObservedState,
    plan: &PlacementPlan,
    status: &PlacementStatus,
) -> Readiness {
    let (latest, runs, gates) = (&plan.latest, &plan.runs, &plan.report);
    let reported = Readiness::of(&observed.placement, status);
    let outdated = summary::outdated_clusters(observed, latest, &plan.bindings.held);
    let summary = summary::summarize_selected_clusters(observed, latest, &outdated);
    let towards = summary_towards_target(observed, latest, gates).filter(|_| !outdated.is_empty());
    let shown = towards.as_ref().unwrap_or(&summary);
    let problems = shown.problems();
    if let Some(hold) = selection_hold(observed, &reported) {
        return with_problems(hold, problems.as_deref());
    }
    let counts = summary.counts();
    let unfulfilled = unmet_scheduled_condition(observed, status);
    let is_done = summary.is_done_where_reachable();
    let is_over = match counts.total {
        0 => reported.state != State::Reconciling,
        _ => {
            summary.has_timed_out()
                || unfulfilled.is_none() && counts.failing + counts.updating == 0
        }
    };
    if is_over && let Some(pending) = pending_selection_readiness(observed) {
        return with_problems(pending, problems.as_deref());
    }
    // After a failed write, a selected cluster may have no binding. Only the roll-up knows that.
    let is_counted = observed.writes == Writes::Expected || reported.state == State::Ready;
    let has_silence = counts.unreachable > 0 && is_counted;
    let pause = why_no_run_progresses(observed, plan)
        .filter(|_| observed.uses_runs() && !outdated.is_empty() && !is_done);
    let gate = match is_done {
        true => gates.readiness_blocker(),
        false => gates.rollout_blocker(pause.is_some()),
    };
    let paused = PausedClusters::of(&outdated, runs, gates);
    let is_waiting = gate.is_none() && !is_done && counts.updating == 0;
    let paused_gate = paused.as_gate.as_ref().filter(|_| is_waiting);
    let failed_run = gates.failed_run().filter(|_| problems.is_some());
    let gate = failed_run.or(gate).or(paused_gate);
    // Otherwise, the summary or the gate names the cause.
    let is_idle = gate.is_none() && problems.is_none() && shown.counts().updating == 0;
    let turn = gates.turn.as_ref().filter(|it| is_idle || it.is_endless);
    let mut message = match gates.baking.as_ref().or(turn.map(|it| &it.message)) {
        Some(wait) if problems.is_some() => format!("{shown} {wait}."),
        Some(wait) => format!("{wait}. {shown}"),
        None => shown.to_string(),
    };
    if let Some(scheduled) = unfulfilled {
        message = format!("{message} Scheduling is incomplete: {}", scheduled.message);
    }
    if let Some(pause) = gate.map(|gate| &gate.message).or(pause.as_ref()) {
        // A table cuts a long message, so the cause comes first. A failed version has no progress to report.
        message = match gate.map(|gate| gate.reason) {
            _ if gate.is_none()
                || problems.is_some()
                || towards.is_some() && is_requested_rollback(gates) =>
            {
                format!("{message} {pause}.")
            }
            Some(GateReason::VersionNotRolledOut)
                if towards.is_none()
                    && unfulfilled.is_none()
                    && counts.updating + counts.unreachable == 0 =>
            {
                pause.clone()
            }
            _ => format!("{pause}. {message}"),
        };
    }
    if let Some(newer) = gates.newer.as_ref().filter(|_| !is_done) {
        message = format!("{message} {newer}.");
    }
    if let Some(paused) = paused.note.as_ref().filter(|_| paused_gate.is_none()) {
        message = format!("{message} {}.", paused.message);
    }
    let objection = division_report::readiness_blocker(status);
    let reason = match (summary.blocking().next(), unfulfilled) {
        _ if summary.has_timed_out() => {
            return Readiness::new(State::Stalled, Cause::Timeout.as_str(), &message);
        }
        // Even if the cluster recovers, the version gets no second run.
        (Some(_), _) if failed_run.is_some() => {
            let reason = GateReason::VersionNotRolledOut.as_str();
            return Readiness::new(State::Stalled, reason, &message);
        }
        (Some(cause), _) => cause.as_str(),
        _ if is_done && !has_silence && gate.is_none() => {
            let objection = objection.filter(|_| reported.state == State::Ready);
            return objection.unwrap_or(reported);
        }
        (None, Some(scheduled)) => &scheduled.reason,
        (None, None) if is_done && gate.is_none() => match objection {
            Some(objection) => return objection,
            None => READY_WHERE_REACHABLE,
        },
        (None, None) => match gate {
            Some(gate) => {
                return Readiness::new(gate.readiness_state(), gate.reason.as_str(), &message);
            }
            None if pause.is_some() => reasons::ROLLOUT_PENDING,
            None if gates.baking.is_some() => reasons::BAKING,
            None => PROGRESSING,
        },
    };
    Readiness::new(State::Reconciling, reason, &message)
}

/// The summary if the clusters are heading for another version than the one on the hub.
pub(super) fn summary_towards_target(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    gates: &Report,
) -> Option<Summary> {
    Some(summary::summarize_towards(
        observed,
        latest,
        gates.target.as_ref()?,
    ))
}

/// Whether a user has asked for the rollback, and so knows its cause.
fn is_requested_rollback(gates: &Report) -> bool {
    let kind = gates.target.as_ref().map(|it| &it.kind);
    matches!(kind, Some(TargetKind::Rollback(it)) if it.index.is_some())
}

/// The readiness while the selected objects can't become a version.
fn selection_hold(observed: &ObservedState, reported: &Readiness) -> Option<Readiness> {
    let (reason, why) = match &observed.unselected {
        Some(SelectError::Unwritten(why)) if observed.awaits_sync() => {
            return Some(Readiness::new(
                State::Reconciling,
                reasons::SNAPSHOT_PENDING,
                why,
            ));
        }
        Some(SelectError::User(why)) => match observed.held_edit {
            Some(HeldEdit::Selectors) => (reasons::NO_RESOURCE_SELECTED, why),
            Some(HeldEdit::Policy) => (reasons::NO_CLUSTER_SELECTED, why),
            None => return Some(reported.clone()),
        },
        Some(_) => return Some(reported.clone()),
        None => (reasons::SNAPSHOT_REJECTED, observed.refused.as_ref()?),
    };
    Some(Readiness::new(State::Stalled, reason, why))
}

/// Names the failing clusters after the message of a hold.
fn with_problems(hold: Readiness, problems: Option<&str>) -> Readiness {
    let Some(problems) = problems.filter(|_| hold.state != State::Ready) else {
        return hold;
    };
    let message = format!("{}. {problems}", hold.message.trim_end_matches('.'));
    Readiness::new(hold.state, &hold.reason, &message)
}

/// The condition Scheduled, unless it is True.
fn unmet_scheduled_condition<'a>(
    observed: &ObservedState,
    status: &'a PlacementStatus,
) -> Option<&'a Condition> {
    let type_ = placement_scheduled(Scope::of(&*observed.placement));
    find(status.conditions.as_deref()?, type_)
        .filter(|scheduled| conditions::status(scheduled) != Status::True)
}

/// Why the placement is not ready despite a finished rollout: a snapshot is pending, or no object is selected.
fn pending_selection_readiness(observed: &ObservedState) -> Option<Readiness> {
    let (reason, message) = if observed.snapshot_waits {
        let message = "The selected resources have changed; waiting until they are stored as a version. The hub \
                       combines quick changes, for up to 10 s";
        (reasons::SNAPSHOT_PENDING, message)
    } else if observed.manifests.is_empty() {
        let message = "The resource selectors match no object on the hub";
        (reasons::NO_RESOURCE_SELECTED, message)
    } else {
        return None;
    };
    Some(Readiness::new(State::Reconciling, reason, message))
}

/// Under External, why no update run moves the clusters that lack the latest version.
fn why_no_run_progresses(observed: &ObservedState, plan: &PlacementPlan) -> Option<String> {
    let (latest, runs, gates) = (&plan.latest, &plan.runs, &plan.report);
    let Some(name) = &runs.rolling else {
        let automatic = gates.auto_run.as_ref();
        if let Some(note) = automatic.filter(|note| note.reason == GateReason::RunInProgress) {
            return Some(note.message.clone());
        }
        if gates.is_catching_up {
            return None;
        }
        return Some(format!(
            "Waiting for an update run to roll out version {} and the current overrides",
            latest.index
        ));
    };
    let step = runs
        .steps
        .iter()
        .find(|step| step.run.name_any() == *name)?;
    run_wait::describe(&observed.placement, name, &step.plan.status)
}

/// Records which index the condition AutoRun reports as not rolled out. A plan that keeps that condition keeps this
/// one.
fn report_failed_index(
    observed: &ObservedState,
    plan: &PlacementPlan,
    status: &mut PlacementStatus,
) {
    let (latest, gates) = (&plan.latest, &plan.report);
    let failed = condition_types::VERSION_NOT_ROLLED_OUT;

    let mut conditions = observed.conditions(status);
    if find(conditions.list, GateCondition::AutoRun.as_str()).is_none_or(|it| it.reason != failed) {
        conditions.remove(failed);
        status.failed_resource_index = None;
    } else if gates.auto_run.is_some() {
        let reason = GateReason::VersionNotRolledOut.as_str();
        let message = format!("The condition AutoRun is about version {}", latest.index);
        conditions.put(failed, Status::True, reason, &message);
        conditions.sort();
        status.failed_resource_index = Some(latest.index);
    } else {
        let stored = observed.placement.status.as_ref();
        status.failed_resource_index = stored.and_then(|it| it.failed_resource_index);
    }
}

/// Adds the conditions of the gates to a status, and the readiness unless the status must look like KubeFleet's.
pub(super) fn add_gate_and_ready_conditions(
    observed: &ObservedState,
    plan: &PlacementPlan,
    status: &mut PlacementStatus,
) {
    let gates = &plan.report;
    gates.write_to(observed, status);
    report_failed_index(observed, plan, status);
    rollback::report_rollback(observed, &plan.latest, gates, status);

    gates.division.write_to(observed, status);
    super::health_rules::report_ignored_health_rules(observed, status);
    match observed.status_form {
        StatusForm::KubeFleet => {
            clear(status);
            dead_end::report(observed, None, status);
            let started = Stage::RolloutStarted.placement_type(Scope::of(&*observed.placement));
            let mut all = status.conditions.iter_mut().flatten();
            if let Some(wait) = &gates.baking
                && let Some(started) = all.find(|it| it.type_ == started)
            {
                started.message = format!("{wait}. {}", started.message);
            }
        }
        StatusForm::Observed(_) => {
            let readiness = readiness_of_plan(observed, plan, status);
            let is_dead_end = dead_end::is_reached(observed, plan, &readiness);
            dead_end::report(observed, is_dead_end.then_some(&readiness), status);
            readiness.report(&observed.placement, status, observed.now);
        }
    }
}

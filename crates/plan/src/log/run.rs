//! The facts of an update run, its approval requests and its metric checks.

use std::cmp::Reverse;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::class::CheckPhase;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::decisions::{ApprovalTool, SkippableGate, rollback_now_request_name};
use windlass_api::log::{LogAction, PlacementLogSpec};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::run::{RunState, StageStatus, UpdateRunStatus};
use windlass_api::scoped::{ApprovalRequest, MetricCheck, UpdateRun};
use windlass_api::{Condition, text};
use windlass_status::conditions;
use windlass_status::runs::{find, find_custom_condition, index_used, is};

use super::fact::{Fact, GuardRail, Novelty, Sighting, annotation, created, digest, uid_digest};
use crate::planner::gates::automatic::{AutoRunIntent, is_automatic, is_catch_up};

/// The number of runs that a log follows at once. Each may have marks, and a user can create any number of runs.
const MOST_OPEN: usize = 50;

/// The runs whose end the log lacks, oldest first.
#[must_use]
pub fn open(log: &PlacementLogSpec, mut runs: Vec<Arc<UpdateRun>>) -> Vec<Arc<UpdateRun>> {
    runs.retain(|run| {
        let end = run.status.as_ref().and_then(|it| end(run, it));
        end.is_none_or(|Fact { entry, .. }| {
            log.dropped.iter().all(|it| entry.time.0 > it.until.0)
                && log.entries.iter().all(|it| it.id != entry.id)
        })
    });
    runs.sort_by_cached_key(|run| Reverse((created(&run.metadata), run.name_any())));
    runs.truncate(MOST_OPEN);
    runs.reverse();
    runs
}

/// What a run says about itself. `related` are the facts of its requests and checks, which precede its end.
#[must_use]
pub fn facts(run: &UpdateRun, related: Vec<Fact>, seen: Sighting) -> Vec<Fact> {
    let empty = UpdateRunStatus::default();
    let status = run.status.as_ref().unwrap_or(&empty);
    let stages = |list: &Option<Vec<StageStatus>>, is_back| {
        let all = list.iter().flatten();
        Vec::from_iter(all.filter_map(|it| arrival(run, it, is_back)))
    };
    let mut all = Vec::from_iter(beginning(run, status));
    all.extend(
        SkippableGate::ALL
            .iter()
            .filter_map(|it| skip(run, *it, seen)),
    );
    all.extend(state(run, status, seen));
    all.extend(stages(&status.stages_status, false));
    all.extend(related);
    all.extend(turn(run, status));
    all.extend(stages(&status.rollback_status, true));
    all.extend(end(run, status));
    all.into_iter().map(|it| in_run(it, run)).collect()
}

/// The deletion of a run that has not ended.
#[must_use]
pub fn deletion(run: &UpdateRun, time: Timestamp) -> Option<Fact> {
    let status = run.status.as_ref().filter(|it| end(run, it).is_none())?;
    beginning(run, status)?;
    let fact = Fact::event(&run.metadata, LogAction::Aborted, "deleted", time);
    let fact = fact.saying(&format!("Deleted run {} before its end", run.name_any()));
    Some(in_run(fact.by("", GuardRail::Decisions, time), run))
}

fn in_run(mut fact: Fact, run: &UpdateRun) -> Fact {
    fact.entry.run.clone_from(&run.metadata.name);
    fact
}

fn event(run: &UpdateRun, action: LogAction, condition: &Condition) -> Fact {
    let time = condition.last_transition_time.0;
    Fact::event(&run.metadata, action, &condition.type_, time)
}

fn slot(run: &UpdateRun, what: &str) -> String {
    format!("{}/{what}", uid_digest(&run.metadata))
}

fn beginning(run: &UpdateRun, status: &UpdateRunStatus) -> Option<Fact> {
    let initialized = find(&status.conditions, RunCondition::Initialized)
        .filter(|it| conditions::status(it) != Status::Unknown)?;
    let named = || run.spec.resource_snapshot_index.as_ref()?.parse().ok();
    let index = index_used(run).or_else(named);
    let version = index.map_or_else(|| "a version".to_owned(), |it| format!("version {it}"));
    let (of, name) = (&run.metadata, run.name_any());
    let has = |key| run.annotations().contains_key(key);
    let is_return = AutoRunIntent::of(run).is_some_and(|it| it.is_return);
    let (action, does) = match is_automatic(run) {
        true if is_catch_up(run) => (LogAction::RunCreated, "bring further clusters to"),
        true if is_return => (LogAction::RolledBack, "roll back to"),
        false if has(keys::RETRY_OF) => (LogAction::Retried, "retry"),
        false if has(keys::REQUESTED_BY) => (LogAction::RolledBack, "roll back to"),
        _ => (LogAction::RunCreated, "roll out"),
    };
    // The action is no part of the ID, because a user can change the annotations.
    let mut fact = event(run, LogAction::RunCreated, initialized).about(index);
    action.as_str().clone_into(&mut fact.entry.action);
    let fact = fact.saying(&format!("Created run {name} to {does} {version}"));
    Some(match is_automatic(run) {
        true if is_return && !is_catch_up(run) => {
            fact.because("the change was reverted on the hub")
        }
        true => fact,
        false => fact
            .by(
                annotation(of, keys::REQUESTED_BY),
                GuardRail::Decisions,
                created(of),
            )
            .because(annotation(of, keys::REQUESTED_REASON)),
    })
}

fn skip(run: &UpdateRun, gate: SkippableGate, seen: Sighting) -> Option<Fact> {
    let (of, what) = (&run.metadata, gate.display_name());
    let user = run.annotations().get(gate.skipped_by_annotation())?;
    let fact = Fact::state(
        of,
        LogAction::Skipped,
        &slot(run, what),
        digest(&[user]),
        seen,
    );
    let fact = fact.by(user, GuardRail::Decisions, seen.earliest(of));
    Some(fact.saying(&format!("Skipped the {what} for run {}", run.name_any())))
}

/// A stop, or the start of a run that was not created as running.
fn state(run: &UpdateRun, status: &UpdateRunStatus, seen: Sighting) -> Option<Fact> {
    let of = &run.metadata;
    let generation = of.generation.filter(|it| *it > 1)?;
    let user = annotation(of, keys::STATE_BY).strip_prefix(&format!("{generation}/"));
    let has_begun = find(&status.conditions, RunCondition::Progressing).is_some();
    let (action, did, novelty) = match run.spec.state.unwrap_or_default() {
        RunState::Initialize => return None,
        RunState::Stop => (LogAction::RunStopped, "Stopped", Novelty::Always),
        RunState::Run if !has_begun => (LogAction::RunResumed, "Started", Novelty::Always),
        RunState::Run if user.is_some() => (LogAction::RunResumed, "Resumed", Novelty::Always),
        // Another change of the spec also makes a new generation.
        RunState::Run => (LogAction::RunResumed, "Resumed", Novelty::IfKnown),
    };
    let value = digest(&[action.as_str()]);
    let fact = Fact::state(of, action, &slot(run, "state"), value, seen).counting(novelty);
    let fact = fact.by(
        user.unwrap_or_default(),
        GuardRail::Decisions,
        seen.earliest(of),
    );
    Some(fact.saying(&format!("{did} run {}", run.name_any())))
}

/// When the last cluster of a stage has finished. The stage itself ends only after its approval and its waiting time.
fn arrival(run: &UpdateRun, stage: &StageStatus, is_back: bool) -> Option<Fact> {
    let (mut last, mut succeeded) = (None, 0);
    for cluster in stage.clusters.iter().rev() {
        if !is(&cluster.conditions, RunCondition::Skipped) {
            let ended = find(&cluster.conditions, RunCondition::Succeeded)
                .filter(|it| conditions::status(it) != Status::Unknown)?;
            last = last.max(Some(ended.last_transition_time.0));
            succeeded += usize::from(conditions::status(ended) == Status::True);
        }
    }
    let (name, total) = (&stage.stage_name, stage.clusters.len());
    let clusters = match text::count(total, "cluster") {
        _ if succeeded == 0 => return None,
        all if succeeded == total => all,
        all => format!("{succeeded} of {all}"),
    };
    let index = index_used(run)?;
    let message = match is_back {
        true => format!("Stage {name} ({clusters}) is back on what it had before version {index}"),
        false => format!("Stage {name} ({clusters}) has version {index}"),
    };
    let id = format!("{name} {is_back}");
    let fact = Fact::event(&run.metadata, LogAction::Reached, &id, last?);
    Some(fact.saying(&message).about(Some(index)).in_stage(name))
}

/// Why a run takes its clusters back.
fn turn(run: &UpdateRun, status: &UpdateRunStatus) -> Option<Fact> {
    let (of, name) = (&run.metadata, run.name_any());
    if let Some(aborted) = find_custom_condition(status, condition_types::ABORTED) {
        let fact = event(run, LogAction::Aborted, aborted).saying(&format!("Aborted run {name}"));
        return Some(match aborted.reason == reasons::ABORTED_BY_USER {
            true => fact.by(
                annotation(of, keys::ABORT_BY),
                GuardRail::Decisions,
                created(of),
            ),
            false => fact.because(&aborted.message),
        });
    }
    let going = find(&status.conditions, RunCondition::RolledBack)?;
    // That condition changes when the rollback ends. The failed stage keeps the time and the cause.
    let stages = status.stages_status.iter().flatten();
    let ends = stages.filter_map(|it| find(&it.conditions, RunCondition::Succeeded));
    let mut failed = ends.filter(|it| conditions::status(it) == Status::False);
    let cause = failed.next_back().unwrap_or(going);
    let fact = Fact::event(of, LogAction::RolledBack, "", cause.last_transition_time.0);
    let message = format!("Started to roll back run {name}");
    Some(fact.saying(&message).because(&cause.message))
}

fn end(run: &UpdateRun, status: &UpdateRunStatus) -> Option<Fact> {
    let with =
        |type_, value| find(&status.conditions, type_).filter(|it| conditions::status(it) == value);
    let name = run.name_any();
    if let Some(succeeded) = with(RunCondition::Succeeded, Status::True) {
        let fact = event(run, LogAction::RunSucceeded, succeeded);
        return Some(fact.saying(&format!("Run {name} succeeded")));
    }
    let failed = with(RunCondition::Succeeded, Status::False)
        .or_else(|| with(RunCondition::Initialized, Status::False))?;
    let (action, did) = match with(RunCondition::Superseded, Status::True) {
        Some(_) => (LogAction::RunSuperseded, "was superseded"),
        None => (LogAction::RunFailed, "ended without success"),
    };
    let fact = event(run, action, failed).saying(&format!("Run {name} {did}"));
    Some(fact.because(&failed.message))
}

/// An approval counts once the hub has accepted it. Until then, it can be withdrawn.
#[must_use]
pub fn of_request(run: &UpdateRun, request: &ApprovalRequest, seen: Sighting) -> Option<Fact> {
    let (of, status, name) = (&request.metadata, request.status.as_ref()?, run.name_any());
    let accepted = find(&status.conditions, RunCondition::ApprovalAccepted)
        .filter(|it| conditions::status(it) == Status::True)?;
    let mut owners = request.owner_references().iter();
    if owners.any(|it| Some(&it.uid) != run.metadata.uid.as_ref()) {
        return None;
    }
    // An approver can write both conditions, with any time.
    let approved = find(&status.conditions, RunCondition::Approved);
    let times = approved.into_iter().chain([accepted]);
    let stored = times
        .map(|it| it.last_transition_time.0)
        .find(|it| (created(of)..=seen.time()).contains(it));
    let time = stored.unwrap_or_else(|| seen.time());
    let (stage, index) = (&request.spec.target_stage, index_used(run));
    let version = index
        .map(|it| format!(" for version {it}"))
        .unwrap_or_default();
    let mut fact = if request.name_any() == rollback_now_request_name(&name) {
        let message = format!("Skipped the waiting times and approvals of run {name}");
        Fact::event(of, LogAction::Skipped, "", time).saying(&message)
    } else {
        let is_before = request.name_any() == format!("{name}-before-{stage}");
        let part = if is_before { "start" } else { "result" };
        let message = format!("Approved the {part} of stage {stage}{version}");
        let fact = Fact::event(of, LogAction::Approved, "", time);
        fact.saying(&message).in_stage(stage).about(index)
    };
    fact.entry.late = stored.is_none() && matches!(seen, Sighting::Late(_));
    // Our own tools only leave their name in the message.
    let approved = approved.map(|it| it.message.as_str());
    let reason = approved.filter(|it| ApprovalTool::ALL.iter().all(|tool| tool.message() != *it));
    let user = status.approved_by.as_deref().unwrap_or_default();
    let fact = fact.by(user, GuardRail::Approvals, created(of));
    Some(in_run(fact.because(reason.unwrap_or_default()), run))
}

/// The failure of a check, and its skip.
#[must_use]
pub fn of_check(run: &UpdateRun, check: &MetricCheck, seen: Sighting) -> Vec<Fact> {
    let (of, spec) = (&check.metadata, &check.spec);
    if spec.dry_run || Some(&spec.run_uid) != run.metadata.uid.as_ref() {
        return Vec::new();
    }
    let (name, stage, index) = (&spec.check_name, &spec.stage_name, index_used(run));
    let version = index
        .map(|it| format!(" for version {it}"))
        .unwrap_or_default();
    let failed = check
        .status
        .as_ref()
        .filter(|it| it.phase == CheckPhase::Failed);
    let failed = failed.map(|status| {
        let time = status
            .measurements
            .last()
            .map_or(created(of), |it| it.time.0);
        let fact = Fact::event(of, LogAction::CheckFailed, "", time).because(&status.message);
        fact.saying(&format!(
            "The check \"{name}\" failed in stage {stage}{version}"
        ))
    });
    let skipped = spec.skipped_by.as_ref().map(|user| {
        let slot = slot(run, &uid_digest(of));
        let fact = Fact::state(&run.metadata, LogAction::Skipped, &slot, digest(&[]), seen);
        let fact = fact.by(user, GuardRail::Skips, seen.earliest(of));
        fact.saying(&format!(
            "Skipped the check \"{name}\" in stage {stage}{version}"
        ))
    });
    let all = failed.into_iter().chain(skipped);
    all.map(|it| in_run(it.in_stage(stage).about(index), run))
        .collect()
}

//! The notices about an update run.
//!
//! | event | change of the status |
//! |---|---|
//! | RunStarted | the first stage with clusters begins, or waits to begin |
//! | ApprovalNeeded | a task has created its approval request |
//! | CheckFailed | a stage fails, and one of its checks has failed |
//! | RunStuck | the reason of Progressing becomes UpdateRunStuck |
//! | RollbackStarted | the condition RolledBack appears, unless no cluster can go back |
//! | RolledBack | RolledBack becomes True |
//! | RunFailed | Initialized or Succeeded becomes False |
//! | RunSucceeded | Succeeded becomes True |
//!
//! Each status implies a list of facts. A fact that the previous status did not imply becomes a notice. So a restart
//! repeats nothing, and one write can cause several notices, in the order of the table.

use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::class::{CheckPhase, NotificationEvent as Event};
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::registry::condition_types;
use windlass_api::registry::keys::AUTO_RUN;
use windlass_api::run::{StageStatus, UpdateRunStatus};
use windlass_api::scoped::{MetricCheck, UpdateRun};
use windlass_api::{Condition, ObjectKey, text};
use windlass_status::conditions::status;
use windlass_status::runs::{clusters_in, find, find_custom_condition, is, stages, tasks};

use super::{CloudEventData, Notice, cli_flags_for, event_id, truncate_message};

/// Something that is true of a run.
struct RunEvent<'a> {
    event: Event,
    stage: Option<&'a str>,
    /// The name of the approval request or of the check.
    name: Option<&'a str>,
    message: String,
}

impl<'a> RunEvent<'a> {
    fn new(event: Event, message: &str) -> Self {
        Self {
            event,
            stage: None,
            name: None,
            message: message.to_owned(),
        }
    }

    const fn key(&self) -> (Event, Option<&'a str>, Option<&'a str>) {
        (self.event, self.stage, self.name)
    }
}

/// The notices after the hub has replaced the status of `run` with `new`. `checks` are the metric checks of all runs
/// that have this run's name.
#[must_use]
pub fn of_run(
    run: &UpdateRun,
    new: &UpdateRunStatus,
    checks: &[Arc<MetricCheck>],
    now: Timestamp,
) -> Vec<Notice> {
    let is_own = |check: &&MetricCheck| run.metadata.uid.as_ref() == Some(&check.spec.run_uid);
    let own = Vec::from_iter(checks.iter().map(Arc::as_ref).filter(is_own));
    let known = run.status.as_ref().map(|old| events_in_status(old, &own));
    let (known, mut facts) = (known.unwrap_or_default(), events_in_status(new, &own));
    facts.retain(|fact| known.iter().all(|known| known.key() != fact.key()));
    let notice = |fact: &RunEvent<'_>| Notice {
        event: fact.event,
        id: event_id(
            run.metadata.uid.as_deref(),
            fact.event,
            &occurrence_key(run, fact),
        ),
        time: now,
        data: cloud_event_data(run, new, fact),
    };
    facts.iter().map(notice).collect()
}

fn events_in_status<'a>(run: &'a UpdateRunStatus, checks: &[&'a MetricCheck]) -> Vec<RunEvent<'a>> {
    let condition = |type_| find(&run.conditions, type_);
    let with = |type_, wanted| condition(type_).filter(|it| status(it) == wanted);
    let is_stuck = |it: &&Condition| it.reason == RunReason::UpdateRunStuck.as_str();
    let stuck = condition(RunCondition::Progressing).filter(is_stuck);
    let rolled_back = with(RunCondition::RolledBack, Status::True);
    let back = run.rollback_status.iter().flatten();
    let has_last_good_version = back
        .flat_map(|stage| &stage.clusters)
        .any(|it| find(&it.conditions, RunCondition::Skipped).is_none());
    let rollback = condition(RunCondition::RolledBack)
        .filter(|it| has_last_good_version || it.reason != RunReason::NothingToGoBackTo.as_str());
    let failed = with(RunCondition::Succeeded, Status::False)
        .or_else(|| with(RunCondition::Initialized, Status::False));
    let succeeded = with(RunCondition::Succeeded, Status::True);

    let mut facts = Vec::new();
    if succeeded.is_some() || stages(run).any(has_begun) {
        facts.push(RunEvent::new(Event::RunStarted, &describe_run_plan(run)));
    }
    if condition(RunCondition::Succeeded).is_none() && run.rollback_status.is_none() {
        facts.extend(stages(run).flat_map(open_approvals));
    }
    facts.extend(stages(run).filter_map(|stage| failed_check(stage, checks)));
    for (event, condition) in [
        (Event::RunStuck, stuck),
        (Event::RollbackStarted, rollback),
        (Event::RolledBack, rolled_back),
        (Event::RunFailed, failed),
        (Event::RunSucceeded, succeeded),
    ] {
        facts.extend(condition.map(|condition| RunEvent::new(event, &condition.message)));
    }
    facts
}

/// A stopped run also passes the stages that have no clusters, so they don't count.
fn has_begun(stage: &StageStatus) -> bool {
    !stage.clusters.is_empty() && find(&stage.conditions, RunCondition::Progressing).is_some()
}

/// What a run is going to do.
fn describe_run_plan(run: &UpdateRunStatus) -> String {
    let stages = run.stages_status.iter().flatten();
    let used = stages.filter(|stage| !stage.clusters.is_empty()).count();
    format!(
        "It rolls out version {} to {} in {}",
        run.resource_snapshot_index_used.as_deref().unwrap_or("?"),
        text::count(clusters_in(run).count(), "cluster"),
        text::count(used, "stage")
    )
}

fn open_approvals(stage: &StageStatus) -> impl Iterator<Item = RunEvent<'_>> {
    let open = tasks(stage).filter(|task| {
        is(&task.conditions, RunCondition::ApprovalRequestCreated)
            && !is(&task.conditions, RunCondition::ApprovalRequestApproved)
            && !is(&task.conditions, RunCondition::Skipped)
    });
    open.map(|task| {
        let name = &stage.stage_name;
        let before = stage.before_stage_task_status.as_deref();
        let message = match before.unwrap_or_default().contains(task) {
            true => format!("Stage {name} starts only after an approval"),
            false => {
                format!("Stage {name} is updated, and the run continues only after an approval")
            }
        };
        RunEvent {
            stage: Some(name),
            name: task.approval_request_name.as_deref(),
            ..RunEvent::new(Event::ApprovalNeeded, &message)
        }
    })
}

/// The check that has failed a stage. `checks` are those of the run.
fn failed_check<'a>(stage: &'a StageStatus, checks: &[&'a MetricCheck]) -> Option<RunEvent<'a>> {
    find(&stage.conditions, RunCondition::Succeeded).filter(|it| status(it) == Status::False)?;
    let failure = |check: &&'a MetricCheck| {
        let failed = check
            .status
            .as_ref()
            .filter(|it| it.phase == CheckPhase::Failed)?;
        let is_own = check.spec.stage_name == stage.stage_name && !check.spec.dry_run;
        is_own.then_some((&*check.spec.check_name, &*failed.message))
    };
    let (check, why) = checks.iter().filter_map(failure).min()?;
    Some(RunEvent {
        stage: Some(&stage.stage_name),
        name: Some(check),
        ..RunEvent::new(Event::CheckFailed, why)
    })
}

/// Only RunStuck can recur with the same stage and name. No two writes replace the same version of a run.
fn occurrence_key(run: &UpdateRun, fact: &RunEvent<'_>) -> String {
    let version = run.metadata.resource_version.as_deref();
    let version = version.filter(|_| fact.event == Event::RunStuck);
    let parts = [fact.stage, fact.name, version];
    parts.map(Option::unwrap_or_default).join("/")
}

fn cloud_event_data(run: &UpdateRun, new: &UpdateRunStatus, fact: &RunEvent<'_>) -> CloudEventData {
    let key = ObjectKey::of(run);
    let placement = ObjectKey::namespaced(&key.namespace, &run.spec.placement_name);
    let summary = match fact.event {
        Event::RollbackStarted | Event::RolledBack | Event::RunFailed => failure_cause(run, new),
        Event::RunStuck => new.blocked.clone(),
        _ => None,
    };
    let name_if = |event| fact.name.filter(|_| fact.event == event).map(str::to_owned);
    let labels = run.metadata.labels.as_ref();
    let noted = |type_| truncate_message(&find_custom_condition(new, type_)?.message);
    let subject = format!("{key} of placement {placement}");
    CloudEventData {
        title: match find_custom_condition(new, condition_types::ABORTED)
            .filter(|_| fact.event == Event::RunFailed)
        {
            Some(_) => format!("Update run {subject} was aborted"),
            None => title(&subject, fact),
        },
        changes: noted(condition_types::CHANGES),
        newer_version: noted(condition_types::NEWER_VERSION),
        message: truncate_message(&fact.message),
        summary: summary.as_deref().and_then(truncate_message),
        command: suggested_command(&key, fact),
        automatic: Some(labels.is_some_and(|labels| labels.contains_key(AUTO_RUN))),
        resource_index: new.resource_snapshot_index_used.clone(),
        stage: fact.stage.map(str::to_owned),
        check: name_if(Event::CheckFailed),
        approval_request: name_if(Event::ApprovalNeeded),
        run: Some(key.name),
        placement: placement.name,
        namespace: placement.namespace,
        ..CloudEventData::default()
    }
}

/// What has made a run fail: what has blocked it before, or else the problem of the first failed cluster.
fn failure_cause(run: &UpdateRun, new: &UpdateRunStatus) -> Option<String> {
    let before = run.status.as_ref().and_then(|old| old.blocked.as_ref());
    // After a rollback, that is no longer true.
    if let Some(blocked) = before.filter(|_| !is(&new.conditions, RunCondition::RolledBack)) {
        return Some(blocked.clone());
    }
    clusters_in(new).find_map(|cluster| {
        let ended = find(&cluster.conditions, RunCondition::Succeeded)?;
        let (name, why) = (&cluster.cluster_name, &ended.message);
        (status(ended) == Status::False).then(|| format!("Failed on {name}: {why}"))
    })
}

fn title(run: &str, fact: &RunEvent<'_>) -> String {
    let what = match fact.event {
        Event::RunStarted => "has started",
        Event::ApprovalNeeded => "needs an approval",
        Event::CheckFailed => {
            let (check, stage) = (
                fact.name.unwrap_or_default(),
                fact.stage.unwrap_or_default(),
            );
            &format!("has failed check {check} in stage {stage}")
        }
        Event::RunStuck => "is stuck",
        Event::RollbackStarted => "has started to roll back",
        Event::RolledBack => "has finished its rollback",
        Event::RunSucceeded => "has succeeded",
        _ => "has failed",
    };
    format!("Update run {run} {what}")
}

fn suggested_command(run: &ObjectKey, fact: &RunEvent<'_>) -> String {
    let (name, flags) = (&run.name, cli_flags_for(run));
    match (fact.event, fact.stage) {
        (Event::ApprovalNeeded, Some(stage)) => {
            format!("windlass run approve {name} {stage}{flags}")
        }
        (Event::RunStarted | Event::RollbackStarted, _) => {
            format!("windlass run watch {name}{flags}")
        }
        _ => format!("windlass run show {name}{flags}"),
    }
}

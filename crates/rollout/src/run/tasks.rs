//! Tasks before and after a stage: approvals and wait times. Each is checked separately.

use jiff::Timestamp;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::decisions::{NOW_STAGE, rollback_now_request_name};
use windlass_api::registry::{condition_types, keys};
use windlass_api::run::{StageConfig, StageStatus, TaskStatus, TaskType, UpdateRunStatus};
use windlass_api::scoped::ApprovalRequest;
use windlass_status::duration;
use windlass_status::duration::saturating_add;
use windlass_status::runs::{self, find_custom_condition};

use super::stamp::{self, ConditionStamp};
use super::view::{Ask, MAX_BAKE_TIME, RunPlan, RunView, Stability};
use super::walk::{finished_at, is_done};

/// Why a rollback skips all its tasks; none unless a user has asked for that, and an approver has agreed. An approval
/// request lets the API server check the rights.
pub(crate) fn reason_to_skip_all(
    view: &RunView<'_>,
    stamp: ConditionStamp,
    status: &mut UpdateRunStatus,
    plan: &mut RunPlan,
) -> Option<String> {
    if let Some(known) = find_custom_condition(status, condition_types::TASKS_SKIPPED) {
        return Some(known.message.clone());
    }
    view.run.metadata.annotations.as_ref()?.get(keys::NOW)?;
    let mut task = TaskStatus {
        type_: TaskType::Approval,
        approval_request_name: view
            .run
            .metadata
            .name
            .as_deref()
            .map(rollback_now_request_name),
        conditions: None,
    };
    check_approval(view, stamp, &mut task, NOW_STAGE, true, plan).ok()?;
    let approved = runs::find(&task.conditions, RunCondition::ApprovalRequestApproved)?;
    let message = format!(
        "The rollback skips waiting times and approvals. {}",
        approved.message
    );
    stamp.set_custom_condition(
        status,
        condition_types::TASKS_SKIPPED,
        &approved.reason,
        &message,
    );
    Some(message)
}

/// Marks the tasks that are not done as skipped.
pub(crate) fn skip_unfinished_tasks(
    stamp: ConditionStamp,
    tasks: &mut Option<Vec<TaskStatus>>,
    why: &str,
) {
    for task in tasks.iter_mut().flatten().filter(|it| !is_skipped(it)) {
        let done = [
            RunCondition::ApprovalRequestApproved,
            RunCondition::WaitTimeElapsed,
        ];
        if !done.iter().any(|type_| runs::is(&task.conditions, *type_)) {
            let reason = RunReason::UpdateRunRollingBack;
            stamp.set_true(&mut task.conditions, RunCondition::Skipped, reason, why);
        }
    }
}

/// Checks the tasks before a stage. Returns what the stage still waits for; empty if nothing.
pub(crate) fn check_before_stage_tasks(
    view: &RunView<'_>,
    stamp: ConditionStamp,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
) -> Result<Vec<String>, String> {
    let mut waits = Vec::new();
    let name = stage.stage_name.clone();
    for task in stage.before_stage_task_status.iter_mut().flatten() {
        waits.extend(check_approval(view, stamp, task, &name, true, plan)?);
    }
    Ok(waits)
}

/// The clusters of a stage, after the last one has finished.
pub(crate) struct FinishedClusters {
    pub at: Timestamp,
    /// The updated cluster that has been available for the shortest time.
    pub least_stable: Option<(Stability, String)>,
}

/// Checks the tasks after a stage.
pub(crate) fn check_after_stage_tasks(
    view: &RunView<'_>,
    stamp: ConditionStamp,
    config: &StageConfig,
    stage: &mut StageStatus,
    finished: &FinishedClusters,
    plan: &mut RunPlan,
) -> Result<Vec<String>, String> {
    let mut waits = Vec::new();
    let name = stage.stage_name.clone();
    let updated = stage.clusters.iter().filter(|it| is_done(it));
    let last_update = updated.filter_map(finished_at).max();
    for task in stage.after_stage_task_status.iter_mut().flatten() {
        match task.type_ {
            TaskType::Approval => {
                waits.extend(check_approval(view, stamp, task, &name, false, plan)?);
            }
            TaskType::TimedWait => {
                // The wait restarts for a cluster that has come since, such as the replacement of a lost one.
                let (list, elapsed) = (&mut task.conditions, RunCondition::WaitTimeElapsed);
                if stamp::transition_time(list, elapsed).is_some_and(|at| Some(at) < last_update) {
                    stamp::remove_condition(list, elapsed);
                }
                waits.extend(check_timed_wait(stamp, config, task, finished, plan));
            }
        }
    }
    Ok(waits)
}

/// Checks a timed wait, which starts when the stage's last cluster finishes. Only a cluster that was unavailable
/// towards its end extends it.
fn check_timed_wait(
    stamp: ConditionStamp,
    config: &StageConfig,
    task: &mut TaskStatus,
    finished: &FinishedClusters,
    plan: &mut RunPlan,
) -> Option<String> {
    if runs::is(&task.conditions, RunCondition::WaitTimeElapsed) || is_skipped(task) {
        return None;
    }
    let tasks = config.after_stage_tasks.as_deref().unwrap_or_default();
    let text = tasks
        .iter()
        .find(|task| task.type_ == TaskType::TimedWait)
        .and_then(|task| task.wait_time.as_deref());
    let length = text.and_then(duration::parse).unwrap_or_default();
    let until = saturating_add(finished.at, length);
    if until > stamp.now {
        plan.requeue_at(until);
        let until = Timestamp::from_second(until.as_second()).unwrap_or(until);
        return Some(format!("until {until} ({})", duration::show(length)));
    }
    match &finished.least_stable {
        Some((Stability::Unavailable, name)) => {
            return Some(format!("for cluster {name} to recover and stay available"));
        }
        Some((Stability::AvailableSince(since), name)) => {
            let until = since.checked_add(length.min(MAX_BAKE_TIME)).ok();
            if let Some(until) = until.filter(|it| *it > stamp.now) {
                plan.requeue_at(until);
                return Some(format!(
                    "until {until:.0} for cluster {name} to stay available"
                ));
            }
        }
        Some((Stability::Stable, _)) | None => {}
    }
    stamp.set_true(
        &mut task.conditions,
        RunCondition::WaitTimeElapsed,
        RunReason::AfterStageTaskWaitTimeElapsed,
        &format!("{} have passed", duration::show(length)),
    );
    None
}

fn check_approval(
    view: &RunView<'_>,
    stamp: ConditionStamp,
    task: &mut TaskStatus,
    stage: &str,
    before: bool,
    plan: &mut RunPlan,
) -> Result<Option<String>, String> {
    if runs::is(&task.conditions, RunCondition::ApprovalRequestApproved) || is_skipped(task) {
        return Ok(None);
    }
    let run = view.run.metadata.name.as_deref().unwrap_or_default();
    let name = task
        .approval_request_name
        .get_or_insert_with(|| request_name(run, stage, before))
        .clone();
    let waits = Ok(Some(format!("for approval request {name}")));
    let found = view
        .requests
        .iter()
        .find(|request| request.metadata.name.as_deref() == Some(&name));
    match found {
        None => plan.ask.push(Ask {
            name: name.clone(),
            stage: stage.to_owned(),
            before,
        }),
        Some(request) if is_from_earlier_run(view, request) => {
            if request.metadata.deletion_timestamp.is_none() {
                plan.discard.push(name);
            }
            return waits;
        }
        Some(request) => {
            let spec = &request.spec;
            if spec.parent_stage_rollout != run || spec.target_stage != stage {
                return Err(format!(
                    "approval request {name} belongs to stage {} of run {}, not to stage {stage} of this run; \
                     delete it and start another run",
                    spec.target_stage, spec.parent_stage_rollout
                ));
            }
            if let Some(accepted) = approval_state(request) {
                if !accepted {
                    plan.accept.push(name.clone());
                }
                stamp.set_true(
                    &mut task.conditions,
                    RunCondition::ApprovalRequestApproved,
                    RunReason::StageTaskApprovalRequestApproved,
                    &approval_message(request),
                );
                return Ok(None);
            }
        }
    }
    stamp.set_true(
        &mut task.conditions,
        RunCondition::ApprovalRequestCreated,
        RunReason::StageTaskApprovalRequestCreated,
        &format!("Approval request {name} waits for an answer"),
    );
    waits
}

fn is_skipped(task: &TaskStatus) -> bool {
    runs::is(&task.conditions, RunCondition::Skipped)
}

/// Name of a stage's approval request.
pub(super) fn request_name(run: &str, stage: &str, before: bool) -> String {
    let when = if before { "before" } else { "after" };
    format!("{run}-{when}-{stage}")
}

/// Whether the request belongs to an earlier run of the same name, whose approvals don't count for this run.
fn is_from_earlier_run(view: &RunView<'_>, request: &ApprovalRequest) -> bool {
    let owners = request.metadata.owner_references.as_deref();
    let created = |time: &Option<windlass_api::Time>| time.as_ref().map(|time| time.0);
    match owners.unwrap_or_default() {
        [] => {
            created(&request.metadata.creation_timestamp)
                < created(&view.run.metadata.creation_timestamp)
        }
        owners => owners
            .iter()
            .all(|owner| Some(&owner.uid) != view.run.metadata.uid.as_ref()),
    }
}

/// Whether a request is approved, and if so, whether the approval was accepted, which can't be undone.
fn approval_state(request: &ApprovalRequest) -> Option<bool> {
    let conditions = &request.status.as_ref()?.conditions;
    let holds = |type_| {
        runs::find(conditions, type_).is_some_and(|condition| {
            let about = condition.observed_generation;
            condition.status == Status::True.as_str()
                && (about.is_none() || about == request.metadata.generation)
        })
    };
    if holds(RunCondition::ApprovalAccepted) {
        return Some(true);
    }
    holds(RunCondition::Approved).then_some(false)
}

/// A message that says when the request was approved, and by whom if that was recorded.
fn approval_message(request: &ApprovalRequest) -> String {
    let status = request.status.as_ref();
    let by = status.and_then(|status| status.approved_by.as_deref());
    let at = status
        .and_then(|status| stamp::transition_time(&status.conditions, RunCondition::Approved));
    let at = at.map(|at| format!(" at {at}")).unwrap_or_default();
    match by.filter(|by| !by.is_empty()) {
        Some(by) => format!("Approved by {by}{at}"),
        None => format!("Approved{at}; the approver is not recorded"),
    }
}

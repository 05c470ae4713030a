//! What an update run waits for, as its placement reports it.

use windlass_api::ObjectKey;
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::{StageStatus, TaskStatus, UpdateRunStatus};
use windlass_api::scoped::Placement;
use windlass_status::runs::{find, is, stages, tasks};

/// None while the run updates clusters. It may be stuck on those, and the summary names them.
#[must_use]
pub fn describe(placement: &Placement, run: &str, status: &UpdateRunStatus) -> Option<String> {
    let progressing = find(&status.conditions, RunCondition::Progressing)?;
    let next_step = match RunReason::parse(&progressing.reason)? {
        RunReason::UpdateRunStopped => None,
        RunReason::UpdateRunWaiting => approve_command(placement, run, status),
        RunReason::UpdateRunStuck if waiting_stage(status).is_some() => {
            approve_command(placement, run, status)
        }
        _ => return None,
    };
    let next_step = next_step.map(|it| format!("; to approve: {it}"));
    let (why, next_step) = (&progressing.message, next_step.unwrap_or_default());
    Some(format!("Update run {run}: {why}{next_step}"))
}

/// It names the run and the stage, so that a command that is run late approves no other version or stage.
fn approve_command(placement: &Placement, run: &str, status: &UpdateRunStatus) -> Option<String> {
    let is_open = |task: &TaskStatus| {
        is(&task.conditions, RunCondition::ApprovalRequestCreated)
            && !is(&task.conditions, RunCondition::ApprovalRequestApproved)
            && !is(&task.conditions, RunCondition::Skipped)
    };
    let stage = waiting_stage(status).filter(|it| tasks(it).any(is_open))?;
    let run = ObjectKey::namespaced(&ObjectKey::of(placement).namespace, run);
    Some(format!("windlass run approve {run} {}", stage.stage_name))
}

pub(super) fn waiting_stage(status: &UpdateRunStatus) -> Option<&StageStatus> {
    let is_waiting = |stage: &&StageStatus| {
        find(&stage.conditions, RunCondition::Progressing)
            .is_some_and(|it| it.reason == RunReason::StageUpdatingWaiting.as_str())
    };
    match &status.rollback_status {
        Some(back) => back.iter().find(is_waiting),
        None => stages(status).find(is_waiting),
    }
}

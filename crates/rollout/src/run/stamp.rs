//! Sets conditions of a run with their generation and time.

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{StageStatus, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_status::conditions::{self, NewCondition};
use windlass_status::runs::find;

/// A list of conditions, as in the API.
pub(super) type RunConditionList = Option<Vec<Condition>>;

/// The generation and time for conditions.
#[derive(Clone, Copy)]
pub struct ConditionStamp {
    /// Generation of the run.
    pub generation: Option<i64>,
    /// The current time.
    pub now: Timestamp,
}

impl ConditionStamp {
    #[must_use]
    pub fn of(run: &UpdateRun, now: Timestamp) -> Self {
        let generation = run.metadata.generation;
        Self { generation, now }
    }

    /// Sets a condition to True.
    pub fn set_true(
        self,
        list: &mut RunConditionList,
        type_: RunCondition,
        reason: RunReason,
        message: &str,
    ) {
        self.set(list, type_, Status::True, reason, message);
    }

    /// Sets a condition.
    pub fn set(
        self,
        list: &mut RunConditionList,
        type_: RunCondition,
        status: Status,
        reason: RunReason,
        message: impl Into<String>,
    ) {
        let new = NewCondition {
            type_: type_.as_str(),
            status,
            reason: reason.as_str(),
            message: message.into(),
            observed_generation: self.generation,
        };
        conditions::set(list.get_or_insert_default(), new, self.now);
    }

    /// Sets one of our own conditions of a run to True. A new one goes before the last condition, because `kubectl get`
    /// shows that.
    pub fn set_custom_condition(
        self,
        status: &mut UpdateRunStatus,
        type_: &str,
        reason: &str,
        message: &str,
    ) {
        let list = status.conditions.get_or_insert_default();
        let new = NewCondition {
            type_,
            status: Status::True,
            reason,
            message: message.to_owned(),
            observed_generation: self.generation,
        };
        let known = list.len();
        conditions::set(list, new, self.now);
        if list.len() > known && known > 0 {
            list.swap(known - 1, known);
        }
    }

    /// Every condition gets the current generation, because a change of the run's state undoes nothing.
    pub(crate) fn update_observed_generations(self, status: &mut UpdateRunStatus) {
        let renew = |list: &mut RunConditionList| {
            for condition in list.iter_mut().flatten() {
                condition.observed_generation = self.generation;
            }
        };
        renew(&mut status.conditions);
        for stage in all_stages(status) {
            renew(&mut stage.conditions);
            for cluster in &mut stage.clusters {
                renew(&mut cluster.conditions);
            }
            let before = stage.before_stage_task_status.iter_mut().flatten();
            for task in before.chain(stage.after_stage_task_status.iter_mut().flatten()) {
                renew(&mut task.conditions);
            }
        }
    }
}

/// All stages, including the deletion stage and those of a rollback.
pub(crate) fn all_stages(status: &mut UpdateRunStatus) -> impl Iterator<Item = &mut StageStatus> {
    let stages = status.stages_status.iter_mut().flatten();
    let back = status.rollback_status.iter_mut().flatten();
    stages.chain(&mut status.deletion_stage_status).chain(back)
}

/// Removes a condition.
pub(crate) fn remove_condition(list: &mut RunConditionList, type_: RunCondition) {
    if let Some(list) = list {
        conditions::remove(list, type_.as_str());
    }
}

/// The status of the condition of a type.
pub(crate) fn condition_status(list: &RunConditionList, type_: RunCondition) -> Option<Status> {
    find(list, type_).map(conditions::status)
}

/// When the condition of a type last changed its status.
pub(crate) fn transition_time(list: &RunConditionList, type_: RunCondition) -> Option<Timestamp> {
    find(list, type_).map(|condition| condition.last_transition_time.0)
}

//! Events about update runs. [`crate::transitions`] explains when there is an event.
//!
//! | object | transition | severity, reason |
//! |---|---|---|
//! | run | Initialized becomes False | Warning, that of the condition |
//! | run | Initialized becomes True | Normal, that of the condition |
//! | run | Progressing has another reason (before the run ends) | Warning if stuck, otherwise Normal; that of the condition |
//! | run | Superseded becomes True | Warning, that of the condition |
//! | run | RolledBack changes | Normal if it is True, otherwise Warning; that of the condition |
//! | run | Succeeded becomes True, or False | Normal, or Warning; that of the condition |
//! | stage | Succeeded becomes True, or False | Normal, or Warning; that of the condition |
//! | task | the request is approved | Normal, that of the condition |
//! | cluster | it has failed, in the run or in the rollback | Warning, that of the condition |
//! | cluster | it is skipped | Normal, that of the condition |

use std::collections::HashMap;

use windlass_api::Condition;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{ClusterStatus, StageStatus, UpdateRunStatus};

use crate::conditions::status;
use crate::runs::{find, stages, tasks};
use crate::transitions::{NAMED, Transition, to_event};

/// Maximum number of clusters with their own event for one change. The run's message only counts the others.
const CLUSTERS: usize = NAMED;

/// The events after a change of a run.
#[must_use]
pub fn of_run(old: Option<&UpdateRunStatus>, new: &UpdateRunStatus) -> Vec<Transition> {
    let empty = UpdateRunStatus::default();
    let old = old.unwrap_or(&empty);
    let mut events = run_level_events(old, new);
    let before: Vec<&StageStatus> = stages(old).collect();
    let before_back: Vec<&StageStatus> = old.rollback_status.iter().flatten().collect();
    for stage in stages(new) {
        events.extend(stage_events(&before, stage));
    }
    for stage in new.rollback_status.iter().flatten() {
        events.extend(stage_events(&before_back, stage));
    }
    events
}

fn run_level_events(old: &UpdateRunStatus, new: &UpdateRunStatus) -> Vec<Transition> {
    let (before, after) = (&old.conditions, &new.conditions);
    let mut events = Vec::new();
    if let Some(condition) = changed_condition(before, after, RunCondition::Initialized)
        && status(condition) != Status::Unknown
    {
        events.push(to_event(
            condition,
            status(condition) == Status::False,
            "Initialize",
        ));
    }
    if let Some(condition) = find(after, RunCondition::Progressing)
        && find(before, RunCondition::Progressing).is_none_or(|was| was.reason != condition.reason)
        && find(after, RunCondition::Succeeded).is_none()
    {
        let is_stuck = condition.reason == RunReason::UpdateRunStuck.as_str();
        events.push(to_event(condition, is_stuck, "Update"));
    }
    for (type_, action) in [
        (RunCondition::Superseded, "Update"),
        (RunCondition::RolledBack, "RollBack"),
        (RunCondition::Succeeded, "Update"),
    ] {
        if let Some(condition) = changed_condition(before, after, type_) {
            let is_good = status(condition) == Status::True && type_ != RunCondition::Superseded;
            events.push(to_event(condition, !is_good, action));
        }
    }
    events
}

fn stage_events(before: &[&StageStatus], stage: &StageStatus) -> Vec<Transition> {
    let empty = StageStatus::default();
    let old = before.iter().find(|old| old.stage_name == stage.stage_name);
    let old = old.copied().unwrap_or(&empty);
    let mut events = Vec::new();
    if let Some(condition) =
        changed_condition(&old.conditions, &stage.conditions, RunCondition::Succeeded)
    {
        let mut event = to_event(condition, status(condition) == Status::False, "Update");
        event.note = match event.note.is_empty() {
            true => format!("Stage {} has finished", stage.stage_name),
            false => format!("Stage {}: {}", stage.stage_name, event.note),
        };
        events.push(event);
    }
    for (at, task) in tasks(stage).enumerate() {
        let was = tasks(old).nth(at).and_then(|task| task.conditions.clone());
        let approved = RunCondition::ApprovalRequestApproved;
        if let Some(condition) = changed_condition(&was, &task.conditions, approved) {
            let mut event = to_event(condition, false, "Approve");
            event.note = format!("Stage {}: {}", stage.stage_name, event.note);
            events.push(event);
        }
    }
    events.extend(cluster_events(old, stage));
    events
}

fn cluster_events(old: &StageStatus, stage: &StageStatus) -> Vec<Transition> {
    let before: HashMap<&str, &ClusterStatus> = old
        .clusters
        .iter()
        .map(|cluster| (cluster.cluster_name.as_str(), cluster))
        .collect();
    let none = None;
    let mut events = Vec::new();
    for cluster in &stage.clusters {
        let name = cluster.cluster_name.as_str();
        let was = before.get(name).map_or(&none, |old| &old.conditions);
        let failed = changed_condition(was, &cluster.conditions, RunCondition::Succeeded)
            .filter(|condition| status(condition) == Status::False);
        let skipped = changed_condition(was, &cluster.conditions, RunCondition::Skipped);
        if let Some(condition) = failed.or(skipped) {
            let mut event = to_event(condition, failed.is_some(), "Update");
            event.cluster = Some(name.to_owned());
            events.push(event);
        }
    }
    events.truncate(CLUSTERS);
    events
}

/// The condition, if its status has changed.
fn changed_condition<'a>(
    before: &Option<Vec<Condition>>,
    after: &'a Option<Vec<Condition>>,
    type_: RunCondition,
) -> Option<&'a Condition> {
    let now = find(after, type_)?;
    let was = find(before, type_).map(status);
    (was != Some(status(now))).then_some(now)
}

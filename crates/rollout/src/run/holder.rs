//! Which run controls a placement. Two at the same time would undo each other's changes.

use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_status::runs::{self, stages};

use super::{is_initialized, is_over};

/// The runs of one placement that were taken over, each with the name of the run that took over: (name, other name).
///
/// A run that has started controls the placement until it ends, or until another run gets state Run. That one then
/// takes over, and the first one ends. If several get state Run at the same time, the one that was created last takes
/// over. A run that never had state Run is left alone.
///
/// The caller must record the end of the first run before the other one starts, because the order of two started runs
/// can't be determined later.
#[must_use]
pub fn superseded<'a>(runs: &[&'a UpdateRun]) -> Vec<(&'a str, &'a str)> {
    let mut open = competing_runs(runs);
    let Some(holder) = open.pop() else {
        return Vec::new();
    };
    let name = |run: &'a UpdateRun| run.metadata.name.as_deref().unwrap_or_default();
    open.into_iter()
        .map(|run| (name(run), name(holder)))
        .collect()
}

/// The run that controls the placement, if there is one.
#[must_use]
pub fn holder<'a>(runs: &[&'a UpdateRun]) -> Option<&'a UpdateRun> {
    competing_runs(runs).pop()
}

/// The runs that compete for control of their placement. The last one wins.
fn competing_runs<'a>(runs: &[&'a UpdateRun]) -> Vec<&'a UpdateRun> {
    let should_run = |run: &UpdateRun| run.spec.state == Some(RunState::Run);
    let mut open: Vec<&UpdateRun> = runs
        .iter()
        .copied()
        .filter(|run| run.metadata.deletion_timestamp.is_none())
        .filter(|run| is_initialized(run) && !is_over(run))
        .filter(|run| has_started(run) || should_run(run))
        .collect();
    // A started run that is stopped yields only to a run with state Run.
    open.sort_by_cached_key(|run| {
        let created = run.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let name = run.metadata.name.clone();
        (should_run(run), !has_started(run), created, name)
    });
    open
}

/// Whether a run has changed anything, or is waiting to do so. A run that was stopped before that has not started.
fn has_started(run: &UpdateRun) -> bool {
    let Some(status) = &run.status else {
        return false;
    };
    let condition = runs::find(&status.conditions, RunCondition::Progressing);
    condition.is_some_and(|condition| condition.reason != RunReason::UpdateRunStopped.as_str())
        || stages(status).any(|stage| stage.start_time.is_some())
}

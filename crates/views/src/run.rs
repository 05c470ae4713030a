//! The view model, text output and state changes of update runs.

pub mod check;
mod cluster_groups;
pub mod skip;
pub mod state;
pub mod step;
pub mod text;
pub mod view;

use std::cmp::Reverse;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::class::class_of;
use windlass_api::scoped::{Placement, UpdateRun};

use self::state::Phase;

/// Whether a run has started and not ended, even if it is stopped. A run that starts later supersedes it.
pub fn is_under_way(run: &UpdateRun) -> bool {
    !has_ended(run)
        && !matches!(
            view::of(run).state,
            Phase::Pending | Phase::Initializing | Phase::Initialized | Phase::Deleting
        )
}

/// Whether a run has ended.
pub fn has_ended(run: &UpdateRun) -> bool {
    run.status.as_ref().is_some_and(view::has_ended)
}

pub fn newest_first(runs: &[Arc<UpdateRun>]) -> Vec<&UpdateRun> {
    let mut all: Vec<&UpdateRun> = runs.iter().map(Arc::as_ref).collect();
    all.sort_by_cached_key(|run| Reverse(run.creation_timestamp()));
    all
}

/// The target version of a placement's clusters. `common` is the index in its status, which an External placement has
/// only while all clusters agree. The highest version would be wrong during a rollback.
pub fn target_version(runs: &[Arc<UpdateRun>], common: Option<u64>) -> Option<u64> {
    let runs = newest_first(runs);
    let deciding = match runs.iter().find(|run| is_under_way(run)) {
        Some(run) => view::of(run),
        None if common.is_some() => return common,
        None => runs.into_iter().map(view::of).find(|view| view.stage > 0)?,
    };
    match deciding.state {
        // Each cluster returns to the version that it had.
        Phase::RollingBack | Phase::RolledBack | Phase::RollbackFailed => None,
        _ => deciding.index?.parse().ok(),
    }
}

/// Whether it is worth a request to look for a run's metric checks. In a fleet without classes, it never is.
pub fn may_have_checks(run: &UpdateRun, placement: Option<&Placement>) -> bool {
    placement.and_then(class_of).is_some() || state::AutoRun::of(run).is_some()
}

#[cfg(test)]
mod tests;

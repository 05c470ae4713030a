//! The view model, text output and state changes of update runs.

pub mod check;
pub mod skip;
pub mod state;
pub mod step;
pub mod text;
pub mod view;

use windlass_api::class::class_of;
use windlass_api::scoped::{Placement, UpdateRun};

use self::state::Phase;
use crate::legacy;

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

/// Whether it is worth a request to look for a run's metric checks. In a fleet without classes, it never is. The run
/// itself decides if its placement is unknown or no longer names a class.
pub fn may_have_checks(run: &UpdateRun, placement: Option<&Placement>) -> bool {
    let of_run = run.status.iter().flat_map(|status| &status.conditions);
    placement.and_then(class_of).is_some()
        || state::AutoRun::of(run).is_some()
        || of_run
            .flatten()
            .any(|it| legacy::mentions_check(&it.message))
}

#[cfg(test)]
mod check_tests;
#[cfg(test)]
mod tests;

//! The view model, text output and state changes of update runs.

pub mod state;
pub mod step;
pub mod text;
pub mod view;

use windlass_api::scoped::UpdateRun;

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

#[cfg(test)]
mod tests;

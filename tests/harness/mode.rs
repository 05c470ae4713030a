//! The delivery mode of the clusters that a suite joins.

use std::sync::atomic::{AtomicBool, Ordering};

/// Suites run one at a time, so one flag is enough.
static IS_PULL: AtomicBool = AtomicBool::new(false);

/// Whether [`crate::Fleet::join`] installs our agent, because the suite runs through [`crate::pulled`].
#[must_use]
pub fn is_pull() -> bool {
    IS_PULL.load(Ordering::SeqCst)
}

/// Runs a scenario in pull mode.
pub(crate) fn in_pull_mode<T>(scenario: impl FnOnce() -> T) -> T {
    IS_PULL.store(true, Ordering::SeqCst);
    let result = scenario();
    IS_PULL.store(false, Ordering::SeqCst);
    result
}

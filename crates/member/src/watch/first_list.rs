//! Whether the first list of a watch must wake the owners of its objects.
//!
//! After a restart, the hub delivers every binding, and each sync waits for the lists that it needs. If those lists
//! woke the owners, too, every binding would get a second sync that finds nothing new.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use windlass_cluster::Change;

/// Tells which changes no sync has to hear of. By default there are none. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct InitialListFilter(Arc<InitialListFlags>);

#[derive(Default)]
struct InitialListFlags {
    are_expected: AtomicBool,
    was_missed: AtomicBool,
}

impl InitialListFilter {
    /// Records that every owner gets a sync without being woken.
    pub(crate) fn expect_initial_syncs(&self) {
        self.0.are_expected.store(true, SeqCst);
    }

    /// Records that somebody continues without a first list. Call it before reading the cache or the server: an object
    /// is then either read or reported.
    pub(crate) fn record_missed_list(&self) {
        self.0.was_missed.store(true, SeqCst);
    }

    /// Whether every sync sees this change anyway.
    pub(crate) fn can_skip_wakeup<K>(&self, change: &Change<K>) -> bool {
        change.initial && self.0.are_expected.load(SeqCst) && !self.0.was_missed.load(SeqCst)
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::ObjectKey;

    use super::*;

    #[test]
    fn only_a_first_list_that_all_syncs_wait_for_wakes_nobody() {
        for (initial, expects, misses, is_covered) in [
            (true, true, false, true),
            (true, true, true, false),
            (true, false, false, false),
            (false, true, false, false),
        ] {
            let lists = InitialListFilter::default();
            if expects {
                lists.expect_initial_syncs();
            }
            if misses {
                lists.record_missed_list();
            }
            let change = Change {
                key: ObjectKey::cluster("a"),
                old: None,
                new: Some(Arc::new(())),
                initial,
            };
            assert_eq!(
                lists.can_skip_wakeup(&change),
                is_covered,
                "{initial} {expects} {misses}"
            );
        }
    }
}

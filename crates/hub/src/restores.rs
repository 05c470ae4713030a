//! How a hub without leader election survives a restore of its API server. A leader learns of one from its Lease.
//!
//! After an outage, each cache lists its kind again at its own time. Decisions from a mix of restored and undone objects
//! would downgrade clusters. A restore that undoes a decision also undoes the status of its placement. So placements
//! and their deliveries wait until the watch of placements works again, and the process ends if one has gone back.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::cache::OnChange;
use windlass_cluster::version;

use crate::caches::scoped::ScopedCache;

/// How many deleted placements are remembered.
const MAX_DELETED: usize = 4096;
/// How often a reconcile that waits for the watch of placements looks at the cache again.
pub(crate) const WATCH_RETRY: Duration = Duration::from_secs(1);

/// Whether a restore was seen. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct RestoreDetector {
    is_guarded: Arc<AtomicBool>,
    is_seen: watch::Sender<bool>,
}

impl RestoreDetector {
    /// Looks for placements that have gone back to an earlier state, also from before a deletion, and passes all
    /// changes on to `next`.
    pub(crate) fn wrap_handler(&self, next: OnChange<Placement>) -> OnChange<Placement> {
        let is_seen = self.is_seen.clone();
        let deleted = Mutex::new(VecDeque::<(ObjectKey, Option<u64>)>::new());
        Arc::new(move |change| {
            let mut deleted = deleted.lock();
            let last = match &change.old {
                Some(old) => version(&**old),
                None => deleted
                    .iter()
                    .rfind(|(key, _)| *key == change.key)
                    .and_then(|(_, last)| *last),
            };
            if let Some(new) = &change.new {
                if version(&**new).is_some_and(|new| Some(new) < last) {
                    is_seen.send_replace(true);
                }
            } else {
                if deleted.len() == MAX_DELETED {
                    deleted.pop_front();
                }
                deleted.push_back((change.key.clone(), last));
            }
            drop(deleted);
            next(change);
        })
    }

    /// Turns [`Self::blocks`] on, and returns when a restore was seen.
    pub(crate) async fn arm_and_wait_for_restore(&self) {
        self.is_guarded.store(true, Ordering::Relaxed);
        // The sender is in `self`, so the wait can't fail.
        drop(self.is_seen.subscribe().wait_for(|it| *it).await);
    }

    /// Whether a placement must be neither planned nor delivered, because the API server may have been restored.
    pub(crate) fn blocks(
        &self,
        placements: &ScopedCache<Placement>,
        placement: &ObjectKey,
    ) -> bool {
        // A list reports its changes before it ends the failure.
        self.is_guarded.load(Ordering::Relaxed)
            && (placements.is_failing(placement) || *self.is_seen.borrow())
    }
}

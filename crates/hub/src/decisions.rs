//! The last decision of each placement, and whether it is current. Before the hub deletes an object on a cluster, it
//! waits until the placements that may want the object have seen everything that has happened so far.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use dashmap::DashMap;
use parking_lot::Mutex;
use tokio::sync::Notify;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::Queue;
use windlass_cluster::clock::{self, Instant};
use windlass_plan::catalog::Catalog;
use windlass_plan::demand::Selected;
use windlass_plan::selection::outcome::Selection;

/// Orders events in this process. Timestamps can't do that, because two may be equal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogicalTime(u64);

/// The result of a reconcile, as far as deletions depend on it.
pub(crate) struct ReconcileDecision {
    /// UID and generation of the placement.
    pub of: (Option<String>, Option<i64>),
    pub selected: Selected,
    /// Since when [`Self::selected`] has had its value for this generation.
    pub since: Instant,
    /// The placement's selection, if it is known or lacks only an app's Secret.
    pub selection: Option<Arc<Selection>>,
    /// The objects of the selection, computed on first use.
    pub catalog: Arc<OnceLock<Arc<Catalog>>>,
    /// Whether the placement has no decision for this generation yet.
    pub is_new: bool,
    /// Clusters that the placement may select later: they are not eligible now, or their binding writes failed.
    pub later: BTreeSet<String>,
    /// Names of the bindings that the rollout holds back.
    pub held: BTreeSet<String>,
}

#[derive(Default)]
struct DecisionEntry {
    state: Mutex<DecisionEntryState>,
    changed: Notify,
}

#[derive(Default)]
struct DecisionEntryState {
    /// When the current reconcile began, if it has not decided yet.
    running: Option<LogicalTime>,
    /// The last decision, and when its reconcile began.
    last: Option<(LogicalTime, Arc<ReconcileDecision>)>,
}

/// The last decision of each placement, and a way to wait for the next one. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct DecisionStore {
    entries: Arc<DashMap<ObjectKey, Arc<DecisionEntry>>>,
    ticks: Arc<AtomicU64>,
}

impl DecisionStore {
    pub(crate) fn tick(&self) -> LogicalTime {
        LogicalTime(self.ticks.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Records that a reconcile begins.
    pub(crate) fn begin_reconcile(&self, placement: &ObjectKey) {
        self.entry(placement).state.lock().running = Some(self.tick());
    }

    /// Publishes a decision. Call it after the reconcile has written its bindings, or has failed to.
    pub(crate) fn publish(&self, placement: &ObjectKey, mut decision: ReconcileDecision) {
        let entry = self.entry(placement);
        let mut state = entry.state.lock();
        let hash = |decision: &ReconcileDecision| {
            decision.selection.as_ref().map(|selection| selection.hash)
        };
        if let Some((_, last)) = state
            .last
            .as_ref()
            .filter(|(_, last)| hash(last) == hash(&decision))
        {
            decision.catalog = Arc::clone(&last.catalog);
        }
        if let Some((_, last)) = state
            .last
            .as_ref()
            .filter(|(_, last)| last.of == decision.of && last.selected == decision.selected)
        {
            decision.since = last.since;
        }
        state.last = Some((state.running.take().unwrap_or_default(), Arc::new(decision)));
        entry.changed.notify_waiters();
    }

    /// Drops the decision of a deleted placement.
    pub(crate) fn forget(&self, placement: &ObjectKey) {
        if let Some((_, entry)) = self.entries.remove(placement) {
            entry.changed.notify_waiters();
        }
    }

    /// The last decision, however old it is.
    pub(crate) fn last(&self, placement: &ObjectKey) -> Option<Arc<ReconcileDecision>> {
        let entry = self.entries.get(placement)?;
        let state = entry.state.lock();
        state
            .last
            .as_ref()
            .map(|(_, decision)| Arc::clone(decision))
    }

    /// Waits for a decision that reflects all events before `asked`. Returns `None` if the deadline passes first, or if
    /// `is_there` reports that the placement is deleted.
    pub(crate) async fn wait_for_current(
        &self,
        placement: &Placement,
        queue: &Queue<ObjectKey>,
        asked: LogicalTime,
        deadline: Instant,
        is_there: impl Fn() -> bool,
    ) -> Option<Arc<ReconcileDecision>> {
        let (key, metadata) = (ObjectKey::of(placement), &placement.metadata);
        while is_there() {
            let entry = self.entry(&key);
            let changed = entry.changed.notified();
            // Check the queue first, because a key moves from the queue to a running reconcile.
            let is_due = queue.is_due(&key);
            let current = {
                let state = entry.state.lock();
                state.last.clone().filter(|(began, decision)| {
                    decision.of.0 == metadata.uid
                        && decision.of.1 >= metadata.generation
                        && (*began > asked || !is_due && state.running.is_none())
                })
            };
            if let Some((_, decision)) = current {
                return Some(decision);
            }
            tokio::select! {
                biased;
                () = changed => {}
                () = clock::sleep_until(deadline) => break,
            }
        }
        None
    }

    fn entry(&self, placement: &ObjectKey) -> Arc<DecisionEntry> {
        Arc::clone(&self.entries.entry(placement.clone()).or_default())
    }
}

//! Counts the changes of member clusters that can affect a selection, so that a placement can tell whether it must
//! look at the whole fleet again.

use std::sync::Arc;

use parking_lot::Mutex;
use windlass_plan::cluster_change::ClusterChange;

/// Counts the changes of member clusters. Clones share the counts.
#[derive(Clone, Default)]
pub(crate) struct FleetChanges(Arc<Mutex<FleetChangeCounts>>);

/// The number of changes so far, by the placements that they affect.
#[derive(Clone, Copy, Default)]
pub(crate) struct FleetChangeCounts {
    to_all: u64,
    to_properties: u64,
    to_namespaced: u64,
}

impl FleetChanges {
    /// Counts a cluster change. Call this after the change is visible, and before placements are enqueued.
    pub(crate) fn record(&self, change: ClusterChange) {
        let mut counts = self.0.lock();
        counts.to_all += u64::from(change.to_all);
        counts.to_properties += u64::from(change.to_properties);
        counts.to_namespaced += u64::from(change.to_namespaced);
    }

    /// The current counts. Call this before reading the clusters.
    pub(crate) fn counts(&self) -> FleetChangeCounts {
        *self.0.lock()
    }
}

impl FleetChangeCounts {
    /// The kind of cluster change that happened since the `earlier` counts.
    pub(crate) const fn change_since(self, earlier: Self) -> ClusterChange {
        ClusterChange {
            to_all: self.to_all != earlier.to_all,
            to_properties: self.to_properties != earlier.to_properties,
            to_namespaced: self.to_namespaced != earlier.to_namespaced,
        }
    }
}

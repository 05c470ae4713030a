//! The queues of placements, bindings, clusters and other objects to reconcile.

use std::hash::Hash;

use windlass_api::ObjectKey;
use windlass_cluster::Queue;

use crate::fleet_changes::FleetChanges;
use crate::own_statuses::OwnStatuses;
use crate::rate_limit::RateLimit;

/// The objects to reconcile.
#[derive(Clone, Default)]
pub struct Queues {
    /// Keys of placements.
    pub placements: Queue<ObjectKey>,
    /// Bindings, for delivery.
    pub bindings: Queue<ObjectKey>,
    /// Names of member clusters.
    pub clusters: Queue<String>,
    /// Overrides. Keys without a namespace are ClusterResourceOverrides.
    pub overrides: Queue<ObjectKey>,
    /// Names of add-on repositories.
    pub repositories: Queue<String>,
    /// Names of Addons.
    pub addons: Queue<String>,
    /// Limits how often placements are reconciled.
    pub(crate) rate_limit: RateLimit,
    /// Changes of clusters that placements have been enqueued for.
    pub(crate) fleet_changes: FleetChanges,
    /// Statuses that this process is writing.
    pub(crate) own: OwnStatuses,
}

pub(crate) fn enqueue<K: Clone + Eq + Hash>(queue: &Queue<K>, key: K, initial: bool) {
    if initial {
        queue.add_initial(key);
    } else {
        queue.add(key);
    }
}

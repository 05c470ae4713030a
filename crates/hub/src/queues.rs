//! The queues of placements, bindings, clusters and other objects to reconcile.

use std::fmt;
use std::hash::Hash;

use windlass_api::ObjectKey;
use windlass_cluster::Queue;
use windlass_cluster::queue::Depth;

use crate::dependents::Dependents;
use crate::failovers::FailoverCoordinator;
use crate::fleet_changes::FleetChanges;
use crate::log_inbox::LogInbox;
use crate::own_statuses::OwnStatusWrites;
use crate::rate_limit::RateLimit;
use crate::retainers::BindingsWithLeftovers;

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
    /// Metric checks.
    pub(crate) checks: Queue<CheckQueueKey>,
    /// The logs of placements, with their new facts.
    pub(crate) log: LogInbox,
    /// Limits how often placements are reconciled.
    pub(crate) rate_limit: RateLimit,
    /// Changes of clusters that placements have been enqueued for.
    pub(crate) fleet_changes: FleetChanges,
    /// Placements that have read their dependencies.
    pub(crate) dependents: Dependents,
    /// Bindings that another binding may have to wake.
    pub(crate) retainers: BindingsWithLeftovers,
    /// The failover rate limit, and what waits for it.
    pub(crate) failovers: FailoverCoordinator,
    /// Statuses that this process is writing.
    pub(crate) own: OwnStatusWrites,
}

impl Queues {
    /// Enqueues a placement, with a rate limit, after only the status of a binding has changed.
    pub(crate) fn enqueue_for_binding_status(&self, placement: ObjectKey) {
        let Depth { live, working, .. } = self.bindings.depth();
        self.rate_limit
            .enqueue(&self.placements, placement, live + working);
    }
}

/// A key in the queue of metric checks.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum CheckQueueKey {
    /// The check with this key.
    One(ObjectKey),
    /// All checks of the placements that name this class.
    OfClass(String),
}

impl fmt::Display for CheckQueueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(key) => key.fmt(f),
            Self::OfClass(class) => write!(f, "all of class {class}"),
        }
    }
}

pub(crate) fn enqueue<K: Clone + Eq + Hash>(queue: &Queue<K>, key: K, initial: bool) {
    if initial {
        queue.add_initial(key);
    } else {
        queue.add(key);
    }
}

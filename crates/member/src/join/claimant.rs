//! The hub on whose behalf an engine writes.

use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use tokio::sync::OnceCell;
use windlass_cluster::lease::lead::Seat;

/// A hub, as its engines know it.
#[derive(Clone)]
pub struct Hub {
    /// See [`crate::claim::hub_name`].
    pub name: String,
    /// This process, and whether it is the leader.
    pub seat: Seat,
    /// Whether the hub has recorded that it lost the cluster.
    pub has_lost: bool,
}

/// What an engine knows about its hub. Without a hub, it checks no claim.
#[derive(Default)]
pub(crate) struct Claimant {
    pub hub: Mutex<Option<Hub>>,
    /// The resourceVersion of the claim with the signature of this process; 0: it has not signed.
    pub signed: AtomicU64,
    /// The UID of the cluster's namespace `kube-system`, once it is read; none: it has no such namespace.
    pub cluster_uid: OnceCell<Option<String>>,
}

impl Claimant {
    pub fn hub(&self) -> Option<Hub> {
        let hub = self.hub.lock();
        hub.clone()
    }
}

impl Hub {
    /// The signature of this process. Without a leader election, its successor uses the same one, because nobody
    /// could distinguish the two from two copies of the hub.
    pub(crate) fn session(&self) -> &str {
        if self.seat.is_elected() {
            self.seat.identity()
        } else {
            "without-leader-election"
        }
    }
}

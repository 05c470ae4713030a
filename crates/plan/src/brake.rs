//! The fleet-wide brake on failovers.

use std::sync::Arc;

use jiff::Timestamp;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::member::MemberCluster;

/// The state of the brake.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Brake {
    /// Number of unhealthy clusters.
    pub unhealthy: usize,
    /// Number of clusters.
    pub all: usize,
    /// When the hub began to lead, or the brake was last released. No timer of a move starts earlier.
    pub since: Option<Timestamp>,
}

impl Brake {
    /// Counts the clusters of a fleet.
    #[must_use]
    pub fn of(fleet: &[Arc<MemberCluster>]) -> Self {
        let unhealthy = fleet.iter().filter_map(|it| unreachable_since(it));
        Self {
            unhealthy: unhealthy.count(),
            all: fleet.len(),
            since: None,
        }
    }

    /// Whether so many clusters are unhealthy that the hub is probably the one that is cut off: all of them, or at
    /// least three and 55 %.
    #[must_use]
    pub const fn is_engaged(&self) -> bool {
        let is_most = self.unhealthy >= 3 && self.unhealthy * 100 >= self.all * 55;
        self.unhealthy > 0 && (self.unhealthy == self.all || is_most)
    }
}

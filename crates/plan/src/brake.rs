//! The fleet-wide failover rate limit.

use std::sync::Arc;

use jiff::Timestamp;
use windlass_aggregator::reachable::unreachable_since;
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types;
use windlass_status::conditions::find;

/// The state of the failover rate limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Brake {
    /// Number of unhealthy clusters.
    pub unhealthy: usize,
    /// Number of clusters, without those that are leaving or have never reported.
    pub all: usize,
    /// When the hub began to lead, or the failover rate limit was last released. An earlier permission to fail over
    /// does not count by itself.
    pub since: Option<Timestamp>,
    /// When the failover rate limit was last released. No timer of a move starts earlier.
    pub released: Option<Timestamp>,
}

impl Brake {
    /// Counts the clusters of a fleet.
    #[must_use]
    pub fn of(fleet: &[Arc<MemberCluster>]) -> Self {
        let mut failover_limit = Self::default();
        for cluster in fleet {
            failover_limit.count(None, Some(cluster));
        }
        failover_limit
    }

    /// Updates the counts after a cluster has changed. `None` means that it did not exist, or no longer exists.
    pub fn count(&mut self, old: Option<&MemberCluster>, new: Option<&MemberCluster>) {
        if let Some(was_unhealthy) = old.and_then(is_unhealthy) {
            self.all = self.all.saturating_sub(1);
            self.unhealthy = self.unhealthy.saturating_sub(was_unhealthy.into());
        }
        if let Some(is_unhealthy) = new.and_then(is_unhealthy) {
            self.all += 1;
            self.unhealthy += usize::from(is_unhealthy);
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

/// None if the cluster's status is no evidence about the hub's network. Lost nodes and declarations say nothing about
/// it.
fn is_unhealthy(cluster: &MemberCluster) -> Option<bool> {
    let status = cluster.status.as_ref()?;
    let conditions = status.conditions.as_deref().unwrap_or_default();
    let has_reported =
        find(conditions, condition_types::HEALTHY).is_some() || status.agent_status.is_some();
    let counts = has_reported && cluster.metadata.deletion_timestamp.is_none();
    counts.then(|| unreachable_since(cluster).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::Time;

    use super::*;

    /// `+` is healthy, `-` unhealthy, `?` has never reported, and `l` is healthy and leaving.
    fn cluster(letter: char) -> Arc<MemberCluster> {
        let condition = json!({"type": "Healthy", "status": if letter == '-' { "False" } else { "True" },
            "reason": "R", "message": "", "lastTransitionTime": Timestamp::UNIX_EPOCH});
        let conditions = Vec::from_iter((letter != '?').then_some(condition));
        let mut cluster = MemberCluster::new("c", Default::default());
        cluster.status = serde_json::from_value(json!({"conditions": conditions})).unwrap();
        cluster.metadata.deletion_timestamp =
            (letter == 'l').then_some(Time(Timestamp::UNIX_EPOCH));
        Arc::new(cluster)
    }

    #[test]
    fn the_failover_limit_engages_if_all_or_most_clusters_are_unhealthy() {
        let rows = [
            ("", false),
            ("-", true),
            ("--", true),
            ("--+", false),
            ("---+", true),
            ("---++", true),
            ("---+++", false),
            ("-----------+++++++++", true),
            ("----------++++++++++", false),
            ("--?", true),
            ("--l", true),
        ];
        for (fleet, expected) in rows {
            let clusters: Vec<_> = fleet.chars().map(cluster).collect();
            assert_eq!(Brake::of(&clusters).is_engaged(), expected, "{fleet}");
        }
    }
}

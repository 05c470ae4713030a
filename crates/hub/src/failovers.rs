//! The failover rate limit, the line of clusters that wait for permission to fail over, and the placements that wait
//! for either. All of it is in memory: after a restart, plans ask again. The timers are in the clusters' conditions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_cluster::clock::Instant;
use windlass_plan::brake::Brake;

/// Minimum time between two permissions in the whole fleet.
pub(crate) const INTERVAL: Duration = Duration::from_secs(10);

/// The answer to a cluster that asks for permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailoverAdmission {
    /// The cluster may fail over, and has left the line.
    Now,
    /// The cluster is first in line, and must ask again after this time.
    After(Duration),
    /// Other clusters are ahead.
    Behind,
    /// The failover rate limit is engaged. The cluster keeps its place.
    RateLimited,
}

#[derive(Default)]
struct FailoverCoordinatorState {
    failover_limit: Brake,
    /// The unhealthy clusters that plans have named.
    requested: BTreeSet<String>,
    /// Those with a permission from an earlier leader, whose failure this process has seen, too.
    confirmed: BTreeSet<String>,
    /// The clusters without a ready node. Their health depends on their bindings.
    without_nodes: BTreeSet<String>,
    line: VecDeque<String>,
    last_permission: Option<Instant>,
    /// A reconcile subscribes before it reads, and a change ends the subscription.
    followers: BTreeSet<ObjectKey>,
    /// By cluster, the placements that wait for its next contact.
    awaiting_contact: BTreeMap<String, BTreeSet<ObjectKey>>,
}

/// The fleet-wide state of failovers. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct FailoverCoordinator(Arc<Mutex<FailoverCoordinatorState>>);

impl FailoverCoordinator {
    pub(crate) fn failover_limit(&self) -> Brake {
        self.0.lock().failover_limit
    }

    /// Records that this process has begun to lead. Earlier permissions wait until it confirms them.
    pub(crate) fn on_started_leading(&self, now: Timestamp) {
        let mut state = self.0.lock();
        state.failover_limit.since = Some(now);
        state.confirmed.clear();
    }

    /// Lets a cluster's permission from an earlier leader count. Returns whether that is new.
    pub(crate) fn confirm_permission(&self, cluster: &str) -> bool {
        self.0.lock().confirmed.insert(cluster.to_owned())
    }

    pub(crate) fn confirmed_clusters(&self) -> BTreeSet<String> {
        self.0.lock().confirmed.clone()
    }

    /// Call this before reading the cluster's bindings, so that no change of them is missed.
    pub(crate) fn set_lacks_nodes(&self, cluster: &str, lacks_nodes: bool) {
        let all = &mut self.0.lock().without_nodes;
        match lacks_nodes {
            true => all.insert(cluster.to_owned()),
            false => all.remove(cluster),
        };
    }

    pub(crate) fn lacks_nodes(&self, cluster: &str) -> bool {
        self.0.lock().without_nodes.contains(cluster)
    }

    /// Counts a change of a cluster. Returns the failover rate limit if that engages or releases it while this process
    /// leads.
    pub(crate) fn record_cluster_change(
        &self,
        old: Option<&MemberCluster>,
        new: Option<&MemberCluster>,
        now: Timestamp,
    ) -> Option<Brake> {
        let failover_limit = &mut self.0.lock().failover_limit;
        let was_engaged = failover_limit.is_engaged();
        failover_limit.count(old, new);
        if failover_limit.since.is_none() || was_engaged == failover_limit.is_engaged() {
            return None;
        }
        if was_engaged {
            (failover_limit.since, failover_limit.released) = (Some(now), Some(now));
        }
        Some(*failover_limit)
    }

    /// Records that a plan needs permission for a cluster. Returns whether that is new.
    pub(crate) fn request_permission(&self, cluster: &str) -> bool {
        self.0.lock().requested.insert(cluster.to_owned())
    }

    pub(crate) fn is_requested(&self, cluster: &str) -> bool {
        self.0.lock().requested.contains(cluster)
    }

    pub(crate) fn requested_clusters(&self) -> BTreeSet<String> {
        self.0.lock().requested.clone()
    }

    /// Puts a cluster in line unless it is there, and gives it permission if it is its turn.
    pub(crate) fn try_acquire_permission(&self, cluster: &str, now: Instant) -> FailoverAdmission {
        let mut state = self.0.lock();
        if !state.line.iter().any(|waiting| waiting == cluster) {
            state.line.push_back(cluster.to_owned());
        }
        if state.failover_limit.is_engaged() {
            return FailoverAdmission::RateLimited;
        }
        if state.line.front().is_some_and(|first| first != cluster) {
            return FailoverAdmission::Behind;
        }
        let passed = state
            .last_permission
            .map(|at| now.saturating_duration_since(at));
        let left = INTERVAL.saturating_sub(passed.unwrap_or(INTERVAL));
        if !left.is_zero() {
            return FailoverAdmission::After(left);
        }
        state.line.pop_front();
        state.last_permission = Some(now);
        FailoverAdmission::Now
    }

    /// The cluster that is first in line.
    pub(crate) fn first_in_queue(&self) -> Option<String> {
        self.0.lock().line.front().cloned()
    }

    pub(crate) fn remove_from_queue(&self, cluster: &str) {
        self.0.lock().line.retain(|waiting| waiting != cluster);
    }

    /// Drops the request for a cluster that is healthy or gone.
    pub(crate) fn withdraw_request(&self, cluster: &str) {
        self.0.lock().confirmed.remove(cluster);
        if self.0.lock().requested.remove(cluster) {
            self.remove_from_queue(cluster);
        }
    }

    /// Subscribes a placement to the failover rate limit, to the health of all clusters, and to its disruption budget.
    pub(crate) fn subscribe(&self, placement: &ObjectKey) {
        self.0.lock().followers.insert(placement.clone());
    }

    pub(crate) fn is_subscribed(&self, placement: &ObjectKey) -> bool {
        self.0.lock().followers.contains(placement)
    }

    /// Ends all subscriptions, and returns the placements to reconcile.
    pub(crate) fn take_subscribers(&self) -> BTreeSet<ObjectKey> {
        std::mem::take(&mut self.0.lock().followers)
    }

    /// Subscribes a placement to the next contact with a cluster.
    pub(crate) fn subscribe_to_contact(&self, placement: &ObjectKey, cluster: &str) {
        let mut state = self.0.lock();
        let waiting = state.awaiting_contact.entry(cluster.to_owned());
        waiting.or_default().insert(placement.clone());
    }

    /// The placements to reconcile after a contact with a cluster.
    pub(crate) fn take_contact_subscribers(&self, cluster: &str) -> BTreeSet<ObjectKey> {
        let waiting = self.0.lock().awaiting_contact.remove(cluster);
        waiting.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_cluster::clock;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn cluster(healthy: &str) -> MemberCluster {
        let condition = json!({"type": "Healthy", "status": healthy, "reason": "R", "message": "",
            "lastTransitionTime": at(0)});
        let mut cluster = MemberCluster::new("c", Default::default());
        cluster.status = serde_json::from_value(json!({"conditions": [condition]})).unwrap();
        cluster
    }

    #[test]
    fn clusters_get_permission_in_order_and_one_per_interval() {
        let (all, start) = (FailoverCoordinator::default(), clock::monotonic());
        let after = |seconds| FailoverAdmission::After(Duration::from_secs(seconds));
        let rows = [
            (0, "a", FailoverAdmission::Now),
            (1, "b", after(9)),
            (2, "c", FailoverAdmission::Behind),
            (9, "b", after(1)),
            (30, "c", FailoverAdmission::Behind),
            (30, "b", FailoverAdmission::Now),
            (30, "c", after(10)),
            (40, "c", FailoverAdmission::Now),
        ];
        for (second, cluster, expected) in rows {
            let turn = all.try_acquire_permission(cluster, start + Duration::from_secs(second));
            assert_eq!(turn, expected, "{cluster} at {second}");
        }
    }

    #[test]
    fn a_cluster_that_recovers_makes_room() {
        let (all, now) = (FailoverCoordinator::default(), clock::monotonic());
        for cluster in ["a", "b", "c"] {
            all.request_permission(cluster);
            all.try_acquire_permission(cluster, now);
        }
        all.withdraw_request("b");
        assert_eq!(
            all.try_acquire_permission("c", now + INTERVAL),
            FailoverAdmission::Now
        );
        assert!(!all.is_requested("b"));
    }

    #[test]
    fn timers_restart_when_the_hub_leads_and_when_the_failover_limit_is_released() {
        let (all, now) = (FailoverCoordinator::default(), clock::monotonic());
        let (up, down) = (cluster("True"), cluster("False"));
        assert_eq!(
            all.record_cluster_change(None, Some(&down), at(1)),
            None,
            "on standby"
        );
        assert_eq!(all.record_cluster_change(None, Some(&up), at(1)), None);
        all.on_started_leading(at(2));

        let engaged = all
            .record_cluster_change(Some(&up), Some(&down), at(3))
            .unwrap();
        assert_eq!((engaged.is_engaged(), engaged.since), (true, Some(at(2))));
        assert_eq!(
            all.record_cluster_change(Some(&down), Some(&down), at(4)),
            None
        );
        assert_eq!(
            all.try_acquire_permission("a", now),
            FailoverAdmission::RateLimited
        );

        let released = all
            .record_cluster_change(Some(&down), Some(&up), at(5))
            .unwrap();
        assert_eq!(
            (released.is_engaged(), released.since),
            (false, Some(at(5)))
        );
        assert_eq!(
            all.try_acquire_permission("b", now),
            FailoverAdmission::Behind
        );
        assert_eq!(all.try_acquire_permission("a", now), FailoverAdmission::Now);
    }
}

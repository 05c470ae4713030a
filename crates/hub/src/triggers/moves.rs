//! The triggers of failovers and other moves.

use kube::ResourceExt;
use windlass_api::Condition;
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types::FAILOVER_ALLOWED;
use windlass_api::registry::keys::LOST;
use windlass_api::scoped::Binding;
use windlass_cluster::{Change, clock};
use windlass_plan::binding_status::refused::is_refused;
use windlass_plan::binding_status::replicas::has_waiting_pods;
use windlass_status::conditions::find;

use super::Triggers;
use crate::caches::scoped::ScopedCache;
use crate::caches::{BY_CLUSTER, BY_PLACEMENT};

impl Triggers {
    /// Counts a change of a cluster for the failover rate limit, and enqueues what may move now.
    pub(super) fn trigger_moves(
        &self,
        change: &Change<MemberCluster>,
        bindings: &ScopedCache<Binding>,
    ) {
        let (old, new) = (change.old.as_deref(), change.new.as_deref());
        if let Some(failover_limit) =
            self.queues
                .failovers
                .record_cluster_change(old, new, clock::now())
        {
            self.observer.report_failover_limit(failover_limit);
            self.on_failover_limit_change();
        }
        if change.initial {
            return;
        }
        if old.map(unhealthy_state) != new.map(unhealthy_state) {
            self.wake_movable_placements();
        }
        if old.map(failover_permission) != new.map(failover_permission) {
            for placement in bindings.related_keys(BY_CLUSTER, &change.key.name, BY_PLACEMENT) {
                if self.queues.failovers.is_subscribed(&placement) {
                    self.queues.placements.add(placement);
                }
            }
        }
    }

    /// Enqueues a cluster without a ready node when Pods begin or cease to wait there, or to be tracked.
    pub(super) fn on_pending_pods_change(&self, change: &Change<Binding>) {
        let [old, new] = [&change.old, &change.new]
            .map(|it| [has_waiting_pods, is_refused].map(|is| it.as_deref().is_some_and(is)));
        let cluster = change.new.as_ref().map(|it| &it.spec.target_cluster);
        if let Some(cluster) =
            cluster.filter(|it| old != new && self.queues.failovers.lacks_nodes(it))
        {
            self.queues.clusters.add(cluster.clone());
        }
    }

    /// Call this when the process begins to lead, also after an outage.
    pub(crate) fn on_started_leading(&self) {
        self.queues.failovers.on_started_leading(clock::now());
        self.observer
            .report_failover_limit(self.queues.failovers.failover_limit());
        self.on_failover_limit_change();
    }

    /// Call this after each contact with a cluster.
    pub(crate) fn on_cluster_contact(&self, cluster: &str) {
        for placement in self.queues.failovers.take_contact_subscribers(cluster) {
            self.queues.placements.add(placement);
        }
    }

    fn on_failover_limit_change(&self) {
        self.wake_movable_placements();
        for cluster in self.queues.failovers.requested_clusters() {
            self.queues.clusters.add(cluster);
        }
    }

    /// Enqueues all placements that can move.
    pub(crate) fn wake_movable_placements(&self) {
        for placement in self.queues.failovers.take_subscribers() {
            self.queues.placements.add(placement);
        }
    }
}

/// What allows the placements on a cluster to fail over.
fn failover_permission(cluster: &MemberCluster) -> (Option<&String>, Option<&Condition>) {
    let conditions = cluster
        .status
        .as_ref()
        .and_then(|it| it.conditions.as_deref());
    let condition = find(conditions.unwrap_or_default(), FAILOVER_ALLOWED);
    (cluster.annotations().get(LOST), condition)
}

//! The triggers of failovers and other moves.

use kube::ResourceExt;
use windlass_api::Condition;
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::moves::{FAILOVER_ALLOWED, LOST};
use windlass_api::scoped::Binding;
use windlass_cluster::{Change, clock};
use windlass_plan::binding_status::replicas::has_waiting_pods;
use windlass_status::conditions::find;

use super::Triggers;
use crate::caches::scoped::ScopedCache;
use crate::caches::{BY_CLUSTER, BY_PLACEMENT};

impl Triggers {
    /// Counts a change of a cluster for the brake, and enqueues what may move now.
    pub(super) fn moves(&self, change: &Change<MemberCluster>, bindings: &ScopedCache<Binding>) {
        let (old, new) = (change.old.as_deref(), change.new.as_deref());
        if let Some(brake) = self.queues.failovers.count(old, new, clock::now()) {
            self.observer.brake_changed(brake);
            self.brake_changed();
        }
        if change.initial {
            return;
        }
        if old.map(unhealthy_state) != new.map(unhealthy_state) {
            self.wake_followers();
        }
        if old.map(permission) != new.map(permission) {
            for placement in bindings.related(BY_CLUSTER, &change.key.name, BY_PLACEMENT) {
                if self.queues.failovers.is_following(&placement) {
                    self.queues.placements.add(placement);
                }
            }
        }
    }

    /// Enqueues a cluster without a ready node when Pods begin or cease to wait there.
    pub(super) fn pods_changed(&self, change: &Change<Binding>) {
        let [old, new] =
            [&change.old, &change.new].map(|it| it.as_deref().is_some_and(has_waiting_pods));
        let cluster = change.new.as_ref().map(|it| &it.spec.target_cluster);
        if let Some(cluster) =
            cluster.filter(|it| old != new && self.queues.failovers.lacks_nodes(it))
        {
            self.queues.clusters.add(cluster.clone());
        }
    }

    /// Call this when the process begins to lead, also after an outage.
    pub(crate) fn leads(&self) {
        self.queues.failovers.lead(clock::now());
        self.observer.brake_changed(self.queues.failovers.brake());
        self.brake_changed();
    }

    /// Call this after each contact with a cluster.
    pub(crate) fn contacted(&self, cluster: &str) {
        for placement in self.queues.failovers.contacted(cluster) {
            self.queues.placements.add(placement);
        }
    }

    fn brake_changed(&self) {
        self.wake_followers();
        for cluster in self.queues.failovers.requested() {
            self.queues.clusters.add(cluster);
        }
    }

    /// Enqueues all placements that can move.
    pub(crate) fn wake_followers(&self) {
        for placement in self.queues.failovers.take_followers() {
            self.queues.placements.add(placement);
        }
    }
}

/// What allows the placements on a cluster to fail over.
fn permission(cluster: &MemberCluster) -> (Option<&String>, Option<&Condition>) {
    let conditions = cluster
        .status
        .as_ref()
        .and_then(|it| it.conditions.as_deref());
    let condition = find(conditions.unwrap_or_default(), FAILOVER_ALLOWED);
    (cluster.annotations().get(LOST), condition)
}

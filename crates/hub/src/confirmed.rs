//! Bindings whose status this process has checked on the cluster.
//!
//! A status on the API server may be older than the state of the cluster, because the hub was off or was restored
//! from a backup. Before the hub removes a placement from a cluster (in a rollout or an eviction), it must know the
//! current state of the placement's other clusters. A cluster counts as unreachable until it has answered.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use dashmap::{DashMap, DashSet};
use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::registry::condition_types::DELIVERY_FAILING;
use windlass_api::scoped::Binding;
use windlass_plan::owner::placement_of;

/// Tracks which binding statuses are confirmed, and which placements wait for that. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct ConfirmedStatuses {
    /// A hash of the last confirmed status of each binding.
    statuses: Arc<DashMap<ObjectKey, u64>>,
    /// Placements that wait for clusters to answer.
    waiting: Arc<DashSet<ObjectKey>>,
}

impl ConfirmedStatuses {
    /// Records that a binding's status matches its cluster. Returns the placement if it waits for confirmations.
    #[must_use]
    pub(crate) fn mark_confirmed(&self, binding: &Binding) -> Option<ObjectKey> {
        let hash = hash(binding.status.as_ref());
        let before = self.statuses.insert(ObjectKey::of(binding), hash);
        let placement = placement_of(binding).filter(|_| before != Some(hash));
        placement.filter(|placement| self.waiting.contains(placement))
    }

    /// Forgets a deleted binding.
    pub(crate) fn forget(&self, binding: &ObjectKey) {
        self.statuses.remove(binding);
    }

    /// The clusters of these bindings that have not answered yet. A binding without a snapshot needs nothing from its
    /// cluster.
    pub(crate) fn unconfirmed_clusters(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String> {
        bindings
            .iter()
            .filter(|binding| binding.metadata.deletion_timestamp.is_none())
            .filter(|binding| !binding.spec.resource_snapshot_name.is_empty())
            .filter(|binding| !self.is_confirmed(binding))
            .map(|binding| binding.spec.target_cluster.clone())
            .collect()
    }

    /// Lets each answer of its clusters wake a placement, until [`Self::stop_waiting`].
    pub(crate) fn start_waiting(&self, placement: &ObjectKey) {
        self.waiting.insert(placement.clone());
    }

    /// Stops waking a placement when its clusters answer.
    pub(crate) fn stop_waiting(&self, placement: &ObjectKey) {
        self.waiting.remove(placement);
    }

    /// Whether the cluster has confirmed the status of this binding.
    pub(crate) fn is_confirmed(&self, binding: &Binding) -> bool {
        let known = self.statuses.get(&ObjectKey::of(binding));
        known.is_some_and(|known| *known == hash(binding.status.as_ref()))
    }
}

/// Hashes the observed digest and the conditions of a status, without their messages. An error that lasts says
/// nothing about the state of the cluster.
fn hash(status: Option<&BindingStatus>) -> u64 {
    let Some(status) = status else { return 0 };
    let mut hasher = DefaultHasher::new();
    status.observed_digest.hash(&mut hasher);
    let all = status.conditions.iter().flatten();
    for condition in all.filter(|it| it.type_ != DELIVERY_FAILING) {
        (&condition.type_, &condition.status, &condition.reason).hash(&mut hasher);
        condition.last_transition_time.0.hash(&mut hasher);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn binding(cluster: &str, digest: &str) -> Arc<Binding> {
        let binding = json!({
            "metadata": { "name": cluster, "labels": { "kubernetes-fleet.io/parent-CRP": "web" } },
            "spec": { "state": "Bound", "targetCluster": cluster, "resourceSnapshotName": "s",
                "schedulingPolicySnapshotName": "p", "clusterDecision": { "clusterName": cluster, "selected": true, "reason": "" } },
            "status": { "observedDigest": digest } });
        Arc::new(serde_json::from_value(binding).unwrap())
    }

    #[test]
    fn status_is_confirmed_once_the_cluster_answers() {
        let (confirmed, web) = (ConfirmedStatuses::default(), ObjectKey::cluster("web"));
        let (a, b) = (binding("a", "new"), binding("b", "new"));
        let all = [Arc::clone(&a), Arc::clone(&b)];
        let missing =
            || -> Vec<String> { confirmed.unconfirmed_clusters(&all).into_iter().collect() };
        assert_eq!(missing(), ["a", "b"]);
        assert_eq!(confirmed.mark_confirmed(&a), None, "it does not wait");
        assert_eq!(missing(), ["b"]);
        confirmed.start_waiting(&web);
        assert_eq!(confirmed.mark_confirmed(&b), Some(web.clone()));
        assert_eq!(confirmed.mark_confirmed(&b), None, "nothing new");
        assert!(missing().is_empty());
        // After the hub is restored from a backup, the stored status is outdated.
        let restored = [a, binding("b", "old")];
        assert_eq!(
            Vec::from_iter(confirmed.unconfirmed_clusters(&restored)),
            ["b"]
        );
    }
}

//! Which member clusters a reconcile reads: the whole fleet, or only those that have bindings.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::other_clusters::OtherClusters;
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::planner::scheduling::ineligible;

use super::actor::Actor;
use crate::fleet_changes::FleetChangeCounts;

/// The clusters in an observed state.
pub(super) enum ClusterReadScope {
    /// The whole fleet, as of these change counts.
    Fleet(FleetChangeCounts),
    /// Only the clusters that have bindings.
    Bound(Arc<OtherClusters>),
}

impl ClusterReadScope {
    pub(super) fn others(&self) -> Option<&OtherClusters> {
        match self {
            Self::Fleet(_) => None,
            Self::Bound(others) => Some(others),
        }
    }
}

impl Actor {
    /// The clusters for an observed state that has its bindings, runs and evictions.
    pub(super) fn read_clusters(
        &self,
        observed: &ObservedState,
    ) -> (Vec<Arc<MemberCluster>>, ClusterReadScope) {
        let (key, cache) = (observed.key(), &self.world.clusters);
        let counts = self.world.queues.fleet_changes.counts();
        let known = self.memory.get(&key).and_then(|known| known.others.clone());
        let is_namespaced = !key.namespace.is_empty();
        if let Some((then, others)) = known
            && !counts
                .change_since(then)
                .to(observed.policy(), is_namespaced)
            && let Some(needed) = others.needed(observed)
        {
            let get = |name: &str| cache.get(&ObjectKey::cluster(name));
            let bound = needed.into_iter().filter_map(get).collect();
            return (bound, ClusterReadScope::Bound(others));
        }
        (cache.list(), ClusterReadScope::Fleet(counts))
    }

    /// Returns the clusters that the placement may select later. Remembers what a plan for the whole fleet has found.
    pub(super) fn update_candidate_clusters(
        &self,
        observed: &ObservedState,
        clusters: &ClusterReadScope,
        plan: &PlacementPlan,
    ) -> BTreeSet<String> {
        let mut later = ineligible(observed);
        match clusters {
            ClusterReadScope::Bound(others) => later.extend(others.ineligible().iter().cloned()),
            ClusterReadScope::Fleet(counts) => {
                let others = OtherClusters::of(observed, plan, &later);
                let mut memory = self.memory.entry(observed.key()).or_default();
                memory.others = others.map(|others| (*counts, Arc::new(others)));
            }
        }
        later
    }
}

//! Which member clusters a reconcile reads: the whole fleet, or only those that have bindings.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_plan::planner::observed_state::{ObservedState, OtherClusters};
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::planner::scheduling::ineligible;

use super::actor::Actor;
use crate::fleet_changes::FleetChangeCounts;

impl Actor {
    /// The clusters for an observed state that has its bindings, runs and evictions.
    pub(super) fn read_clusters(
        &self,
        observed: &ObservedState,
        counts: FleetChangeCounts,
    ) -> (Vec<Arc<MemberCluster>>, Option<Arc<OtherClusters>>) {
        let (key, cache) = (observed.key(), &self.world.clusters);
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
            return (bound, Some(others));
        }
        (cache.list(), None)
    }

    /// Returns the clusters that the placement may select later. Remembers what a plan for the whole fleet has found.
    pub(super) fn update_candidate_clusters(
        &self,
        observed: &ObservedState,
        counts: FleetChangeCounts,
        plan: &PlacementPlan,
    ) -> BTreeSet<String> {
        let mut later = ineligible(observed);
        match &observed.other_clusters {
            Some(others) => later.extend(others.ineligible.iter().cloned()),
            None => {
                let others = OtherClusters::of(observed, plan, &later);
                let mut memory = self.memory.entry(observed.key()).or_default();
                memory.others = others.map(|others| (counts, Arc::new(others)));
            }
        }
        later
    }
}

//! Caches of evictions and disruption budgets. The placement's actor decides about evictions, together with everything
//! else about the placement (`placement::evictions`).

use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Api, Client};
use windlass_api::ObjectKey;
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget, ClusterResourcePlacementEviction,
};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Cache, CacheSet};

use super::{BY_PLACEMENT, indexed_options, unindexed_options};

/// Provides the change handlers for evictions and disruption budgets.
pub trait Triggers {
    /// Handles changes of evictions.
    fn eviction(&self) -> OnChange<ClusterResourcePlacementEviction>;
    /// Handles changes of disruption budgets.
    fn budget(
        &self,
        evictions: &Cache<ClusterResourcePlacementEviction>,
    ) -> OnChange<ClusterResourcePlacementDisruptionBudget>;
}

/// The caches of evictions and disruption budgets. Clones share their state.
#[derive(Clone)]
pub struct Evictions {
    /// The evictions of all placements.
    pub all: Cache<ClusterResourcePlacementEviction>,
    /// Disruption budgets. Each has the name of its placement.
    pub budgets: Cache<ClusterResourcePlacementDisruptionBudget>,
}

impl Evictions {
    /// Starts the watches.
    #[must_use]
    pub fn start(client: &Client, caches: &CacheSet, triggers: &impl Triggers) -> Self {
        let all = watcher::Config::default;
        let evictions = caches.start(
            "evictions",
            Api::all(client.clone()),
            all(),
            indexed_options(
                triggers.eviction(),
                BY_PLACEMENT,
                |eviction: &ClusterResourcePlacementEviction| {
                    vec![eviction.spec.placement_name.clone()]
                },
            ),
        );
        Self {
            budgets: caches.start(
                "disruption budgets",
                Api::all(client.clone()),
                all(),
                unindexed_options(triggers.budget(&evictions)),
            ),
            all: evictions,
        }
    }

    /// Every eviction from a placement; none if the placement is namespaced.
    #[must_use]
    pub fn of(&self, placement: &ObjectKey) -> Vec<Arc<ClusterResourcePlacementEviction>> {
        if !placement.namespace.is_empty() {
            return Vec::new();
        }
        self.all.by_index(BY_PLACEMENT, &placement.name)
    }
}

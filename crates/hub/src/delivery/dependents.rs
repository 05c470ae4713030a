//! A placement leaves a cluster after the placements that depend on it and are leaving, too.

use std::collections::BTreeSet;
use std::sync::Arc;

use dashmap::DashMap;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::class::dependencies_of;
use windlass_api::scoped::{Binding, Placement};
use windlass_gates::dependencies::resolve;
use windlass_plan::planner::evictions::is_from_drain;
use windlass_plan::removal::{
    adds_during_removal, awaits_replacement, blocks_dependency_removal, is_selected,
    leaves_with_drain,
};

use super::{Delivery, placement_key_of};
use crate::caches::{BY_CLUSTER, BY_PLACEMENT};

/// The bindings that wait for the removal of each binding. Clones share them.
pub(super) type RemovalWaiters = Arc<DashMap<ObjectKey, BTreeSet<ObjectKey>>>;

impl Delivery {
    /// A placement that must leave the cluster before this binding's objects are removed. Its progress wakes the
    /// binding.
    pub(super) fn leaving_dependent(&self, binding: &Binding) -> Option<ObjectKey> {
        let (own, cluster) = (placement_key_of(binding), &binding.spec.target_cluster);
        let known = self.world.cluster(cluster)?;
        let depends = |placement: &Arc<Placement>| {
            // Placements in a cycle have no dependencies, so they don't wait for each other.
            let direct = || resolve(placement, &self.world).unwrap_or_default();
            dependencies_of(&**placement).next().is_some()
                && direct().iter().any(|it| ObjectKey::of(&**it) == own)
        };
        let neighbours = self
            .world
            .bindings
            .related_keys(BY_CLUSTER, cluster, BY_PLACEMENT);
        neighbours.into_iter().find(|key| {
            let Some(placement) = self.world.placements.get(key).filter(depends) else {
                return false;
            };
            let theirs = self.world.bindings_to(key, cluster);
            let leaving = theirs.iter().find(|it| {
                leaves_with_drain(&placement, it, &known) && self.is_drained(binding)
                    || !is_selected(it)
                        && awaits_replacement(it, &self.world.bindings_of(key))
                        && self.can_wait_for_replacement(&own)
                    || blocks_dependency_removal(&placement, it, &known)
                        && (it.metadata.deletion_timestamp.is_some()
                            || !self.is_first_version_pending(&own))
            });
            if let Some(leaving) = leaving {
                let mut waiting = self.waiting.entry(ObjectKey::of(&**leaving)).or_default();
                waiting.insert(ObjectKey::of(binding));
            }
            leaving.is_some()
        })
    }

    /// Whether a dependency can stay under the last copy of a dependent, and still reach the replacement's cluster.
    fn can_wait_for_replacement(&self, dependency: &ObjectKey) -> bool {
        self.world.placements.get(dependency).is_some_and(|it| {
            it.metadata.deletion_timestamp.is_none()
                && (adds_during_removal(&it) || !self.is_first_version_pending(dependency))
        })
    }

    /// Whether `windlass drain` has evicted a binding.
    fn is_drained(&self, binding: &Binding) -> bool {
        let evictions = self.world.evictions.of(&placement_key_of(binding));
        let drains = evictions.iter().filter(|it| is_from_drain(it));
        let mut evicted = drains.filter_map(|it| it.status.as_ref()?.evicting.as_ref());
        evicted.any(|uid| binding.metadata.uid.as_ref() == Some(uid))
    }

    /// Whether a cluster waits for the placement's first version. That may need the end of this removal, while a
    /// dependent starts to leave only once it runs there.
    fn is_first_version_pending(&self, placement: &ObjectKey) -> bool {
        let all = self.world.bindings_of(placement);
        all.iter()
            .any(|it| it.spec.state == BindingState::Scheduled)
    }

    /// Wakes the bindings that wait for the removal of this one.
    pub(super) fn wake_dependencies(&self, binding: &ObjectKey) {
        let waiting = self.waiting.remove(binding);
        for key in waiting.into_iter().flat_map(|(_, keys)| keys) {
            self.world.queues.bindings.add(key);
        }
    }
}

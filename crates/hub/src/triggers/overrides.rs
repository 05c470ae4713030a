//! The triggers of overrides and their snapshots.

use std::sync::Arc;

use kube::{Resource, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::registry::keys::LEDGER;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::Cache;
use windlass_cluster::cache::{Change, OnChange};
use windlass_plan::owner::{parent_of_named, placement_of};
use windlass_plan::planner::ledger::Ledger;
use windlass_plan::selection::interest::Placements;

use super::Triggers;
use crate::caches::overrides::cached::CachedOverrideKind;
use crate::caches::overrides::interest::{OverrideSubscriptions, affected_placements};
use crate::caches::scoped::ScopedCache;
use crate::caches::{self, BY_OVERRIDE};
use crate::queues::enqueue;

impl caches::overrides::Triggers for Triggers {
    fn overrides<K: CachedOverrideKind>(
        &self,
        asking: &OverrideSubscriptions,
        snapshots: &Cache<K::Snapshot>,
    ) -> OnChange<K> {
        let (queues, asking, snapshots) = (self.queues.clone(), asking.clone(), snapshots.clone());
        Arc::new(move |change| {
            enqueue(&queues.overrides, change.key.clone(), change.initial);
            for placement in affected_placements(&asking, &snapshots, change) {
                enqueue(&queues.placements, placement, change.initial);
            }
        })
    }

    /// A new snapshot affects the placements that it can apply to. A changed or deleted snapshot, which should not
    /// happen, affects those that use it.
    fn override_snapshot<K: CachedOverrideKind>(
        &self,
        asking: &OverrideSubscriptions,
        bindings: &ScopedCache<Binding>,
    ) -> OnChange<K::Snapshot> {
        let (queues, asking, bindings) = (self.queues.clone(), asking.clone(), bindings.clone());
        Arc::new(move |change| {
            let (old, new) = (change.old.as_deref(), change.new.as_deref());
            let parents = [old, new].into_iter().flatten();
            for parent in parents.filter_map(caches::overrides::parent_of) {
                enqueue(&queues.overrides, parent, change.initial);
            }
            // Changes of labels and owners don't matter to others, and the content of a snapshot never changes.
            let same = matches!((old, new), (Some(old), Some(new))
                if K::same_content(old, new) && old.meta().uid == new.meta().uid);
            if same {
                return;
            }
            let mut all = new.map_or_else(Placements::new, |new| {
                asking.subscribers_of(&K::override_in(new))
            });
            for binding in bindings.by_index(BY_OVERRIDE, &change.key.to_string()) {
                enqueue(&queues.bindings, ObjectKey::of(&*binding), change.initial);
                all.extend(placement_of(&*binding));
            }
            for placement in all {
                enqueue(&queues.placements, placement, change.initial);
            }
        })
    }
}

/// The overrides whose snapshots a placement's ledger no longer keeps.
pub(super) fn released_by_ledger(change: &Change<Placement>) -> Vec<ObjectKey> {
    let both = [change.old.as_deref(), change.new.as_deref()];
    let [old, new] = both.map(|it| it.map(|it| (it.uses_runs(), it.annotations().get(LEDGER))));
    if old == new {
        return Vec::new();
    }
    let [old, new] = both.map(|it| it.map(Ledger::kept_overrides).unwrap_or_default());
    old.difference(&new).filter_map(parent_of_named).collect()
}

//! The triggers of Addons, their repositories and their charts.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Cache, Change};
use windlass_plan::owner::placement_of;
use windlass_plan::planner::resource_snapshots::naming::addon_render_name;
use windlass_plan::selection::renders::Listing;
use windlass_status::ready::awaits_status;

use super::Triggers;
use crate::caches;
use crate::caches::addons::{
    AddonCaches, BY_REPOSITORY, BY_SECRET, DynamicObjectMeta, Wanted, addon_placement_name,
};
use crate::queues::enqueue;

impl Triggers {
    /// Enqueues the Addons of a binding that begins or ceases to wait for a first status, which a placement's
    /// status in KubeFleet's form doesn't show.
    pub(super) fn on_pending_status_change(&self, change: &Change<Binding>, addons: &AddonCaches) {
        let [old, new] =
            [&change.old, &change.new].map(|it| it.as_deref().filter(|it| awaits_status(it)));
        let placement = old.xor(new).and_then(placement_of);
        if let Some(key) = placement.filter(|it| it.namespace.is_empty()) {
            for addon in addons.of_placement(&key.name) {
                enqueue(&self.queues.addons, addon.name_any(), change.initial);
            }
        }
    }
}

impl caches::addons::Triggers for Triggers {
    fn addon(&self) -> OnChange<Addon> {
        let this = self.clone();
        Arc::new(move |change| {
            this.observer.addons.on_addon_change(change);
            this.on_dependency_graph_change(change, |addon| Some(addon_placement_name(addon)));
            // A placement that waits for a render may not select any of its envelopes, so their changes would not
            // trigger it. An edit of the Addon may be the first write of a sync.
            let listing = |addon: &Option<Arc<Addon>>| {
                addon.as_deref().map(|it| {
                    (
                        Listing::of(it),
                        it.metadata.generation,
                        addon_render_name(it),
                    )
                })
            };
            if listing(&change.old) != listing(&change.new) {
                let both = [&change.old, &change.new].into_iter().flatten();
                for name in both
                    .map(|addon| addon_placement_name(addon))
                    .collect::<BTreeSet<_>>()
                {
                    let placement = ObjectKey::cluster(name);
                    enqueue(&this.queues.placements, placement, change.initial);
                }
            }
        })
    }

    fn repository(&self, addons: &Cache<Addon>) -> OnChange<AddonRepository> {
        let (this, addons) = (self.clone(), addons.clone());
        Arc::new(move |change| {
            this.observer.addons.on_repository_change(change);
            let name = &change.key.name;
            if !this
                .queues
                .own
                .is_only_own_write(change, |repository| repository.status.as_ref())
            {
                enqueue(&this.queues.repositories, name.clone(), change.initial);
            }
            // Only an Addon that waits for a repository depends on the repository's status.
            let conditions = |repository: &Option<Arc<AddonRepository>>| {
                let status = repository.as_ref()?.status.as_ref()?;
                status.conditions.clone()
            };
            if conditions(&change.old) != conditions(&change.new) {
                for addon in addons.by_index(BY_REPOSITORY, name) {
                    enqueue(&this.queues.addons, addon.name_any(), change.initial);
                }
            }
        })
    }

    fn chart(&self, addons: &Cache<Addon>, wanted: &Wanted) -> OnChange<AddonChart> {
        let queue = self.queues.addons.clone();
        let (addons, wanted) = (addons.clone(), wanted.clone());
        Arc::new(move |change| {
            let Some(chart) = change.new.as_ref().or(change.old.as_ref()) else {
                return;
            };
            if change.new.is_none() {
                wanted.on_chart_deleted(&change.key.name, &chart.spec.repository);
            }
            for addon in addons.by_index(BY_REPOSITORY, &chart.spec.repository) {
                if addon.spec.chart.name == chart.spec.chart {
                    enqueue(&queue, addon.name_any(), change.initial);
                }
            }
        })
    }

    fn repository_secret(
        &self,
        repositories: &Cache<AddonRepository>,
    ) -> OnChange<DynamicObjectMeta> {
        let (queue, repositories) = (self.queues.repositories.clone(), repositories.clone());
        Arc::new(move |change| {
            for repository in repositories.by_index(BY_SECRET, &change.key.name) {
                enqueue(&queue, repository.name_any(), change.initial);
            }
        })
    }

    /// If somebody changes or deletes an envelope, it is written again.
    fn envelope(&self) -> OnChange<DynamicObjectMeta> {
        let queue = self.queues.addons.clone();
        Arc::new(move |change| {
            // A change of the label affects both Addons.
            let labels = [&change.old, &change.new].into_iter().flatten();
            let labels = labels.filter_map(|meta| meta.labels().get(keys::ADDON));
            for addon in labels.collect::<BTreeSet<_>>() {
                enqueue(&queue, addon.clone(), change.initial);
            }
        })
    }
}

//! The hub's view of the world: caches over watches, with the indexes that the actors need.
//!
//! Bindings are cached completely, because they are the durable state and the truth about clusters. Of resource
//! snapshots, only the metadata is cached: each may contain hundreds of KiB, and only the content of snapshots that a
//! binding refers to is ever needed ([`crate::contents`]). [`crate::triggers`] lists which change triggers which
//! reconcile.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use windlass_api::class::class_of;
use windlass_api::member::LeftData;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement, PolicySnapshot, SnapshotMeta};
use windlass_api::status_copy::ClusterResourcePlacementStatus;
use windlass_api::{ObjectKey, labels, names};
use windlass_cluster::cache::Similar;
use windlass_cluster::{Cache, CacheOptions, CacheSet, Index, Unreadable};
use windlass_gates::dependencies::Placements;
use windlass_plan::binding_status::proven::last_available_snapshot;
use windlass_plan::owner::{named_by, placement_of};
use windlass_plan::planner::ledger::Ledger;
use windlass_plan::snapshots::Groups;

use crate::awaited::UnwrittenStatuses;
use crate::caches::addons::AddonCaches;
use crate::caches::classes::{BY_CLASS, ClassCaches};
use crate::caches::evictions::Evictions;
use crate::caches::overrides::Overrides;
use crate::caches::runs::Runs;
use crate::caches::scoped::ScopedCache;
use crate::caches::works::PullCaches;
use crate::caches::{
    BY_CLUSTER, BY_NAME, BY_OVERRIDE, BY_PLACEMENT, BY_TARGET, BY_WORKING_SNAPSHOT,
    indexed_options, target_index_key, unindexed_options,
};
use crate::confirmed::ConfirmedStatuses;
use crate::decisions::DecisionStore;
use crate::history::ObjectHistory;
use crate::image_sets::ImageSets;
use crate::observe::Observer;
use crate::queues::Queues;
use crate::restores::RestoreDetector;
use crate::triggers::Triggers;

/// Index of the clusters by the placements that have left data on them.
pub(crate) const BY_LEFT_DATA: &str = "left data";

/// All caches and queues of the hub, and the state that its actors share. Clones share their state.
#[derive(Clone)]
pub struct World {
    /// ClusterResourcePlacements and ResourcePlacements.
    pub placements: ScopedCache<Placement>,
    /// The policy snapshots of both scopes.
    pub policies: ScopedCache<PolicySnapshot>,
    /// Metadata of resource snapshots.
    pub snapshots: ScopedCache<SnapshotMeta>,
    /// The bindings of both scopes.
    pub bindings: ScopedCache<Binding>,
    /// Copies of placements' statuses in the namespaces that they select.
    pub copies: Cache<ClusterResourcePlacementStatus>,
    /// All MemberClusters on the hub.
    pub clusters: Cache<MemberCluster>,
    /// Credentials of member clusters.
    pub secrets: Cache<Secret>,
    /// The objects in the members' namespaces.
    pub pull: PullCaches,
    /// Overrides and their snapshots.
    pub overrides: Overrides,
    /// Update runs and their approval requests.
    pub runs: Runs,
    /// Evictions and disruption budgets.
    pub evictions: Evictions,
    /// Add-on repositories, their charts, and Addons.
    pub addons: AddonCaches,
    /// Placement classes, metric checks and update strategies.
    pub(crate) classes: ClassCaches,
    /// The bindings whose status this process has checked on their clusters.
    pub(crate) confirmed: ConfirmedStatuses,
    /// Whether the API server was restored while this process ran.
    pub(crate) restores: RestoreDetector,
    /// The statuses of bindings that wait for their agents.
    pub(crate) awaited: UnwrittenStatuses,
    /// The last decision of each placement.
    pub(crate) decisions: DecisionStore,
    /// Cached lookups in the snapshots of each placement.
    pub(crate) history: ObjectHistory,
    /// The images that delivery has sent.
    pub(crate) image_sets: ImageSets,
    /// The objects to reconcile.
    pub queues: Queues,
    /// Which change triggers which reconcile.
    pub triggers: Triggers,
    /// Reports changes as metrics, events and log lines.
    pub observer: Observer,
}

impl Placements for World {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        self.placements.get(key)
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        let addon = self.addons.addons.get(&ObjectKey::cluster(addon))?;
        Some(crate::caches::addons::addon_placement_name(&addon))
    }
}

impl World {
    /// Starts the watches. Wait until `caches` are in sync before deciding anything.
    #[must_use]
    pub fn start(client: &Client, caches: &CacheSet, queues: Queues, observer: Observer) -> Self {
        let all = watcher::Config::default;
        let triggers = &Triggers::new(queues.clone(), observer.clone());
        let addons = AddonCaches::start(client, caches, &queues, triggers);
        let bindings = ScopedCache::start_both_scopes(client, caches, |api| {
            let options = CacheOptions {
                indexes: binding_indexes(),
                trim: Some(shrink_binding),
                on_change: triggers.binding(addons.clone()),
            };
            let similar = Similar::ByLabel(labels::PARENT_PLACEMENT);
            Cache::start_packed("bindings", api, all(), options, similar)
        });
        let restores = RestoreDetector::default();
        let placements = ScopedCache::start_both_scopes(client, caches, |api| {
            let options = CacheOptions {
                trim: Some(shrink_placement),
                on_change: restores
                    .wrap_handler(triggers.placement(bindings.clone(), addons.clone())),
                indexes: placement_indexes(),
            };
            Cache::start("placements", api, all(), options)
        });
        let copies = indexed_options(triggers.status_copy(), BY_NAME, |copy| {
            vec![copy.name_any()]
        });
        let clusters = triggers.cluster(placements.clone(), bindings.clone());
        let clusters = indexed_options(
            addons.with_variant_trigger(&queues, clusters),
            BY_LEFT_DATA,
            |cluster| {
                LeftData::on(cluster)
                    .iter()
                    .map(|it| it.placement.clone())
                    .collect()
            },
        );
        let overrides = Overrides::start(client, caches, triggers, &bindings);
        let runs = Runs::start(client, caches, triggers, &bindings);
        Self {
            overrides,
            classes: ClassCaches::new(
                client,
                triggers.class_handlers(&placements, &bindings, &runs),
            ),
            runs,
            evictions: Evictions::start(client, caches, triggers),
            addons,
            policies: ScopedCache::start("policies", client, caches, || CacheOptions {
                indexes: vec![placement_index()],
                on_change: triggers.policy(),
                ..Default::default()
            }),
            snapshots: ScopedCache::start("snapshots", client, caches, || CacheOptions {
                indexes: vec![placement_index()],
                trim: Some(shrink_snapshot),
                on_change: triggers.snapshot(),
            }),
            secrets: caches.start(
                "credentials",
                Api::namespaced(client.clone(), names::HUB_NAMESPACE),
                all().labels(keys::CLUSTER),
                unindexed_options(triggers.credentials()),
            ),
            copies: caches.add(
                "status copies",
                Cache::start("status copies", Api::all(client.clone()), all(), copies),
            ),
            placements,
            clusters: caches.start("member clusters", Api::all(client.clone()), all(), clusters),
            pull: PullCaches::start(
                client,
                caches,
                triggers,
                triggers.work_handler(bindings.clone()),
            ),
            bindings,
            confirmed: ConfirmedStatuses::default(),
            restores,
            awaited: UnwrittenStatuses::default(),
            decisions: DecisionStore::default(),
            history: ObjectHistory::default(),
            image_sets: ImageSets::default(),
            triggers: triggers.clone(),
            queues,
            observer,
        }
    }

    /// Bindings of a placement, by name. Those that wait for their agents have a status that is not written.
    #[must_use]
    pub(crate) fn bindings_of(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        let mut bindings = self.bindings.under(BY_PLACEMENT, placement);
        self.awaited.overlay_statuses(&mut bindings);
        bindings
    }

    /// The cached MemberCluster with this name.
    pub(crate) fn cluster(&self, name: &str) -> Option<Arc<MemberCluster>> {
        self.clusters.get(&ObjectKey::cluster(name))
    }

    /// Bindings of a placement for one cluster. This does not search through those of the whole fleet.
    #[must_use]
    pub(crate) fn bindings_to(&self, placement: &ObjectKey, cluster: &str) -> Vec<Arc<Binding>> {
        self.bindings
            .by_index(BY_TARGET, &target_index_key(placement, cluster))
    }

    /// The snapshot groups of a placement.
    #[must_use]
    pub(crate) fn groups_of(&self, placement: &ObjectKey) -> Groups {
        Groups::of(&self.snapshots.under(BY_PLACEMENT, placement))
    }

    /// An object of a placement that can't be read, perhaps because a later version of the hub has written it. While
    /// there is one, a missing object proves nothing, and nothing may be decided.
    #[must_use]
    pub fn unreadable(&self, placement: &ObjectKey) -> Option<String> {
        let owned = [
            self.bindings.unreadable(),
            self.snapshots.unreadable(),
            self.policies.unreadable(),
        ];
        let mut owned = owned.into_iter().flatten().filter(|object| {
            let parent = object.metadata.labels.as_ref();
            let parent = parent.and_then(|labels| labels.get(labels::PARENT_PLACEMENT));
            parent == Some(&placement.name) && object.key.namespace == placement.namespace
        });
        let serves = |cluster: &Unreadable| {
            let bindings = self.bindings_to(placement, &cluster.key.name);
            !bindings.is_empty()
        };
        let named = |snapshot: &Unreadable| {
            let named = self
                .bindings
                .by_index(BY_OVERRIDE, &snapshot.key.to_string());
            let mut parents = named.iter().filter_map(|binding| placement_of(&**binding));
            parents.any(|parent| parent == *placement)
        };
        let overrides = || self.overrides.unreadable().into_iter().find(named);
        let cluster = || self.clusters.unreadable().into_iter().find(serves);
        let object = owned.next().or_else(overrides).or_else(cluster)?;
        Some(format!(
            "{object}; correct it, or install the hub version that wrote it"
        ))
    }
}

/// Frees spare capacity. A decoded list has room for up to twice its length, which adds up with one entry per cluster.
fn shrink_placement(placement: &mut Placement) {
    let Some(status) = &mut placement.status else {
        return;
    };
    for cluster in status.placement_statuses.iter_mut().flatten() {
        cluster.conditions.iter_mut().for_each(Vec::shrink_to_fit);
    }
    status
        .placement_statuses
        .iter_mut()
        .for_each(Vec::shrink_to_fit);
}

/// Frees spare capacity, like [`shrink_placement`].
fn shrink_binding(binding: &mut Binding) {
    if let Some(status) = &mut binding.status {
        status.conditions.iter_mut().for_each(Vec::shrink_to_fit);
    }
}

/// Removes the source UIDs from a cached snapshot. Delivery reads them together with the snapshot's content.
fn shrink_snapshot(snapshot: &mut SnapshotMeta) {
    if let Some(annotations) = &mut snapshot.metadata.annotations {
        annotations.remove(keys::SOURCE_UIDS);
    }
}

fn placement_index<K: kube::Resource>() -> Index<K> {
    Index {
        name: BY_PLACEMENT,
        values: |object| {
            let parent = placement_of(object);
            parent.iter().map(ObjectKey::to_string).collect()
        },
    }
}

fn placement_indexes() -> Vec<Index<Placement>> {
    vec![
        Index {
            name: BY_CLASS,
            values: |object| class_of(object).into_iter().map(str::to_owned).collect(),
        },
        Index {
            name: BY_OVERRIDE,
            values: |object| {
                let kept = Ledger::kept_overrides(object);
                kept.iter().map(ObjectKey::to_string).collect()
            },
        },
    ]
}

fn binding_indexes() -> Vec<Index<Binding>> {
    vec![
        placement_index(),
        Index {
            name: BY_CLUSTER,
            values: |object| vec![object.spec.target_cluster.clone()],
        },
        target_index(),
        Index {
            name: BY_OVERRIDE,
            values: |object| {
                let named = named_by(&object.spec);
                named.iter().map(ObjectKey::to_string).collect()
            },
        },
        Index {
            name: BY_WORKING_SNAPSHOT,
            values: |object| {
                // An app may serve although it has never been available.
                let name = last_available_snapshot(object)
                    .unwrap_or_else(|| object.spec.resource_snapshot_name.clone());
                let namespace = object.namespace().unwrap_or_default();
                vec![ObjectKey::namespaced(namespace, name).to_string()]
            },
        },
    ]
}

fn target_index() -> Index<Binding> {
    Index {
        name: BY_TARGET,
        values: |object| {
            let parent = placement_of(object);
            let text = |parent: &ObjectKey| target_index_key(parent, &object.spec.target_cluster);
            parent.iter().map(text).collect()
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binding_is_found_by_placement_and_cluster() {
        let index = target_index();
        let mut binding = Binding::new("b", Default::default());
        let label = (labels::PARENT_PLACEMENT.to_owned(), "a".to_owned());
        binding.labels_mut().extend([label]);
        binding.spec.target_cluster = "east".to_owned();
        let values = (index.values)(&binding);
        assert_eq!(values, [target_index_key(&ObjectKey::cluster("a"), "east")]);
        assert_ne!(values, [target_index_key(&ObjectKey::cluster("a"), "west")]);
        binding.metadata.namespace = Some("n".to_owned());
        let values = (index.values)(&binding);
        assert_eq!(
            values,
            [target_index_key(&ObjectKey::namespaced("n", "a"), "east")]
        );
        binding.metadata.labels = None;
        assert!((index.values)(&binding).is_empty());
    }
}

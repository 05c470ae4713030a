//! Overrides: differences between clusters.
//!
//! The hub makes an immutable snapshot of every version of an override (only the [`actor`] writes them). A binding
//! refers to the snapshots that apply on its cluster ([`resolve`]), so a change of an override is rolled out like a
//! change of a resource. `windlass_objects` applies them to manifests.
//!
//! A version takes effect once its snapshot exists. Until then, for placements with strategy RollingUpdate, no
//! cluster is updated on which the version would change something. So no new content is rolled out with an old
//! override after the hub has seen the new one ([`pending`]). Under External nothing is held back, and the external
//! controller must wait for the snapshot.

pub(crate) mod cached;
mod catch_up;
pub(crate) mod interest;
pub(crate) mod newest;
pub(crate) mod pending;
pub(crate) mod resolve;
pub mod without_effect;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use windlass_api::overrides::{
    ClusterResourceOverride, ClusterResourceOverrideSnapshot, ResourceOverride,
    ResourceOverrideSnapshot,
};
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, Change, Index, Unreadable};
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::{named_by, parent_of_named};
use windlass_plan::selection::proposed::{ProposedObjects, VERSION};

use self::interest::{OverrideSubscriptions, subject_index_options};
use self::newest::CurrentOverrideSnapshot;
use self::pending::StoreFailures;
use super::scoped::ScopedCache;
use crate::caches::overrides::cached::CachedOverrideKind;

/// Index of override snapshots: the key of their override.
pub(crate) const BY_PARENT: &str = "parent";

/// Provides the change handlers for overrides and their snapshots.
pub trait Triggers {
    /// Handles changes of overrides.
    fn overrides<K: CachedOverrideKind>(
        &self,
        asking: &OverrideSubscriptions,
        snapshots: &Cache<K::Snapshot>,
    ) -> OnChange<K>;
    /// Handles changes of override snapshots.
    fn override_snapshot<K: CachedOverrideKind>(
        &self,
        asking: &OverrideSubscriptions,
        bindings: &ScopedCache<Binding>,
    ) -> OnChange<K::Snapshot>;
}

/// Overrides and their snapshots. Clones share the caches.
#[derive(Clone)]
pub struct Overrides {
    of_cluster: Cache<ClusterResourceOverride>,
    of_namespace: Cache<ResourceOverride>,
    cluster_snapshots: Cache<ClusterResourceOverrideSnapshot>,
    snapshots: Cache<ResourceOverrideSnapshot>,
    pub(crate) asking: OverrideSubscriptions,
    store_failures: StoreFailures,
}

impl Overrides {
    /// Snapshots of overrides that exist but can't be read.
    #[must_use]
    pub fn unreadable(&self) -> Vec<Unreadable> {
        let mut all = self.cluster_snapshots.unreadable();
        all.extend(self.snapshots.unreadable());
        all
    }

    /// Starts the watches. A change wakes the placements that it may affect.
    #[must_use]
    pub fn start(
        client: &Client,
        caches: &CacheSet,
        triggers: &impl Triggers,
        bindings: &ScopedCache<Binding>,
    ) -> Self {
        Self::with_triggers(Some((client, caches)), triggers, bindings)
    }

    /// Caches whose changes wake placements. Without a client, only the caller fills them.
    fn with_triggers(
        client: Option<(&Client, &CacheSet)>,
        triggers: &impl Triggers,
        bindings: &ScopedCache<Binding>,
    ) -> Self {
        let asking = OverrideSubscriptions::default();
        let of_cluster = CacheOptions {
            on_change: triggers.override_snapshot::<ClusterResourceOverride>(&asking, bindings),
            ..parent_index_options()
        };
        let of_namespace = CacheOptions {
            on_change: triggers.override_snapshot::<ResourceOverride>(&asking, bindings),
            ..parent_index_options()
        };
        let cluster_snapshots = new_cache("cluster override snapshots", client, of_cluster);
        let snapshots = new_cache("override snapshots", client, of_namespace);
        let of_cluster = CacheOptions {
            on_change: triggers.overrides(&asking, &cluster_snapshots),
            ..subject_index_options()
        };
        let of_namespace = CacheOptions {
            on_change: triggers.overrides(&asking, &snapshots),
            ..subject_index_options()
        };
        Self {
            of_cluster: new_cache("cluster overrides", client, of_cluster),
            of_namespace: new_cache("overrides", client, of_namespace),
            cluster_snapshots,
            snapshots,
            asking,
            store_failures: StoreFailures::default(),
        }
    }

    /// Starts the watches for a caller that only reads.
    #[must_use]
    pub fn read_only(client: &Client, caches: &CacheSet) -> Self {
        let client = Some((client, caches));
        Self {
            of_cluster: new_cache("overrides", client, subject_index_options()),
            of_namespace: new_cache("overrides", client, subject_index_options()),
            cluster_snapshots: new_cache("overrides", client, parent_index_options()),
            snapshots: new_cache("overrides", client, parent_index_options()),
            asking: OverrideSubscriptions::default(),
            store_failures: StoreFailures::default(),
        }
    }

    /// As [`Self::read_only`], for the ResourceOverrides of one namespace.
    pub fn read_only_in_namespace(client: &Client, caches: &CacheSet, namespace: &str) -> Self {
        let config = watcher::Config::default;
        let api = Api::namespaced(client.clone(), namespace);
        let overrides = Cache::start("overrides", api, config(), subject_index_options());
        let api = Api::namespaced(client.clone(), namespace);
        let snapshots = Cache::start("overrides", api, config(), parent_index_options());
        Self {
            of_cluster: new_cache("overrides", None, subject_index_options()),
            of_namespace: caches.add(&ResourceOverride::plural(&()), overrides),
            cluster_snapshots: new_cache("overrides", None, parent_index_options()),
            snapshots: caches.add(&ResourceOverrideSnapshot::plural(&()), snapshots),
            asking: OverrideSubscriptions::default(),
            store_failures: StoreFailures::default(),
        }
    }

    /// Adds the overrides that a preview treats as applied, with their snapshots. The watches must have ended.
    pub fn put_proposed(&self, proposed: &ProposedObjects) {
        self.put_proposed_of_kind::<ClusterResourceOverride>(proposed);
        self.put_proposed_of_kind::<ResourceOverride>(proposed);
    }

    fn put_proposed_of_kind<K: CachedOverrideKind>(&self, proposed: &ProposedObjects) {
        let (overrides, snapshots) = K::caches(self);
        for object in proposed.objects_of_kind(&K::group(&()), &K::kind(&())) {
            let Ok(one) = serde_json::to_value(object).and_then(serde_json::from_value::<K>) else {
                continue;
            };
            if let CurrentOverrideSnapshot::Due(mut snapshot) =
                newest::find_or_build_snapshot(&one, snapshots)
            {
                snapshot.meta_mut().resource_version = Some(VERSION.to_owned());
                snapshot.meta_mut().uid = Some(VERSION.to_owned());
                snapshots.observe(snapshot);
            }
            overrides.observe(one);
        }
    }

    /// Waits until the API server rejects the initial list of one of the caches.
    pub async fn wait_for_list_rejection(&self) -> ApiError {
        tokio::select! {
            biased;
            error = wait_for_list_rejection(&self.of_cluster) => error,
            error = wait_for_list_rejection(&self.of_namespace) => error,
            error = wait_for_list_rejection(&self.cluster_snapshots) => error,
            error = wait_for_list_rejection(&self.snapshots) => error,
        }
    }

    /// Caches that only a test fills. A change wakes the placements that it affects.
    #[cfg(test)]
    fn detached(triggers: &impl Triggers, bindings: &ScopedCache<Binding>) -> Self {
        Self::with_triggers(None, triggers, bindings)
    }

    /// The snapshot with that key. Without a namespace, it belongs to a ClusterResourceOverride.
    #[must_use]
    pub fn version(&self, key: &ObjectKey) -> Option<Version> {
        if key.namespace.is_empty() {
            self.cluster_snapshots.get(key).map(Version::Cluster)
        } else {
            self.snapshots.get(key).map(Version::Namespaced)
        }
    }
}

/// The overrides whose snapshots a binding no longer refers to. This may have been the last use of a snapshot.
pub(crate) fn dropped(change: &Change<Binding>) -> BTreeSet<ObjectKey> {
    let names = |binding: &Option<Arc<Binding>>| -> BTreeSet<ObjectKey> {
        let spec = binding.as_ref().map(|binding| &binding.spec);
        spec.map(named_by).into_iter().flatten().collect()
    };
    let (old, new) = (names(&change.old), names(&change.new));
    old.difference(&new).filter_map(parent_of_named).collect()
}

pub(crate) fn parent_of<K: kube::Resource>(snapshot: &K) -> Option<ObjectKey> {
    let name = snapshot.labels().get(labels::PARENT_OVERRIDE)?;
    let namespace = snapshot.meta().namespace.as_deref().unwrap_or_default();
    Some(ObjectKey::namespaced(namespace, name))
}

fn new_cache<K>(
    name: &'static str,
    client: Option<(&Client, &CacheSet)>,
    options: CacheOptions<K>,
) -> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    match client {
        Some((client, caches)) => {
            let api = Api::all(client.clone());
            let cache = Cache::start(name, api, watcher::Config::default(), options);
            caches.add(&K::plural(&()), cache)
        }
        None => Cache::detached(name, options),
    }
}

async fn wait_for_list_rejection<K>(cache: &Cache<K>) -> ApiError
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    loop {
        cache.wait_failing(true).await;
        match cache.failure() {
            Some(error @ ApiError::Rejected(_)) if !cache.is_synced() => return error,
            _ => cache.wait_failing(false).await,
        }
    }
}

fn parent_index_options<K: Resource + 'static>() -> CacheOptions<K> {
    CacheOptions {
        indexes: vec![Index {
            name: BY_PARENT,
            values: |object| parent_of(object).iter().map(ObjectKey::to_string).collect(),
        }],
        ..Default::default()
    }
}

//! Watches a cluster's claims and volumes, so that a placement's status knows them without a request. A watch exists
//! only while a Work has objects that may own one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use serde_json::json;
use windlass_cluster::{Cache, CacheOptions, Change};
use windlass_objects::volumes::{CLAIM, VOLUME, VolumeOrClaim};

use crate::watch::placed::{AT_ONCE, Wake, catch_up};

/// Where the claims of a Work can be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct VolumeWatchScope {
    pub namespaces: BTreeSet<String>,
    /// The Work has cluster-scoped objects that may own volumes, and claims in any namespace.
    pub is_everywhere: bool,
}

type VolumeWatchScopes = Arc<Mutex<BTreeMap<String, VolumeWatchScope>>>;

pub(crate) struct VolumeWatches {
    client: Client,
    wake: Wake,
    interests: VolumeWatchScopes,
    /// The watches by kind.
    caches: Mutex<BTreeMap<&'static str, Cache<DynamicObject>>>,
}

impl VolumeWatches {
    pub(crate) fn new(client: Client, wake: Wake) -> Self {
        Self {
            client,
            wake,
            interests: VolumeWatchScopes::default(),
            caches: Mutex::default(),
        }
    }

    /// Returns the claims and volumes that may belong to a Work, and wakes it when they change. None if the claims are
    /// unknown. Volumes that the hub may not list are left out.
    pub(crate) async fn watch_volumes(
        &self,
        work: &str,
        interest: VolumeWatchScope,
    ) -> Option<Vec<VolumeOrClaim>> {
        if interest == VolumeWatchScope::default() {
            self.forget_work(work);
            return Some(Vec::new());
        }
        self.interests
            .lock()
            .insert(work.to_owned(), interest.clone());
        let claims = self.synced_cache(CLAIM).await?;
        let (claims, volumes) = match interest.is_everywhere {
            true => (claims.list(), self.synced_cache(VOLUME).await),
            false => {
                let namespaces = interest.namespaces.iter();
                (
                    namespaces.flat_map(|it| claims.in_namespace(it)).collect(),
                    None,
                )
            }
        };
        let volumes = volumes.map(|cache| cache.list()).unwrap_or_default();
        let claims = claims.iter().filter_map(|it| VolumeOrClaim::of(CLAIM, it));
        let volumes = volumes
            .iter()
            .filter_map(|it| VolumeOrClaim::of(VOLUME, it));
        Some(claims.chain(volumes).collect())
    }

    /// Forgets a Work, and ends the watches with the last one.
    pub(crate) fn forget_work(&self, work: &str) {
        let mut interests = self.interests.lock();
        if interests.remove(work).is_some() && interests.is_empty() {
            let caches = std::mem::take(&mut *self.caches.lock());
            drop(interests);
            caches.values().for_each(Cache::stop);
        }
    }

    pub(crate) fn stop(&self) {
        self.caches.lock().values().for_each(Cache::stop);
    }

    async fn synced_cache(&self, kind: &'static str) -> Option<Cache<DynamicObject>> {
        let cache = {
            let mut caches = self.caches.lock();
            caches
                .entry(kind)
                .or_insert_with(|| self.start(kind))
                .clone()
        };
        // The objects of a late list wake their Works.
        catch_up(&cache).await;
        cache.is_synced().then_some(cache)
    }

    fn start(&self, kind: &'static str) -> Cache<DynamicObject> {
        let (interests, wake) = (Arc::clone(&self.interests), Arc::clone(&self.wake));
        let on_change = move |change: &Change<DynamicObject>| {
            let read = |it: &Option<Arc<DynamicObject>>| VolumeOrClaim::of(kind, it.as_deref()?);
            if read(&change.old) == read(&change.new) {
                return;
            }
            for (work, interest) in &*interests.lock() {
                if interest.is_everywhere || interest.namespaces.contains(&change.key.namespace) {
                    wake(work, AT_ONCE);
                }
            }
        };
        let options = CacheOptions {
            trim: Some(trim as fn(&mut DynamicObject)),
            on_change: Arc::new(on_change),
            ..CacheOptions::default()
        };
        let api = Api::all_with(self.client.clone(), &core_kind(kind));
        Cache::start("claims", api, watcher::Config::default(), options)
    }
}

/// A kind of the core group.
pub(crate) fn core_kind(kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", kind))
}

/// Keeps only what [`VolumeOrClaim::of`] reads.
fn trim(object: &mut DynamicObject) {
    let (metadata, data) = (&mut object.metadata, &object.data);
    (metadata.labels, metadata.annotations, metadata.finalizers) = (None, None, None);
    object.data = json!({
        "spec": {"volumeName": data["spec"]["volumeName"]},
        "status": {"phase": data["status"]["phase"]},
    });
}

//! Watches a cluster's HorizontalPodAutoscalers while a Work has divided workloads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use serde_json::json;
use windlass_cluster::{Cache, CacheOptions, Change};
use windlass_objects::manifest::ManifestId;
use windlass_objects::replicas::target_of;

use crate::watch::placed::{AT_ONCE, Wake, catch_up};

#[derive(Default)]
struct AutoscalerWatchState {
    /// The divided workloads of each Work.
    workloads: BTreeMap<String, BTreeSet<ManifestId>>,
    cache: Option<Cache<DynamicObject>>,
}

pub(crate) struct AutoscalerWatch {
    client: Client,
    wake: Wake,
    state: Arc<Mutex<AutoscalerWatchState>>,
}

pub(crate) fn kind() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk(
        "autoscaling",
        "v1",
        "HorizontalPodAutoscaler",
    ))
}

fn scale_target(autoscaler: &DynamicObject) -> Option<ManifestId> {
    target_of(autoscaler.metadata.namespace.as_deref(), &autoscaler.data)
}

impl AutoscalerWatch {
    pub(crate) fn new(client: Client, wake: Wake) -> Self {
        let state = Arc::default();
        Self {
            client,
            wake,
            state,
        }
    }

    /// Returns the targets of the autoscalers near these workloads, and wakes their Work when that changes. None if
    /// they are unknown.
    pub(crate) async fn watch_targets(
        &self,
        work: &str,
        workloads: &BTreeSet<ManifestId>,
    ) -> Option<BTreeSet<ManifestId>> {
        if workloads.is_empty() {
            self.forget_work(work);
            return None;
        }
        let cache = {
            let mut state = self.state.lock();
            state.workloads.insert(work.to_owned(), workloads.clone());
            state.cache.get_or_insert_with(|| self.start()).clone()
        };
        catch_up(&cache).await;
        let namespaces =
            BTreeSet::from_iter(workloads.iter().filter_map(|it| it.namespace.as_deref()));
        let near = namespaces.into_iter().flat_map(|it| cache.in_namespace(it));
        cache
            .is_synced()
            .then(|| near.filter_map(|it| scale_target(&it)).collect())
    }

    /// Forgets a Work, and ends the watch with the last one.
    pub(crate) fn forget_work(&self, work: &str) {
        let mut state = self.state.lock();
        state.workloads.remove(work);
        let is_unused = state.workloads.is_empty();
        let cache = state.cache.take_if(|_| is_unused);
        drop(state);
        cache.iter().for_each(Cache::stop);
    }

    pub(crate) fn stop(&self) {
        let cache = self.state.lock().cache.clone();
        cache.iter().for_each(Cache::stop);
    }

    fn start(&self) -> Cache<DynamicObject> {
        let (state, wake) = (Arc::downgrade(&self.state), Arc::clone(&self.wake));
        let on_change = move |change: &Change<DynamicObject>| {
            let targets = [&change.old, &change.new].map(|it| scale_target(it.as_deref()?));
            let Some(state) = state.upgrade().filter(|_| targets[0] != targets[1]) else {
                return;
            };
            for (work, workloads) in &state.lock().workloads {
                if targets.iter().flatten().any(|it| workloads.contains(it)) {
                    wake(work, AT_ONCE);
                }
            }
        };
        let options = CacheOptions {
            trim: Some(trim as fn(&mut DynamicObject)),
            on_change: Arc::new(on_change),
            ..CacheOptions::default()
        };
        let api = Api::all_with(self.client.clone(), &kind());
        Cache::start("autoscalers", api, watcher::Config::default(), options)
    }
}

fn trim(object: &mut DynamicObject) {
    (object.metadata.labels, object.metadata.annotations) = (None, None);
    object.data = json!({"spec": {"scaleTargetRef": object.data["spec"]["scaleTargetRef"]}});
}

//! Watches on the endpoints of the Services that new webhooks wait for ([`crate::rules::webhooks`]), or that a version
//! may have cut off. Each covers one Service, and exists only during the wait.

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::core::{ApiResource, DynamicObject};
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change};
use windlass_objects::services::PodQuery;

use crate::rules::webhooks::{WebhookBackend, has_ready_endpoint, is_ready_pod};
use crate::watch::placed::{AT_ONCE, Wake, wait_for_initial_list};

/// The objects that can show whether a Service has a ready endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum EndpointSource {
    Slices,
    Pods,
}

impl EndpointSource {
    fn is_ready(self, object: &DynamicObject) -> bool {
        match self {
            Self::Slices => has_ready_endpoint(object),
            Self::Pods => is_ready_pod(object),
        }
    }
}

/// What a source shows of a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndpointReadiness {
    Ready,
    NotReady,
    /// There is no such object, or the cluster refuses to list them.
    Nothing,
    /// The watch does not work at the moment.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct EndpointQuery {
    source: EndpointSource,
    namespace: String,
    labels: String,
}

impl EndpointQuery {
    fn of(source: EndpointSource, backend: &WebhookBackend) -> Self {
        let pairs = backend.selector.iter();
        let pairs: Vec<_> = pairs.map(|(key, value)| format!("{key}={value}")).collect();
        Self {
            source,
            namespace: backend.service.namespace.clone().unwrap_or_default(),
            labels: match source {
                EndpointSource::Slices => {
                    format!("kubernetes.io/service-name={}", backend.service.name)
                }
                EndpointSource::Pods => pairs.join(","),
            },
        }
    }
}

enum EndpointWatch {
    Running(Cache<DynamicObject>),
    /// The cluster has refused the list. The watch has ended, so that it does not retry.
    Refused,
}

impl Drop for EndpointWatch {
    fn drop(&mut self) {
        if let Self::Running(cache) = self {
            cache.stop();
        }
    }
}

pub(crate) struct EndpointWatches {
    client: Client,
    wake: Wake,
    by_work: Mutex<HashMap<String, HashMap<EndpointQuery, EndpointWatch>>>,
}

impl EndpointWatches {
    pub(crate) fn new(client: Client, wake: Wake) -> Self {
        Self {
            client,
            wake,
            by_work: Mutex::default(),
        }
    }

    /// What a source shows now. Until [`Self::retain_watches`] ends the watch, a ready endpoint wakes the Work.
    pub(crate) async fn watch_readiness(
        &self,
        work: &str,
        source: EndpointSource,
        backend: &WebhookBackend,
    ) -> EndpointReadiness {
        let query = EndpointQuery::of(source, backend);
        let Some(cache) = self.get_or_start_watch(work, &query) else {
            return EndpointReadiness::Nothing;
        };
        wait_for_initial_list(&cache).await;
        let (failure, objects) = (cache.failure(), cache.list());
        match failure {
            _ if objects.iter().any(|object| source.is_ready(object)) => EndpointReadiness::Ready,
            // The hub always needs the right to read Pods, so that refusal is expected to end.
            Some(ApiError::Rejected(_) | ApiError::NotFound(_))
                if source == EndpointSource::Slices =>
            {
                if let Some(watches) = self.by_work.lock().get_mut(work) {
                    watches.insert(query, EndpointWatch::Refused);
                }
                EndpointReadiness::Nothing
            }
            Some(_) => EndpointReadiness::Unknown,
            None if !cache.is_synced() => EndpointReadiness::Unknown,
            None if objects.is_empty() => EndpointReadiness::Nothing,
            None => EndpointReadiness::NotReady,
        }
    }

    /// The Pods that match any query; none if a watch does not work. Ends the Work's other watches.
    pub(crate) async fn watch_pods(
        &self,
        work: &str,
        queries: &[PodQuery],
    ) -> Option<Vec<Arc<DynamicObject>>> {
        let queries = Vec::from_iter(queries.iter().map(|it| EndpointQuery {
            source: EndpointSource::Pods,
            namespace: it.namespace.clone(),
            labels: it.labels.clone(),
        }));
        if let Some(watches) = self.by_work.lock().get_mut(work) {
            watches.retain(|query, _| queries.contains(query));
        }
        let caches = Vec::from_iter(
            queries
                .iter()
                .filter_map(|it| self.get_or_start_watch(work, it)),
        );
        join_all(caches.iter().map(wait_for_initial_list)).await;
        let is_current = caches
            .iter()
            .all(|it| it.is_synced() && it.failure().is_none());
        is_current.then(|| caches.iter().flat_map(Cache::list).collect())
    }

    /// Ends the watches of a Work, except those for some Services.
    pub(crate) fn retain_watches(&self, work: &str, awaited: &[&WebhookBackend]) {
        let mut by_work = self.by_work.lock();
        let Some(watches) = by_work.get_mut(work) else {
            return;
        };
        watches.retain(|query, _| {
            let mut queries = awaited.iter().map(|it| EndpointQuery::of(query.source, it));
            queries.any(|needed| needed == *query)
        });
        if watches.is_empty() {
            by_work.remove(work);
        }
    }

    /// Ends all watches.
    pub(crate) fn stop(&self) {
        self.by_work.lock().clear();
    }

    fn get_or_start_watch(
        &self,
        work: &str,
        query: &EndpointQuery,
    ) -> Option<Cache<DynamicObject>> {
        let mut by_work = self.by_work.lock();
        let watches = by_work.entry(work.to_owned()).or_default();
        let start = || EndpointWatch::Running(self.start(work, query));
        match watches.entry(query.clone()).or_insert_with(start) {
            EndpointWatch::Running(cache) => Some(cache.clone()),
            EndpointWatch::Refused => None,
        }
    }

    fn start(&self, work: &str, query: &EndpointQuery) -> Cache<DynamicObject> {
        let (source, work, wake) = (query.source, work.to_owned(), Arc::clone(&self.wake));
        let on_change = move |change: &Change<DynamicObject>| {
            // Without the last slice, another source decides.
            if change.new.as_ref().is_none_or(|new| source.is_ready(new)) {
                wake(&work, AT_ONCE);
            }
        };
        let options = CacheOptions {
            on_change: Arc::new(on_change),
            ..Default::default()
        };
        let resource = match source {
            EndpointSource::Slices => ApiResource::erase::<EndpointSlice>(&()),
            EndpointSource::Pods => ApiResource::erase::<Pod>(&()),
        };
        let api = Api::namespaced_with(self.client.clone(), &query.namespace, &resource);
        let labelled = watcher::Config::default().labels(&query.labels);
        Cache::start("endpoints", api, labelled, options)
    }
}

//! The watches from which a cluster's properties come.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::watcher;
use kube::{Api, Client};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use windlass_api::names::{HUB_NAMESPACE, PROPERTIES};
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, clock};

use super::custom::Custom;
use super::hosting::{HostingState, MOST_NAMESPACES, ObservedNamespaces};
use super::usage::Usage;
use super::workload::{self, NamespaceName, NodeResources, PodSummary};

/// Objects per page of a list. A page is in memory as a whole, with all the fields that decoding skips.
const PAGE: u32 = 200;
/// The first and the longest pause after the cluster has forbidden the watch of the ConfigMap.
const FORBIDDEN: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(3600));
/// How often the cause of a failing watch is checked. This sends no request.
const RECHECK: Duration = Duration::from_secs(5);
/// How long a report waits for the first list of namespaces.
const FIRST_LIST: Duration = Duration::from_secs(1);

type PropertiesChangedFn = Arc<dyn Fn() + Send + Sync>;

/// Watches the Nodes, Pods and custom properties of a cluster.
pub struct Collector {
    nodes: Cache<NodeResources>,
    pods: Cache<PodSummary>,
    custom: Arc<Mutex<Cache<ConfigMap>>>,
    pauses: JoinHandle<()>,
    namespaces: OnceLock<Cache<NamespaceName>>,
    client: Client,
    changed: PropertiesChangedFn,
}

impl Collector {
    /// Starts the watches. `changed` is called for changes of the nodes' resources and of the custom properties, but
    /// not for Pods, which change too often.
    #[must_use]
    pub(crate) fn start(
        client: &Client,
        changed: PropertiesChangedFn,
        on_change: OnChange<PodSummary>,
    ) -> Self {
        let notify = Arc::clone(&changed);
        let nodes = CacheOptions {
            trim: Some(NodeResources::trim),
            on_change: Arc::new(move |change: &Change<NodeResources>| {
                let states = change.old.as_deref().zip(change.new.as_deref());
                if !states.is_some_and(|(old, new)| old.has_same_resources(new)) {
                    notify();
                }
            }),
            ..CacheOptions::default()
        };
        let pods = CacheOptions {
            trim: Some(PodSummary::trim),
            on_change,
            ..CacheOptions::default()
        };
        let all = || watcher::Config::default().page_size(PAGE);
        let running = all().fields("spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed");
        let custom = Arc::new(Mutex::new(watch_custom_properties(client, &changed)));
        let pauses =
            pause_while_forbidden(Arc::clone(&custom), client.clone(), Arc::clone(&changed));
        Self {
            nodes: Cache::start("nodes", Api::all(client.clone()), all(), nodes),
            pods: Cache::start("pods", Api::all(client.clone()), running, pods),
            pauses: clock::spawn("custom properties", pauses),
            custom,
            namespaces: OnceLock::new(),
            client: client.clone(),
            changed,
        }
    }

    pub(crate) fn pods(&self) -> Cache<PodSummary> {
        self.pods.clone()
    }

    /// Also watches the namespaces from now on. The first call waits a moment for their list, which saves the report
    /// that it is pending.
    pub async fn watch_namespaces(&self) {
        if self.namespaces.get().is_some() {
            return;
        }
        let cache = self.namespaces.get_or_init(|| {
            let changed = Arc::clone(&self.changed);
            let options = CacheOptions {
                trim: Some(NamespaceName::trim),
                on_change: Arc::new(move |change: &Change<NamespaceName>| {
                    let [old, new] =
                        [&change.old, &change.new].map(|it| it.as_deref()?.name_if_active());
                    if old != new {
                        changed();
                    }
                }),
                ..CacheOptions::default()
            };
            let all = watcher::Config::default().page_size(PAGE);
            Cache::start("namespaces", Api::all(self.client.clone()), all, options)
        });
        drop(tokio::time::timeout(FIRST_LIST, cache.wait_synced_or_failed()).await);
    }

    /// The state of the nodes, and the namespaces if they are watched.
    #[must_use]
    pub fn hosting_state(&self) -> HostingState {
        let nodes = self.nodes.is_synced().then(|| self.nodes.list());
        let namespaces = match self.namespaces.get() {
            Some(cache) if matches!(cache.failure(), Some(ApiError::Rejected(_))) => {
                ObservedNamespaces::Withheld
            }
            Some(cache) if cache.len() > MOST_NAMESPACES => ObservedNamespaces::Withheld,
            Some(cache) if cache.is_synced() => ObservedNamespaces::Known(
                cache
                    .list()
                    .iter()
                    .filter_map(|it| it.name_if_active().cloned())
                    .collect(),
            ),
            Some(_) => ObservedNamespaces::Pending,
            None => ObservedNamespaces::Unknown,
        };
        HostingState {
            are_nodes_down: nodes.map(|all| !all.is_empty() && all.iter().all(|it| it.is_down())),
            namespaces,
        }
    }

    /// The cluster's resources; none before Nodes and Pods are listed.
    #[must_use]
    pub fn usage(&self) -> Option<Usage> {
        let is_known = self.nodes.is_synced() && self.pods.is_synced();
        is_known.then(|| workload::total_usage(&self.nodes.list(), &self.pods.list()))
    }

    /// Why Nodes or Pods can't be listed, if a user must fix the error.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        let failures = [
            ("nodes", self.nodes.failure()),
            ("pods", self.pods.failure()),
        ];
        failures.into_iter().find_map(|(what, failure)| {
            let failure = failure.filter(|failure| !failure.is_outage())?;
            Some(format!("can't list {what}: {}", failure.message()))
        })
    }

    /// Why the watch of Nodes does not work, if it does not. That is the first sign of an outage.
    #[must_use]
    pub fn failure(&self) -> Option<ApiError> {
        self.nodes.failure()
    }

    /// Waits until [`Self::failure`] has a value, or has none.
    pub async fn wait_failing(&self, is_failing: bool) {
        self.nodes.wait_failing(is_failing).await;
    }

    /// The custom properties; none while they are unknown.
    #[must_use]
    pub fn custom(&self) -> Option<Custom> {
        let (cache, key) = (
            self.custom.lock(),
            ObjectKey::namespaced(HUB_NAMESPACE, PROPERTIES),
        );
        let is_known = cache.is_synced() && !cache.is_unreadable(&key);
        is_known.then(|| Custom::of(cache.get(&key).as_deref()))
    }

    /// Whether the list of the custom properties has arrived or failed.
    #[must_use]
    pub fn is_custom_listed(&self) -> bool {
        let cache = self.custom.lock();
        cache.is_synced() || cache.failure().is_some()
    }

    /// Waits until each first list has arrived or failed.
    pub async fn wait_listed(&self) {
        let custom = self.custom.lock().clone();
        custom.wait_synced_or_failed().await;
        tokio::select! {
            biased;
            ((), ()) = futures::future::join(self.nodes.wait_synced(), self.pods.wait_synced()) => {}
            () = self.nodes.wait_failing(true) => {}
            () = self.pods.wait_failing(true) => {}
        }
    }

    /// Ends the watches.
    pub fn stop(&self) {
        self.pauses.abort();
        self.nodes.stop();
        self.pods.stop();
        self.namespaces.get().into_iter().for_each(Cache::stop);
        self.custom.lock().stop();
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        self.stop();
    }
}

fn watch_custom_properties(client: &Client, changed: &PropertiesChangedFn) -> Cache<ConfigMap> {
    let changed = Arc::clone(changed);
    let options = CacheOptions {
        on_change: Arc::new(move |_| changed()),
        ..CacheOptions::default()
    };
    let only = watcher::Config::default().fields(&format!("metadata.name={PROPERTIES}"));
    let api = Api::namespaced(client.clone(), HUB_NAMESPACE);
    Cache::start("custom properties", api, only, options)
}

/// An account from `join --rights FILE` may lack the right to read the ConfigMap. A cache would keep asking, and fill
/// the cluster's audit log.
async fn pause_while_forbidden(
    slot: Arc<Mutex<Cache<ConfigMap>>>,
    client: Client,
    changed: PropertiesChangedFn,
) {
    let mut refusals = 0;
    loop {
        let cache = slot.lock().clone();
        cache.wait_failing(true).await;
        if !matches!(cache.failure(), Some(ApiError::Rejected(_))) {
            clock::sleep(RECHECK).await;
            continue;
        }
        cache.stop();
        refusals = if cache.is_synced() { 0 } else { refusals + 1 };
        clock::sleep(clock::jitter(
            backoff::delay(FORBIDDEN.0, refusals, FORBIDDEN.1),
            0.2,
        ))
        .await;
        *slot.lock() = watch_custom_properties(&client, &changed);
    }
}

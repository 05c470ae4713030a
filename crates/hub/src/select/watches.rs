//! The watches for selection: one per kind, only of metadata, for as long as a placement uses it.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use kube::core::{ApiResource, GroupVersionKind};
use kube::runtime::watcher;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::clock::Instant;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, clock};
use windlass_plan::selection::chosen::Meta;

use super::{api_service_kind, crd_kind};
use crate::caches::metadata::strip_annotations;

/// When a new watch is checked for the first time. Each further check waits twice as long.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(250);
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// A watch that worked before counts as failing after this many failed checks in a row. A cache reports a failure for
/// two minutes, so a smaller number would also report a short one.
const LASTING: u32 = 5;

/// For this long after the start of a watch, selections wait for its first list.
const FIRST_LIST: Duration = Duration::from_secs(1);

/// Called for every change of an object of a kind.
pub(super) type OnChange = Arc<dyn Fn(&GroupVersionKind, &Change<Meta>) + Send + Sync>;
/// Called when the first list of a kind completes or fails, and when its watch fails or recovers.
pub(super) type OnHealthChange = Arc<dyn Fn(&GroupVersionKind) + Send + Sync>;

/// Whether a watch is reliable.
pub(super) enum WatchReliability {
    /// The watch's first list is complete.
    Synced,
    /// The watch's first list has failed, for this reason.
    Failing(ApiError),
    /// The watch's first list is in progress.
    Waiting,
}

impl WatchReliability {
    pub(super) fn of(cache: &Cache<Meta>) -> Self {
        // Read the failure before the sync state, because a failure no longer counts once the list is complete.
        let failure = cache.failure();
        match (cache.is_synced(), failure) {
            (true, _) => Self::Synced,
            (false, Some(error)) => Self::Failing(error),
            (false, None) => Self::Waiting,
        }
    }
}

pub(super) struct SelectionWatches {
    client: Client,
    /// The only namespace that is watched, if all placements are ResourcePlacements in it.
    namespace: Option<String>,
    on_change: OnChange,
    on_health_change: OnHealthChange,
    running: Mutex<HashMap<GroupVersionKind, SelectionWatch>>,
}

struct SelectionWatch {
    resource: ApiResource,
    cache: Cache<Meta>,
    started: Instant,
    monitor: JoinHandle<()>,
    /// Whether the watch worked before, but has been failing for a while.
    stale: Arc<AtomicBool>,
    users: BTreeSet<ObjectKey>,
    /// The users that have joined after the start of the watch, and have not selected from it yet.
    late_users: BTreeSet<ObjectKey>,
}

impl SelectionWatches {
    pub(super) fn new(
        client: Client,
        namespace: Option<String>,
        on_change: OnChange,
        on_health_change: OnHealthChange,
    ) -> Self {
        Self {
            client,
            namespace,
            on_change,
            on_health_change,
            running: Mutex::default(),
        }
    }

    /// The client for the hub's API server.
    pub(super) const fn client(&self) -> &Client {
        &self.client
    }

    /// Makes a placement a user of the watch of a kind. Starts the watch if necessary.
    pub(super) fn join(
        &self,
        placement: &ObjectKey,
        kind: &GroupVersionKind,
        resource: &ApiResource,
    ) -> Cache<Meta> {
        let mut running = self.running.lock();
        let mut users = BTreeSet::new();
        // A kind may be recreated with another plural. The old URL then no longer works.
        if running
            .get(kind)
            .is_some_and(|watch| watch.resource.plural != resource.plural)
            && let Some(old) = running.remove(kind)
        {
            users = old.stop();
        }
        let is_running = running.contains_key(kind);
        let watch = running
            .entry(kind.clone())
            .or_insert_with(|| self.start(kind, resource));
        watch.users.append(&mut users);
        if watch.users.insert(placement.clone()) && is_running {
            watch.late_users.insert(placement.clone());
        }
        watch.cache.clone()
    }

    /// Whether a placement has joined the watch of a kind after its start. Only the first call returns true.
    pub(super) fn take_joined_late_flag(
        &self,
        placement: &ObjectKey,
        kind: &GroupVersionKind,
    ) -> bool {
        let mut running = self.running.lock();
        let watch = running.get_mut(kind);
        watch.is_some_and(|watch| watch.late_users.remove(placement))
    }

    /// Waits for the first lists of a placement's new watches, but not long. Without this, each list would wake every
    /// placement after a restart, only to plan without a selection.
    pub(super) async fn await_first_lists(&self, placement: &ObjectKey) {
        let is_new =
            |watch: &&SelectionWatch| !watch.cache.is_synced() && watch.users.contains(placement);
        let first_list = |watch: &SelectionWatch| {
            let (cache, deadline) = (watch.cache.clone(), watch.started + FIRST_LIST);
            async move {
                tokio::select! {
                    biased;
                    () = cache.wait_synced_or_failed() => {}
                    () = clock::sleep_until(deadline) => {}
                }
            }
        };
        let all = join_all(self.running.lock().values().filter(is_new).map(first_list));
        all.await;
    }

    /// An object, if its kind is watched.
    pub(super) fn get(&self, kind: &GroupVersionKind, key: &ObjectKey) -> Option<Arc<Meta>> {
        let cache = self.running.lock().get(kind)?.cache.clone();
        cache.get(key)
    }

    /// The placements that use the watch of a kind.
    pub(super) fn users(&self, kind: &GroupVersionKind) -> BTreeSet<ObjectKey> {
        self.running
            .lock()
            .get(kind)
            .map(|watch| watch.users.clone())
            .unwrap_or_default()
    }

    /// Removes the placements that don't use the watch of a kind.
    pub(super) fn retain_users(
        &self,
        kind: &GroupVersionKind,
        placements: &mut BTreeSet<ObjectKey>,
    ) {
        let running = self.running.lock();
        let watch = running.get(kind);
        placements.retain(|placement| watch.is_some_and(|watch| watch.users.contains(placement)));
    }

    /// Why only the last known objects of a kind are available, if its watch has been failing for a while.
    pub(super) fn staleness_error(&self, kind: &GroupVersionKind) -> Option<ApiError> {
        let running = self.running.lock();
        let watch = running
            .get(kind)
            .filter(|watch| watch.stale.load(Ordering::Relaxed))?;
        watch.cache.failure()
    }

    /// The kinds that a placement watches.
    pub(super) fn used_by(
        &self,
        placement: &ObjectKey,
    ) -> Vec<(GroupVersionKind, ApiResource, Cache<Meta>)> {
        let running = self.running.lock();
        let used = running
            .iter()
            .filter(|(_, watch)| watch.users.contains(placement));
        used.map(|(kind, watch)| (kind.clone(), watch.resource.clone(), watch.cache.clone()))
            .collect()
    }

    /// Removes a placement from all watches except those of some kinds. Watches without users end.
    pub(super) fn leave_all_except(
        &self,
        placement: &ObjectKey,
        kinds: &HashSet<GroupVersionKind>,
    ) {
        let mut running = self.running.lock();
        for (_, watch) in running
            .iter_mut()
            .filter(|(kind, _)| !kinds.contains(*kind))
        {
            watch.users.remove(placement);
            watch.late_users.remove(placement);
        }
        for (_, watch) in running.extract_if(|_, watch| watch.users.is_empty()) {
            watch.stop();
        }
    }

    /// Ends the watch of a kind that the server does not know. Otherwise it would retry at longer and longer
    /// intervals, and notice late that the kind is back. Returns its users, which must select again.
    pub(super) fn stop_watch(&self, kind: &GroupVersionKind) -> BTreeSet<ObjectKey> {
        self.running
            .lock()
            .remove(kind)
            .map(SelectionWatch::stop)
            .unwrap_or_default()
    }

    /// Number of running watches.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.running.lock().len()
    }

    fn start(&self, kind: &GroupVersionKind, resource: &ApiResource) -> SelectionWatch {
        let (of, notify) = (kind.clone(), Arc::clone(&self.on_change));
        let options = CacheOptions {
            trim: Some(strip_annotations),
            on_change: Arc::new(move |change: &Change<Meta>| notify(&of, change)),
            ..CacheOptions::default()
        };
        let config = watcher::Config::default();
        // These are the only cluster-scoped kinds that a ResourcePlacement watches.
        let is_namespaced = ![crd_kind(), api_service_kind()].contains(kind);
        let namespace = self.namespace.as_deref().filter(|_| is_namespaced);
        let cache = Cache::start_metadata(
            "selected",
            &self.client,
            resource,
            namespace,
            config,
            options,
        );
        let (of, notify) = (kind.clone(), Arc::clone(&self.on_health_change));
        let stale = Arc::<AtomicBool>::default();
        let monitor = {
            let (cache, stale) = (cache.clone(), Arc::clone(&stale));
            clock::spawn("selected-news", async move {
                monitor_first_list(&cache, || notify(&of)).await;
                monitor_watch(&cache, &stale, || notify(&of)).await;
            })
        };
        SelectionWatch {
            resource: resource.clone(),
            cache,
            started: clock::monotonic(),
            monitor,
            stale,
            users: BTreeSet::new(),
            late_users: BTreeSet::new(),
        }
    }
}

impl Drop for SelectionWatches {
    fn drop(&mut self) {
        for (_, watch) in self.running.lock().drain() {
            watch.stop();
        }
    }
}

impl SelectionWatch {
    /// Stops the watch and returns its users.
    fn stop(self) -> BTreeSet<ObjectKey> {
        self.cache.stop();
        self.monitor.abort();
        self.users
    }
}

/// Reports once if the first list fails, and when it is complete. A cache does not report its failures, so this
/// checks it until one of the two is known.
async fn monitor_first_list(cache: &Cache<Meta>, notify: impl Fn()) {
    for checks in 0.. {
        let pause = backoff::delay(MIN_CHECK_INTERVAL, checks, MAX_CHECK_INTERVAL);
        tokio::select! {
            biased;
            () = cache.wait_synced() => break,
            () = clock::sleep(pause) => {}
        }
        if cache.failure().is_some() && !cache.is_synced() {
            notify();
            cache.wait_synced().await;
            break;
        }
    }
    notify();
}

/// Reports when a working watch has been failing for a while, and when it works again.
async fn monitor_watch(cache: &Cache<Meta>, stale: &AtomicBool, notify: impl Fn()) {
    let mut failures = 0;
    loop {
        clock::sleep(MAX_CHECK_INTERVAL).await;
        failures = if cache.failure().is_some() {
            failures + 1
        } else {
            0
        };
        let is_stale = failures >= LASTING;
        if stale.swap(is_stale, Ordering::Relaxed) != is_stale {
            notify();
        }
    }
}

//! Follows the crashes of a cluster's containers. It uses the watch of Pods that the cluster's properties need, so it
//! sends no request, and it remembers only Pods in which a container has exited.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use kube::core::DynamicObject;
use parking_lot::Mutex;
use windlass_api::cause::Cause;
use windlass_cluster::cache::OnChange;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Cache, Change};
use windlass_objects::cause::crash::{PodCrashes, WorkloadCrashes};
use windlass_objects::manifest::ManifestId;

use crate::properties::PodSummary;
use crate::watch::placed::SYNC_TIMEOUT;

/// How long workloads count as unchecked while the first list of Pods is missing.
const LIST_LIMIT: Duration = Duration::from_secs(120);

/// The crashes by workload and name of the Pod.
type CrashesByWorkload = BTreeMap<ManifestId, BTreeMap<String, PodCrashes>>;

#[derive(Default)]
pub(crate) struct CrashWatch {
    source: OnceLock<PodSource>,
    crashes: Arc<Mutex<CrashesByWorkload>>,
    /// The workloads of each Work whose last sync came before the first list.
    unchecked: Mutex<BTreeMap<String, Vec<ManifestId>>>,
}

struct PodSource {
    pods: Cache<PodSummary>,
    started: Instant,
}

impl CrashWatch {
    /// The listener for the cache of Pods. It calls `wake` with each workload whose crashes have changed.
    pub(crate) fn listener(
        &self,
        wake: impl Fn(&ManifestId) + Send + Sync + 'static,
    ) -> OnChange<PodSummary> {
        let all = Arc::clone(&self.crashes);
        Arc::new(move |change: &Change<PodSummary>| {
            let [old, new] = [&change.old, &change.new].map(|it| it.as_deref()?.crashes());
            if old == new {
                return;
            }
            let (name, now, mut all) = (&change.key.name, clock::now(), all.lock());
            let before = old.and_then(|(workload, _)| take_pod(&mut all, workload, name));
            let before = before.unwrap_or_default();
            let mut is_recent = before.is_recent(now);
            if let Some((workload, crashes)) = new {
                let crashes = crashes
                    .clone()
                    .seen_at(change.old.is_some().then_some(&before), now);
                is_recent |= crashes.is_recent(now);
                all.entry(workload.clone())
                    .or_default()
                    .insert(name.clone(), crashes);
            }
            drop(all);
            if let Some((workload, _)) = new.or(old).filter(|_| is_recent) {
                wake(workload);
            }
        })
    }

    /// Sets the cache that has the [`Self::listener`].
    pub(crate) fn set_source(&self, pods: Cache<PodSummary>) {
        let started = clock::monotonic();
        self.source.get_or_init(|| PodSource { pods, started });
    }

    /// Without the right to watch Pods, the cache would show a crash loop forever.
    fn permitted_source(&self) -> Option<&PodSource> {
        self.source
            .get()
            .filter(|it| !matches!(it.pods.failure(), Some(ApiError::Rejected(_))))
    }

    /// Waits a moment for the first list. Returns whether it is still to come.
    pub(crate) async fn is_listing(&self) -> bool {
        let unsynced = || self.permitted_source().filter(|it| !it.pods.is_synced());
        if let Some(PodSource { pods, started }) = unsynced() {
            drop(
                tokio::time::timeout_at(*started + SYNC_TIMEOUT, pods.wait_synced_or_failed())
                    .await,
            );
        }
        unsynced().is_some_and(|it| clock::monotonic() < it.started + LIST_LIMIT)
    }

    pub(crate) fn of_workload(
        &self,
        id: &ManifestId,
        live: &DynamicObject,
        cause: Option<Cause>,
    ) -> Option<WorkloadCrashes> {
        self.permitted_source()?;
        let all = self.crashes.lock();
        WorkloadCrashes::of(
            live,
            &Vec::from_iter(all.get(id)?.values()),
            cause,
            clock::now(),
        )
    }

    pub(crate) fn add_unchecked(&self, work: &str, id: ManifestId) {
        self.unchecked
            .lock()
            .entry(work.to_owned())
            .or_default()
            .push(id);
    }

    pub(crate) fn unchecked(&self, work: &str) -> Vec<ManifestId> {
        self.unchecked.lock().get(work).cloned().unwrap_or_default()
    }

    pub(crate) fn forget_work(&self, work: &str) {
        self.unchecked.lock().remove(work);
    }
}

fn take_pod(all: &mut CrashesByWorkload, workload: &ManifestId, name: &str) -> Option<PodCrashes> {
    let pods = all.get_mut(workload)?;
    let crashes = pods.remove(name);
    if pods.is_empty() {
        all.remove(workload);
    }
    crashes
}

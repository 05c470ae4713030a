//! Writes Works, and reads their reports.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use dashmap::DashMap;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::pull::Work;
use windlass_api::registry::keys;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, Writer};
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::ValuesSecret;
use windlass_plan::works::meta::{WorkMeta, is_current};
use windlass_plan::works::packs::objects_of;
use windlass_plan::works::plan::{Act, DesiredWorks, Item, Plan, build, plan};
use windlass_plan::works::read::{Reading, Seen, read};
use windlass_plan::works::restarts::{PendingRestarts, SentWorks, needs_staging, stage_checksums};
use windlass_plan::works::retain::Carried;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use super::abandon::abandon;
use super::packs::PackCache;
use crate::caches::works::PullCaches;
use crate::secret_values;

/// Minimum time that an agent gets before the placement reports that the hub waits for it.
const ANSWER: Duration = Duration::from_secs(5);
/// When to look again whether a restart is due. The agent's report usually triggers that earlier.
const BEFORE_RESTART: Duration = Duration::from_secs(1);
/// Maximum time that an agent gets before the placement reports the wait. The hub waits longer while answers are slow,
/// because more writes would not help a busy API server.
const LATE_ANSWER: Duration = Duration::from_secs(20);
/// The hub waits for this multiple of the agents' usual response time.
const SLOWER: u32 = 3;

/// Delivers bindings to agents through Works. Clones share their state.
#[derive(Clone)]
pub(crate) struct Pull {
    pub(super) caches: PullCaches,
    pub(super) writer: Writer,
    pub(super) packs: PackCache,
    /// When the Works of a binding were last written, until there is a report.
    written: Arc<DashMap<ObjectKey, Instant>>,
    /// The moving average of the agents' response times, in milliseconds.
    usual: Arc<AtomicU64>,
    /// The digest of the Services and Pod templates in a binding's Works. A version with the same one needs no read.
    pub(crate) topologies: Arc<DashMap<ObjectKey, Digest>>,
}

/// Whether deleting a placement's Works also deletes their objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removing {
    /// The objects that the agent has applied are deleted, too.
    Content,
    /// Only the Works are deleted, and their objects stay.
    WorkOnly,
}

/// The state of a delivery.
#[derive(Debug)]
pub(crate) enum Delivered {
    /// The report for the binding.
    Reported(Reading),
    /// The agent has not answered yet. Check again after this delay.
    Waits(Duration),
    /// The cluster's namespace does not exist yet. The binding is woken when it does.
    NotPrepared,
    /// The cluster keeps the objects of an earlier placement of the same name: see [`Plan::kept`].
    Kept(String),
}

impl Pull {
    /// Creates an instance that has written nothing yet.
    #[must_use]
    pub(crate) fn new(caches: PullCaches, writer: Writer) -> Self {
        Self {
            caches,
            writer,
            packs: PackCache::default(),
            written: Arc::default(),
            usual: Arc::default(),
            topologies: Arc::default(),
        }
    }

    /// Keeps new checksums out of the desired Works until the agent has applied their values.
    pub(crate) async fn stage_restarts(
        &self,
        cluster: &str,
        desired: &mut DesiredWorks,
    ) -> Result<PendingRestarts, ApiError> {
        let works = self.caches.works_of(cluster, &desired.placement);
        let is_written = |plan: Plan| plan.is_written() && plan.delete.is_empty();
        if !needs_staging(desired, &works) || is_written(self.plan(cluster, desired)) {
            return Ok(PendingRestarts::default());
        }
        let is_deleting = works
            .iter()
            .any(|it| it.metadata.deletion_timestamp.is_some());
        let sent = SentWorks::of(self.read_works(&works).await?, is_deleting);
        Ok(stage_checksums(desired, &sent))
    }

    /// Writes the missing or outdated Works, and returns the state of the delivery. `key` identifies the binding.
    /// The caller must have kept in `desired` each object of the existing Works that has no permit for its deletion.
    pub(crate) async fn write_works(
        &self,
        key: &ObjectKey,
        cluster: &str,
        desired: &DesiredWorks,
        restarts: &PendingRestarts,
    ) -> Result<Delivered, ApiError> {
        if self.caches.agent(cluster).is_none() {
            return Ok(Delivered::NotPrepared);
        }
        let mut plan = self.plan(cluster, desired);
        if let Some(kept) = plan.kept.take() {
            return Ok(Delivered::Kept(kept));
        }
        // Only our agent can follow references.
        for item in plan
            .items
            .iter_mut()
            .filter(|it| matches!(it.act, Act::Keep))
        {
            let live = self.cached_work(&desired.namespace, &item.name);
            if let Some(live) = live.filter(|it| it.mark(keys::SECRET_VALUES).is_some()) {
                item.act = Act::Replace(live);
            }
        }
        if !plan.is_empty() {
            self.execute_plan(desired, &plan).await?;
            self.expect_report(key);
        }
        // Reads the cache again, because the agent may have been faster than the answers to the hub's writes.
        let reading = self.read_work_statuses(desired, &plan);
        // Such a report is about the earlier Pods, so it must not let the rollout go on.
        if restarts.follow(desired) && reading.is_applied() {
            return Ok(Delivered::Waits(BEFORE_RESTART));
        }
        if reading.is_complete {
            self.end_report_wait(key);
            return Ok(Delivered::Reported(reading));
        }
        match self.remaining_report_wait(key) {
            Some(left) if reading.failed.is_empty() => Ok(Delivered::Waits(left)),
            _ => {
                self.written.remove(key);
                Ok(Delivered::Reported(reading))
            }
        }
    }

    /// Records that the hub has written something for a binding that the agent must report on.
    pub(crate) fn expect_report(&self, binding: &ObjectKey) {
        self.written.insert(binding.clone(), clock::monotonic());
    }

    /// How much longer the hub waits for a report before the status says so.
    pub(crate) fn remaining_report_wait(&self, binding: &ObjectKey) -> Option<Duration> {
        let waited = clock::monotonic().saturating_duration_since(*self.written.get(binding)?);
        let left = self.answer_timeout().checked_sub(waited);
        left.filter(|left| !left.is_zero())
    }

    /// Ends the wait for a report. Returns whether there was one.
    pub(crate) fn end_report_wait(&self, binding: &ObjectKey) -> bool {
        let Some((_, since)) = self.written.remove(binding) else {
            return false;
        };
        let waited = clock::monotonic().saturating_duration_since(since);
        // An outage says nothing about the usual response time.
        if waited < LATE_ANSWER {
            self.record_response_time(waited);
        }
        true
    }

    /// Adds an agent's response time to the moving average.
    fn record_response_time(&self, answer: Duration) {
        let old = self.usual.load(Ordering::Relaxed);
        let new = u64::try_from(answer.as_millis()).unwrap_or(u64::MAX / 8);
        // If two updates collide, one sample is lost, which does no harm.
        self.usual.store((old * 3 + new) / 4, Ordering::Relaxed);
    }

    /// How long to wait for an answer.
    fn answer_timeout(&self) -> Duration {
        let usual = Duration::from_millis(self.usual.load(Ordering::Relaxed));
        (usual * SLOWER).clamp(ANSWER, LATE_ANSWER)
    }

    /// Computes the writes that bring a cluster's Works to the desired state.
    #[must_use]
    pub(crate) fn plan(&self, cluster: &str, desired: &DesiredWorks) -> Plan {
        let existing = self.caches.works_of(cluster, &desired.placement);
        plan(desired, &existing, |name| {
            self.cached_work(&desired.namespace, name)
        })
    }

    pub(super) fn cached_work(&self, namespace: &str, name: &str) -> Option<Arc<WorkMeta>> {
        self.caches
            .works
            .get(&ObjectKey::namespaced(namespace, name))
    }

    /// Carries out a plan. It writes the desired Works before it deletes others.
    async fn execute_plan(&self, desired: &DesiredWorks, plan: &Plan) -> Result<(), ApiError> {
        let work = |item: &Item| build(desired, item);
        for item in &plan.items {
            match item.act {
                Act::Keep | Act::Wait => {}
                Act::Create => {
                    let live = self.writer.create(&work(item)).await?;
                    self.caches.works.observe(live.into());
                }
                Act::Replace(_) => self.replace_work(work(item), item).await?,
            }
        }
        for work in &plan.delete {
            self.delete_work(work).await?;
        }
        Ok(())
    }

    async fn replace_work(&self, work: Work, item: &Item) -> Result<(), ApiError> {
        let mut live = self.writer.replace_untracked(work).await?;
        if !is_current(&meta_of(&live), item.digest) {
            // If the Work already had the desired content, the write did not change its generation.
            let generation = live.metadata.generation.unwrap_or_default();
            let note = windlass_plan::works::meta::written(generation, item.digest);
            live.annotations_mut()
                .insert(keys::WRITTEN.to_owned(), note);
            live = self.writer.replace(&live).await?;
        }
        self.caches.works.observe(live.into());
        Ok(())
    }

    pub(crate) async fn delete_work(&self, work: &WorkMeta) -> Result<(), ApiError> {
        self.writer.delete(work).await?;
        self.caches.works.observe_deleted(work);
        Ok(())
    }

    /// The Works with the desired content, unchanged since the hub wrote them, and not being deleted.
    #[must_use]
    pub(crate) fn current(&self, cluster: &str, desired: &DesiredWorks) -> Vec<Arc<WorkMeta>> {
        let plan = self.plan(cluster, desired);
        let kept = plan
            .items
            .iter()
            .filter(|item| matches!(item.act, Act::Keep));
        kept.filter_map(|item| self.cached_work(&desired.namespace, &item.name))
            .collect()
    }

    pub(super) fn read_work_statuses(&self, desired: &DesiredWorks, plan: &Plan) -> Reading {
        let mut live: Vec<(&Item, Option<Arc<WorkMeta>>)> = plan
            .items
            .iter()
            .map(|item| (item, self.cached_work(&desired.namespace, &item.name)))
            .collect();
        live.sort_by(|a, b| a.0.name.cmp(&b.0.name));
        let seen: Vec<Seen<'_>> = live
            .iter()
            .map(|(item, live)| Seen {
                name: &item.name,
                live: live.as_deref(),
                is_current: live.as_deref().is_some_and(|live| {
                    is_current(live, item.digest) && live.metadata.deletion_timestamp.is_none()
                }),
            })
            .collect();
        read(&seen, is_report_diff(desired))
    }

    /// The Works that a removal concerns. If their objects are removed, too, it omits those that were written for
    /// another placement of the same name, if the UID is known.
    pub(crate) fn works_to_delete(
        &self,
        cluster: &str,
        placement: &ObjectKey,
        uid: Option<&str>,
        what: Removing,
    ) -> Vec<Arc<WorkMeta>> {
        let stays = |work: &WorkMeta| {
            let of = work.mark(keys::PLACEMENT_UID).zip(uid);
            what == Removing::Content
                && work.metadata.deletion_timestamp.is_none()
                && of.is_some_and(|(of, uid)| of != uid)
        };
        let mut works = self.caches.works_of(cluster, placement);
        works.retain(|work| !stays(work));
        works
    }

    /// Forgets a binding that is being deleted.
    pub(crate) fn forget(&self, binding: &ObjectKey) {
        self.written.remove(binding);
        self.topologies.remove(binding);
    }

    /// Reads the manifests of Works. Those that are being deleted, or are gone, are omitted.
    pub(crate) async fn read_work_manifests(
        &self,
        works: &[Arc<WorkMeta>],
    ) -> Result<Vec<Carried>, ApiError> {
        let works = self.read_works(works).await?;
        Ok(works.into_iter().map(Carried::of).collect())
    }

    /// As [`Self::read_work_manifests`], but in one list, and with the objects in packs.
    pub(crate) async fn manifests_in(
        &self,
        works: &[Arc<WorkMeta>],
    ) -> Result<Vec<Arc<Manifest>>, ApiError> {
        let works = self.read_works(works).await?;
        let objects = works.into_iter().filter_map(objects_of).flatten();
        Ok(objects.map(Manifest::of_snapshot).map(Arc::new).collect())
    }

    async fn read_works(&self, works: &[Arc<WorkMeta>]) -> Result<Vec<Work>, ApiError> {
        let mut all = Vec::new();
        for work in works
            .iter()
            .filter(|work| work.metadata.deletion_timestamp.is_none())
        {
            match self.read_work(work).await? {
                Some(live) if live.metadata.deletion_timestamp.is_none() => all.push(live),
                Some(live) => self.caches.works.observe(live.into()),
                None => self.caches.works.observe_deleted(work),
            }
        }
        Ok(all)
    }

    /// A Work with the values of its Secrets, because it may have been written for our agent.
    pub(super) async fn read_work(&self, known: &WorkMeta) -> Result<Option<Work>, ApiError> {
        let key = ObjectKey::of(known);
        let mut live = self
            .writer
            .get::<Work>(Some(&key.namespace), &key.name)
            .await?;
        if let Some(work) = live
            .as_mut()
            .filter(|it| it.annotations().contains_key(keys::SECRET_VALUES))
        {
            let values =
                secret_values::read(self.writer.client(), &ValuesSecret::of_work(&key)).await?;
            for manifest in work
                .spec
                .workload
                .iter_mut()
                .flat_map(|it| &mut it.manifests)
                .flatten()
            {
                values.reveal(&mut manifest.0);
            }
        }
        Ok(live)
    }

    /// Deletes Works without their objects.
    pub(crate) async fn abandon_all(&self, works: &[Arc<WorkMeta>]) -> Result<(), ApiError> {
        for work in works {
            abandon(&self.writer, &self.caches, work).await?;
        }
        Ok(())
    }
}

/// Whether the agent only compares the objects.
pub(crate) fn is_report_diff(desired: &DesiredWorks) -> bool {
    EffectiveApply::of(desired.strategy.as_ref()).reports_diff()
}

fn meta_of(work: &Work) -> WorkMeta {
    let mut meta = WorkMeta::default();
    meta.metadata = work.metadata.clone();
    meta
}

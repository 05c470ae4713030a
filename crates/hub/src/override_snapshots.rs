//! The actor of an override maintains its snapshots. It is the only writer of both.

use std::sync::Arc;
use std::time::Duration;

use kube::{Resource, ResourceExt};
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::{ObjectKey, labels, names};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::overrides::plan::{Facts, Fate, plan};

use crate::caches::BY_OVERRIDE;
use crate::caches::overrides::cached::CachedOverrideKind;
use crate::caches::overrides::without_effect::EffectCheckSchedule;
use crate::caches::overrides::{BY_PARENT, newest, without_effect};
use crate::owner::owner_reference;
use crate::worker::run_worker;
use crate::world::World;

/// Reconciles overrides. Clones share their state.
#[derive(Clone)]
pub(crate) struct OverrideActor {
    world: World,
    writer: Writer,
    due: EffectCheckSchedule,
}

impl OverrideActor {
    /// Creates the actor without starting it.
    #[must_use]
    pub(crate) fn new(world: World, writer: Writer) -> Self {
        Self {
            world,
            writer,
            due: EffectCheckSchedule::default(),
        }
    }

    /// Reconciles overrides until the queue is closed.
    pub(crate) async fn work(self) {
        let queue = self.world.queues.overrides.clone();
        run_worker(queue, "override", |key| {
            let this = self.clone();
            async move {
                if key.namespace.is_empty() {
                    this.process::<ClusterResourceOverride>(&key).await
                } else {
                    this.process::<ResourceOverride>(&key).await
                }
            }
        })
        .await;
    }

    async fn process<K: CachedOverrideKind>(&self, key: &ObjectKey) -> Result<Next, ApiError> {
        let overrides = &self.world.overrides;
        let of = K::caches(overrides).0.get(key);
        let result = self.reconcile::<K>(key).await;
        match (&result, &of) {
            (Err(error), Some(of)) => {
                if overrides.record_store_failure(&**of, error) {
                    self.world
                        .triggers
                        .stuck(&**of, overrides, &self.world.bindings);
                }
            }
            _ => overrides.clear_store_failure(key),
        }
        result
    }

    async fn reconcile<K: CachedOverrideKind>(&self, key: &ObjectKey) -> Result<Next, ApiError> {
        let (overrides, _) = K::caches(&self.world.overrides);
        let found = overrides.get(key);
        // The override exists, but this version of the hub can't decode it. Keep its snapshots.
        if found.is_none() && overrides.is_unreadable(key) {
            return Ok(Next::Event);
        }
        let Some(found) = found.filter(|found| found.meta().deletion_timestamp.is_none()) else {
            self.due.forget(key);
            let going = overrides.get(key);
            self.sync_snapshots::<K>(key, None).await?;
            if let Some(going) = going {
                self.remove_finalizer(&*going).await?;
            }
            return Ok(Next::Event);
        };
        let found = self.ensure_finalizer(found).await?;
        self.sync_snapshots::<K>(key, Some(&found)).await?;
        Ok(match self.due.poll_check_delay(key) {
            None => Next::Event,
            Some(Duration::ZERO) => {
                self.report_no_effect(&*found);
                Next::Event
            }
            Some(left) => Next::After(left),
        })
    }

    /// Reports an override that changes nothing on any cluster.
    fn report_no_effect<K: CachedOverrideKind>(&self, of: &K) {
        let clusters = self.world.clusters.list();
        let labels = clusters
            .iter()
            .map(|cluster| (cluster.name_any(), cluster.labels().clone()))
            .collect();
        let placements = self.world.placements.list();
        let placements: Vec<_> = placements
            .iter()
            .map(|placement| (ObjectKey::of(&**placement), placement))
            .collect();
        let placed: Vec<_> = placements
            .iter()
            .map(|(key, placement)| without_effect::placed(placement, key, &labels))
            .collect();
        if let Some(reported) = without_effect::idle(of, &placed) {
            self.world.observer.override_idle(of, reported);
        }
    }

    /// Updates the snapshots as decided by [`plan`].
    async fn sync_snapshots<K: CachedOverrideKind>(
        &self,
        key: &ObjectKey,
        of: Option<&K>,
    ) -> Result<(), ApiError> {
        let (_, cache) = K::caches(&self.world.overrides);
        let existing = cache.by_index(BY_PARENT, &key.to_string());
        let fate = if of.is_some() {
            Fate::Stays
        } else {
            Fate::Goes
        };
        let facts: Vec<Facts> = existing
            .iter()
            .map(|snapshot| self.snapshot_facts(of, &**snapshot))
            .collect();
        let plan = plan(fate, &facts);
        if let (Some(index), Some(of)) = (plan.create, of) {
            let named = self.world.bindings.index_values_as_keys(BY_OVERRIDE);
            let index = index.max(newest::index_after_referenced(key, named));
            let mut index = newest::first_free_index(of, cache, index);
            // Skip names that a run refers to. A rollback would mistake the new snapshot for the lost one.
            let snapshot = |index| {
                ObjectKey::namespaced(&key.namespace, names::override_snapshot(&key.name, index))
            };
            while self.world.runs.name_override(&snapshot(index)) {
                index = newest::first_free_index(of, cache, index + 1);
            }
            let new = newest::build_snapshot(of, index);
            cache.observe(self.writer.create(&new).await?);
            self.due.schedule_check(key);
        }
        for (at, latest, owned) in &plan.mark {
            let mut changed = (*existing[*at]).clone();
            changed
                .labels_mut()
                .insert(labels::IS_LATEST_SNAPSHOT.to_owned(), latest.to_string());
            changed.meta_mut().owner_references =
                of.filter(|_| *owned).map(|of| vec![owner_reference(of)]);
            cache.observe(self.writer.replace(&changed).await?);
        }
        for at in &plan.expired {
            self.writer.delete(&*existing[*at]).await?;
            cache.observe_deleted(&existing[*at]);
        }
        Ok(())
    }

    fn snapshot_facts<K: CachedOverrideKind>(
        &self,
        of: Option<&K>,
        snapshot: &K::Snapshot,
    ) -> Facts {
        let key = ObjectKey::of(snapshot);
        let (world, text) = (&self.world, key.to_string());
        let in_use = !world.bindings.keys_by_index(BY_OVERRIDE, &text).is_empty()
            || !world
                .placements
                .keys_by_index(BY_OVERRIDE, &text)
                .is_empty()
            || world.runs.name_override(&key);
        newest::snapshot_facts(of, snapshot, in_use)
    }

    async fn ensure_finalizer<K: CachedOverrideKind>(
        &self,
        found: Arc<K>,
    ) -> Result<Arc<K>, ApiError> {
        let finalizer = labels::OVERRIDE_FINALIZER;
        let Some(live) = self.writer.add_finalizer(&*found, finalizer).await? else {
            return Ok(found);
        };
        K::caches(&self.world.overrides).0.observe(live.clone());
        Ok(Arc::new(live))
    }

    async fn remove_finalizer<K: CachedOverrideKind>(&self, going: &K) -> Result<(), ApiError> {
        let ours = [labels::OVERRIDE_FINALIZER];
        if !going.finalizers().iter().any(|f| ours.contains(&&**f)) {
            return Ok(());
        }
        if let Some(live) = self.writer.remove_finalizers(going, &ours).await? {
            K::caches(&self.world.overrides).0.observe_deleted(&live);
        }
        Ok(())
    }
}

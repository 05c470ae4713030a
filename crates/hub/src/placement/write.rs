//! Writes the decisions of a reconcile: snapshots, the policy with the scheduler's decisions, bindings.

use std::collections::BTreeSet;

use crate::caches::scoped::get_live;
use futures::{FutureExt, StreamExt, stream};
use kube::ResourceExt;
use kube::core::ObjectMeta;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Snapshot};
use windlass_cluster::ApiError;
use windlass_objects::deletion::Cause;
use windlass_objects::secret_values::SecretValues;
use windlass_plan::planner::bindings::BindingPlan;
use windlass_plan::planner::policy::PolicyPlan;
use windlass_plan::planner::resource_snapshots::SnapshotPlan;
use windlass_plan::{removal, snapshots};

use super::actor::Actor;
use super::snapshot_marks;
use crate::caches::BY_PLACEMENT;
use crate::secret_values;

/// Maximum number of parallel binding writes for one placement.
const PARALLEL: usize = 16;

impl Actor {
    pub(super) async fn write_snapshots(
        &self,
        placement: &ObjectKey,
        plan: &SnapshotPlan,
    ) -> Result<(), ApiError> {
        for snapshot in &plan.unfinished {
            self.writer.delete(&**snapshot).await?;
            self.world.snapshots.observe_deleted(snapshot);
        }
        let mut created = Vec::new();
        for snapshot in &plan.create {
            let live = self.create_snapshot(placement, snapshot).await?;
            self.world
                .snapshots
                .observe(snapshots::meta_of(live.metadata.clone()));
            created.push(live);
        }
        if !created.is_empty() {
            // Their clusters may already run this version, from before a restore.
            let mut bindings = self.world.bindings_of(placement);
            bindings.retain(|it| it.spec.resource_snapshot_name.is_empty());
            bindings
                .iter()
                .for_each(|it| self.world.queues.bindings.add(ObjectKey::of(&**it)));
        }
        self.contents.cache_created_snapshots(created).await?;
        for (snapshot, latest) in &plan.relabel {
            let live = snapshot_marks::relabel(&self.writer, snapshot, *latest).await?;
            self.world.snapshots.observe(live);
        }
        for snapshot in &plan.rolled_out {
            // Get the snapshot from the cache again, because relabelling may just have updated it.
            let now = self.world.snapshots.get(&ObjectKey::of(&**snapshot));
            let now = now.as_ref().unwrap_or(snapshot);
            let live = snapshot_marks::note_rolled_out(&self.writer, now).await?;
            self.world.snapshots.observe(live);
        }
        if plan
            .expired
            .iter()
            .any(|it| it.annotations().contains_key(keys::SECRET_VALUES))
        {
            let mut staying = self.world.snapshots.under(BY_PLACEMENT, placement);
            staying.retain(|it| {
                plan.expired
                    .iter()
                    .all(|old| old.metadata.uid != it.metadata.uid)
            });
            secret_values::delete_for_snapshots(&self.writer, placement, &staying).await?;
        }
        for snapshot in &plan.expired {
            self.writer.delete(&**snapshot).await?;
            self.world.snapshots.observe_deleted(snapshot);
        }
        Ok(())
    }

    /// Creates a part of a snapshot, after the Secret with its values. Returns the server's answer with those values.
    async fn create_snapshot(
        &self,
        placement: &ObjectKey,
        part: &Snapshot,
    ) -> Result<Snapshot, ApiError> {
        let refused = |error| snapshot_marks::refused(part, error);
        let Some(split) = secret_values::split_snapshot(placement, part) else {
            return self.writer.create(part).await.map_err(refused);
        };
        match secret_values::create(&self.writer, &split.values).await {
            Ok(()) | Err(ApiError::AlreadyExists(_)) => {}
            Err(error) => return Err(error),
        }
        let created = self.writer.create(&split.with_references).await;
        let mut live = created.map_err(refused)?;
        let values = SecretValues::in_secret(split.values);
        secret_values::objects_mut(&mut live).for_each(|it| values.reveal(it));
        Ok(live)
    }

    pub(super) async fn write_policy(
        &self,
        placement: &ObjectKey,
        plan: &PolicyPlan,
    ) -> Result<(), ApiError> {
        if let Some(new) = &plan.create {
            self.world.policies.observe(self.writer.create(new).await?);
        }
        for changed in &plan.update {
            self.world
                .policies
                .observe(self.writer.replace_untracked(changed.clone()).await?);
        }
        for old in &plan.expired {
            self.writer.delete(&**old).await?;
            self.world.policies.observe_deleted(old);
        }
        let Some(status) = &plan.status else {
            return Ok(());
        };
        let latest = ObjectKey::namespaced(&placement.namespace, &plan.latest);
        let latest = self.world.policies.get(&latest).ok_or_else(|| {
            let name = &plan.latest;
            ApiError::transient(format!("policy snapshot {name} is not in the cache"))
        })?;
        if latest.status.as_ref() != Some(status) {
            let _own = self.world.queues.own.begin_write(&*latest, status);
            let mut changed = (*latest).clone();
            changed.status = Some(status.clone());
            let live = self.writer.replace_status(&changed).await?;
            self.world.policies.observe(live);
        }
        Ok(())
    }

    /// Sends the binding writes, several at once. If one fails, the others are still sent. Also returns the names of
    /// the bindings whose writes have failed.
    pub(super) async fn write_bindings(
        &self,
        plan: &BindingPlan,
    ) -> (BTreeSet<String>, Result<(), ApiError>) {
        let creates = plan.create.iter().map(BindingWriteOp::Create);
        let replaces = plan.replace.iter().map(BindingWriteOp::Replace);
        let deletes = plan
            .delete
            .iter()
            .map(|binding| BindingWriteOp::Delete(binding));
        let writes: Vec<_> = creates
            .chain(replaces)
            .chain(deletes)
            .map(|write| {
                let (BindingWriteOp::Create(binding)
                | BindingWriteOp::Replace(binding)
                | BindingWriteOp::Delete(binding)) = write;
                self.write_binding(write)
                    .map(move |result| (binding, result))
                    .boxed()
            })
            .collect();
        let results: Vec<(&Binding, Result<(), ApiError>)> = stream::iter(writes)
            .buffer_unordered(PARALLEL)
            .collect()
            .await;
        let failed = results.iter().filter(|(_, result)| result.is_err());
        let failed = failed.map(|(binding, _)| binding.name_any()).collect();
        (
            failed,
            results.into_iter().try_for_each(|(_, result)| result),
        )
    }

    async fn write_binding(&self, write: BindingWriteOp<'_>) -> Result<(), ApiError> {
        match write {
            BindingWriteOp::Create(binding) => self
                .world
                .bindings
                .observe(self.writer.create(binding).await?),
            BindingWriteOp::Replace(binding) => self
                .world
                .bindings
                .observe(self.writer.replace_untracked(binding.clone()).await?),
            BindingWriteOp::Delete(binding) => {
                let marked = self.mark_binding_for_removal(binding, None).await?;
                self.writer.delete(&marked).await?;
                self.observe_binding_deletion(&marked).await;
            }
        }
        Ok(())
    }

    /// Marks a binding so that its objects are removed with it. A binding of a cluster that leaves or no longer exists
    /// needs no mark.
    pub(super) async fn mark_binding_for_removal(
        &self,
        binding: &Binding,
        eviction: Option<&ObjectMeta>,
    ) -> Result<Binding, ApiError> {
        let mut marked = binding.clone();
        let cluster = self.world.cluster(&binding.spec.target_cluster);
        let Some(cluster) = cluster.filter(|cluster| cluster.metadata.deletion_timestamp.is_none())
        else {
            return Ok(marked);
        };
        let cause = eviction.map_or(Cause::Deselected, |_| Cause::Evicted);
        removal::mark_for_removal(&mut marked, cause, &cluster);
        removal::copy_data_request(&mut marked, eviction.unwrap_or(&ObjectMeta::default()));
        if marked.spec == binding.spec && marked.metadata == binding.metadata {
            return Ok(marked);
        }
        let live = self.writer.replace(&marked).await?;
        self.world.bindings.observe(live.clone());
        Ok(live)
    }

    /// Updates the cache with a deletion before anything else is decided, because a binding that is being deleted no
    /// longer counts as available.
    pub(super) async fn observe_binding_deletion(&self, binding: &Binding) {
        let namespace = binding.metadata.namespace.as_deref().unwrap_or_default();
        match get_live::<Binding>(self.writer.client(), namespace, &binding.name_any()).await {
            Ok(Some(live)) => self.world.bindings.observe(live),
            Ok(None) => {
                let mut gone = binding.clone();
                gone.metadata.finalizers = None;
                self.world.bindings.observe_deleted(&gone);
            }
            Err(error) => tracing::debug!(%error, "the watch will report the deletion"),
        }
    }
}

enum BindingWriteOp<'a> {
    Create(&'a Binding),
    Replace(&'a Binding),
    Delete(&'a Binding),
}

//! Removes a Work: first its objects, then its AppliedWork.

use std::ops::ControlFlow;

use futures::future::BoxFuture;
use kube::ResourceExt;
use windlass_api::names::member_namespace;
use windlass_api::work::{AppliedWork, RemovalMode};
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_objects::data::DataReport;
use windlass_objects::parent::whose;
use windlass_objects::revision::{Record, version_of};
use windlass_objects::sync::{Findings, Report, State};

use crate::client::connection::MemberApiConnection;
use crate::client::left_objects::LeftObjects;
use crate::client::works::{AppliedWorkStore, other_cluster_conflict};
use crate::join::lock_client::{AccessIntent, OwnershipLockClient};
use crate::removal::late_hooks::advise_skipped_hooks;
use crate::removal::leave::leave_for_successor;
use crate::removal::regroup::merge_former_agent_works;
use crate::removal::release::{
    OrphanedObjects, has_orphan_finalizer, orphan_all, remove_finalizer,
};
use crate::removal::remover::{
    Progress, Removal, RemovalIntent, RemovalTask, Remover, failure_report,
};
use crate::removal::wants::Wants;
use crate::rules::inventory::{Inventory, id_of, inventory_of};
use crate::watch::watchers::Watchers;

/// The AppliedWork to go on with, or what the removal waits for.
pub(crate) type PreRemovalResult = Result<ControlFlow<Report, AppliedWork>, ApiError>;

/// What must happen before a removal deletes its first object.
pub(crate) trait PreRemovalStep: Sync {
    fn prepare<'a>(
        &'a self,
        work: AppliedWork,
        removal: &'a Removal,
        wants: &'a dyn Wants,
    ) -> BoxFuture<'a, PreRemovalResult>;
}

/// Removes a placement from the cluster.
pub(crate) struct WorkRemover<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
    pub lock_client: &'a OwnershipLockClient,
    pub promised: &'a OrphanedObjects,
    pub remover: Remover<'a>,
    pub preparation: &'a dyn PreRemovalStep,
}

impl WorkRemover<'_> {
    /// Runs the next removal step under the Work's lock.
    pub(crate) async fn step(&self, removal: &Removal, wants: &dyn Wants) -> Report {
        let (work, mut findings) = (&removal.work_name, Findings::default());
        let work_lock = self.works.lock(work);
        let held = work_lock.lock().await;
        let result = self.remove_all(removal, wants, &mut findings).await;

        drop(held);
        drop(work_lock);
        let report = result.unwrap_or_else(|error| failure_report(&error));
        if report.state.ends_removal() {
            self.watchers.forget_work(work).await;
            self.works.remove_lock(work);
        }
        Report { findings, ..report }
    }

    async fn remove_all(
        &self,
        removal: &Removal,
        wants: &dyn Wants,
        findings: &mut Findings,
    ) -> Result<Report, ApiError> {
        let mode = removal.mode;
        // Removals are rare and must be certain, so the inventory is read again.
        let Some(work) = self.works.read(&removal.work_name).await? else {
            return Ok(State::Removed.into());
        };
        if whose(&work).is_some_and(|owner| owner != *wants.placement()) {
            return Ok(State::Removed.into());
        }
        let record = Record::read(&work);
        let is_others = is_for_other_placement(&record, removal.placement_uid.as_deref());
        // Until a take-over is complete, the inventory contains objects that existed before.
        let keep = matches!(mode, RemovalMode::Abandon | RemovalMode::Leave)
            || is_others && mode == RemovalMode::Purge
            || record.is_taking;
        if self
            .lock_client
            .check_ownership(AccessIntent::Remove)
            .await?
            .is_some()
        {
            // This hub must not touch what another hub manages, and that must not block the deletion here.
            return Ok(State::Removed.into());
        }
        if let Some(message) =
            other_cluster_conflict(&work, &member_namespace(&self.connection.cluster))
        {
            // Leaving deletes nothing, so it need not wait for an AppliedWork that belongs to another member name.
            return if keep {
                Ok(State::Removed.into())
            } else {
                Err(ApiError::Rejected(message))
            };
        }
        if is_others && mode == RemovalMode::Placement {
            return Ok(State::OtherPlacement.into());
        }
        let work =
            merge_former_agent_works(self.remover, self.lock_client, wants.placement(), work)
                .await?;
        if keep {
            let intent = match mode {
                RemovalMode::Leave => RemovalIntent::Left,
                _ => RemovalIntent::Orphaned,
            };
            let (step, kept) = orphan_all(&self.remover, work, intent).await?;
            if mode == RemovalMode::Leave && removal.is_cluster_leaving {
                self.promised.add(kept);
            }
            return Ok(step);
        }
        match self.preparation.prepare(work, removal, wants).await? {
            ControlFlow::Continue(work) => self.delete_all(work, removal, wants, findings).await,
            ControlFlow::Break(step) => Ok(step),
        }
    }

    /// Deletes the objects of an AppliedWork, then the AppliedWork.
    async fn delete_all(
        &self,
        work: AppliedWork,
        removal: &Removal,
        wants: &dyn Wants,
        findings: &mut Findings,
    ) -> Result<Report, ApiError> {
        let (writer, works) = (&self.connection.writer, self.works);
        let work = match removal.deletes_data {
            true => Box::pin(LeftObjects { writer, works }.move_to_inventory(work)).await?,
            false => work,
        };
        let name = &work.name_any();
        // No sync ends the search for the causes of a deleted workload.
        self.watchers.causes.forget_work(name);
        let inventory = inventory_of(&work);
        self.watch_inventory_kinds(name, &inventory).await?;
        let task = RemovalTask::for_all_objects(&work, RemovalIntent::Removed(wants));
        let mut removed = self
            .remover
            .remove_entries(inventory.entries(), task)
            .await?;
        let mut left = inventory.without(&removed.gone);
        if !removed.waits.is_empty() {
            findings.data = Some(DataReport {
                holdings: None,
                waits_for_placement: removed.waits_for_placement(),
            });
            if removed.progress == Progress::Blocked {
                advise_skipped_hooks(&work, &left, removal, &mut removed.waits);
            }
            if !removed.gone.is_empty() {
                // What is left is no complete version.
                let mut version = version_of(&work);
                if let Some(version) = version.as_mut().filter(|it| it.revision.is_some()) {
                    version.digest = None;
                }
                // The inventory then lists only what is left, so the next step needs fewer requests.
                self.works
                    .put_status(&work, left.into_status(), version)
                    .await?;
            }
            return Ok(removed.progress.report(removed.waits, removed.retry));
        }
        if !removed.left.is_empty() {
            Box::pin(leave_for_successor(
                self.remover,
                task,
                wants,
                left.entries(),
            ))
            .await?;
            left = Inventory::default();
        }
        self.delete_applied_work(&work, &left).await?;
        Ok(State::Removed.into())
    }

    async fn delete_applied_work(
        &self,
        work: &AppliedWork,
        left: &Inventory,
    ) -> Result<(), ApiError> {
        let writer = &self.connection.writer;
        match writer.delete_work(work, left).await {
            // `install::guard` lets a user delete only an empty AppliedWork. Controllers are exempt, and skip this
            // write.
            Err(ApiError::Rejected(_))
                if left.entries().is_empty() && !inventory_of(work).entries().is_empty() =>
            {
                let work = self.works.put_status(work, None, version_of(work)).await?;
                writer.delete_work(&work, left).await?;
            }
            result => result?,
        }
        if has_orphan_finalizer(work) {
            remove_finalizer(writer, self.works, &work.name_any()).await?;
        }
        Ok(())
    }

    /// Watches the objects that are about to be deleted, so that no request is needed to check them.
    async fn watch_inventory_kinds(
        &self,
        work: &str,
        inventory: &Inventory,
    ) -> Result<(), ApiError> {
        let mut kinds: Vec<KnownKind> = Vec::new();
        for entry in inventory.entries() {
            let id = id_of(entry);
            let is_there = kinds
                .iter()
                .any(|kind| kind.resource.kind == id.kind && kind.resource.group == id.group);
            if !is_there && let Some(kind) = self.connection.discovery.kind(&id.gvk()).await? {
                kinds.push(kind);
            }
        }
        self.watchers
            .placed
            .claim(work, &kinds.iter().collect::<Vec<_>>())
            .await;
        Ok(())
    }
}

/// Whether the record of an AppliedWork refers to another placement than the one with this UID.
fn is_for_other_placement(record: &Record, uid: Option<&str>) -> bool {
    uid.zip(record.revision.as_ref())
        .is_some_and(|(uid, revision)| revision.placement_uid != uid)
}

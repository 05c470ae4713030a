//! Removes a Work: first its objects, then its AppliedWork.

use std::ops::ControlFlow;

use futures::future::BoxFuture;
use kube::ResourceExt;
use windlass_api::names::member_namespace;
use windlass_api::work::{ExtendedAppliedWork, RemovalMode};
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_render::data::DataReport;
use windlass_render::parent::whose;
use windlass_render::revision::{Record, version_of};

use crate::client::connection::Connection;
use crate::client::works::{Works, belongs_to_another};
use crate::join::claimant::{Claimant, Intent};
use crate::removal::demand::Demand;
use crate::removal::release::{Promised, is_held, release_all, remove_finalizer};
use crate::removal::remover::{Fate, Removal, RemovalStep, Remover, Task};
use crate::rules::inventory::{Inventory, id_of, inventory_of};
use crate::watch::watchers::Watchers;

/// The AppliedWork to go on with, or what the removal waits for.
pub(crate) type Prepared = Result<ControlFlow<RemovalStep, ExtendedAppliedWork>, ApiError>;

/// What must happen before a removal deletes its first object.
pub(crate) trait Preparation: Sync {
    fn prepare<'a>(
        &'a self,
        work: ExtendedAppliedWork,
        demand: &'a dyn Demand,
    ) -> BoxFuture<'a, Prepared>;
}

/// Removes a placement from the cluster.
pub(crate) struct WorkRemover<'a> {
    pub connection: &'a Connection,
    pub works: &'a Works,
    pub watchers: &'a Watchers,
    pub claimant: &'a Claimant,
    pub promised: &'a Promised,
    pub remover: Remover<'a>,
    pub preparation: &'a dyn Preparation,
}

impl WorkRemover<'_> {
    /// Runs the next removal step under the Work's lock.
    pub async fn step(
        &self,
        work: &str,
        uid: Option<&str>,
        mode: RemovalMode,
        demand: &dyn Demand,
    ) -> RemovalStep {
        let work_lock = self.works.lock(work);
        let held = work_lock.lock().await;
        let result = self.remove_all(work, demand, uid, mode).await;
        if result.is_ok() {
            self.connection.note_contact();
        }
        drop(held);
        drop(work_lock);
        let step = result.unwrap_or_else(|error| Removal::Failed(error).into());
        if matches!(step.removal, Removal::Done | Removal::OtherPlacement) {
            self.watchers.end(work).await;
            self.works.remove_lock(work);
        }
        step
    }

    async fn remove_all(
        &self,
        name: &str,
        demand: &dyn Demand,
        uid: Option<&str>,
        mode: RemovalMode,
    ) -> Result<RemovalStep, ApiError> {
        // Removals are rare and must be certain, so the inventory is read again.
        let Some(work) = self.works.read(name).await? else {
            return Ok(Removal::Done.into());
        };
        if whose(&work).is_some_and(|owner| owner != *demand.placement()) {
            return Ok(Removal::Done.into());
        }
        let record = Record::read(&work);
        let is_others = is_of_another(&record, uid);
        // Until a take-over is complete, the inventory contains objects that existed before.
        let keep = matches!(mode, RemovalMode::Abandon | RemovalMode::Leave)
            || is_others && mode == RemovalMode::Purge
            || record.is_taking;
        if self.claimant.verify(Intent::Remove).await?.is_some() {
            // This hub must not touch what another hub manages, and that must not block the deletion here.
            return Ok(Removal::Done.into());
        }
        if let Some(message) =
            belongs_to_another(&work, &member_namespace(&self.connection.cluster))
        {
            // Leaving deletes nothing, so it need not wait for an AppliedWork that belongs to another member name.
            return if keep {
                Ok(Removal::Done.into())
            } else {
                Err(ApiError::Rejected(message))
            };
        }
        if is_others && mode == RemovalMode::Placement {
            return Ok(Removal::OtherPlacement.into());
        }
        if keep {
            let fate = match mode {
                RemovalMode::Leave => Fate::Left,
                _ => Fate::Released,
            };
            let (step, kept) = release_all(&self.remover, work, fate).await?;
            if mode == RemovalMode::Leave {
                self.promised.add(kept);
            }
            return Ok(step);
        }
        match self.preparation.prepare(work, demand).await? {
            ControlFlow::Continue(work) => self.delete_all(work, demand).await,
            ControlFlow::Break(step) => Ok(step),
        }
    }

    /// Deletes the objects of an AppliedWork, then the AppliedWork.
    async fn delete_all(
        &self,
        work: ExtendedAppliedWork,
        demand: &dyn Demand,
    ) -> Result<RemovalStep, ApiError> {
        let name = &work.name_any();
        let is_held = is_held(&work);
        let inventory = inventory_of(&work);
        self.claim_kinds_of(name, &inventory).await?;
        let task = Task::for_all(&work, Fate::Removed(demand));
        let removed = self
            .remover
            .remove_entries(inventory.entries(), task)
            .await?;
        let left = inventory.without(&removed.gone);
        if !removed.waits.is_empty() {
            demand.report_data(DataReport {
                holdings: None,
                dropped: removed.dropped(true),
            });
            if !removed.gone.is_empty() {
                // The inventory then lists only what is left, so the next step needs fewer requests.
                self.works
                    .put_status(&work, left.into_status(), version_of(&work))
                    .await?;
            }
            let removal = Removal::Waiting {
                for_what: removed.waits,
                retry: removed.retry,
            };
            let progress = removed.progress;
            return Ok(RemovalStep { removal, progress });
        }
        let writer = &self.connection.writer;
        match writer.delete_work(&work, &left).await {
            // `install::guard` lets a user delete only an empty AppliedWork. Controllers are exempt, and skip this write.
            Err(ApiError::Rejected(_)) if left.entries().is_empty() && !removed.gone.is_empty() => {
                let work = self
                    .works
                    .put_status(&work, None, version_of(&work))
                    .await?;
                writer.delete_work(&work, &left).await?;
            }
            result => result?,
        }
        if is_held {
            remove_finalizer(&self.connection.writer, self.works, name).await?;
        }
        Ok(Removal::Done.into())
    }

    /// Watches the objects that are about to be deleted, so that no request is needed to check them.
    async fn claim_kinds_of(&self, work: &str, inventory: &Inventory) -> Result<(), ApiError> {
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
fn is_of_another(record: &Record, uid: Option<&str>) -> bool {
    uid.zip(record.revision.as_ref())
        .is_some_and(|(uid, revision)| revision.placement_uid != uid)
}

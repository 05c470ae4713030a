//! Removes a Work: first its objects, then its AppliedWork.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::names::member_namespace;
use windlass_api::work::{AppliedWork, AppliedWorkStatus, RemovalMode};
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_render::deletion::Cause;
use windlass_render::parent::whose;
use windlass_render::revision::Record;
use windlass_status::digest::Digest;

use crate::join::claim::Intent;
use crate::member::{Member, belongs_to_another, gvk_of};
use crate::removal::demand::{Alone, Demand};
use crate::removal::release::is_held;
use crate::removal::remover::{Fate, Removal, RemovalStep, Task};
use crate::rules::inventory::{Inventory, id_of, inventory_of};

impl Member {
    /// Takes the next step of removing a Work. Every step is safe to repeat.
    pub async fn remove(&self, work: &str, placement: &ObjectKey, mode: RemovalMode) -> Removal {
        self.remove_own(work, placement, None, mode).await
    }

    /// As [`Self::remove`], for the placement with that UID, if it is known. Objects of another placement with the
    /// same name are not deleted.
    pub async fn remove_own(
        &self,
        work: &str,
        placement: &ObjectKey,
        uid: Option<&str>,
        mode: RemovalMode,
    ) -> Removal {
        let step = self.remove_step(work, placement, uid, mode);
        step.await.removal
    }

    /// As [`Self::remove_own`]. Also reports whether the removal makes progress.
    pub async fn remove_step(
        &self,
        work: &str,
        placement: &ObjectKey,
        uid: Option<&str>,
        mode: RemovalMode,
    ) -> RemovalStep {
        let cause = match mode {
            RemovalMode::Purge => Cause::Purged,
            _ => Cause::PlacementDeleted,
        };
        let demand = Alone::demand(placement, cause, false);
        self.remove_among(work, uid, mode, &*demand).await
    }

    /// As [`Self::remove_step`], for one of several placements. Objects that another one wants are handed over.
    pub async fn remove_among(
        &self,
        work: &str,
        uid: Option<&str>,
        mode: RemovalMode,
        demand: &dyn Demand,
    ) -> RemovalStep {
        let work_lock = self.work_lock(work);
        let held = work_lock.lock().await;
        let result = self.remove_all(work, (demand, uid), mode).await;
        if result.is_ok() {
            self.note_contact();
        }
        drop(held);
        drop(work_lock);
        let step = result.unwrap_or_else(|error| Removal::Failed(error).into());
        if matches!(step.removal, Removal::Done | Removal::OtherPlacement) {
            self.watches.mirror(work, false);
            self.watches.claim(work, &[]).await;
            self.unmarked.end(work);
            self.memory.end(work);
            self.causes.end(work);
            self.remove_work_lock(work);
        }
        step
    }

    async fn remove_all(
        &self,
        name: &str,
        (demand, uid): (&dyn Demand, Option<&str>),
        mode: RemovalMode,
    ) -> Result<RemovalStep, ApiError> {
        // Removals are rare and must be certain, so the inventory is read again.
        let Some(work) = self.read_work(name).await? else {
            return Ok(Removal::Done.into());
        };
        if whose(&work).is_some_and(|owner| owner != *demand.placement()) {
            return Ok(Removal::Done.into());
        }
        let record = Record::of(&work);
        let is_others = is_of_another(&record, uid);
        // Until a take-over is complete, the inventory contains objects that existed before.
        let keep = matches!(mode, RemovalMode::Abandon | RemovalMode::Leave)
            || is_others && mode == RemovalMode::Purge
            || record.is_taking;
        if self.verify_claim(Intent::Remove).await?.is_some() {
            // This hub must not touch what another hub manages, and that must not block the deletion here.
            return Ok(Removal::Done.into());
        }
        if let Some(message) = belongs_to_another(&work, &member_namespace(&self.cluster)) {
            // Leaving removes nothing, and nothing there belongs to this cluster's AppliedWork.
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
            let (step, kept) = self.release_all(work, fate).await?;
            if mode == RemovalMode::Leave {
                self.promised.add(kept);
            }
            return Ok(step);
        }
        self.delete_all(work, demand).await
    }

    /// Deletes the objects of an AppliedWork, then the AppliedWork.
    async fn delete_all(
        &self,
        work: AppliedWork,
        demand: &dyn Demand,
    ) -> Result<RemovalStep, ApiError> {
        let name = &work.name_any();
        let is_held = is_held(&work);
        let inventory = inventory_of(&work);
        self.claim_kinds_of(name, &inventory).await?;
        let about = Digest::of_bytes(b"removal");
        let task = Task {
            work: &work,
            fate: Fate::Removed(demand),
            about,
        };
        let removed = self.remove_entries(inventory.entries(), task).await?;
        let left = inventory.without(&removed.gone);
        if !removed.waits.is_empty() {
            if !removed.gone.is_empty() {
                // The inventory then lists only what is left, so the next step needs fewer requests.
                let mut changed = work;
                let digest = changed
                    .status
                    .as_ref()
                    .and_then(|status| status.digest.clone());
                let applied_resources = left.into_status();
                changed.status = Some(AppliedWorkStatus {
                    applied_resources,
                    digest,
                });
                self.put_work_status(&changed).await?;
            }
            let removal = Removal::Waiting {
                for_what: removed.waits,
                retry: removed.retry,
            };
            let progress = removed.progress;
            return Ok(RemovalStep { removal, progress });
        }
        self.writer.delete_work(&work, &left).await?;
        if is_held {
            self.let_go_of(name).await?;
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
            if !is_there && let Some(kind) = self.discovery.kind(&gvk_of(&id)).await? {
                kinds.push(kind);
            }
        }
        self.watches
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

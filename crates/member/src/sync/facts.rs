//! The state that all manifests of a sync share.

use std::sync::Arc;

use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_api::placement::ApplyStrategyType;
use windlass_api::work::{AppliedResourceMeta, AppliedVersion, AppliedWork};
use windlass_cluster::discovery::KnownKind;
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::{Record, Revision, version_of};
use windlass_objects::sync::ApplyTerms;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use crate::removal::wants::Wants;
use crate::rules::inventory::{Inventory, inventory_of};
use crate::rules::marks::{is_placed_by, lacks_work};
use crate::rules::released::Lineage;
use crate::sync::order::Desired;
use crate::watch::placed::Watches;

pub(crate) struct SyncContext {
    pub work: AppliedWork,
    pub work_uid: String,
    pub inventory: Inventory,
    pub apply: EffectiveApply,
    pub terms: ApplyTerms,
    pub digest: Digest,
    /// The version to deliver, if the caller tracks versions.
    pub revision: Option<Revision>,
    pub lineage: Lineage,
    /// The existing objects were not placed by this placement.
    pub is_taken: bool,
    /// The app runs, and this binding has not placed or counted it, or a user lets the hub replace its unknown version.
    pub has_found_copy: bool,
    /// What all placements want on the cluster.
    pub wants: Arc<dyn Wants>,
    /// The hooks of the version. They are desired, although most steps of a sync don't see them.
    pub hooks: Vec<ManifestId>,
}

impl SyncContext {
    pub(super) fn new(
        desired: &Desired,
        revision: Option<Revision>,
        work: AppliedWork,
        wants: Arc<dyn Wants>,
    ) -> Self {
        Self {
            work_uid: work.uid().unwrap_or_default(),
            inventory: inventory_of(&work),
            work,
            apply: EffectiveApply::of(Some(&desired.terms.strategy)),
            terms: desired.terms.clone(),
            digest: desired.digest,
            revision,
            lineage: Lineage::default(),
            is_taken: false,
            has_found_copy: false,
            hooks: Vec::new(),
            wants,
        }
    }

    /// Whether an object is this placement's, even if somebody has removed or replaced its owners.
    pub(super) fn owns(&self, id: &ManifestId, live: &DynamicObject) -> bool {
        is_placed_by(live, &self.work_uid, self.inventory.get(id))
    }

    /// An object from the cache. If it is this placement's, its next change causes a sync, whatever its owners are.
    pub(super) fn cached_object(
        &self,
        watches: &Watches,
        kind: &KnownKind,
        id: &ManifestId,
    ) -> Option<Arc<DynamicObject>> {
        let live = watches.get(kind, id)?;
        // A change until now has woken nobody.
        match lacks_work(&live) && self.owns(id, &live) && watches.wake_for(&live, self.work_name())
        {
            true => watches.get(kind, id),
            false => Some(live),
        }
    }

    /// Identifies what a sync tries. A failure delays the next attempt only while this stays the same.
    pub(crate) fn attempt_digest(&self) -> Digest {
        match self.terms.allows_recreation {
            true => Digest::of_bytes(self.digest.to_string().as_bytes()),
            false => self.digest,
        }
    }

    /// The entries of the inventory that are neither among these objects nor hooks.
    pub(crate) fn obsolete_entries<'a>(
        &'a self,
        ids: impl Iterator<Item = &'a ManifestId>,
    ) -> Vec<AppliedResourceMeta> {
        self.inventory.surplus(ids.chain(&self.hooks))
    }

    /// Whether the binding has lost the counts that it gave this cluster. After a restore, an edit may raise its
    /// generation so far that they don't look like an unknown version.
    pub(crate) fn has_unknown_counts(&self) -> bool {
        let (Some(revision), Some(wanted)) = (&self.revision, self.terms.counts.as_ref()) else {
            return false;
        };
        let recorded = version_of(&self.work).and_then(|it| it.replica_counts);
        recorded.is_some_and(|it| it.serial >= wanted.serial && it.digest != wanted.counts)
            && Record::read(&self.work)
                .revision
                .is_some_and(|it| !it.is_of_other_binding(revision))
    }

    /// The record to write after everything is applied. An equal record stays as it is, so a snapshot with the same
    /// content costs no write. A record without a version gets one: otherwise a hub that is restored from a backup
    /// would not detect that the cluster has a later version.
    pub(crate) fn completed_record(&self) -> AppliedVersion {
        let digest = Some(self.digest.to_string());
        let known = version_of(&self.work).unwrap_or_default();
        // The record must show that this binding has counted the replicas.
        let has_new_counts = self.has_found_copy && self.terms.counts.is_some();
        let is_recorded = known.digest == digest && known.revision.is_some() && !has_new_counts;
        match &self.revision {
            None => AppliedVersion {
                digest,
                ..AppliedVersion::default()
            },
            Some(_) if !self.is_taken && is_recorded => known,
            Some(revision) => {
                Record::new(Some(self.digest), revision).into_version(self.terms.counts.as_ref())
            }
        }
    }

    /// The record to write while some objects are not applied yet, because the cluster no longer has the complete
    /// earlier version.
    pub(crate) fn in_progress_record(&self) -> Option<AppliedVersion> {
        let Some(revision) = &self.revision else {
            return version_of(&self.work);
        };
        let mut record = Record::new(None, revision);
        record.is_taking = self.is_taken;
        Some(record.into_version(self.terms.counts.as_ref()))
    }

    /// Whether the AppliedWork records that the desired state was applied completely.
    pub(super) fn is_delivered(&self) -> bool {
        Record::read(&self.work)
            .digest
            .is_some_and(|it| self.digest.is(&it))
    }

    /// Whether the AppliedWork names neither the desired state nor the attempt to reach it.
    pub(crate) fn is_attempt_unrecorded(&self) -> bool {
        !self.is_delivered() && version_of(&self.work) != self.in_progress_record()
    }

    /// Whether an apply takes over fields that others own. The API's client-side apply takes over every field in the
    /// manifest, like a forced apply.
    pub(crate) fn forces_field_ownership(&self) -> bool {
        self.apply.type_ != ApplyStrategyType::ServerSideApply || self.apply.force_conflicts
    }

    /// Name of the AppliedWork. Failures are stored under it.
    pub(super) fn work_name(&self) -> &str {
        self.work.metadata.name.as_deref().unwrap_or_default()
    }
}

//! Hands objects over to another placement, in place: only their owner reference changes.
//!
//! The new owner's AppliedWork lists an object first, then the owner reference moves, and then the previous owner stops
//! listing it. So some AppliedWork lists and owns the object wherever the process dies. The previous owner does all of
//! this, so it never waits for the new owner's rollout.
//!
//! Only a renamed placement whose predecessor still exists takes the first two steps itself.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use windlass_api::ObjectKey;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::{ApiError, clock};
use windlass_objects::deletion::is_container;
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::manifest::Manifest;
use windlass_objects::parent::{Parent, whose};
use windlass_objects::revision::version_of;

use crate::client::connection::MemberApiConnection;
use crate::client::works::{AppliedWorkStore, other_cluster_conflict};
use crate::removal::wants::Wants;
use crate::rules::inventory::{HANDED_OVER, id_of, inventory_of};
use crate::rules::marks::{OwnerVersion, is_going, is_owned_by, replace_owner_patch};
use crate::watch::memory::Memory;
use crate::watch::placed::{AT_ONCE, Wake};

/// How long to wait for the receiving placement's lock. Two opposite transfers would deadlock without a limit.
const BUSY: Duration = Duration::from_millis(500);

/// How long to wait for the end of a predecessor's sync.
const PREDECESSOR_BUSY: Duration = Duration::from_secs(5);

/// An object to hand over.
pub(crate) struct InventoryObject<'a> {
    pub entry: &'a AppliedResourceMeta,
    pub kind: ApiResource,
    pub live: DynamicObject,
}

/// Gives objects to another placement, and wakes it.
pub(crate) struct OwnershipTransferrer<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub memory: &'a Memory,
    pub wake: &'a Wake,
}

impl OwnershipTransferrer<'_> {
    /// Hands objects over. Returns for each object whether the receiving placement now owns it. If not, there was a
    /// concurrent change, and the next sync decides again.
    pub(crate) async fn run(
        &self,
        from: &AppliedWork,
        new_owner: &ObjectKey,
        wants: &dyn Wants,
        objects: &[InventoryObject<'_>],
    ) -> Result<Vec<Result<bool, ApiError>>, ApiError> {
        let not_now = || Ok(objects.iter().map(|_| Ok(false)).collect());
        let Some(parent) = wants.heir(new_owner) else {
            return not_now();
        };
        let name = self.works.name_for(&parent).await?;
        let lock = self.works.lock(&name);
        let Ok(_held) = tokio::time::timeout(clock::jitter(BUSY, 0.5), lock.lock()).await else {
            return not_now();
        };
        // Removing the receiving placement takes the same lock, so a removal that starts later finds the objects.
        if wants.heir(new_owner).is_none() {
            return not_now();
        }
        let namespace = &from.spec.work_namespace;
        let listed = async {
            let known = self.works.find(&name).await?;
            let work = self
                .works
                .label_or_create(known, &parent, &name, namespace)
                .await?;
            self.add_to_new_owner_inventory(from, work, new_owner, objects)
                .await
        };
        let to = match listed.await {
            Ok(Some(work)) => work,
            Ok(None) => return not_now(),
            Err(ApiError::Conflict(_) | ApiError::AlreadyExists(_) | ApiError::NotFound(_)) => {
                self.works.read(&name).await?;
                return not_now();
            }
            Err(error) => return Err(error),
        };
        let moves = objects
            .iter()
            .map(|object| self.transfer_object(object, from, &to).boxed());
        let results = self.connection.send_concurrently(moves.collect()).await;
        (self.wake)(&name, AT_ONCE);
        Ok(results)
    }

    /// Takes the desired objects that a predecessor owns, and returns the AppliedWork that lists them. The caller holds
    /// the lock of `work`.
    pub(crate) async fn take(
        &self,
        predecessor: &Parent,
        new_owner: &ObjectKey,
        work: AppliedWork,
        manifests: &[Arc<Manifest>],
    ) -> Result<AppliedWork, ApiError> {
        let name = self.works.name_for(predecessor).await?;
        let busy = || ApiError::Conflict(format!("the objects of AppliedWork {name} are changing"));
        let lock = self.works.lock(&name);
        let _held = tokio::time::timeout(PREDECESSOR_BUSY, lock.lock())
            .await
            .map_err(|_| busy())?;
        let namespace = work.spec.work_namespace.clone();
        let from = self.works.find(&name).await?;
        let Some(from) = from
            .filter(|it| predecessor.owns(it) && other_cluster_conflict(it, &namespace).is_none())
        else {
            return Ok(work);
        };
        let (theirs, ours) = (inventory_of(&from), inventory_of(&work));
        let entries = manifests
            .iter()
            .filter(|it| it.problem.is_none())
            .filter_map(|it| {
                let (entry, own) = (theirs.get(&it.id)?, ours.get(&it.id));
                own.is_none_or(|own| own.ordinal == HANDED_OVER || own.uid != entry.uid)
                    .then_some(entry)
            });
        let entries = Vec::from_iter(entries);
        let objects = self.read_owned(&from, entries).await?;
        if objects.is_empty() {
            return Ok(work);
        }
        let listed = self.add_to_new_owner_inventory(&from, work, new_owner, &objects);
        let to = listed.await?.ok_or_else(busy)?;
        let moves = objects
            .iter()
            .map(|object| self.transfer_object(object, &from, &to).boxed());
        let results = self.connection.send_concurrently(moves.collect()).await;
        // The predecessor must stop reporting the objects as its own.
        (self.wake)(&name, AT_ONCE);
        for is_moved in results {
            if !is_moved? {
                return Err(busy());
            }
        }
        Ok(to)
    }

    async fn read_owned<'e>(
        &self,
        owner: &AppliedWork,
        entries: Vec<&'e AppliedResourceMeta>,
    ) -> Result<Vec<InventoryObject<'e>>, ApiError> {
        let reads = entries
            .iter()
            .map(|entry| self.connection.read_entry_object(entry).boxed());
        let reads = self.connection.send_concurrently(reads.collect()).await;
        let (uid, mut objects) = (owner.uid().unwrap_or_default(), Vec::new());
        for (entry, read) in entries.into_iter().zip(reads) {
            let owned = read?.filter(|(_, live)| {
                is_owned_by(&self.works.with_rightful_owners(live), &uid) && !is_going(live)
            });
            objects.extend(owned.map(|(kind, live)| InventoryObject { entry, kind, live }));
        }
        Ok(objects)
    }

    /// Adds the objects to the receiving placement's inventory; none if its AppliedWork can't take them.
    async fn add_to_new_owner_inventory(
        &self,
        from: &AppliedWork,
        mut work: AppliedWork,
        new_owner: &ObjectKey,
        objects: &[InventoryObject<'_>],
    ) -> Result<Option<AppliedWork>, ApiError> {
        if work.metadata.deletion_timestamp.is_some()
            || other_cluster_conflict(&work, &from.spec.work_namespace).is_some()
            || whose(&work).is_some_and(|placement| placement != *new_owner)
        {
            return Ok(None);
        }
        let ids: Vec<_> = objects.iter().map(|object| id_of(object.entry)).collect();
        // The record comes first, because the heir starts its hooks as soon as it has the objects. Different apps share
        // Namespaces and CRDs.
        if !ids.iter().all(is_container)
            && let Some(record) = HookRecord::of(from).and_then(|it| it.inherited_by(&work))
        {
            self.works.put_hooks(&mut work, &record).await?;
        }
        let inventory = inventory_of(&work);
        let inherit = |object: &InventoryObject<'_>| {
            inventory.transferred_entry(object.entry, object.live.uid())
        };
        let inherited = Vec::from_iter(objects.iter().map(inherit));
        let mut entries = inventory.without(&ids).into_status().unwrap_or_default();
        entries.extend(inherited);
        // This is written even if nothing changes. It fails if the cached AppliedWork no longer exists; an owner
        // reference to that would let the cluster delete the objects.
        let written = self
            .works
            .put_status(&work, Some(entries), version_of(&work));
        written.await.map(Some)
    }

    async fn transfer_object(
        &self,
        object: &InventoryObject<'_>,
        from: &AppliedWork,
        to: &AppliedWork,
    ) -> Result<bool, ApiError> {
        let id = id_of(object.entry);
        // During a migration, the new owner may already belong to KubeFleet's agent.
        let Some(patch) = replace_owner_patch(&object.live, from, to, OwnerVersion::KubeFleet)
        else {
            return Ok(false);
        };
        let writer = &self.connection.writer;
        match writer.json_patch_dyn(&object.kind, &id, &patch).await {
            Ok(_) => {
                tracing::info!(object = %id, "handed {id} over to AppliedWork {}", to.name_any());
                // The receiving placement may be waiting to retry the object.
                self.memory.retry(&id);
                Ok(true)
            }
            Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

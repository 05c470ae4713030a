//! Orphans objects that stay on a cluster: removes marks and owner references, then deletes the AppliedWork.
//!
//! The cluster's garbage collector deletes an object whose owner no longer exists, and another writer may restore the
//! owner reference at any moment. So the AppliedWork is deleted first, with orphan propagation, while a finalizer
//! holds it: nobody delivers for an AppliedWork that is being deleted. The finalizer is removed after a check has
//! found that no object refers to the AppliedWork any more. If the process dies in between, the next removal or
//! delivery finishes the orphaning.

use std::time::Duration;

use kube::ResourceExt;
use parking_lot::Mutex;
use windlass_api::finalizers;
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, clock};
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;
use windlass_objects::sync::{Report, State};

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::client::writer::MemberWriter;
use crate::removal::remover::{Progress, RemovalIntent, RemovalTask, Remover};
use crate::rules::inventory::{Inventory, id_of, inventory_of};
use crate::rules::marks::works_of;

/// Time between two sweeps. Requests that others sent before they saw the deletion arrive within it.
const PAUSE: Duration = Duration::from_millis(300);
/// Maximum number of sweeps in a row.
const MAX_SWEEPS: usize = 4;

pub(super) fn has_orphan_finalizer(work: &AppliedWork) -> bool {
    finalizers::has(work, keys::RELEASE)
}

/// The result of checking the orphaned objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// Number of objects that still exist without an owner.
    pub number: usize,
    /// The problems with the remaining orphaned objects, sorted.
    pub broken: Vec<String>,
}

/// Orphaned objects that must still exist after the cluster has left.
#[derive(Default)]
pub(crate) struct OrphanedObjects(Mutex<Vec<AppliedResourceMeta>>);

impl OrphanedObjects {
    pub(crate) fn add(&self, entries: Vec<AppliedResourceMeta>) {
        self.0.lock().extend(entries);
    }

    pub(crate) async fn verify_still_exist(
        &self,
        connection: &MemberApiConnection,
    ) -> Result<Kept, ApiError> {
        let promised = self.0.lock().clone();
        let mut kept = Kept::default();
        for entry in &promised {
            match orphaned_object_problem(connection, entry).await? {
                Some(problem) => kept.broken.push(problem),
                None => kept.number += 1,
            }
        }
        kept.broken.sort();
        Ok(kept)
    }
}

async fn orphaned_object_problem(
    connection: &MemberApiConnection,
    entry: &AppliedResourceMeta,
) -> Result<Option<String>, ApiError> {
    let id = id_of(entry);
    let Some((_, live)) = connection.read_entry_object(entry).await? else {
        return Ok(Some(format!("{id} was deleted")));
    };
    let owner = works_of(&live).next();
    Ok(if live.uid() != entry.uid {
        Some(format!("{id} was deleted and recreated"))
    } else if live.metadata.deletion_timestamp.is_some() {
        Some(format!("{id} is being deleted"))
    } else {
        owner.map(|owner| format!("{id} is owned by AppliedWork {owner}"))
    })
}

/// The AppliedWork of a placement. This finishes an interrupted orphaning, and creates a missing AppliedWork.
pub(crate) async fn ensure_work(
    remover: &Remover<'_>,
    parent: &Parent,
    name: &str,
    namespace: &str,
) -> Result<AppliedWork, ApiError> {
    let works = remover.works;
    let is_being_orphaned = |work: &mut AppliedWork| {
        work.metadata.deletion_timestamp.is_some() && has_orphan_finalizer(work)
    };
    if let Some(created) = works.create_if_new(parent, name, namespace).await? {
        return Ok(created);
    }
    let mut known = works.find(name).await?;
    if let Some(work) = known.take_if(is_being_orphaned) {
        // The process that started the orphaning may no longer exist.
        Box::pin(orphan_all(remover, work, RemovalIntent::Left)).await?;
        known = works.read(name).await?;
    }
    works.label_or_create(known, parent, name, namespace).await
}

/// Orphans all objects of an AppliedWork, and deletes it. Safe to repeat. Returns the objects that stay.
pub(super) async fn orphan_all(
    remover: &Remover<'_>,
    work: AppliedWork,
    intent: RemovalIntent<'_>,
) -> Result<(Report, Vec<AppliedResourceMeta>), ApiError> {
    let (writer, works) = (&remover.connection.writer, remover.works);
    let name = work.name_any();
    let inventory = inventory_of(&work);
    delete_with_finalizer(writer, works, &work).await?;
    let mut waits = Vec::new();
    let (mut retry, mut progress) = (None, Progress::Routine);
    for sync in 0..MAX_SWEEPS {
        if sync > 0 {
            clock::sleep(PAUSE).await;
        }
        let task = RemovalTask::for_all_objects(&work, intent);
        let removed = remover.remove_entries(inventory.entries(), task).await?;
        if removed.waits.is_empty() && removed.released == 0 {
            remove_finalizer(writer, works, &name).await?;
            return Ok((
                State::Removed.into(),
                kept_entries(&inventory, &removed.kept),
            ));
        }
        // The garbage collector removes owner references at the same time, which causes conflicts.
        (waits, retry, progress) = (removed.waits, removed.retry, removed.progress);
    }
    if waits.is_empty() {
        waits.push(format!(
            "other writers to stop restoring the owner references to AppliedWork {name}"
        ));
        progress = Progress::Blocked;
    }
    Ok((progress.report(waits, retry.or(Some(PAUSE))), Vec::new()))
}

/// Starts to delete an AppliedWork. A finalizer keeps it until [`remove_finalizer`].
async fn delete_with_finalizer(
    writer: &MemberWriter,
    works: &AppliedWorkStore,
    work: &AppliedWork,
) -> Result<(), ApiError> {
    if work.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    if let Some(held) = writer.add_finalizer(work, keys::RELEASE).await? {
        works.observe(held);
    }
    writer.orphan_work(work).await
}

/// Removes the finalizer from an AppliedWork, if it has it.
pub(super) async fn remove_finalizer(
    writer: &MemberWriter,
    works: &AppliedWorkStore,
    name: &str,
) -> Result<(), ApiError> {
    let mut retry = ConflictRetry::immediate();
    loop {
        // The garbage collector may have changed it in the meantime.
        let Some(work) = works.read(name).await?.filter(has_orphan_finalizer) else {
            return Ok(());
        };
        match writer.remove_finalizers(&work, &[keys::RELEASE]).await {
            Ok(_) => return Ok(()),
            Err(error) => retry.retry_if_conflict(error).await?,
        }
    }
}

/// The entries of objects that stay, with their current UIDs.
fn kept_entries(inventory: &Inventory, kept: &[(ManifestId, String)]) -> Vec<AppliedResourceMeta> {
    let entry = |(id, uid): &(ManifestId, String)| {
        Some(AppliedResourceMeta {
            uid: Some(uid.clone()),
            ..inventory.get(id)?.clone()
        })
    };
    kept.iter().filter_map(entry).collect()
}

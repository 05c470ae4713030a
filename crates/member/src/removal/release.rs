//! Releases objects that stay on a cluster: removes marks and owner references, then deletes the AppliedWork.
//!
//! The cluster's garbage collector deletes an object whose owner no longer exists, and another writer may restore the
//! owner reference at any moment. So the AppliedWork is deleted first, with orphan propagation, while a finalizer
//! holds it: nobody delivers for an AppliedWork that is being deleted. The finalizer is removed after a look has
//! found that no object refers to the AppliedWork any more. If the process dies in between, the next removal or
//! delivery finishes the release.

use std::time::Duration;

use kube::ResourceExt;
use windlass_api::finalizers;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::{ApiError, clock};
use windlass_render::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::member::Member;
use crate::removal::remover::{Fate, Progress, Removal, RemovalStep, Task};
use crate::rules::inventory::{Inventory, id_of, inventory_of};
use crate::rules::marks::works_of;

/// Finalizer on an AppliedWork that is being deleted: its objects must be released first.
const FINALIZER: &str = "windlass.dev/release";
/// Time between two passes. Requests that others sent before they saw the deletion arrive within it.
const PAUSE: Duration = Duration::from_millis(300);
/// Maximum number of passes in a row.
const MAX_PASSES: usize = 4;
/// Maximum number of attempts if a change conflicts with another writer.
const TRIES: usize = 5;

/// Whether an AppliedWork is deleted after its objects are released.
pub(crate) fn is_being_released(work: &AppliedWork) -> bool {
    work.metadata.deletion_timestamp.is_some() && is_held(work)
}

pub(crate) fn is_held(work: &AppliedWork) -> bool {
    finalizers::has(work, FINALIZER)
}

/// What has happened to released objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// Number of objects that still exist without an owner.
    pub number: usize,
    /// The problems with the others, sorted.
    pub broken: Vec<String>,
}

impl Member {
    /// Checks the objects that this engine has released because the cluster leaves.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub async fn kept(&self) -> Result<Kept, ApiError> {
        let promised = self.promised.lock().clone();
        let mut kept = Kept::default();
        for entry in &promised {
            match self.problem_with(entry).await? {
                Some(problem) => kept.broken.push(problem),
                None => kept.number += 1,
            }
        }
        kept.broken.sort();
        Ok(kept)
    }

    async fn problem_with(&self, entry: &AppliedResourceMeta) -> Result<Option<String>, ApiError> {
        let id = id_of(entry);
        let Some(kind) = self.kind_of(entry, &id).await? else {
            return Ok(Some(format!("{id} was deleted with its kind")));
        };
        let (namespace, name) = (id.namespace.as_deref(), id.name.as_str());
        let Some(live) = self.writer.get_dyn(&kind, namespace, name).await? else {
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

    /// See the module. Safe to repeat. Returns the objects that stay.
    pub(crate) async fn release_all(
        &self,
        work: AppliedWork,
        fate: Fate<'_>,
    ) -> Result<(RemovalStep, Vec<AppliedResourceMeta>), ApiError> {
        let about = Digest::of_bytes(b"removal");
        let name = work.name_any();
        let inventory = inventory_of(&work);
        self.hold(&work).await?;
        let mut waits = Vec::new();
        let (mut retry, mut progress) = (None, Progress::Routine);
        for pass in 0..MAX_PASSES {
            if pass > 0 {
                clock::sleep(PAUSE).await;
            }
            let removed = self
                .remove_entries(
                    inventory.entries(),
                    Task {
                        work: &work,
                        fate,
                        about,
                    },
                )
                .await?;
            if removed.waits.is_empty() && removed.released == 0 {
                self.let_go_of(&name).await?;
                return Ok((Removal::Done.into(), entries(&inventory, &removed.kept)));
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
        let removal = Removal::Waiting {
            for_what: waits,
            retry: retry.or(Some(PAUSE)),
        };
        Ok((RemovalStep { removal, progress }, Vec::new()))
    }

    /// Deletes an AppliedWork, which still exists until [`Self::let_go_of`].
    async fn hold(&self, work: &AppliedWork) -> Result<(), ApiError> {
        if work.metadata.deletion_timestamp.is_some() {
            return Ok(());
        }
        if let Some(held) = self.writer.add_finalizer(work, FINALIZER).await? {
            self.observe_work(held);
        }
        self.writer.orphan_work(work).await
    }

    /// Removes the finalizer from an AppliedWork, if it has it.
    pub(crate) async fn let_go_of(&self, name: &str) -> Result<(), ApiError> {
        let mut conflict = ApiError::transient("it keeps changing");
        for _ in 0..TRIES {
            // The garbage collector may have changed it in the meantime.
            let Some(work) = self.read_work(name).await?.filter(is_held) else {
                return Ok(());
            };
            match self.writer.remove_finalizers(&work, &[FINALIZER]).await {
                Err(error @ ApiError::Conflict(_)) => conflict = error,
                result => return result.map(drop),
            }
        }
        Err(conflict)
    }
}

/// The entries of objects that stay, with their current UIDs.
fn entries(inventory: &Inventory, kept: &[(ManifestId, String)]) -> Vec<AppliedResourceMeta> {
    let entry = |(id, uid): &(ManifestId, String)| {
        Some(AppliedResourceMeta {
            uid: Some(uid.clone()),
            ..inventory.get(id)?.clone()
        })
    };
    kept.iter().filter_map(entry).collect()
}

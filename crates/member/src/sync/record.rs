//! Keeps the AppliedWork up to date before and after the writes of a sync.

use kube::ResourceExt;
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, AppliedVersion, AppliedWorkStatus, Origin};
use windlass_cluster::ApiError;
use windlass_objects::hooks::record::HookRecord;
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::version_of;
use windlass_status::defaults::EffectiveApply;

use crate::client::works::AppliedWorkStore;
use crate::rules::inventory::{HANDED_OVER, is_creation_intent};
use crate::rules::jobs::JobState;
use crate::rules::marks::is_owned_by;
use crate::sync::facts::SyncContext;
use crate::sync::fights::fights_annotation;
use crate::sync::item::{ItemAction, SyncItem};

/// If somebody deletes an AppliedWork and keeps its objects, the cluster removes their owner references. The hub
/// may see that before the deletion. If it restored the owner references then, the cluster would delete the
/// objects with the AppliedWork. Likewise, after a restore of the cluster, the hub may see that objects are missing
/// before it sees that their AppliedWork is. An object that must be recorded first needs no check: that write fails.
///
/// A restore also makes the objects of an earlier version look like drift. Their repair must not skip the hooks that
/// the restored AppliedWork has not seen.
pub(crate) async fn ensure_work_is_current(
    works: &AppliedWorkStore,
    items: &[SyncItem<'_>],
    facts: &SyncContext,
) -> Result<(), ApiError> {
    let gets_owner_again = |item: &SyncItem<'_>| match &item.todo {
        ItemAction::Apply(basis) => basis.disowned || basis.absent && basis.note.is_none(),
        _ => false,
    };
    let relies_on_hooks = !facts.hooks.is_empty()
        && items
            .iter()
            .any(|it| matches!(it.todo, ItemAction::Apply(_)))
        && !facts.is_attempt_unrecorded();
    if !relies_on_hooks && !items.iter().any(gets_owner_again) {
        return Ok(());
    }
    let work = works.read(facts.work_name()).await?;
    let is_current = work.is_some_and(|work| {
        work.uid().as_ref() == Some(&facts.work_uid)
            && work.metadata.deletion_timestamp.is_none()
            && HookRecord::of(&work) == HookRecord::of(&facts.work)
    });
    match is_current {
        true => Ok(()),
        false => Err(ApiError::Conflict(format!(
            "AppliedWork {} has changed, or is being deleted",
            facts.work_name()
        ))),
    }
}

/// Records what is about to be applied, so that a crash leaves no unknown objects. Nor does it leave objects of a later
/// version than the recorded one, which a restored hub would take for drift and undo.
pub(crate) async fn write_ahead(
    works: &AppliedWorkStore,
    items: &[SyncItem<'_>],
    facts: &mut SyncContext,
) -> Result<(), ApiError> {
    let announces = items
        .iter()
        .any(|it| matches!(it.todo, ItemAction::Apply(_)))
        && facts.is_attempt_unrecorded();
    if add_pending_to_inventory(items, facts) || announces {
        put_inventory(works, facts.in_progress_record(), facts).await?;
    }
    Ok(())
}

/// As [`write_ahead`], for hooks. The cluster keeps its version while they run.
pub(crate) async fn write_ahead_of_hooks(
    works: &AppliedWorkStore,
    items: &[SyncItem<'_>],
    facts: &mut SyncContext,
) -> Result<(), ApiError> {
    if add_pending_to_inventory(items, facts) {
        put_inventory(works, version_of(&facts.work), facts).await?;
    }
    Ok(())
}

/// Records the fights before they are reported.
pub(crate) async fn record_fights(
    works: &AppliedWorkStore,
    items: &[SyncItem<'_>],
    facts: &mut SyncContext,
) -> Result<(), ApiError> {
    let text = fights_annotation(items);
    works
        .put_annotation(&mut facts.work, keys::FIGHTS, text)
        .await
}

pub(super) async fn put_inventory(
    works: &AppliedWorkStore,
    record: Option<AppliedVersion>,
    facts: &mut SyncContext,
) -> Result<(), ApiError> {
    let entries = facts.inventory.clone().into_status();
    facts.work = works.put_status(&facts.work, entries, record).await?;
    Ok(())
}

/// The objects that an earlier sync has recorded in order to create them, and that turned out to belong to others.
fn never_created_ids(items: &[SyncItem<'_>], facts: &SyncContext) -> Vec<ManifestId> {
    let is_intended = |id: &&ManifestId| facts.inventory.get(id).is_some_and(is_creation_intent);
    let others = items.iter().filter(|item| {
        let live = item.live.as_deref();
        matches!(item.todo, ItemAction::Nothing)
            && live.is_some_and(|live| !is_owned_by(live, &facts.work_uid))
    });
    others
        .map(SyncItem::id)
        .filter(is_intended)
        .cloned()
        .collect()
}

/// Makes the inventory list the objects that are about to be applied. Returns whether it has changed.
fn add_pending_to_inventory(items: &[SyncItem<'_>], facts: &mut SyncContext) -> bool {
    let wrong = never_created_ids(items, facts);
    let mut any = !wrong.is_empty();
    if any {
        facts.inventory = std::mem::take(&mut facts.inventory).without(&wrong);
    }
    for item in items {
        let note = match &item.todo {
            ItemAction::Apply(basis) => basis.note,
            ItemAction::KeepDrift(note) => *note,
            ItemAction::Nothing | ItemAction::Read | ItemAction::Compare => continue,
        };
        if let (Some(origin), Some(kind)) = (note, &item.kind) {
            any |= facts
                .inventory
                .record(item.ordinal, item.id(), &kind.resource.plural, origin);
        }
        let Some(entry) = facts.inventory.get_mut(item.id()) else {
            continue;
        };
        // After a crash, the old digest would make the hub's own change look like drift, or a Job that was never
        // created look finished.
        let misleads = match &item.live {
            Some(_) => facts.apply.keeps_drift() && !item.is_conditional,
            None => JobState::from_inventory_entry(entry, item.manifest).is_some(),
        };
        any |= misleads && entry.digest.take().is_some();
    }
    any
}

/// Records what was applied, if that has changed.
pub(crate) async fn record_result(
    works: &AppliedWorkStore,
    items: &[SyncItem<'_>],
    facts: &mut SyncContext,
) -> Result<(), ApiError> {
    for item in items
        .iter()
        .filter(|item| item.problem.is_none() && item.refusal.is_none() && !item.is_shared)
    {
        if let Some(entry) = facts.inventory.get_mut(item.id()) {
            update_entry(entry, item, facts.apply);
        }
    }
    let none = AppliedWorkStatus::default();
    let previous = facts.work.status.as_ref().unwrap_or(&none);
    // Orphan another placement's leftover objects first. Once the record names this placement, they would be deleted.
    let is_orphaned = || {
        let surplus = facts.obsolete_entries(items.iter().map(SyncItem::id));
        !facts.is_taken || surplus.is_empty()
    };
    let complete = items.iter().all(|item| item.problem.is_none()) && is_orphaned();
    let is_same =
        facts.inventory.entries() == previous.applied_resources.as_deref().unwrap_or_default();
    let recorded = version_of(&facts.work);
    let version = match (complete, is_same) {
        (true, _) => Some(facts.completed_record()),
        (false, true) => recorded.clone(),
        (false, false) => facts.in_progress_record(),
    };
    if !is_same || version != recorded {
        let entries = facts.inventory.clone().into_status();
        works.put_status(&facts.work, entries, version).await?;
    }
    Ok(())
}

/// Records the result of an item without a problem.
fn update_entry(entry: &mut AppliedResourceMeta, item: &SyncItem<'_>, apply: EffectiveApply) {
    let live = item.live.as_deref();
    let job = live.map_or(item.deleted_job, |live| {
        Some(JobState::of(item.id(), live)?.with_health_verdict(item.verdict.as_ref()))
    });
    let job = job.map(|state| state.inventory_digest(item.manifest));
    let Some(live) = live else {
        entry.digest = job.or(entry.digest.take());
        return;
    };
    let digest = job.or_else(|| Some(item.inventory_digest(apply)));
    let is_known = entry.uid == live.metadata.uid && entry.digest == digest;
    let source = item.manifest.source.as_ref();
    let source = source.map(|source| source.uid.clone());
    // After a restore, the hub's object has another UID and the same content. A later change must not look like a
    // replacement.
    let is_known = is_known
        && entry.ordinal != HANDED_OVER
        && (entry.source_uid.is_none() || entry.source_uid == source);
    // Others may change fields that the manifest does not set, which also changes the generation. That does not concern
    // this placement.
    if is_known && (!item.applied || entry.generation == live.metadata.generation) {
        return;
    }
    if item.met {
        entry.origin = Some(Origin::Adopted);
    }
    if item.took_fields {
        entry.manages_fields = Some(true);
    }
    entry.source_uid = source;
    entry.uid.clone_from(&live.metadata.uid);
    entry.version = Some(item.id().version.clone());
    entry.digest = digest;
    // The recorded generation proves that an object matches its manifest.
    let matches = item.differences().is_none() && item.retry.is_none();
    entry.generation = live.metadata.generation.filter(|_| matches);
    entry.ordinal = i32::try_from(item.ordinal).unwrap_or(i32::MAX);
}

/// Whether something will be written on the cluster.
pub(crate) fn needs_writes(items: &[SyncItem<'_>], facts: &SyncContext) -> bool {
    let applies = |item: &SyncItem<'_>| {
        matches!(
            item.todo,
            ItemAction::Apply(_) | ItemAction::KeepDrift(Some(_))
        )
    };
    let is_complete = items.iter().all(|item| item.problem.is_none());
    items.iter().any(applies)
        || !never_created_ids(items, facts).is_empty()
        || facts.work.annotations().get(keys::FIGHTS) != fights_annotation(items).as_ref()
        || is_complete && version_of(&facts.work) != Some(facts.completed_record())
        || !facts
            .obsolete_entries(items.iter().map(SyncItem::id))
            .is_empty()
}

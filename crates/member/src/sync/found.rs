//! Recognizes a copy of the app that the binding has not placed, from the objects that the sync has read anyway.

use windlass_api::conditions::ManifestReason;
use windlass_objects::availability::{Availability, assess};
use windlass_objects::deletion::{is_container, is_job, is_workload};
use windlass_objects::found::{FoundCopy, MayReplace, shows_running_app};
use windlass_objects::revision::{Kept, Known, Record, Unknown, text_of};
use windlass_objects::services::is_service;

use crate::rules::inventory::{HANDED_OVER, id_of};
use crate::rules::marks::{is_going, lacks_work};
use crate::rules::reclaim::is_untouched;
use crate::rules::released::ReleaseRecord;
use crate::rules::subset::{differing_paths, metadata_difference};
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::replicas::available_replicas;

/// What a sync does with such a copy.
pub(crate) enum CopyVerdict {
    TakeOver,
    /// It stays until the hub gives the cluster its turn.
    Wait(FoundCopy),
    /// It stays until a person decides.
    Keep(Kept),
}

/// None if there is no such copy.
pub(crate) fn judge_found_copy(
    items: &[SyncItem<'_>],
    facts: &SyncContext,
    known: &Known,
) -> Option<CopyVerdict> {
    let copy = FoundCopy {
        record: find_record(items, facts, known).filter(|_| !facts.is_taken)?,
        is_available: !items.iter().any(|it| is_unavailable(it, facts)),
    };
    if known.accepted.as_ref() == Some(&copy.record)
        || is_desired_version(&Record::parse(&copy.record), items, facts, known)
            && !(facts.terms.may_replace == MayReplace::Nothing
                && is_edited_since_release(items, facts))
    {
        return Some(CopyVerdict::TakeOver);
    }
    let may_replace = facts.terms.may_replace;
    let is_lost = copy
        .revision_of(&known.wanted.placement_uid)
        .is_some_and(|it| {
            // The hub may since have made and deleted a snapshot with that index.
            let was_kept = known.kept.as_ref() == Some(&copy.record);
            was_kept && !known.snapshots.contains_key(&it.index)
                || !known.has_revision(&it)
                || matches!(may_replace, MayReplace::UpToIndex(index) if it.index > index)
        });
    Some(match may_replace {
        _ if is_lost => CopyVerdict::Keep(Kept {
            why: Unknown::Version,
            record: copy.record,
        }),
        MayReplace::Nothing => CopyVerdict::Wait(copy),
        MayReplace::UpToIndex(_) | MayReplace::Anything => CopyVerdict::TakeOver,
    })
}

/// The record of the copy: from the AppliedWork, from the objects that a leave has released, or else an empty one.
fn find_record(items: &[SyncItem<'_>], facts: &SyncContext, known: &Known) -> Option<String> {
    let applied = Record::read(&facts.work);
    let revision = applied.revision.as_ref();
    let is_others = revision.is_some_and(|it| it.is_of_other_binding(&known.wanted));
    if !is_others && applied.digest.is_some() {
        return None;
    }
    let is_sign = shows_running_app(items.iter().map(|it| it.manifest));
    let signs = items.iter().filter(|it| is_sign(it.manifest));
    let mut signs = signs
        .filter_map(|it| Some((it, it.live.as_deref()?)))
        .filter(|(_, live)| !is_going(live));
    if let Some(released) = signs
        .clone()
        .find_map(|(_, live)| ReleaseRecord::read(&live.metadata))
    {
        return Some(released.version);
    }
    if is_others {
        let obsolete = facts.obsolete_entries(items.iter().map(SyncItem::id));
        let is_renamed =
            applied.digest.is_some() && obsolete.iter().any(|it| is_workload(&id_of(it)));
        let runs = is_renamed || signs.next().is_some();
        return text_of(&facts.work).filter(|_| runs).map(str::to_owned);
    }
    // An orphaned object looks like anybody's, so only a workload that serves counts.
    let runs = signs.any(|(item, live)| {
        let is_adopted = matches!(item.todo, ItemAction::Apply(_)) && !facts.owns(item.id(), live);
        is_workload(item.id())
            && (is_adopted || is_handed_over(item, facts) || awaits_hand_over(item, facts))
            && (!is_unavailable(item, facts) || available_replicas(item) > Some(0))
    });
    // Another app's Service serves, too, even if this app has its own workloads.
    let mut services = items.iter().filter(|it| is_service(it.id()));
    let takes_traffic = services.any(|it| is_handed_over(it, facts) || awaits_hand_over(it, facts));
    (runs || takes_traffic).then(String::new)
}

/// Whether an object still runs as it did in another app.
fn is_handed_over(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    let entry = facts.inventory.get(item.id());
    entry.is_some_and(|it| it.ordinal == HANDED_OVER)
}

/// Whether another app has an object, and the cluster has not had its turn. All clusters hand it over at the same time,
/// so the turn must come before the conflict is reported.
fn awaits_hand_over(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    let reason = item.problem.as_ref().map(|it| it.reason);
    facts.terms.may_replace == MayReplace::Nothing
        && reason == Some(ManifestReason::FailedToTakeOver)
        && item.live.as_deref().is_some_and(|it| !lacks_work(it))
}

fn is_unavailable(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    match item.live.as_deref() {
        Some(live) if awaits_hand_over(item, facts) => matches!(
            assess(item.id(), live),
            Availability::NotYet(_) | Availability::Failed(_)
        ),
        _ => item.is_unavailable(),
    }
}

fn is_desired_version(
    record: &Record,
    items: &[SyncItem<'_>],
    facts: &SyncContext,
    known: &Known,
) -> bool {
    let mut digests = known.equal.iter().chain([&facts.digest]);
    let has_digest = record
        .digest
        .as_ref()
        .is_some_and(|text| digests.any(|it| it.is(text)));
    // A digest includes the counts of divided replicas, which a new binding doesn't know.
    let needs_comparison = record
        .revision
        .as_ref()
        .is_none_or(|it| facts.terms.counts.is_some() && known.wanted.hash.starts_with(&it.hash));
    has_digest || needs_comparison && !items.iter().any(|it| changes_content(it, facts))
}

/// Whether somebody has changed a copy since the placement released it. Its old version would take their fields and
/// objects back, and the next one might then delete them.
fn is_edited_since_release(items: &[SyncItem<'_>], facts: &SyncContext) -> bool {
    let record =
        |item: &SyncItem<'_>| ReleaseRecord::of(&item.live.as_ref()?.metadata, &facts.lineage);
    let is_edited = |item: &SyncItem<'_>| match item.live.as_deref().zip(record(item)) {
        Some((live, record)) => {
            !is_untouched(live, &record)
                || metadata_difference(&item.manifest_with_live_values(live), live).is_some()
        }
        // A Job may have expired, and a shared Namespace or CRD has the record of another placement.
        None => !is_job(item.id()) && !is_container(item.id()),
    };
    let is_ours = |item: &SyncItem<'_>| {
        item.live
            .as_deref()
            .is_some_and(|it| facts.owns(item.id(), it))
    };
    items.iter().any(|it| record(it).is_some())
        && items
            .iter()
            .any(|it| matches!(it.todo, ItemAction::Apply(_)) && !is_ours(it) && is_edited(it))
}

/// Whether an apply would do more than to mark or scale an object.
fn changes_content(item: &SyncItem<'_>, facts: &SyncContext) -> bool {
    let is_content = |path: &str| {
        !path.starts_with("/metadata/") && Some(path) != item.divided_replicas_pointer()
    };
    (matches!(item.todo, ItemAction::Apply(_)) || awaits_hand_over(item, facts))
        && !item.is_namespace()
        && item.live.as_deref().is_none_or(|live| {
            let paths = differing_paths(&item.manifest_with_live_values(live), live);
            paths.iter().any(|it| is_content(it))
        })
}

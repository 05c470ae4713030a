//! The step that writes down what happens to versions.
//!
//! | what happens | the ledger |
//! |---|---|
//! | a run begins, or a cluster gets a version without one | has that version as the newest |
//! | a stage of a run ends | has that stage's verdict |
//! | a run succeeds; in a rolling update, a version that was available is replaced | says that it has succeeded |
//! | a run fails or is aborted before its version has succeeded | rejects that version |
//! | a person goes back | rejects the versions after the target |
//! | a person asks for a rejected version | no longer rejects it |

mod adoption;
mod running;
mod runs;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::decisions::RollbackTarget;
use windlass_api::registry::keys;

pub(super) use self::adoption::read_context;
pub(super) use self::runs::is_for_latest;
use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::evidence::{Evidence, LoadedVersion};
use super::ledger::{Entry, Ledger, Outcome, Version, key_of};
use super::stored::StoredBinding;
use crate::owner::parent_of_named;

pub(super) fn record_versions<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let (observed, latest) = (context.observed, context.latest_version());
    let mut ledger = context.ledger.clone();
    if let Some(entry) = ledger.entry_mut(&latest.digest) {
        // After a restore or a revert, the same version has other snapshots.
        entry.version.clone_from(latest);
    }
    runs::record_runs(context, &draft.plan.runs, &mut ledger);
    record_successes_without_stages(context, &mut ledger);
    if is_latest_arriving(context, draft) {
        ledger.make_newest(latest);
    }
    match observed.decided.requested_rollback() {
        Some(target) if ledger.rollback.as_ref() != Some(&target) => {
            ledger.go_back(target.index, |it| is_target(&target, it));
            ledger.rollback = Some(target);
        }
        None if context.is_latest_known() && !ledger.is_rejected(&latest.digest) => {
            ledger.rollback = None;
        }
        _ => {}
    }
    reject_latest_with_running(context, &mut ledger);
    add_unknown_target(context, draft, &mut ledger);
    record_retry(context, draft, &mut ledger);
    running::note_running_versions(context, &draft.clusters, &mut ledger);
    draft.ledger = Some(ledger);
}

/// Whether a cluster gets the version on the hub without a run, or has got it unnoticed.
fn is_latest_arriving<'a>(context: &'a PlanContext<'a>, draft: &PlanDraft<'a>) -> bool {
    let (latest, evidence) = (context.latest_version(), Evidence::new(context));
    let newest = context.ledger.versions.last();
    if !context.is_latest_known() || newest.is_some_and(|it| it.version.digest == latest.digest) {
        return false;
    }
    let loaded = LoadedVersion::new(context, latest);
    let arrives = |cluster: &ClusterPlan<'_>| {
        let has = cluster.version_after_plan();
        let Some(has) = has.filter(|it| loaded.is(&cluster.name, it)) else {
            return false;
        };
        let is_changed = cluster
            .version_before_plan()
            .is_some_and(|had| !had.has_content_of(has));
        is_changed && !context.observed.uses_runs() || !evidence.is_known(&cluster.name, has)
    };
    draft.clusters.iter().any(arrives)
}

/// A version that came without a run has succeeded if it was available. That is noted when the next one comes, which
/// saves a write. With automatic runs it must be on all clusters, because it then counts for their stages.
fn record_successes_without_stages<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let has_auto_runs = context.observed.auto_run_settings().is_some();
    let all = ledger.versions.iter_mut();
    for entry in all.filter(|it| it.outcome == Outcome::Open && it.stages.is_none()) {
        if !has_auto_runs && entry.version.digest == context.latest_version().digest {
            continue;
        }
        let loaded = LoadedVersion::new(context, &entry.version);
        let is_it =
            |cluster: &str, version: &Option<_>| Some(loaded.is(cluster, version.as_ref()?));
        let all = context.selected_bindings();
        let has_succeeded = match has_auto_runs {
            true => {
                let mut versioned = all
                    .filter_map(|it| is_it(it.cluster, &it.version))
                    .peekable();
                versioned.peek().is_some() && versioned.all(|it| it)
            }
            false => all.clone().any(|it| {
                let before = it.record.last_available.as_ref();
                let before =
                    before.and_then(|had| context.versions.resolve_record(it.cluster, had));
                [&it.last_available, &before]
                    .iter()
                    .any(|had| is_it(it.cluster, had) == Some(true))
            }),
        };
        if has_succeeded {
            entry.outcome = Outcome::Succeeded;
        }
    }
}

/// The version on the hub has no entry if it has changed no cluster. It then shares the rejection of the one that they run.
fn reject_latest_with_running<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let (before, latest) = (&context.ledger, context.latest_version());
    let is_same_as_left = |running: &'a Entry| {
        let both = [&running.version, latest].map(|it| LoadedVersion::new(context, it));
        let is_same = |it: &StoredBinding<'_>| {
            both[0]
                .on(it.cluster)
                .is_some_and(|left| both[1].is(it.cluster, &left))
        };
        !running.is_rejected()
            && ledger.is_rejected(&running.version.digest)
            && context.selected_bindings().all(is_same)
    };
    // A rollback may be older than the ledger.
    let reported = context.observed.placement.rollback();
    let undone = reported.and_then(|it| it.undoes.as_ref());
    let was_undone =
        ledger.rollback.is_some() && undone.is_some_and(|it| it.digest == latest.digest);
    if ledger.entry(&latest.digest).is_none()
        && (was_undone || before.running().is_some_and(is_same_as_left))
    {
        ledger.add(latest).outcome = Outcome::Rejected;
    }
}

/// `--to` can take a rolling update to a version that the ledger lacks.
fn add_unknown_target(
    context: &PlanContext<'_>,
    draft: &PlanDraft<'_>,
    ledger: &mut Ledger,
) -> Option<()> {
    let (observed, target) = (context.observed, ledger.rollback.as_ref()?);
    if ledger.with_resources(&target.hash).is_some() {
        return None;
    }
    let all = draft.clusters.iter();
    let all = all.filter_map(|it| Some((&*it.name, it.version_after_plan()?)));
    let back = all.filter(|(_, it)| observed.groups.hash_of(&it.snapshot) == Some(&target.hash));
    let (_, first) = back.clone().next()?;
    let (index, apply) = (
        observed.groups.index_of(&first.snapshot)?,
        first.apply.to_strategy(),
    );
    let each = back.map(|(name, it)| (name, it.overrides.as_snapshots()));
    ledger.add(&observed.version_on_clusters(index, Some(&apply), each)?);
    Some(())
}

/// Whether the rollback of a rolling update asks for a version.
fn is_target(target: &RollbackTarget, version: &Version) -> bool {
    let is_dropped = |text: &String| {
        parent_of_named(&key_of(text)).is_some_and(|it| target.without.contains(&it.to_string()))
    };
    version.has_resources(&target.hash)
        && target
            .overrides
            .iter()
            .all(|it| version.overrides.contains(it))
        && !version.overrides.iter().any(is_dropped)
}

/// A rolling update has no run that could stand for `windlass run retry`, so the request is on the placement. The same
/// write that grants it also removes it.
fn record_retry(context: &PlanContext<'_>, draft: &mut PlanDraft<'_>, ledger: &mut Ledger) {
    let request = context.observed.placement.annotations().get(keys::RETRY_OF);
    if request.is_none_or(String::is_empty) || !context.is_latest_known() {
        return;
    }
    let entry = ledger.entry_mut(&context.latest_version().digest);
    if let Some(entry) = entry.filter(|it| it.is_rejected()) {
        entry.outcome = Outcome::Open;
    }
    draft.plan.annotations.push((keys::RETRY_OF, String::new()));
}

/// The last step of the ledger. One that says no more than the bindings do is not stored.
pub(super) fn store_ledger<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let Some(mut ledger) = draft.ledger.take() else {
        return;
    };
    let (observed, is_changed) = (context.observed, ledger != context.ledger);
    let is_needed = match observed.decided.get(keys::LEDGER) {
        Some(_) => is_changed,
        None => {
            is_changed && observed.uses_runs()
                || ledger.versions.len() > 1
                || ledger.rollback.is_some()
        }
    };
    if is_needed {
        ledger.shorten();
        draft.plan.ledger = Some(json!(ledger).to_string());
    }
}

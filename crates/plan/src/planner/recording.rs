//! The step that writes down what happens to versions.
//!
//! | what happens | the ledger |
//! |---|---|
//! | a run begins, or a cluster gets a version without one | has that version as the newest |
//! | a stage of a run ends | has that stage's verdict |
//! | a run succeeds; in a rolling update, a version that was available is replaced | says that it has succeeded |
//! | a run fails or is aborted before its version has succeeded | rejects that version |
//! | a run succeeds, or takes its clusters back | has their version as the target |
//! | a person goes back | has the target, and rejects the versions after it |
//! | a person asks for a rejected version | no longer rejects it, unless another one comes first |

mod adoption;
mod running;
mod runs;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::decisions::RollbackRequest;
use windlass_api::registry::keys;

pub(super) use self::adoption::read_context;
pub(super) use self::runs::is_for_latest;
use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::desired::version_of_request;
use super::draft::PlanDraft;
use super::evidence::{Evidence, LoadedVersion};
use super::ledger::{Entry, Ledger, Outcome, Target};
use super::stored::StoredBinding;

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
        Some(request) => record_request(context, request, &mut ledger),
        None if context.is_latest_known() && !ledger.is_rejected(&latest.digest) => {
            ledger.rollback = None;
            ledger.target.take_if(|it| it.run.is_none());
        }
        None => {}
    }
    reject_latest_with_running(context, &mut ledger);
    record_retry(context, draft, &mut ledger);
    running::note_running_versions(context, &draft.clusters, &mut ledger);
    ledger.settle_retries(&latest.digest);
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
        is_changed && !context.observed.uses_runs()
            || evidence.position_of(&cluster.name, has).is_none()
    };
    draft.clusters.iter().any(arrives)
}

/// A version that came without a run has succeeded if it was available. That is noted when the next one comes, which
/// saves a write. With automatic runs it must be on all clusters, because it then counts for their stages.
fn record_successes_without_stages<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let has_auto_runs = context.observed.auto_run_settings().is_some();
    let all = ledger.versions.iter_mut();
    for entry in
        all.filter(|it| it.outcome == Outcome::Open && it.stages.is_none() && !it.awaits_retry)
    {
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

/// Makes the version that a person asks for the target of a rolling update.
fn record_request(context: &PlanContext<'_>, request: RollbackRequest, ledger: &mut Ledger) {
    // With runs, a request is from before the placement had them. It must add no version that no run has seen.
    let uses_runs = context.observed.uses_runs();
    if ledger.rollback.as_ref() == Some(&request) && (uses_runs || ledger.target.is_some()) {
        return;
    }
    let version = version_of_request(context, &request).ok();
    version.iter().for_each(|it| ledger.go_back(it));
    if !uses_runs {
        ledger.target = version.map(|it| Target {
            version: ledger.add(&it).version.digest.clone(),
            is_back: true,
            ..Target::default()
        });
    }
    ledger.rollback = Some(request);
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
        entry.reopen();
    }
    draft.plan.annotations.push((keys::RETRY_OF, String::new()));
}

/// Stores the ledger if it has changed. A rolling update needs none before its second version.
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

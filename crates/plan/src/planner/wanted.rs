//! Whether the version of a run is still wanted. This concerns automatic runs and retries, while the version on the hub
//! has not had its run. The first matching row applies:
//!
//! | situation | the run |
//! |---|---|
//! | it is rolling back, or a user has stopped it | stays as it is |
//! | the next automatic run exists, and has not taken over yet | is replaced |
//! | it is a catch-up run, and the placement is paused | finishes |
//! | the hub has the last version that succeeded again | is withdrawn |
//! | it has changed no cluster | is replaced |
//! | the hub has the version that succeeded before the last one | is replaced |
//! | `onNewVersion` is Replace | is replaced |
//! | otherwise | finishes |
//!
//! A run that has changed no cluster is also withdrawn if the version on the hub has succeeded in another run.

use std::collections::HashSet;

use kube_core::ResourceExt;
use windlass_api::class::OnNewVersion;
use windlass_api::conditions::RunCondition;
use windlass_api::registry::keys;
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{is_initialized, is_over};
use windlass_status::runs::{self, clusters, has_started_rollback, is_changed_by_run};

use super::context::PlanContext;
use super::gates::automatic::{AutoRunIntent, is_automatic, is_catch_up};
use super::gates::hold::RolloutChange;
use super::gates::is_rollback;

/// What becomes of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RunDisposition {
    Finishes,
    /// It starts no more clusters, and the run of the new version takes over.
    Replaced,
    /// It ends, and takes its clusters back.
    Withdrawn,
}

/// Whether the version on the hub will get an automatic run that it has not had yet.
pub(super) fn is_latest_due_for_run(context: &PlanContext<'_>) -> bool {
    context.observed.auto_run_settings().is_some()
        && context.is_latest_known()
        && context.selected_bindings().next().is_some()
        && !context.has_latest_had_run()
}

/// Whether that version is more than a revert to what a rollback brings back anyway.
pub(super) fn is_fix_waiting(context: &PlanContext<'_>) -> bool {
    is_latest_due_for_run(context) && !context.is_latest_last_success()
}

/// What a run and its placement report while the version on the hub waits for that run.
pub(super) fn newer_version_message(context: &PlanContext<'_>) -> String {
    format!("A newer version waits: version {}", context.latest.index)
}

/// Whether a run's rollback gives way to a fix before it is stuck. With `Replace`, it does once all its bindings are
/// written, because then no cluster stays on the failed version.
pub(super) fn rollback_yields_early(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let settings = context.observed.auto_run_settings();
    let Some(stages) = run
        .status
        .as_ref()
        .and_then(|it| it.rollback_status.as_ref())
    else {
        return false;
    };
    let written = context
        .selected_bindings()
        .filter(|it| it.is_updated_by(run) && it.record.rolled_back.is_some());
    let written: HashSet<&str> = written.map(|it| it.cluster).collect();
    settings.is_some_and(|it| it.on_new_version == Some(OnNewVersion::Replace))
        && run.spec.state == Some(RunState::Run)
        && !is_revert_to_good_version(context)
        && stages.iter().flat_map(|it| &it.clusters).all(|it| {
            runs::is(&it.conditions, RunCondition::Skipped)
                || runs::is(&it.conditions, RunCondition::Succeeded)
                || runs::is(&it.conditions, RunCondition::Started)
                    && written.contains(&*it.cluster_name)
        })
}

/// Whether the version on the hub has succeeded last, or before that. Its run is then a rollback.
pub(super) fn is_revert_to_good_version(context: &PlanContext<'_>) -> bool {
    context
        .ledger
        .is_recent_success(&context.latest_version().digest)
}

/// Whether the version on the hub has succeeded while the run of another one was stopped before its first cluster.
fn is_overtaken(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    context.is_latest_known()
        && context.is_latest_last_success()
        && AutoRunIntent::of(run).is_some_and(|it| {
            it.catch_up.is_none() && it.version.digest != context.latest_version().digest
        })
        && !clusters(run).any(is_changed_by_run)
}

/// Whether the hub has recorded another run, which takes over once it starts. Its version no longer counts as due.
fn has_successor(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let last = context
        .ledger
        .run
        .as_ref()
        .filter(|uid| run.metadata.uid.as_ref() != Some(*uid));
    let mut open = context.observed.runs.iter().map(|open| &*open.run);
    let next = last.and_then(|uid| open.find(|it| it.metadata.uid.as_ref() == Some(uid)));
    next.is_some_and(|next| !is_over(next) && (is_automatic(run) || !is_initialized(next)))
}

/// Whether a run has changed a cluster. It records the start before it writes the binding.
fn has_changed_cluster(context: &PlanContext<'_>, run: &UpdateRun) -> bool {
    let mut started = clusters(run).filter(|it| is_changed_by_run(it));
    started.any(|entry| {
        let stored = context.stored.iter();
        let mut bindings = stored
            .filter(|it| it.cluster == entry.cluster_name)
            .peekable();
        runs::find(&entry.conditions, RunCondition::Succeeded).is_some()
            || bindings.peek().is_none()
            || bindings.any(|it| it.is_updated_by(run))
    })
}

pub(super) fn run_disposition(context: &PlanContext<'_>, run: &UpdateRun) -> RunDisposition {
    let (observed, settings) = (context.observed, context.observed.auto_run_settings());
    let is_ours = is_automatic(run) || run.annotations().contains_key(keys::RETRY_OF);
    let Some(settings) = settings
        .filter(|_| is_ours && !has_started_rollback(run) && run.spec.state == Some(RunState::Run))
    else {
        return RunDisposition::Finishes;
    };
    if has_successor(context, run) {
        return RunDisposition::Replaced;
    }
    if is_catch_up(run) && !observed.allows_change(RolloutChange::NewTarget) {
        return RunDisposition::Finishes;
    }
    let is_replaceable = || {
        !has_changed_cluster(context, run) || settings.on_new_version == Some(OnNewVersion::Replace)
    };
    // A change that waits for its snapshot is a new version in a moment. A window must not open for the old one.
    let is_changing = observed.snapshot_waits && observed.refused.is_none()
        || observed.overrides.has_pending_snapshot();
    if is_changing && is_replaceable() {
        return RunDisposition::Replaced;
    }
    if !is_latest_due_for_run(context) {
        return match is_overtaken(context, run) {
            true => RunDisposition::Withdrawn,
            false => RunDisposition::Finishes,
        };
    }
    if context.is_latest_last_success() {
        return match is_catch_up(run) || is_rollback(run, &observed.bindings) {
            true => RunDisposition::Finishes,
            false => RunDisposition::Withdrawn,
        };
    }
    match is_replaceable() || is_revert_to_good_version(context) {
        true => RunDisposition::Replaced,
        false => RunDisposition::Finishes,
    }
}

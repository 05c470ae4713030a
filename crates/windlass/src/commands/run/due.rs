//! Waits for the automatic run of a version that was just placed. Until that exists, an app's last run is about the
//! previous version, and a user or a pipeline would take it for their own.

use std::time::Duration;

use kube::ResourceExt;
use tokio::sync::watch;
use windlass_aggregator::is_change_pending;
use windlass_aggregator::readiness::Readiness;
use windlass_api::ObjectKey;
use windlass_api::class::{GateCondition, GateReason, class_of};
use windlass_api::placement::PerClusterPlacementStatus as Entry;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::{Writer, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::{Failure, lease, retry, rollback};
use windlass_status::conditions::find;
use windlass_status::decisions::rollback_condition;
use windlass_status::runs::{has_succeeded, index_used};
use windlass_views::placement::entries;
use windlass_views::placement::gates::auto_run;
use windlass_views::run::has_ended;
use windlass_views::table::line;

use super::DETAILS_TIMEOUT;
use crate::flags::app::App;
use crate::terminal::follow::with_timeout;

/// How long a command without `--timeout` waits for a run that is due.
const PATIENCE: Duration = Duration::from_secs(5);

/// Gives the hub a moment to start a run that is due. Fails if that still doesn't exist, or can't start.
pub(crate) async fn wait_briefly(hub: &Writer, app: &App, flags: &str) -> Result<(), Failure> {
    let placement = rollback::read_placement(hub, &app.placement).await;
    if !placement.is_ok_and(|it| is_run_coming(&it)) {
        return Ok(());
    }
    let waiting = wait_for_automatic_run(hub, &app.placement);
    with_timeout(Some(PATIENCE), waiting, |_| starts_soon(&app.name, flags)).await
}

pub(crate) fn starts_soon(name: &str, flags: &str) -> String {
    format!(
        "the automatic update run of {name} has not started yet; to wait for it and follow it: windlass run watch \
         {name}{flags}"
    )
}

/// Returns when a run is in progress, or none is due. Users who can't read the placement don't wait.
pub(crate) async fn wait_for_automatic_run(hub: &Writer, key: &ObjectKey) -> Result<(), Failure> {
    let (notifier, mut changes) = watch::channel(());
    let cache = wait::watch_placement(hub.client(), key, &notifier);
    let until = clock::monotonic() + DETAILS_TIMEOUT;
    drop(wait::for_cache_sync(&cache, "watching the placement", until, Some("no answer")).await);
    let waiting = async {
        let mut printed = None;
        loop {
            changes.mark_unchanged();
            let Some(placement) = cache.get(key).filter(|it| may_need_run(it)) else {
                return Ok(());
            };
            if rollback::list_runs(hub, key)
                .await?
                .iter()
                .any(retry::is_active)
            {
                return Ok(());
            }
            if let Some(why) = why_no_run_starts(&placement) {
                return Err(why.into());
            }
            let cause = current_message(&placement, GateReason::RunInProgress);
            if let Some(cause) = cause.filter(|it| printed.as_ref() != Some(it)) {
                eprintln!("{key}: {cause}");
                printed = Some(cause);
            }
            changes.changed().await?;
        }
    };
    let result = lease::warn_during(hub.client(), waiting).await;
    cache.stop();
    result
}

/// Whether a placement without a run is about to get one.
pub(crate) fn is_run_coming(placement: &Placement) -> bool {
    may_need_run(placement) && why_no_run_starts(placement).is_none()
}

fn why_no_run_starts(placement: &Placement) -> Option<String> {
    current_message(placement, GateReason::RunNotStarted)
}

/// The message of the condition AutoRun, if it has this reason for the current spec.
fn current_message(placement: &Placement, reason: GateReason) -> Option<String> {
    let found = auto_run(placement, reason)?;
    (found.observed_generation >= placement.metadata.generation).then(|| line(&found.message))
}

/// Fails if a change waits for a run that nobody has started, because the last run's result is not about it.
pub(crate) async fn refuse_earlier_run(
    hub: &Writer,
    app: &App,
    run: &UpdateRun,
) -> Result<(), Failure> {
    if !has_ended(run) {
        return Ok(());
    }
    let placement = rollback::read_placement(hub, &app.placement).await;
    let waits = [GateReason::Paused.as_str(), reasons::ROLLOUT_PENDING];
    // After a rollback, the latest version waits on purpose.
    let placement = placement.ok().filter(|it| rollback_condition(it).is_none());
    // The status may not have caught up with the end of this run.
    let placement = placement.filter(|it| has_change_beyond(it, run));
    let readiness = placement.and_then(|it| Readiness::reported(&it));
    match readiness.filter(|it| waits.contains(&&*it.reason)) {
        Some(waiting) => Err(format!(
            "the last update run, {}, has ended, and {} still waits: {}",
            run.name_any(),
            app.name,
            line(&waiting.message)
        )
        .into()),
        None => Ok(()),
    }
}

/// Whether there is a newer version than the run's, or its success has left changed overrides or a new cluster.
fn has_change_beyond(placement: &Placement, run: &UpdateRun) -> bool {
    let is_behind = |it: &Entry| is_change_pending(it) || it.observed_resource_index.is_none();
    index_used(run) != placement.versions().last().map(|it| it.index)
        || has_succeeded(run) && entries(placement).iter().any(is_behind)
}

/// Whether the hub wants to start a run, or has yet to decide that.
fn may_need_run(placement: &Placement) -> bool {
    let all = placement
        .status
        .as_ref()
        .and_then(|it| it.conditions.as_deref());
    let Some(all) = all else {
        return class_of(placement).is_some();
    };
    let ready = find(all, condition_types::READY);
    let Some(auto_run) = find(all, GateCondition::AutoRun.as_str()) else {
        // The status may still be about a rolling update. A new class changes no generation.
        let is_outdated = find(all, GateCondition::ClassReady.as_str()).is_none()
            || ready.is_some_and(|it| it.observed_generation < placement.metadata.generation);
        return class_of(placement).is_some() && is_outdated;
    };
    ready.is_some_and(|it| it.reason == reasons::SNAPSHOT_PENDING)
        || auto_run.observed_generation < placement.metadata.generation
        || matches!(
            GateReason::parse(&auto_run.reason),
            Some(GateReason::RunInProgress | GateReason::RunNotStarted)
        )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::placements::{condition, placement};
    use crate::testing::runs::run;

    #[test]
    fn a_run_is_outdated_by_a_newer_version_or_by_what_its_success_has_left() {
        let pending = condition("ChangePending", "True", "ChangePending", "");
        let updated = json!({"clusterName": "a", "observedResourceIndex": "2"});
        let overridden =
            json!({"clusterName": "a", "observedResourceIndex": "2", "conditions": [pending]});
        let new = json!({"clusterName": "a"});
        for (index, succeeded, entry, expected) in [
            ("2", "True", &updated, false),
            ("2", "False", &overridden, false),
            ("2", "True", &overridden, true),
            ("2", "True", &new, true),
            ("1", "True", &updated, true),
            ("1", "False", &updated, true),
        ] {
            let versions = json!([{"index": 2, "clusters": 1, "started": 1}]);
            let placement = placement(
                "web",
                &json!({"versions": versions, "placementStatuses": [entry]}),
            );
            let end = condition("Succeeded", succeeded, "Ended", "");
            let status = json!({"resourceSnapshotIndexUsed": index, "conditions": [end]});
            let run = run("Run", &status);
            assert_eq!(
                has_change_beyond(&placement, &run),
                expected,
                "{index} {succeeded} {entry}"
            );
        }
    }

    #[test]
    fn the_last_run_counts_only_if_the_hub_needs_no_other() {
        // The reasons of AutoRun and Ready, and the generation. The status is about generation 1.
        for (auto_run, ready, generation, expected) in [
            (Some("UpToDate"), "Available", 1, false),
            (Some("VersionNotRolledOut"), "VersionNotRolledOut", 1, false),
            (Some("Paused"), "Paused", 1, false),
            (None, "RolloutPending", 2, false),
            (Some("UpToDate"), "Available", 2, true),
            (Some("UpToDate"), "SnapshotPending", 1, true),
            (Some("RunInProgress"), "RunInProgress", 1, true),
            (Some("RunNotStarted"), "RunNotStarted", 1, true),
        ] {
            let mut conditions = vec![condition("Ready", "True", ready, "")];
            conditions.extend(auto_run.map(|it| condition("AutoRun", "True", it, "")));
            for condition in &mut conditions {
                condition["observedGeneration"] = json!(1);
            }
            let mut placement = placement("web", &json!({ "conditions": conditions }));
            placement.metadata.generation = Some(generation);
            assert_eq!(
                may_need_run(&placement),
                expected,
                "{auto_run:?} {ready} {generation}"
            );
        }
    }
}

//! Reads the status of an update run.

use windlass_api::class::GateReason;
use windlass_api::conditions::RunCondition;
use windlass_api::registry::reasons;
use windlass_api::run::{ClusterStatus, StageStatus, TaskStatus, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_api::{Condition, text};

use crate::conditions;

/// The stages that update clusters, and then the deletion stage. The stages of a rollback are not included.
pub fn stages(status: &UpdateRunStatus) -> impl Iterator<Item = &StageStatus> {
    let stages = status.stages_status.iter().flatten();
    stages.chain(&status.deletion_stage_status)
}

/// The clusters that a run updates, in order.
pub fn clusters_in(status: &UpdateRunStatus) -> impl Iterator<Item = &ClusterStatus> {
    let stages = status.stages_status.iter().flatten();
    stages.flat_map(|stage| &stage.clusters)
}

/// Like [`clusters_in`], for the stored status of a run.
pub fn clusters(run: &UpdateRun) -> impl Iterator<Item = &ClusterStatus> {
    run.status.iter().flat_map(clusters_in)
}

/// The clusters from which a run removes the placement, or has removed it.
pub fn emptied_clusters(status: &UpdateRunStatus) -> impl Iterator<Item = &str> {
    let all = status
        .deletion_stage_status
        .iter()
        .flat_map(|it| &it.clusters);
    all.filter(|it| !is(&it.conditions, RunCondition::Skipped))
        .map(|it| it.cluster_name.as_str())
}

/// [`emptied_clusters`] as in "2 clusters: east, west"; none if there are none.
#[must_use]
pub fn describe_emptied_clusters(status: &UpdateRunStatus) -> Option<String> {
    const NAMED: usize = 20;
    let names = Vec::from_iter(emptied_clusters(status));
    let count = text::count(names.len(), "cluster");
    (!names.is_empty()).then(|| format!("{count}: {}", text::some_of(names, NAMED)))
}

/// The tasks before a stage, and then those after it.
pub fn tasks(stage: &StageStatus) -> impl Iterator<Item = &TaskStatus> {
    let before = stage.before_stage_task_status.iter().flatten();
    before.chain(stage.after_stage_task_status.iter().flatten())
}

/// The index of the resource snapshot that an initialized run rolls out.
#[must_use]
pub fn index_used(run: &UpdateRun) -> Option<u64> {
    let status = run.status.as_ref()?;
    status.resource_snapshot_index_used.as_ref()?.parse().ok()
}

/// A condition of a run, stage, cluster or task.
#[must_use]
pub fn find(list: &Option<Vec<Condition>>, type_: RunCondition) -> Option<&Condition> {
    conditions::find(list.as_deref()?, type_.as_str())
}

/// Whether a condition of a run, stage, cluster or task is True.
#[must_use]
pub fn is(list: &Option<Vec<Condition>>, type_: RunCondition) -> bool {
    conditions::is_true(list.as_deref().unwrap_or_default(), type_.as_str())
}

/// A condition of a run whose type is not a [`RunCondition`].
#[must_use]
pub fn find_custom_condition<'a>(
    status: &'a UpdateRunStatus,
    type_: &str,
) -> Option<&'a Condition> {
    conditions::find(status.conditions.as_deref()?, type_)
}

/// Whether a run has started to give a cluster other content than it had.
#[must_use]
pub fn is_changed_by_run(cluster: &ClusterStatus) -> bool {
    let started = find(&cluster.conditions, RunCondition::Started);
    cluster.previous.is_some()
        && started.is_none_or(|it| it.reason != reasons::CLUSTER_HAS_SAME_CONTENT)
}

/// When a run passed over a cluster because that was paused.
#[must_use]
pub fn skipped_for_pause_at(cluster: &ClusterStatus) -> Option<jiff::Timestamp> {
    let skipped = find(&cluster.conditions, RunCondition::Skipped)?;
    (skipped.reason == GateReason::ClusterPaused.as_str()).then_some(skipped.last_transition_time.0)
}

/// Whether a run has passed over a cluster because that was paused.
#[must_use]
pub fn is_skipped_for_pause(cluster: &ClusterStatus) -> bool {
    skipped_for_pause_at(cluster).is_some()
}

/// Whether a stage has paused clusters, and no other on which it could try its version.
#[must_use]
pub fn has_only_paused_clusters(stage: &StageStatus) -> bool {
    let is_out = |it: &ClusterStatus| {
        is(&it.conditions, RunCondition::Skipped)
            || find(&it.conditions, RunCondition::Succeeded).is_some()
                && !is(&it.conditions, RunCondition::Succeeded)
    };
    stage.clusters.iter().any(is_skipped_for_pause) && stage.clusters.iter().all(is_out)
}

/// Whether a run has succeeded.
#[must_use]
pub fn has_succeeded(run: &UpdateRun) -> bool {
    let status = run.status.as_ref();
    status.is_some_and(|status| is(&status.conditions, RunCondition::Succeeded))
}

/// Whether a run has begun to take its clusters back.
#[must_use]
pub fn has_started_rollback(run: &UpdateRun) -> bool {
    run.status.iter().any(|it| it.rollback_status.is_some())
}

//! One stage of a run, from its first task to its last.

use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{ClusterStatus, FailureThreshold, OnExceeded, StageConfig, StageStatus};
use windlass_api::{IntOrString, text};
use windlass_status::assignment::Assignment;
use windlass_status::runs::{self, is_changed_by_run, is_skipped_for_pause};

use super::clusters::RunParticipation;
use super::gates::Wait;
use super::reconcile::{NAMED, RunReconcile, RunVerdict};
use super::stamp::ConditionStamp;
use super::threshold::{allowed_failures, resolve_int_or_percent};
use super::view::{RunBinding, RunPlan, Stability, has_no_version, is_bound_to, version_of};
use super::walk::{self, StageReconcile, StageReconcileResult, UpdateDirection, finished_at};
use super::{paused, room, tasks};

/// The forward direction of an update run, as opposed to a rollback.
struct ForwardDirection<'a> {
    reconcile: &'a RunReconcile<'a>,
}

impl UpdateDirection for ForwardDirection<'_> {
    fn version<'a>(&'a self, cluster: &'a ClusterStatus) -> Assignment<'a> {
        self.reconcile.assignment(cluster)
    }

    fn begin(&self, cluster: &mut ClusterStatus, has: &BindingSpec) -> Result<(), &'static str> {
        cluster.previous = Some(version_of(has, &self.reconcile.apply));
        Ok(())
    }

    fn is_unwritten(&self, cluster: &ClusterStatus, binding: &RunBinding<'_>) -> bool {
        let as_before = || {
            let has = version_of(binding.spec, &self.reconcile.apply);
            cluster.previous.as_ref() == Some(&has)
        };
        has_no_version(binding.spec)
            || binding.moved_by != self.reconcile.view.run.metadata.uid.as_deref() && as_before()
    }
}

/// Whether too many clusters of one of these stages, or of all together, have failed.
pub(super) fn find_exceeded_threshold<'a>(
    reconcile: &RunReconcile<'_>,
    stages: impl Iterator<Item = &'a StageStatus>,
) -> Option<(String, OnExceeded)> {
    let mut all = Vec::new();
    for (stage, config) in stages.zip(reconcile.stages) {
        let failed = Vec::from_iter(stage.clusters.iter().filter(|it| walk::has_failed(it)));
        let of_what = format!("stage {}", stage.stage_name);
        if let Some((threshold, then)) = stage_threshold(reconcile, config)
            && let Some(message) =
                check_failure_threshold(threshold, &failed, stage.clusters.len(), &of_what)
        {
            return Some((message, then));
        }
        all.extend(failed);
    }
    let mut thresholds = reconcile.thresholds();
    let message =
        thresholds.find_map(|it| check_failure_threshold(it, &all, reconcile.total, "the run"))?;
    Some((message, failure_action(reconcile, None)))
}

/// The threshold for the clusters of one stage, and what follows if they exceed it.
fn stage_threshold<'a>(
    reconcile: &RunReconcile<'_>,
    config: &'a StageConfig,
) -> Option<(&'a FailureThreshold, OnExceeded)> {
    static NO_FAILURE: FailureThreshold = FailureThreshold {
        max_failures: IntOrString::Int(0),
        count: None,
        unavailable_after: None,
        on_exceeded: None,
    };
    let own = config.failure_threshold.as_ref();
    if reconcile.clusters.input.on_failure == OnExceeded::Stop {
        return own.map(|it| (it, it.on_exceeded.unwrap_or_default()));
    }
    let default = Some(&NO_FAILURE).filter(|_| reconcile.thresholds().next().is_none());
    Some((own.or(default)?, failure_action(reconcile, Some(config))))
}

/// The message starts with the cause on the first cluster.
fn check_failure_threshold(
    threshold: &FailureThreshold,
    failed: &[&ClusterStatus],
    total: usize,
    of_what: &str,
) -> Option<String> {
    let allowed = allowed_failures(&threshold.max_failures, total);
    let first = failed.first().filter(|_| failed.len() > allowed)?;
    let cause = runs::find(&first.conditions, RunCondition::Succeeded)?;
    let names = text::some_of(failed.iter().map(|it| &it.cluster_name), NAMED);

    Some(format!(
        "cluster {} failed: {}; {} of {} of {of_what} failed, but at most {allowed} may fail: {names}",
        first.cluster_name,
        cause.message,
        failed.len(),
        text::count(total, "cluster")
    ))
}

/// Skips the tasks of a rollback that a user has waived, and those that guard no change.
pub(super) fn skip_needless_tasks(reconcile: &RunReconcile<'_>, stages: &mut [StageStatus]) {
    let input = reconcile.clusters.input;
    if !input.is_rollback || input.has_new_content && reconcile.skips_tasks.is_none() {
        return;
    }
    let stays = |cluster: &ClusterStatus| {
        let is_open = walk::is_unfinished(cluster) || is_skipped_for_pause(cluster);
        !is_changed_by_run(cluster)
            && (!is_open || reconcile.clusters.get(&cluster.cluster_name).is_unchanged)
    };
    // None for the last stage, whose tasks guard the removals.
    let mut is_rest_idle = None;
    for stage in stages.iter_mut().rev().filter(|it| !it.clusters.is_empty()) {
        let is_idle = stage.clusters.iter().all(stays);
        let idle = is_idle.then_some("The rollback changes no cluster of this stage");
        if let Some(why) = reconcile.skips_tasks.as_deref().or(idle) {
            tasks::skip_unfinished_tasks(reconcile.stamp, &mut stage.before_stage_task_status, why);
            tasks::skip_unfinished_tasks(reconcile.stamp, &mut stage.after_stage_task_status, why);
        } else if is_rest_idle == Some(true) {
            let why = "The rollback changes no cluster of a later stage";
            tasks::skip_unfinished_tasks(reconcile.stamp, &mut stage.after_stage_task_status, why);
        }
        is_rest_idle = Some(is_idle && is_rest_idle != Some(false));
    }
}

/// Advances one stage, including the tasks before and after it. `regressions` are the waits for clusters that have
/// become unavailable after their update.
pub(super) fn advance_stage(
    reconcile: &RunReconcile<'_>,
    config: &StageConfig,
    earlier: &[StageStatus],
    stage: &mut StageStatus,
    regressions: &[Wait],
    plan: &mut RunPlan,
) -> RunVerdict {
    let gates = &reconcile.clusters.input.gates;
    let holds =
        |stage: &StageStatus| [regressions, &gates.blocking_checks(earlier, stage)].concat();
    if stage.clusters.is_empty() {
        return finish_empty_stage(reconcile, stage);
    }
    if stage.start_time.is_none() {
        if !reconcile.may_begin {
            return mark_stopped(reconcile.stamp, stage);
        }
        match tasks::check_before_stage_tasks(reconcile.view, reconcile.stamp, stage, plan) {
            Err(why) => return fail_stage_and_run(reconcile.stamp, stage, &why),
            Ok(tasks) if !tasks.is_empty() => {
                let holds = holds(stage);
                return mark_waiting(reconcile.stamp, stage, tasks, holds);
            }
            Ok(_) => {}
        }
    }
    let found = match update_stage_clusters(reconcile, config, earlier, stage, &holds, plan) {
        Ok(found) => found,
        Err(verdict) => {
            plan.moves.clear();
            return *verdict;
        }
    };
    if found.unfinished > 0 {
        return advance_unfinished_stage(reconcile, stage, found, "Clusters are being updated");
    }
    // A rollback to proven content needs no trial, and the next stage must not keep the bad version.
    let clusters = &reconcile.clusters;
    if clusters.input.has_new_content
        && let Some(wait) = paused::stage_wait(stage, |it| clusters.get(it).paused.as_ref())
    {
        return match reconcile.may_begin {
            true => mark_waiting(reconcile.stamp, stage, Vec::new(), vec![wait]),
            false => mark_stopped(reconcile.stamp, stage),
        };
    }
    if let Some(why) = gates.why_unmeasurable(stage) {
        fail_stage(reconcile.stamp, stage, &why);
        return RunVerdict::Exceeded(why, failure_action(reconcile, Some(config)));
    }
    let holds = holds(stage);
    advance_after_stage_tasks(reconcile, config, stage, holds, plan)
}

/// Follows and starts the clusters of a stage. Fails with the verdict that ends the run.
fn update_stage_clusters(
    reconcile: &RunReconcile<'_>,
    config: &StageConfig,
    earlier: &[StageStatus],
    stage: &mut StageStatus,
    holds: &dyn Fn(&StageStatus) -> Vec<Wait>,
    plan: &mut RunPlan,
) -> Result<StageReconcileResult, Box<RunVerdict>> {
    let Some(limit) = concurrency_limit(config, stage.clusters.len()) else {
        let why = "maxConcurrency is neither a number nor a percentage";
        return Err(fail_stage_and_run(reconcile.stamp, stage, why).into());
    };
    let (way, gates) = (
        ForwardDirection { reconcile },
        &reconcile.clusters.input.gates,
    );
    let walk = StageReconcile {
        clusters: &reconcile.clusters,
        stamp: reconcile.stamp,
        limit,
        may_begin: reconcile.may_begin,
        is_forward: true,
        threshold: reconcile.threshold_of(config),
        longest: room::max_cluster_message_size(reconcile.total),
        waits: &[],
    };
    if !gates.checks.is_empty() {
        walk::mark_unwritten_bindings(&walk, &way, stage);
    }
    let waits_of = |stage: &StageStatus| [&holds(stage), gates.all.as_slice()].concat();
    let waits = &waits_of(stage);
    let mut found =
        walk::check_started_clusters(&StageReconcile { waits, ..walk }, &way, stage, plan);
    if let Some((cluster, why)) = &found.changed {
        let why = format!("cluster {cluster}: {why}");
        return Err(fail_stage_and_run(reconcile.stamp, stage, &why).into());
    }
    if let Some((message, then)) =
        find_exceeded_threshold(reconcile, earlier.iter().chain([&*stage]))
    {
        fail_stage(reconcile.stamp, stage, &message);
        return Err(RunVerdict::Exceeded(message, then).into());
    }
    // The first cluster may just have finished, and its checks then hold the others.
    let waits = &waits_of(stage);
    walk::start_next_clusters(
        &StageReconcile { waits, ..walk },
        &way,
        stage,
        plan,
        &mut found,
    );
    Ok(found)
}

/// Finishes a stage without clusters.
fn finish_empty_stage(reconcile: &RunReconcile<'_>, stage: &mut StageStatus) -> RunVerdict {
    let message = "No cluster of the placement is in this stage";
    let reason = RunReason::StageUpdatingSkippedNoClusters;
    record_stage_end(reconcile.stamp, stage, Status::True, reason, message);
    RunVerdict::Done
}

/// Advances a stage that has unfinished clusters.
pub(super) fn advance_unfinished_stage(
    reconcile: &RunReconcile<'_>,
    stage: &mut StageStatus,
    found: StageReconcileResult,
    doing: &str,
) -> RunVerdict {
    let name = stage.stage_name.clone();
    if reconcile.may_begin && found.under_way == 0 && !found.held.is_empty() {
        return mark_waiting(reconcile.stamp, stage, Vec::new(), found.held);
    }
    if reconcile.may_begin {
        let reason = RunReason::StageUpdatingStarted;
        set_progressing(reconcile.stamp, stage, Status::True, reason, doing);
        return RunVerdict::Moving { stage: name, found };
    }
    if found.under_way == 0 {
        return mark_stopped(reconcile.stamp, stage);
    }
    let reason = RunReason::StageUpdatingStopping;
    let message = "Waiting for clusters in progress";
    set_progressing(reconcile.stamp, stage, Status::Unknown, reason, message);
    RunVerdict::Stopping { stage: name, found }
}

/// Advances a stage in which every cluster has finished. A stopping run also stops here, and later resumes from its
/// status.
fn advance_after_stage_tasks(
    reconcile: &RunReconcile<'_>,
    config: &StageConfig,
    stage: &mut StageStatus,
    checks: Vec<Wait>,
    plan: &mut RunPlan,
) -> RunVerdict {
    if !reconcile.may_begin {
        return mark_stopped(reconcile.stamp, stage);
    }
    let finished = stage.clusters.iter().filter_map(finished_at).max();
    let finished = &tasks::FinishedClusters {
        at: finished.unwrap_or(reconcile.stamp.now),
        least_stable: least_stable_cluster(reconcile, stage),
    };
    match tasks::check_after_stage_tasks(
        reconcile.view,
        reconcile.stamp,
        config,
        stage,
        finished,
        plan,
    ) {
        Err(why) => fail_stage_and_run(reconcile.stamp, stage, &why),
        Ok(tasks) if tasks.len() + checks.len() > 0 => {
            mark_waiting(reconcile.stamp, stage, tasks, checks)
        }
        Ok(_) => finish_stage(reconcile.stamp, stage),
    }
}

/// Only the clusters that still have the run's version count.
fn least_stable_cluster(
    reconcile: &RunReconcile<'_>,
    stage: &StageStatus,
) -> Option<(Stability, String)> {
    let updated = stage.clusters.iter().filter(|it| walk::is_done(it));
    let counted = updated.filter_map(|entry| {
        let name = &entry.cluster_name;
        let RunParticipation::Bound(binding) = reconcile.clusters.participation(name) else {
            return None;
        };
        let own = reconcile.clusters.get(name);
        (!own.is_absent && is_bound_to(binding.spec, reconcile.assignment(entry)))
            .then_some((own.stability, name))
    });
    counted
        .max()
        .map(|(stability, name)| (stability, name.clone()))
}

/// How many clusters of a stage can be in progress; none if the value is neither a number nor a percentage.
#[must_use]
pub fn concurrency_limit(config: &StageConfig, total: usize) -> Option<usize> {
    match &config.max_concurrency {
        None => Some(1),
        Some(field) => resolve_int_or_percent(field, total).map(|limit| limit.max(1)),
    }
}

fn mark_waiting(
    stamp: ConditionStamp,
    stage: &mut StageStatus,
    tasks: Vec<String>,
    gates: Vec<Wait>,
) -> RunVerdict {
    let waits: Vec<Wait> = tasks.into_iter().map(Wait::expected).chain(gates).collect();
    let message = format!("Waiting {}", Wait::describe_all(&waits));
    let reason = RunReason::StageUpdatingWaiting;
    set_progressing(stamp, stage, Status::False, reason, message);
    RunVerdict::Waiting {
        stage: stage.stage_name.clone(),
        waits,
    }
}

/// Fails the stage whose check has failed, although it may have succeeded before.
pub(super) fn fail_stage_with_failed_check(
    reconcile: &RunReconcile<'_>,
    stages: &mut [StageStatus],
) -> Option<RunVerdict> {
    let (name, why) = reconcile.clusters.input.gates.failed.as_ref()?;
    fail_current_stage(reconcile.stamp, stages.iter_mut(), why);
    for stage in stages.iter_mut().filter(|it| it.stage_name == *name) {
        fail_stage(reconcile.stamp, stage, why);
    }
    let config = reconcile.stages.iter().find(|config| config.name == *name);
    Some(RunVerdict::Exceeded(
        why.clone(),
        failure_action(reconcile, config),
    ))
}

/// Fails the stage that the run is in.
pub(super) fn fail_current_stage<'a>(
    stamp: ConditionStamp,
    stages: impl IntoIterator<Item = &'a mut StageStatus>,
    why: &str,
) {
    for stage in stages {
        if runs::find(&stage.conditions, RunCondition::Progressing).is_some()
            && runs::find(&stage.conditions, RunCondition::Succeeded).is_none()
        {
            fail_stage(stamp, stage, why);
        }
    }
}

fn failure_action(reconcile: &RunReconcile<'_>, config: Option<&StageConfig>) -> OnExceeded {
    let of_stage = config.and_then(|config| config.failure_threshold.as_ref());
    let mut thresholds = of_stage.into_iter().chain(reconcile.thresholds());
    let then = thresholds.find_map(|threshold| threshold.on_exceeded);
    then.unwrap_or(reconcile.clusters.input.on_failure)
}

/// Marks a stage as stopped: nothing is in progress and nothing may start.
pub(super) fn mark_stopped(stamp: ConditionStamp, stage: &mut StageStatus) -> RunVerdict {
    if stage.start_time.is_some()
        || runs::find(&stage.conditions, RunCondition::Progressing).is_some()
    {
        let reason = RunReason::StageUpdatingStopped;
        set_progressing(stamp, stage, Status::False, reason, "The run is stopped");
    }
    RunVerdict::Stopped(stage.stage_name.clone())
}

fn fail_stage_and_run(stamp: ConditionStamp, stage: &mut StageStatus, why: &str) -> RunVerdict {
    fail_stage(stamp, stage, why);
    RunVerdict::Failed(format!("stage {}: {why}", stage.stage_name))
}

fn set_progressing(
    stamp: ConditionStamp,
    stage: &mut StageStatus,
    status: Status,
    reason: RunReason,
    message: impl Into<String>,
) {
    let list = &mut stage.conditions;
    stamp.set(list, RunCondition::Progressing, status, reason, message);
}

/// Marks a stage as finished.
pub(super) fn finish_stage(stamp: ConditionStamp, stage: &mut StageStatus) -> RunVerdict {
    let reason = RunReason::StageUpdatingSucceeded;
    record_stage_end(stamp, stage, Status::True, reason, "");
    RunVerdict::Done
}

/// Marks a stage as failed.
pub(super) fn fail_stage(stamp: ConditionStamp, stage: &mut StageStatus, message: &str) {
    let reason = RunReason::StageUpdatingFailed;
    record_stage_end(stamp, stage, Status::False, reason, message);
}

fn record_stage_end(
    stamp: ConditionStamp,
    stage: &mut StageStatus,
    how: Status,
    reason: RunReason,
    message: &str,
) {
    set_progressing(stamp, stage, Status::False, reason, message);
    let list = &mut stage.conditions;
    stamp.set(list, RunCondition::Succeeded, how, reason, message);
    stage
        .end_time
        .get_or_insert_with(|| windlass_status::conditions::time(stamp.now));
}

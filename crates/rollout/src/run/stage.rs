//! One stage of a run, from its first task to its last.

use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{ClusterStatus, FailureThreshold, OnExceeded, StageConfig, StageStatus};
use windlass_api::text;
use windlass_status::assignment::Assignment;
use windlass_status::runs::is_changed;

use super::gates::Wait;
use super::pass::{NAMED, Pass, Verdict};
use super::stamp::{self, Stamp};
use super::threshold::{exceeded, share};
use super::view::{RunBinding, RunPlan, is_fresh, version_of};
use super::walk::{self, Found, Walk, Way, finished_at};
use super::{room, tasks};

/// The forward direction of an update run, as opposed to a rollback.
struct Forward<'a> {
    pass: &'a Pass<'a>,
}

impl Way for Forward<'_> {
    fn version<'a>(&'a self, cluster: &'a ClusterStatus) -> Assignment<'a> {
        self.pass.assignment(cluster)
    }

    fn begin(&self, cluster: &mut ClusterStatus, has: &BindingSpec) -> Result<(), &'static str> {
        cluster.previous = Some(version_of(has, &self.pass.apply));
        Ok(())
    }

    fn is_unwritten(&self, cluster: &ClusterStatus, binding: &RunBinding<'_>) -> bool {
        let as_before = || {
            let has = version_of(binding.spec, &self.pass.apply);
            cluster.previous.as_ref() == Some(&has)
        };
        is_fresh(binding.spec)
            || binding.moved_by != self.pass.view.run.metadata.uid.as_deref() && as_before()
    }
}

/// Whether too many clusters of one of these stages, or of all together, have failed.
pub(super) fn too_many<'a>(
    pass: &Pass<'_>,
    stages: impl Iterator<Item = &'a StageStatus>,
) -> Option<(String, OnExceeded)> {
    let mut all = Vec::new();
    for (stage, config) in stages.zip(pass.stages) {
        let failed = Vec::from_iter(stage.clusters.iter().filter(|it| walk::has_failed(it)));
        let of_what = format!("stage {}", stage.stage_name);
        let threshold = config.failure_threshold.as_ref();
        let found = threshold.and_then(|it| over(it, &failed, stage.clusters.len(), &of_what));
        if found.is_some() {
            return found;
        }
        all.extend(failed);
    }
    let mut thresholds = pass.thresholds();
    let (message, _) = thresholds.find_map(|it| over(it, &all, pass.total, "the run"))?;
    Some((message, on_failure(pass, None)))
}

/// The message starts with the cause on the first cluster.
fn over(
    threshold: &FailureThreshold,
    failed: &[&ClusterStatus],
    total: usize,
    of_what: &str,
) -> Option<(String, OnExceeded)> {
    let then = exceeded(threshold, failed.len(), total)?;
    let first = failed.first()?;
    let cause = stamp::find(&first.conditions, RunCondition::Succeeded)?;
    let names = text::some_of(failed.iter().map(|it| &it.cluster_name), NAMED);
    let allowed = super::threshold::allowed(&threshold.max_failures, total);
    Some((
        format!(
            "cluster {} failed: {}; {} of {} of {of_what} failed, but at most {allowed} may fail: {names}",
            first.cluster_name,
            cause.message,
            failed.len(),
            text::count(total, "cluster")
        ),
        then,
    ))
}

/// Skips the tasks of a rollback that a user has waived, and those that guard no change.
pub(super) fn skip_needless_tasks(pass: &Pass<'_>, stages: &mut [StageStatus]) {
    if !pass.clusters.input.is_rollback {
        return;
    }
    let stays = |cluster: &ClusterStatus| {
        !is_changed(cluster)
            && (!walk::is_open(cluster) || pass.clusters.get(&cluster.cluster_name).is_unchanged)
    };
    // None for the last stage, whose tasks guard the removals.
    let mut is_rest_idle = None;
    for stage in stages.iter_mut().rev().filter(|it| !it.clusters.is_empty()) {
        let is_idle = stage.clusters.iter().all(stays);
        let idle = is_idle.then_some("The rollback changes no cluster of this stage");
        if let Some(why) = pass.skips_tasks.as_deref().or(idle) {
            tasks::skip(pass.stamp, &mut stage.before_stage_task_status, why);
            tasks::skip(pass.stamp, &mut stage.after_stage_task_status, why);
        } else if is_rest_idle == Some(true) {
            let why = "The rollback changes no cluster of a later stage";
            tasks::skip(pass.stamp, &mut stage.after_stage_task_status, why);
        }
        is_rest_idle = Some(is_idle && is_rest_idle != Some(false));
    }
}

/// Advances one stage, including the tasks before and after it. `relapses` are the waits for clusters that have become
/// unavailable after their update.
pub(super) fn step(
    pass: &Pass<'_>,
    config: &StageConfig,
    earlier: &[StageStatus],
    stage: &mut StageStatus,
    relapses: &[Wait],
    plan: &mut RunPlan,
) -> Verdict {
    let gates = &pass.clusters.input.gates;
    let holds = |stage: &StageStatus| [relapses, &gates.checks_for(earlier, stage)].concat();
    if stage.clusters.is_empty() {
        return pass_over(pass, stage);
    }
    if stage.start_time.is_none() {
        if !pass.may_begin {
            return mark_stopped(pass.stamp, stage);
        }
        match tasks::before(pass.view, pass.stamp, stage, plan) {
            Err(why) => return break_off(pass.stamp, stage, &why),
            Ok(tasks) if !tasks.is_empty() => {
                let holds = holds(stage);
                return wait(pass.stamp, stage, tasks, holds);
            }
            Ok(_) => {}
        }
    }
    let found = match update(pass, config, earlier, stage, &holds, plan) {
        Ok(found) => found,
        Err(verdict) => {
            plan.moves.clear();
            return *verdict;
        }
    };
    if found.unfinished > 0 {
        return under_way(pass, stage, found, "Clusters are being updated");
    }
    if let Some(why) = gates.unmeasurable(stage) {
        fail_stage(pass.stamp, stage, &why);
        return Verdict::Exceeded(why, on_failure(pass, Some(config)));
    }
    let holds = holds(stage);
    after(pass, config, stage, holds, plan)
}

/// Follows and starts the clusters of a stage. Fails with the verdict that ends the run.
fn update(
    pass: &Pass<'_>,
    config: &StageConfig,
    earlier: &[StageStatus],
    stage: &mut StageStatus,
    holds: &dyn Fn(&StageStatus) -> Vec<Wait>,
    plan: &mut RunPlan,
) -> Result<Found, Box<Verdict>> {
    let Some(limit) = limit_of(config, stage.clusters.len()) else {
        let why = "maxConcurrency is neither a number nor a percentage";
        return Err(break_off(pass.stamp, stage, why).into());
    };
    let (way, gates) = (Forward { pass }, &pass.clusters.input.gates);
    let walk = Walk {
        clusters: &pass.clusters,
        stamp: pass.stamp,
        limit,
        may_begin: pass.may_begin,
        is_forward: true,
        threshold: pass.threshold_of(config),
        longest: room::message_of(pass.total),
        waits: &[],
    };
    if !gates.checks.is_empty() {
        walk::note_unwritten(&walk, &way, stage);
    }
    let waits_of = |stage: &StageStatus| [&holds(stage), gates.all.as_slice()].concat();
    let waits = &waits_of(stage);
    let mut found = walk::go_on(&Walk { waits, ..walk }, &way, stage, plan);
    if let Some((cluster, why)) = &found.changed {
        let why = format!("cluster {cluster}: {why}");
        return Err(break_off(pass.stamp, stage, &why).into());
    }
    if let Some((message, then)) = too_many(pass, earlier.iter().chain([&*stage])) {
        fail_stage(pass.stamp, stage, &message);
        return Err(Verdict::Exceeded(message, then).into());
    }
    // The first cluster may just have finished, and its checks then hold the others.
    let waits = &waits_of(stage);
    walk::begin(&Walk { waits, ..walk }, &way, stage, plan, &mut found);
    Ok(found)
}

/// Finishes a stage without clusters.
fn pass_over(pass: &Pass<'_>, stage: &mut StageStatus) -> Verdict {
    let message = "No cluster of the placement is in this stage";
    finish(
        pass.stamp,
        stage,
        RunReason::StageUpdatingSkippedNoClusters,
        message,
    );
    Verdict::Done
}

/// Advances a stage that has unfinished clusters.
pub(super) fn under_way(
    pass: &Pass<'_>,
    stage: &mut StageStatus,
    found: Found,
    doing: &str,
) -> Verdict {
    let name = stage.stage_name.clone();
    if pass.may_begin && found.under_way == 0 && !found.held.is_empty() {
        return wait(pass.stamp, stage, Vec::new(), found.held);
    }
    if pass.may_begin {
        let reason = RunReason::StageUpdatingStarted;
        progress(pass.stamp, stage, Status::True, reason, doing);
        return Verdict::Moving { stage: name, found };
    }
    if found.under_way == 0 {
        return mark_stopped(pass.stamp, stage);
    }
    let reason = RunReason::StageUpdatingStopping;
    let message = "Waiting for clusters in progress";
    progress(pass.stamp, stage, Status::Unknown, reason, message);
    Verdict::Stopping { stage: name, found }
}

/// Advances a stage in which every cluster has finished. A stopping run also stops here, and later resumes from its
/// status.
fn after(
    pass: &Pass<'_>,
    config: &StageConfig,
    stage: &mut StageStatus,
    checks: Vec<Wait>,
    plan: &mut RunPlan,
) -> Verdict {
    if !pass.may_begin {
        return mark_stopped(pass.stamp, stage);
    }
    let finished = stage.clusters.iter().filter_map(finished_at).max();
    let finished = finished.unwrap_or(pass.stamp.now);
    match tasks::after(pass.view, pass.stamp, config, stage, finished, plan) {
        Err(why) => break_off(pass.stamp, stage, &why),
        Ok(tasks) if tasks.len() + checks.len() > 0 => wait(pass.stamp, stage, tasks, checks),
        Ok(_) => {
            let reason = RunReason::StageUpdatingSucceeded;
            finish(pass.stamp, stage, reason, "");
            Verdict::Done
        }
    }
}

/// How many clusters of a stage can be in progress; none if the value is neither a number nor a percentage.
pub(super) fn limit_of(config: &StageConfig, total: usize) -> Option<usize> {
    match &config.max_concurrency {
        None => Some(1),
        Some(field) => share(field, total).map(|limit| limit.max(1)),
    }
}

fn wait(stamp: Stamp, stage: &mut StageStatus, tasks: Vec<String>, gates: Vec<Wait>) -> Verdict {
    let waits: Vec<Wait> = tasks.into_iter().map(Wait::expected).chain(gates).collect();
    let message = format!("Waiting {}", Wait::list(&waits));
    let reason = RunReason::StageUpdatingWaiting;
    progress(stamp, stage, Status::False, reason, message);
    Verdict::Waiting {
        stage: stage.stage_name.clone(),
        waits,
    }
}

/// Fails the stage whose check has failed, although it may have succeeded before.
pub(super) fn revoke(pass: &Pass<'_>, stages: &mut [StageStatus]) -> Option<Verdict> {
    let (name, why) = pass.clusters.input.gates.failed.as_ref()?;
    fail_open(pass.stamp, stages, why);
    for stage in stages.iter_mut().filter(|it| it.stage_name == *name) {
        fail_stage(pass.stamp, stage, why);
    }
    let config = pass.stages.iter().find(|config| config.name == *name);
    Some(Verdict::Exceeded(why.clone(), on_failure(pass, config)))
}

/// Fails the stage that the run is in.
pub(super) fn fail_open(stamp: Stamp, stages: &mut [StageStatus], why: &str) {
    for stage in stages {
        if stamp::find(&stage.conditions, RunCondition::Progressing).is_some()
            && stamp::find(&stage.conditions, RunCondition::Succeeded).is_none()
        {
            fail_stage(stamp, stage, why);
        }
    }
}

fn on_failure(pass: &Pass<'_>, config: Option<&StageConfig>) -> OnExceeded {
    let of_stage = config.and_then(|config| config.failure_threshold.as_ref());
    let mut thresholds = of_stage.into_iter().chain(pass.thresholds());
    let then = thresholds.find_map(|threshold| threshold.on_exceeded);
    then.unwrap_or_default()
}

/// Marks a stage as stopped: nothing is in progress and nothing may start.
pub(super) fn mark_stopped(stamp: Stamp, stage: &mut StageStatus) -> Verdict {
    if stage.start_time.is_some()
        || stamp::find(&stage.conditions, RunCondition::Progressing).is_some()
    {
        let reason = RunReason::StageUpdatingStopped;
        progress(stamp, stage, Status::False, reason, "The run is stopped");
    }
    Verdict::Stopped(stage.stage_name.clone())
}

fn break_off(stamp: Stamp, stage: &mut StageStatus, why: &str) -> Verdict {
    fail_stage(stamp, stage, why);
    Verdict::Failed(format!("stage {}: {why}", stage.stage_name))
}

fn progress(
    stamp: Stamp,
    stage: &mut StageStatus,
    status: Status,
    reason: RunReason,
    message: impl Into<String>,
) {
    let list = &mut stage.conditions;
    stamp.set(list, RunCondition::Progressing, status, reason, message);
}

/// Marks a stage as finished.
pub(super) fn finish(stamp: Stamp, stage: &mut StageStatus, reason: RunReason, message: &str) {
    close(stamp, stage, Status::True, reason, message);
}

/// Marks a stage as failed.
pub(super) fn fail_stage(stamp: Stamp, stage: &mut StageStatus, message: &str) {
    let reason = RunReason::StageUpdatingFailed;
    close(stamp, stage, Status::False, reason, message);
}

fn close(stamp: Stamp, stage: &mut StageStatus, how: Status, reason: RunReason, message: &str) {
    progress(stamp, stage, Status::False, reason, message);
    let list = &mut stage.conditions;
    stamp.set(list, RunCondition::Succeeded, how, reason, message);
    stage
        .end_time
        .get_or_insert_with(|| windlass_status::conditions::time(stamp.now));
}

//! The next step of an initialized run.

use std::collections::BTreeSet;

use jiff::Timestamp;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::run::{ClusterStatus, MembershipChanges, OnExceeded, RunState, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_api::{names, text};
use windlass_status::runs::{
    self, clusters_in, describe_emptied_clusters, find_custom_condition, index_used,
    is_changed_by_run, is_skipped_for_pause,
};

use super::clusters::RunClusters;
use super::gates::Wait;
use super::reconcile::{NAMED, RunReconcile, RunVerdict};
use super::stamp::{self, ConditionStamp};
use super::view::{RunInput, RunPlan, RunView};
use super::walk::{self, StageReconcileResult, is_skipped};
use super::{back, init, regression, removal, replacements, stage, tasks};

/// Maximum length of the list of clusters that have joined.
const JOINED: usize = 1000;

/// Whether the stages of a run were computed.
#[must_use]
pub fn is_initialized(run: &UpdateRun) -> bool {
    run.status
        .as_ref()
        .is_some_and(|status| runs::is(&status.conditions, RunCondition::Initialized))
}

/// Whether a run has ended, successfully or not. Nothing about it changes any more.
#[must_use]
pub fn is_over(run: &UpdateRun) -> bool {
    run.status.as_ref().is_some_and(|status| {
        let initialized = stamp::condition_status(&status.conditions, RunCondition::Initialized);
        initialized == Some(Status::False)
            || matches!(
                stamp::condition_status(&status.conditions, RunCondition::Succeeded),
                Some(Status::True | Status::False)
            )
    })
}

/// The status of a run that ends now, for that reason.
#[must_use]
pub fn fail(run: &UpdateRun, why: &str, now: Timestamp) -> UpdateRunStatus {
    let mut status = run.status.clone().unwrap_or_default();
    record_run_end(
        ConditionStamp::of(run, now),
        &mut status,
        Err(why.to_owned()),
    );
    status
}

/// The status of a run that can't continue yet, for a reason in its placement.
#[must_use]
pub fn hold(run: &UpdateRun, why: &str, now: Timestamp) -> UpdateRunStatus {
    let stamp = ConditionStamp::of(run, now);
    let mut status = run.status.clone().unwrap_or_default();
    let (type_, how, reason) = if !is_initialized(run) {
        let reason = RunReason::UpdateRunInitializing;
        (RunCondition::Initialized, Status::Unknown, reason)
    } else if run.spec.state.unwrap_or_default() == RunState::Initialize {
        return status;
    } else {
        let reason = RunReason::UpdateRunStuck;
        (RunCondition::Progressing, Status::False, reason)
    };
    let message = format!("The run can't continue yet: {why}");
    stamp.set(&mut status.conditions, type_, how, reason, message);
    status.blocked = None;
    status
}

/// Decides the next step, in this order:
///
/// | the run | what happens |
/// |---|---|
/// | is not initialized, or is over | nothing |
/// | was taken over by another run | it fails, and names that run |
/// | has a placement that can no longer be rolled out | it fails |
/// | is aborted | it ends, or its rollback begins, whatever its state |
/// | has state Initialize | nothing |
/// | has membershipChanges Fail, and something has changed | it fails |
/// | is being rolled back | the next step of the rollback |
/// | has a check that failed | it fails, or its rollback begins |
/// | has finished clusters that are unavailable | it waits for them, or counts them as failed |
/// | otherwise | its stages in order, then the stage that removes |
///
/// A run with state Stop starts no more clusters. It waits for those in progress, and is then stopped. This undoes
/// nothing, and wait times continue.
#[must_use]
pub fn next_step(view: &RunView<'_>, input: &RunInput<'_>, now: Timestamp) -> RunPlan {
    let mut plan = RunPlan {
        status: view.run.status.clone().unwrap_or_default(),
        ..RunPlan::default()
    };
    if !is_initialized(view.run) || is_over(view.run) {
        return plan;
    }
    let stamp = ConditionStamp::of(view.run, now);
    let mut status = std::mem::take(&mut plan.status);
    stamp.update_observed_generations(&mut status);
    reconcile_run(view, input, stamp, &mut status, &mut plan);
    plan.status = status;
    plan
}

fn reconcile_run(
    view: &RunView<'_>,
    input: &RunInput<'_>,
    stamp: ConditionStamp,
    status: &mut UpdateRunStatus,
    plan: &mut RunPlan,
) {
    if let Some(by) = view.superseded_by {
        let message = format!(
            "Update run {by} has taken over placement {}",
            view.run.spec.placement_name
        );
        let (list, reason) = (&mut status.conditions, RunReason::UpdateRunSuperseded);
        stamp.set_true(list, RunCondition::Superseded, reason, &message);
        return record_run_end(stamp, status, Err(message));
    }
    if let Some(why) = view.unfit {
        return record_run_end(stamp, status, Err(why.to_owned()));
    }
    if let Some(abort) = &input.abort
        && find_custom_condition(status, condition_types::ABORTED).is_none()
    {
        stamp.set_custom_condition(
            status,
            condition_types::ABORTED,
            abort.reason,
            &abort.message,
        );
    }
    let aborted =
        find_custom_condition(status, condition_types::ABORTED).map(|it| it.message.clone());
    let state = view.run.spec.state.unwrap_or_default();
    if state == RunState::Initialize && aborted.is_none() {
        return;
    }
    let strict = view.run.spec.membership_changes == Some(MembershipChanges::Fail);
    // A rollback is always completed, even if clusters join or leave.
    if strict
        && view.is_settled
        && status.rollback_status.is_none()
        && aborted.is_none()
        && let Some(why) = change_since_initialization(view, status)
    {
        return record_run_end(stamp, status, Err(why));
    }
    let strategy = view.run.status.as_ref();
    let strategy = strategy.and_then(|status| status.strategy_snapshot.as_ref());
    let Some(index) = index_used(view.run) else {
        let message = "status.resourceSnapshotIndexUsed is not a number; start another run";
        return record_run_end(stamp, status, Err(message.to_owned()));
    };
    let reconcile = RunReconcile {
        view,
        clusters: RunClusters::new(view, input),
        stamp,
        snapshot: names::master_snapshot(&view.run.spec.placement_name, index),
        apply: status.applied_strategy.clone().unwrap_or_default(),
        stages: strategy.map_or(&[], |strategy| strategy.stages.as_slice()),
        total: clusters_in(status).count(),
        // A user can stop the rollback after a revert, but an abort is the later decision about a stopped run.
        may_begin: state == RunState::Run
            || find_custom_condition(status, condition_types::ABORTED)
                .is_some_and(|it| it.reason == reasons::ABORTED_BY_USER),
        skips_tasks: Some(view)
            .filter(|_| input.is_rollback)
            .and_then(|view| tasks::reason_to_skip_all(view, stamp, status, plan)),
    };
    let verdict = advance_or_roll_back(&reconcile, status, aborted, plan);
    report_joined_clusters(&reconcile, status, plan);
    record_run_verdict(&reconcile, status, verdict);
}

/// The next step forward, or of the rollback.
fn advance_or_roll_back(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    aborted: Option<String>,
    plan: &mut RunPlan,
) -> RunVerdict {
    if status.rollback_status.is_none() {
        replacements::add_to_unfinished_stages(reconcile, status);
        let verdict = match aborted {
            Some(why) => RunVerdict::Exceeded(why, OnExceeded::Rollback),
            None => match advance_stages(reconcile, status, plan) {
                // That would bring back the version that somebody has rejected.
                RunVerdict::Exceeded(why, _) if reconcile.clusters.input.is_rollback => {
                    RunVerdict::Failed(why)
                }
                other => other,
            },
        };
        let RunVerdict::Exceeded(why, OnExceeded::Rollback) = verdict else {
            return verdict;
        };
        stage::fail_current_stage(
            reconcile.stamp,
            status.stages_status.get_or_insert_default(),
            &why,
        );
        back::start_rollback(reconcile, status, &why);
    }
    replacements::add_to_rollback(reconcile, status);
    back::advance_rollback(reconcile, status, plan)
}

fn record_run_verdict(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    verdict: RunVerdict,
) {
    let is_back = status.rollback_status.is_some();
    let going = if is_back {
        RunReason::UpdateRunRollingBack
    } else {
        RunReason::UpdateRunProgressing
    };
    let doing = if is_back { "Rolling back" } else { "Updating" };
    let is_updating = matches!(
        verdict,
        RunVerdict::Moving { .. } | RunVerdict::Stopping { .. }
    );
    let (state, reason, mut message) = match verdict {
        RunVerdict::Done => return record_run_end(reconcile.stamp, status, Ok(())),
        RunVerdict::Failed(message) | RunVerdict::Exceeded(message, _) => {
            return record_run_end(reconcile.stamp, status, Err(message));
        }
        RunVerdict::Moving { stage, found } if found.stuck.is_empty() => {
            let mut message = format!(
                "{doing} stage {stage}: {} in progress, {} waiting",
                text::count(found.under_way, "cluster"),
                found.unfinished - found.under_way
            );
            if found.unreachable > 0 {
                message += &format!("; {} can't be reached", found.unreachable);
            }
            if let Some(first) = found.coming.first() {
                let count = found.coming.len();
                let have = text::agree(count, "has", "have");
                message += &format!("; {count} {have} no binding yet; the first is {first}");
            }
            (Status::True, going, message)
        }
        RunVerdict::Moving { stage, found } => {
            let message = format!(
                "{doing} stage {stage} takes longer than expected: {}",
                stuck_clusters_message(&found)
            );
            (Status::False, RunReason::UpdateRunStuck, message)
        }
        RunVerdict::Waiting { stage, waits } => {
            let reason = match waits.iter().any(|wait| wait.is_stuck) {
                true => RunReason::UpdateRunStuck,
                false => RunReason::UpdateRunWaiting,
            };
            let message = format!("Stage {stage} waits {}", Wait::describe_all(&waits));
            (Status::False, reason, message)
        }
        RunVerdict::Stopping { stage, found } if found.stuck.is_empty() => {
            let message = format!(
                "Stage {stage}: the run stops when {} in progress {} done",
                text::count(found.under_way, "cluster"),
                text::agree(found.under_way, "is", "are")
            );
            (Status::Unknown, RunReason::UpdateRunStopping, message)
        }
        RunVerdict::Stopping { stage, found } => {
            let message = format!(
                "Stopping in stage {stage} takes longer than expected: {}",
                stuck_clusters_message(&found)
            );
            (Status::False, RunReason::UpdateRunStuck, message)
        }
        RunVerdict::Stopped(stage) => {
            let message = match &reconcile.clusters.input.gates.failed {
                Some((_, why)) => {
                    format!("The run is stopped, and {why}; to roll back, set its state to Run")
                }
                None => format!(
                    "The run is stopped before or in stage {stage}; to resume it, set its state to Run"
                ),
            };
            (Status::False, RunReason::UpdateRunStopped, message)
        }
    };
    let blocked = reconcile.clusters.input.blocked.as_ref();
    let blocked = blocked.filter(|_| is_updating);
    if let Some(blocked) = blocked {
        message += &format!(". {blocked}");
    }
    let list = &mut status.conditions;
    // While the selection is unknown, the counts are unreliable, so keep the previous message.
    let is_set = runs::find(list, RunCondition::Progressing).is_some_and(|condition| {
        condition.status == state.as_str() && condition.reason == reason.as_str()
    });
    if reconcile.view.is_settled || !is_set {
        reconcile
            .stamp
            .set(list, RunCondition::Progressing, state, reason, message);
        status.blocked = blocked.cloned();
    }
}

/// Records the end of a run in its status.
pub(super) fn record_run_end(
    stamp: ConditionStamp,
    status: &mut UpdateRunStatus,
    how: Result<(), String>,
) {
    let (done, reason, message) = match how {
        Ok(()) => {
            let message = success_summary(status);
            (Status::True, RunReason::UpdateRunSucceeded, message)
        }
        Err(message) => {
            back::abort_rollback(stamp, status, &message);
            stage::fail_current_stage(stamp, stamp::all_stages(status), &message);
            (Status::False, RunReason::UpdateRunFailed, message)
        }
    };
    status.blocked = None;
    let list = &mut status.conditions;
    stamp.set(
        list,
        RunCondition::Progressing,
        Status::False,
        reason,
        &message,
    );
    stamp.set(list, RunCondition::Succeeded, done, reason, message);
}

/// The summary of a successful run.
fn success_summary(status: &UpdateRunStatus) -> String {
    let all = || clusters_in(status);
    let failed = all().filter(|cluster| walk::has_failed(cluster)).count();
    // A cluster that has lost its content again waits for the next run, and is counted there.
    let waits = status.joined_clusters.as_deref().unwrap_or_default();
    let lost =
        |cluster: &&ClusterStatus| walk::is_done(cluster) && waits.contains(&cluster.cluster_name);
    let unchanged = all()
        .filter(|it| walk::is_done(it) && !is_skipped(it) && !lost(it) && !is_changed_by_run(it))
        .count();
    let lost = all().filter(lost).count();
    let skipped = all().filter(|cluster| is_skipped(cluster)).count();
    let paused = all().filter(|it| is_skipped_for_pause(it)).count();
    let mut message = format!(
        "{} updated",
        text::count(
            all().count() - failed - skipped - lost - unchanged,
            "cluster"
        )
    );
    for (count, what) in [
        (unchanged, "unchanged"),
        (failed, "failed within the threshold"),
        (skipped - paused, "skipped"),
        (paused, "paused"),
        (waits.len(), "left for the next run"),
    ] {
        if count > 0 {
            message += &format!(", {count} {what}");
        }
    }
    if let Some(emptied) = describe_emptied_clusters(status) {
        message += &format!("; the app was removed from {emptied}");
    }
    message
}

fn stuck_clusters_message(found: &StageReconcileResult) -> String {
    let mut stuck: Vec<_> = found.stuck.iter().collect();
    stuck.sort_by_cached_key(|(cluster, _)| text::natural(cluster));
    let named = stuck.into_iter().take(NAMED);
    let mut parts: Vec<String> = named
        .map(|(cluster, why)| format!("{cluster} ({why})"))
        .collect();
    if found.stuck.len() > NAMED {
        parts.push(format!("{} more", found.stuck.len() - NAMED));
    }
    parts.join(", ")
}

/// Describes what has changed since the run was initialized. In KubeFleet, such a change fails the run.
fn change_since_initialization(view: &RunView<'_>, status: &UpdateRunStatus) -> Option<String> {
    if status.policy_snapshot_index_used.as_deref() != Some(view.policy_index) {
        return Some(format!(
            "the placement's policy has changed: the run was initialized with policy snapshot {}, the latest \
             is {}",
            status.policy_snapshot_index_used.as_deref().unwrap_or("?"),
            view.policy_index
        ));
    }
    let effective = windlass_status::defaults::EffectiveApply::of;
    if effective(status.applied_strategy.as_ref()) != effective(Some(view.apply_strategy)) {
        return Some(
            "the placement's apply strategy has changed since the run was initialized".into(),
        );
    }
    let strategy = status.strategy_snapshot.as_ref()?;
    let recorded = status.stages_status.as_deref().unwrap_or_default();
    match init::assign_clusters_to_stages(strategy, view.members, view.selected) {
        Err(why) => Some(why),
        Ok(now) => now.iter().zip(recorded).find_map(|(now, then)| {
            let then_names = then.clusters.iter().map(|c| c.cluster_name.as_str());
            let same = now.iter().copied().eq(then_names);
            (!same).then(|| {
                format!(
                    "the clusters of stage {} have changed since the run was initialized",
                    then.stage_name
                )
            })
        }),
    }
}

/// Clusters that were selected later, skipped clusters that are back, and clusters that have lost their content (by
/// an eviction).
fn report_joined_clusters(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    plan: &RunPlan,
) {
    if !reconcile.view.is_settled || reconcile.clusters.input.is_partial {
        return;
    }
    let moved: BTreeSet<&str> = plan
        .moves
        .iter()
        .map(|change| change.binding.as_str())
        .collect();
    let lost = |cluster: &str| {
        let bare = reconcile.clusters.binding_without_version(cluster);
        bare.is_some_and(|binding| !moved.contains(binding.name))
    };
    let taking_part: BTreeSet<&str> = clusters_in(status)
        .filter(|it| {
            !is_skipped(it) || back::has_nothing_to_go_back_to(it) || is_skipped_for_pause(it)
        })
        .filter(|cluster| {
            walk::is_unfinished(cluster) || is_skipped(cluster) || !lost(&cluster.cluster_name)
        })
        .map(|cluster| cluster.cluster_name.as_str())
        .collect();
    let joined: Vec<String> = reconcile
        .view
        .selected
        .iter()
        .filter(|cluster| !taking_part.contains(**cluster) && reconcile.clusters.is_member(cluster))
        .filter(|cluster| {
            let cluster = reconcile.clusters.get(cluster);
            !cluster.is_replaced && !cluster.is_updated_replacement
        })
        .take(JOINED)
        .map(|cluster| (*cluster).to_owned())
        .collect();
    status.joined_clusters = (!joined.is_empty()).then_some(joined);
}

fn advance_stages(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    plan: &mut RunPlan,
) -> RunVerdict {
    if let Some(verdict) =
        stage::fail_stage_with_failed_check(reconcile, status.stages_status.get_or_insert_default())
    {
        return verdict;
    }
    let stages = status.stages_status.get_or_insert_default();
    let regressions = regression::check_regressions(reconcile, stages, plan);
    if reconcile.clusters.has_unavailable()
        && let Some((why, then)) = stage::find_exceeded_threshold(reconcile, stages.iter())
    {
        return RunVerdict::Exceeded(why, then);
    }
    stage::skip_needless_tasks(reconcile, stages);
    let mut verdict = RunVerdict::Done;
    for at in 0..stages.len() {
        let (earlier, rest) = stages.split_at_mut(at);
        let Some(current) = rest.first_mut() else {
            break;
        };
        if runs::is(&current.conditions, RunCondition::Succeeded) {
            continue;
        }
        verdict = match reconcile.stages.get(at) {
            Some(config) => {
                stage::advance_stage(reconcile, config, earlier, current, &regressions, plan)
            }
            None => RunVerdict::Failed("status.stagedUpdateStrategySnapshot lacks a stage".into()),
        };
        if !matches!(verdict, RunVerdict::Done) {
            break;
        }
    }
    if let (RunVerdict::Done, Some(last)) = (&verdict, stages.last())
        && !regressions.is_empty()
    {
        let stage = last.stage_name.clone();
        return match reconcile.may_begin {
            true => RunVerdict::Waiting {
                stage,
                waits: regressions,
            },
            false => RunVerdict::Stopped(stage),
        };
    }
    match (verdict, &mut status.deletion_stage_status) {
        (RunVerdict::Done, Some(stage)) => removal::advance_deletion_stage(reconcile, stage, plan),
        (verdict, _) => verdict,
    }
}

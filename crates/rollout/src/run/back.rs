//! The rollback of a run that has failed or was aborted. The clusters that it updated get their previous
//! version, in reverse order and with the same concurrency, and each is recorded. If the rollback fails, it stops and
//! reports that.

use std::collections::BTreeMap;

use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{
    ClusterStatus, FailureKind, FailureThreshold, StageStatus, UpdateRunStatus,
};
use windlass_api::text;
use windlass_status::assignment::Assignment;
use windlass_status::runs;

use super::reconcile::{NAMED, RunReconcile, RunVerdict};
use super::room;
use super::stage::{advance_unfinished_stage, concurrency_limit, fail_stage, finish_stage};
use super::stamp::{self, ConditionStamp};
use super::view::{RunBinding, RunPlan, has_no_version, is_bound_to};
use super::walk::{self, StageReconcile, StageReconcileResult, UpdateDirection};

/// Records the start of the rollback.
pub(crate) fn start_rollback(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    why: &str,
) {
    let stages = status.stages_status.as_deref().unwrap_or_default();
    let goes_back = |it: &&ClusterStatus| {
        it.previous.is_some() || reconcile.clusters.get(&it.cluster_name).is_left_behind
    };
    let back = stages.iter().rev().filter_map(|stage| {
        let moved = stage.clusters.iter().filter(goes_back);
        let clusters: Vec<ClusterStatus> = moved
            .rev()
            .map(|cluster| rollback_entry(reconcile, cluster))
            .collect();
        (!clusters.is_empty()).then(|| StageStatus {
            stage_name: stage.stage_name.clone(),
            clusters,
            ..StageStatus::default()
        })
    });
    status.rollback_status = Some(back.collect());
    let list = &mut status.conditions;
    let reason = RunReason::UpdateRunRollingBack;
    reconcile
        .stamp
        .set(list, RunCondition::RolledBack, Status::Unknown, reason, why);
}

/// Whether a cluster of a rollback keeps its version, because it had no other, or is behind the target.
#[must_use]
pub fn has_nothing_to_go_back_to(cluster: &ClusterStatus) -> bool {
    let skipped = runs::find(&cluster.conditions, RunCondition::Skipped);
    skipped.is_some_and(|it| it.reason == RunReason::NothingToGoBackTo.as_str())
}

/// Names the clusters that keep the run's version, if there are any.
fn kept_clusters_message<'a>(all: impl Iterator<Item = &'a ClusterStatus>) -> Option<String> {
    let names = Vec::from_iter(
        all.filter(|it| has_nothing_to_go_back_to(it))
            .map(|it| &it.cluster_name),
    );
    let count = names.len();
    (count > 0).then(|| {
        format!(
            "{} {} this version, because {} had no other: {}",
            text::count(count, "cluster"),
            text::agree(count, "keeps", "keep"),
            text::agree(count, "it", "they"),
            text::some_of(names, NAMED)
        )
    })
}

pub(crate) fn rollback_entry(
    reconcile: &RunReconcile<'_>,
    cluster: &ClusterStatus,
) -> ClusterStatus {
    let own = reconcile.clusters.get(&cluster.cluster_name);
    let ran = own.rollback_version.as_deref();
    let previous = ran
        .or(cluster.previous.as_ref())
        .cloned()
        .unwrap_or_default();
    let mut entry = ClusterStatus {
        cluster_name: cluster.cluster_name.clone(),
        resource_override_snapshots: previous.resource_override_snapshots.clone(),
        cluster_resource_override_snapshots: previous.cluster_resource_override_snapshots.clone(),
        previous: ran.cloned(),
        ..ClusterStatus::default()
    };
    if previous.resource_snapshot_name.is_none() {
        let message = "The cluster had no version before this run, so it keeps the current one";
        reconcile.stamp.set_true(
            &mut entry.conditions,
            RunCondition::Skipped,
            RunReason::NothingToGoBackTo,
            message,
        );
    }
    entry
}

/// The previous and the current version of each cluster.
struct RollbackDirection<'a> {
    reconcile: &'a RunReconcile<'a>,
    /// The run's own records of the clusters in the rollback.
    there: BTreeMap<&'a str, &'a ClusterStatus>,
}

impl<'a> RollbackDirection<'a> {
    fn new(reconcile: &'a RunReconcile<'a>, stages: &'a [StageStatus]) -> Self {
        let clusters = stages.iter().flat_map(|stage| &stage.clusters);
        let moved = clusters.filter(|cluster| cluster.previous.is_some());
        Self {
            reconcile,
            there: moved.map(|c| (c.cluster_name.as_str(), c)).collect(),
        }
    }

    fn can_roll_back_from(&self, cluster: &ClusterStatus, has: &BindingSpec) -> bool {
        let there = self.there.get(cluster.cluster_name.as_str());
        has_no_version(has)
            || self
                .reconcile
                .clusters
                .get(&cluster.cluster_name)
                .is_left_behind
            || there.is_some_and(|there| is_bound_to(has, self.reconcile.assignment(there)))
    }
}

impl UpdateDirection for RollbackDirection<'_> {
    fn version<'b>(&'b self, cluster: &'b ClusterStatus) -> Assignment<'b> {
        let there = self.there.get(cluster.cluster_name.as_str());
        let previous = there.and_then(|there| there.previous.as_ref());
        cluster
            .previous
            .as_ref()
            .or(previous)
            .and_then(|previous| Assignment::from_record(previous, &self.reconcile.apply))
            // Clusters without a previous version are skipped, so this never happens.
            .unwrap_or_else(|| self.reconcile.assignment(cluster))
    }

    fn begin(&self, cluster: &mut ClusterStatus, has: &BindingSpec) -> Result<(), &'static str> {
        if self.can_roll_back_from(cluster, has) {
            return Ok(());
        }
        Err("Somebody else has changed the cluster's binding since then, so it stays as it is")
    }

    fn is_unwritten(&self, cluster: &ClusterStatus, binding: &RunBinding<'_>) -> bool {
        self.can_roll_back_from(cluster, binding.spec)
    }
}

/// The next step of the rollback.
pub(crate) fn advance_rollback(
    reconcile: &RunReconcile<'_>,
    status: &mut UpdateRunStatus,
    plan: &mut RunPlan,
) -> RunVerdict {
    let why = runs::find(&status.conditions, RunCondition::RolledBack)
        .map(|condition| condition.message.clone())
        .unwrap_or_default();
    let stages = status.stages_status.as_deref().unwrap_or_default();
    let back = RollbackDirection::new(reconcile, stages);
    let open = status.rollback_status.as_deref_mut().unwrap_or_default();
    let mut verdict = RunVerdict::Done;
    let mut cut_off = None;
    for checked in check_stages(&back, stages, open, plan) {
        verdict = roll_back_stage(&back, checked, plan);
        if let RunVerdict::Moving { found, .. } = &verdict
            && found.unfinished == found.unreachable
        {
            let waits = std::mem::replace(&mut verdict, RunVerdict::Done);
            cut_off.get_or_insert(waits);
        }
        if !matches!(verdict, RunVerdict::Done) {
            break;
        }
    }
    if let (RunVerdict::Done, Some(mut waits)) = (&verdict, cut_off) {
        if let RunVerdict::Moving { found, .. } = &mut waits {
            report_unreachable_as_stuck(reconcile.stamp, status, plan, found);
        }
        return waits;
    }
    let (how, reason, message) = match verdict {
        RunVerdict::Done => rolled_back_condition(status, &why),
        RunVerdict::Failed(problem) => (
            Status::False,
            RunReason::UpdateRunRollbackFailed,
            format!("{why}; the rollback failed, too: {problem}"),
        ),
        other => return other,
    };
    let list = &mut status.conditions;
    reconcile
        .stamp
        .set(list, RunCondition::RolledBack, how, reason, &message);
    RunVerdict::Failed(message)
}

/// Call this when only unreachable clusters are left. The rollback doesn't start them, so they have no time of their
/// own, and a fix would wait for as long as they are away.
fn report_unreachable_as_stuck(
    stamp: ConditionStamp,
    status: &UpdateRunStatus,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    let since = stamp::transition_time(&status.conditions, RunCondition::RolledBack);
    let at = walk::stuck_at(since.unwrap_or(stamp.now));
    if at > stamp.now {
        return plan.requeue_at(at);
    }
    let stages = status.rollback_status.iter().flatten();
    let left = stages
        .flat_map(|it| &it.clusters)
        .filter(|it| walk::is_unfinished(it));
    let why = "the cluster is not reachable";
    found.stuck = left
        .map(|it| (it.cluster_name.clone(), why.to_owned()))
        .collect();
}

/// The condition `RolledBack` of a finished rollback. It is True only if no cluster keeps the run's version for lack of
/// another.
fn rolled_back_condition(status: &UpdateRunStatus, why: &str) -> (Status, RunReason, String) {
    let stages = status.rollback_status.iter().flatten();
    let all = stages.flat_map(|stage| &stage.clusters);
    let outcome = (!all.clone().all(has_nothing_to_go_back_to)).then(|| rollback_summary(status));
    let message = match (outcome, kept_clusters_message(all)) {
        (Some(outcome), None) => {
            let message = format!("{why}; {outcome}");
            return (Status::True, RunReason::UpdateRunRolledBack, message);
        }
        (Some(outcome), Some(kept)) => format!("{why}; {outcome}; {kept}"),
        (None, Some(kept)) => format!("{why}; {kept}"),
        (None, None) => format!("{why}; the run has changed no cluster"),
    };
    (Status::False, RunReason::NothingToGoBackTo, message)
}

/// What has become of the clusters that had another version.
fn rollback_summary(status: &UpdateRunStatus) -> String {
    let stages = status.rollback_status.iter().flatten();
    let all = stages
        .flat_map(|stage| &stage.clusters)
        .filter(|it| !has_nothing_to_go_back_to(it));
    let (skipped, back): (Vec<_>, Vec<_>) = all.partition(|cluster| walk::is_skipped(cluster));
    let mut text = format!(
        "{} {} previous version again",
        text::count(back.len(), "cluster"),
        text::agree(back.len(), "runs its", "run their")
    );
    if !skipped.is_empty() {
        text += &format!(
            ", {} {} skipped: {}",
            skipped.len(),
            text::agree(skipped.len(), "was", "were"),
            text::some_of(skipped.iter().map(|c| &c.cluster_name), NAMED)
        );
    }
    text
}

/// Ends an unfinished rollback, because the run ends.
pub(crate) fn abort_rollback(stamp: ConditionStamp, status: &mut UpdateRunStatus, why: &str) {
    let list = &mut status.conditions;
    let Some(open) = runs::find(list, RunCondition::RolledBack)
        .filter(|condition| condition.status == Status::Unknown.as_str())
    else {
        return;
    };
    let message = format!("{}; the rollback was stopped: {why}", open.message);
    let reason = RunReason::UpdateRunRollbackFailed;
    let type_ = RunCondition::RolledBack;
    stamp.set(list, type_, Status::False, reason, message);
}

/// An unfinished stage of the rollback, after its started clusters were checked.
struct CheckedStage<'a> {
    stage: &'a mut StageStatus,
    found: StageReconcileResult,
    /// How many of its clusters may be in progress now.
    limit: usize,
}

/// Returns the unfinished stages in the order in which they go on. The rollback passes over unreachable clusters, so
/// one may return while another stage is in progress. It then waits, or the two stages would add up their limits.
fn check_stages<'a>(
    back: &RollbackDirection<'_>,
    forward: &[StageStatus],
    stages: &'a mut [StageStatus],
    plan: &mut RunPlan,
) -> Vec<CheckedStage<'a>> {
    let (failures, mut all) = (rollback_failures(), Vec::new());
    for stage in stages {
        if runs::is(&stage.conditions, RunCondition::Succeeded) {
            continue;
        }
        let there = forward.iter().find(|it| it.stage_name == stage.stage_name);
        let size = there.map_or(0, |it| it.clusters.len());
        let mut configs = back.reconcile.stages.iter();
        let config = configs.find(|it| it.name == stage.stage_name);
        let limit = config
            .and_then(|it| concurrency_limit(it, size))
            .unwrap_or(1);
        let walk = rollback_walk(back.reconcile, &failures, limit);
        let found = walk::check_started_clusters(&walk, back, stage, plan);
        all.push(CheckedStage {
            stage,
            found,
            limit,
        });
    }
    let under_way: usize = all.iter().map(|it| it.found.under_way).sum();
    for checked in all.iter_mut().filter(|it| it.found.under_way < under_way) {
        checked.limit = 0;
    }
    all.sort_by_key(|it| (it.found.failed.is_empty(), it.found.under_way == 0));
    all
}

fn rollback_failures() -> FailureThreshold {
    FailureThreshold {
        count: Some(vec![FailureKind::ApplyFailed, FailureKind::Timeout]),
        ..FailureThreshold::default()
    }
}

fn rollback_walk<'a>(
    reconcile: &'a RunReconcile<'a>,
    failures: &'a FailureThreshold,
    limit: usize,
) -> StageReconcile<'a> {
    StageReconcile {
        clusters: &reconcile.clusters,
        stamp: reconcile.stamp,
        limit,
        may_begin: reconcile.may_begin,
        is_forward: false,
        threshold: Some(failures),
        longest: room::max_cluster_message_size(reconcile.total),
        waits: &[],
    }
}

/// The next step of the rollback in one stage.
fn roll_back_stage(
    back: &RollbackDirection<'_>,
    checked: CheckedStage<'_>,
    plan: &mut RunPlan,
) -> RunVerdict {
    let CheckedStage {
        stage,
        mut found,
        limit,
    } = checked;
    let (reconcile, failures) = (back.reconcile, rollback_failures());
    let walk = rollback_walk(reconcile, &failures, limit);
    if let Some(why) = rollback_blocker(stage, &found) {
        plan.moves.clear();
        fail_stage(reconcile.stamp, stage, &why);
        return RunVerdict::Failed(format!("stage {}, {why}", stage.stage_name));
    }
    walk::start_next_clusters(&walk, back, stage, plan, &mut found);
    if found.unfinished == 0 {
        return finish_stage(reconcile.stamp, stage);
    }
    advance_unfinished_stage(reconcile, stage, found, "Clusters are being rolled back")
}

/// Why the rollback can't continue, if it can't.
fn rollback_blocker(stage: &StageStatus, found: &StageReconcileResult) -> Option<String> {
    if let Some((cluster, why)) = &found.changed {
        return Some(format!("cluster {cluster}: {why}"));
    }
    let first = found.failed.first()?;
    let cluster = stage.clusters.iter().find(|c| c.cluster_name == *first);
    let condition = cluster.and_then(|c| runs::find(&c.conditions, RunCondition::Succeeded));
    let why = condition.map_or("", |condition| condition.message.as_str());
    Some(format!("cluster {first}: {why}"))
}

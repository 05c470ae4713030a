//! One pass over the clusters of a stage, forward or in a rollback.

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::BindingSpec;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::raw::stored_size;
use windlass_api::registry::reasons;
use windlass_api::run::{ClusterStatus, FailureThreshold, StageStatus};
use windlass_api::text;
use windlass_status::assignment::Assignment;
use windlass_status::duration::saturating_add;
use windlass_status::ready::Readiness;
use windlass_status::runs;

use super::clusters::{RunClusters, RunParticipation};
use super::gates::Wait;
use super::paused;
use super::stamp::{self, ConditionStamp};
use super::threshold::{
    ClusterUpdateState, apply_object_grace_period, assess_cluster_update, default_failure,
    pending_message,
};
use super::view::{Move, RunBinding, RunCluster, RunPlan, is_bound_to};

/// A cluster that is in progress for longer than this is reported as stuck.
const STUCK_AFTER: SignedDuration = SignedDuration::from_mins(5);
/// The same in a rollback, for a cluster that says why it fails. A fix can then take over.
const ROLLBACK_STUCK_AFTER: SignedDuration = SignedDuration::from_secs(30);
/// A failed delivery is retried within this time.
const TRIED_AGAIN: SignedDuration = SignedDuration::from_secs(65);

/// The parameters of one pass over the clusters of a stage.
#[derive(Clone, Copy)]
pub(crate) struct StageReconcile<'a> {
    /// The clusters of the placement.
    pub clusters: &'a RunClusters<'a>,
    /// The generation and time for conditions.
    pub stamp: ConditionStamp,
    /// How many clusters may be in progress at the same time.
    pub limit: usize,
    /// Whether another cluster may start.
    pub may_begin: bool,
    /// The failure threshold, which defines when a cluster counts as failed.
    pub threshold: Option<&'a FailureThreshold>,
    /// Whether this is the way forward. In a rollback, an unreachable cluster does not count as in progress, so that
    /// it does not keep others on a version that has failed.
    pub is_forward: bool,
    /// Maximum length of a message about one cluster, in bytes of JSON.
    pub longest: usize,
    /// What every cluster waits for before it changes.
    pub waits: &'a [Wait],
}

impl<'a> StageReconcile<'a> {
    /// As [`RunClusters::participation`], in the direction of this pass.
    fn participation(&self, cluster: &str) -> RunParticipation<'a> {
        match self.clusters.participation(cluster) {
            RunParticipation::Bound(_)
                if self.is_forward && self.clusters.get(cluster).is_absent =>
            {
                let message = "The cluster is unhealthy, and the other clusters run its replicas";
                RunParticipation::Out(RunReason::ClusterUnreachable, message)
            }
            other => other,
        }
    }

    /// Skips a cluster if it is paused. Returns whether it is.
    fn skip_if_paused(&self, cluster: &mut ClusterStatus) -> bool {
        let own = self.clusters.get(&cluster.cluster_name);
        let is_paused = own.is_passed_over(self.is_forward);
        if is_paused {
            paused::skip(self.stamp, cluster);
        }
        is_paused
    }

    /// A rollback doesn't wait for a hand-over, because that would keep other clusters on a version that has failed.
    const fn awaits_hand_over(&self, cluster: &RunCluster) -> bool {
        cluster.awaits_hand_over && self.is_forward && !self.clusters.input.is_rollback
    }

    const fn time_until_stuck(&self, cluster: &RunCluster) -> SignedDuration {
        match cluster.is_failing && (!self.is_forward || self.clusters.input.is_rollback) {
            true => ROLLBACK_STUCK_AFTER,
            false => STUCK_AFTER,
        }
    }

    /// Whether a gate keeps a cluster's binding from changing now. If so, adds the cluster to the result.
    fn hold_if_gated(&self, cluster: &ClusterStatus, found: &mut StageReconcileResult) -> bool {
        let own = self
            .clusters
            .get(&cluster.cluster_name)
            .update_wait
            .as_ref();
        let own = own.filter(|_| self.is_forward);
        if own.is_none() && self.waits.is_empty() {
            return false;
        }
        found.unfinished += 1;
        if found.held.is_empty() {
            found.held = self.waits.to_vec();
            found.held.extend(own.cloned());
        }
        true
    }

    /// Whether a cluster's binding must be written because of labels, whichever snapshots it names.
    fn has_label_change(&self, cluster: &ClusterStatus) -> bool {
        let cluster = self.clusters.get(&cluster.cluster_name);
        match self.is_forward {
            true => cluster.is_relabelled,
            false => cluster.is_relabelled_back,
        }
    }
}

/// The direction in which clusters are updated: forward, or back in a rollback.
pub(crate) trait UpdateDirection {
    /// The version that a cluster should get.
    fn version<'a>(&'a self, cluster: &'a ClusterStatus) -> Assignment<'a>;
    /// Starts a cluster whose binding currently has the spec `has`. Returns the reason if that is not allowed.
    fn begin(&self, cluster: &mut ClusterStatus, has: &BindingSpec) -> Result<(), &'static str>;
    /// For a cluster that was started but does not have its version: whether the version was never written, or the
    /// cluster has a new binding since. If neither, somebody has changed it.
    fn is_unwritten(&self, cluster: &ClusterStatus, binding: &RunBinding<'_>) -> bool;
}

/// The result of one pass over the clusters of a stage.
#[derive(Debug, Default)]
pub(crate) struct StageReconcileResult {
    /// Clusters that have neither finished nor failed, and were not skipped.
    pub unfinished: usize,
    /// Unfinished clusters that were started.
    pub under_way: usize,
    /// Started clusters whose binding a gate holds back. They count against the limit.
    pub reserved: usize,
    /// Unreachable clusters that don't count as in progress.
    pub unreachable: usize,
    /// Clusters that still wait for a binding.
    pub coming: Vec<String>,
    /// What the first cluster that a gate holds back waits for.
    pub held: Vec<Wait>,
    /// Clusters that have failed, in order.
    pub failed: Vec<String>,
    /// Clusters that have been in progress for too long, with the reason.
    pub stuck: Vec<(String, String)>,
    /// A cluster that somebody else has changed, with a message.
    pub changed: Option<(String, String)>,
}

/// Records in the status which started clusters have an unwritten binding. The checks of earlier stages apply until a
/// binding is written, so call this before you look them up.
pub(crate) fn mark_unwritten_bindings(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    stage: &mut StageStatus,
) {
    let clusters = stage.clusters.iter_mut();
    for cluster in clusters.filter(|it| is_unfinished(it) && is_started(it)) {
        let RunParticipation::Bound(binding) = walk.participation(&cluster.cluster_name) else {
            continue;
        };
        if !lacks_version(walk, way, cluster, binding) {
            if super::gates::is_binding_write_pending(cluster) {
                set_in_reach_condition(walk, cluster, unreachable_reason(binding));
            }
        } else if way.is_unwritten(cluster, binding) {
            set_in_reach_condition(walk, cluster, Some(RunReason::BindingUnwritten));
        }
    }
}

/// Whether the binding of a started cluster does not ask for its version.
fn lacks_version(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    cluster: &ClusterStatus,
    binding: &RunBinding<'_>,
) -> bool {
    // If the run has started a cluster without a change, a label that changes later waits for the next run.
    let is_change = !walk.is_forward || cluster.previous.is_some();
    !is_bound_to(binding.spec, way.version(cluster)) || is_change && walk.has_label_change(cluster)
}

/// Checks the clusters of a stage that were started.
pub(crate) fn check_started_clusters(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
) -> StageReconcileResult {
    let mut found = StageReconcileResult::default();
    for cluster in &mut stage.clusters {
        if is_unfinished(cluster) && is_started(cluster) {
            check_cluster_progress(walk, way, cluster, plan, &mut found);
        }
    }
    let failed = stage.clusters.iter().filter(|cluster| has_failed(cluster));
    found.failed = failed.map(|cluster| cluster.cluster_name.clone()).collect();
    found
}

/// Starts as many other clusters as may be in progress, in order. Call it after [`check_started_clusters`]: every
/// started cluster uses a place, wherever it is in the order, and its result may end the run.
pub(crate) fn start_next_clusters(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    for cluster in &mut stage.clusters {
        if is_unfinished(cluster) && !is_started(cluster) {
            start_cluster(walk, way, cluster, plan, found);
            if is_started(cluster) {
                let now = windlass_status::conditions::time(walk.stamp.now);
                stage.start_time.get_or_insert(now);
            }
        }
    }
}

/// Checks the progress of a cluster that was already started.
fn check_cluster_progress(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    cluster: &mut ClusterStatus,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    let binding = match walk.participation(&cluster.cluster_name) {
        RunParticipation::Out(reason, message) => {
            return mark_skipped(walk, cluster, reason, message);
        }
        RunParticipation::Coming => {
            found.unfinished += 1;
            found.under_way += 1;
            set_in_reach_condition(walk, cluster, Some(RunReason::BindingMissing));
            return report_stuck_or_requeue(walk.stamp, cluster, "it has no binding", plan, found);
        }
        RunParticipation::Bound(_) if walk.skip_if_paused(cluster) => return,
        RunParticipation::Bound(binding) => binding,
    };
    if lacks_version(walk, way, cluster, binding) {
        if !way.is_unwritten(cluster, binding) {
            let message = format!(
                "Somebody else changed binding {} while the run was updating the cluster",
                binding.name
            );
            fail(walk.stamp, walk.longest, cluster, &message);
            found
                .changed
                .get_or_insert((cluster.cluster_name.clone(), message));
            return;
        }
        let change = Move::new(binding, way.version(cluster));
        set_in_reach_condition(walk, cluster, Some(RunReason::BindingUnwritten));
        // The hub may have been down since it recorded the start.
        if walk.hold_if_gated(cluster, found) {
            found.reserved += 1;
            return;
        }
        plan.moves.push(change);
        found.unfinished += 1;
        found.under_way += 1;
        let why = "its binding has not been written yet";
        return report_stuck_or_requeue(walk.stamp, cluster, why, plan, found);
    }
    if binding.unheard {
        found.unfinished += 1;
        found.under_way += 1;
        let why = "it has not reported since the hub started";
        return report_stuck_or_requeue(walk.stamp, cluster, why, plan, found);
    }
    let own = walk.clusters.get(&cluster.cluster_name);
    let hand_over = walk
        .awaits_hand_over(own)
        .then_some(RunReason::AwaitingHandOver);
    let since = set_in_reach_condition(walk, cluster, unreachable_reason(binding).or(hand_over));
    match judge_cluster(walk, cluster, binding, since) {
        ClusterUpdateState::Done => mark_succeeded(walk, cluster),
        // This says nothing about the earlier version, so the other clusters must still get that.
        ClusterUpdateState::Failed(_) if !walk.is_forward && own.keeps_unknown_version => {
            let message = "The cluster keeps a version that the hub does not know";
            mark_skipped(walk, cluster, RunReason::ClusterChangedByOthers, message);
        }
        ClusterUpdateState::Failed(why) => fail(walk.stamp, walk.longest, cluster, &why),
        ClusterUpdateState::Going(at) => {
            found.unfinished += 1;
            if walk.is_forward || binding.readiness != Readiness::Unreachable {
                found.under_way += 1;
            } else {
                found.unreachable += 1;
            }
            at.into_iter().for_each(|at| plan.requeue_at(at));
            let limit = walk.time_until_stuck(own);
            report_stuck_after(
                limit,
                walk.stamp,
                cluster,
                pending_message(binding),
                plan,
                found,
            );
        }
    }
}

/// The state of a cluster that has had its version, and has been reachable, since `since`.
fn judge_cluster(
    walk: &StageReconcile<'_>,
    cluster: &ClusterStatus,
    binding: &RunBinding<'_>,
    since: Timestamp,
) -> ClusterUpdateState {
    let (own, now) = (walk.clusters.get(&cluster.cluster_name), walk.stamp.now);
    if walk.awaits_hand_over(own) {
        return ClusterUpdateState::Going(None);
    }
    // The binding's own clock has kept running during the wait.
    let binding = &match binding.state.timed_out && has_waited_for_hand_over(cluster) {
        true => RunBinding {
            readiness: match binding.readiness {
                Readiness::Failed(_) => Readiness::InProgress,
                other => other,
            },
            ..*binding
        },
        false => *binding,
    };
    let failure = default_failure(own, cluster, since)
        .filter(|_| walk.is_forward && walk.threshold.is_none());
    let mut judged = match failure {
        Some((at, _)) if at > now => ClusterUpdateState::Going(Some(at)),
        Some((_, why)) => ClusterUpdateState::Failed(why.to_owned()),
        None => assess_cluster_update(binding, walk.threshold, since, now),
    };
    if walk.is_forward {
        judged = apply_retry_grace_period(cluster, judged, since, now);
    }
    apply_object_grace_period(judged, own.unapplied_since, now)
}

/// If a cluster already failed with the version before the run, it is retried within a minute. An earlier message
/// says nothing about the run.
fn apply_retry_grace_period(
    cluster: &ClusterStatus,
    judged: ClusterUpdateState,
    since: Timestamp,
    now: Timestamp,
) -> ClusterUpdateState {
    let until = saturating_add(since, TRIED_AGAIN);
    match judged {
        ClusterUpdateState::Failed(_) if cluster.previous.is_none() && until > now => {
            ClusterUpdateState::Going(Some(until))
        }
        other => other,
    }
}

/// Sets InReach, which says whether a cluster can get the run's version. Returns since when it can, because earlier
/// time does not count against the cluster.
fn set_in_reach_condition(
    walk: &StageReconcile<'_>,
    cluster: &mut ClusterStatus,
    out: Option<RunReason>,
) -> Timestamp {
    let has_waited = has_waited_for_hand_over(cluster);
    let list = &mut cluster.conditions;
    let begun = stamp::transition_time(list, RunCondition::Started).unwrap_or(walk.stamp.now);
    let (how, reason) = match out {
        Some(reason) => (Status::False, reason),
        None if runs::find(list, RunCondition::InReach).is_none() => return begun,
        None if has_waited => (Status::True, RunReason::HandedOver),
        None => (Status::True, RunReason::ClusterInReach),
    };
    walk.stamp.set(list, RunCondition::InReach, how, reason, "");
    stamp::transition_time(list, RunCondition::InReach).map_or(begun, |since| since.max(begun))
}

fn has_waited_for_hand_over(cluster: &ClusterStatus) -> bool {
    let in_reach = runs::find(&cluster.conditions, RunCondition::InReach);
    matches!(
        in_reach.and_then(|it| RunReason::parse(&it.reason)),
        Some(RunReason::AwaitingHandOver | RunReason::HandedOver)
    )
}

fn unreachable_reason(binding: &RunBinding<'_>) -> Option<RunReason> {
    (binding.readiness == Readiness::Unreachable).then_some(RunReason::ClusterUnreachable)
}

/// Starts a cluster that was not started yet.
fn start_cluster(
    walk: &StageReconcile<'_>,
    way: &dyn UpdateDirection,
    cluster: &mut ClusterStatus,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    let binding = match walk.participation(&cluster.cluster_name) {
        RunParticipation::Out(reason, message) => {
            return mark_skipped(walk, cluster, reason, message);
        }
        RunParticipation::Coming => {
            found.unfinished += 1;
            found.coming.push(cluster.cluster_name.clone());
            return;
        }
        RunParticipation::Bound(_) if walk.skip_if_paused(cluster) => return,
        RunParticipation::Bound(binding) => binding,
    };
    let has = is_bound_to(binding.spec, way.version(cluster)) && !walk.has_label_change(cluster);
    let now = walk.stamp.now;
    if has
        && walk.may_begin
        && assess_cluster_update(binding, None, now, now) == ClusterUpdateState::Done
    {
        mark_started(walk.stamp, cluster);
        return mark_succeeded(walk, cluster);
    }
    if !walk.is_forward && binding.readiness == Readiness::Unreachable {
        found.unfinished += 1;
        found.unreachable += 1;
        return;
    }
    if !walk.may_begin || found.under_way + found.reserved >= walk.limit {
        found.unfinished += 1;
        return;
    }
    if !has {
        if walk.hold_if_gated(cluster, found) {
            return;
        }
        if let Err(why) = way.begin(cluster, binding.spec) {
            return mark_skipped(walk, cluster, RunReason::ClusterChangedByOthers, why);
        }
        plan.moves.push(Move::new(binding, way.version(cluster)));
    } else if let Readiness::Failed(_) = binding.readiness {
        // The cluster has already failed with this version, and may not report again.
        plan.requeue_at(saturating_add(now, TRIED_AGAIN));
    }
    mark_started(walk.stamp, cluster);
    if !has && walk.is_forward && walk.clusters.get(&cluster.cluster_name).is_unchanged {
        let mut list = cluster.conditions.iter_mut().flatten();
        if let Some(started) = list.find(|it| it.type_ == RunCondition::Started.as_str()) {
            reasons::CLUSTER_HAS_SAME_CONTENT.clone_into(&mut started.reason);
        }
    }
    set_in_reach_condition(walk, cluster, unreachable_reason(binding));
    found.unfinished += 1;
    found.under_way += 1;
    plan.requeue_at(stuck_at(now));
}

/// Reports a cluster as stuck, or schedules a check for when it would be.
pub(crate) fn report_stuck_or_requeue(
    stamp: ConditionStamp,
    cluster: &ClusterStatus,
    why: &str,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    report_stuck_after(STUCK_AFTER, stamp, cluster, why, plan, found);
}

fn report_stuck_after(
    limit: SignedDuration,
    stamp: ConditionStamp,
    cluster: &ClusterStatus,
    why: &str,
    plan: &mut RunPlan,
    found: &mut StageReconcileResult,
) {
    let since =
        stamp::transition_time(&cluster.conditions, RunCondition::Started).unwrap_or(stamp.now);
    let at = saturating_add(since, limit);
    if at <= stamp.now {
        let stuck = (cluster.cluster_name.clone(), why.to_owned());
        found.stuck.push(stuck);
    } else {
        plan.requeue_at(at);
    }
}

pub(crate) fn stuck_at(since: Timestamp) -> Timestamp {
    saturating_add(since, STUCK_AFTER)
}

/// Whether a cluster was started.
pub(crate) fn is_started(cluster: &ClusterStatus) -> bool {
    runs::is(&cluster.conditions, RunCondition::Started)
}

/// Whether a cluster has neither finished nor failed, and was not skipped.
pub(crate) fn is_unfinished(cluster: &ClusterStatus) -> bool {
    runs::find(&cluster.conditions, RunCondition::Succeeded).is_none() && !is_skipped(cluster)
}

/// Whether a cluster was skipped.
pub(crate) fn is_skipped(cluster: &ClusterStatus) -> bool {
    runs::is(&cluster.conditions, RunCondition::Skipped)
}

/// Whether a cluster has the run's version.
pub(crate) fn is_done(cluster: &ClusterStatus) -> bool {
    runs::is(&cluster.conditions, RunCondition::Succeeded)
}

/// Whether a cluster has failed.
pub(crate) fn has_failed(cluster: &ClusterStatus) -> bool {
    stamp::condition_status(&cluster.conditions, RunCondition::Succeeded) == Some(Status::False)
}

/// When a cluster finished, failed or was skipped.
pub(crate) fn finished_at(cluster: &ClusterStatus) -> Option<Timestamp> {
    stamp::transition_time(&cluster.conditions, RunCondition::Succeeded).max(
        stamp::transition_time(&cluster.conditions, RunCondition::Skipped),
    )
}

pub(crate) fn mark_started(stamp: ConditionStamp, cluster: &mut ClusterStatus) {
    let reason = RunReason::ClusterUpdatingStarted;
    stamp.set_true(&mut cluster.conditions, RunCondition::Started, reason, "");
}

fn mark_succeeded(walk: &StageReconcile<'_>, cluster: &mut ClusterStatus) {
    let (list, reason) = (&mut cluster.conditions, RunReason::ClusterUpdatingSucceeded);
    stamp::remove_condition(list, RunCondition::InReach);
    let message = match walk.is_forward && walk.clusters.get(&cluster.cluster_name).lacks_replicas {
        true => "The cluster has no replicas of a divided workload, so it has not tested it",
        false => "",
    };
    let message = truncate_middle(message, walk.longest);
    walk.stamp
        .set_true(list, RunCondition::Succeeded, reason, &message);
}

/// Records the failure of a cluster, with a message of at most `longest` bytes.
pub(super) fn fail(stamp: ConditionStamp, longest: usize, cluster: &mut ClusterStatus, why: &str) {
    stamp::remove_condition(&mut cluster.conditions, RunCondition::InReach);
    stamp.set(
        &mut cluster.conditions,
        RunCondition::Succeeded,
        Status::False,
        RunReason::ClusterUpdatingFailed,
        truncate_middle(why, longest),
    );
}

/// Skips a cluster.
fn mark_skipped(
    walk: &StageReconcile<'_>,
    cluster: &mut ClusterStatus,
    reason: RunReason,
    message: &str,
) {
    let list = &mut cluster.conditions;
    stamp::remove_condition(list, RunCondition::InReach);
    walk.stamp
        .set_true(list, RunCondition::Skipped, reason, message);
}

/// Removes the middle of a text, so that it has at most `longest` bytes in JSON.
fn truncate_middle(why: &str, longest: usize) -> String {
    let mut bytes = longest;
    loop {
        let shortened = text::shortened(why, bytes);
        let over = (stored_size(&shortened) - r#""""#.len()).saturating_sub(longest);
        if over == 0 || bytes == 0 {
            return shortened;
        }
        // An escaped character takes up to 6 bytes.
        bytes = bytes.min(why.len()).saturating_sub(over.div_ceil(6));
    }
}

//! One pass over the clusters of a stage, forward or in a rollback.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::{BindingSpec, BindingState};
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::raw::stored_size;
use windlass_api::registry::reasons;
use windlass_api::run::{ClusterStatus, FailureThreshold, StageStatus};
use windlass_api::text;
use windlass_status::assignment::Assignment;
use windlass_status::ready::Readiness;

use super::gates::Wait;
use super::stamp::{self, Stamp};
use super::threshold::{Judgement, judge, pending_message};
use super::view::{
    Move, RunBinding, RunCluster, RunInput, RunPlan, RunView, is_bound_to, is_fresh,
};

/// A cluster that is in progress for longer than this is reported as stuck.
const STUCK_AFTER: SignedDuration = SignedDuration::from_mins(5);
/// A failed delivery is retried within this time.
const TRIED_AGAIN: SignedDuration = SignedDuration::from_secs(65);

/// The clusters of a placement, for a run.
pub struct Clusters<'a> {
    bindings: BTreeMap<&'a str, &'a RunBinding<'a>>,
    members: BTreeSet<&'a str>,
    selected: &'a BTreeSet<&'a str>,
    is_settled: bool,
    pub input: &'a RunInput<'a>,
}

/// Whether a cluster takes part in a run, and with which binding.
pub enum Place<'a> {
    /// The cluster has a binding.
    Bound(&'a RunBinding<'a>),
    /// The cluster will get a binding.
    Coming,
    /// The cluster no longer takes part in the run, for the given reason.
    Out(RunReason, &'static str),
}

impl<'a> Clusters<'a> {
    /// Reads a view. If a cluster has two bindings, the one that is rolled out counts, whatever their order.
    pub fn new(view: &RunView<'a>, input: &'a RunInput<'a>) -> Self {
        let mut bindings: BTreeMap<&str, &RunBinding<'a>> = BTreeMap::new();
        let live = view
            .bindings
            .iter()
            .filter(|binding| !binding.deleting && binding.spec.state != BindingState::Unscheduled);
        let order = |binding: &RunBinding<'a>| {
            let is_bound = binding.spec.state == BindingState::Bound;
            (!is_bound, binding.name)
        };
        for binding in live {
            let first = bindings
                .entry(binding.spec.target_cluster.as_str())
                .or_insert(binding);
            if order(binding) < order(first) {
                *first = binding;
            }
        }
        Self {
            bindings,
            members: view.members.iter().map(|member| member.name).collect(),
            selected: view.selected,
            is_settled: view.is_settled,
            input,
        }
    }

    /// The value of a cluster.
    pub fn get(&self, cluster: &str) -> &'a RunCluster {
        static ORDINARY: RunCluster = RunCluster::ORDINARY;
        self.input.clusters.get(cluster).unwrap_or(&ORDINARY)
    }

    /// Whether any cluster is known to be unavailable.
    pub fn has_unavailable(&self) -> bool {
        self.input
            .clusters
            .values()
            .any(|it| it.unavailable.is_some())
    }

    /// Looks up whether a cluster takes part in the run.
    pub fn place(&self, cluster: &str) -> Place<'a> {
        if !self.is_member(cluster) {
            return Place::Out(
                RunReason::ClusterLeft,
                "The cluster has left the fleet, or is leaving it",
            );
        }
        if self.is_settled && !self.selected.contains(cluster) {
            return Place::Out(
                RunReason::ClusterNotSelected,
                "The placement no longer selects the cluster",
            );
        }
        if self.get(cluster).is_replaced {
            let message = "Another cluster replaces this one, and is updated instead";
            return Place::Out(RunReason::ClusterUnreachable, message);
        }
        self.bindings
            .get(cluster)
            .map_or(Place::Coming, |binding| Place::Bound(binding))
    }

    /// Whether a cluster is in the fleet and not leaving.
    pub fn is_member(&self, cluster: &str) -> bool {
        self.members.contains(cluster)
    }

    /// The binding of a cluster, if it does not ask for a version yet.
    pub fn bare(&self, cluster: &str) -> Option<&'a RunBinding<'a>> {
        let binding = self.bindings.get(cluster).copied();
        binding.filter(|binding| is_fresh(binding.spec))
    }

    /// Whether a cluster has a binding that will stay.
    pub fn is_bound(&self, cluster: &str) -> bool {
        self.bindings.contains_key(cluster)
    }
}

/// The parameters of one pass over the clusters of a stage.
#[derive(Clone, Copy)]
pub struct Walk<'a> {
    /// The clusters of the placement.
    pub clusters: &'a Clusters<'a>,
    /// The generation and time for conditions.
    pub stamp: Stamp,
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

impl<'a> Walk<'a> {
    /// As [`Clusters::place`], in the direction of this pass.
    fn place(&self, cluster: &str) -> Place<'a> {
        match self.clusters.place(cluster) {
            Place::Bound(_) if self.is_forward && self.clusters.get(cluster).is_absent => {
                let message = "The cluster is unhealthy, and the other clusters run its replicas";
                Place::Out(RunReason::ClusterUnreachable, message)
            }
            other => other,
        }
    }

    /// Whether a gate keeps a cluster's binding from changing now. If so, adds the cluster to the result.
    fn holds(&self, cluster: &ClusterStatus, found: &mut Found) -> bool {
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
    fn is_relabelled(&self, cluster: &ClusterStatus) -> bool {
        let cluster = self.clusters.get(&cluster.cluster_name);
        match self.is_forward {
            true => cluster.is_relabelled,
            false => cluster.is_relabelled_back,
        }
    }
}

/// The direction in which clusters are updated: forward, or back in a rollback.
pub trait Way {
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
pub struct Found {
    /// Clusters that have neither finished nor failed, and were not skipped.
    pub unfinished: usize,
    /// Unfinished clusters that were started.
    pub under_way: usize,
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
pub fn note_unwritten(walk: &Walk<'_>, way: &dyn Way, stage: &mut StageStatus) {
    let clusters = stage.clusters.iter_mut();
    for cluster in clusters.filter(|it| is_open(it) && is_started(it)) {
        let Place::Bound(binding) = walk.place(&cluster.cluster_name) else {
            continue;
        };
        if !lacks_version(walk, way, cluster, binding) {
            if super::gates::waits_for_write(cluster) {
                in_reach(walk, cluster, out_of_reach(binding));
            }
        } else if way.is_unwritten(cluster, binding) {
            in_reach(walk, cluster, Some(RunReason::BindingUnwritten));
        }
    }
}

/// Whether the binding of a started cluster does not ask for its version.
fn lacks_version(
    walk: &Walk<'_>,
    way: &dyn Way,
    cluster: &ClusterStatus,
    binding: &RunBinding<'_>,
) -> bool {
    // If the run has started a cluster without a change, a label that changes later waits for the next run.
    let is_change = !walk.is_forward || cluster.previous.is_some();
    !is_bound_to(binding.spec, way.version(cluster)) || is_change && walk.is_relabelled(cluster)
}

/// Checks the clusters of a stage that were started.
pub fn go_on(walk: &Walk<'_>, way: &dyn Way, stage: &mut StageStatus, plan: &mut RunPlan) -> Found {
    let mut found = Found::default();
    for cluster in &mut stage.clusters {
        if is_open(cluster) && is_started(cluster) {
            follow(walk, way, cluster, plan, &mut found);
        }
    }
    let failed = stage.clusters.iter().filter(|cluster| has_failed(cluster));
    found.failed = failed.map(|cluster| cluster.cluster_name.clone()).collect();
    found
}

/// Starts as many other clusters as may be in progress, in order. Call it after [`go_on`]: every started cluster uses
/// a place, wherever it is in the order, and its result may end the run.
pub fn begin(
    walk: &Walk<'_>,
    way: &dyn Way,
    stage: &mut StageStatus,
    plan: &mut RunPlan,
    found: &mut Found,
) {
    for cluster in &mut stage.clusters {
        if is_open(cluster) && !is_started(cluster) {
            begin_with(walk, way, cluster, plan, found);
            if is_started(cluster) {
                let now = windlass_status::conditions::time(walk.stamp.now);
                stage.start_time.get_or_insert(now);
            }
        }
    }
}

/// Checks the progress of a cluster that was already started.
fn follow(
    walk: &Walk<'_>,
    way: &dyn Way,
    cluster: &mut ClusterStatus,
    plan: &mut RunPlan,
    found: &mut Found,
) {
    let binding = match walk.place(&cluster.cluster_name) {
        Place::Out(reason, message) => return skip(walk, cluster, reason, message),
        Place::Coming => {
            found.unfinished += 1;
            found.under_way += 1;
            in_reach(walk, cluster, Some(RunReason::BindingMissing));
            return note_time(walk.stamp, cluster, "it has no binding", plan, found);
        }
        Place::Bound(binding) => binding,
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
        in_reach(walk, cluster, Some(RunReason::BindingUnwritten));
        // The hub may have been down since it recorded the start.
        if walk.holds(cluster, found) {
            return;
        }
        plan.moves.push(change);
        found.unfinished += 1;
        found.under_way += 1;
        let why = "its binding has not been written yet";
        return note_time(walk.stamp, cluster, why, plan, found);
    }
    if binding.unheard {
        found.unfinished += 1;
        found.under_way += 1;
        let why = "it has not reported since the hub started";
        return note_time(walk.stamp, cluster, why, plan, found);
    }
    let since = in_reach(walk, cluster, out_of_reach(binding));
    let mut judged = judge(binding, walk.threshold, since, walk.stamp.now);
    if walk.is_forward {
        judged = give_time(cluster, judged, since, walk.stamp.now);
    }
    match judged {
        Judgement::Done => succeed(walk, cluster),
        Judgement::Failed(why) => fail(walk.stamp, walk.longest, cluster, &why),
        Judgement::Going(at) => {
            found.unfinished += 1;
            if walk.is_forward || binding.readiness != Readiness::Unreachable {
                found.under_way += 1;
            } else {
                found.unreachable += 1;
            }
            at.into_iter().for_each(|at| plan.wake(at));
            note_time(walk.stamp, cluster, pending_message(binding), plan, found);
        }
    }
}

/// If a cluster already failed with the version before the run, it is retried within a minute. An earlier message
/// says nothing about the run.
fn give_time(
    cluster: &ClusterStatus,
    judged: Judgement,
    since: Timestamp,
    now: Timestamp,
) -> Judgement {
    let until = since.checked_add(TRIED_AGAIN).unwrap_or(Timestamp::MAX);
    match judged {
        Judgement::Failed(_) if cluster.previous.is_none() && until > now => {
            Judgement::Going(Some(until))
        }
        other => other,
    }
}

/// Sets InReach, which says whether a cluster can get the run's version. Returns since when it can, because earlier
/// time does not count against the cluster.
fn in_reach(walk: &Walk<'_>, cluster: &mut ClusterStatus, out: Option<RunReason>) -> Timestamp {
    let list = &mut cluster.conditions;
    let begun = stamp::since(list, RunCondition::Started).unwrap_or(walk.stamp.now);
    let (how, reason) = match out {
        Some(reason) => (Status::False, reason),
        None if stamp::find(list, RunCondition::InReach).is_none() => return begun,
        None => (Status::True, RunReason::ClusterInReach),
    };
    walk.stamp.set(list, RunCondition::InReach, how, reason, "");
    stamp::since(list, RunCondition::InReach).map_or(begun, |since| since.max(begun))
}

fn out_of_reach(binding: &RunBinding<'_>) -> Option<RunReason> {
    (binding.readiness == Readiness::Unreachable).then_some(RunReason::ClusterUnreachable)
}

/// Starts a cluster that was not started yet.
fn begin_with(
    walk: &Walk<'_>,
    way: &dyn Way,
    cluster: &mut ClusterStatus,
    plan: &mut RunPlan,
    found: &mut Found,
) {
    let binding = match walk.place(&cluster.cluster_name) {
        Place::Out(reason, message) => return skip(walk, cluster, reason, message),
        Place::Coming => {
            found.unfinished += 1;
            found.coming.push(cluster.cluster_name.clone());
            return;
        }
        Place::Bound(binding) => binding,
    };
    let has = is_bound_to(binding.spec, way.version(cluster)) && !walk.is_relabelled(cluster);
    let now = walk.stamp.now;
    if has && walk.may_begin && judge(binding, None, now, now) == Judgement::Done {
        start(walk.stamp, cluster);
        return succeed(walk, cluster);
    }
    if !walk.is_forward && binding.readiness == Readiness::Unreachable {
        found.unfinished += 1;
        found.unreachable += 1;
        return;
    }
    if !walk.may_begin || found.under_way >= walk.limit {
        found.unfinished += 1;
        return;
    }
    if !has {
        if walk.holds(cluster, found) {
            return;
        }
        if let Err(why) = way.begin(cluster, binding.spec) {
            return skip(walk, cluster, RunReason::ClusterChangedByOthers, why);
        }
        plan.moves.push(Move::new(binding, way.version(cluster)));
    } else if let Readiness::Failed(_) = binding.readiness {
        // The cluster has already failed with this version, and may not report again.
        plan.wake(now.checked_add(TRIED_AGAIN).unwrap_or(Timestamp::MAX));
    }
    start(walk.stamp, cluster);
    if !has && walk.is_forward && walk.clusters.get(&cluster.cluster_name).is_unchanged {
        let mut list = cluster.conditions.iter_mut().flatten();
        if let Some(started) = list.find(|it| it.type_ == RunCondition::Started.as_str()) {
            reasons::CLUSTER_HAS_SAME_CONTENT.clone_into(&mut started.reason);
        }
    }
    in_reach(walk, cluster, out_of_reach(binding));
    found.unfinished += 1;
    found.under_way += 1;
    plan.wake(stuck_at(now));
}

/// Reports a cluster as stuck, or schedules a check for when it would be.
pub fn note_time(
    stamp: Stamp,
    cluster: &ClusterStatus,
    why: &str,
    plan: &mut RunPlan,
    found: &mut Found,
) {
    let since = stamp::since(&cluster.conditions, RunCondition::Started).unwrap_or(stamp.now);
    let at = stuck_at(since);
    if at <= stamp.now {
        let stuck = (cluster.cluster_name.clone(), why.to_owned());
        found.stuck.push(stuck);
    } else {
        plan.wake(at);
    }
}

pub fn stuck_at(since: Timestamp) -> Timestamp {
    since.checked_add(STUCK_AFTER).unwrap_or(Timestamp::MAX)
}

/// Whether a cluster was started.
pub fn is_started(cluster: &ClusterStatus) -> bool {
    stamp::is(&cluster.conditions, RunCondition::Started)
}

/// Whether a cluster has neither finished nor failed, and was not skipped.
pub fn is_open(cluster: &ClusterStatus) -> bool {
    stamp::find(&cluster.conditions, RunCondition::Succeeded).is_none() && !is_skipped(cluster)
}

/// Whether a cluster was skipped.
pub fn is_skipped(cluster: &ClusterStatus) -> bool {
    stamp::is(&cluster.conditions, RunCondition::Skipped)
}

/// Whether a cluster has the run's version.
pub fn is_done(cluster: &ClusterStatus) -> bool {
    stamp::is(&cluster.conditions, RunCondition::Succeeded)
}

/// Whether a cluster has failed.
pub fn has_failed(cluster: &ClusterStatus) -> bool {
    stamp::status(&cluster.conditions, RunCondition::Succeeded) == Some(Status::False)
}

/// When a cluster finished, failed or was skipped.
pub fn finished_at(cluster: &ClusterStatus) -> Option<Timestamp> {
    stamp::since(&cluster.conditions, RunCondition::Succeeded)
        .max(stamp::since(&cluster.conditions, RunCondition::Skipped))
}

pub fn start(stamp: Stamp, cluster: &mut ClusterStatus) {
    let reason = RunReason::ClusterUpdatingStarted;
    stamp.set_true(&mut cluster.conditions, RunCondition::Started, reason, "");
}

fn succeed(walk: &Walk<'_>, cluster: &mut ClusterStatus) {
    let (list, reason) = (&mut cluster.conditions, RunReason::ClusterUpdatingSucceeded);
    stamp::remove(list, RunCondition::InReach);
    let message = match walk.is_forward && walk.clusters.get(&cluster.cluster_name).lacks_replicas {
        true => "The cluster has no replicas of a divided workload, so it has not tested it",
        false => "",
    };
    let message = short(message, walk.longest);
    walk.stamp
        .set_true(list, RunCondition::Succeeded, reason, &message);
}

/// Records the failure of a cluster, with a message of at most `longest` bytes.
pub fn fail(stamp: Stamp, longest: usize, cluster: &mut ClusterStatus, why: &str) {
    stamp::remove(&mut cluster.conditions, RunCondition::InReach);
    stamp.set(
        &mut cluster.conditions,
        RunCondition::Succeeded,
        Status::False,
        RunReason::ClusterUpdatingFailed,
        short(why, longest),
    );
}

/// Skips a cluster.
fn skip(walk: &Walk<'_>, cluster: &mut ClusterStatus, reason: RunReason, message: &str) {
    let list = &mut cluster.conditions;
    stamp::remove(list, RunCondition::InReach);
    walk.stamp
        .set_true(list, RunCondition::Skipped, reason, message);
}

/// Removes the middle of a text, so that it has at most `longest` bytes in JSON.
fn short(why: &str, longest: usize) -> String {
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

//! Finds the broken Pod of an earlier template that a StatefulSet waits for. Kubernetes never replaces such a Pod.
//!
//! A Pod that is not ready is broken after this time. A template is *proven* if it is the StatefulSet's
//! `currentRevision`, which all Pods once had.
//!
//! | the Pod | template not proven | proven |
//! |---|---|---|
//! | is in back-off, or can't be scheduled, pulled or started | at once | at once |
//! | is pending, or within the time that its probes allow for a start | 120 s | 600 s |
//! | any other | 10 s | 60 s |

use jiff::Timestamp;
use windlass_api::cause::Cause;

use super::container::spec_of;
use super::context::DiagnosisContext;
use super::evidence::Evidence;
use super::objects::{ContainerStatus, Pod, Probe};
use super::pod::diagnose_pod;
use super::workload::{StatefulSetUpdate, Workload, WorkloadKind};
use super::{Finding, wording};

/// A Pod that must be deleted before its StatefulSet can continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StuckPod {
    /// The Pod's namespace.
    pub namespace: String,
    /// The Pod's name. Its successor gets the same one.
    pub name: String,
    /// The Pod's UID.
    pub uid: String,
    /// The version in which the Pod was not ready.
    pub resource_version: String,
    /// The StatefulSet leaves the deletion to a user.
    pub is_on_delete: bool,
    cause: Cause,
}

/// Why a stuck Pod stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletionObstacle<'a> {
    /// The StatefulSet has the update strategy OnDelete.
    OnDelete,
    /// The cluster has refused the deletion, with this message.
    Refused(&'a str),
    /// The Pod was deleted, and has come back with an earlier template.
    Recreated,
}

impl StuckPod {
    /// Tells the user what to do.
    #[must_use]
    pub fn finding(&self, obstacle: DeletionObstacle<'_>) -> Finding {
        let (namespace, name) = (&self.namespace, &self.name);
        let command = format!("on the cluster, run: kubectl -n {namespace} delete pod {name}");
        let advice = match obstacle {
            DeletionObstacle::OnDelete => format!("its strategy OnDelete keeps; {command}"),
            DeletionObstacle::Refused(why) if wording::is_about_missing_right(why) => {
                format!("Windlass has no right to delete; {command}")
            }
            DeletionObstacle::Refused(why) => {
                let why = wording::admission_rejection_reason(why);
                format!("the cluster refuses to delete ({why}); {command}")
            }
            DeletionObstacle::Recreated => {
                "comes back when it is deleted; set spec.updateStrategy.rollingUpdate.partition to 0".to_owned()
            }
        };
        Finding::new(
            self.cause,
            format!("waits for the broken Pod {name} of an earlier template, which {advice}"),
        )
    }
}

/// The next Pod to delete. There is only one at a time, so a new template that is broken too reaches no more.
#[must_use]
pub fn find_stuck_pod(
    workload: &Workload,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<StuckPod> {
    let WorkloadKind::StatefulSet(update) = &workload.kind else {
        return None;
    };
    if !workload.is_observed || update.revision.is_empty() {
        return None;
    }
    let context = DiagnosisContext {
        evidence,
        is_job: false,
        was_restarting: false,
        is_crash_looping: false,
        newest: None,
        now,
    };
    let mut unready = Vec::from_iter(
        evidence
            .pods_of(workload)
            .filter(|it| !it.is_condition_true("Ready")),
    );
    unready.sort_by_cached_key(|it| ordinal(it));
    let updated = unready
        .iter()
        .filter(|it| it.metadata.labels.revision == update.revision);
    let new_problem = updated.map(|it| why_broken(it, update, &context)).min();
    let stuck = |pod: &&Pod| {
        let (metadata, revision) = (&pod.metadata, &pod.metadata.labels.revision);
        let cause = why_broken(pod, update, &context)?;
        let is_replaced = !revision.is_empty() && *revision != update.revision;
        let is_partitioned =
            update.partition > Some(ordinal(pod)?.saturating_sub(update.first_ordinal).max(0));
        // A proven template may recover, so it stays while the new one still starts, or gets no further.
        let is_better =
            *revision == update.current_revision && new_problem.is_some_and(|it| it <= Some(cause));
        (is_replaced && !is_partitioned && !is_better && metadata.deletion_timestamp.is_none())
            .then(|| StuckPod {
                namespace: metadata.namespace.clone(),
                name: metadata.name.clone(),
                uid: metadata.uid.clone(),
                resource_version: metadata.resource_version.clone(),
                is_on_delete: update.is_on_delete,
                cause,
            })
    };
    if update.is_parallel {
        let is_replacing = unready
            .iter()
            .any(|it| it.metadata.deletion_timestamp.is_some());
        return unready
            .iter()
            .rev()
            .find_map(stuck)
            .filter(|_| !is_replacing);
    }
    let awaited = stuck(unready.first()?)?;
    // Without `rollingUpdate`, a Pod comes back with the proven template while a later one has that.
    match update.partition.is_none() && !update.is_on_delete {
        true => unready.iter().rev().find_map(stuck),
        false => Some(awaited),
    }
}

fn ordinal(pod: &Pod) -> Option<i64> {
    pod.metadata.name.rsplit('-').next()?.parse().ok()
}

/// None for a Pod that may only need time.
fn why_broken(
    pod: &Pod,
    update: &StatefulSetUpdate,
    context: &DiagnosisContext<'_>,
) -> Option<Cause> {
    let finding = diagnose_pod(pod, context).into_iter().min();
    let cause = finding.as_ref().map(|it| it.cause);
    let is_crashed = |it: &ContainerStatus| {
        let has_failed = it
            .state
            .terminated
            .as_ref()
            .is_some_and(|exit| exit.exit_code != 0);
        let is_in_back_off = it
            .state
            .waiting
            .as_ref()
            .is_some_and(|it| it.reason == "CrashLoopBackOff");
        is_in_back_off || has_failed && it.restart_count > 0
    };
    if pod.all_container_statuses().any(is_crashed)
        || finding.is_some_and(|it| !it.is_intermittent())
    {
        return cause.or(Some(Cause::CrashLoop));
    }
    let is_proven = pod.metadata.labels.revision == update.current_revision;
    let patience = match (is_starting(pod, context), is_proven) {
        (true, true) => 600,
        (true, false) => 120,
        (false, true) => 60,
        (false, false) => 10,
    };
    let since = pod
        .condition("Ready")
        .and_then(|it| it.last_transition_time);
    let unready_for = context.seconds_since(since.or(pod.metadata.creation_timestamp))?;
    (unready_for >= patience).then_some(cause.unwrap_or(Cause::ProbeFailed))
}

fn is_starting(pod: &Pod, context: &DiagnosisContext<'_>) -> bool {
    let is_early = |status: &ContainerStatus| {
        let spec = spec_of(pod, status)?;
        let probes = spec.startup_probe.iter().chain(&spec.readiness_probe);
        let uptime = context.seconds_since(status.state.running.as_ref()?.started_at)?;
        Some(!status.ready && uptime < probes.map(Probe::failure_window).sum::<i64>())
    };
    pod.status.phase == "Pending"
        || pod
            .all_container_statuses()
            .any(|it| is_early(it) == Some(true))
}

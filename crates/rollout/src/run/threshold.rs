//! How many clusters may fail, and what counts as failed.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::Progress;
use windlass_api::conditions::RunCondition;
use windlass_api::run::{ClusterStatus, FailureKind, FailureThreshold};
use windlass_status::defaults::Amount;
use windlass_status::duration;
use windlass_status::duration::saturating_add;
use windlass_status::ready::Readiness;

use super::stamp;
use super::view::{RunBinding, RunCluster};

/// How long a cluster may take to become available if the threshold does not set it.
const UNAVAILABLE_AFTER: SignedDuration = SignedDuration::from_mins(5);

/// How long a failure must last before it counts.
pub(super) const SETTLES: SignedDuration = SignedDuration::from_secs(5);

/// The state of a cluster with the run's version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClusterUpdateState {
    /// The cluster is ready with the run's version.
    Done,
    /// The cluster has failed, for the given reason.
    Failed(String),
    /// The cluster is still in progress. Contains the time at which to check again, if there is one.
    Going(Option<Timestamp>),
}

impl RunBinding<'_> {
    /// Whether a run takes the cluster for ready. Of the objects that can't be tracked, it waits only for those that
    /// lack their first status.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        matches!(self.readiness, Readiness::Ready | Readiness::ReadyAt(_))
            && !self.state.lacks_status
    }

    /// Since when a health rule has reported a failure from which the object will not recover.
    pub(crate) fn final_failure_since(&self) -> Option<Timestamp> {
        let is_cause = self.state.progress == Progress::Applied && !self.state.timed_out;
        Some(
            self.state
                .failed_rule
                .filter(|it| it.is_final && is_cause)?
                .since,
        )
    }
}

/// Assesses a cluster that has had the run's version since `since` and was reachable. Without a threshold, nothing
/// counts as failed.
pub(crate) fn assess_cluster_update(
    binding: &RunBinding<'_>,
    threshold: Option<&FailureThreshold>,
    since: Timestamp,
    now: Timestamp,
) -> ClusterUpdateState {
    let kind = match binding.readiness {
        _ if binding.is_ready() => return ClusterUpdateState::Done,
        // The wait for a first status ends by itself, so it is no failure.
        Readiness::Ready | Readiness::ReadyAt(_) | Readiness::Unreachable => {
            return ClusterUpdateState::Going(None);
        }
        Readiness::InProgress => FailureKind::Unavailable,
        Readiness::Failed(_) | Readiness::Undisturbed | Readiness::Withheld => {
            if binding.state.timed_out {
                FailureKind::Timeout
            } else {
                FailureKind::ApplyFailed
            }
        }
    };
    let Some(threshold) = threshold else {
        return ClusterUpdateState::Going(None);
    };
    let counts = |kind| counts_failure_kind(threshold, kind);
    let late = counts(FailureKind::Unavailable);
    if kind != FailureKind::Unavailable && counts(kind) {
        let settled = failure_grace_end(binding, kind, since);
        if settled > now {
            return ClusterUpdateState::Going(Some(settled));
        }
        return ClusterUpdateState::Failed(pending_message(binding).to_owned());
    }
    if !late {
        return ClusterUpdateState::Going(None);
    }
    // Most rules report a failure for states that pass, such as a start. Only the author knows if this one doesn't.
    if let Some(failed) = binding.final_failure_since() {
        let began = failed.max(since);
        return match saturating_add(began, SETTLES) {
            settled if settled > now => ClusterUpdateState::Going(Some(settled)),
            _ => ClusterUpdateState::Failed(pending_message(binding).to_owned()),
        };
    }
    let after = unavailability_timeout(threshold);
    let at = saturating_add(since, after);
    if at > now {
        return ClusterUpdateState::Going(Some(at));
    }
    ClusterUpdateState::Failed(format!(
        "not available {} after it was updated: {}",
        duration::show(after),
        pending_message(binding)
    ))
}

/// When the first failure that a cluster reports counts without a threshold, and its message. One from before its
/// update is no failure of this version. The time before `reachable_since` doesn't count.
pub(super) fn default_failure<'a>(
    cluster: &'a RunCluster,
    entry: &ClusterStatus,
    reachable_since: Timestamp,
) -> Option<(Timestamp, &'a str)> {
    let started = stamp::transition_time(&entry.conditions, RunCondition::Started)?;
    let new = cluster.failures.iter().filter(|it| it.since >= started);
    new.map(|it| {
        let at = saturating_add(it.since.max(reachable_since), it.counts_after);
        (at, it.message.as_str())
    })
    .min()
}

/// Whether a threshold counts failures of a kind.
pub(crate) fn counts_failure_kind(threshold: &FailureThreshold, kind: FailureKind) -> bool {
    let listed = threshold.count.as_ref();
    listed.is_none_or(|listed| listed.contains(&kind))
}

/// How long a cluster may be unavailable.
pub(crate) fn unavailability_timeout(threshold: &FailureThreshold) -> SignedDuration {
    let text = threshold.unavailable_after.as_deref();
    text.and_then(duration::parse).unwrap_or(UNAVAILABLE_AFTER)
}

/// When a failure starts to count. After a single lost answer, the hub retries within a second or two. This must not
/// end a run or a rollback. If the cluster had already failed with the previous version, the failure has lasted for
/// long, so it counts from when the run started with the cluster.
fn failure_grace_end(binding: &RunBinding<'_>, kind: FailureKind, begun: Timestamp) -> Timestamp {
    let Some(failed) = binding
        .state
        .since
        .filter(|_| kind == FailureKind::ApplyFailed)
    else {
        return Timestamp::MIN;
    };
    saturating_add(failed.max(begun), SETTLES)
}

/// A failure that ends a slow delivery must last as long as any other. A time in the future comes from an agent's clock.
pub(super) fn apply_object_grace_period(
    judged: ClusterUpdateState,
    unapplied_since: Option<Timestamp>,
    now: Timestamp,
) -> ClusterUpdateState {
    let since = unapplied_since.filter(|it| *it <= now);
    let settled = since.and_then(|it| it.checked_add(SETTLES).ok());
    match judged {
        ClusterUpdateState::Failed(_) if settled > Some(now) => ClusterUpdateState::Going(settled),
        other => other,
    }
}

/// The message in the conditions of a cluster that has not finished.
pub(crate) fn pending_message<'a>(binding: &RunBinding<'a>) -> &'a str {
    if binding.readiness == Readiness::Unreachable {
        return "the cluster is not reachable";
    }
    match binding.why {
        Some(why) if !why.message.is_empty() => &why.message,
        Some(why) => &why.reason,
        None => "the cluster has not reported yet",
    }
}

/// How many of `total` may fail. A percentage is rounded down.
pub(crate) fn allowed_failures(field: &IntOrString, total: usize) -> usize {
    resolve_int_or_percent(field, total).unwrap_or(0)
}

/// A number, or a percentage of `total` rounded down; none if it is neither, or a number as text.
pub(crate) fn resolve_int_or_percent(field: &IntOrString, total: usize) -> Option<usize> {
    if matches!(field, IntOrString::String(text) if !text.ends_with('%')) {
        return None;
    }
    match Amount::read(field)? {
        Amount::Count(number) => usize::try_from(number).ok(),
        Amount::Percent(share) => {
            let share = usize::try_from(share).unwrap_or(usize::MAX);
            Some(total.saturating_mul(share) / 100)
        }
    }
}

//! Tells a cluster that reports a failure from one that is only slow (docs/reference/classes.md#when-a-run-goes-back).

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::ClusterState;
use windlass_api::cause::Cause;
use windlass_api::conditions::ManifestReason;
use windlass_api::registry::condition_types::{
    HEALTH_RULE_FAILED, HOOKS_SUCCEEDED, WORKLOAD_FAILING,
};
use windlass_rollout::run::{ReportedFailure, RunBinding};
use windlass_status::conditions::find;
use windlass_status::ready::{Readiness, only_drifted};

use crate::planner::stored::StoredBinding;

/// Long enough for the hub to send a request again.
const REFUSAL: SignedDuration = SignedDuration::from_secs(5);
/// Long enough for the kubelet to try again.
const POD_FAILURE: SignedDuration = SignedDuration::from_secs(15);
/// For what a healthy app also reports while it starts.
const DOUBTFUL: SignedDuration = SignedDuration::from_mins(5);

/// A failure in a cluster's state.
#[derive(Clone, Copy)]
struct Symptom {
    since: Timestamp,
    counts_after: SignedDuration,
    /// The type of the condition that has the message.
    shown_by: &'static str,
}

/// The failures that a cluster reports about the version that its binding asks for.
pub(super) fn reported_failures(
    stored: &StoredBinding<'_>,
    binding: &RunBinding<'_>,
) -> Vec<ReportedFailure> {
    if binding.unheard || !stored.is_status_current() {
        return Vec::new();
    }
    let refused = match binding.readiness {
        Readiness::Ready | Readiness::ReadyAt(_) | Readiness::Unreachable => return Vec::new(),
        Readiness::InProgress => None,
        Readiness::Failed(_) | Readiness::Undisturbed | Readiness::Withheld => refusal(stored),
    };
    // The state keeps its time if the cluster had already refused another object.
    let newest = refused
        .zip(newest_refusal(stored))
        .map(|(it, since)| Symptom { since, ..it });
    let all = [refused, newest, failing_object(&stored.binding.state())];
    let failure = |it: Symptom| ReportedFailure {
        since: it.since,
        counts_after: it.counts_after,
        message: find(stored.conditions(), it.shown_by)
            .map_or_else(String::new, |it| it.message.clone()),
    };
    all.into_iter().flatten().map(failure).collect()
}

/// When the last of the objects that the cluster refuses was first refused.
fn newest_refusal(stored: &StoredBinding<'_>) -> Option<Timestamp> {
    use ManifestReason::{DecodingErred, FailedToTakeOver, ManifestApplyFailed};
    let failed = stored.binding.status.as_ref()?.failed_placements.as_ref()?;
    let refused = failed.iter().map(|it| &it.condition).filter(|it| {
        let reason = ManifestReason::parse(&it.reason);
        matches!(
            reason,
            Some(DecodingErred | FailedToTakeOver | ManifestApplyFailed)
        )
    });
    refused.map(|it| it.last_transition_time.0).max()
}

/// A timeout only says that the cluster is slow, and drift is no fault of the version.
fn refusal(stored: &StoredBinding<'_>) -> Option<Symptom> {
    let state = stored.binding.state();
    let (since, shown_by) = match state.hook.filter(|it| it.failed) {
        Some(hook) => (hook.since, HOOKS_SUCCEEDED),
        None if state.timed_out
            || only_drifted(stored.binding).is_some()
            || awaits_takeover(stored) =>
        {
            return None;
        }
        None => (state.since?, state.progress.stage().as_str()),
    };
    Some(Symptom {
        since,
        counts_after: REFUSAL,
        shown_by,
    })
}

/// Whether a first version only waits until it may take over what runs there. That needs no other version.
fn awaits_takeover(stored: &StoredBinding<'_>) -> bool {
    let status = stored.binding.status.iter();
    let failed = status.flat_map(|it| it.failed_placements.iter().flatten());
    let reasons = failed.filter_map(|it| ManifestReason::parse(&it.condition.reason));
    let reasons = Vec::from_iter(reasons);
    stored.last_available.is_none()
        && reasons.contains(&ManifestReason::FailedToTakeOver)
        && !reasons.contains(&ManifestReason::ManifestApplyFailed)
}

fn failing_object(state: &ClusterState) -> Option<Symptom> {
    let rule = state.failed_rule.map(|it| Symptom {
        since: it.since,
        counts_after: if it.is_final { REFUSAL } else { DOUBTFUL },
        shown_by: HEALTH_RULE_FAILED,
    });
    let is_final = state.failed_rule.is_some_and(|it| it.is_final);
    let Some(failing) = state.failing.filter(|_| !is_final) else {
        return rule;
    };
    let counts_after = match failing.cause {
        // Most health rules report a failure for states that pass.
        Cause::ObjectFailed if rule.is_some() => DOUBTFUL,
        Cause::ProbeFailed => DOUBTFUL,
        Cause::Unschedulable
        | Cause::NotScheduled
        | Cause::ClaimNotBound
        | Cause::WorkloadPaused
        | Cause::Timeout
        | Cause::Unreachable => return None,
        _ => POD_FAILURE,
    };
    Some(Symptom {
        since: failing.since,
        counts_after,
        shown_by: WORKLOAD_FAILING,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_fails_counts_soon_and_one_that_waits_never() {
        for (cause, is_rule_final, expected) in [
            (None, None, None),
            (Some("CrashLoop"), None, Some(POD_FAILURE)),
            (Some("ImagePull"), None, Some(POD_FAILURE)),
            (Some("PodRejected"), None, Some(POD_FAILURE)),
            (Some("ObjectFailed"), None, Some(POD_FAILURE)),
            (Some("ProbeFailed"), None, Some(DOUBTFUL)),
            (Some("Unschedulable"), None, None),
            (Some("ClaimNotBound"), None, None),
            (Some("NotScheduled"), None, None),
            (Some("ObjectFailed"), Some(false), Some(DOUBTFUL)),
            (Some("CrashLoop"), Some(false), Some(POD_FAILURE)),
            (Some("Unschedulable"), Some(true), Some(REFUSAL)),
        ] {
            let since = Timestamp::UNIX_EPOCH;
            let state = json!({"failing": cause.map(|it| json!({"cause": it, "since": since})),
                "failedRule": is_rule_final.map(|it| json!({"isFinal": it, "since": since}))});
            let found = failing_object(&serde_json::from_value(state).unwrap());
            assert_eq!(
                found.map(|it| it.counts_after),
                expected,
                "{cause:?} {is_rule_final:?}"
            );
        }
    }
}

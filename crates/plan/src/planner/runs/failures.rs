//! Tells a cluster that reports a failure from one that is only slow (docs/reference/classes.md#when-a-run-goes-back).

use jiff::{SignedDuration, Timestamp};
use windlass_api::Condition;
use windlass_api::cause::Cause;
use windlass_api::conditions::ManifestReason;
use windlass_api::registry::condition_types::{HEALTH_RULE_FAILED, WORKLOAD_FAILING};
use windlass_api::registry::reasons::FINAL_FAILURE;
use windlass_rollout::run::{ReportedFailure, RunBinding};
use windlass_status::conditions::find;
use windlass_status::freshness::Freshness;
use windlass_status::processing::is_timeout;
use windlass_status::ready::{Readiness, failed_hook, only_drifted};

use crate::planner::stored::StoredBinding;

/// Long enough for the hub to send a request again.
const REFUSAL: SignedDuration = SignedDuration::from_secs(5);
/// Long enough for the kubelet to try again.
const POD_FAILURE: SignedDuration = SignedDuration::from_secs(15);
/// For what a healthy app also reports while it starts.
const DOUBTFUL: SignedDuration = SignedDuration::from_mins(5);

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
        Readiness::Failed(_) | Readiness::Undisturbed | Readiness::Withheld => {
            refusal(stored, binding)
        }
    };
    let failure = |condition: &Condition, counts_after| ReportedFailure {
        since: condition.last_transition_time.0,
        counts_after,
        message: condition.message.clone(),
    };
    let mut all = Vec::from_iter(refused.map(|it| failure(it, REFUSAL)));
    // The condition keeps its time if it was already False for another object.
    if let Some((why, since)) = refused.zip(newest_refusal(stored)) {
        all.push(ReportedFailure {
            since,
            ..failure(why, REFUSAL)
        });
    }
    all.extend(failing_object(stored.conditions()).map(|(it, after)| failure(it, after)));
    all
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
fn refusal<'a>(stored: &StoredBinding<'a>, binding: &RunBinding<'a>) -> Option<&'a Condition> {
    let hook = failed_hook(stored.binding, Freshness::of(stored.binding, stored.digest));
    let is_refusal = |why: &&Condition| {
        !is_timeout(why) && only_drifted(stored.binding).is_none() && !awaits_takeover(stored)
    };
    hook.or_else(|| binding.why.filter(is_refusal))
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

fn failing_object(conditions: &[Condition]) -> Option<(&Condition, SignedDuration)> {
    let rule = find(conditions, HEALTH_RULE_FAILED);
    if let Some(rule) = rule.filter(|it| it.reason == FINAL_FAILURE) {
        return Some((rule, REFUSAL));
    }
    let failing = find(conditions, WORKLOAD_FAILING).or(rule)?;
    let counts_after = match Cause::parse(&failing.reason) {
        // Most health rules report a failure for states that pass.
        Some(Cause::ObjectFailed) if rule.is_some() => DOUBTFUL,
        None | Some(Cause::ProbeFailed) => DOUBTFUL,
        Some(
            Cause::Unschedulable
            | Cause::NotScheduled
            | Cause::ClaimNotBound
            | Cause::WorkloadPaused
            | Cause::Timeout
            | Cause::Unreachable,
        ) => return None,
        Some(_) => POD_FAILURE,
    };
    Some((failing, counts_after))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_fails_counts_soon_and_one_that_waits_never() {
        for (cause, rule, expected) in [
            (None, None, None),
            (Some("CrashLoop"), None, Some(POD_FAILURE)),
            (Some("ImagePull"), None, Some(POD_FAILURE)),
            (Some("PodRejected"), None, Some(POD_FAILURE)),
            (Some("ObjectFailed"), None, Some(POD_FAILURE)),
            (Some("ProbeFailed"), None, Some(DOUBTFUL)),
            (Some("Unschedulable"), None, None),
            (Some("ClaimNotBound"), None, None),
            (Some("NotScheduled"), None, None),
            (Some("ObjectFailed"), Some("Other"), Some(DOUBTFUL)),
            (Some("CrashLoop"), Some("Other"), Some(POD_FAILURE)),
            (Some("Unschedulable"), Some(FINAL_FAILURE), Some(REFUSAL)),
        ] {
            let all = [(WORKLOAD_FAILING, cause), (HEALTH_RULE_FAILED, rule)];
            let all = all.iter().filter_map(|(type_, reason)| {
                Some(
                    json!({"type": type_, "status": "True", "reason": (*reason)?, "message": "",
                    "lastTransitionTime": "2026-01-01T00:00:00Z"}),
                )
            });
            let all: Vec<Condition> = serde_json::from_value(all.collect()).unwrap();
            let found = failing_object(&all).map(|(_, after)| after);
            assert_eq!(found, expected, "{cause:?} {rule:?}");
        }
    }
}

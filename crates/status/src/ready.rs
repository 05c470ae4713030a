//! How a binding counts for rollouts, evictions and update runs: ready, failed, unreachable or in progress
//! (docs/development/design.md#how-a-cluster-counts).

use jiff::{SignedDuration, Timestamp};
use windlass_api::Condition;
use windlass_api::binding::{ForeignCopy, Progress, Runs};
use windlass_api::conditions::{BindingReason, ManifestReason, Stage, Status};
use windlass_api::registry::reasons::REMOVAL_IN_PROGRESS;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;

use crate::conditions;
use crate::digest::Digest;
use crate::duration::saturating_add;
use crate::freshness::{Freshness, lag};
use crate::processing::is_timeout;

/// The readiness of a binding, for rollouts, evictions and update runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// The desired state is available, or its differences are reported.
    Ready,
    /// The desired state is applied but can't be tracked. It counts as ready from this time on.
    ReadyAt(Timestamp),
    /// A reachable member has reported a real failure for the desired state, at this stage.
    Failed(Stage),
    /// The desired state can't be built, so the cluster was left unchanged. Its previous content was available and
    /// still runs. The cluster gets nothing new before that is permitted.
    Undisturbed,
    /// The desired content can't be placed anywhere, so the cluster was left unchanged. Its previous content was
    /// available and still runs. If the hub can place the content later (after a change of its flags), the cluster
    /// gets it without another permission.
    Withheld,
    /// The member does not report, so it is unavailable, whatever its last report was.
    Unreachable,
    /// The binding is not ready yet, and has not failed.
    InProgress,
}

impl Readiness {
    /// Whether the desired state has failed, on the cluster or before it was sent.
    #[must_use]
    pub const fn has_failed(self) -> bool {
        matches!(self, Self::Failed(_) | Self::Undisturbed | Self::Withheld)
    }
}

/// The input of [`classify`].
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The binding to classify.
    pub binding: &'a Binding,
    /// Digest of the binding's desired state; none if it is unknown.
    pub desired_digest: Option<Digest>,
    /// Whether the binding's cluster has stopped reporting.
    pub unreachable: bool,
    /// How long to wait for resources that can't be tracked.
    pub unavailable_period: SignedDuration,
}

/// Classifies a binding. The first matching row applies:
///
/// | fresh state | class |
/// |---|---|
/// | the cluster does not report | Unreachable |
/// | `OverrideFailed`, and what it runs was available | Undisturbed |
/// | `OverrideFailed`, and what it runs is unproven | Failed, of Available |
/// | `SyncFailed`, and what it runs was available | Withheld |
/// | `OverrideFailed`, `SyncFailed`, `Removing` or `ApplyFailed` | Failed |
/// | it has timed out: the member was reachable, and took too long | Failed |
/// | a hook has failed | Failed, of Available |
/// | `Available` or `Compared` | Ready |
/// | `Untracked` since unavailablePeriodSeconds | Ready |
/// | `Untracked` for less long | ReadyAt |
/// | otherwise, also without a fresh state | InProgress |
///
/// If an object's own status reports a failure, the binding is InProgress until the timeout. The object was applied,
/// may still serve (a workload can be degraded and available), and recovers by itself when what it lacks appears,
/// often within moments. If it counted as Failed at once, all clusters with such a report would be updated regardless
/// of the budget.
#[must_use]
pub fn classify(facts: &Facts<'_>, now: Timestamp) -> Readiness {
    if facts.unreachable {
        return Readiness::Unreachable;
    }
    let state = Freshness::of(facts.binding, facts.desired_digest).state(facts.binding);
    let failed = Readiness::Failed(state.progress.stage());
    match (state.progress, state.runs) {
        (Progress::OverrideFailed, Runs::Available) => Readiness::Undisturbed,
        (Progress::OverrideFailed, Runs::Unproven) => Readiness::Failed(Stage::Available),
        (Progress::SyncFailed, Runs::Available) => Readiness::Withheld,
        // A binding that is being removed never becomes ready.
        (
            Progress::OverrideFailed
            | Progress::SyncFailed
            | Progress::Removing
            | Progress::ApplyFailed,
            _,
        ) => failed,
        _ if state.timed_out => failed,
        _ if state.hook.is_some_and(|it| it.failed) => Readiness::Failed(Stage::Available),
        (Progress::Available | Progress::Compared, _) => Readiness::Ready,
        (Progress::Untracked, _) => {
            match saturating_add(state.since.unwrap_or(now), facts.unavailable_period) {
                until if until <= now => Readiness::Ready,
                until => Readiness::ReadyAt(until),
            }
        }
        _ => Readiness::InProgress,
    }
}

/// The condition with the message about the wait for the first status of a custom resource.
#[must_use]
pub fn pending_status(binding: &Binding) -> Option<&Condition> {
    conditions::find(binding.conditions(), condition_types::STATUS_PENDING)
}

/// Whether a binding is available, but still waits for the first status of a custom resource.
#[must_use]
pub fn awaits_status(binding: &Binding) -> bool {
    binding.state().awaits_status_since.is_some()
}

/// Whether drift is the only reason why a binding is not applied. If so, returns the number of its other objects that
/// are not available.
#[must_use]
pub fn only_drifted(binding: &Binding) -> Option<usize> {
    use ManifestReason::{FoundDrifts, FoundDriftsInDegradedMode};
    let failed = binding.status.as_ref()?.failed_placements.iter().flatten();
    let conditions = failed.map(|object| &object.condition);
    let (unapplied, unavailable): (Vec<_>, Vec<_>) =
        conditions.partition(|of| of.type_ == Stage::Applied.as_str());
    let is_drift = |of: &&Condition| {
        matches!(
            ManifestReason::parse(&of.reason),
            Some(FoundDrifts | FoundDriftsInDegradedMode)
        )
    };
    (!unapplied.is_empty() && unapplied.iter().all(is_drift)).then_some(unavailable.len())
}

/// What a binding has brought to its cluster.
///
/// A copy counts as available only if the status is at most one change of the binding behind. Otherwise, content may
/// have been sent in between without a report yet.
#[must_use]
pub fn delivered(binding: &Binding) -> Runs {
    let state = binding.state();
    match state.runs {
        _ if state.foreign == Some(ForeignCopy::Found) => Runs::Unknown,
        Runs::Available if lag(binding) > 1 => Runs::Unproven,
        runs => runs,
    }
}

/// Whether the condition Available says that some objects can't be tracked.
#[must_use]
pub fn is_untrackable(available: &Condition) -> bool {
    available.reason == reasons::WORK_NOT_TRACKABLE
        || BindingReason::parse(&available.reason)
            == Some(BindingReason::NotAllWorkAreAvailabilityTrackable)
}

/// Whether a condition shows a failure. Only some reasons do, because False can also mean "not yet".
#[must_use]
pub fn is_failure(stage: Stage, condition: &Condition) -> bool {
    if conditions::status(condition) != Status::False {
        return false;
    }
    if is_timeout(condition) {
        return true;
    }
    let reason = BindingReason::parse(&condition.reason);
    match stage {
        Stage::Overridden => true,
        Stage::WorkSynchronized => {
            reason == Some(BindingReason::SyncWorkFailed) || condition.reason == REMOVAL_IN_PROGRESS
        }
        Stage::Applied => reason == Some(BindingReason::NotAllWorkHaveBeenApplied),
        Stage::RolloutStarted | Stage::Available | Stage::DiffReported => false,
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::binding::{BindingStatus, ClusterState, UnfinishedHook};

    use super::*;

    const SINCE: i64 = 100;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// A report on generation 1.
    fn state(progress: Progress, runs: Runs) -> ClusterState {
        ClusterState {
            observed_generation: Some(1),
            progress,
            runs,
            since: Some(at(SINCE)),
            ..ClusterState::default()
        }
    }

    fn binding(state: &ClusterState, generation: i64) -> Binding {
        let mut binding = Binding::default();
        binding.metadata.generation = Some(generation);
        binding.status = Some(BindingStatus {
            state: *state,
            ..BindingStatus::default()
        });
        binding
    }

    fn class(binding: &Binding, unreachable: bool, now: i64) -> Readiness {
        let facts = Facts {
            binding,
            desired_digest: None,
            unreachable,
            unavailable_period: SignedDuration::from_secs(60),
        };
        classify(&facts, at(now))
    }

    #[test]
    fn failed_object_counts_as_in_progress_until_the_timeout() {
        let failed: windlass_api::placement::FailedResourcePlacement = serde_json::from_value(
            serde_json::json!({"version": "v1", "kind": "Site", "name": "a", "condition": {
                "type": "Available", "status": "False", "reason": "Failed", "message": "Stalled",
                "lastTransitionTime": "2026-01-01T00:00:00Z"}}),
        )
        .unwrap();
        for (timed_out, expected) in [
            (false, Readiness::InProgress),
            (true, Readiness::Failed(Stage::Available)),
        ] {
            let state = ClusterState {
                timed_out,
                ..state(Progress::Applied, Runs::Unproven)
            };
            let mut binding = binding(&state, 1);
            let status = binding.status.as_mut().unwrap();
            status.failed_placements = Some(vec![failed.clone()]);
            assert_eq!(class(&binding, false, 999), expected, "{timed_out}");
        }
    }

    #[test]
    fn cluster_has_only_drifted_if_no_object_is_unapplied_for_another_reason() {
        let (drift, degraded) = ("Applied FoundDrifts", "Applied FoundDriftsInDegradedMode");
        let (refused, unavailable) = ("Applied ManifestApplyFailed", "Available Failed");
        let object = |problem: &&str| {
            let (type_, reason) = problem.split_once(' ').unwrap();
            let condition = serde_json::json!({"type": type_, "status": "False", "reason": reason,
                "message": "", "lastTransitionTime": at(SINCE)});
            let object = serde_json::json!({"version": "v1", "kind": "Site", "name": "a", "condition": condition});
            serde_json::from_value(object).unwrap()
        };
        for (problems, expected) in [
            (&[][..], None),
            (&[drift, degraded], Some(0)),
            (&[drift, unavailable], Some(1)),
            (&[drift, refused], None),
            (&[unavailable], None),
        ] {
            let mut binding = binding(&ClusterState::default(), 1);
            let status = binding.status.as_mut().unwrap();
            status.failed_placements = Some(problems.iter().map(object).collect());
            assert_eq!(only_drifted(&binding), expected, "{problems:?}");
        }
    }

    #[test]
    fn state_decides_readiness_only_if_fresh_and_reachable() {
        use Progress as P;
        use Readiness::{Failed, InProgress, Ready, ReadyAt, Undisturbed, Unreachable, Withheld};
        use Runs::{Available, Unknown, Unproven};
        let not_sent = Failed(Stage::WorkSynchronized);
        for (progress, runs, now, expected) in [
            (P::Unknown, Unknown, 999, InProgress),
            (P::Waiting, Available, 999, InProgress),
            (P::OverrideFailed, Available, 100, Undisturbed),
            (P::OverrideFailed, Unproven, 100, Failed(Stage::Available)),
            (P::OverrideFailed, Unknown, 100, Failed(Stage::Overridden)),
            (P::SyncFailed, Available, 100, Withheld),
            (P::SyncFailed, Unproven, 100, not_sent),
            (P::SyncFailed, Unknown, 100, not_sent),
            (P::Removing, Unknown, 100, not_sent),
            (P::Applying, Unproven, 999, InProgress),
            (P::ApplyFailed, Unproven, 100, Failed(Stage::Applied)),
            (P::Applied, Unproven, 999, InProgress),
            (P::Available, Available, 100, Ready),
            (P::Untracked, Available, 159, ReadyAt(at(160))),
            (P::Untracked, Available, 160, Ready),
            (P::Comparing, Unknown, 999, InProgress),
            (P::CompareFailed, Unknown, 999, InProgress),
            (P::Compared, Unknown, 100, Ready),
        ] {
            let state = state(progress, runs);
            let (fresh, stale) = (binding(&state, 1), binding(&state, 2));
            assert_eq!(class(&fresh, false, now), expected, "{state:?}");
            assert_eq!(class(&fresh, true, now), Unreachable, "{state:?}");
            assert_eq!(class(&stale, false, now), InProgress, "{state:?}");
        }
    }

    #[test]
    fn timeout_and_failed_hook_are_failures() {
        use Readiness::{Failed, InProgress};
        for (progress, timed_out, has_hook_failed, expected) in [
            (Progress::Applying, true, None, Failed(Stage::Applied)),
            (Progress::Applied, true, None, Failed(Stage::Available)),
            (Progress::Comparing, true, None, Failed(Stage::DiffReported)),
            (Progress::Applying, false, Some(false), InProgress),
            (
                Progress::Applying,
                false,
                Some(true),
                Failed(Stage::Available),
            ),
        ] {
            let since = at(SINCE);
            let state = ClusterState {
                timed_out,
                hook: has_hook_failed.map(|failed| UnfinishedHook { failed, since }),
                ..state(progress, Runs::Unproven)
            };
            assert_eq!(
                class(&binding(&state, 1), false, 200),
                expected,
                "{state:?}"
            );
        }
    }

    #[test]
    fn delivered_copy_counts_as_available_only_if_recently_reported() {
        use Runs::{Available, Unknown, Unproven};
        for (runs, foreign, changes_since, expected) in [
            (Unknown, None, 0, Unknown),
            (Unproven, None, 0, Unproven),
            (Available, None, 1, Available),
            // Another version may have been applied since.
            (Available, None, 2, Unproven),
            (Available, Some(ForeignCopy::Found), 0, Unknown),
        ] {
            let state = ClusterState {
                foreign,
                ..state(Progress::Waiting, runs)
            };
            let found = delivered(&binding(&state, 1 + changes_since));
            assert_eq!(found, expected, "{state:?} {changes_since}");
        }
    }

    #[test]
    fn missing_status_is_in_progress_and_huge_period_does_not_overflow() {
        let none = Binding::default();
        assert_eq!(class(&none, false, 200), Readiness::InProgress);
        let untrackable = binding(&state(Progress::Untracked, Runs::Available), 1);
        let facts = Facts {
            binding: &untrackable,
            desired_digest: None,
            unreachable: false,
            unavailable_period: SignedDuration::MAX,
        };
        assert_eq!(classify(&facts, at(1)), Readiness::ReadyAt(Timestamp::MAX));
    }
}

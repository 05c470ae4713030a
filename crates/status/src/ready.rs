//! How a binding counts for rollouts, evictions and update runs: ready, failed, unreachable or in progress
//! (docs/development/design.md#how-a-cluster-counts).

use jiff::{SignedDuration, Timestamp};
use windlass_api::Condition;
use windlass_api::conditions::{BindingReason, ManifestReason, Stage, Status};
use windlass_api::registry::reasons::REMOVAL_IN_PROGRESS;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;

use crate::conditions;
use crate::digest::Digest;
use crate::freshness::{self, Freshness};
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
/// | fresh conditions | class |
/// |---|---|
/// | the cluster does not report | Unreachable |
/// | Overridden False, and [`was_available`] | Undisturbed |
/// | Overridden False, and Available Unknown NotAllWorkAreAvailable ([`Left::Unavailable`]) | Failed, of Available |
/// | Overridden False | Failed |
/// | WorkSynchronized False, reason SyncWorkFailed, and Available Unknown for the same reason | Withheld |
/// | WorkSynchronized False, reason SyncWorkFailed | Failed |
/// | Applied False, reason NotAllWorkHaveBeenApplied | Failed |
/// | HooksSucceeded False, reason HookFailed | Failed, of Available |
/// | any False, reason Timeout: the member was reachable, and took too long | Failed |
/// | DiffReported True | Ready |
/// | Available True, trackable | Ready |
/// | Available True, untrackable since unavailablePeriodSeconds | Ready |
/// | Available True, untrackable for less long | ReadyAt |
/// | otherwise (including Applied False ApplyInProgress and Available False NotAllWorkAreAvailable) | InProgress |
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
    let fresh = Freshness::of(facts.binding, facts.desired_digest);
    let get = |stage| freshness::condition(facts.binding, fresh, stage);
    let failed = STAGES
        .into_iter()
        .find(|stage| get(*stage).is_some_and(|condition| is_failure(*stage, condition)));
    let is_left = |why| get(Stage::Available).is_some_and(|condition| is_unknown(condition, why));
    match failed {
        // Delivery keeps Available when it leaves a cluster unchanged, because it describes the running content.
        Some(Stage::Overridden) if was_available(facts.binding) => return Readiness::Undisturbed,
        Some(Stage::Overridden) if is_left(BindingReason::NotAllWorkAreAvailable) => {
            return Readiness::Failed(Stage::Available);
        }
        Some(Stage::WorkSynchronized) if is_left(BindingReason::SyncWorkFailed) => {
            return Readiness::Withheld;
        }
        Some(stage) => return Readiness::Failed(stage),
        None if failed_hook(facts.binding, fresh).is_some() => {
            return Readiness::Failed(Stage::Available);
        }
        None => {}
    }
    if get(Stage::DiffReported).is_some_and(is_true) {
        return Readiness::Ready;
    }
    match get(Stage::Available).filter(|condition| is_true(condition)) {
        Some(available) if is_untrackable(available) => {
            let since = available.last_transition_time.0;
            // A period beyond the latest possible time never ends.
            let until = since
                .checked_add(facts.unavailable_period)
                .unwrap_or(Timestamp::MAX);
            if until <= now {
                Readiness::Ready
            } else {
                Readiness::ReadyAt(until)
            }
        }
        Some(_) => Readiness::Ready,
        None => Readiness::InProgress,
    }
}

/// The condition of a binding that is available, but still waits for the first status of a custom resource.
#[must_use]
pub fn pending_status(binding: &Binding) -> Option<&Condition> {
    conditions::find(binding.conditions(), condition_types::STATUS_PENDING)
}

/// The condition of a binding whose hooks have not succeeded.
#[must_use]
pub fn unfinished_hook(binding: &Binding, fresh: Freshness) -> Option<&Condition> {
    conditions::find(binding.conditions(), condition_types::HOOKS_SUCCEEDED)
        .filter(|it| fresh.covers(it) && !is_true(it))
}

/// As [`unfinished_hook`], if the hook has failed.
#[must_use]
pub fn failed_hook(binding: &Binding, fresh: Freshness) -> Option<&Condition> {
    unfinished_hook(binding, fresh).filter(|it| it.reason == reasons::HOOK_FAILED)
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

/// The content of a cluster that is left unchanged because its new content can't be built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Left {
    /// The cluster's last content was available.
    Available,
    /// The cluster received content that is not known to be available.
    Unavailable,
    /// As far as is known, nothing was ever applied on the cluster.
    Nothing,
}

/// The content of a cluster according to the status of its binding, before the current spec was rejected.
///
/// The condition Available counts only if the status is at most one change of the binding behind. Otherwise, content
/// may have been sent in between without a report yet, so it is unknown what runs there.
#[must_use]
pub fn left(binding: &Binding) -> Left {
    let find = |stage| freshness::condition(binding, Freshness::All, stage);
    let is_next = |condition: &Condition| {
        let (was, is) = (condition.observed_generation, binding.metadata.generation);
        was.zip(is)
            .is_none_or(|(was, is)| is.saturating_sub(was) <= 1)
    };
    match find(Stage::Available) {
        _ if find(Stage::Applied).is_some_and(|c| is_failure(Stage::Applied, c)) => {
            Left::Unavailable
        }
        Some(available) if reports_available(available) && is_next(available) => Left::Available,
        Some(_) => Left::Unavailable,
        None if find(Stage::Applied).is_some() => Left::Unavailable,
        None if find(Stage::WorkSynchronized).is_some_and(is_true)
            && find(Stage::DiffReported).is_none() =>
        {
            Left::Unavailable
        }
        None => Left::Nothing,
    }
}

/// Whether a cluster is known to have been available with its last content: the condition reports it, or reported it
/// before the new content could not be built.
fn was_available(binding: &Binding) -> bool {
    freshness::condition(binding, Freshness::All, Stage::Available).is_some_and(reports_available)
}

fn reports_available(available: &Condition) -> bool {
    is_true(available)
        || is_unknown(available, BindingReason::OverriddenFailed)
        || is_unknown(available, BindingReason::SyncWorkFailed)
}

fn is_unknown(condition: &Condition, why: BindingReason) -> bool {
    conditions::status(condition) == Status::Unknown
        && BindingReason::parse(&condition.reason) == Some(why)
}

fn is_true(condition: &Condition) -> bool {
    conditions::status(condition) == Status::True
}

/// Whether the condition Available says that some objects can't be tracked.
#[must_use]
pub fn is_untrackable(available: &Condition) -> bool {
    available.reason == reasons::WORK_NOT_TRACKABLE
        || BindingReason::parse(&available.reason)
            == Some(BindingReason::NotAllWorkAreAvailabilityTrackable)
}

/// The stages, in the order in which they are checked.
const STAGES: [Stage; 6] = [
    Stage::RolloutStarted,
    Stage::Overridden,
    Stage::WorkSynchronized,
    Stage::Applied,
    Stage::Available,
    Stage::DiffReported,
];

/// Only reasons that mean a failure count, because False can also mean "not yet".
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
        // A binding that is being removed never becomes ready.
        Stage::WorkSynchronized => {
            reason == Some(BindingReason::SyncWorkFailed) || condition.reason == REMOVAL_IN_PROGRESS
        }
        Stage::Applied => reason == Some(BindingReason::NotAllWorkHaveBeenApplied),
        Stage::RolloutStarted | Stage::Available | Stage::DiffReported => false,
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::Time;
    use windlass_api::binding::BindingStatus;

    use super::*;

    const SINCE: i64 = 100;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// A binding of generation 1. Each condition is (type, status, reason), and has observed `generation`.
    fn binding(list: &[(Stage, &str, &str)], generation: i64) -> Binding {
        let mut binding = Binding::default();
        binding.metadata.generation = Some(1);
        let conditions = list.iter().map(|(stage, status, reason)| Condition {
            type_: stage.to_string(),
            status: (*status).to_owned(),
            reason: (*reason).to_owned(),
            message: String::new(),
            observed_generation: Some(generation),
            last_transition_time: Time(at(SINCE)),
        });
        binding.status = Some(BindingStatus {
            conditions: Some(conditions.collect()),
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
        for (reason, expected) in [
            ("NotAllWorkAreAvailable", Readiness::InProgress),
            ("Timeout", Readiness::Failed(Stage::Available)),
        ] {
            let mut binding = binding(&[(Stage::Available, "False", reason)], 1);
            let status = binding.status.as_mut().unwrap();
            status.failed_placements = Some(vec![failed.clone()]);
            assert_eq!(class(&binding, false, 999), expected, "{reason}");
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
            let mut binding = binding(&[], 1);
            let status = binding.status.as_mut().unwrap();
            status.failed_placements = Some(problems.iter().map(object).collect());
            assert_eq!(only_drifted(&binding), expected, "{problems:?}");
        }
    }

    type Row = (Stage, &'static str, &'static str, i64, Readiness);

    fn rows() -> Vec<Row> {
        use Readiness::{Failed, InProgress, Ready, ReadyAt};
        use Stage::{
            Applied, Available, DiffReported, Overridden, RolloutStarted, WorkSynchronized,
        };
        let untrackable = "NotAllWorkAreAvailabilityTrackable";
        vec![
            (Available, "True", "AllWorkAreAvailable", 100, Ready),
            (Available, "True", untrackable, 100, ReadyAt(at(160))),
            (Available, "True", untrackable, 159, ReadyAt(at(160))),
            (Available, "True", untrackable, 160, Ready),
            (Available, "True", "WorkNotTrackable", 159, ReadyAt(at(160))),
            (
                Available,
                "False",
                "NotAllWorkAreAvailable",
                999,
                InProgress,
            ),
            (Available, "Unknown", "AllWorkAreAvailable", 999, InProgress),
            (DiffReported, "True", "AllWorkHaveDiffReported", 100, Ready),
            (
                DiffReported,
                "False",
                "NotAllWorkHaveDiffReported",
                100,
                InProgress,
            ),
            (Applied, "True", "AllWorkHaveBeenApplied", 100, InProgress),
            (Applied, "False", "ApplyInProgress", 100, InProgress),
            (
                Applied,
                "False",
                "NotAllWorkHaveBeenApplied",
                100,
                Failed(Applied),
            ),
            (
                WorkSynchronized,
                "False",
                "SyncWorkFailed",
                100,
                Failed(WorkSynchronized),
            ),
            (
                WorkSynchronized,
                "False",
                "WorkNotSynchronizedYet",
                100,
                InProgress,
            ),
            (
                Overridden,
                "False",
                "OverriddenFailed",
                100,
                Failed(Overridden),
            ),
            (
                RolloutStarted,
                "False",
                "RolloutNotStartedYet",
                100,
                InProgress,
            ),
            (
                WorkSynchronized,
                "False",
                "Timeout",
                100,
                Failed(WorkSynchronized),
            ),
            (Applied, "False", "Timeout", 100, Failed(Applied)),
            (Available, "False", "Timeout", 100, Failed(Available)),
            (DiffReported, "False", "Timeout", 100, Failed(DiffReported)),
            (Available, "Unknown", "Timeout", 100, InProgress),
            (RolloutStarted, "True", "RolloutStarted", 100, InProgress),
        ]
    }

    #[test]
    fn single_condition_decides_readiness_only_if_fresh_and_reachable() {
        use Readiness::InProgress;
        for (row, (stage, status, reason, now, expected)) in rows().into_iter().enumerate() {
            let fresh = binding(&[(stage, status, reason)], 1);
            assert_eq!(class(&fresh, false, now), expected, "row {row}");
            assert_eq!(
                class(&fresh, true, now),
                Readiness::Unreachable,
                "row {row}"
            );
            let stale = binding(&[(stage, status, reason)], 0);
            assert_eq!(class(&stale, false, now), InProgress, "stale row {row}");
        }
    }

    #[test]
    fn override_failure_leaves_an_available_cluster_undisturbed() {
        use Readiness::{Failed, Undisturbed};
        let refused = (Stage::Overridden, "False", "OverriddenFailed");
        for (status, expected) in [("True", Undisturbed), ("False", Failed(Stage::Overridden))] {
            let left = binding(&[refused, (Stage::Available, status, "R")], 1);
            assert_eq!(class(&left, false, 200), expected, "{status}");
            assert_eq!(class(&left, true, 200), Readiness::Unreachable);
        }
    }

    #[test]
    fn readiness_after_a_refusal_depends_on_the_previous_availability() {
        use Readiness::{Failed, Undisturbed, Withheld};
        use Stage::{Available, Overridden, WorkSynchronized};
        let rows = [
            (Overridden, "OverriddenFailed", Undisturbed),
            (Overridden, "SyncWorkFailed", Undisturbed),
            (Overridden, "NotAllWorkAreAvailable", Failed(Available)),
            (WorkSynchronized, "SyncWorkFailed", Withheld),
            (
                WorkSynchronized,
                "NotAllWorkAreAvailable",
                Failed(WorkSynchronized),
            ),
        ];
        for (stage, left, expected) in rows {
            let why = match stage {
                Overridden => "OverriddenFailed",
                _ => "SyncWorkFailed",
            };
            let refused = binding(&[(stage, "False", why), (Available, "Unknown", left)], 1);
            assert_eq!(class(&refused, false, 200), expected, "{stage} {left}");
        }
    }

    #[test]
    fn previous_content_counts_as_available_only_if_recently_reported() {
        use Stage::{Applied, Available, DiffReported, Overridden, WorkSynchronized};
        // Columns: conditions, how many changes ago they were written, the result.
        let available = (Available, "True", "AllWorkAreAvailable");
        let refused = (Overridden, "False", "OverriddenFailed");
        let sent = (WorkSynchronized, "True", "AllWorkSynced");
        type Said = [(Stage, &'static str, &'static str)];
        let rows: &[(&Said, i64, Left)] = &[
            (&[], 1, Left::Nothing),
            (&[refused], 1, Left::Nothing),
            (&[sent, (DiffReported, "True", "R")], 1, Left::Nothing),
            (&[sent], 1, Left::Unavailable),
            (&[(Applied, "False", "R")], 1, Left::Unavailable),
            (&[(Available, "False", "R")], 1, Left::Unavailable),
            (
                &[(Applied, "False", "NotAllWorkHaveBeenApplied"), available],
                1,
                Left::Unavailable,
            ),
            (&[available], 0, Left::Available),
            (&[available], 1, Left::Available),
            // The status is two generations old, so another version may have been applied since.
            (&[available], 2, Left::Unavailable),
            (
                &[(Available, "Unknown", "OverriddenFailed")],
                1,
                Left::Available,
            ),
            (
                &[(Available, "Unknown", "SyncWorkFailed")],
                1,
                Left::Available,
            ),
            (
                &[(Available, "Unknown", "OverriddenFailed")],
                2,
                Left::Unavailable,
            ),
            (
                &[(Available, "Unknown", "NotAllWorkAreAvailable")],
                1,
                Left::Unavailable,
            ),
        ];
        for (row, (conditions, ago, expected)) in rows.iter().enumerate() {
            let binding = binding(conditions, 1 - ago);
            assert_eq!(left(&binding), *expected, "row {row}");
        }
    }

    #[test]
    fn failed_stage_takes_precedence_over_a_later_true_stage() {
        let both = binding(
            &[
                (Stage::Available, "True", "AllWorkAreAvailable"),
                (Stage::Applied, "False", "NotAllWorkHaveBeenApplied"),
            ],
            1,
        );
        assert_eq!(class(&both, false, 200), Readiness::Failed(Stage::Applied));
    }

    #[test]
    fn missing_status_is_in_progress_and_huge_period_does_not_overflow() {
        let mut none = binding(&[], 1);
        none.status = None;
        assert_eq!(class(&none, false, 200), Readiness::InProgress);
        let untrackable = binding(&[(Stage::Available, "True", "WorkNotTrackable")], 1);
        let facts = Facts {
            binding: &untrackable,
            desired_digest: None,
            unreachable: false,
            unavailable_period: SignedDuration::MAX,
        };
        assert_eq!(classify(&facts, at(1)), Readiness::ReadyAt(Timestamp::MAX));
    }
}

//! The state of a binding's cluster was only in the conditions. KubeFleet's hub stores nothing else, either.
//!
//! The result must equal what delivery computes for the same report. Otherwise, an upgrade would rewrite the status.

use windlass_api::Condition;
use windlass_api::binding::{
    BindingStatus, ClusterState, FailedRule, FailingObject, ForeignCopy, Progress, Runs,
    UnfinishedHook,
};
use windlass_api::cause::Cause;
use windlass_api::conditions::{BindingReason, ManifestReason, Stage, Status};
use windlass_api::registry::{condition_types as types, reasons};
use windlass_status::conditions::{find, status as status_of};
use windlass_status::processing::is_timeout;
use windlass_status::ready::{is_failure, is_untrackable};

pub(crate) fn fill(status: &mut BindingStatus) {
    if status.state == ClusterState::default() {
        status.state = from_conditions(status);
    }
}

fn from_conditions(status: &BindingStatus) -> ClusterState {
    let all = status.conditions.as_deref().unwrap_or_default();
    let with = |type_, wanted| find(all, type_).filter(|it| status_of(it) == wanted);
    let since = |condition: &Condition| condition.last_transition_time.0;
    let last = last_step(all);
    let progress = last.map_or(Progress::Unknown, |(stage, it)| progress(status, stage, it));
    let available = with(Stage::Available.as_str(), Status::True);
    ClusterState {
        observed_generation: last.and_then(|(_, it)| it.observed_generation),
        reported_since: (all.iter().map(since).min()).filter(|_| status.observed_digest.is_some()),
        runs: runs(all, progress),
        foreign: foreign_copy(all),
        progress,
        since: last.map(|(_, it)| since(it)),
        timed_out: all.iter().any(is_timeout),
        applied_since: with(Stage::Applied.as_str(), Status::True).map(since),
        serving_since: find(all, types::STILL_SERVING).or(available).map(since),
        was_available: find(all, types::WAS_AVAILABLE).is_some(),
        short_since: with(types::REPLICAS_AVAILABLE, Status::False).map(since),
        awaits_status_since: find(all, types::STATUS_PENDING).map(since),
        lacks_status: with(types::STATUS_PENDING, Status::True).is_some(),
        has_outdated_pods: find(all, types::PODS_OUTDATED).is_some(),
        is_pruning: with(types::PRUNING, Status::True).is_some(),
        uses_rules: find(all, types::HEALTH_RULES_APPLIED)
            .is_some_and(|it| status_of(it) != Status::False),
        hook: with(types::HOOKS_SUCCEEDED, Status::False).map(|it| UnfinishedHook {
            failed: it.reason == reasons::HOOK_FAILED,
            since: since(it),
        }),
        failing: with(types::WORKLOAD_FAILING, Status::True).map(|it| FailingObject {
            cause: Cause::parse(&it.reason).unwrap_or(Cause::ObjectFailed),
            since: since(it),
        }),
        failed_rule: find(all, types::HEALTH_RULE_FAILED).map(|it| FailedRule {
            is_final: it.reason == reasons::FINAL_FAILURE,
            since: since(it),
        }),
    }
}

/// The first failure, or else the furthest stage. KubeFleet leaves conditions of earlier generations in the list.
fn last_step(all: &[Condition]) -> Option<(Stage, &Condition)> {
    let stages = Stage::APPLY.into_iter().chain([Stage::DiffReported]);
    let known = stages
        .filter_map(|stage| Some((stage, find(all, stage.as_str())?)))
        .filter(|(_, it)| status_of(it) != Status::Unknown);
    let failure = known.clone().find(|(stage, it)| is_failure(*stage, it));
    failure.or_else(|| {
        known.max_by_key(|(stage, it)| (*stage >= Stage::Applied, it.observed_generation, *stage))
    })
}

fn progress(status: &BindingStatus, stage: Stage, last: &Condition) -> Progress {
    let reason = BindingReason::parse(&last.reason);
    match (stage, status_of(last) == Status::True) {
        (Stage::Overridden, false) => Progress::OverrideFailed,
        (Stage::WorkSynchronized, _) if last.reason == reasons::REMOVAL_IN_PROGRESS => {
            Progress::Removing
        }
        (Stage::WorkSynchronized, _) if is_failure(stage, last) => Progress::SyncFailed,
        (Stage::RolloutStarted | Stage::Overridden, _) | (Stage::WorkSynchronized, false) => {
            Progress::Waiting
        }
        (Stage::Applied, false) if has_apply_failed(status, last) => Progress::ApplyFailed,
        (Stage::WorkSynchronized, true) | (Stage::Applied, false) => Progress::Applying,
        (Stage::Applied, true) | (Stage::Available, false) => Progress::Applied,
        (Stage::Available, true) if is_untrackable(last) => Progress::Untracked,
        (Stage::Available, true) => Progress::Available,
        (Stage::DiffReported, true) => Progress::Compared,
        (Stage::DiffReported, _) if reason == Some(BindingReason::NotAllWorkHaveDiffReported) => {
            Progress::CompareFailed
        }
        (Stage::DiffReported, false) => Progress::Comparing,
    }
}

/// A timeout has replaced the condition's reason, so only the objects still tell.
fn has_apply_failed(status: &BindingStatus, applied: &Condition) -> bool {
    let mut failed = status.failed_placements.iter().flatten();
    match is_timeout(applied) {
        true => failed.any(|it| {
            it.condition.type_ == applied.type_
                && it.condition.reason != ManifestReason::PreparingToProcess.as_str()
        }),
        false => is_failure(Stage::Applied, applied),
    }
}

/// If nothing was sent, Available was Unknown, and its reason said whether the previous version had been available.
fn runs(all: &[Condition], progress: Progress) -> Runs {
    if let Some(found) = find(all, types::COPY_FOUND) {
        return match found.reason == reasons::COPY_AVAILABLE {
            true => Runs::Available,
            false => Runs::Unproven,
        };
    }
    let was_available = |it: &Condition| {
        let reason = BindingReason::parse(&it.reason);
        status_of(it) == Status::True
            || matches!(
                reason,
                Some(BindingReason::OverriddenFailed | BindingReason::SyncWorkFailed)
            )
    };
    let is_applying = progress.stage() == Stage::Applied;
    match find(all, Stage::Available.as_str()) {
        Some(available) if was_available(available) && !is_applying => Runs::Available,
        None if !is_applying && find(all, Stage::Applied.as_str()).is_none() => Runs::Unknown,
        _ => Runs::Unproven,
    }
}

fn foreign_copy(all: &[Condition]) -> Option<ForeignCopy> {
    match find(all, types::VERSION_KEPT) {
        Some(kept) if kept.reason == reasons::OTHER_PLACEMENT => Some(ForeignCopy::OtherPlacement),
        Some(_) => Some(ForeignCopy::UnknownVersion),
        None => find(all, types::COPY_FOUND).map(|_| ForeignCopy::Found),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::scoped::Binding;

    use crate::testing::{condition, upgraded};

    /// Each condition is `TYPE STATUS REASON GENERATION`. Returns the progress, what runs, and the generation.
    fn state(conditions: &[&str]) -> String {
        let parse = |text: &&str| {
            let words = Vec::from_iter(text.split(' '));
            let mut all = condition(words[0], words[2], "");
            all["status"] = json!(words[1]);
            all["observedGeneration"] = json!(words[3].parse::<i64>().unwrap());
            all
        };
        let mut binding = json!(Binding::default());
        binding["status"] = json!({"conditions": Value::from_iter(conditions.iter().map(parse))});
        let binding: Binding = serde_json::from_value(upgraded::<Binding>(binding)).unwrap();
        let state = binding.state();
        let generation = state.observed_generation.unwrap_or_default();
        format!("{:?} {:?} {generation}", state.progress, state.runs)
    }

    #[test]
    fn conditions_of_kubefleets_hub_become_a_state() {
        let available = "Available True AllWorkAreAvailable 1";
        for (conditions, expected) in [
            (&[][..], "Unknown Unknown 0"),
            (&["RolloutStarted False R 1"], "Waiting Unknown 1"),
            (&["WorkSynchronized True R 1"], "Applying Unproven 1"),
            (&["Applied True R 1"], "Applied Unproven 1"),
            (&[available], "Available Available 1"),
            (
                &["Available True WorkNotTrackable 1"],
                "Untracked Available 1",
            ),
            (&["DiffReported True R 1"], "Compared Unknown 1"),
            // A cluster that waits for its next version has the one that its binding names.
            (
                &["RolloutStarted False R 1", available],
                "Available Available 1",
            ),
            (
                &["RolloutStarted True R 2", available],
                "Available Available 1",
            ),
            (
                &["Overridden False R 2", available],
                "OverrideFailed Available 2",
            ),
            (
                &["Applied False NotAllWorkHaveBeenApplied 2", available],
                "ApplyFailed Unproven 2",
            ),
            (
                &["DiffReported True R 1", "Available False R 2"],
                "Applied Unproven 2",
            ),
        ] {
            assert_eq!(state(conditions), expected, "{conditions:?}");
        }
    }
}

//! What a placement's class and dependencies mean for `windlass wait`. This works without the right to read
//! them, because it uses only the status and the update runs.

use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::class::{GateReason, class_of};
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::run::RunState;
use windlass_api::scoped::Placement;
use windlass_plan::planner::gates::is_rollback;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_status::runs::has_started_rollback;
use windlass_views::placement::gates::auto_run;
use windlass_views::run::has_ended;

/// Whether the placement waits for a gate, or is stalled by one.
pub(crate) fn is_held_by_gate(found: &Readiness) -> bool {
    GateReason::parse(&found.reason).is_some_and(|reason| reason != GateReason::RunInProgress)
}

/// Whether a gate needs a user's action.
pub(crate) fn is_stalled_by_gate(found: &Readiness) -> bool {
    found.state == State::Stalled && is_held_by_gate(found)
}

/// Adds the condition AutoRun to the readiness in a status.
pub(crate) fn apply_auto_run_condition(placement: &Placement, found: Readiness) -> Readiness {
    let with = |state, reason: GateReason| {
        let condition = auto_run(placement, reason)?;
        Some(Readiness::new(state, reason.as_str(), &condition.message))
    };
    // The checks of the last stage can still roll back a version that is available everywhere.
    let running =
        with(State::Reconciling, GateReason::RunInProgress).filter(|_| is_ready_everywhere(&found));
    // A status in KubeFleet's format has no condition Stalled.
    let failed = with(State::Stalled, GateReason::VersionNotRolledOut)
        .filter(|_| Readiness::reported(placement).is_none());
    running.or(failed).unwrap_or(found)
}

/// The readiness while a placement with a class has a run that decides about its version. The status may not show
/// that run: it may be new, and only automatic runs have a condition.
///
/// A run can replace a version that was not rolled out. Any other stall holds the run, too, so it counts once the hub
/// has seen that run. No gate stalls a rollback.
pub(crate) fn readiness_during_run(
    observed: &ObservedState,
    reported: &Readiness,
) -> Option<Readiness> {
    class_of(&*observed.placement)
        .filter(|_| is_ready_everywhere(reported) || is_stalled_by_gate(reported))?;
    let is_held =
        is_stalled_by_gate(reported) && reported.reason != GateReason::VersionNotRolledOut.as_str();
    let runs = observed.runs.iter().map(|open| &open.run);
    let mut runs = runs.filter(|run| {
        !is_held
            || run.status.is_none()
            || has_started_rollback(run)
            || is_rollback(run, &observed.bindings)
    });
    let run = runs.find(|run| run.spec.state == Some(RunState::Run) && !has_ended(run))?;
    let message = format!("Update run {} has not ended", run.metadata.name.as_deref()?);
    let reason = GateReason::RunInProgress.as_str();
    Some(Readiness::new(State::Reconciling, reason, &message))
}

fn is_ready_everywhere(found: &Readiness) -> bool {
    found.state == State::Ready && found.reason != READY_WHERE_REACHABLE
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use windlass_api::registry::keys::CLASS;
    use windlass_plan::planner::open::OpenRun;

    use super::*;
    use crate::testing::placements::{condition, placement};

    #[test]
    fn wait_follows_the_automatic_run() {
        use State::{Ready, Reconciling, Stalled};
        // Columns: the reason of AutoRun, whether the status has Ready, what it says otherwise, and the result.
        for (reason, has_ready, found, expected) in [
            ("UpToDate", true, (Ready, "Available"), Ready),
            ("RunInProgress", true, (Ready, "Available"), Reconciling),
            ("RunInProgress", true, (Ready, READY_WHERE_REACHABLE), Ready),
            ("RunInProgress", true, (Stalled, "Timeout"), Stalled),
            (
                "VersionNotRolledOut",
                true,
                (Reconciling, "RolloutPending"),
                Reconciling,
            ),
            ("VersionNotRolledOut", false, (Ready, "Available"), Stalled),
        ] {
            let mut conditions = vec![condition("AutoRun", "True", reason, "")];
            conditions.extend(has_ready.then(|| condition("Ready", "True", found.1, "")));
            let placement = placement("web", &json!({ "conditions": conditions }));
            let result = apply_auto_run_condition(&placement, Readiness::new(found.0, found.1, ""));
            assert_eq!(result.state, expected, "{reason} {found:?}");
        }
    }

    #[test]
    fn a_run_does_not_hide_the_stall_that_holds_it() {
        use State::{Ready, Stalled};
        let (unseen, seen, back) = (json!(null), json!({}), json!({"rollbackStatus": []}));
        // Columns: the status of the placement, that of the run, and whether to wait for the run.
        for (state, reason, status, waits) in [
            (Ready, "Available", &seen, true),
            (Stalled, "VersionNotRolledOut", &seen, true),
            (Stalled, "Paused", &unseen, true),
            (Stalled, "Paused", &seen, false),
            (Stalled, "ClassInvalid", &seen, false),
            (Stalled, "ClassInvalid", &back, true),
            (Stalled, "DependencyFailed", &seen, false),
        ] {
            let mut placement = Placement::new("web", Default::default());
            placement.metadata.annotations = Some([(CLASS.to_owned(), "c".to_owned())].into());
            let run = json!({"metadata": {"name": "r"}, "status": status,
                "spec": {"placementName": "web", "stagedRolloutStrategyName": "s", "state": "Run"}});
            let mut observed = ObservedState::of(Arc::new(placement), jiff::Timestamp::UNIX_EPOCH);
            observed.runs.push(OpenRun {
                run: Arc::new(serde_json::from_value(run).unwrap()),
                requests: Vec::new(),
                strategy: None,
                overrides: None,
                is_stuck: false,
            });
            let found = readiness_during_run(&observed, &Readiness::new(state, reason, ""));
            assert_eq!(found.is_some(), waits, "{reason} {status}");
        }
    }
}

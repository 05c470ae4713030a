//! The next step of each update run, as the hub would take it.

use kube::ResourceExt;
use serde::Serialize;
use windlass_api::conditions::Status;
use windlass_api::run::UpdateRunStatus;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::output::{self, RunsPlan};

/// The next step of an update run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunStep {
    /// Name of the run.
    pub name: String,
    /// The message in the run's status after the step.
    pub message: String,
    /// The clusters that the run updates next.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<String>,
}

/// The next step of each run that is not over.
pub(super) fn next_run_steps(observed: &ObservedState, plan: &RunsPlan) -> Vec<RunStep> {
    let cluster = |binding: &String| {
        let mut bindings = observed.bindings.iter();
        let binding = bindings.find(|known| known.name_any() == *binding)?;
        Some(binding.spec.target_cluster.clone())
    };
    let step = |step: &output::RunStep| {
        let moved = step.plan.moves.iter().map(|change| &change.binding);
        RunStep {
            name: step.run.name_any(),
            message: progress_message(&step.plan.status),
            clusters: moved.filter_map(cluster).collect(),
        }
    };
    plan.steps.iter().map(step).collect()
}

/// The message of the first condition that is not True, which says what the run waits for. Otherwise that of the last
/// condition, which shows its progress.
fn progress_message(status: &UpdateRunStatus) -> String {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    let open = conditions
        .iter()
        .find(|c| c.status != Status::True.as_str());
    let shown = open.or(conditions.last());
    shown
        .map(|condition| condition.message.clone())
        .unwrap_or_default()
}

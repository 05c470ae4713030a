//! What a placement reports about the paused clusters that its rollout would change.

use std::collections::HashSet;

use kube_core::ResourceExt;
use windlass_status::runs::has_only_paused_clusters;

use super::run_wait::waiting_stage;
use crate::planner::gates::report::{GateNote, Report, paused_clusters_note};
use crate::planner::output::RunsPlan;

pub(super) struct PausedClusters {
    /// Names them, and the next step.
    pub note: Option<GateNote>,
    /// The same as the cause, if the rollout waits for nothing else.
    pub as_gate: Option<GateNote>,
}

impl PausedClusters {
    pub(super) fn of(outdated: &HashSet<&str>, runs: &RunsPlan, gates: &Report) -> Self {
        let note = paused_clusters_note(&gates.held);
        let as_gate = note.as_ref().and_then(|note| match &runs.rolling {
            Some(run) => stage_note(note, run, runs),
            None => {
                let paused = &gates.held.by_cluster_pause;
                let is_rest_done = outdated.iter().all(|it| paused.contains_key(*it));
                is_rest_done.then(|| note.clone())
            }
        });
        Self { note, as_gate }
    }
}

/// The note if a run waits in a stage that has only paused clusters.
fn stage_note(note: &GateNote, run: &str, runs: &RunsPlan) -> Option<GateNote> {
    let step = runs.steps.iter().find(|it| it.run.name_any() == run)?;
    let stage = waiting_stage(&step.plan.status).filter(|it| has_only_paused_clusters(it))?;
    let message = format!(
        "Update run {run}: Stage {} waits, because its clusters are paused. {}",
        stage.stage_name, note.message
    );
    Some(GateNote::new(note.reason, &message))
}

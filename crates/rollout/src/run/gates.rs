//! What holds a run back besides its tasks: metric checks, windows and dependencies.
//!
//! The checks of a stage apply from when its first changed cluster has finished until a later stage changes a binding.
//! So they hold the stage's other clusters, and also apply while the run waits for the next stage's approval, or for a
//! window. A rollback has no gates.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::conditions::{RunCondition, RunReason, Status};
use windlass_api::run::{ClusterStatus, StageStatus, UpdateRunStatus};

use windlass_status::runs::{self, is_changed_by_run};

use super::stamp;

/// The gates of a run and of its stages.
#[derive(Clone, Debug, Default)]
pub struct RunGates {
    /// What every cluster waits for before it changes.
    pub all: Option<Wait>,
    /// The checks that have not released a stage, by the stage's name.
    pub checks: BTreeMap<String, Vec<Wait>>,
    /// The checks that have not passed on the first clusters of a stage, by the stage's name.
    pub early_checks: BTreeMap<String, Vec<Wait>>,
    /// The stages that have checks, and whether no other stage can stand in for it if it loses its clusters.
    pub checked: BTreeMap<String, bool>,
    /// The name of a stage whose check has failed, and why.
    pub failed: Option<(String, String)>,
}

/// Something that a run waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    for_what: String,
    pub(super) is_stuck: bool,
}

impl Wait {
    /// A wait that is expected. `for_what` completes a sentence that ends with "waits".
    #[must_use]
    pub const fn expected(for_what: String) -> Self {
        Self {
            for_what,
            is_stuck: false,
        }
    }

    /// A wait that needs somebody's attention, so that the run reports `Stuck`.
    #[must_use]
    pub const fn stuck(for_what: String) -> Self {
        Self {
            for_what,
            is_stuck: true,
        }
    }

    /// An expected wait of one cluster.
    #[must_use]
    pub fn on_cluster(for_what: &str, cluster: &str) -> Self {
        Self::expected(format!("{for_what} on cluster {cluster}"))
    }

    /// Completes a sentence that ends with "waits".
    pub(super) fn describe_all(waits: &[Self]) -> String {
        let mut parts: Vec<&str> = waits.iter().map(|wait| wait.for_what.as_str()).collect();
        parts.dedup();
        parts.join(" and ")
    }
}

impl RunGates {
    /// Why a stage whose clusters have all finished can never pass its checks.
    pub(super) fn why_unmeasurable(&self, stage: &StageStatus) -> Option<String> {
        let is_named = *self.checked.get(&stage.stage_name)?;
        let results = stage.clusters.iter();
        let results = results
            .filter_map(|it| stamp::condition_status(&it.conditions, RunCondition::Succeeded));
        let results: Vec<Status> = results.collect();
        (!results.contains(&Status::True) && (is_named || !results.is_empty())).then(|| {
            format!(
                "the checks of stage {} can't be measured, because none of its clusters runs the version",
                stage.stage_name
            )
        })
    }

    /// The checks that hold back the current stage.
    pub(super) fn blocking_checks(
        &self,
        earlier: &[StageStatus],
        current: &StageStatus,
    ) -> Vec<Wait> {
        if self.checks.is_empty() {
            return Vec::new();
        }
        let stages = stages_to_measure(earlier, current).into_iter();
        let waits = stages.filter_map(|stage| match available_since(stage) {
            Some(_) => self.checks.get(&stage.stage_name),
            None => self.early_checks.get(&stage.stage_name),
        });
        waits.flatten().cloned().collect()
    }
}

/// The stages whose checks apply to a run now.
#[must_use]
pub fn measured_stages(status: &UpdateRunStatus) -> Vec<&StageStatus> {
    let has_ended = runs::find(&status.conditions, RunCondition::Succeeded).is_some();
    let stages = status.stages_status.as_deref().unwrap_or_default();
    let is_current = |stage: &StageStatus| !runs::is(&stage.conditions, RunCondition::Succeeded);
    let at = stages.iter().position(is_current);
    let at = at.filter(|_| !has_ended && status.rollback_status.is_none());
    match at.map(|at| stages.split_at(at)) {
        Some((earlier, [current, ..])) => stages_to_measure(earlier, current),
        _ => Vec::new(),
    }
}

fn stages_to_measure<'a>(
    earlier: &'a [StageStatus],
    current: &'a StageStatus,
) -> Vec<&'a StageStatus> {
    let mut stages: Vec<&StageStatus> = earlier.iter().chain([current]).collect();
    let is_written =
        |cluster: &ClusterStatus| is_changed_by_run(cluster) && !is_binding_write_pending(cluster);
    let has_changed = |stage: &&StageStatus| stage.clusters.iter().any(is_written);
    let first = stages.iter().rposition(has_changed).unwrap_or(0);
    stages.drain(..first);
    stages.retain(|stage| {
        available_since(stage)
            .or_else(|| first_change_available_at(stage))
            .is_some()
    });
    stages
}

/// Whether the status says that the run has started a cluster, but has not written its binding.
pub(super) fn is_binding_write_pending(cluster: &ClusterStatus) -> bool {
    let in_reach = runs::find(&cluster.conditions, RunCondition::InReach);
    in_reach.is_some_and(|it| it.reason == RunReason::BindingUnwritten.as_str())
}

/// When the last cluster of a stage finished; none if one has not, or if the run has skipped all of them.
#[must_use]
pub fn available_since(stage: &StageStatus) -> Option<Timestamp> {
    let mut last = None;
    for cluster in &stage.clusters {
        if !runs::is(&cluster.conditions, RunCondition::Skipped) {
            let finished = stamp::transition_time(&cluster.conditions, RunCondition::Succeeded)?;
            last = last.max(Some(finished));
        }
    }
    last
}

/// When the first changed cluster of a stage became available.
#[must_use]
pub fn first_change_available_at(stage: &StageStatus) -> Option<Timestamp> {
    let changed = stage.clusters.iter().filter(|it| is_changed_by_run(it));
    let done = changed.filter(|it| runs::is(&it.conditions, RunCondition::Succeeded));
    done.filter_map(|it| stamp::transition_time(&it.conditions, RunCondition::Succeeded))
        .min()
}

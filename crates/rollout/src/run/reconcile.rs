//! One reconcile of a run: its input and its result.

use windlass_api::placement::ApplyStrategy;
use windlass_api::run::{ClusterStatus, FailureThreshold, OnExceeded, StageConfig};
use windlass_status::assignment::Assignment;

use super::clusters::RunClusters;
use super::gates::Wait;
use super::stamp::ConditionStamp;
use super::view::RunView;
use super::walk::StageReconcileResult;

/// Maximum number of clusters that a message names.
pub(super) const NAMED: usize = 3;

/// The result of a reconcile for the whole run.
pub(super) enum RunVerdict {
    /// This step has finished.
    Done,
    /// Clusters of a stage are in progress.
    Moving {
        stage: String,
        found: StageReconcileResult,
    },
    /// The run waits for tasks or gates of a stage.
    Waiting { stage: String, waits: Vec<Wait> },
    /// The run waits for the clusters in progress, and is then stopped.
    Stopping {
        stage: String,
        found: StageReconcileResult,
    },
    /// The run is stopped.
    Stopped(String),
    /// The run fails.
    Failed(String),
    /// Too many clusters have failed.
    Exceeded(String, OnExceeded),
}

/// The inputs that stay constant during one reconcile of a run.
pub(super) struct RunReconcile<'a> {
    pub view: &'a RunView<'a>,
    pub clusters: RunClusters<'a>,
    pub stamp: ConditionStamp,
    /// Name of the resource snapshot that is rolled out.
    pub snapshot: String,
    pub apply: ApplyStrategy,
    pub stages: &'a [StageConfig],
    /// Number of clusters in the run.
    pub total: usize,
    pub may_begin: bool,
    /// Why the run skips all waiting times and approvals, if it does.
    pub skips_tasks: Option<String>,
}

impl RunReconcile<'_> {
    /// The thresholds for the whole run: its own, and that of the class.
    pub(crate) fn thresholds(&self) -> impl Iterator<Item = &FailureThreshold> {
        let own = self.view.run.spec.failure_threshold.iter();
        own.chain(&self.clusters.input.threshold)
    }

    /// The threshold that says what counts as a failure in a stage.
    pub(crate) fn threshold_of<'a>(
        &'a self,
        config: &'a StageConfig,
    ) -> Option<&'a FailureThreshold> {
        config
            .failure_threshold
            .iter()
            .chain(self.thresholds())
            .next()
    }

    /// What the run rolls out to a cluster.
    pub(super) fn assignment<'a>(&'a self, cluster: &'a ClusterStatus) -> Assignment<'a> {
        Assignment::new(&self.snapshot, cluster.into(), Some(&self.apply))
    }
}

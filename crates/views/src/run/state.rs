//! The states of a run, a stage, a task, a check and a cluster.

use kube_core::ResourceExt;
use serde::Serialize;
use windlass_api::registry::keys::AUTO_RUN;
use windlass_api::run::TaskType;
use windlass_api::scoped::UpdateRun;

use crate::tone::{Badge, Tone};

/// The state of an update run.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The hub has not seen the run yet.
    Pending,
    /// The hub is assigning clusters to stages.
    Initializing,
    /// The run ended before it changed a cluster.
    InitializationFailed,
    /// The run waits for a user to start it.
    Initialized,
    /// A user has started or resumed the run, and the hub has not reacted yet.
    Starting,
    /// A stage is updating clusters.
    Running,
    /// A stage waits for a task.
    Waiting,
    /// A cluster's update is taking too long.
    Stuck,
    /// The run waits for the clusters in progress, and starts no more.
    Stopping,
    /// A user has stopped the run, and can resume it.
    Stopped,
    /// The run is undoing its changes.
    RollingBack,
    /// All stages are done.
    Succeeded,
    /// The run ended with a failure.
    Failed,
    /// Another run has taken over.
    Superseded,
    /// The run failed, and has undone its changes.
    RolledBack,
    /// The run failed, and could not undo its changes.
    RollbackFailed,
    /// The run is being deleted before it has ended.
    Deleting,
    /// A user has ended the run, or has reverted its version.
    Aborted,
}

impl Phase {
    /// The severity that determines the state's colour.
    pub const fn tone(self) -> Tone {
        match self {
            Self::Succeeded => Tone::Good,
            Self::InitializationFailed
            | Self::Stuck
            | Self::Failed
            | Self::RolledBack
            | Self::RollbackFailed => Tone::Bad,
            Self::Initializing
            | Self::Starting
            | Self::Running
            | Self::Stopping
            | Self::RollingBack
            | Self::Deleting => Tone::Busy,
            Self::Pending
            | Self::Initialized
            | Self::Waiting
            | Self::Stopped
            | Self::Aborted
            | Self::Superseded => Tone::Waiting,
        }
    }

    /// The state's label for display.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Initializing => "Initializing",
            Self::InitializationFailed => "Initialization failed",
            Self::Initialized => "Initialized, not started",
            Self::Starting => "Starting",
            Self::Running => "Running",
            Self::Waiting => "Waiting",
            Self::Stuck => "Stuck",
            Self::Stopping => "Stopping",
            Self::Stopped => "Stopped",
            Self::RollingBack => "Rolling back",
            Self::Succeeded => "Succeeded",
            Self::Failed => "Failed",
            Self::Superseded => "Superseded",
            Self::RolledBack => "Failed, rolled back",
            Self::RollbackFailed => "Failed, rollback failed",
            Self::Deleting => "Deleting",
            Self::Aborted => "Aborted",
        }
    }
}

/// Why the hub has created a run.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum AutoRun {
    /// The run rolls out a new version.
    Version,
    /// The run brings only the clusters that lag to the last version that succeeded.
    CatchUp,
}

impl AutoRun {
    /// Reads the run's label. None if a user has created the run.
    pub fn of(run: &UpdateRun) -> Option<Self> {
        Some(match run.labels().get(AUTO_RUN)?.as_str() {
            "catch-up" => Self::CatchUp,
            _ => Self::Version,
        })
    }

    /// The label for display.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Version => "automatic",
            Self::CatchUp => "catch-up",
        }
    }
}

/// The state of a stage.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum StageState {
    /// The run has not reached the stage.
    Pending,
    /// The stage is updating its clusters.
    Updating,
    /// The stage waits for a task.
    Waiting,
    /// The stage waits for the clusters in progress.
    Stopping,
    /// The run was stopped in this stage.
    Stopped,
    /// The stage has succeeded.
    Done,
    /// The stage was skipped, because it has no clusters.
    Empty,
    /// The stage ended with a failure.
    Failed,
}

impl StageState {
    /// The severity that determines the state's colour.
    pub const fn tone(self) -> Tone {
        match self {
            Self::Done | Self::Empty => Tone::Good,
            Self::Failed => Tone::Bad,
            Self::Updating | Self::Stopping => Tone::Busy,
            Self::Pending | Self::Waiting | Self::Stopped => Tone::Waiting,
        }
    }

    /// The state's label for display.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Updating => "Updating",
            Self::Waiting => "Waiting",
            Self::Stopping => "Stopping",
            Self::Stopped => "Stopped",
            Self::Done => "Done",
            Self::Empty => "Empty",
            Self::Failed => "Failed",
        }
    }
}

/// The state of an approval or a timed wait.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskState {
    /// The run has not reached the task.
    Pending,
    /// The run waits for the task.
    Waiting,
    /// The approval was given, or the wait time has passed.
    Done,
    /// A rollback has gone on without the task.
    Skipped,
}

impl TaskState {
    /// The tone and the text for a task of this type.
    pub const fn badge(self, type_: TaskType) -> Badge {
        match (type_, self) {
            (TaskType::Approval, Self::Pending) => Badge(Tone::Waiting, "Approval"),
            (TaskType::Approval, Self::Waiting) => Badge(Tone::Busy, "Waits for approval"),
            (TaskType::Approval, Self::Done) => Badge(Tone::Good, "Approved"),
            (TaskType::TimedWait, Self::Pending) => Badge(Tone::Waiting, "Wait"),
            (TaskType::TimedWait, Self::Waiting) => Badge(Tone::Busy, "Waits"),
            (TaskType::TimedWait, Self::Done) => Badge(Tone::Good, "Waited"),
            (TaskType::Approval, Self::Skipped) => Badge(Tone::Unknown, "Approval skipped"),
            (TaskType::TimedWait, Self::Skipped) => Badge(Tone::Unknown, "Wait skipped"),
        }
    }
}

/// The state of a metric check.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckState {
    /// The run waits for more measurements.
    Measuring,
    /// Enough measurements have passed.
    Passed,
    /// Too many measurements have failed.
    Failed,
    /// A user has skipped the check.
    Skipped,
    /// The run stopped measuring before the check passed or failed.
    Unfinished,
}

impl CheckState {
    /// The tone and the text for display.
    pub const fn badge(self) -> Badge {
        match self {
            Self::Measuring => Badge(Tone::Busy, "Measuring"),
            Self::Passed => Badge(Tone::Good, "Passed"),
            Self::Failed => Badge(Tone::Bad, "Failed"),
            Self::Skipped => Badge(Tone::Unknown, "Skipped"),
            Self::Unfinished => Badge(Tone::Waiting, "Unfinished"),
        }
    }
}

/// The state of a cluster in a stage.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterState {
    /// The run has not reached the cluster.
    Pending,
    /// The cluster is getting the new version.
    Updating,
    /// The cluster has the new version.
    Updated,
    /// The placement is being removed from the cluster.
    Removing,
    /// The placement was removed from the cluster.
    Removed,
    /// The cluster is rolling back to its earlier version.
    GoingBack,
    /// The cluster has its earlier version again.
    Back,
    /// The run skipped the cluster.
    Skipped,
    /// The change failed on the cluster.
    Failed,
}

impl ClusterState {
    /// The severity that determines the state's colour.
    pub const fn tone(self) -> Tone {
        match self {
            Self::Updated | Self::Removed | Self::Back => Tone::Good,
            Self::Failed => Tone::Bad,
            Self::Updating | Self::Removing | Self::GoingBack => Tone::Busy,
            Self::Pending => Tone::Waiting,
            Self::Skipped => Tone::Unknown,
        }
    }

    pub(super) const fn is_done(self) -> bool {
        matches!(self, Self::Updated | Self::Removed | Self::Back)
    }

    /// The priority in a truncated list. Lower values come first.
    pub const fn rank(self) -> u8 {
        match self {
            Self::Failed => 0,
            Self::Updating | Self::Removing | Self::GoingBack => 1,
            Self::Pending => 2,
            Self::Skipped => 3,
            Self::Updated | Self::Removed | Self::Back => 4,
        }
    }

    /// The state's label for display.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Updating => "Updating",
            Self::Updated => "Updated",
            Self::Removing => "Removing",
            Self::Removed => "Removed",
            Self::GoingBack => "Going back",
            Self::Back => "Back",
            Self::Skipped => "Skipped",
            Self::Failed => "Failed",
        }
    }
}

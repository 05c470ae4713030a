//! The states of a run, a stage, a task and a cluster.

use serde::Serialize;

/// How a run stands, in a word or two.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Pending,
    Initializing,
    InitializationFailed,
    Initialized,
    Starting,
    Running,
    Waiting,
    Stuck,
    Stopping,
    Stopped,
    RollingBack,
    Succeeded,
    Failed,
    Superseded,
    RolledBack,
    RollbackFailed,
    Deleting,
}

impl Phase {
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
        }
    }
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum StageState {
    Pending,
    Updating,
    Waiting,
    Stopping,
    Stopped,
    Done,
    Empty,
    Failed,
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskState {
    /// It is not its turn.
    Pending,
    /// It is waited for.
    Waiting,
    Done,
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterState {
    Pending,
    Updating,
    Updated,
    Removing,
    Removed,
    GoingBack,
    Back,
    Skipped,
    Failed,
}

impl ClusterState {
    /// Where it comes in a list that has no room for all: what is wrong, what goes on, what is to come, what
    /// is done.
    pub const fn rank(self) -> u8 {
        match self {
            Self::Failed => 0,
            Self::Updating | Self::Removing | Self::GoingBack => 1,
            Self::Pending => 2,
            Self::Skipped => 3,
            Self::Updated | Self::Removed | Self::Back => 4,
        }
    }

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

//! What the clusters are heading for, if that is not the version on the hub.

use std::collections::HashSet;

use windlass_api::placement::UndoneVersion;

#[derive(Debug)]
pub(crate) struct CurrentTarget {
    /// The selected clusters that have the app, and have not been given the target.
    pub outdated: HashSet<String>,
    pub kind: TargetKind,
}

#[derive(Debug)]
pub(crate) enum TargetKind {
    /// An update run rolls out this index, and the hub has a later one.
    Index(u64),
    Rollback(RollbackInForce),
}

#[derive(Debug)]
pub(crate) struct RollbackInForce {
    pub id: String,
    /// The index that a user has asked for; none if a run takes its own changes back.
    pub index: Option<u64>,
    pub driver: RollbackDriver,
    /// The version on the hub, if that is the one that the rollback undoes.
    pub undoes: Option<UndoneVersion>,
    /// Whether all clusters that have the app have the content that is on the hub.
    pub is_latest_everywhere: bool,
}

/// The state of what moves the clusters of a rollback.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum RollbackDriver {
    RollingUpdate,
    OpenRun,
    /// The name of the run.
    SucceededRun(String),
    /// Why no further cluster goes back.
    Failed(String),
}

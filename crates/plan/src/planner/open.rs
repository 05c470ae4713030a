//! Update runs and evictions of a placement that have not finished.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget,
    ClusterResourcePlacementEviction as Eviction,
};
use windlass_api::scoped::{ApprovalRequest, UpdateRun, UpdateStrategy};

use crate::overrides::resolved::Resolved;

/// An update run that has not finished.
#[derive(Clone, Debug)]
pub struct OpenRun {
    /// The update run as stored on the hub.
    pub run: Arc<UpdateRun>,
    /// The approval requests that apply to the run.
    pub requests: Vec<Arc<ApprovalRequest>>,
    /// The run's strategy, if it exists and the run still has to read it.
    pub strategy: Option<UpdateStrategy>,
    /// The overrides for the snapshot that the run names; none if the run rolls out the latest one.
    pub overrides: Option<Resolved>,
    /// Whether the run is blocked, because its status can't be written or an object that it needs can't be read.
    pub is_stuck: bool,
}

/// The evictions of a placement that have not finished, and the facts needed to decide them.
#[derive(Clone, Debug, Default)]
pub struct OpenEvictions {
    /// The unfinished evictions.
    pub all: Vec<Arc<Eviction>>,
    /// UIDs of the bindings that were deleted for earlier evictions.
    pub evicted: BTreeSet<String>,
    /// The disruption budget of the placement.
    pub budget: Option<Arc<Budget>>,
}

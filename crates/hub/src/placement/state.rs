//! The state of one reconcile of a placement.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use windlass_cluster::ApiError;
use windlass_gates::{Class, Problem};
use windlass_objects::manifest::ManifestId;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::protection::Protected;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::workloads::Workloads;

use crate::fleet_changes::FleetChangeCounts;

/// A placement's class, or why it can't be used.
pub(super) type ClassLookup = Result<Arc<Class>, Problem>;

/// The observed state of a reconcile, and when the next one is due.
pub(super) struct PlacementReconcileState {
    pub(super) observed: ObservedState,
    /// As of when the clusters were read.
    pub(super) fleet_changes: FleetChangeCounts,
    /// The selected objects, including those that protection adds; `None` if the selection is unknown.
    pub(super) selected: Option<Protected>,
    /// All envelopes of an app that waits for a Secret.
    pub(super) awaiting_secret: Option<Arc<Selection>>,
    /// Set instead if that Secret is overdue, so that the latest snapshot stays in use.
    pub(super) overdue_secret: Option<String>,
    /// The selected workloads whose replicas the clusters share; `None` if the selection is unknown.
    pub(super) workloads: Option<Arc<Workloads>>,
    /// The objects that belong to the app of a new version, and that it lacks.
    pub(super) related: Vec<ManifestId>,
    /// For a placement's first picks: the clusters with the data of one that Argo CD or Flux replaces.
    pub(super) clusters_of_predecessor: BTreeSet<String>,
    /// The class for which the selection was prepared. A plan with a newer one could drop or miss counts.
    pub(super) class: Option<ClassLookup>,
    /// When to reconcile again even if nothing changes, for each reason.
    pub(super) timers: Vec<Duration>,
    /// The first failed request that the reconcile could continue without.
    pub(super) failure: Option<ApiError>,
    /// The failed request that the reconcile could not continue without.
    pub(super) aborted: Option<ApiError>,
    /// Why the ledger and the decisions of the last plan are not written.
    pub(super) annotation_error: Option<ApiError>,
    /// Why a snapshot that the status shows can't be read. All other writes continue.
    pub(super) content_error: Option<ApiError>,
    /// The API server rejects the decisions, so the status reports why they don't apply.
    pub(super) is_rejected: bool,
}

impl PlacementReconcileState {
    /// Records a failed request. The reconcile continues without its result, and is then retried.
    pub(super) fn record_failure(&mut self, what: &str, error: ApiError) {
        tracing::warn!(error = error.message(), "{what}");
        self.failure.get_or_insert(error);
    }
}

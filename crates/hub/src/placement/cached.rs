//! The hub's caches and memory as the source of a placement's observed state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use windlass_aggregator::StatusForm;
use windlass_api::ObjectKey;
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget,
    ClusterResourcePlacementEviction as Eviction,
};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{ApprovalRequest, Binding, Placement, PolicySnapshot, UpdateRun};
use windlass_plan::planner::left_data::{self, LeftOnCluster};
use windlass_plan::planner::observed_state::{ObservedState, OtherClusters};
use windlass_plan::planner::reader::ObservedStateSource;
use windlass_plan::snapshots::Groups;

use super::actor::Actor;
use crate::caches::BY_PLACEMENT;
use crate::fleet_changes::FleetChangeCounts;
use crate::world::BY_LEFT_DATA;

pub(super) struct CachedStateSource<'a> {
    actor: &'a Actor,
    key: ObjectKey,
    bindings: Vec<Arc<Binding>>,

    /// When the waits in the observed state end.
    pub(super) timers: Vec<Duration>,
    /// As of when the clusters were read.
    pub(super) fleet_changes: FleetChangeCounts,
}

impl<'a> CachedStateSource<'a> {
    pub(super) fn new(actor: &'a Actor, key: ObjectKey) -> Self {
        let bindings = actor.world.bindings_of(&key);
        Self {
            actor,
            key,
            bindings,

            timers: Vec::new(),
            fleet_changes: FleetChangeCounts::default(),
        }
    }
}

impl ObservedStateSource for CachedStateSource<'_> {
    fn groups(&self) -> Groups {
        self.actor.world.groups_of(&self.key)
    }

    fn policies(&self) -> Vec<Arc<PolicySnapshot>> {
        self.actor.world.policies.under(BY_PLACEMENT, &self.key)
    }

    fn bindings(&self) -> Vec<Arc<Binding>> {
        self.bindings.clone()
    }

    fn runs(&self) -> Vec<Arc<UpdateRun>> {
        self.actor.world.runs.of(&self.key)
    }

    fn approval_requests(&self, run: &UpdateRun) -> Vec<Arc<ApprovalRequest>> {
        self.actor.world.runs.requests_for(run)
    }

    fn evictions(&self) -> Vec<Arc<Eviction>> {
        self.actor.world.evictions.of(&self.key)
    }

    fn postpones_evictions(&mut self, observed: &ObservedState) -> bool {
        let wait = self.actor.eviction_decision_delay(observed);
        self.timers.extend(wait);
        wait.is_some()
    }

    fn budget(&self) -> Option<Arc<Budget>> {
        self.actor.world.evictions.budgets.get(&self.key)
    }

    fn clusters(
        &mut self,
        observed: &ObservedState,
    ) -> (Vec<Arc<MemberCluster>>, Option<Arc<OtherClusters>>) {
        self.fleet_changes = self.actor.world.queues.fleet_changes.counts();
        self.actor.read_clusters(observed, self.fleet_changes)
    }

    fn left_data(&self, placement: &ObjectKey) -> BTreeMap<String, LeftOnCluster> {
        let clusters = &self.actor.world.clusters;
        left_data::of(
            placement,
            &clusters.by_index(BY_LEFT_DATA, &placement.to_string()),
        )
    }

    fn unreadable(&self) -> BTreeSet<String> {
        let unreadable = self.actor.world.clusters.unreadable().into_iter();
        unreadable.map(|cluster| cluster.key.name).collect()
    }

    fn unreachable(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String> {
        self.actor.members.unreachable(bindings)
    }

    fn unanswered(&self, bindings: &[Arc<Binding>]) -> BTreeSet<String> {
        self.actor.unconfirmed_clusters(bindings)
    }

    fn is_current(&self) -> Option<bool> {
        // This costs requests, so a plan must ask for it.
        None
    }

    fn status_waits(&mut self, placement: &Placement) -> bool {
        self.actor.expect_reports(placement);
        let wait = self.actor.status_write_delay(&self.key);
        self.timers.extend(wait);
        wait.is_some()
    }

    fn status_form(&self) -> StatusForm {
        self.actor.status_form
    }
}

//! What a preview has read, as the source of its gates.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::placement::ImageSet;
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::Placements;
use windlass_gates::{Class, Problem};
use windlass_hub::caches::addons::addon_placement_name;
use windlass_plan::brake::Brake;
use windlass_plan::overrides::version::Version;
use windlass_plan::planner::gates::{GateSource, PreviousPlan};
use windlass_plan::planner::observed_state::{ObservedState, RolloutLag};
use windlass_plan::workloads::Workloads;

use super::{GateInputKey, GateState};

impl Placements for GateState {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        self.request_input(GateInputKey::Placement(key.clone()));
        self.placements.get(key).cloned()
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        self.request_input(GateInputKey::Addon(addon.to_owned()));
        self.addons.get(addon).map(addon_placement_name)
    }
}

impl GateSource for GateState {
    fn workloads(&self) -> Option<Arc<Workloads>> {
        self.workloads.clone()
    }

    fn dependents(&self) -> Vec<ObjectKey> {
        self.own
            .iter()
            .for_each(|it| self.request_input(GateInputKey::Dependents(it.clone())));
        self.dependents.clone()
    }

    fn class(&self, name: &str) -> Result<Arc<Class>, Problem> {
        self.request_input(GateInputKey::Class(name.to_owned()));
        let found = self.classes.get(name).cloned();
        found.unwrap_or_else(|| Err(Problem::class_not_found(name)))
    }

    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        self.request_input(GateInputKey::Bindings(placement.clone()));
        self.bindings.get(placement).cloned().unwrap_or_default()
    }

    fn image_sets(&self) -> Vec<Arc<ImageSet>> {
        Vec::new()
    }

    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        self.request_input(GateInputKey::Runs(placement.clone()));
        self.runs.clone()
    }

    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        let key = ObjectKey::of(run);
        self.request_input(GateInputKey::Checks(key.clone()));
        self.checks.get(&key).cloned().unwrap_or_default()
    }

    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        self.request_input(GateInputKey::Strategy(key.clone()));
        self.strategies.get(key).cloned()
    }

    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version> {
        self.request_input(GateInputKey::OverrideSnapshot(key.clone()));
        self.override_snapshots.get(key).cloned()
    }

    fn last_valid_class(&self, name: &str) -> Option<Arc<Class>> {
        self.request_input(GateInputKey::LastValidClass(name.to_owned()));
        self.last_valid_classes.get(name).cloned()
    }

    fn lag(&self, dependency: &ObjectKey) -> Arc<RolloutLag> {
        self.lags.get(dependency).cloned().unwrap_or_default()
    }

    fn has_dependents(&self) -> bool {
        self.is_dependency
    }

    fn failover_limit(&self, observed: &ObservedState) -> Brake {
        Brake::of(&observed.clusters)
    }

    /// The failover rate limit of a preview has no start, so every permission counts without a confirmation.
    fn confirmed_failovers(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }

    fn open_evictions(&self, observed: &ObservedState) -> Vec<Arc<Eviction>> {
        observed.evictions.all.clone()
    }

    fn previous_plan(&self) -> PreviousPlan {
        PreviousPlan::default()
    }

    fn skips_delay(&self) -> bool {
        true
    }

    fn clusters_with_orphan(&self) -> BTreeSet<String> {
        BTreeSet::new()
    }
}

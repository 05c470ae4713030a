//! Reads the class and the dependencies of a placement, and writes its automatic runs and metric checks.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::dependencies_of;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::placement::ImageSet;
use windlass_api::registry::keys::LEDGER;
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_cluster::ApiError;
use windlass_gates::dependencies::{Placements, depends_on};
use windlass_gates::{Class, Problem};
use windlass_plan::brake::Brake;
use windlass_plan::overrides::version::Version;
use windlass_plan::planner::gates::{GateSource, PreviousPlan};
use windlass_plan::planner::observed_state::{ObservedState, RolloutLag};
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::workloads::Workloads;

use super::actor::Actor;
use super::state::{ClassLookup, PlacementReconcileState};
use crate::world::World;

/// The hub's caches and memory as the source of a placement's gates.
struct CachedGates<'a> {
    actor: &'a Actor,
    world: &'a World,
    placement: Arc<Placement>,
    workloads: Option<&'a Arc<Workloads>>,
    clusters_of_predecessor: &'a BTreeSet<String>,
    key: &'a ObjectKey,
    /// A class that was read before. It wins over the cache.
    class: Option<&'a ClassLookup>,
}

impl Placements for CachedGates<'_> {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        self.world.placement(key)
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        self.world.placement_of_addon(addon)
    }
}

impl GateSource for CachedGates<'_> {
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem> {
        self.class
            .cloned()
            .unwrap_or_else(|| self.world.classes.get(name))
    }

    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        self.world
            .queues
            .dependents
            .subscribe_to_bindings(self.key, placement);
        self.world.bindings_of(placement)
    }

    fn image_sets(&self) -> Vec<Arc<ImageSet>> {
        self.world.image_sets.of(self.key)
    }

    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        self.world.runs.of(placement)
    }

    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        self.world.classes.checks_of(run)
    }

    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        self.world.classes.strategy(key)
    }

    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version> {
        self.world.overrides.version(key)
    }

    fn last_valid_class(&self, name: &str) -> Option<Arc<Class>> {
        self.world.classes.last_valid_class(name)
    }

    fn lag(&self, placement: &ObjectKey) -> Arc<RolloutLag> {
        let queues = &self.world.queues;
        queues
            .dependents
            .lag_of(placement, || queues.placements.add(placement.clone()))
    }

    fn dependents(&self) -> Vec<ObjectKey> {
        self.world.queues.dependents.subscribe_to_graph(self.key);
        let all = self.world.placements.list().into_iter();
        all.filter(|it| depends_on(it, self.key, self))
            .map(|it| ObjectKey::of(&*it))
            .collect()
    }

    fn has_dependents(&self) -> bool {
        self.world.queues.dependents.is_dependency(self.key)
    }

    fn workloads(&self) -> Option<Arc<Workloads>> {
        self.workloads.cloned()
    }

    fn failover_limit(&self, _: &ObservedState) -> Brake {
        self.world.queues.failovers.failover_limit()
    }

    fn confirmed_failovers(&self) -> BTreeSet<String> {
        self.world.queues.failovers.confirmed_clusters()
    }

    fn open_evictions(&self, _: &ObservedState) -> Vec<Arc<Eviction>> {
        self.actor.open_evictions(self.key)
    }

    fn previous_plan(&self) -> PreviousPlan {
        let memory = self.actor.memory.get(self.key);
        memory.map_or_else(PreviousPlan::default, |it| PreviousPlan {
            due: it.due_run.clone(),
            write_error: it.gate_error.clone(),
        })
    }

    fn skips_delay(&self) -> bool {
        false
    }

    fn clusters_with_orphan(&self) -> BTreeSet<String> {
        &self.actor.members.clusters_with_orphan(&self.placement) | self.clusters_of_predecessor
    }
}

impl Actor {
    /// Reads the gates of a reconcile from the caches.
    pub(super) fn read_gates(
        &self,
        state: &mut PlacementReconcileState,
        class: Option<&ClassLookup>,
    ) {
        let key = &state.observed.key();
        if dependencies_of(&*state.observed.placement).next().is_some() {
            self.world.queues.dependents.subscribe_to_graph(key);
        }
        let source = CachedGates {
            actor: self,
            world: &self.world,
            placement: Arc::clone(&state.observed.placement),
            workloads: state.workloads.as_ref(),
            clusters_of_predecessor: &state.clusters_of_predecessor,
            key,
            class,
        };
        state.observed.read_gates(&source);
    }

    /// Writes the ledger and the decisions of users. The observed state then has the written placement.
    pub(super) async fn write_annotations(
        &self,
        observed: &mut ObservedState,
        plan: &PlacementPlan,
    ) -> Result<(), ApiError> {
        if plan.ledger.is_none() && plan.annotations.is_empty() {
            return Ok(());
        }
        let mut changed = Placement::clone(&observed.placement);
        let all = changed.annotations_mut();
        let decided = plan.annotations.iter().cloned();
        all.extend(decided.map(|(key, value)| (key.to_owned(), value)));
        if let Some(ledger) = &plan.ledger {
            all.insert(LEDGER.to_owned(), ledger.clone());
            all.remove(windlass_migrate::ledger::RECORD);
        }
        observed.placement = Arc::new(self.put_placement(&changed).await?);
        Ok(())
    }

    /// Sends the writes of a plan's gates, unless its annotations could not be `written`.
    pub(super) async fn write_gates(
        &self,
        observed: &ObservedState,
        plan: &PlacementPlan,
        written: Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let queues = &self.world.queues;
        for dependent in plan
            .lag
            .iter()
            .flat_map(|lag| queues.dependents.publish_lag(&observed.key(), lag))
        {
            queues.enqueue_for_binding_status(dependent);
        }
        let written = match written {
            Ok(()) => self.send_gate_writes(plan).await,
            failed => failed,
        };
        let mut memory = self.memory.entry(observed.key()).or_default();
        memory.due_run.clone_from(&plan.due);
        memory.gate_error = match &written {
            Err(ApiError::Rejected(why)) => Some(why.clone()),
            _ => None,
        };
        written
    }

    async fn send_gate_writes(&self, plan: &PlacementPlan) -> Result<(), ApiError> {
        if let Some(run) = &plan.auto_run {
            self.world.runs.observe(self.create_or_get(run).await?);
        }
        for check in &plan.checks {
            let live = self.create_or_get(check).await?;
            self.world.classes.observe_check(live);
        }
        for run in &plan.expired_runs {
            self.writer.delete(&**run).await?;
            self.world.runs.observe_deleted(run);
        }
        Ok(())
    }
}

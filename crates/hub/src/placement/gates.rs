//! Reads the class and the dependencies of a placement, and writes its automatic runs and metric checks.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::{AUTO_RUN_RECORD, dependencies_of};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_cluster::ApiError;
use windlass_gates::dependencies::{Placements, depends_on};
use windlass_gates::{Class, Problem};
use windlass_plan::overrides::version::Version;
use windlass_plan::placement::gates::Source;
use windlass_plan::planner::gates::lag::Lag;
use windlass_plan::planner::gates::{GatePlan, Gates};
use windlass_plan::planner::picture::Picture;

use super::actor::Actor;
use super::state::ReadClass;
use crate::caches::scoped::get_live;
use crate::world::{CachedPlacements, World};

/// The hub's caches as the source of the gates of the placement with this key. A class that was read before wins.
struct Cached<'a>(&'a World, &'a ObjectKey, Option<&'a ReadClass>);

impl Placements for Cached<'_> {
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>> {
        CachedPlacements(self.0).placement(key)
    }

    fn placement_of_addon(&self, addon: &str) -> Option<String> {
        CachedPlacements(self.0).placement_of_addon(addon)
    }
}

impl Source for Cached<'_> {
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem> {
        self.2.cloned().unwrap_or_else(|| self.0.classes.get(name))
    }

    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>> {
        self.0.queues.dependents.follow_bindings(self.1, placement);
        self.0.bindings_of(placement)
    }

    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>> {
        self.0.runs.of(placement)
    }

    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>> {
        self.0.classes.checks_of(run)
    }

    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>> {
        self.0.classes.strategy(key)
    }

    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version> {
        self.0.overrides.version(key)
    }

    fn last_valid_class(&self, name: &str) -> Option<Arc<Class>> {
        self.0.classes.usable(name)
    }

    fn lag(&self, placement: &ObjectKey) -> Arc<Lag> {
        let queues = &self.0.queues;
        queues
            .dependents
            .lag_of(placement, || queues.placements.add(placement.clone()))
    }

    fn dependents(&self) -> Vec<ObjectKey> {
        self.0.queues.dependents.follow_graph(self.1);
        let all = self.0.placements.list().into_iter();
        all.filter(|it| depends_on(it, self.1, self))
            .map(|it| ObjectKey::of(&*it))
            .collect()
    }

    fn has_dependents(&self) -> bool {
        self.0.queues.dependents.is_dependency(self.1)
    }
}

impl Actor {
    /// Reads the gates of a picture from the caches.
    pub(super) fn read_gates(&self, picture: &Picture, class: Option<&ReadClass>) -> Gates {
        let key = picture.key();
        if dependencies_of(&*picture.placement).next().is_some() {
            self.world.queues.dependents.follow_graph(&key);
        }
        let mut gates = Gates::read(picture, &Cached(&self.world, &key, class));
        gates.brake = self.world.queues.failovers.brake();
        gates.confirmed = self.world.queues.failovers.confirmed();
        let open = self.open_evictions(&key);
        gates.omits_evictions = picture.evictions.all.is_empty() && !open.is_empty();
        let statuses = open.iter().filter_map(|it| it.status.as_ref());
        gates.evicting = statuses.filter_map(|it| it.evicting.clone()).collect();
        if let Some(memory) = self.memory.get(&key).filter(|_| !gates.is_empty()) {
            gates.due.clone_from(&memory.due_run);
            gates.write_error.clone_from(&memory.gate_error);
        }
        gates
    }

    /// Sends the writes of a plan's gates. After a new record, the picture has the written placement.
    pub(super) async fn write_gates(
        &self,
        picture: &mut Picture,
        plan: &GatePlan,
    ) -> Result<(), ApiError> {
        let queues = &self.world.queues;
        for dependent in plan
            .lag
            .iter()
            .flat_map(|lag| queues.dependents.publish(&picture.key(), lag))
        {
            self.world.triggers.binding_status(dependent);
        }
        let written = self.send_gates(picture, plan).await;
        let mut memory = self.memory.entry(picture.key()).or_default();
        memory.due_run.clone_from(&plan.due);
        memory.gate_error = match &written {
            Err(ApiError::Rejected(why)) => Some(why.clone()),
            _ => None,
        };
        written
    }

    async fn send_gates(&self, picture: &mut Picture, plan: &GatePlan) -> Result<(), ApiError> {
        let (key, client) = (picture.key(), self.writer.client());
        let record = plan.record.clone().map(|record| (AUTO_RUN_RECORD, record));
        if record.is_some() || !plan.annotations.is_empty() {
            let mut changed = Placement::clone(&picture.placement);
            let all = plan.annotations.iter().cloned().chain(record);
            changed
                .annotations_mut()
                .extend(all.map(|(key, value)| (key.to_owned(), value)));
            let live = self.writer.replace(&changed).await?;
            self.world.placements.observe(live.clone());
            picture.placement = Arc::new(live);
        }
        if let Some(run) = &plan.run {
            let live = match self.writer.create(run).await {
                Err(error @ ApiError::AlreadyExists(_)) => {
                    get_live(client, &key.namespace, &run.name_any())
                        .await?
                        .ok_or(error)?
                }
                created => created?,
            };
            self.world.runs.observe(live);
        }
        for check in &plan.checks {
            let live = match self.writer.create(check).await {
                Err(error @ ApiError::AlreadyExists(_)) => {
                    get_live(client, &key.namespace, &check.name_any())
                        .await?
                        .ok_or(error)?
                }
                created => created?,
            };
            self.world.classes.observe_check(live);
        }
        for run in &plan.expired {
            self.writer.delete(&**run).await?;
            self.world.runs.observe_deleted(run);
        }
        Ok(())
    }
}

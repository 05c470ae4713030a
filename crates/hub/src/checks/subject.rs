//! Finds what a metric check measures. Tenants may be able to create such objects, so only the names in one count.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::conditions::RunCondition;
use windlass_api::names::master_snapshot_index;
use windlass_api::run::{ClusterStatus, StageStatus};
use windlass_api::scoped::{Binding, MetricCheck, UpdateRun};
use windlass_gates::Class;
use windlass_gates::check::Check;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::cluster::is_push;
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::gates::{check_name, is_rollback};
use windlass_plan::removal::selected;
use windlass_rollout::run::{available_since, measured_stages};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs;

use crate::caches::classes::run_of;
use crate::world::World;

/// Why a check is not measured.
pub(super) enum Idle {
    /// Its run has ended, or rolls back.
    Over,
    /// Its stage is not measured now, or no usable class has the check for this stage.
    ForNow,
}

/// A check that applies to its run now.
pub(super) struct Subject<'a> {
    pub placement: ObjectKey,
    pub class: &'a Class,
    pub check: &'a Check,
    pub stage: &'a StageStatus,
    pub available: Timestamp,
    /// The index that the run rolls out.
    index: Option<u64>,
}

/// The run whose plan asks for this object. A run has one such object per stage and check, so others cause no query.
pub(super) fn run_for(world: &World, object: &MetricCheck) -> Option<Arc<UpdateRun>> {
    let (run, spec) = (world.runs.get(&run_of(object))?, &object.spec);
    let is_its_own = run.metadata.uid.as_ref() == Some(&spec.run_uid)
        && object.name_any() == check_name(&run, &spec.stage_name, &spec.check_name);
    is_its_own.then_some(run)
}

/// The class of a run's placement, if the placement may use it.
pub(super) fn class_for(world: &World, run: &UpdateRun) -> Option<Arc<Class>> {
    let key = placement_of_run(run);
    let placement = world.placements.get(&key)?;
    let class = world.classes.get(class_of(&*placement)?).ok()?;
    class.admits(&key).is_ok().then_some(class)
}

impl<'a> Subject<'a> {
    pub fn find(
        world: &World,
        object: &MetricCheck,
        run: &'a UpdateRun,
        class: Option<&'a Class>,
    ) -> Result<Self, Idle> {
        let (stage, available) = measured_stage(run, &object.spec.stage_name)?;
        let class = class.ok_or(Idle::ForNow)?;
        let mut checks = class.checks().iter();
        let check = checks.find(|check| check.name() == object.spec.check_name);
        let check = check.filter(|check| check.applies_to(&stage.stage_name));
        let check = check.ok_or(Idle::ForNow)?;
        let placement = placement_of_run(run);
        if is_rollback(run, &world.bindings_of(&placement)) {
            return Err(Idle::ForNow);
        }
        Ok(Self {
            placement,
            class,
            check,
            stage,
            available,
            index: runs::index_used(run),
        })
    }

    /// The bindings of the stage's clusters that have the run's version, and that the placement still selects.
    pub fn bindings(&self, world: &World) -> Vec<Arc<Binding>> {
        let all = world.bindings_of(&self.placement);
        // A cluster that has left and joined again has a new binding, with another version.
        let by_cluster: HashMap<&str, &Arc<Binding>> = selected(&all)
            .map(|binding| (binding.spec.target_cluster.as_str(), binding))
            .collect();
        let with_version = |cluster: &ClusterStatus| {
            let binding = *by_cluster.get(&*cluster.cluster_name)?;
            let name = &binding.spec.resource_snapshot_name;
            let has_it = master_snapshot_index(&self.placement.name, name) == self.index
                && OverrideSnapshots::from(&binding.spec) == cluster.into();
            has_it.then(|| Arc::clone(binding))
        };
        let clusters = self.stage.clusters.iter();
        clusters
            .filter(|cluster| runs::is(&cluster.conditions, RunCondition::Succeeded))
            .filter_map(with_version)
            .collect()
    }

    /// Why the metrics of a cluster may be those of another version. `is_inherited`: an earlier leader has updated it.
    pub fn doubt(&self, world: &World, binding: &Binding, is_inherited: bool) -> Option<String> {
        if kept_record(binding).is_some() {
            return Some(format!(
                "it runs a version that this hub does not know; to compare the versions and choose one: windlass \
                 recover {}",
                self.placement
            ));
        }
        let cluster = world.cluster(&binding.spec.target_cluster)?;
        (is_inherited && is_push(&cluster) && !world.confirmed.has(binding)).then(|| {
            "it has not answered since this hub started, so its version is unknown; bring it back, or skip the check \
             with windlass run skip RUN CHECK"
                .to_owned()
        })
    }

    /// Whether all clusters have told this process which version they run. An agent only reports changes, so its
    /// silence proves nothing.
    pub fn is_confirmed(&self, world: &World) -> bool {
        self.bindings(world).iter().all(|binding| {
            let cluster = world.cluster(&binding.spec.target_cluster);
            cluster.is_none_or(|cluster| is_push(&cluster) && world.confirmed.has(binding))
        })
    }
}

/// A stage whose checks apply now, and when it became available.
fn measured_stage<'a>(
    run: &'a UpdateRun,
    name: &str,
) -> Result<(&'a StageStatus, Timestamp), Idle> {
    let status = run.status.as_ref().ok_or(Idle::ForNow)?;
    let has_ended = runs::find(&status.conditions, RunCondition::Succeeded).is_some();
    if has_ended || status.rollback_status.is_some() || run.metadata.deletion_timestamp.is_some() {
        return Err(Idle::Over);
    }
    let is_it = |stage: &&StageStatus| stage.stage_name == name;
    let stage = status.stages_status.iter().flatten().find(is_it);
    let available = stage.and_then(available_since).ok_or(Idle::ForNow)?;
    let stage = measured_stages(status).into_iter().find(is_it);
    // The stage is measured again if the run finds that it has not written the next stage's first binding.
    Ok((stage.ok_or(Idle::ForNow)?, available))
}

//! Finds what a metric check measures. Tenants may be able to create such objects, so only the names in one count.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::{BindingState, Progress};
use windlass_api::class::{CheckPhase, class_of};
use windlass_api::conditions::{RunCondition, Stage};
use windlass_api::health::unhealthy_state;
use windlass_api::names::master_snapshot_index;
use windlass_api::run::{ClusterStatus, StageStatus};
use windlass_api::scoped::{Binding, MetricCheck, UpdateRun};
use windlass_cluster::clock;
use windlass_gates::Class;
use windlass_gates::check::{Check, STUCK_AFTER, StageCoverage};
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::mismatch::pause_of;
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::gates::metric_check_name;
use windlass_plan::planner::runs::measured::{CopyHealth, MeasuredPlacement, MeasuredStages};
use windlass_plan::record::FAILED_OVER;
use windlass_plan::removal::selected;
use windlass_rollout::run::{available_since, measured_stages};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs;

use crate::caches::classes::run_of;
use crate::members::Members;
use crate::world::World;

/// A dry run ends after this many measurements if its stage has ended.
const DRY_MEASUREMENTS: usize = 60;

/// Why a check is not measured.
pub(super) enum NotMeasuredReason {
    /// Its run has ended, or rolls back.
    Over,
    /// Its stage is not measured now, or no usable class has the check for this stage.
    ForNow,
}

/// A check that applies to its run now.
pub(super) struct CheckTarget<'a> {
    pub placement: ObjectKey,
    pub class: &'a Class,
    pub check: &'a Check,
    pub stage: &'a StageStatus,
    pub coverage: StageCoverage,
    /// The bindings of the stage's clusters that can be measured, and when each became available.
    clusters: Vec<(Arc<Binding>, Timestamp)>,
}

/// The run whose plan asks for this object. A run has one such object per stage and check, so others cause no query.
pub(super) fn run_for(world: &World, object: &MetricCheck) -> Option<Arc<UpdateRun>> {
    let (run, spec) = (world.runs.get(&run_of(object))?, &object.spec);
    let name = metric_check_name(&run, &spec.stage_name, &spec.check_name, spec.dry_run);
    let is_its_own = run.metadata.uid.as_ref() == Some(&spec.run_uid) && object.name_any() == name;
    is_its_own.then_some(run)
}

/// The class of a run's placement, if the placement may use it.
pub(super) fn class_for(world: &World, run: &UpdateRun) -> Option<Arc<Class>> {
    let key = placement_of_run(run);
    let placement = world.placements.get(&key)?;
    let class = world.classes.get(class_of(&*placement)?).ok()?;
    class.admits(&key).is_ok().then_some(class)
}

impl<'a> CheckTarget<'a> {
    pub(super) fn find(
        world: &World,
        members: &Members,
        object: &MetricCheck,
        run: &'a UpdateRun,
        class: Option<&'a Class>,
    ) -> Result<Self, NotMeasuredReason> {
        let stage = measured_stage(run, object)?;
        let class = class.ok_or(NotMeasuredReason::ForNow)?;
        let mut checks = class.checks().iter();
        let check = checks.find(|it| {
            it.name() == object.spec.check_name && it.is_dry_run() == object.spec.dry_run
        });
        let check = check.ok_or(NotMeasuredReason::ForNow)?;
        let placement = placement_of_run(run);
        let bindings = world.bindings_of(&placement);
        let updated = UpdatedClusters::of(world, run, &bindings);
        let mut clusters = Vec::from_iter(
            updated
                .finished_in_stage(stage)
                .map(|(_, it, since)| (Arc::clone(it), since)),
        );
        // Maintenance must not fail a version. Only a stage that has ended still has finished clusters that are paused.
        let app = world.placements.get(&placement).unwrap_or_default();
        let is_paused = |it: &(Arc<Binding>, Timestamp)| {
            let cluster = world.cluster(&it.0.spec.target_cluster);
            cluster.is_some_and(|it| pause_of(&app, &it).is_some())
        };
        if !clusters.iter().all(is_paused) {
            clusters.retain(|it| !is_paused(it));
        }
        if clusters.is_empty() && check.is_dry_run() {
            return Err(NotMeasuredReason::Over);
        }
        if !check_applies_to_stage(world, members, run, check, stage) {
            return Err(NotMeasuredReason::ForNow);
        }
        let early = || updated.first_change_time(stage).map(StageCoverage::Early);
        let coverage = available_since(stage)
            .map(StageCoverage::Complete)
            .or_else(early);
        Ok(Self {
            placement,
            class,
            check,
            stage,
            coverage: coverage.ok_or(NotMeasuredReason::ForNow)?,
            clusters,
        })
    }

    /// The bindings to measure. While the stage goes on, the metrics of its last clusters still show the old version.
    pub(crate) fn bindings_to_measure(&self, now: Timestamp) -> impl Iterator<Item = &Binding> {
        // The times in a status are rounded down.
        let delay = self.check.initial_delay();
        let delay = delay + delay.min(SignedDuration::from_secs(1));
        let is_due = move |since: Timestamp| match self.coverage {
            StageCoverage::Early(first) => since <= first || since.duration_until(now) >= delay,
            StageCoverage::Complete(_) => true,
        };
        self.clusters
            .iter()
            .filter(move |(_, since)| is_due(*since))
            .map(|(binding, _)| &**binding)
    }

    /// The labels of the placement, and of the Addons that use it.
    pub(crate) fn placement_labels(&self, world: &World) -> BTreeMap<String, String> {
        let mut labels = BTreeMap::new();
        if self.placement.namespace.is_empty() {
            let addons = world.addons.of_placement(&self.placement.name);
            labels.extend(addons.iter().flat_map(|addon| addon.labels().clone()));
        }
        let placement = world.placements.get(&self.placement);
        labels.extend(placement.iter().flat_map(|it| it.labels().clone()));
        labels
    }

    /// Why the metrics of a cluster may be those of another version.
    pub(crate) fn version_uncertainty(
        &self,
        world: &World,
        binding: &Binding,
        leads_since: Timestamp,
    ) -> Option<String> {
        if kept_record(binding).is_some() {
            return Some(format!(
                "it runs a version that this hub does not know; to compare the versions and choose one: windlass \
                 recover {}",
                self.placement
            ));
        }
        let running = binding
            .status
            .as_ref()
            .and_then(|it| it.observed_resource_snapshot_name.as_ref());
        if running.is_none() && !binding.state().progress.has_passed(Stage::Applied) {
            return Some("it has not reported that it runs the version".to_owned());
        }
        (self.confirmation(world, binding, leads_since) == VersionConfirmation::Awaited).then(|| {
            "it has not answered since this hub started, so its version is unknown; bring it back, or skip the check \
             with windlass run skip RUN CHECK"
                .to_owned()
        })
    }

    /// Whether all clusters have told this process which version they run.
    pub(crate) fn are_versions_confirmed(&self, world: &World, leads_since: Timestamp) -> bool {
        self.clusters.iter().all(|(binding, _)| {
            self.confirmation(world, binding, leads_since) == VersionConfirmation::Settled
        })
    }

    /// A report from before this leader may come from a backup, even if the run is new.
    fn confirmation(
        &self,
        world: &World,
        binding: &Binding,
        leads_since: Timestamp,
    ) -> VersionConfirmation {
        let name = &binding.spec.target_cluster;
        let state = binding.state();
        let is_inherited = self.coverage.since() < leads_since
            || state.progress.has_passed(Stage::Applied)
                && state.since.is_some_and(|it| it < leads_since);
        match world.cluster(name).filter(|_| is_inherited) {
            Some(cluster) if !cluster.is_push() => match world.pull.last_heartbeat(name).at() {
                Some(_) => VersionConfirmation::Unobtainable,
                None => VersionConfirmation::Awaited,
            },
            Some(_) if !world.confirmed.is_confirmed(binding) => VersionConfirmation::Awaited,
            _ => VersionConfirmation::Settled,
        }
    }
}

/// Whether the Pods that serve may be those of an earlier version, as while a restored cluster is repaired.
pub(super) fn may_serve_earlier_version(binding: &Binding) -> bool {
    let state = binding.state();
    // A run doesn't wait for a cluster that has failed over.
    !FAILED_OVER.is_set(binding)
        && (state.progress == Progress::Applied || state.is_blocked_by_pre_hook())
}

/// Whether a cluster has told this process which version it runs.
#[derive(PartialEq, Eq)]
enum VersionConfirmation {
    /// It has, or it has left the fleet.
    Settled,
    Awaited,
    /// Its agent is alive, but only reports changes.
    Unobtainable,
}

/// The clusters that have a run's version, that the placement still selects, and whose work no other has taken over.
struct UpdatedClusters<'a> {
    run: &'a UpdateRun,
    by_cluster: HashMap<&'a str, &'a Arc<Binding>>,
}

impl<'a> UpdatedClusters<'a> {
    fn of(world: &World, run: &'a UpdateRun, bindings: &'a [Arc<Binding>]) -> Self {
        let is_lost = |binding: &Binding| {
            let cluster = || world.cluster(&binding.spec.target_cluster);
            FAILED_OVER.is_set(binding) && cluster().is_none_or(|it| unhealthy_state(&it).is_some())
        };
        // The version keeps running after somebody has deleted its binding. The successor replaces that in the map.
        let deleted = bindings.iter().filter(|it| {
            let cluster = || world.cluster(&it.spec.target_cluster);
            it.metadata.deletion_timestamp.is_some()
                && it.spec.state == BindingState::Bound
                && cluster().is_some_and(|it| it.metadata.deletion_timestamp.is_none())
        });
        // A cluster that has left and joined again has a new binding, with another version.
        let serving = deleted.chain(selected(bindings)).filter(|it| !is_lost(it));
        Self {
            run,
            by_cluster: serving.map(|it| (&*it.spec.target_cluster, it)).collect(),
        }
    }

    /// Those that the run has finished in a stage, each with its binding and the time.
    fn finished_in_stage(
        &self,
        stage: &'a StageStatus,
    ) -> impl Iterator<Item = (&'a ClusterStatus, &'a Arc<Binding>, Timestamp)> {
        let index = runs::index_used(self.run);
        let done = stage
            .clusters
            .iter()
            .filter(|it| runs::is(&it.conditions, RunCondition::Succeeded));
        done.filter_map(move |cluster| {
            let binding = *self.by_cluster.get(&*cluster.cluster_name)?;
            let name = &binding.spec.resource_snapshot_name;
            let has_it = master_snapshot_index(&self.run.spec.placement_name, name) == index
                && OverrideSnapshots::from(&binding.spec) == cluster.into();
            let done = runs::find(&cluster.conditions, RunCondition::Succeeded)?;
            has_it.then_some((cluster, binding, done.last_transition_time.0))
        })
    }

    fn first_change_time(&self, stage: &'a StageStatus) -> Option<Timestamp> {
        let changed = self
            .finished_in_stage(stage)
            .filter(|(cluster, ..)| runs::is_changed_by_run(cluster));
        changed.map(|(.., since)| since).min()
    }
}

/// Whether a check measures a stage, by the planner's rule.
fn check_applies_to_stage(
    world: &World,
    members: &Members,
    run: &UpdateRun,
    check: &Check,
    stage: &StageStatus,
) -> bool {
    let key = placement_of_run(run);
    let (Some(placement), Some(status)) = (world.placements.get(&key), &run.status) else {
        return false;
    };
    let placed = MeasuredPlacement {
        placement: &placement,
        bindings: &world.bindings_of(&key),
        checks: &world.classes.checks_of(run),
        health: &|name| {
            let member = world.cluster(name);
            let is_unreachable = member
                .as_ref()
                .is_some_and(|it| members.is_cluster_unreachable(it));
            CopyHealth::of(member.as_deref(), is_unreachable)
        },
        // Only the planner can compare contents. This answer admits every substitute stage that it may have asked for.
        is_unchanged: &|_| true,
    };
    let mut all = status.stages_status.iter().flatten();
    let at = all.position(|it| it.stage_name == stage.stage_name);
    at.is_some_and(|at| MeasuredStages::of(&placed, run, status).is_measured_by(check, at))
}

/// The stage of a check, if it is measured now.
fn measured_stage<'a>(
    run: &'a UpdateRun,
    object: &MetricCheck,
) -> Result<&'a StageStatus, NotMeasuredReason> {
    let status = run.status.as_ref().ok_or(NotMeasuredReason::ForNow)?;
    let is_it = |stage: &&StageStatus| stage.stage_name == object.spec.stage_name;
    if status.rollback_status.is_some() || run.metadata.deletion_timestamp.is_some() {
        return Err(NotMeasuredReason::Over);
    }
    if let Some(stage) = measured_stages(status).into_iter().find(is_it) {
        return Ok(stage);
    }
    let stage = status.stages_status.iter().flatten().find(is_it);
    let ended = stage.filter(|it| runs::is(&it.conditions, RunCondition::Succeeded));
    match ended {
        Some(stage) if object.spec.dry_run => lacks_result(object)
            .then_some(stage)
            .ok_or(NotMeasuredReason::Over),
        _ if runs::find(&status.conditions, RunCondition::Succeeded).is_some() => {
            Err(NotMeasuredReason::Over)
        }
        // The stage is measured again if the run finds that it has not written the next stage's first binding.
        _ => Err(NotMeasuredReason::ForNow),
    }
}

/// Whether a dry run has neither passed nor failed on the whole stage, and may still do so.
fn lacks_result(object: &MetricCheck) -> bool {
    object.status.as_ref().is_none_or(|status| {
        let since = status.inconclusive_since.as_ref();
        status.phase == CheckPhase::Measuring
            && status.measurements.len() < DRY_MEASUREMENTS
            && since.is_none_or(|since| since.0.duration_until(clock::now()) < STUCK_AFTER)
    })
}

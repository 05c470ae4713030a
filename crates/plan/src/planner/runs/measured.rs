//! Which stages of a run a check measures: those that it names. If one of them changes no cluster that is still there,
//! it also measures the first stage that does. That covers a stage that is empty, unchanged or failed over, and one
//! that has ended without a verdict while its clusters were away.
//!
//! The planner and the actor that measures both ask [`MeasuredStages::is_measured_by`]. If they disagreed, a run would
//! wait forever.

use std::collections::HashMap;
use std::sync::Arc;

use windlass_api::conditions::{RunCondition, Status};
use windlass_api::names::master_snapshot;
use windlass_api::run::{ClusterStatus, StageStatus, UpdateRunStatus};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun};
use windlass_gates::check::Check;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{find, index_used, is, is_changed_by_run};

use crate::planner::gates::automatic::is_catch_up;
use crate::planner::gates::runs::{has_verdict, metric_check_name};
use crate::planner::scheduled_copies;
pub use crate::planner::scheduled_copies::CopyHealth;
use crate::record::{BindingRecord, FAILED_OVER};
use crate::removal::selected;

/// What decides which stages of a run are measured, besides the run.
pub struct MeasuredPlacement<'a, 'f> {
    pub placement: &'a Placement,
    pub bindings: &'a [Arc<Binding>],
    /// They may include those of other runs.
    pub checks: &'a [Arc<MetricCheck>],
    pub health: &'f dyn Fn(&str) -> CopyHealth,
    /// Whether a cluster that the run has not started has the run's content already.
    pub is_unchanged: &'f dyn Fn(&str) -> bool,
}

impl MeasuredPlacement<'_, '_> {
    /// Whether a copy has failed over, and its cluster is still away.
    fn is_failed_over_and_down(&self, binding: &Binding) -> bool {
        FAILED_OVER.get(binding).is_some() && {
            let health = (self.health)(&binding.spec.target_cluster);
            matches!(health, CopyHealth::Unhealthy | CopyHealth::Missing)
                || scheduled_copies::is_down_with_replicas_moved(
                    &BindingRecord::of(binding),
                    || health,
                )
        }
    }
}

/// What a run does to the clusters of a stage that can be measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StageEffect {
    /// The stage has no such cluster.
    Gone,
    Unchanged,
    WillChange,
    /// A cluster's binding has the run's version, so the checks get something to measure.
    Changed,
}

/// The stages of a run, in order.
pub struct MeasuredStages<'a> {
    run: &'a UpdateRun,
    checks: &'a [Arc<MetricCheck>],
    pub(super) all: Vec<(&'a StageStatus, StageEffect)>,
    /// The version has passed its checks before.
    is_catch_up: bool,
}

impl<'a> MeasuredStages<'a> {
    #[must_use]
    pub fn of(
        placed: &MeasuredPlacement<'a, '_>,
        run: &'a UpdateRun,
        status: &'a UpdateRunStatus,
    ) -> Self {
        let replaced = scheduled_copies::replacements_by_cluster(
            placed.placement,
            placed.bindings,
            placed.health,
        );
        let serving: HashMap<&str, _> = selected(placed.bindings)
            .filter(|it| {
                !placed.is_failed_over_and_down(it)
                    && !replaced.contains_key(&*it.spec.target_cluster)
            })
            .map(|it| (&*it.spec.target_cluster, &it.spec))
            .collect();
        let snapshot = index_used(run).map(|it| master_snapshot(&run.spec.placement_name, it));
        let effect = |entry: &ClusterStatus| {
            let (name, list) = (&*entry.cluster_name, &entry.conditions);
            let has_failed = find(list, RunCondition::Succeeded)
                .is_some_and(|it| it.status == Status::False.as_str());
            let has_version = serving.get(name).is_some_and(|spec| {
                Some(&spec.resource_snapshot_name) == snapshot.as_ref()
                    && OverrideSnapshots::from(*spec) == entry.into()
            });
            // A cluster that was evicted after its update may have a new binding, with another version.
            let is_there =
                has_version || serving.contains_key(name) && !is(list, RunCondition::Succeeded);
            if !is_there || has_failed || is(list, RunCondition::Skipped) {
                StageEffect::Gone
            } else if is_changed_by_run(entry) && has_version {
                StageEffect::Changed
            } else if is_changed_by_run(entry) {
                StageEffect::WillChange
            } else if is(list, RunCondition::Started) || (placed.is_unchanged)(name) {
                StageEffect::Unchanged
            } else {
                StageEffect::WillChange
            }
        };
        let stages = status.stages_status.iter().flatten();
        let stages = stages.map(|it| {
            (
                it,
                it.clusters
                    .iter()
                    .map(effect)
                    .max()
                    .unwrap_or(StageEffect::Gone),
            )
        });
        Self {
            run,
            checks: placed.checks,
            all: stages.collect(),
            is_catch_up: is_catch_up(run),
        }
    }

    fn stages_with_changes(&self) -> impl Iterator<Item = (usize, &'a StageStatus)> {
        let all = self.all.iter().enumerate();
        all.filter_map(|(at, (stage, effect))| {
            (*effect >= StageEffect::WillChange).then_some((at, *stage))
        })
    }

    fn has_measured(&self, check: &Check, stage: &StageStatus) -> bool {
        find_metric_check(self.checks, self.run, &stage.stage_name, check).is_some_and(has_verdict)
    }

    /// Whether a check measures the stage at this position.
    #[must_use]
    pub fn is_measured_by(&self, check: &Check, at: usize) -> bool {
        // The run passes over a stage that is skipped.
        let found = self.all.get(at);
        let Some((stage, effect)) =
            found.filter(|(it, _)| !is(&it.conditions, RunCondition::Skipped))
        else {
            return false;
        };
        let counts = |stage: &StageStatus| {
            !is(&stage.conditions, RunCondition::Succeeded) || self.has_measured(check, stage)
        };
        let is_missing = |name: &String| {
            !self
                .stages_with_changes()
                .any(|(_, it)| it.stage_name == *name && counts(it))
        };
        // A version must not succeed unmeasured because the clusters that it was for have left.
        let is_deserted = || self.all.iter().all(|(_, it)| *it == StageEffect::Gone);
        let is_last_witness = || {
            !self.is_catch_up
                && self.stages_with_changes().next().is_none()
                && (stage.clusters.iter().any(is_changed_by_run)
                    || !stage.clusters.is_empty() && is_deserted())
                && !self.all.iter().any(|(it, _)| self.has_measured(check, it))
        };
        check.applies_to(&stage.stage_name)
            || is_last_witness()
            || *effect >= StageEffect::WillChange
                && !self.is_catch_up
                && check.stages().iter().any(is_missing)
                && !self
                    .stages_with_changes()
                    .any(|(other, it)| other < at && self.has_measured(check, it))
    }

    /// Whether another stage can show the version if the one at this position has lost its clusters.
    pub(super) fn has_substitute_stage(&self, check: &Check, at: usize) -> bool {
        self.is_catch_up
            || self
                .stages_with_changes()
                .any(|(other, it)| other > at || other < at && self.has_measured(check, it))
    }
}

/// The object that has the measurements of a check on a stage of a run.
pub(super) fn find_metric_check<'a>(
    all: &'a [Arc<MetricCheck>],
    run: &UpdateRun,
    stage: &str,
    check: &Check,
) -> Option<&'a MetricCheck> {
    let name = Some(metric_check_object_name(run, stage, check));
    let mut all = all.iter().map(|it| &**it);
    all.find(|it| it.metadata.name == name && run.metadata.uid.as_ref() == Some(&it.spec.run_uid))
}

pub(super) fn metric_check_object_name(run: &UpdateRun, stage: &str, check: &Check) -> String {
    metric_check_name(run, stage, check.name(), check.is_dry_run())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};
    use windlass_gates::Class;

    use super::*;

    /// A stage that has changed the cluster of the same name.
    fn stage(name: &str) -> Value {
        let done = json!([{"type": "Succeeded", "status": "True", "reason": "R", "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]);
        let cluster = json!({"clusterName": name, "previous": {}, "conditions": done});
        json!({"stageName": name, "clusters": [cluster], "conditions": done})
    }

    fn binding(name: &str) -> Arc<Binding> {
        let binding = json!({"metadata": {"name": name}, "spec": {"state": "Bound", "targetCluster": name,
            "resourceSnapshotName": "p-1-snapshot", "schedulingPolicySnapshotName": "p-0",
            "clusterDecision": {"clusterName": name, "selected": true, "reason": ""}}});
        Arc::new(from_value(binding).unwrap())
    }

    #[test]
    fn a_stage_is_a_substitute_only_until_an_earlier_one_shows_the_version() {
        let names = ["a", "b", "c"];
        let run = json!({"metadata": {"name": "r", "uid": "u"},
            "spec": {"placementName": "p", "stagedRolloutStrategyName": "s"},
            "status": {"resourceSnapshotIndexUsed": "1", "stagesStatus": names.map(stage)}});
        let run: UpdateRun = from_value(run).unwrap();
        let class = json!({"metadata": {"name": "c"}, "spec": {"checks": [{"name": "errors", "stages": ["a"],
            "prometheus": {"url": "http://p"}, "query": "up", "max": "1"}]}});
        let class = Class::new(Arc::new(from_value(class).unwrap())).unwrap();
        let placement = json!({"metadata": {"name": "p"}, "spec": {"resourceSelectors": []}});
        let placement: Placement = from_value(placement).unwrap();
        // Columns: the clusters that are left, the stage that has a verdict, and the stages that are measured.
        for (left, decided, expected) in [
            ("a b c", "a", "a"),
            ("a b c", "b", "ab"),
            ("b c", "a", "abc"),
            ("b c", "b", "ab"),
            ("c", "b", "ac"),
        ] {
            let object = json!({"metadata": {"name": metric_check_name(&run, decided, "errors", false)}, "spec": {"runName": "r",
                "runUID": "u", "stageName": decided, "checkName": "errors", "skippedBy": "alice"}});
            let placed = MeasuredPlacement {
                placement: &placement,
                bindings: &Vec::from_iter(left.split(' ').map(binding)),
                checks: &[Arc::new(from_value(object).unwrap())],
                health: &|_| CopyHealth::Healthy,
                is_unchanged: &|_| false,
            };
            let stages = MeasuredStages::of(&placed, &run, run.status.as_ref().unwrap());
            let measured =
                (0..names.len()).filter(|at| stages.is_measured_by(&class.checks()[0], *at));
            let measured: String = measured.map(|at| names[at]).collect();
            assert_eq!(measured, expected, "{left}, {decided}");
        }
    }
}

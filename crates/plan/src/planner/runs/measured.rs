//! Which stages of a run a check measures: those that it names. If one of them changes no cluster that is still there,
//! it also measures the first stage that does. That covers a stage that is empty, unchanged or failed over, and one
//! that has ended without a verdict while its clusters were away.

use std::collections::{HashMap, HashSet};

use windlass_api::conditions::{RunCondition, Status};
use windlass_api::names::master_snapshot;
use windlass_api::run::{ClusterStatus, StageStatus, UpdateRunStatus};
use windlass_api::scoped::UpdateRun;
use windlass_gates::check::Check;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{clusters, find, index_used, is, is_changed};

use crate::planner::context::Context;
use crate::planner::gates::auto_run_record::is_catch_up;

/// What a run does to the clusters of a stage that can be measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// The stage has no such cluster.
    Gone,
    Unchanged,
    WillChange,
    /// A cluster's binding has the run's version, so the checks get something to measure.
    Changed,
}

/// The stages of a run, in order.
pub(super) struct Stages<'a> {
    pub all: Vec<(&'a StageStatus, Effect)>,
    /// The version has passed its checks before.
    is_catch_up: bool,
}

impl<'a> Stages<'a> {
    pub fn of(context: &Context<'_>, run: &UpdateRun, status: &'a UpdateRunStatus) -> Self {
        let (unchanged, replaced) = (unchanged(context, run), context.replaced());
        let serving = context.selected().filter(|it| {
            let is_lost = it.record.failed_over.is_some() && !context.is_healthy(it.cluster);
            !is_lost && !replaced.contains_key(it.cluster) && !context.is_absent(it)
        });
        let serving: HashMap<&str, _> = serving.map(|it| (it.cluster, &it.binding.spec)).collect();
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
                Effect::Gone
            } else if is_changed(entry) && has_version {
                Effect::Changed
            } else if is_changed(entry) {
                Effect::WillChange
            } else if is(list, RunCondition::Started) || unchanged.contains(name) {
                Effect::Unchanged
            } else {
                Effect::WillChange
            }
        };
        let stages = status.stages_status.iter().flatten();
        let stages = stages.map(|it| {
            (
                it,
                it.clusters.iter().map(effect).max().unwrap_or(Effect::Gone),
            )
        });
        Self {
            all: stages.collect(),
            is_catch_up: is_catch_up(run),
        }
    }

    fn changing(&self) -> impl Iterator<Item = (usize, &'a StageStatus)> {
        let all = self.all.iter().enumerate();
        all.filter_map(|(at, (stage, effect))| {
            (*effect >= Effect::WillChange).then_some((at, *stage))
        })
    }

    /// Whether a check measures the stage at this position. `has_measured` says whether it has a verdict on a stage.
    pub fn applies(&self, check: &Check, at: usize, has_measured: &dyn Fn(&str) -> bool) -> bool {
        let Some((stage, effect)) = self.all.get(at) else {
            return false;
        };
        let counts = |stage: &StageStatus| {
            !is(&stage.conditions, RunCondition::Succeeded) || has_measured(&stage.stage_name)
        };
        let is_missing = |name: &String| {
            !self
                .changing()
                .any(|(_, it)| it.stage_name == *name && counts(it))
        };
        check.applies_to(&stage.stage_name)
            || *effect >= Effect::WillChange
                && !self.is_catch_up
                && check.stages().iter().any(is_missing)
                && !self
                    .changing()
                    .any(|(other, it)| other < at && has_measured(&it.stage_name))
    }

    /// Whether another stage can show the version if the one at this position has lost its clusters.
    pub fn has_stand_in(&self, at: usize, has_measured: &dyn Fn(&str) -> bool) -> bool {
        self.is_catch_up
            || self
                .changing()
                .any(|(other, it)| other > at || other < at && has_measured(&it.stage_name))
    }
}

/// The clusters whose bindings have the content that the run gives them.
fn unchanged<'a>(context: &Context<'a>, run: &UpdateRun) -> HashSet<&'a str> {
    let entries: HashMap<&str, _> = clusters(run).map(|it| (&*it.cluster_name, it)).collect();
    let found = context.stored.iter().filter(|stored| {
        let entry = entries.get(stored.cluster);
        entry.is_some_and(|it| context.is_unchanged_by(run, it, stored))
    });
    found.map(|it| it.cluster).collect()
}

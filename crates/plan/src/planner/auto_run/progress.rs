//! Which versions have started and succeeded, according to a placement's runs and bindings.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::conditions::RunCondition;
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{holder, is_initialized, is_over};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::conditions::time;
use windlass_status::defaults::EffectiveApply;
use windlass_status::runs::{self, clusters, has_succeeded, index_used};

use super::passed_stages;
use crate::owner::parent_of_named;
use crate::planner::context::PlanContext;
use crate::planner::gates::auto_run_record::{
    AutoRunIntent, AutoRunRecord, LastSuccessRecord, RecordedVersion, is_automatic, is_catch_up,
};
use crate::planner::gates::is_rollback;
use crate::planner::gates::runs::{end_condition, write_order};
use crate::planner::output::RunsPlan;
use crate::planner::rollback::is_users_rollback;
use crate::planner::runs::grace;
use crate::planner::stored::StoredBinding;
use crate::removal::{is_selected, selected};

/// How many automatic runs are kept after they have ended.
const KEPT: usize = 10;

/// The runs of a placement after the steps of a plan.
pub(super) struct AutoRunProgress<'a> {
    context: &'a PlanContext<'a>,
    /// The version that is on the hub now.
    latest: &'a RecordedVersion,
    /// In the order in which they ended. Those that have not come last.
    runs: Vec<Arc<UpdateRun>>,
}

impl<'a> AutoRunProgress<'a> {
    pub(super) fn of(context: &'a PlanContext<'a>, steps: &RunsPlan) -> Self {
        let observed = context.observed;
        let mut runs: Vec<_> = observed.runs.iter().map(|it| Arc::clone(&it.run)).collect();
        for step in &steps.steps {
            let run = runs
                .iter_mut()
                .find(|it| it.metadata.uid == step.run.metadata.uid);
            if let Some(run) = run.filter(|it| it.status.as_ref() != Some(&step.plan.status)) {
                Arc::make_mut(run).status = Some(step.plan.status.clone());
            }
        }
        let created = observed.placement.creation_timestamp().map(|time| time.0);
        for run in &observed.all_runs {
            // The runs of an earlier placement of the same name don't count.
            if run.metadata.deletion_timestamp.is_none()
                && grace(run) >= created
                && runs.iter().all(|it| it.metadata.uid != run.metadata.uid)
            {
                runs.push(Arc::clone(run));
            }
        }
        runs.stable_sort_by_key(|run| {
            let written = write_order(run);
            let end = ended_at(run).unwrap_or(Timestamp::MAX);
            (end, run.creation_timestamp().map(|time| time.0), written)
        });
        Self {
            context,
            latest: context.latest_version(),
            runs,
        }
    }

    /// The run that controls the placement, or is about to.
    pub(crate) fn active_run(&self) -> Option<&UpdateRun> {
        let open: Vec<&UpdateRun> = self.runs.iter().map(|run| &**run).collect();
        let is_coming = |run: &&UpdateRun| {
            !is_initialized(run) && !is_over(run) && run.spec.state == Some(RunState::Run)
        };
        open.iter()
            .copied()
            .find(is_coming)
            .or_else(|| holder(&open))
            .or_else(|| self.run_stopped_before_start())
    }

    /// The last automatic run, if a user has stopped it before its first cluster, and has not created a run since. No
    /// other run would take over from it.
    fn run_stopped_before_start(&self) -> Option<&UpdateRun> {
        let mut runs = self.runs.iter().map(|run| &**run);
        // A tool that replaces the placement drops the record.
        let last = match &self.context.auto_runs.run {
            Some(uid) => runs
                .clone()
                .find(|run| run.metadata.uid.as_ref() == Some(uid))?,
            None => runs
                .clone()
                .filter(|run| is_automatic(run))
                .max_by_key(|run| run.creation_timestamp())?,
        };
        let is_followed = runs
            .any(|run| !is_automatic(run) && run.creation_timestamp() >= last.creation_timestamp());
        (last.spec.state == Some(RunState::Stop) && !is_over(last) && !is_followed).then_some(last)
    }

    /// The record, with everything that has happened since it was written.
    pub(super) fn updated_record(&self) -> AutoRunRecord {
        let mut record = self.context.auto_runs.clone();
        self.record_successes(&mut record);
        let bindings = &self.context.observed.bindings;
        if let Some(success) = &mut record.success {
            // After a restore or a revert, the same version has another index.
            let version = success.version.as_mut();
            if let Some(version) = version.filter(|it| self.context.is_latest(it)) {
                version.clone_from(self.latest);
            }
            self.record_catch_ups(success);
            let is_rejected = |run: &UpdateRun| {
                let is_target = AutoRunIntent::of(run).is_some_and(|it| {
                    Some(&it.version.digest) == success.version.as_ref().map(|it| &it.digest)
                });
                is_rollback(run, bindings) && !is_target
            };
            if self.active_run().is_some_and(is_rejected) {
                success.version = None;
            }
        }
        // A withdrawn version has not failed, so it gets another run if it comes back.
        let mut own = self.runs.iter().filter(|it| it.metadata.uid == record.run);
        let withdrawn = own
            .find(|it| is_withdrawn(it))
            .and_then(|it| AutoRunIntent::of(it));
        let digest = withdrawn.map(|it| it.version.digest);
        if digest.is_some()
            && digest == record.started
            && digest.as_ref() != record.last_succeeded_version().map(|it| &it.digest)
        {
            record.started = None;
        }
        if record.started.as_ref() != Some(&self.latest.digest) {
            self.record_started_version(&mut record);
        }
        record
    }

    /// Records the runs that have succeeded since the last known one. If there has never been one, the version that
    /// all clusters share counts.
    fn record_successes(&self, record: &mut AutoRunRecord) {
        if self.last_successful_run().is_none() && *record == AutoRunRecord::default() {
            record.success = self
                .shared_version()
                .map(|it| self.success_without_run(None, it));
        }
        let all = self
            .runs
            .iter()
            .filter(|run| has_succeeded(run) && !is_catch_up(run));
        let all = Vec::from_iter(all);
        let known = record.success.as_ref().and_then(|it| it.run.as_ref());
        let last = all
            .iter()
            .position(|run| run.metadata.name.as_ref() == known);
        for run in all.into_iter().skip(last.map_or(0, |at| at + 1)) {
            let end = ended_at(run).unwrap_or(Timestamp::MIN);
            if record
                .success
                .as_ref()
                .is_some_and(|known| end < known.time.0)
            {
                continue;
            }
            self.record_success(run, end, record);
        }
    }

    fn record_success(&self, run: &UpdateRun, end: Timestamp, record: &mut AutoRunRecord) {
        let version = self.version_of(run);
        let last = record.success.as_ref();
        let keeps_preceding = last.is_some_and(LastSuccessRecord::has_run_nowhere);
        let (before, stages_before) = record
            .success
            .take()
            .map(|it| match it.untried.is_empty() {
                true => (it.version, it.stages),
                false => (it.version, Some(BTreeSet::new())),
            })
            .unwrap_or_default();
        let mut stages = passed_stages::of_run(self.context, run);
        for (known, passed) in [
            (&before, &stages_before),
            (&record.preceding, &record.preceding_stages),
        ] {
            if known
                .as_ref()
                .zip(version.as_ref())
                .is_some_and(|(known, it)| known.is_same_as(it))
            {
                stages.extend(passed.iter().flatten().cloned());
            }
        }
        let digest = |it: &Option<RecordedVersion>| it.as_ref().map(|it| it.digest.clone());
        if is_rollback(run, &self.context.observed.bindings) {
            (record.preceding, record.preceding_stages) = (None, None);
        } else if digest(&before) != digest(&version) && !keeps_preceding {
            (record.preceding, record.preceding_stages) = (before, stages_before);
        }
        // Clusters that this run has skipped get another catch-up run.
        record.catch_up = None;
        record.success = Some(LastSuccessRecord {
            run: run.metadata.name.clone(),
            time: time(end),
            untried: version
                .as_ref()
                .map(|it| self.untried_overrides(run, it))
                .unwrap_or_default(),
            version,
            stages: Some(stages),
            is_run_empty: !clusters(run)
                .any(|it| runs::is(&it.conditions, RunCondition::Succeeded)),
        });
    }

    /// The overrides of a version that were written after its run was created, and that no cluster of the run has.
    fn untried_overrides(&self, run: &UpdateRun, version: &RecordedVersion) -> BTreeSet<String> {
        let intended = AutoRunIntent::of(run).map(|it| it.version);
        let is_later = |key: &ObjectKey| match &intended {
            Some(it) => !it.is_same_as(version) && it.override_keys().all(|old| old != *key),
            None => {
                let snapshot = self.context.versions.override_snapshot(key);
                snapshot.and_then(|it| it.created()).map(|it| it.0)
                    > run.creation_timestamp().map(|it| it.0)
            }
        };
        let has_run = |key: &ObjectKey| {
            clusters(run).any(|entry| OverrideSnapshots::from(entry).keys().any(|it| it == *key))
        };
        let untried = version
            .override_keys()
            .filter(|key| is_later(key) && !has_run(key));
        untried
            .filter_map(|key| Some(parent_of_named(&key)?.to_string()))
            .collect()
    }

    /// Adds the stages through which catch-up runs have taken the last success.
    fn record_catch_ups(&self, success: &mut LastSuccessRecord) {
        let stored = &self.context.auto_runs;
        // Each run is read once, when it ends. All are read again if the record was lost.
        let is_unread = |run: &UpdateRun| {
            stored.success.is_none() || stored.catch_up.is_some() && stored.run == run.metadata.uid
        };
        let (Some(version), Some(stages)) = (&success.version, &mut success.stages) else {
            return;
        };
        for run in self
            .runs
            .iter()
            .filter(|run| is_catch_up(run) && has_succeeded(run) && is_unread(run))
        {
            if AutoRunIntent::of(run).is_some_and(|it| it.version.is_same_as(version)) {
                stages.extend(passed_stages::of_run(self.context, run));
            }
        }
    }

    /// Records the latest version if it needs no run: it has had one, or it runs already.
    fn record_started_version(&self, record: &mut AutoRunRecord) {
        let runs = || self.runs.iter().enumerate();
        let tried = runs().rfind(|(_, run)| self.is_for_latest(run) && !is_withdrawn(run));
        let is_undone = |at: usize| {
            runs().skip(at + 1).any(|(_, later)| {
                later.annotations().contains_key(keys::OVERRIDES_BEFORE)
                    || !is_automatic(later)
                        && index_used(later).is_some_and(|it| it < self.latest.index)
            })
        };
        let has_returned =
            || record.last_succeeded_version() == Some(self.latest) && !self.has_failed_content();
        if tried.is_some_and(|(at, run)| !has_succeeded(run) || is_undone(at)) {
            record.started = Some(self.latest.digest.clone());
        } else if self.active_run().is_none()
            && (has_returned()
                || self.is_latest_on_all_clusters() && self.can_count_as_success(record))
        {
            record.started = Some(self.latest.digest.clone());
            record.success =
                Some(self.success_without_run(record.success.take(), self.latest.clone()));
        }
    }

    /// Whether a cluster has other content than the latest, from a run that has not succeeded or no longer exists.
    fn has_failed_content(&self) -> bool {
        let good = self.runs.iter().filter(|run| has_succeeded(run));
        let good = Vec::from_iter(good.map(|run| &run.metadata.uid));
        let mut others = self
            .bindings_with_version()
            .filter(|it| !self.context.has_latest_content(it));
        others.any(|it| !good.contains(&&it.record.update_run))
    }

    /// Whether what the clusters run may count as a success. After a failed attempt it may be that attempt's version.
    fn can_count_as_success(&self, record: &AutoRunRecord) -> bool {
        let succeeded = record.last_succeeded_version().map(|it| &it.digest);
        let has_failed = |run: &Arc<UpdateRun>| {
            index_used(run) == Some(self.latest.index) && is_over(run) && !has_succeeded(run)
        };
        succeeded == Some(&self.latest.digest)
            || match &record.started {
                Some(started) => succeeded == Some(started),
                None if self.has_version_without_success() => false,
                None => {
                    self.bindings_with_version().count() == self.context.selected_bindings().count()
                        || !self.runs.iter().any(has_failed) && !self.is_partly_rolled_out()
                }
            }
    }

    /// Whether a cluster has its version from a run that is not known to have succeeded. It may have been deleted.
    fn has_version_without_success(&self) -> bool {
        // A run that has rolled itself back has left the version from before it.
        let good = self.runs.iter().filter(|run| {
            has_succeeded(run)
                || run
                    .status
                    .as_ref()
                    .is_some_and(|it| runs::is(&it.conditions, RunCondition::RolledBack))
        });
        let good = Vec::from_iter(good.map(|run| &run.metadata.uid));
        let mut origins = self.bindings_with_version().map(|it| &it.record.update_run);
        origins.any(|it| it.is_some() && !good.contains(&it))
    }

    /// Whether all clusters have the latest version, and nothing says how its run has ended. It is no success, but
    /// needs a run only when the clusters change.
    pub(crate) fn is_complete_without_record(&self) -> bool {
        let context = self.context;
        let mut staying = context.stored.iter().filter(|it| !it.is_deleting());
        context.auto_runs.started.is_none()
            && self.active_run().is_none()
            && staying.all(|it| is_selected(it.binding) && context.has_latest_content(it))
    }

    /// The success of a version that the clusters already run. It counts for no stage that the `known` one lacks.
    fn success_without_run(
        &self,
        known: Option<LastSuccessRecord>,
        version: RecordedVersion,
    ) -> LastSuccessRecord {
        let is_run_empty = known.as_ref().is_some_and(|it| it.is_run_empty);
        let known = known.map(|it| (it.run, it.version, it.stages, it.untried));
        let (run, before, mut stages, mut untried) = known.unwrap_or_default();
        if !before.as_ref().is_some_and(|it| it.is_same_as(&version)) {
            stages = stages.map(|it| &it & &passed_stages::in_use(self.context));
            let is_new = |key: &ObjectKey| {
                before
                    .as_ref()
                    .is_some_and(|it| it.override_keys().all(|old| old != *key))
            };
            let changed = version.override_keys().filter(is_new);
            untried.extend(changed.filter_map(|key| Some(parent_of_named(&key)?.to_string())));
        }
        LastSuccessRecord {
            run,
            time: time(self.context.observed.now),
            version: Some(version),
            stages,
            untried,
            is_run_empty,
        }
    }

    fn last_successful_run(&self) -> Option<&Arc<UpdateRun>> {
        let mut runs = self.runs.iter();
        runs.rfind(|run| has_succeeded(run) && !is_catch_up(run))
    }

    /// The selected bindings that have a version.
    pub(crate) fn bindings_with_version(&self) -> impl Iterator<Item = &StoredBinding<'a>> {
        self.context
            .selected_bindings()
            .filter(|it| it.version.is_some())
    }

    /// Whether a run has reached some clusters, while others have no version. The run may have been deleted since.
    fn is_partly_rolled_out(&self) -> bool {
        self.bindings_with_version()
            .any(|it| it.record.update_run.is_some())
            && self
                .context
                .selected_bindings()
                .any(|it| it.version.is_none())
    }

    fn is_latest_on_all_clusters(&self) -> bool {
        self.bindings_with_version().next().is_some()
            && self
                .bindings_with_version()
                .all(|it| self.context.has_latest_content(it))
    }

    /// The version of all clusters, unless a run that did not succeed has brought it.
    fn shared_version(&self) -> Option<RecordedVersion> {
        let observed = self.context.observed;
        let first = &self.bindings_with_version().next()?.binding.spec;
        let name = &first.resource_snapshot_name;
        let index = master_snapshot_index(&observed.key().name, name)?;
        let is_shared = !self.is_partly_rolled_out()
            && !self.has_version_without_success()
            && self
                .bindings_with_version()
                .all(|it| it.binding.spec.resource_snapshot_name == *name)
            && self.runs.iter().all(|run| index_used(run) != Some(index));
        let clusters = self
            .bindings_with_version()
            .map(|it| (it.cluster, (&it.binding.spec).into()));
        RecordedVersion::earlier(observed, index, first.apply_strategy.as_ref(), clusters)
            .filter(|_| is_shared)
    }

    fn version_of(&self, run: &UpdateRun) -> Option<RecordedVersion> {
        if self.is_for_latest(run) {
            return Some(self.latest.clone());
        }
        let index = index_used(run)?;
        let intended = AutoRunIntent::of(run).map(|intent| intent.version);
        intended.filter(|it| it.index == index).or_else(|| {
            let apply = run.status.as_ref()?.applied_strategy.as_ref();
            let clusters = clusters(run).map(|it| (&*it.cluster_name, it.into()));
            RecordedVersion::earlier(self.context.observed, index, apply, clusters)
        })
    }

    /// Whether a run has started to give its clusters what the latest version would give them.
    fn is_for_latest(&self, run: &UpdateRun) -> bool {
        let observed = self.context.observed;
        let applied = run
            .status
            .as_ref()
            .and_then(|it| it.applied_strategy.as_ref());
        let apply = observed.apply_strategy();
        if index_used(run) != Some(self.latest.index)
            || is_catch_up(run)
            || run.spec.state.unwrap_or_default() == RunState::Initialize
            || EffectiveApply::of(applied) != EffectiveApply::of(apply)
        {
            return false;
        }
        let specs = selected(&observed.bindings).map(|it| (&it.spec.target_cluster, &it.spec));
        let specs: HashMap<_, _> = specs.collect();
        clusters(run).all(|cluster| {
            let lists = specs
                .get(&cluster.cluster_name)
                .map(|it| observed.overrides.lists(it));
            lists.is_none_or(|lists| lists.as_snapshots() == OverrideSnapshots::from(cluster))
        })
    }

    /// What `windlass run retry` needs for the latest version: its automatic run if that has failed last, because
    /// `windlass run show` has its details, or else the placement.
    pub(crate) fn retry_target(&self) -> ObjectKey {
        let last = self.runs.iter().rfind(|run| is_over(run));
        let failed = last.filter(|run| {
            is_automatic(run)
                && !is_catch_up(run)
                && !has_succeeded(run)
                && index_used(run) == Some(self.latest.index)
                && self.is_for_latest(run)
        });
        failed.map_or_else(|| self.context.observed.key(), |run| ObjectKey::of(&**run))
    }

    /// Says that a user has taken the latest version off the clusters, if that is the last thing that has happened.
    pub(crate) fn rolled_back_message(&self) -> Option<String> {
        let mut runs = self.runs.iter();
        let last = runs.rfind(|run| is_over(run) && !is_catch_up(run))?;
        let bindings = &self.context.observed.bindings;
        if !has_succeeded(last) || !is_users_rollback(last, bindings) {
            return None;
        }
        let (name, index, latest) = (last.name_any(), index_used(last)?, self.latest.index);
        let (target, rejected) = match index == latest {
            true => (
                "earlier overrides".to_owned(),
                "The current overrides stay".to_owned(),
            ),
            false => (
                format!("version {index}"),
                format!("Version {latest} stays"),
            ),
        };
        Some(format!(
            "Update run {name} has rolled back to {target}. {rejected} off the clusters; place a fix or a revert. To \
             undo the rollback: windlass run retry {}",
            self.retry_target()
        ))
    }

    /// Why the last attempt has not left its version on the clusters. This is the first part of the run's message.
    pub(crate) fn last_attempt_message(&self) -> String {
        let last = self.runs.iter().rfind(|run| is_over(run));
        // The record names no run if a tool has replaced the placement.
        let recorded = self.context.auto_runs.run.as_ref();
        let exists = recorded.is_none_or(|uid| {
            self.runs
                .iter()
                .any(|it| it.metadata.uid.as_ref() == Some(uid))
        });
        let Some(run) = last.filter(|run| exists || !is_automatic(run)) else {
            return "the update run no longer exists".to_owned();
        };
        let name = run.name_any();
        match end_condition(run).filter(|_| !has_succeeded(run)) {
            Some(end) => end
                .message
                .split("; ")
                .next()
                .unwrap_or_default()
                .to_owned(),
            None => format!("update run {name} has rolled out another version"),
        }
    }

    /// The oldest automatic runs beyond the limit. The last success stays, because it keeps its override snapshots.
    pub(super) fn expired_runs(&self) -> Vec<Arc<UpdateRun>> {
        let success = self.last_successful_run().map(|run| &run.metadata.uid);
        let ended = self
            .runs
            .iter()
            .filter(|run| is_automatic(run) && is_over(run));
        let surplus = ended.clone().count().saturating_sub(KEPT);
        let others = ended.filter(|run| Some(&run.metadata.uid) != success);
        others.take(surplus).cloned().collect()
    }
}

fn is_withdrawn(run: &UpdateRun) -> bool {
    let aborted = run
        .status
        .as_ref()
        .and_then(|it| runs::find_custom_condition(it, condition_types::ABORTED));
    aborted.is_some_and(|it| it.reason == reasons::VERSION_WITHDRAWN)
}

fn ended_at(run: &UpdateRun) -> Option<Timestamp> {
    let end = end_condition(run).filter(|_| is_over(run))?;
    Some(end.last_transition_time.0)
}

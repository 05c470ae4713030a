//! What the hub's records prove about a version on a cluster.
//!
//! | question | records |
//! |---|---|
//! | was it available there? | the cluster's binding; the statuses of runs that have ended |
//! | has it succeeded in that cluster's stage? | the record of automatic runs; the statuses of runs that have succeeded |
//!
//! All compare content, so the effect of overrides counts, and the names of snapshots don't.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};

use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::registry::condition_types;
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::is_over;
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{clusters, find, find_custom_condition, has_succeeded, is};

use super::context::PlanContext;
use super::gates::auto_run_record::StageId;
use super::gates::is_rollback;
use super::stages::{StageSelectors, configured_stages};
use super::stored::StoredBinding;
use super::succeeded::LastSucceededVersion;
use super::version::ResolvedVersion;
use crate::overrides::pinned;
use crate::record::Labels;
use crate::replaced::named_since;

/// Reads each record when it is first needed. An ordinary update needs none.
pub(super) struct Evidence<'a> {
    context: &'a PlanContext<'a>,
    last: OnceCell<Option<LastSucceededVersion<'a>>>,
    preceding: OnceCell<Option<LastSucceededVersion<'a>>>,
    runs: OnceCell<Vec<EndedRun<'a>>>,
}

impl<'a> Evidence<'a> {
    pub(super) fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            last: OnceCell::new(),
            preceding: OnceCell::new(),
            runs: OnceCell::new(),
        }
    }

    pub(crate) fn last_success(&self) -> Option<&LastSucceededVersion<'a>> {
        self.last
            .get_or_init(|| LastSucceededVersion::of(self.context))
            .as_ref()
    }

    fn ended_runs(&self) -> &[EndedRun<'a>] {
        self.runs.get_or_init(|| {
            let context = self.context;
            let ended = context.observed.all_runs.iter().filter(|run| is_over(run));
            ended.map(|run| EndedRun::of(context, run)).collect()
        })
    }

    /// Whether this is the last version that succeeded, and has done so in the cluster's stage.
    pub(crate) fn is_last_success_in_stage(
        &self,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        self.last_success().is_some_and(|it| {
            it.has_passed_stage_of(stored)
                && it.version_for_cluster(&stored.binding.spec) == *version
        })
    }

    /// Whether a version was available on a cluster before, or has succeeded in its stage.
    pub(crate) fn proves_rollback(
        &self,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        let history = stored.earlier_content(&self.context.versions);
        let has_brought_it = |run: &EndedRun<'_>| {
            // A run knows only the cluster's name, which another cluster may have taken since.
            let since = self.context.member(stored.cluster).and_then(named_since);
            let entry = run.finished.get(stored.cluster).filter(|it| {
                find(&it.conditions, RunCondition::Succeeded).map(|it| it.last_transition_time.0)
                    >= since
            });
            let given = entry.and_then(|it| {
                self.context
                    .pinned_version_from_run(run.run, it, &run.labels)
            });
            given.is_some_and(|it| it.has_content_of(version))
        };
        version.content.is_some_and(|it| history.contains(it))
            || self.has_succeeded_in_stage(stored, version)
            || self.ended_runs().iter().any(has_brought_it)
    }

    pub(crate) fn has_succeeded_in_stage(
        &self,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        let context = self.context;
        let preceding = self
            .preceding
            .get_or_init(|| LastSucceededVersion::preceding(context));
        let mut recorded = self.last_success().into_iter().chain(preceding);
        recorded.any(|it| {
            it.has_passed_stage_of(stored) && self.has_recorded_content(it, stored, version)
        }) || self
            .ended_runs()
            .iter()
            .any(|it| it.has_passed(context, stored, version))
    }

    fn has_recorded_content(
        &self,
        success: &LastSucceededVersion<'_>,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        let spec = &stored.binding.spec;
        if self.context.is_latest(success.version) {
            return version.has_content_of(&self.context.versions.latest(spec));
        }
        // A new cluster may get a current override in place of the recorded one. That proves nothing.
        let is_recorded = |key| success.version.override_keys().any(|it| it == key);
        let given = success.version_for_cluster(spec);
        given.has_content_of(version) && given.overrides.keys().into_iter().all(is_recorded)
    }
}

/// Whether a run that has ended was a rollback without gates. Its success adds nothing to what was proven before.
pub(super) fn has_skipped_gates(run: &UpdateRun) -> bool {
    let mut status = run.status.iter();
    is_rollback(run, &[])
        && status.all(|it| find_custom_condition(it, condition_types::GATES_APPLY).is_none())
}

struct EndedRun<'a> {
    run: &'a UpdateRun,
    labels: BTreeMap<String, Labels>,
    /// The clusters on which its version has become available.
    finished: HashMap<&'a str, &'a ClusterStatus>,
    selectors: StageSelectors<'a>,
    /// For each stage whose gates it has passed, one cluster per distinct list of overrides.
    passed: BTreeMap<StageId, Vec<&'a ClusterStatus>>,
}

impl<'a> EndedRun<'a> {
    fn of(context: &'a PlanContext<'a>, run: &'a UpdateRun) -> Self {
        let finished = clusters(run).filter(|it| has_finished(context, it));
        let finished: HashMap<_, _> = finished.map(|it| (&*it.cluster_name, it)).collect();
        let mut passed = BTreeMap::<StageId, Vec<&ClusterStatus>>::new();
        let counts = has_succeeded(run) && !has_skipped_gates(run);
        for (config, stage) in configured_stages(run).filter(|_| counts) {
            let distinct = passed.entry(StageId::of(config)).or_default();
            for entry in &stage.clusters {
                let overrides = OverrideSnapshots::from(entry);
                if finished.contains_key(&*entry.cluster_name)
                    && distinct
                        .iter()
                        .all(|it| OverrideSnapshots::from(*it) != overrides)
                {
                    distinct.push(entry);
                }
            }
        }
        Self {
            run,
            labels: pinned::run_pinned_labels(run),
            finished,
            selectors: StageSelectors::for_run(context, run),
            passed,
        }
    }

    /// Whether it has taken a version through the stage of a cluster.
    fn has_passed(
        &self,
        context: &PlanContext<'_>,
        stored: &StoredBinding<'_>,
        version: &ResolvedVersion,
    ) -> bool {
        let peers = self
            .selectors
            .stage_of(stored)
            .and_then(|it| self.passed.get(it));
        peers.into_iter().flatten().any(|peer| {
            let mut entry = ClusterStatus::clone(peer);
            stored.cluster.clone_into(&mut entry.cluster_name);
            let given = context.version_from_run(self.run, &entry);
            given.is_some_and(|it| it.has_content_of(version))
        })
    }
}

/// Whether a cluster of a run has succeeded with the snapshots that have these names now. A placement or an override
/// that was created again uses the same names for other content.
pub(super) fn has_finished(context: &PlanContext<'_>, entry: &ClusterStatus) -> bool {
    let end = find(&entry.conditions, RunCondition::Succeeded).map(|it| it.last_transition_time.0);
    let overrides = OverrideSnapshots::from(entry).keys();
    let created = overrides.filter_map(|key| context.versions.override_snapshot(&key)?.created());
    let mut created = created.chain(context.observed.placement.creation_timestamp());
    is(&entry.conditions, RunCondition::Succeeded) && created.all(|it| Some(it.0) <= end)
}

//! The last version that succeeded, and the clusters that lack it.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::collections::StableSort;
use windlass_api::conditions::RunCondition;
use windlass_api::names;
use windlass_api::placement::ApplyStrategy;
use windlass_rollout::run::is_over;
use windlass_status::assignment::Assignment;
use windlass_status::defaults::EffectiveApply;
use windlass_status::runs::{has_succeeded, is};

use super::context::PlanContext;
use super::gates::auto_run_record::{
    AutoRunIntent, RecordedVersion, StageId, StageIds, is_catch_up,
};
use super::stages::{StageSelectors, configured_stages};
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::{Lists, Resolved};
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::parent_of_named;

/// The last version that succeeded.
pub(super) struct LastSucceededVersion<'a> {
    context: &'a PlanContext<'a>,
    pub version: &'a RecordedVersion,
    /// Name of its resource snapshot.
    pub snapshot: String,
    /// Its overrides in order; none if it is the latest version.
    overrides: Option<Vec<OverrideVersion>>,
    /// The labels of the clusters. The observed state's overrides lack them if no override applies at present.
    labels: Resolved,
    selectors: StageSelectors<'a>,
    stages: OnceCell<StageIds>,
    /// The overrides that no run has tried.
    untried: BTreeSet<String>,
}

impl<'a> LastSucceededVersion<'a> {
    /// None if no version has succeeded, or its snapshot is lost.
    pub(super) fn of(context: &'a PlanContext<'a>) -> Option<Self> {
        let success = context.auto_runs.success.as_ref()?;
        Some(Self {
            untried: success.untried.clone(),
            ..Self::from_record(context, success.version.as_ref()?, success.stages.as_ref())?
        })
    }

    /// The version that succeeded before the last one.
    pub(crate) fn preceding(context: &'a PlanContext<'a>) -> Option<Self> {
        let record = &context.auto_runs;
        Self::from_record(
            context,
            record.preceding.as_ref()?,
            record.preceding_stages.as_ref(),
        )
    }

    pub(crate) fn from_record(
        context: &'a PlanContext<'a>,
        version: &'a RecordedVersion,
        stages: Option<&StageIds>,
    ) -> Option<Self> {
        let observed = context.observed;
        let is_latest = version == context.latest_version();
        Some(Self {
            context,
            version,
            snapshot: version.snapshot(observed)?,
            labels: Resolved::default()
                .with_placement_and_clusters(observed.key(), observed.clusters.clone()),
            overrides: (!is_latest).then(|| earlier_overrides(context, version)),
            untried: BTreeSet::new(),
            selectors: StageSelectors::of_class(context),
            stages: stages.cloned().map(OnceCell::from).unwrap_or_default(),
        })
    }

    /// The stages in which it has succeeded. If the record doesn't name them, those count that run it or have run it.
    pub(super) fn stages(&self) -> &StageIds {
        self.stages.get_or_init(|| {
            let has_run_it = |stored: &&StoredBinding<'_>| {
                let content = self.version_for_cluster(&stored.binding.spec).content;
                stored.binding.spec.resource_snapshot_name == self.snapshot
                    || self.has_same_content(stored)
                    || content.is_some_and(|it| {
                        stored.earlier_content(&self.context.versions).contains(it)
                    })
            };
            let running = self.context.stored.iter().filter(has_run_it);
            running
                .filter_map(|it| self.selectors.stage_of(it).cloned())
                .collect()
        })
    }

    pub(crate) fn has_passed_stage_of(&self, stored: &StoredBinding<'_>) -> bool {
        let stage = self.selectors.stage_of(stored);
        let gets_untried = || {
            let keys = self.override_snapshots(&stored.binding.spec).keys();
            keys.iter()
                .filter_map(parent_of_named)
                .any(|it| self.untried.contains(&it.to_string()))
        };
        stage.is_some_and(|it| self.stages().contains(it))
            && (self.untried.is_empty() || !gets_untried())
    }

    /// Whether a catch-up run would be an ordinary update for a cluster: it runs other content, and this version has
    /// not passed its stage.
    pub(crate) fn is_update_for(&self, stored: &StoredBinding<'_>) -> bool {
        stored.has_copy() && !self.has_passed_stage_of(stored) && !self.has_same_content(stored)
    }

    /// Whether a cluster needs a run that takes this version through the gates of its stage. That lasts until the run
    /// succeeds. Otherwise each failure would be followed by a run for the remaining clusters.
    pub(crate) fn is_first_in_stage(&self, stored: &StoredBinding<'_>) -> bool {
        let (context, record) = (self.context, &stored.record);
        let is_on_trial = || {
            let mut runs = context.observed.all_runs.iter();
            context.auto_runs.catch_up.is_some()
                && record.update_run.is_some()
                && !runs.any(|run| stored.is_updated_by(run) && has_succeeded(run))
                && self.has_same_content(stored)
        };
        let waits = match stored.version {
            None => self.version_for_replacement(stored).is_none(),
            Some(_) => is_on_trial(),
        };
        waits && !self.has_passed_stage_of(stored)
    }

    /// The version for a cluster that fills a vacancy; none if it needs a run. A run also succeeds if the clusters of a
    /// stage leave before their turn, so the success alone proves nothing. The first of these applies:
    ///
    /// 1. This version, if it has passed the cluster's stage with these very overrides.
    /// 2. The one that served on the lost cluster, if it still exists and is not later than this one.
    /// 3. This version, if it has passed the stage, or the lost cluster had its index or a later one.
    pub(crate) fn version_for_replacement(
        &self,
        stored: &StoredBinding<'_>,
    ) -> Option<ResolvedVersion> {
        let (context, lost) = (self.context, stored.record.lost_snapshot.as_ref()?);
        let (versions, placement) = (&context.versions, context.observed.placement.name_any());
        let index = |snapshot: &str| names::master_snapshot_index(&placement, snapshot);
        let has_passed = self.has_passed_stage_of(stored);
        let record = stored.record.lost_version.as_ref();
        let record = record.filter(|_| !(has_passed && self.has_recorded_overrides()));
        let served = record.and_then(|it| versions.resolve_record(stored.cluster, it));
        let served = served.filter(|it| {
            it.content.is_some()
                && index(&it.snapshot) <= Some(self.version.index)
                && it
                    .overrides
                    .keys()
                    .iter()
                    .all(|key| versions.override_snapshot(key).is_some())
        });
        served.or_else(|| {
            (has_passed || index(lost) >= Some(self.version.index))
                .then(|| self.version_for_cluster(&stored.binding.spec))
        })
    }

    /// Whether [`earlier_overrides`] has replaced none of its overrides by the current ones.
    fn has_recorded_overrides(&self) -> bool {
        self.overrides.as_ref().is_none_or(|all| {
            BTreeSet::from_iter(all.iter().map(OverrideVersion::key))
                == BTreeSet::from_iter(self.version.override_keys())
        })
    }

    /// Its apply strategy, with the defaults filled in.
    pub(super) fn apply_strategy(&self) -> ApplyStrategy {
        EffectiveApply::of(self.version.apply.as_ref()).written()
    }

    /// The override snapshots for a cluster.
    pub(super) fn override_snapshots(&self, spec: &BindingSpec) -> Lists {
        match &self.overrides {
            None => self.context.observed.overrides.lists(spec),
            Some(earlier) => self
                .labels
                .snapshot_lists_for(earlier, &spec.target_cluster),
        }
    }

    /// The version for a cluster.
    pub(crate) fn version_for_cluster(&self, spec: &BindingSpec) -> ResolvedVersion {
        let lists = self.override_snapshots(spec);
        let assignment = Assignment::new(
            &self.snapshot,
            lists.as_snapshots(),
            self.version.apply.as_ref(),
        );
        let (context, cluster) = (self.context, &spec.target_cluster);
        context
            .versions
            .with_labels(cluster, assignment, &context.labels_and_values(cluster))
    }

    /// The clusters of a catch-up run: those that have other content, and the first ones of a stage. A cluster
    /// that is paused, or catches up with a run that has passed over it, needs none.
    pub(crate) fn bindings_needing_catch_up(&self) -> impl Iterator<Item = &'a StoredBinding<'a>> {
        let is_free = |it: &&StoredBinding<'_>| {
            it.record.paused_since.is_none() && !self.context.is_cluster_paused(it.cluster)
        };
        self.bindings_for_runs()
            .filter(is_free)
            .filter(|it| match it.found {
                Some(_) => it.found_index(self.context.observed) <= Some(self.version.index),
                None => {
                    self.is_outdated(it) && !self.has_same_content(it) || self.is_first_in_stage(it)
                }
            })
    }

    /// Those of [`Self::bindings_needing_catch_up`] that a run may take without a user's retry.
    pub(crate) fn bindings_for_next_catch_up(&self) -> impl Iterator<Item = &'a StoredBinding<'a>> {
        let failed = self.failed_stages();
        self.bindings_needing_catch_up().filter(move |it| {
            let is_elsewhere = || {
                self.selectors
                    .stage_of(it)
                    .is_none_or(|it| !failed.contains(it))
            };
            failed.is_empty()
                || self.has_passed_stage_of(it)
                || !self.stages().is_empty() && is_elsewhere()
        })
    }

    /// The stages that a catch-up run has failed to update to this version. That was the version's one run there.
    fn failed_stages(&self) -> StageIds {
        let runs = || self.context.observed.all_runs.iter();
        let successes = runs().filter(|run| has_succeeded(run) && !is_catch_up(run));
        let since = successes.filter_map(|run| run.creation_timestamp()).max();
        let failed = runs().filter(|run| {
            is_catch_up(run)
                && is_over(run)
                && !has_succeeded(run)
                && !run
                    .status
                    .iter()
                    .any(|it| is(&it.conditions, RunCondition::Superseded))
                && run.creation_timestamp() >= since
                && AutoRunIntent::of(run).is_some_and(|it| it.version.is_same_as(self.version))
        });
        let stages = failed
            .flat_map(|run| configured_stages(run))
            .filter(|(_, it)| !it.clusters.is_empty());
        let mut stages = StageIds::from_iter(stages.map(|(config, _)| StageId::of(config)));
        stages.retain(|stage| {
            let mut all = self.context.stored.iter();
            all.any(|it| self.selectors.stage_of(it) == Some(stage) && self.is_update_for(it))
        });
        stages
    }

    /// The clusters that have this content under the names of other snapshots. They need no run.
    pub(crate) fn bindings_needing_snapshot_swap(
        &self,
    ) -> impl Iterator<Item = &'a StoredBinding<'a>> {
        self.bindings_for_runs()
            .filter(|it| self.is_outdated(it) && self.has_same_content(it))
    }

    pub(crate) fn has_same_content(&self, stored: &StoredBinding<'_>) -> bool {
        let has = stored.version.as_ref();
        has.is_some_and(|it| it.has_content_of(&self.version_for_cluster(&stored.binding.spec)))
    }

    /// Runs skip a cluster that has failed over. It catches up during the failback.
    fn bindings_for_runs(&self) -> impl Iterator<Item = &'a StoredBinding<'a>> {
        let replaced = self.context.replacements_by_cluster();
        self.context.selected_bindings().filter(move |stored| {
            !replaced.contains_key(stored.cluster)
                && !self.context.is_down_with_replicas_moved(stored)
        })
    }

    /// Whether a cluster has another version. One that a later run has updated and left behind doesn't count, because
    /// it must not go back unless somebody asks for that.
    fn is_outdated(&self, stored: &StoredBinding<'_>) -> bool {
        let (name, spec) = (
            self.context.observed.placement.name_any(),
            &stored.binding.spec,
        );
        let Some(index) = names::master_snapshot_index(&name, &spec.resource_snapshot_name) else {
            return false;
        };
        if self.overrides.is_none() {
            return !self.context.is_up_to_date(stored);
        }
        index < self.version.index
            || index == self.version.index
                && stored.record.update_run.is_none()
                && Lists::of(spec) != self.override_snapshots(spec)
    }
}

/// The overrides of an earlier version. If no cluster used a snapshot, it may be gone, and the override's current one
/// applies. A tenant can edit the record, so it never decides about an administrator's overrides.
fn earlier_overrides(context: &PlanContext<'_>, version: &RecordedVersion) -> Vec<OverrideVersion> {
    let (current, namespace) = (
        context.observed.overrides.current_versions(),
        context.observed.key().namespace,
    );
    let is_recorded = |of: &str| namespace.is_empty() || namespace == of;
    let keys = version
        .override_keys()
        .filter(|key| is_recorded(&key.namespace));
    let recorded = keys.filter_map(|key| {
        let parent = parent_of_named(&key);
        let newer = || current.iter().find(|it| Some(it.parent()) == parent);
        context.observed.earlier_overrides.get(&key).or_else(newer)
    });
    let others = current
        .iter()
        .filter(|it| !is_recorded(&it.key().namespace));
    let mut all: Vec<OverrideVersion> = recorded.chain(others).cloned().collect();
    all.stable_sort_by_key(OverrideVersion::precedence);
    all
}

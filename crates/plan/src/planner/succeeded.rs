//! The last version that succeeded, and the clusters that lack it.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::collections::StableSort;
use windlass_api::names;
use windlass_api::placement::ApplyStrategy;
use windlass_render::Cluster;
use windlass_status::assignment::Assignment;
use windlass_status::defaults::EffectiveApply;

use super::context::PlanContext;
use super::evidence::Evidence;
use super::ledger::{Entry, StageId, Verdict, Version};
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::Lists;
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::parent_of_named;

/// The last version that succeeded.
pub(super) struct LastSucceededVersion<'a> {
    context: &'a PlanContext<'a>,
    entry: &'a Entry,
    pub version: &'a Version,
    /// Name of its resource snapshot.
    pub snapshot: String,
    /// Its overrides in order; none if it is the latest version.
    overrides: Option<Vec<OverrideVersion>>,
    evidence: Evidence<'a>,
}

impl<'a> LastSucceededVersion<'a> {
    /// None without runs, if no version has succeeded, or if its snapshot is lost.
    pub(super) fn of(context: &'a PlanContext<'a>) -> Option<Self> {
        let entry = context.ledger.last_success();
        let entry = entry.filter(|_| context.observed.uses_runs())?;
        let version = &entry.version;
        let is_latest = version == context.latest_version();
        Some(Self {
            context,
            entry,
            version,
            snapshot: context.observed.snapshot_of(version)?,
            overrides: (!is_latest).then(|| earlier_overrides(context, version)),
            evidence: Evidence::new(context),
        })
    }

    fn stage_of(&self, stored: &StoredBinding<'_>) -> Option<&StageId> {
        self.evidence.selectors().stage_of(stored)
    }

    /// Whether it has passed the stage of a cluster, or another version has that gives the cluster the same.
    pub(crate) fn has_passed_stage_of(&self, stored: &StoredBinding<'_>) -> bool {
        self.stage_of(stored).and_then(|it| self.entry.verdict(it)) == Some(Verdict::Passed)
            || self
                .evidence
                .has_passed(stored, &self.version_for_cluster(&stored.binding.spec))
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
            context.ledger.catch_up.is_some()
                && record.update_run.is_some()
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
                    .all(|key| context.observed.override_snapshot(key).is_some())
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
            Some(earlier) => {
                let name = &spec.target_cluster;
                let labels = &*self.context.labels_and_values(name);
                let applies =
                    |it: &&OverrideVersion| it.as_override().matches(Cluster { name, labels });
                Lists::from_versions(earlier.iter().filter(applies))
            }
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
        let mut all = self.context.stored.iter();
        let has_passed_any = !failed.is_empty() && all.any(|it| self.has_passed_stage_of(it));
        self.bindings_needing_catch_up().filter(move |it| {
            let is_elsewhere = || self.stage_of(it).is_none_or(|it| !failed.contains(it));
            failed.is_empty() || self.has_passed_stage_of(it) || has_passed_any && is_elsewhere()
        })
    }

    /// The stages that a catch-up run has failed to update to this version. That was the version's one run there.
    fn failed_stages(&self) -> BTreeSet<&StageId> {
        let all = self.entry.stages.iter().flatten();
        let failed = all.filter(|(_, it)| **it == Verdict::Failed);
        let has_update = |stage: &&StageId| {
            let mut all = self.context.stored.iter();
            all.any(|it| self.stage_of(it) == Some(stage) && self.is_update_for(it))
        };
        failed.map(|(stage, _)| stage).filter(has_update).collect()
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
/// applies. A tenant's ledger never decides about an administrator's overrides.
fn earlier_overrides(context: &PlanContext<'_>, version: &Version) -> Vec<OverrideVersion> {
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
        let newer = || {
            current
                .iter()
                .find(|it| Some(it.parent()) == parent)
                .cloned()
        };
        context.observed.override_snapshot(&key).or_else(newer)
    });
    let others = current
        .iter()
        .filter(|it| !is_recorded(&it.key().namespace));
    let mut all: Vec<OverrideVersion> = recorded.chain(others.cloned()).collect();
    all.stable_sort_by_key(OverrideVersion::precedence);
    all
}

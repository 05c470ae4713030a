//! The last version that succeeded, and the clusters that lack it.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::names;
use windlass_api::placement::ApplyStrategy;
use windlass_status::defaults::EffectiveApply;

use super::context::PlanContext;
use super::evidence::{Evidence, LoadedVersion};
use super::ledger::{Entry, StageId, Verdict, Version};
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::Lists;

/// The last version that succeeded.
pub(super) struct LastSucceededVersion<'a> {
    context: &'a PlanContext<'a>,
    entry: &'a Entry,
    pub version: &'a Version,
    /// Name of its resource snapshot.
    pub snapshot: String,
    loaded: LoadedVersion<'a>,
    evidence: Evidence<'a>,
}

impl<'a> LastSucceededVersion<'a> {
    /// None without runs, if no version has succeeded, or if its snapshot is lost.
    pub(super) fn of(context: &'a PlanContext<'a>) -> Option<Self> {
        let entry = context.ledger.last_success();
        let entry = entry.filter(|_| context.observed.uses_runs())?;
        let version = &entry.version;
        Some(Self {
            context,
            entry,
            version,
            snapshot: context.observed.snapshot_of(version)?,
            loaded: LoadedVersion::new(context, version),
            evidence: Evidence::new(context),
        })
    }

    fn stage_of(&self, stored: &StoredBinding<'_>) -> Option<&StageId> {
        self.evidence.selectors().stage_of(stored)
    }

    /// Whether it has passed the stage of a cluster, or gives the cluster content that has.
    pub(crate) fn has_passed_stage_of(&self, stored: &StoredBinding<'_>) -> bool {
        self.stage_of(stored).and_then(|it| self.entry.verdict(it)) == Some(Verdict::Passed)
            || self
                .evidence
                .has_passed(stored, &self.version_for_cluster(stored.cluster))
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
            None => {
                self.evidence.last_passed(stored).is_none()
                    && self
                        .evidence
                        .served_in_place(record, stored.cluster)
                        .is_none()
            }
            Some(_) => is_on_trial(),
        };
        waits && !self.has_passed_stage_of(stored)
    }

    /// Its apply strategy, with the defaults filled in.
    pub(super) fn apply_strategy(&self) -> ApplyStrategy {
        EffectiveApply::of(self.version.apply.as_ref()).written()
    }

    pub(crate) fn version_for_cluster(&self, cluster: &str) -> ResolvedVersion {
        self.loaded.for_cluster(&self.snapshot, cluster, None)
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

    /// This version, for a cluster that has its content under the names of other snapshots, as after a revert.
    pub(crate) fn version_with_same_content(
        &self,
        stored: &StoredBinding<'_>,
    ) -> Option<ResolvedVersion> {
        let has = stored
            .version
            .as_ref()
            .filter(|_| self.is_outdated(stored))?;
        Some(self.version_for_cluster(stored.cluster))
            .filter(|it| it.has_content_of(has) && it != has)
    }

    pub(crate) fn has_same_content(&self, stored: &StoredBinding<'_>) -> bool {
        let has = stored.version.as_ref();
        has.is_some_and(|it| it.has_content_of(&self.version_for_cluster(stored.cluster)))
    }

    /// Runs skip a cluster that has failed over. It catches up during the failback.
    pub(crate) fn bindings_for_runs(&self) -> impl Iterator<Item = &'a StoredBinding<'a>> {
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
        if self.version == self.context.latest_version() {
            return !self.context.is_up_to_date(stored);
        }
        index < self.version.index
            || index == self.version.index
                && stored.record.update_run.is_none()
                && Lists::of(spec) != self.version_for_cluster(stored.cluster).overrides
    }
}

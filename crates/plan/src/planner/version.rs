//! The one type for what a cluster gets. Bindings, update runs and records store versions in several forms, and the
//! planner reads each of them into a [`ResolvedVersion`].

use std::cell::RefCell;

use windlass_api::binding::BindingSpec;
use windlass_api::run::ClusterVersion;
use windlass_api::scoped::Binding;
use windlass_objects::Cluster;
use windlass_status::assignment::Assignment;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use super::bindings::Digests;
use super::observed_state::ObservedState;
use super::renumbered::{names_other_content, snapshot_with_recorded_content};
use crate::effect::Effect;
use crate::overrides::resolved::{Lists, effect_on_cluster};
use crate::record::{Labels, SnapshotHash};
use crate::snapshots::LatestSnapshot;

/// A version of a placement on one cluster. Equal versions also have the same names; see [`Self::has_content_of`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResolvedVersion {
    /// Name of the resource snapshot.
    pub snapshot: String,
    pub overrides: Lists,
    pub apply: EffectiveApply,
    /// The effect of the overrides and variants on the cluster; none without either.
    pub effect: Option<Effect>,
    /// Digest of the resources, the effect and the apply strategy; none if the snapshot is lost. Scaling divided
    /// replicas does not change it.
    pub content: Option<Digest>,
}

impl ResolvedVersion {
    pub(crate) fn assignment(&self) -> Assignment<'_> {
        let mut assignment = Assignment::new(&self.snapshot, self.overrides.as_snapshots(), None);
        assignment.apply = self.apply;
        assignment
    }

    /// Whether a cluster gets the same objects in the same way, whatever the snapshots are called.
    pub(crate) fn has_content_of(&self, other: &Self) -> bool {
        self.content.is_some() && self.content == other.content
    }

    /// As [`Self::has_content_of`], but a changed label that waits for its rollout makes no difference.
    pub(crate) fn matches_ignoring_labels(&self, other: &Self) -> bool {
        self.has_content_of(other) || self.assignment() == other.assignment()
    }

    /// The stored form. It omits the default apply strategy.
    pub(crate) fn to_record(&self) -> ClusterVersion {
        self.assignment().to_record(&Default::default())
    }
}

/// Builds the versions of a placement.
pub(crate) struct VersionResolver<'a> {
    observed: &'a ObservedState,
    latest: &'a LatestSnapshot,
    digests: RefCell<Digests>,
}

impl<'a> VersionResolver<'a> {
    pub(crate) fn new(observed: &'a ObservedState, latest: &'a LatestSnapshot) -> Self {
        Self {
            observed,
            latest,
            digests: RefCell::default(),
        }
    }

    /// The version that a binding asks for; none until its first rollout.
    pub(crate) fn resolve_binding(&self, binding: &Binding) -> Option<ResolvedVersion> {
        let assignment =
            Some(Assignment::of(&binding.spec)).filter(|it| !it.snapshot.is_empty())?;
        let mut version = self.with_effect(assignment, self.observed.overrides.effect_of(binding));
        if names_other_content(self.observed, binding) {
            version.content = None;
        }
        Some(version)
    }

    /// See [`snapshot_with_recorded_content`].
    pub(crate) fn renumbered_snapshot(&self, binding: &Binding) -> Option<String> {
        snapshot_with_recorded_content(self.observed, self.latest, binding)
    }

    /// What a binding records about the snapshot that it gets.
    pub(crate) fn snapshot_hash(&self, name: &str) -> Option<SnapshotHash> {
        let hash = match name == self.latest.name {
            true => self.latest.hash.as_str(),
            false => self.observed.groups.hash_of(name)?,
        };
        SnapshotHash::new(name, hash)
    }

    /// The inverse of [`ResolvedVersion::to_record`].
    pub(crate) fn resolve_record(
        &self,
        cluster: &str,
        record: &ClusterVersion,
    ) -> Option<ResolvedVersion> {
        Some(self.with_current_labels(
            cluster,
            Assignment::from_record(record, &Default::default())?,
        ))
    }

    /// The version that is on the hub now, for the cluster of a binding.
    pub(crate) fn latest(&self, spec: &BindingSpec) -> ResolvedVersion {
        self.with_current_settings(&self.latest.name, spec)
    }

    /// As [`Self::latest`], with the resources of another snapshot.
    pub(crate) fn with_current_settings(
        &self,
        snapshot: &str,
        spec: &BindingSpec,
    ) -> ResolvedVersion {
        let lists = self.observed.overrides.lists(spec);
        let assignment = Assignment::new(
            snapshot,
            lists.as_snapshots(),
            self.observed.apply_strategy(),
        );
        self.with_current_labels(&spec.target_cluster, assignment)
    }

    /// The version whose overrides see the current labels of a cluster.
    pub(crate) fn with_current_labels(
        &self,
        cluster: &str,
        assignment: Assignment<'_>,
    ) -> ResolvedVersion {
        self.with_labels(cluster, assignment, self.observed.overrides.labels(cluster))
    }

    pub(crate) fn with_labels(
        &self,
        cluster: &str,
        assignment: Assignment<'_>,
        labels: &Labels,
    ) -> ResolvedVersion {
        let overrides = &self.observed.overrides;
        let earlier = &self.observed.earlier_overrides;
        let found = assignment.overrides.keys().map(|key| {
            let known = overrides.version(key);
            known.or_else(|missing| earlier.get(&missing.key).cloned().ok_or(missing))
        });
        let found = Vec::from_iter(found);
        let tables = overrides.cluster_rules(assignment.snapshot);
        let is_plain = found.is_empty() && tables.is_empty();
        let effect = || {
            effect_on_cluster(
                &self.observed.key(),
                &found,
                tables,
                Cluster {
                    name: cluster,
                    labels,
                },
            )
        };
        self.with_effect(assignment, (!is_plain).then(effect).flatten())
    }

    fn with_effect(&self, assignment: Assignment<'_>, effect: Option<Effect>) -> ResolvedVersion {
        let mut digests = self.digests.borrow_mut();
        ResolvedVersion {
            snapshot: assignment.snapshot.to_owned(),
            overrides: assignment.overrides.into(),
            apply: assignment.apply,
            effect,
            content: digests.content_digest(assignment, effect, &self.observed.groups, self.latest),
        }
    }
}

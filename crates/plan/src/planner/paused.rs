//! The versions that a rolling update gives clusters while it is paused, or the latest one is rejected.
//!
//! | the cluster | gets |
//! |---|---|
//! | lacks the app | that of the others, so that a pause stops neither repairs nor new clusters |
//! | has a version, and a user has rolled back | the target of the rollback; if that is later than its own, only after `--to`, and when its gates open |
//! | has one, and the hub has gone back to a version that other clusters still run | that version |
//! | otherwise | nothing |

use std::collections::{BTreeSet, HashSet};

use windlass_api::ObjectKey;
use windlass_api::collections::StableSort;
use windlass_api::names::master_snapshot_index;
use windlass_render::Cluster;
use windlass_status::assignment::{Assignment, OverrideSnapshots};

use super::cluster::ClusterPlan;
use super::context::PlanContext;
use super::gates::hold::RolloutChange;
use super::inherited_version::inherited_version;
use super::ledger::key_of;
use super::observed_state::ObservedState;
use super::observed_state::decided::rollback_snapshot_name;
use super::rollback::snapshot_sort_key;
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::Lists;
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::{named_by, parent_of_named};

pub(super) struct PausedRollout<'a> {
    context: &'a PlanContext<'a>,
    target: Option<ResolvedRollbackTarget>,
    /// The cluster whose version new clusters get.
    model: Option<&'a StoredBinding<'a>>,
    /// Whether a cluster has the latest version.
    is_latest_running: bool,
}

/// The target of a rollback.
struct ResolvedRollbackTarget {
    snapshot: String,
    index: Option<u64>,
    restored: Vec<OverrideVersion>,
    /// The overrides that are restored or dropped.
    changed: HashSet<ObjectKey>,
    /// Clusters that have an earlier version keep it.
    only_back: bool,
}

/// The override snapshots of each version that a cluster has, or had before.
fn known_overrides(context: &PlanContext<'_>) -> BTreeSet<BTreeSet<ObjectKey>> {
    let recorded = context.ledger.versions.iter();
    let mut known = BTreeSet::from_iter(recorded.map(|it| it.version.override_keys().collect()));
    let versioned = context.stored.iter().filter(|it| it.version.is_some());
    known.extend(versioned.map(|it| BTreeSet::from_iter(named_by(&it.binding.spec))));
    for before in context
        .stored
        .iter()
        .filter_map(|it| it.record.last_available.as_ref())
    {
        known.insert(OverrideSnapshots::from(before).keys().collect());
    }
    known
}

impl ResolvedRollbackTarget {
    /// A tenant writes the target, and it passes the pause. So it never decides about an administrator's overrides, and
    /// only brings back what some cluster has or had.
    fn of(context: &PlanContext<'_>) -> Option<Self> {
        let (observed, target) = (context.observed, context.observed.rollback_target()?);
        let namespace = observed.key().namespace;
        let is_own = |key: &ObjectKey| namespace.is_empty() || key.namespace == namespace;
        let applies = |it: &OverrideVersion| {
            observed
                .overrides
                .current_versions()
                .iter()
                .any(|now| now.parent() == it.parent())
        };
        let known = known_overrides(context);
        let was_without = |parent: &ObjectKey| {
            let is_its = |key| parent_of_named(key).as_ref() == Some(parent);
            known.iter().any(|keys| !keys.iter().any(is_its))
        };
        let named = target
            .overrides
            .iter()
            .map(|text| key_of(text))
            .filter(|key| is_own(key) && known.iter().any(|keys| keys.contains(key)));
        let restored = named.filter_map(|key| context.observed.override_snapshot(&key));
        let restored = Vec::from_iter(restored.filter(applies));
        let dropped = target
            .without
            .iter()
            .map(|text| key_of(text))
            .filter(|key| is_own(key) && was_without(key));
        let snapshot = rollback_snapshot_name(observed, &target)?;
        Some(Self {
            index: observed.groups.index_of(&snapshot),
            snapshot,
            changed: restored
                .iter()
                .map(OverrideVersion::parent)
                .chain(dropped)
                .collect(),
            restored,
            only_back: target.only_back,
        })
    }

    /// Whether a version is earlier than the target, in its resources or else in an override.
    fn is_later_than(&self, observed: &ObservedState, has: &ResolvedVersion) -> bool {
        let is_earlier = |key: &ObjectKey| {
            self.restored.iter().any(|it| {
                parent_of_named(key) == Some(it.parent())
                    && snapshot_sort_key(key) < snapshot_sort_key(&it.key())
            })
        };
        master_snapshot_index(&observed.key().name, &has.snapshot).is_some_and(|own| {
            Some(own) < self.index
                || Some(own) == self.index && has.overrides.keys().iter().any(is_earlier)
        })
    }

    fn version_for_cluster(
        &self,
        context: &PlanContext<'_>,
        name: &str,
        has: &ResolvedVersion,
    ) -> ResolvedVersion {
        let labels = &*context.labels_and_values(name);
        let kept = has.overrides.keys().into_iter();
        let kept = kept.filter_map(|key| context.observed.override_snapshot(&key));
        let mut all = Vec::from_iter(kept.filter(|it| !self.changed.contains(&it.parent())));
        let matching = self
            .restored
            .iter()
            .filter(|it| it.as_override().matches(Cluster { name, labels }));
        all.extend(matching.cloned());
        all.stable_sort_by_key(OverrideVersion::precedence);
        let lists = Lists::from_versions(&all);
        let mut assignment = Assignment::new(&self.snapshot, lists.as_snapshots(), None);
        assignment.apply = has.apply;
        context.versions.with_labels(name, assignment, labels)
    }
}

impl<'a> PausedRollout<'a> {
    /// None if the rolling update may head for the latest version.
    pub(super) fn of(context: &'a PlanContext<'a>) -> Option<Self> {
        if context.observed.allows_change(RolloutChange::NewTarget) {
            return None;
        }
        let index = |it: &StoredBinding<'_>| {
            context
                .observed
                .groups
                .index_of(&it.version.as_ref()?.snapshot)
        };
        let is_latest = |it: &StoredBinding<'_>| context.has_latest_content(it);
        // During a rollout, the oldest version is the one that has worked. That of a paused cluster may be much older.
        let versioned = context.stored.iter().filter(|it| index(it).is_some());
        Some(Self {
            context,
            target: ResolvedRollbackTarget::of(context),
            model: versioned.min_by_key(|it| {
                (
                    context.is_cluster_paused(it.cluster),
                    index(it),
                    is_latest(it),
                )
            }),
            is_latest_running: context.selected_bindings().any(is_latest),
        })
    }

    /// Whether a cluster has what a user's rollback leaves it with; none if its target doesn't exist.
    pub(super) fn is_rolled_back(&self, cluster: &str, has: &ResolvedVersion) -> Option<bool> {
        Some(self.rolled_back(cluster, has)?.matches_ignoring_labels(has))
    }

    /// The version that the rollback wants for a cluster. None without a rollback.
    fn rolled_back(&self, cluster: &str, has: &ResolvedVersion) -> Option<ResolvedVersion> {
        let target = self.target.as_ref()?;
        match target.only_back && target.is_later_than(self.context.observed, has) {
            true => Some(has.clone()),
            false => Some(target.version_for_cluster(self.context, cluster, has)),
        }
    }

    pub(crate) const fn has_rollback_target(&self) -> bool {
        self.target.is_some()
    }

    fn is_before_target(&self, has: &ResolvedVersion) -> bool {
        let own = self.context.observed.groups.index_of(&has.snapshot);
        own < self.target.as_ref().and_then(|it| it.index)
    }

    /// The version for a cluster, and the kind of change; none if the pause holds it. `is_revert`: the cluster had the
    /// latest version before.
    pub(crate) fn version_for_cluster(
        &self,
        cluster: &ClusterPlan<'_>,
        latest: &ResolvedVersion,
        is_revert: bool,
    ) -> Option<(ResolvedVersion, RolloutChange)> {
        let (context, name) = (self.context, &cluster.name);
        let (version, change) = match cluster.version_after_plan() {
            None if cluster.has_found_copy() => {
                let (runs, target) = (
                    cluster.stored?.found_index(context.observed),
                    self.target.as_ref()?,
                );
                let model = self.model.filter(|_| runs > target.index)?;
                (
                    target.version_for_cluster(
                        context,
                        name,
                        &inherited_version(context, model, name, None)?,
                    ),
                    RolloutChange::Rollback,
                )
            }
            None => {
                // If no cluster has the app, only the target of a rollback says what to start with.
                let same = match self.model {
                    Some(model) => inherited_version(context, model, name, None)?,
                    None => self
                        .target
                        .as_ref()?
                        .version_for_cluster(context, name, latest),
                };
                (
                    self.rolled_back(name, &same).unwrap_or(same),
                    RolloutChange::CatchUp,
                )
            }
            Some(has) => match self.rolled_back(name, has) {
                Some(target) if self.is_before_target(has) => (target, RolloutChange::CatchUp),
                Some(target) => (target, RolloutChange::Rollback),
                None if is_revert
                    && self.is_latest_running
                    && !context.observed.is_latest_rejected =>
                {
                    (latest.clone(), RolloutChange::Revert)
                }
                None => return None,
            },
        };
        match version.has_content_of(latest) {
            true => Some((latest.clone(), change)),
            false => Some((version, change)),
        }
    }
}

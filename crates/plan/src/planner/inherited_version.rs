//! The version that one binding of a scheduled copy takes from another: the same resource snapshot, with the overrides
//! for its own cluster in the versions that were last rolled out.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::ObjectKey;
use windlass_objects::Cluster;
use windlass_status::assignment::OverrideSnapshots;

use super::context::PlanContext;
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::overrides::resolved::{Lists, placement_key};
use crate::overrides::version::Version as OverrideVersion;
use crate::owner::{named_by, parent_of_named, snapshots_before};

/// The version of `source` for another cluster; none if it has no version, or its snapshot is lost. If that cluster
/// `has` a version, the overrides that concern only that cluster stay as they are.
pub(super) fn inherited_version(
    context: &PlanContext<'_>,
    source: &StoredBinding<'_>,
    cluster: &str,
    has: Option<&ResolvedVersion>,
) -> Option<ResolvedVersion> {
    translate_version(
        context,
        source.cluster,
        source.version.as_ref()?,
        cluster,
        has,
    )
}

/// As [`inherited_version`], for any version of the cluster `source`.
pub(super) fn translate_version(
    context: &PlanContext<'_>,
    source: &str,
    version: &ResolvedVersion,
    cluster: &str,
    has: Option<&ResolvedVersion>,
) -> Option<ResolvedVersion> {
    // Another snapshot may have the name of a lost one.
    let mut version = version.content.map(|_| version.assignment())?;
    let (_, group) = context.observed.groups.by_name(version.snapshot)?;
    let translation = OverrideTranslator {
        context,
        source,
        target: cluster,
    };
    let lists = match has {
        Some(has) => translation.translate_snapshots(version.overrides, has.overrides.keys()),
        None => {
            let current = context.observed.overrides.current_versions().iter();
            let mut others = rolled_out_overrides(context);
            others.extend(current.map(OverrideVersion::key));
            let is_held = |key: &_| is_held_by_window(context, key, version.snapshot, cluster);
            let others = others
                .into_iter()
                .filter_map(|key| last_free_snapshot(context, key, is_held));
            translation.translate_snapshots(version.overrides, others.collect())
        }
    };
    version.overrides = lists.as_snapshots();
    group
        .is_complete()
        .then(|| context.versions.with_current_labels(cluster, version))
}

/// Whether a copy has been given the version of `source`, with its overrides.
pub(super) fn has_version_of_source(
    context: &PlanContext<'_>,
    copy: &StoredBinding<'_>,
    source: &StoredBinding<'_>,
) -> bool {
    let (Some(has), Some(other)) = (&copy.version, &source.version) else {
        return copy.version == source.version;
    };
    let wanted = inherited_version(context, source, copy.cluster, Some(has));
    // If the snapshot is lost, its name is all that is known.
    wanted.map_or(has.snapshot == other.snapshot, |it| {
        has.matches_ignoring_labels(&it)
    })
}

/// Whether a copy has been given the version that is on the hub now.
pub(super) fn has_latest_version(context: &PlanContext<'_>, copy: &StoredBinding<'_>) -> bool {
    let latest = context.versions.latest(&copy.binding.spec);
    copy.version
        .as_ref()
        .is_some_and(|it| it.matches_ignoring_labels(&latest))
}

/// A version for a replacement, without the changes of overrides that wait for its window.
pub(super) fn without_held_overrides(
    context: &PlanContext<'_>,
    cluster: &str,
    version: &ResolvedVersion,
) -> ResolvedVersion {
    with_earlier_overrides(context, cluster, version, |key| {
        is_held_by_window(context, key, &version.snapshot, cluster)
    })
}

/// A version in which each override has its [`last_free_snapshot`].
pub(super) fn with_earlier_overrides(
    context: &PlanContext<'_>,
    cluster: &str,
    version: &ResolvedVersion,
    is_held: impl Fn(&ObjectKey) -> bool,
) -> ResolvedVersion {
    let keys = version.overrides.keys();
    if !keys.iter().any(&is_held) {
        return version.clone();
    }
    let free = keys
        .into_iter()
        .filter_map(|key| last_free_snapshot(context, key, &is_held))
        .filter(|key| has_rule_for_cluster(context, key, cluster) != Some(false));
    let (lists, mut assignment) = (Lists::from_keys(free), version.assignment());
    assignment.overrides = lists.as_snapshots();
    context
        .versions
        .with_labels(cluster, assignment, &context.labels_and_values(cluster))
}

/// The last snapshot of an override, up to `key`, that is not held; none if the placement had no such override before.
/// If that snapshot has expired, `key` stays, because the copy may not work without any.
fn last_free_snapshot(
    context: &PlanContext<'_>,
    key: ObjectKey,
    is_held: impl Fn(&ObjectKey) -> bool,
) -> Option<ObjectKey> {
    if !is_held(&key) {
        return Some(key);
    }
    let placement = context.observed.key();
    for earlier in snapshots_before(&key) {
        let Some(found) = context.observed.override_snapshot(&earlier) else {
            return Some(key);
        };
        if !is_held(&earlier) {
            return found
                .as_override()
                .is_for(placement_key(&placement))
                .then_some(earlier);
        }
    }
    None
}

/// Whether an override snapshot is newer than a resource snapshot, was written since a cluster's windows closed, and
/// has not been rolled out. An older one may be a standby cluster's only working configuration.
pub(super) fn is_held_by_window(
    context: &PlanContext<'_>,
    key: &ObjectKey,
    snapshot: &str,
    cluster: &str,
) -> bool {
    let groups = &context.observed.groups;
    // A revert gives old content a new snapshot.
    let resources = groups.by_name(snapshot).and_then(|(_, own)| {
        let (_, first) = groups.iter().find(|(_, it)| it.hash() == own.hash())?;
        first.master.as_ref()?.metadata.creation_timestamp.as_ref()
    });
    let written = context
        .observed
        .override_snapshot(key)
        .and_then(|it| it.created());
    let is_new = written.zip(resources).is_some_and(|(written, resources)| {
        written.0 > resources.0
            && context
                .windows
                .is_closed_since(cluster, context.labels(cluster), written.0)
    });
    is_new && !is_rolled_out(context, key)
}

/// Whether a cluster has an override snapshot, or a version with it has succeeded in a stage.
pub(super) fn is_rolled_out(context: &PlanContext<'_>, key: &ObjectKey) -> bool {
    let has_succeeded = || {
        let mut all = context.ledger.versions.iter();
        all.any(|it| {
            it.stages.is_some()
                && it.has_served()
                && it.version.override_keys().any(|it| it == *key)
        })
    };
    let is_bound = |it: &StoredBinding<'_>| named_by(&it.binding.spec).contains(key);
    has_succeeded() || context.stored.iter().any(is_bound)
}

/// The override snapshots that have reached a cluster. The current ones may still wait for a run or a window.
fn rolled_out_overrides(context: &PlanContext<'_>) -> Vec<ObjectKey> {
    let bound = context
        .selected_bindings()
        .flat_map(|it| named_by(&it.binding.spec));
    let mut bound = Vec::from_iter(bound.collect::<BTreeSet<_>>());
    // During a rollout, the oldest version is the one that has passed all stages.
    bound.sort_unstable_by_key(|key| (key.name.len(), key.name.clone()));
    let namespace = context.observed.placement.metadata.namespace.as_ref();
    // A tenant's ledger never decides about an administrator's overrides.
    let last = context.observed.auto_run_settings();
    let last = last.and_then(|_| context.ledger.last_success());
    let succeeded = last.into_iter().flat_map(|it| it.version.override_keys());
    let succeeded = succeeded.filter(|key| {
        namespace.is_none_or(|it| *it == key.namespace)
            && context.observed.override_snapshot(key).is_some()
    });
    succeeded.chain(bound).collect()
}

/// Translates the override snapshots of one cluster for another.
pub(super) struct OverrideTranslator<'a> {
    pub context: &'a PlanContext<'a>,
    pub source: &'a str,
    pub target: &'a str,
}

impl OverrideTranslator<'_> {
    /// As [`Self::translate_snapshots`], with the current snapshot of each override that `others` lacks.
    pub(crate) fn translate_or_use_current(
        &self,
        named: OverrideSnapshots<'_>,
        others: impl IntoIterator<Item = ObjectKey>,
    ) -> Lists {
        let current = self.context.observed.overrides.current_versions().iter();
        self.translate_snapshots(
            named,
            others
                .into_iter()
                .chain(current.map(OverrideVersion::key))
                .collect(),
        )
    }

    /// For each override, the first row applies:
    ///
    /// | the override | version |
    /// |---|---|
    /// | is in `named` | that one |
    /// | has a rule for the source, so it has not reached the source's version | none |
    /// | is in `others` | the first one there |
    fn translate_snapshots(&self, named: OverrideSnapshots<'_>, others: Vec<ObjectKey>) -> Lists {
        let mut chosen: BTreeMap<Option<ObjectKey>, Option<ObjectKey>> = BTreeMap::new();
        for key in named.keys() {
            chosen.insert(parent_of_named(&key), Some(key));
        }
        for key in others {
            let entry = chosen.entry(parent_of_named(&key));
            entry.or_insert_with(|| {
                (has_rule_for_cluster(self.context, &key, self.source) != Some(true)).then_some(key)
            });
        }
        let applies =
            |key: &ObjectKey| has_rule_for_cluster(self.context, key, self.target) != Some(false);
        Lists::from_keys(chosen.into_values().flatten().filter(applies))
    }
}

/// Whether an override snapshot has a rule for a cluster; none if the snapshot is not known.
fn has_rule_for_cluster(context: &PlanContext<'_>, key: &ObjectKey, name: &str) -> Option<bool> {
    let (found, labels) = (
        context.observed.override_snapshot(key)?,
        context.labels(name),
    );
    Some(found.as_override().matches(Cluster { name, labels }))
}

//! How overrides apply to the bindings of a placement.

mod deleted;
mod restored;
mod tables;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::member::MemberCluster;
use windlass_api::placement::NamespacedName;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, values};
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::{Cluster, Override, PlacementKey, effects};
use windlass_status::assignment::OverrideSnapshots;

use self::tables::SnapshotClusterRules;
use super::missing::{Missing, Pending, StoreFailure};
use super::permission::{Effect, granted};
use super::pinned::labels_for;
use super::version::Version;
use crate::owner::{named_by, parent_of_named};
use crate::record::Labels;
use crate::removal::selected;

/// Maximum number of versions without a snapshot that messages name.
const MAX_NAMED_VERSIONS: usize = 5;

/// The key of a placement, for rendering.
#[must_use]
pub fn placement_key(placement: &ObjectKey) -> PlacementKey<'_> {
    PlacementKey {
        namespace: Some(placement.namespace.as_str()).filter(|namespace| !namespace.is_empty()),
        name: &placement.name,
    }
}

/// How overrides apply to the bindings of one placement. By default there are no overrides.
#[derive(Clone, Debug, Default)]
pub struct Resolved {
    /// The placement.
    placement: Option<ObjectKey>,
    /// The current versions of the overrides that apply to the placement and select something in its latest content,
    /// in order.
    current: Vec<Version>,
    /// The current versions, and every other version that a binding refers to.
    known: BTreeMap<ObjectKey, Version>,
    /// The member clusters, by name.
    clusters: Vec<Arc<MemberCluster>>,
    /// The labels and values of the clusters that have values.
    with_values: BTreeMap<String, Labels>,
    /// The rules of Addons, and the overrides of apps. They, too, make a version depend on a cluster's labels.
    tables: SnapshotClusterRules,
    /// Overrides whose current version has no snapshot yet, in order.
    pending: Vec<Pending>,
    /// Clusters that stay as they are because of a deleted override.
    waiting: BTreeSet<String>,
    /// Messages about deleted overrides.
    remarks: Vec<String>,
    /// In a rollback, the overrides and labels that each cluster gets instead of the current ones.
    restored: BTreeMap<String, (Lists, Option<Labels>)>,
    /// Why a rollback can't restore the earlier overrides, if it can't.
    lost: Option<String>,
}

/// What a binding refers to while the current version of an override has no snapshot.
enum PendingOverrideFallback<'a> {
    /// No snapshot, because the version has no effect on the binding's cluster.
    Nothing,
    /// An earlier version with the same effect on the cluster, or a version that can't be stored.
    Named(&'a Version),
    /// The binding must wait.
    Waits,
}

/// The override snapshots that a binding refers to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lists {
    /// Snapshots of ClusterResourceOverrides, in order of precedence; none instead of an empty list.
    pub cluster: Option<Vec<String>>,
    /// Snapshots of ResourceOverrides, in order of precedence; none instead of an empty list.
    pub namespaced: Option<Vec<NamespacedName>>,
}

impl From<OverrideSnapshots<'_>> for Lists {
    fn from(snapshots: OverrideSnapshots<'_>) -> Self {
        let (cluster, namespaced) = snapshots.to_fields();
        Self {
            cluster,
            namespaced,
        }
    }
}

impl Lists {
    /// The current lists of a binding.
    #[must_use]
    pub fn of(spec: &BindingSpec) -> Self {
        OverrideSnapshots::from(spec).into()
    }

    pub(crate) fn from_versions<'a>(named: impl IntoIterator<Item = &'a Version>) -> Self {
        Self::from_keys(named.into_iter().map(Version::key))
    }

    /// The lists that name the override snapshots with these keys, in this order.
    pub(crate) fn from_keys(keys: impl IntoIterator<Item = ObjectKey>) -> Self {
        let mut lists = Self::default();
        for ObjectKey { namespace, name } in keys {
            if namespace.is_empty() {
                lists.cluster.get_or_insert_default().push(name);
            } else {
                let namespaced = lists.namespaced.get_or_insert_default();
                namespaced.push(NamespacedName { name, namespace });
            }
        }
        lists
    }

    /// Keys of the snapshots, in the order in which they are applied.
    pub(crate) fn keys(&self) -> Vec<ObjectKey> {
        self.as_snapshots().keys().collect()
    }

    pub(crate) fn as_snapshots(&self) -> OverrideSnapshots<'_> {
        OverrideSnapshots::new(self.cluster.as_deref(), self.namespaced.as_deref())
    }

    /// Writes the lists into the spec of a binding.
    pub fn set(self, spec: &mut BindingSpec) {
        spec.cluster_resource_override_snapshots = self.cluster;
        spec.resource_override_snapshots = self.namespaced;
    }
}

impl Resolved {
    /// Resolves the overrides. `current` are the current versions in any order; `named` are those that bindings use.
    #[must_use]
    pub fn new(
        placement: ObjectKey,
        mut current: Vec<Version>,
        named: impl IntoIterator<Item = Version>,
        mut clusters: Vec<Arc<MemberCluster>>,
        mut pending: Vec<Pending>,
    ) -> Self {
        let by_name =
            |a: &Arc<MemberCluster>, b: &Arc<MemberCluster>| a.metadata.name.cmp(&b.metadata.name);
        clusters.sort_by(by_name);
        current.sort_by_cached_key(Version::precedence);
        pending.sort_by_key(|pending| pending.version.precedence());
        let known = current
            .iter()
            .cloned()
            .chain(named)
            .map(|version| (version.key(), version))
            .collect();
        let with_values = clusters
            .iter()
            .filter_map(|it| match values::labels_and_values(it) {
                Cow::Owned(all) => Some((it.name_any(), all)),
                Cow::Borrowed(_) => None,
            });
        Self {
            placement: Some(placement),
            current,
            known,
            with_values: with_values.collect(),
            clusters,
            pending,
            ..Self::default()
        }
    }

    /// Adds the versions that have no snapshot yet.
    #[cfg(test)]
    pub(crate) fn with_pending(self, pending: Vec<Pending>) -> Self {
        Self { pending, ..self }
    }

    /// The snapshots that a binding must refer to: those of the overrides with a rule that matches its cluster. For a
    /// pending override, this is the version that it already refers to, if that has the same effect there, or the one
    /// that can't be stored.
    #[must_use]
    pub fn lists(&self, spec: &BindingSpec) -> Lists {
        if let Some((lists, _)) = self.restored.get(&spec.target_cluster) {
            return lists.clone();
        }
        if self.current.is_empty() && self.pending.is_empty() {
            return Lists::default();
        }
        let cluster = self.cluster(&spec.target_cluster);
        let matching = self.current.iter();
        let mut named: Vec<&Version> = matching
            .filter(|version| version.as_override().matches(cluster))
            .collect();
        if !self.pending.is_empty() {
            let instead = self
                .pending
                .iter()
                .map(|pending| self.fallback_while_pending(pending, spec));
            named.extend(instead.filter_map(|instead| match instead {
                PendingOverrideFallback::Named(version) => Some(version),
                PendingOverrideFallback::Nothing | PendingOverrideFallback::Waits => None,
            }));
            named.sort_by_key(|version| version.precedence());
        }
        Lists::from_versions(named)
    }

    /// Like [`Self::lists`], with other versions than the current ones.
    pub(crate) fn snapshot_lists_for(&self, versions: &[Version], cluster: &str) -> Lists {
        let cluster = self.cluster(cluster);
        let versions = versions.iter();
        Lists::from_versions(versions.filter(|version| version.as_override().matches(cluster)))
    }

    /// The current versions of the overrides that apply to the placement, in order.
    pub(crate) fn current_versions(&self) -> &[Version] {
        &self.current
    }

    /// The keys of those overrides, and of the ones whose version has no snapshot yet.
    pub fn applicable(&self) -> impl Iterator<Item = ObjectKey> {
        let pending = self.pending.iter().map(|it| &it.version);
        let versions = self.current.iter().chain(pending);
        versions.filter_map(|it| parent_of_named(&it.key()))
    }

    /// Whether the current versions of all overrides have their snapshots.
    pub(crate) const fn has_all_snapshots(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether the current version of an override will get its snapshot in a moment.
    pub(crate) fn has_pending_snapshot(&self) -> bool {
        let mut pending = self.pending.iter();
        pending.any(|pending| matches!(pending.trouble, StoreFailure::None))
    }

    /// Whether a binding must stay as it is, because a version without a snapshot would change something on its
    /// cluster, or because it is not clear yet what the deletion of an override means.
    #[must_use]
    pub fn waits(&self, spec: &BindingSpec) -> bool {
        if self.restored.contains_key(&spec.target_cluster) {
            return false;
        }
        let mut pending = self.pending.iter();
        self.waiting.contains(&spec.target_cluster)
            || pending.any(|pending| {
                matches!(
                    self.fallback_while_pending(pending, spec),
                    PendingOverrideFallback::Waits
                )
            })
    }

    /// Messages about the versions without a snapshot that keep any of these bindings from its desired state, and
    /// about deleted overrides.
    #[must_use]
    pub fn notes(&self, bindings: &[Arc<Binding>]) -> Vec<String> {
        let concerns = |pending: &&Pending| {
            selected(bindings).any(|binding| {
                match self.fallback_while_pending(pending, &binding.spec) {
                    PendingOverrideFallback::Waits => true,
                    PendingOverrideFallback::Named(version) => {
                        version.key() == pending.version.key()
                    }
                    PendingOverrideFallback::Nothing => false,
                }
            })
        };
        let mut notes: Vec<String> = self
            .pending
            .iter()
            .filter(concerns)
            .take(MAX_NAMED_VERSIONS + 1)
            .map(Pending::to_string)
            .collect();
        if notes.len() > MAX_NAMED_VERSIONS {
            notes.truncate(MAX_NAMED_VERSIONS);
            notes.push("more overrides can't be stored yet".to_owned());
        }
        notes.extend(self.remarks.iter().take(MAX_NAMED_VERSIONS).cloned());
        notes
    }

    /// What a binding refers to while a version has no snapshot.
    fn fallback_while_pending<'a>(
        &'a self,
        pending: &'a Pending,
        spec: &BindingSpec,
    ) -> PendingOverrideFallback<'a> {
        let cluster = self.cluster(&spec.target_cluster);
        if !pending.version.as_override().matches(cluster) {
            return PendingOverrideFallback::Nothing;
        }
        let parent = pending.version.parent();
        let effect = |version: &Version| {
            let placement = self.placement.as_ref().map(placement_key);
            placement.map(|placement| effects(&[version.as_override()], placement, cluster))
        };
        let wanted = effect(&pending.version);
        let same = named_by(spec)
            .into_iter()
            .filter_map(|key| self.known.get(&key))
            .find(|earlier| earlier.parent() == parent && effect(earlier) == wanted);
        match (same, &pending.trouble) {
            (Some(earlier), _) => PendingOverrideFallback::Named(earlier),
            (None, StoreFailure::Refused(_)) => PendingOverrideFallback::Named(&pending.version),
            (None, StoreFailure::None | StoreFailure::ForNow(_)) => PendingOverrideFallback::Waits,
        }
    }

    /// The versions that a binding refers to, in order. A missing one is reported in its place.
    #[must_use]
    pub fn versions(&self, spec: &BindingSpec) -> Vec<Result<Version, Missing>> {
        named_by(spec)
            .into_iter()
            .map(|key| self.version(key))
            .collect()
    }

    /// The version in an override snapshot.
    ///
    /// # Errors
    /// The snapshot does not exist, or not yet.
    pub fn version(&self, key: ObjectKey) -> Result<Version, Missing> {
        self.known.get(&key).cloned().ok_or_else(|| {
            let due = self
                .pending
                .iter()
                .find(|pending| pending.version.key() == key);
            Missing {
                key,
                why: due.map(Pending::to_string),
            }
        })
    }

    /// The effect of a binding's overrides with the current labels of its cluster; none if it has no overrides.
    #[must_use]
    pub fn effect(&self, spec: &BindingSpec) -> Option<Effect> {
        self.effect_with_labels(spec, self.labels(&spec.target_cluster))
    }

    /// The effect that a binding asks for. A changed label may still wait for its rollout.
    pub(crate) fn effect_of(&self, binding: &Binding) -> Option<Effect> {
        granted(binding).or_else(|| {
            let labels = labels_for(binding, self.labels(&binding.spec.target_cluster));
            self.effect_with_labels(&binding.spec, &labels)
        })
    }

    /// Whether the current labels and values of a binding's cluster would give it other manifests.
    #[must_use]
    pub fn has_relevant_label_change(&self, binding: &Binding) -> bool {
        self.effect_of(binding) != self.effect(&binding.spec)
    }

    pub(crate) fn effect_with_labels(&self, spec: &BindingSpec, labels: &Labels) -> Option<Effect> {
        let (name, found) = (&spec.target_cluster, self.versions(spec));
        let tables = self.cluster_rules(&spec.resource_snapshot_name);
        effect_on_cluster(
            self.placement.as_ref()?,
            &found,
            tables,
            Cluster { name, labels },
        )
    }

    /// For each of these clusters, the labels and values on which an override or a variant can depend; empty if none
    /// depends on any. A rule can use only keys that it spells out.
    pub(crate) fn relevant_labels<'a>(
        &self,
        clusters: impl Iterator<Item = &'a str>,
    ) -> Vec<(String, Labels)> {
        let rules = self.known.values().map(Version::rules_text);
        let rules: String = rules.chain(self.tables.rules_text()).collect();
        let uses = [
            "labelSelector",
            "MEMBER-CLUSTER-LABEL-KEY",
            "MEMBER-CLUSTER-VALUE",
        ];
        if !uses.iter().any(|it| rules.contains(it)) {
            return Vec::new();
        }
        let is_used = |key: &str| match values::value_key(key) {
            Some(key) => rules.contains(&format!("VALUE-{key}}}")),
            None => rules.contains(key),
        };
        let relevant = |cluster: &str| {
            let earlier = self
                .restored
                .get(cluster)
                .and_then(|(_, labels)| labels.as_ref());
            let mut labels = earlier.unwrap_or(self.labels(cluster)).clone();
            labels.retain(|key, _| is_used(key));
            (cluster.to_owned(), labels)
        };
        clusters.map(relevant).collect()
    }

    fn cluster<'a>(&'a self, name: &'a str) -> Cluster<'a> {
        Cluster {
            name,
            labels: self.labels(name),
        }
    }

    /// The current labels and values of a cluster.
    #[must_use]
    pub fn labels(&self, cluster: &str) -> &BTreeMap<String, String> {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        if let Some(all) = self.with_values.get(cluster) {
            return all;
        }
        let found = self
            .clusters
            .binary_search_by(|known| known.metadata.name.as_deref().cmp(&Some(cluster)));
        let known = found.ok().and_then(|at| self.clusters.get(at));
        known.map_or(&NONE, |known| known.labels())
    }
}

/// The effect of overrides and variants on a cluster; none if a version has neither.
pub(crate) fn effect_on_cluster(
    placement: &ObjectKey,
    versions: &[Result<Version, Missing>],
    tables: &[ClusterRules],
    cluster: Cluster<'_>,
) -> Option<Effect> {
    (!versions.is_empty() || !tables.is_empty()).then(|| {
        let mut all = effects_of(placement, versions, cluster);
        for rules in tables {
            rules.add_effect(placement_key(placement), cluster, &mut all);
        }
        Effect::of(&all)
    })
}

/// The effect of versions on a cluster. A missing version is identified by its key.
#[must_use]
pub(crate) fn effects_of(
    placement: &ObjectKey,
    versions: &[Result<Version, Missing>],
    cluster: Cluster<'_>,
) -> BTreeMap<String, String> {
    let overrides: Vec<Override<'_>> = versions
        .iter()
        .flatten()
        .map(Version::as_override)
        .collect();
    let mut all = effects(&overrides, placement_key(placement), cluster);
    for missing in versions.iter().filter_map(|version| version.as_ref().err()) {
        all.insert(format!("missing {}", missing.key), String::new());
    }
    all
}

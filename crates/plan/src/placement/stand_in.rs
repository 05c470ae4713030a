//! The version that one copy of a slot takes from another: the same resource snapshot, with the overrides for its own
//! cluster in the versions that were last rolled out.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::{BindingSpec, BindingState};
use windlass_api::placement::{ApplyStrategy, NamespacedName};
use windlass_api::scoped::Binding;
use windlass_render::Cluster;

use super::gates::holds::Holds;
use super::records;
use crate::overrides::resolved::Lists;
use crate::overrides::version::Version;
use crate::overrides::{permission, pinned};
use crate::owner::{named_by, parent_of_named};
use crate::removal::selected;

/// A version for a binding.
#[derive(Clone, Debug)]
pub(super) struct Taken {
    snapshot: String,
    lists: Lists,
    apply: Option<ApplyStrategy>,
}

impl Taken {
    /// The version of `source` for another cluster; none if it has no version, or its snapshot is lost.
    pub fn of(holds: &Holds<'_>, source: &BindingSpec, cluster: &str) -> Option<Self> {
        let (_, group) = holds
            .picture
            .groups
            .by_name(&source.resource_snapshot_name)?;
        let clusters = (source.target_cluster.as_str(), cluster);
        group.is_complete().then(|| Self {
            snapshot: source.resource_snapshot_name.clone(),
            lists: overrides_for(holds, &Lists::of(source), clusters, &rolled_out(holds)),
            apply: source.apply_strategy.clone(),
        })
    }

    /// Whether a binding asks for this version.
    pub fn is_asked_by(&self, spec: &BindingSpec) -> bool {
        spec.resource_snapshot_name == self.snapshot && Lists::of(spec) == self.lists
    }

    /// Makes a binding ask for this version.
    pub fn write_to(&self, holds: &Holds<'_>, binding: &mut Binding) {
        let (picture, spec) = (holds.picture, &mut binding.spec);
        spec.state = BindingState::Bound;
        spec.resource_snapshot_name.clone_from(&self.snapshot);
        spec.apply_strategy.clone_from(&self.apply);
        self.lists.clone().set(spec);
        pinned::unpin(binding);
        if picture.is_external() {
            permission::grant(binding, None);
            records::pin_labels(&picture.overrides, binding);
        } else {
            permission::grant(binding, picture.overrides.effect(&binding.spec));
        }
    }
}

/// The override snapshots to use for overrides that the source doesn't have. The first one of an override counts.
///
/// A rolling update brings the current versions anyway. Under strategy External, they may still wait for a run.
fn rolled_out(holds: &Holds<'_>) -> Vec<ObjectKey> {
    let picture = holds.picture;
    if !picture.is_external() {
        return Vec::new();
    }
    let bound = selected(&picture.bindings).flat_map(|binding| named_by(&binding.spec));
    let mut bound = Vec::from_iter(bound.collect::<BTreeSet<_>>());
    // While a run is under way, the oldest version is the one that has passed all stages.
    bound.sort_unstable_by_key(|key| (key.name.len(), key.name.clone()));
    let is_own = |key: &&ObjectKey| {
        picture
            .placement
            .namespace()
            .is_none_or(|it| it == key.namespace)
    };
    // A tenant can edit the record of the last success, so it never decides about an administrator's overrides.
    let succeeded = holds.gates.succeeded_overrides.keys().filter(is_own);
    succeeded.cloned().chain(bound).collect()
}

/// Translates the override snapshots of one cluster for another. For each override, the first row applies:
///
/// | the override | version |
/// |---|---|
/// | is in `named` | that one |
/// | has a rule for the source, so it has not reached the source's version | none |
/// | is in `others` | that one |
/// | otherwise | the current one |
pub(super) fn overrides_for(
    holds: &Holds<'_>,
    named: &Lists,
    (source, target): (&str, &str),
    others: &[ObjectKey],
) -> Lists {
    let (picture, current) = (holds.picture, holds.picture.overrides.current());
    let known = |key: &ObjectKey| -> Option<Version> {
        let succeeded = || holds.gates.succeeded_overrides.get(key).cloned();
        picture
            .overrides
            .version(key.clone())
            .ok()
            .or_else(succeeded)
    };
    let labels = |name: &str| {
        let mut clusters = picture.clusters.iter();
        let found = clusters.find(|it| it.metadata.name.as_deref() == Some(name));
        found.map(|it| it.labels().clone()).unwrap_or_default()
    };
    let (source_labels, target_labels) = (labels(source), labels(target));
    // A version that is not known can't be checked. Without a matching rule, it has no effect.
    let matches = |key: &ObjectKey, name, labels| {
        known(key).map(|version| version.as_override().matches(Cluster { name, labels }))
    };
    let mut chosen: BTreeMap<Option<ObjectKey>, Option<ObjectKey>> = BTreeMap::new();
    for key in named.keys() {
        chosen.insert(parent_of_named(&key), Some(key));
    }
    for key in others
        .iter()
        .cloned()
        .chain(current.iter().map(Version::key))
    {
        let is_withheld = matches(&key, source, &source_labels) == Some(true);
        let entry = chosen.entry(parent_of_named(&key));
        entry.or_insert((!is_withheld).then_some(key));
    }
    let mut lists = Lists::default();
    for key in chosen.into_values().flatten() {
        if matches(&key, target, &target_labels) == Some(false) {
            continue;
        }
        let ObjectKey { namespace, name } = key;
        if namespace.is_empty() {
            lists.cluster.get_or_insert_default().push(name);
        } else {
            let namespaced = lists.namespaced.get_or_insert_default();
            namespaced.push(NamespacedName { name, namespace });
        }
    }
    lists
}

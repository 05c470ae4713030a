//! The version that one copy of a slot takes from another: the same resource snapshot, with the overrides for its own
//! cluster in the versions that were last rolled out.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::binding::{BindingSpec, BindingState};
use windlass_api::placement::{ApplyStrategy, NamespacedName};
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, labels};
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
    /// The version of `source` for a new copy; none if it has no version, or its snapshot is lost.
    pub fn of(holds: &Holds<'_>, source: &BindingSpec, cluster: &str) -> Option<Self> {
        let others = or_current(holds, rolled_out(holds));
        Self::with(holds, source, cluster, &others)
    }

    /// The version of `source` for an existing copy. Overrides that only concern that copy stay as they are.
    pub fn following(holds: &Holds<'_>, source: &BindingSpec, copy: &BindingSpec) -> Option<Self> {
        let others = match copy.resource_snapshot_name.is_empty() {
            true => or_current(holds, rolled_out(holds)),
            false => named_by(copy),
        };
        Self::with(holds, source, &copy.target_cluster, &others)
    }

    fn with(
        holds: &Holds<'_>,
        source: &BindingSpec,
        cluster: &str,
        others: &[ObjectKey],
    ) -> Option<Self> {
        let (_, group) = holds
            .picture
            .groups
            .by_name(&source.resource_snapshot_name)?;
        let clusters = (source.target_cluster.as_str(), cluster);
        group.is_complete().then(|| Self {
            snapshot: source.resource_snapshot_name.clone(),
            lists: overrides_for(holds, &Lists::of(source), clusters, others),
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
        binding.annotations_mut().remove(labels::MOVED_BY_RUN);
        if picture.is_external() {
            permission::grant(binding, None);
            records::pin_labels(&picture.overrides, binding);
        } else {
            permission::grant(binding, picture.overrides.effect(&binding.spec));
        }
    }
}

/// Adds the current override snapshots, for the overrides that have none in the list.
pub(super) fn or_current(holds: &Holds<'_>, mut keys: Vec<ObjectKey>) -> Vec<ObjectKey> {
    keys.extend(holds.picture.overrides.current().iter().map(Version::key));
    keys
}

/// The override snapshots that have reached a cluster. The current ones may still wait for a run or a window.
fn rolled_out(holds: &Holds<'_>) -> Vec<ObjectKey> {
    let picture = holds.picture;
    let bound = selected(&picture.bindings).flat_map(|binding| named_by(&binding.spec));
    let mut bound = Vec::from_iter(bound.collect::<BTreeSet<_>>());
    // During a rollout, the oldest version is the one that has passed all stages.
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
/// | is in `others` | the first one there |
pub(super) fn overrides_for(
    holds: &Holds<'_>,
    named: &Lists,
    (source, target): (&str, &str),
    others: &[ObjectKey],
) -> Lists {
    let picture = holds.picture;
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
    for key in others.iter().cloned() {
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

//! The last version that succeeded, and the clusters that lack it.

use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingSpec;
use windlass_api::collections::StableSort;
use windlass_api::placement::ApplyStrategy;
use windlass_api::scoped::Binding;
use windlass_api::{labels, names};
use windlass_status::assignment::Assignment;
use windlass_status::defaults::EffectiveApply;

use super::holds::Holds;
use super::record::Recorded;
use crate::overrides::resolved::{Lists, Resolved};
use crate::overrides::version::Version;
use crate::owner::parent_of_named;
use crate::placement::picture::Picture;
use crate::placement::slots;
use crate::removal::selected;
use crate::snapshots::LatestSnapshot;

/// The last version that succeeded.
pub struct Succeeded<'a> {
    picture: &'a Picture,
    pub version: &'a Recorded,
    /// Name of its resource snapshot.
    pub snapshot: String,
    /// Its overrides in order; none if it is the latest version.
    overrides: Option<Vec<Version>>,
    /// The labels of the clusters. The picture's overrides lack them if no override applies at present.
    labels: Resolved,
}

impl<'a> Succeeded<'a> {
    /// None if no version has succeeded, or its snapshot is lost.
    pub fn of(holds: &'a Holds<'a>, latest: &LatestSnapshot) -> Option<Self> {
        let (picture, version) = (holds.picture, holds.record.succeeded()?);
        let is_latest = *version == Recorded::latest(picture, latest);
        Some(Self {
            picture,
            version,
            snapshot: version.snapshot(picture)?,
            labels: Resolved::default().within(picture.key(), picture.clusters.clone()),
            overrides: (!is_latest).then(|| earlier_overrides(holds, version)),
        })
    }

    /// Its apply strategy, with the defaults filled in.
    pub fn apply(&self) -> ApplyStrategy {
        EffectiveApply::of(self.version.apply.as_ref()).written()
    }

    /// The override snapshots for a cluster.
    pub fn lists(&self, spec: &BindingSpec) -> Lists {
        match &self.overrides {
            None => self.picture.overrides.lists(spec),
            Some(earlier) => self.labels.lists_of(earlier, &spec.target_cluster),
        }
    }

    /// The clusters that have another version, and that a catch-up run updates. A cluster that a later run has
    /// updated and left behind is not among them, because it must not go back unless somebody asks for that.
    pub fn lagging(&self) -> impl Iterator<Item = &'a Arc<Binding>> {
        // Runs skip a cluster that has failed over. It catches up on its way back.
        let replaced = slots::replaced(self.picture);
        selected(&self.picture.bindings).filter(move |binding| {
            let spec = &binding.spec;
            if replaced.contains_key(&*spec.target_cluster)
                || slots::is_absent(self.picture, binding)
            {
                return false;
            }
            let name = &self.picture.placement.name_any();
            let Some(index) = names::master_snapshot_index(name, &spec.resource_snapshot_name)
            else {
                return false;
            };
            if self.overrides.is_none() {
                return !has_latest(self.picture, &self.snapshot, binding);
            }
            let is_untouched = !binding.annotations().contains_key(labels::MOVED_BY_RUN);
            index < self.version.index
                || index == self.version.index
                    && is_untouched
                    && Lists::of(spec) != self.lists(spec)
        })
    }
}

/// Whether a binding asks for the latest snapshot, with the current overrides, labels and apply strategy.
pub fn has_latest(picture: &Picture, latest: &str, binding: &Binding) -> bool {
    let (spec, overrides) = (&binding.spec, &picture.overrides);
    let apply = picture.strategy().and_then(|it| it.apply_strategy.as_ref());
    let lists = overrides.lists(spec);
    Assignment::of(spec) == Assignment::new(latest, lists.as_snapshots(), apply)
        && overrides.effect_of(binding) == overrides.effect(spec)
}

/// The overrides of an earlier version. If no cluster used a snapshot, it may be gone, and the override's current one
/// applies. A tenant can edit the record, so it never decides about an administrator's overrides.
fn earlier_overrides(holds: &Holds<'_>, version: &Recorded) -> Vec<Version> {
    let (current, namespace) = (
        holds.picture.overrides.current(),
        holds.picture.key().namespace,
    );
    let is_recorded = |of: &str| namespace.is_empty() || namespace == of;
    let keys = version
        .override_keys()
        .filter(|key| is_recorded(&key.namespace));
    let recorded = keys.filter_map(|key| {
        let parent = parent_of_named(&key);
        let newer = || current.iter().find(|it| Some(it.parent()) == parent);
        holds.gates.succeeded_overrides.get(&key).or_else(newer)
    });
    let others = current
        .iter()
        .filter(|it| !is_recorded(&it.key().namespace));
    let mut all: Vec<Version> = recorded.chain(others).cloned().collect();
    all.stable_sort_by_key(Version::precedence);
    all
}

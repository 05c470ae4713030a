//! Resource snapshots: what to write so that the latest one contains the current selection.

pub mod naming;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Snapshot, SnapshotMeta};
use windlass_api::version::VersionName;
use windlass_api::{labels, names};
use windlass_migrate::snapshot::RULES;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_objects::envelopes;
use windlass_objects::manifest::Manifest;

use super::gates;
use super::observed_state::ObservedState;
use super::renumbered::names_other_content;
use super::rollback::reported_index;
use crate::packing::pack;
use crate::selection::renders;
use crate::snapshots::{Group, LatestSnapshot, annotation};

/// Maximum length of the list of a snapshot's images, in bytes.
const IMAGES_LIMIT: usize = 8192;

/// The writes of resource snapshots, in order.
#[derive(Debug, Default)]
pub struct SnapshotPlan {
    /// Parts of unfinished groups, to be deleted first.
    pub unfinished: Vec<Arc<SnapshotMeta>>,
    /// A new group, its master last.
    pub create: Vec<Snapshot>,
    /// Masters whose latest label must change to this value.
    pub relabel: Vec<(Arc<SnapshotMeta>, bool)>,
    /// Masters to mark as rolled out.
    pub rolled_out: Vec<Arc<SnapshotMeta>>,
    /// Old groups beyond the history limit, master first.
    pub expired: Vec<Arc<SnapshotMeta>>,
    /// Name, index and hash of the latest group after these writes.
    pub latest: LatestSnapshot,
}

impl SnapshotPlan {
    /// Whether there is nothing to write.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.unfinished.is_empty()
            && self.create.is_empty()
            && self.relabel.is_empty()
            && self.rolled_out.is_empty()
            && self.expired.is_empty()
    }
}

/// Names of snapshots that must not be deleted, or not be reused.
struct ReferencedSnapshots {
    /// Snapshots that bindings or update runs refer to.
    in_use: BTreeSet<String>,
    /// Under strategy External, snapshots that have reached a cluster. Only these are rollback targets.
    rolled_out: BTreeSet<String>,
    /// Snapshots that the statuses of bindings mention.
    reported: BTreeSet<String>,
}

impl ReferencedSnapshots {
    fn of(observed: &ObservedState) -> Self {
        let snapshot = |binding: &Arc<Binding>| binding.spec.resource_snapshot_name.clone();
        let named = observed.bindings.iter().map(snapshot);
        let named: BTreeSet<String> = named.collect();
        let reported = observed.bindings.iter().filter_map(|binding| {
            let status = binding.status.as_ref()?;
            status.observed_resource_snapshot_name.clone()
        });
        Self {
            in_use: named
                .union(&observed.pinned)
                .cloned()
                .chain(gates::pinned_snapshot(observed))
                .chain(gates::failover_fallback_snapshots(observed))
                .collect(),
            reported: reported.collect(),
            rolled_out: match observed.uses_runs() {
                true => named.union(&observed.brought).cloned().collect(),
                false => BTreeSet::new(),
            },
        }
    }
}

/// Decides what to write so that the latest snapshot contains the current selection.
///
/// A new snapshot has a higher index than any that is referred to anywhere. After a restore, bindings may refer to
/// snapshots that no longer exist: a new one with such a name would be rolled out to their clusters at once.
#[must_use]
pub fn plan(observed: &ObservedState) -> SnapshotPlan {
    let (key, named) = (observed.key(), ReferencedSnapshots::of(observed));
    let hash = observed.hash.to_string();
    let mut plan = SnapshotPlan::default();
    let groups = &observed.groups;
    plan.unfinished = groups
        .iter()
        .map(|(_, group)| group)
        .filter(|group| !group.is_complete())
        .flat_map(Group::objects)
        .cloned()
        .collect();
    match observed.groups.latest() {
        Some((index, group))
            if group.hash() == Some(&hash) && !is_name_ambiguous(observed, group) =>
        {
            plan.latest = LatestSnapshot {
                name: group.name().unwrap_or_default(),
                index,
                hash,
            };
        }
        _ => {
            let named = named.in_use.iter().chain(&named.reported);
            let named = named.filter_map(|name| names::master_snapshot_index(&key.name, name));
            // Indexes are never reused, not even those of unfinished groups.
            let last = groups.iter().map(|(index, _)| *index).chain(named).max();
            let index = last.map_or(0, |index| index + 1);
            plan.create = new_group(observed, index, &hash);
            plan.latest = LatestSnapshot {
                name: names::master_snapshot(&key.name, index),
                index,
                hash,
            };
        }
    }
    for (index, group) in groups.iter().filter(|(_, group)| group.is_complete()) {
        let latest = *index == plan.latest.index;
        if let Some(master) = &group.master
            && group.is_labelled_latest() != latest
        {
            plan.relabel.push((Arc::clone(master), latest));
        }
        if let Some(master) = &group.master
            && named.rolled_out.contains(&master.name_any())
            && annotation(master, keys::ROLLED_OUT).is_none()
        {
            plan.rolled_out.push(Arc::clone(master));
        }
    }
    plan.expired = expired_snapshots(observed, &named, &plan);
    plan
}

/// Whether a restored binding means other content by a group's name. No rollout of that group would change it.
fn is_name_ambiguous(observed: &ObservedState, group: &Group) -> bool {
    let name = group.name().unwrap_or_default();
    observed
        .bindings
        .iter()
        .any(|it| it.spec.resource_snapshot_name == name && names_other_content(observed, it))
}

fn expired_snapshots(
    observed: &ObservedState,
    named: &ReferencedSnapshots,
    plan: &SnapshotPlan,
) -> Vec<Arc<SnapshotMeta>> {
    let complete: Vec<(&u64, &Group)> = observed
        .groups
        .iter()
        .filter(|(_, group)| group.is_complete())
        .collect();
    let total = complete.len() + usize::from(!plan.create.is_empty());
    let surplus = total.saturating_sub(observed.history_limit().max(1));
    let was_rolled_out = |group: &Group| {
        let master = group.master.as_deref();
        master.is_some_and(|master| {
            annotation(master, keys::ROLLED_OUT).is_some()
                || named.rolled_out.contains(&master.name_any())
        })
    };
    let mut old: Vec<(&u64, &Group)> = complete
        .into_iter()
        .filter(|(index, _)| **index != plan.latest.index)
        .collect();
    // A rollback needs the versions that clusters have had, and none of those that they have skipped.
    let is_in_ledger = |index| {
        observed
            .ledger
            .versions
            .iter()
            .any(|it| it.version.index == index)
    };
    old.sort_by_cached_key(|(index, group)| {
        (was_rolled_out(group) || is_in_ledger(**index), **index)
    });
    old.into_iter()
        .take(surplus)
        .filter(|(_, group)| {
            group
                .name()
                .is_some_and(|name| !named.in_use.contains(&name))
        })
        .flat_map(|(_, group)| group.objects().cloned().collect::<Vec<_>>())
        .collect()
}

/// The objects of a new group: further parts first, the master last.
fn new_group(observed: &ObservedState, index: u64, hash: &str) -> Vec<Snapshot> {
    let key = observed.key();
    let chunks = pack(&observed.manifests, &observed.places);
    let count = chunks.len();
    let mut objects = Vec::with_capacity(count);
    for (position, chunk) in chunks.into_iter().enumerate() {
        let (name, annotations) = if position == 0 {
            let mut annotations = BTreeMap::from([
                (labels::RESOURCE_HASH.to_owned(), hash.to_owned()),
                (keys::SELECTION_RULES.to_owned(), RULES.to_owned()),
                (
                    labels::NUMBER_OF_RESOURCE_SNAPSHOTS.to_owned(),
                    count.to_string(),
                ),
                (
                    labels::NUMBER_OF_ENVELOPED_OBJECT.to_owned(),
                    envelopes(observed.manifests.iter().map(|m| &m.object)).to_string(),
                ),
            ]);
            let renders = renders::named(observed.manifests.iter().map(|manifest| &**manifest));
            annotations.extend(renders.map(|named| (keys::ADDON_RENDERS.to_owned(), named)));
            let tables = Some(ClusterRules::find_in_envelopes(&observed.manifests))
                .filter(|it| !it.is_empty());
            annotations.extend(
                tables.map(|it| (keys::ADDON_CLUSTER_VALUES.to_owned(), json!(it).to_string())),
            );
            annotations
                .extend(images_annotation(observed).map(|all| (keys::IMAGES.to_owned(), all)));
            let unused = Some(first_unused_index(observed)).filter(|it| *it < index);
            annotations
                .extend(unused.map(|it| (keys::FIRST_UNUSED_INDEX.to_owned(), it.to_string())));
            annotations.extend(naming::name_of_new_version(observed, &annotations));
            (names::master_snapshot(&key.name, index), annotations)
        } else {
            let part = position as u64 - 1;
            let annotations = BTreeMap::from([(labels::SUBINDEX.to_owned(), part.to_string())]);
            (names::sub_snapshot(&key.name, index, part), annotations)
        };
        objects.push(build_snapshot(
            observed,
            index,
            position == 0,
            &name,
            annotations,
            &chunk,
        ));
    }
    objects.rotate_left(1);
    objects
}

/// The name of a version, also of the one that this plan creates.
pub(super) fn version_name(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    index: u64,
) -> VersionName {
    let stored = observed.groups.get(index).and_then(|it| it.master.as_ref());
    let annotations = match stored {
        Some(master) => return VersionName::from_annotations(master.annotations()),
        None if index == latest.index => {
            let renders = renders::named(observed.manifests.iter().map(|it| &**it));
            let mut content =
                BTreeMap::from([(labels::RESOURCE_HASH.to_owned(), latest.hash.clone())]);
            content.extend(renders.map(|it| (keys::ADDON_RENDERS.to_owned(), it)));
            naming::name_of_new_version(observed, &content)
        }
        None => BTreeMap::new(),
    };
    VersionName::from_annotations(&annotations)
}

/// The index after the highest one that a cluster reports.
fn first_unused_index(observed: &ObservedState) -> u64 {
    let reported = observed.bindings.iter().filter_map(|it| reported_index(it));
    reported.max().map_or(0, |it| it.saturating_add(1))
}

/// The value of `windlass.dev/images`. A rolling update needs it, too, because its next version may get a run.
fn images_annotation(observed: &ObservedState) -> Option<String> {
    let objects = observed.manifests.iter().map(|manifest| &manifest.object);
    let all = crate::images::images_in_objects(objects);
    Some(Vec::from_iter(all).join(" ")).filter(|text| text.len() <= IMAGES_LIMIT)
}

fn build_snapshot(
    observed: &ObservedState,
    index: u64,
    master: bool,
    name: &str,
    mut annotations: BTreeMap<String, String>,
    chunk: &[&Arc<Manifest>],
) -> Snapshot {
    use windlass_api::raw::RawObject;
    let key = observed.key();
    use windlass_api::snapshot::ResourceSnapshotSpec;
    let selected_resources = chunk
        .iter()
        .map(|manifest| RawObject(manifest.object.clone()))
        .collect();
    let mut object =
        Snapshot::new(name, ResourceSnapshotSpec { selected_resources }).within(&key.namespace);
    let mut marks = BTreeMap::from([
        (labels::PARENT_PLACEMENT.to_owned(), key.name.clone()),
        (labels::RESOURCE_INDEX.to_owned(), index.to_string()),
    ]);
    if master {
        marks.insert(labels::IS_LATEST_SNAPSHOT.to_owned(), "true".to_owned());
    }
    object.metadata.labels = Some(marks);
    let uids = chunk
        .iter()
        .map(|manifest| manifest.source.as_ref().map_or("", |source| &source.uid));
    let uids = uids.collect::<Vec<_>>().join(" ");
    if !uids.trim().is_empty() {
        annotations.insert(keys::SOURCE_UIDS.to_owned(), uids);
    }
    object.metadata.annotations = Some(annotations);
    object.metadata.owner_references =
        Some(vec![crate::owner::owner_reference(&key, &observed.uid())]);
    object
}

//! Resource snapshots: which groups exist, and what to write so that the latest one contains the current selection.
//!
//! A group consists of a master and further parts. The parts are created first and the master last, so a group with a
//! master is complete. After that, the old group loses its label as the latest. Readers use the highest complete
//! group. So a crash between two writes leaves either the old latest group, or two labelled groups of which the
//! higher one counts. The next reconcile deletes unfinished groups.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_api::scoped::{PolicySnapshot, Snapshot, SnapshotMeta};
use windlass_objects::cluster_rules::ClusterRules;

/// One version of a placement's resources.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The master snapshot, once it exists.
    pub master: Option<Arc<SnapshotMeta>>,
    /// The further parts by position.
    pub parts: BTreeMap<u64, Arc<SnapshotMeta>>,
}

impl Group {
    /// Whether the group has as many parts as its master records.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let Some(master) = &self.master else {
            return false;
        };
        let count = annotation(master, labels::NUMBER_OF_RESOURCE_SNAPSHOTS);
        count.and_then(|text| text.parse::<usize>().ok()) == Some(self.parts.len() + 1)
    }

    /// Hash of the group's content.
    #[must_use]
    pub fn hash(&self) -> Option<&str> {
        self.master
            .as_deref()
            .and_then(|master| annotation(master, labels::RESOURCE_HASH))
    }

    /// Name of the master.
    #[must_use]
    pub fn name(&self) -> Option<String> {
        self.master.as_ref().map(|master| master.name_any())
    }

    pub(crate) fn is_labelled_latest(&self) -> bool {
        self.master.as_ref().is_some_and(|master| {
            master
                .labels()
                .get(labels::IS_LATEST_SNAPSHOT)
                .is_some_and(|value| value == "true")
        })
    }

    /// The group's snapshot objects, by part number.
    pub fn objects(&self) -> impl Iterator<Item = &Arc<SnapshotMeta>> {
        // The master is first: without it, the group does not exist for readers.
        self.master.iter().chain(self.parts.values())
    }
}

/// The groups of a placement, by index.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    by_index: BTreeMap<u64, Group>,
}

impl Groups {
    /// Sorts the snapshots of one placement into groups.
    #[must_use]
    pub fn of(snapshots: &[Arc<SnapshotMeta>]) -> Self {
        let mut groups: BTreeMap<u64, Group> = BTreeMap::new();
        for snapshot in snapshots {
            let Some(index) = index_of(snapshot) else {
                continue;
            };
            let group = groups.entry(index).or_default();
            match annotation(snapshot, labels::SUBINDEX).and_then(|text| text.parse().ok()) {
                Some(part) => {
                    group.parts.insert(part, Arc::clone(snapshot));
                }
                None => group.master = Some(Arc::clone(snapshot)),
            }
        }
        Self { by_index: groups }
    }

    /// The highest complete group.
    #[must_use]
    pub fn latest(&self) -> Option<(u64, &Group)> {
        self.by_index
            .iter()
            .rev()
            .find(|(_, group)| group.is_complete())
            .map(|(index, group)| (*index, group))
    }

    /// The Addon renders in the latest group, from the annotation on its master.
    #[must_use]
    pub fn renders(&self) -> Option<&str> {
        let (_, group) = self.latest()?;
        annotation(group.master.as_ref()?, keys::ADDON_RENDERS)
    }

    /// The highest complete group, in the form that rollouts use.
    #[must_use]
    pub fn newest(&self) -> Option<LatestSnapshot> {
        let (index, group) = self.latest()?;
        Some(LatestSnapshot {
            name: group.name().unwrap_or_default(),
            index,
            hash: group.hash().unwrap_or_default().to_owned(),
        })
    }

    /// The group whose master has that name.
    #[must_use]
    pub fn by_name(&self, master: &str) -> Option<(u64, &Group)> {
        self.by_index
            .iter()
            .find(|(_, group)| group.name().as_deref() == Some(master))
            .map(|(index, group)| (*index, group))
    }

    /// The index of the version whose master has this name.
    pub(crate) fn index_of(&self, master: &str) -> Option<u64> {
        Some(self.by_name(master)?.0)
    }

    /// The hash of the version whose master has this name.
    pub(crate) fn hash_of(&self, master: &str) -> Option<&str> {
        self.by_name(master)?.1.hash()
    }

    pub(crate) fn get(&self, index: u64) -> Option<&Group> {
        self.by_index.get(&index)
    }

    /// Indexes of the complete groups, in order.
    #[must_use]
    pub fn complete(&self) -> Vec<u64> {
        let complete = self
            .by_index
            .iter()
            .filter(|(_, group)| group.is_complete());
        complete.map(|(index, _)| *index).collect()
    }

    /// Hashes of the complete groups, by index.
    #[must_use]
    pub fn hashes(&self) -> BTreeMap<u64, String> {
        let complete = self
            .by_index
            .iter()
            .filter(|(_, group)| group.is_complete());
        complete
            .map(|(index, group)| (*index, group.hash().unwrap_or_default().to_owned()))
            .collect()
    }

    /// The groups, by index.
    pub fn iter(&self) -> impl Iterator<Item = (&u64, &Group)> {
        self.by_index.iter()
    }

    /// Every snapshot object.
    pub fn objects(&self) -> impl Iterator<Item = &Arc<SnapshotMeta>> {
        self.by_index.values().flat_map(Group::objects)
    }
}

/// The snapshot that contains the current selection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LatestSnapshot {
    /// Name of the master.
    pub name: String,
    /// Index of the snapshot.
    pub index: u64,
    /// Hash of the snapshot's content.
    pub hash: String,
}

/// Index of the group that a snapshot belongs to.
#[must_use]
pub(crate) fn index_of(snapshot: &SnapshotMeta) -> Option<u64> {
    snapshot.labels().get(labels::RESOURCE_INDEX)?.parse().ok()
}

pub(crate) fn annotation<'a>(snapshot: &'a SnapshotMeta, key: &str) -> Option<&'a str> {
    snapshot.annotations().get(key).map(String::as_str)
}

/// The rules within a version, from the annotation of its master.
#[must_use]
pub fn cluster_rules_of(master: &SnapshotMeta) -> Vec<ClusterRules> {
    let rules = annotation(master, keys::ADDON_CLUSTER_VALUES);
    rules
        .and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

/// The metadata in the form that the watch delivers.
#[must_use]
pub fn meta_of(metadata: kube_core::ObjectMeta) -> SnapshotMeta {
    use kube_core::metadata::PartialObjectMetaExt;
    metadata.into_response_partial::<Snapshot>()
}

/// The index of a policy snapshot. The latest one has the highest.
#[must_use]
pub fn policy_index(snapshot: &PolicySnapshot) -> Option<u64> {
    snapshot.labels().get(labels::POLICY_INDEX)?.parse().ok()
}

/// Reads an annotation that has one word, which may be empty, for each object of a part. With another number of words,
/// nothing is known.
pub(crate) fn per_object<T: Clone>(
    part: &Snapshot,
    key: &str,
    read: fn(&str) -> T,
) -> Vec<Option<T>> {
    let (count, text) = (
        part.spec.selected_resources.len(),
        part.annotations().get(key),
    );
    let words = text.into_iter().flat_map(|text| text.split(' '));
    match Vec::from_iter(words.map(|it| (!it.is_empty()).then(|| read(it)))) {
        all if all.len() == count => all,
        _ => vec![None; count],
    }
}

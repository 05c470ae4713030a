//! The content of a cache: existing and deleted objects, and the changes by a list. No locks, no watch.
//!
//! Versions: the resourceVersions of one kind on one server are increasing numbers, and a deletion has one, too
//! (KEP-5504). They order the events of a watch and the responses to our writes. A list is different. It is a
//! consistent read, so it overrides everything that was known before it started, whatever the numbers are (a server
//! that was restored from a backup continues with lower ones). For this reason there is an *epoch*, the number of lists
//! started so far. A write of ours that was added in the current epoch may be newer than the list.
//!
//! For an object that can't be read, its metadata is stored next to its last readable state. A newer state replaces
//! both.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use windlass_api::ObjectKey;

use super::Unreadable;
use super::entry::{CacheEntry, Codec, ObjectRevision};
use super::object::{ErasedObject, ObjectCodec};

/// Maximum number of remembered deleted objects.
const MAX_TOMBSTONES: usize = 4096;

/// The source of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ObjectOrigin {
    /// The watch.
    Watch,
    /// The response to one of our writes.
    Own,
}

/// A [`super::Change`] of an object of any kind.
pub(super) struct StoreChange {
    pub(super) key: ObjectKey,
    pub(super) old: Option<Arc<CacheEntry>>,
    pub(super) new: Option<Arc<CacheEntry>>,
}

/// One row of a list; no object if the cache already had exactly this state when the row arrived.
pub(super) type CacheListRow = (ObjectKey, Option<Arc<CacheEntry>>);

/// The changes that a list causes.
pub(super) struct ListOutcome {
    pub(super) changes: Vec<StoreChange>,
    /// Objects that the list lacks, and that this process wrote during the list. They may have been created after it
    /// or deleted before it. If they exist, the watch will report them.
    pub(super) doubtful: Vec<ObjectKey>,
    /// Objects that can't be read since their latest version.
    pub(super) newly_unreadable: Vec<Unreadable>,
}

/// The objects of a cache, with their indexes and tombstones.
pub(super) struct CacheStore {
    objects: BTreeMap<Arc<ObjectKey>, StoredObject>,
    kind: Arc<dyn ObjectCodec>,
    codec: Option<Arc<Codec>>,
    index_names: Vec<&'static str>,
    indexes: Vec<HashMap<Arc<str>, IndexedKeys>>,
    tombstones: Tombstones,
    unreadable: BTreeMap<ObjectKey, Unreadable>,
    epoch: u64,
}

/// The objects for one value of an index. Many indexes have only one per value, and a set with one element needs more
/// than half a KiB.
enum IndexedKeys {
    One(Arc<ObjectKey>),
    Many(BTreeSet<Arc<ObjectKey>>),
}

impl IndexedKeys {
    fn iter(&self) -> impl Iterator<Item = &Arc<ObjectKey>> {
        let (one, many) = match self {
            Self::One(key) => (Some(key), None),
            Self::Many(keys) => (None, Some(keys)),
        };
        one.into_iter().chain(many.into_iter().flatten())
    }

    fn insert(&mut self, key: &Arc<ObjectKey>) {
        match self {
            Self::One(known) if known == key => {}
            Self::One(known) => {
                *self = Self::Many(BTreeSet::from([Arc::clone(known), Arc::clone(key)]));
            }
            Self::Many(keys) => {
                keys.insert(Arc::clone(key));
            }
        }
    }

    /// Removes a key, and returns whether none is left.
    fn remove(&mut self, key: &ObjectKey) -> bool {
        match self {
            Self::One(known) => **known == *key,
            Self::Many(keys) => {
                keys.remove(key);
                keys.is_empty()
            }
        }
    }
}

struct StoredObject {
    object: Arc<CacheEntry>,
    /// The epoch in which we added a write that the watch has not reported yet.
    pending: Option<u64>,
}

impl CacheStore {
    pub(super) fn new(
        kind: Arc<dyn ObjectCodec>,
        index_names: Vec<&'static str>,
        codec: Option<Codec>,
    ) -> Self {
        Self {
            objects: BTreeMap::new(),
            indexes: index_names.iter().map(|_| HashMap::new()).collect(),
            kind,
            codec: codec.map(Arc::new),
            index_names,
            tombstones: Tombstones::default(),
            unreadable: BTreeMap::new(),
            epoch: 0,
        }
    }

    pub(super) const fn has_deltas(&self) -> bool {
        self.codec.is_some()
    }

    pub(super) fn len(&self) -> usize {
        self.objects.len()
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<Arc<CacheEntry>> {
        self.objects.get(key).map(|entry| Arc::clone(&entry.object))
    }

    pub(super) fn list(&self) -> Vec<Arc<CacheEntry>> {
        let entries = self.objects.values();
        entries.map(|entry| Arc::clone(&entry.object)).collect()
    }

    pub(super) fn in_namespace(&self, namespace: &str) -> Vec<Arc<CacheEntry>> {
        self.objects
            .range::<ObjectKey, _>(&ObjectKey::namespaced(namespace, "")..)
            .take_while(|(key, _)| key.namespace == namespace)
            .map(|(_, entry)| Arc::clone(&entry.object))
            .collect()
    }

    pub(super) fn index_position(&self, index: &str) -> Option<usize> {
        self.index_names.iter().position(|name| *name == index)
    }

    /// The objects with a value of the index at that position.
    pub(super) fn by_index(
        &self,
        position: usize,
        value: &str,
    ) -> impl Iterator<Item = (&ObjectKey, &Arc<CacheEntry>)> {
        let keys = self.indexes[position]
            .get(value)
            .into_iter()
            .flat_map(IndexedKeys::iter);
        keys.filter_map(|key| Some((&**key, &self.objects.get(key)?.object)))
    }

    /// How many objects have a value of the index at that position.
    pub(super) fn count_by_index(&self, position: usize, value: &str) -> usize {
        match self.indexes[position].get(value) {
            None => 0,
            Some(IndexedKeys::One(_)) => 1,
            Some(IndexedKeys::Many(keys)) => keys.len(),
        }
    }

    /// The values that objects have for the index at that position, in any order.
    pub(super) fn index_values(&self, position: usize) -> impl Iterator<Item = &str> {
        self.indexes[position].keys().map(|value| &**value)
    }

    /// The form in which an object is stored.
    pub(super) fn new_entry(&self, object: Arc<dyn ErasedObject>) -> Arc<CacheEntry> {
        let mut indexed = Vec::new();
        for (position, map) in self.indexes.iter().enumerate() {
            for value in self.kind.index_values(position, &*object) {
                let known = map.get_key_value(value.as_str());
                indexed.push((
                    position,
                    known.map_or_else(|| value.into(), |(known, _)| Arc::clone(known)),
                ));
            }
        }
        CacheEntry::new(object, indexed, self.codec.clone())
    }

    /// Whether the cache contains exactly this state of this object.
    pub(super) fn has_same_revision(&self, key: &ObjectKey, object: &dyn ErasedObject) -> bool {
        self.objects
            .get(key)
            .is_some_and(|entry| entry.object.revision() == ObjectRevision::of(object.metadata()))
    }

    pub(super) fn unreadable_objects(&self) -> Vec<Unreadable> {
        self.unreadable.values().cloned().collect()
    }

    pub(super) fn is_unreadable(&self, key: &ObjectKey) -> bool {
        self.unreadable.contains_key(key)
    }

    /// Records an unreadable object. Returns false if the cache already has this version or a later one.
    pub(super) fn put_unreadable(&mut self, object: &Unreadable) -> bool {
        let at = version_of(&object.metadata);
        let known = self.objects.get(&object.key).filter(|entry| {
            entry.object.revision().uid == object.metadata.uid.as_deref()
                && entry.object.revision().version() >= at
        });
        let noted = self.unreadable.get(&object.key).is_some_and(|noted| {
            noted.metadata.resource_version == object.metadata.resource_version
        });
        if known.is_some() || noted {
            return false;
        }
        self.unreadable.insert(object.key.clone(), object.clone());
        true
    }

    /// Whether one of these objects is known only from a write of ours.
    pub(super) fn has_unconfirmed_write(&self, keys: &[ObjectKey]) -> bool {
        keys.iter().any(|key| {
            self.objects
                .get(key)
                .is_some_and(|entry| entry.pending.is_some())
        })
    }

    /// Adds an object. None if that changes nothing.
    pub(super) fn apply(
        &mut self,
        object: Arc<dyn ErasedObject>,
        source: ObjectOrigin,
    ) -> Option<StoreChange> {
        let key = ObjectKey::of_metadata(object.metadata());
        let state = ObjectRevision::of(object.metadata());
        if source == ObjectOrigin::Own && is_gone(&*object) {
            return self.remove(&key, state.uid, state.version());
        }
        if !self.tombstones.admit(state) {
            return None;
        }
        let pending = (source == ObjectOrigin::Own).then_some(self.epoch);
        if let Some(noted) = self.unreadable.get(&key) {
            if state.version() <= version_of(&noted.metadata) {
                return None;
            }
            self.unreadable.remove(&key);
            return Some(self.put(key, self.new_entry(object), pending));
        }
        if let Some(entry) = self.objects.get_mut(&key)
            && !is_newer(entry.object.revision(), state)
        {
            if source == ObjectOrigin::Watch && entry.object.revision() == state {
                entry.pending = None;
            }
            return None;
        }
        Some(self.put(key, self.new_entry(object), pending))
    }

    /// Records a deletion, with its version if that is known. None if that changes nothing.
    pub(super) fn remove(
        &mut self,
        key: &ObjectKey,
        uid: Option<&str>,
        at: Option<u64>,
    ) -> Option<StoreChange> {
        self.tombstones.record_deletion(uid, at, self.epoch);
        let is_it = |noted: &Unreadable| uid.is_none() || noted.metadata.uid.as_deref() == uid;
        if self.unreadable.get(key).is_some_and(is_it) {
            self.unreadable.remove(key);
        }
        let entry = self.objects.get(key)?;
        // Another object may have taken the name. An object that has left the selector's view may have been written
        // since, and be in view again.
        let another = uid.is_some() && entry.object.revision().uid != uid;
        let written_since =
            entry.pending.is_some() && at.is_some() && entry.object.revision().version() > at;
        if another || written_since {
            return None;
        }
        self.drop_entry(key)
    }

    /// Starts a list, which overrides everything that is known now.
    pub(super) fn begin_list(&mut self) {
        self.epoch += 1;
    }

    /// Replaces the content with a complete list, but keeps our writes from after its start.
    pub(super) fn finish_list(
        &mut self,
        listed: Vec<CacheListRow>,
        unreadable: Vec<Unreadable>,
    ) -> ListOutcome {
        let mut changes = Vec::new();
        let mut keys = HashSet::with_capacity(listed.len());
        let mut newest = None;
        let known = std::mem::take(&mut self.unreadable);
        let mut newly_unreadable = Vec::new();
        for object in unreadable {
            newest = newest.max(version_of(&object.metadata));
            // The last readable state stays if it belongs to the same object.
            let entry = self.objects.get(&object.key);
            if entry
                .is_some_and(|entry| entry.object.revision().uid == object.metadata.uid.as_deref())
            {
                keys.insert(object.key.clone());
            }
            let version = &object.metadata.resource_version;
            let noted = known.get(&object.key);
            if noted.is_none_or(|noted| noted.metadata.resource_version != *version) {
                newly_unreadable.push(object.clone());
            }
            self.unreadable.insert(object.key.clone(), object);
        }
        for (key, object) in listed {
            match object {
                Some(object) => {
                    newest = newest.max(object.revision().version());
                    changes.extend(self.apply_listed(key.clone(), object));
                }
                None => newest = newest.max(self.confirm_listed(&key)),
            }
            keys.insert(key);
        }
        let mut doubtful = Vec::new();
        let mut gone = Vec::new();
        let missing = |(key, _): &(&Arc<ObjectKey>, _)| !keys.contains(&***key);
        for (key, entry) in self.objects.iter().filter(missing) {
            let newer_than_list = entry.object.revision().version() > newest || newest.is_none();
            if entry.pending == Some(self.epoch) && newer_than_list {
                doubtful.push(ObjectKey::clone(key));
            } else {
                let at_the_earliest = newest.max(entry.object.revision().version());
                gone.push((
                    Arc::clone(key),
                    entry.object.revision().uid.map(str::to_owned),
                    at_the_earliest,
                ));
            }
        }
        for (key, uid, at) in gone {
            self.tombstones
                .record_deletion(uid.as_deref(), at, self.epoch);
            changes.extend(self.drop_entry(&key));
        }
        ListOutcome {
            changes,
            doubtful,
            newly_unreadable,
        }
    }

    pub(super) fn apply_listed(
        &mut self,
        key: ObjectKey,
        object: Arc<CacheEntry>,
    ) -> Option<StoreChange> {
        if !self.tombstones.admit_listed(object.revision(), self.epoch) {
            return None;
        }
        if let Some(entry) = self.objects.get_mut(&key) {
            if entry.object.revision() == object.revision() {
                entry.pending = None;
                return None;
            }
            if entry.pending == Some(self.epoch)
                && !is_newer(entry.object.revision(), object.revision())
            {
                return None;
            }
        }
        Some(self.put(key, object, None))
    }

    /// The row of the list shows the object at the time when the row arrived. This process may have written the
    /// object since.
    fn confirm_listed(&mut self, key: &ObjectKey) -> Option<u64> {
        let epoch = self.epoch;
        let entry = self.objects.get_mut(key)?;
        if entry.pending != Some(epoch) {
            entry.pending = None;
            return entry.object.revision().version();
        }
        None
    }

    fn put(
        &mut self,
        key: ObjectKey,
        object: Arc<CacheEntry>,
        pending: Option<u64>,
    ) -> StoreChange {
        // Most changes leave the indexes as they are.
        if let Some(entry) = self.objects.get_mut(&key)
            && entry.object.indexed == object.indexed
        {
            entry.pending = pending;
            let old = Some(std::mem::replace(&mut entry.object, Arc::clone(&object)));
            let new = Some(object);
            return StoreChange { key, old, new };
        }
        let old = self.drop_entry(&key).and_then(|change| change.old);
        let shared = Arc::new(key.clone());
        for (position, value) in &object.indexed {
            self.indexes[*position]
                .entry(Arc::clone(value))
                .and_modify(|keys| keys.insert(&shared))
                .or_insert_with(|| IndexedKeys::One(Arc::clone(&shared)));
        }
        self.objects.insert(
            shared,
            StoredObject {
                object: Arc::clone(&object),
                pending,
            },
        );
        StoreChange {
            key,
            old,
            new: Some(object),
        }
    }

    fn drop_entry(&mut self, key: &ObjectKey) -> Option<StoreChange> {
        let entry = self.objects.remove(key)?;
        for (position, value) in &entry.object.indexed {
            let map = &mut self.indexes[*position];
            if map.get_mut(value).is_some_and(|keys| keys.remove(key)) {
                map.remove(value);
            }
        }
        Some(StoreChange {
            key: key.clone(),
            old: Some(entry.object),
            new: None,
        })
    }
}

/// Deletions by UID, so that a late answer to a write can't restore an object. A state that is newer than the
/// deletion can: a watch with a selector also reports a deletion when an object leaves its view, and the object may
/// come back.
#[derive(Default)]
struct Tombstones {
    by_uid: HashMap<String, Tombstone>,
    order: VecDeque<String>,
}

struct Tombstone {
    /// Version of the deletion, if it is known.
    at: Option<u64>,
    epoch: u64,
}

impl Tombstones {
    fn record_deletion(&mut self, uid: Option<&str>, at: Option<u64>, epoch: u64) {
        let Some(uid) = uid else { return };
        if let Some(tombstone) = self.by_uid.get_mut(uid) {
            tombstone.at = tombstone.at.max(at);
            tombstone.epoch = epoch;
            return;
        }
        self.by_uid.insert(uid.to_owned(), Tombstone { at, epoch });
        self.order.push_back(uid.to_owned());
        while self.order.len() > MAX_TOMBSTONES {
            if let Some(oldest) = self.order.pop_front() {
                self.by_uid.remove(&oldest);
            }
        }
    }

    fn admit(&mut self, object: ObjectRevision<'_>) -> bool {
        let Some((uid, tombstone)) = object.uid.and_then(|uid| self.by_uid.get_key_value(uid))
        else {
            return true;
        };
        let newer =
            matches!((object.version(), tombstone.at), (Some(version), Some(at)) if version > at);
        if newer {
            let uid = uid.clone();
            self.by_uid.remove(&uid);
        }
        newer
    }

    /// A list overrides what was recorded before it started.
    fn admit_listed(&mut self, object: ObjectRevision<'_>, epoch: u64) -> bool {
        if let Some(uid) = object.uid
            && self
                .by_uid
                .get(uid)
                .is_some_and(|tombstone| tombstone.epoch < epoch)
        {
            self.by_uid.remove(uid);
        }
        self.admit(object)
    }
}

/// The resourceVersion of an object as a number. The versions of one kind on one server are increasing.
#[must_use]
pub fn version<K: Resource>(object: &K) -> Option<u64> {
    version_of(object.meta())
}

pub(super) fn version_of(metadata: &ObjectMeta) -> Option<u64> {
    metadata.resource_version.as_deref()?.parse().ok()
}

fn is_newer(old: ObjectRevision<'_>, new: ObjectRevision<'_>) -> bool {
    match (old.version(), new.version()) {
        (Some(old), Some(new)) => new > old,
        _ => old.resource_version != new.resource_version,
    }
}

/// Whether the answer to a write shows the last state of an object: it is being deleted, and nothing blocks that.
fn is_gone(object: &dyn ErasedObject) -> bool {
    let meta = object.metadata();
    meta.deletion_timestamp.is_some()
        && meta.deletion_grace_period_seconds == Some(0)
        && meta.finalizers.as_ref().is_none_or(Vec::is_empty)
}

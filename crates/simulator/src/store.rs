//! Stores objects and their change history, like etcd.
//!
//! Objects are stored by resource (`deployments.apps`) and key (`namespace/name`, or only the name). Keys sort in the
//! order in which an API server lists objects.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::signal::{Signal, Waiter};

use crate::kinds::{JsonObjectExt, Kind, text};

pub(crate) type StoredValue = Arc<Value>;

/// The maximum number of changes kept per resource.
const MAX_EVENTS: usize = 4096;

/// The location of an object in the store.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StorageKey {
    /// The group-qualified resource name, such as `deployments.apps`.
    pub(crate) resource: String,
    pub(crate) key: String,
}

impl StorageKey {
    pub(crate) fn new(resource: impl Into<String>, key: impl Into<String>) -> Self {
        let (resource, key) = (resource.into(), key.into());
        Self { resource, key }
    }
}

/// One change of an object. `old` is `None` for a creation, and `new` is `None` for a deletion.
#[derive(Debug)]
pub(crate) struct StoreEvent {
    pub(crate) revision: u64,
    pub(crate) old: Option<StoredValue>,
    pub(crate) new: Option<StoredValue>,
}

#[derive(Clone, Debug, Default)]
struct ResourceTable {
    objects: BTreeMap<String, StoredValue>,
    log: VecDeque<Arc<StoreEvent>>,
    /// Changes up to this revision have been dropped from `log`.
    compacted: u64,
}

/// All objects of a server. A clone serves as a backup.
#[derive(Clone, Debug, Default)]
pub(crate) struct VersionedStore {
    revision: u64,
    /// Changes up to this revision have been dropped for all resources.
    compacted: u64,
    tables: BTreeMap<String, ResourceTable>,
    /// Maps an owner's UID to its dependents.
    owned: BTreeMap<String, BTreeSet<StorageKey>>,
    uids: BTreeMap<String, StorageKey>,
}

/// Wakes the watches of a resource when it changes. This is separate from [`VersionedStore`], which a restore replaces.
#[derive(Debug, Default)]
pub(crate) struct WatchSignals {
    by_resource: BTreeMap<String, Signal>,
}

impl WatchSignals {
    pub(crate) fn subscribe(&mut self, resource: &str) -> Waiter {
        let signal = self.by_resource.entry(resource.to_owned()).or_default();
        signal.waiter()
    }

    pub(crate) fn notify(&self, resource: &str) {
        if let Some(signal) = self.by_resource.get(resource) {
            signal.notify();
        }
    }

    pub(crate) fn notify_all(&self) {
        self.by_resource.values().for_each(Signal::notify);
    }
}

pub(crate) fn key(namespace: &str, name: &str) -> String {
    match namespace {
        "" => name.to_owned(),
        namespace => format!("{namespace}/{name}"),
    }
}

pub(crate) fn key_of(object: &Value) -> String {
    let (namespace, name) = namespaced_name(object);
    key(namespace, name)
}

pub(crate) fn namespaced_name(object: &Value) -> (&str, &str) {
    let metadata = &object["metadata"];
    (text(metadata, "/namespace"), text(metadata, "/name"))
}

/// Returns the UIDs in an object's owner references.
pub(crate) fn owner_uids(object: &Value) -> impl Iterator<Item = &str> {
    let owners = object["metadata"]["ownerReferences"].items();
    owners.map(|owner| text(owner, "/uid"))
}

impl VersionedStore {
    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    pub(crate) fn get(&self, kind: &Kind, key: &str) -> Option<&StoredValue> {
        self.get_by_resource(&kind.storage_name(), key)
    }

    pub(crate) fn at(&self, place: &StorageKey) -> Option<&StoredValue> {
        self.get_by_resource(&place.resource, &place.key)
    }

    pub(crate) fn get_by_resource(&self, resource: &str, key: &str) -> Option<&StoredValue> {
        self.tables.get(resource)?.objects.get(key)
    }

    /// Lists a resource's objects in key order. An empty `namespace` means all namespaces.
    pub(crate) fn list(
        &self,
        resource: &str,
        namespace: &str,
    ) -> impl Iterator<Item = (&String, &StoredValue)> {
        let from = key(namespace, "");
        let table = self.tables.get(resource);
        let objects = table.into_iter().flat_map({
            let from = from.clone();
            move |table| table.objects.range(from.clone()..)
        });
        objects.take_while(move |(key, _)| key.starts_with(&from))
    }

    pub(crate) fn all_objects(&self) -> impl Iterator<Item = (StorageKey, &StoredValue)> {
        self.tables.iter().flat_map(|(resource, table)| {
            let objects = table.objects.iter();
            objects.map(move |(key, object)| (StorageKey::new(resource, key), object))
        })
    }

    /// Returns a resource's objects as they were at a revision, or `None` if that revision has been compacted.
    pub(crate) fn list_at_revision(
        &self,
        resource: &str,
        revision: u64,
    ) -> Option<BTreeMap<String, StoredValue>> {
        let events = self.events_since(resource, revision)?;
        let table = self.tables.get(resource);
        let mut objects = table.map(|table| table.objects.clone()).unwrap_or_default();
        for event in events.iter().rev() {
            let key = key_of(event.new.as_ref().or(event.old.as_ref())?);
            match &event.old {
                Some(old) => drop(objects.insert(key, Arc::clone(old))),
                None => drop(objects.remove(&key)),
            }
        }
        Some(objects)
    }

    /// Returns a resource's changes after a revision, or `None` if that revision has been compacted.
    pub(crate) fn events_since(
        &self,
        resource: &str,
        revision: u64,
    ) -> Option<Vec<Arc<StoreEvent>>> {
        if revision < self.compacted_revision(resource) {
            return None;
        }
        let Some(table) = self.tables.get(resource) else {
            return Some(Vec::new());
        };
        let from = table
            .log
            .partition_point(|event| event.revision <= revision);
        Some(table.log.range(from..).cloned().collect())
    }

    /// Returns the oldest revision from which a watch of this resource can resume.
    pub(crate) fn compacted_revision(&self, resource: &str) -> u64 {
        let table = self.tables.get(resource);
        table.map_or(0, |table| table.compacted).max(self.compacted)
    }

    /// Stores an object, and returns it with its new resourceVersion.
    pub(crate) fn put(&mut self, resource: &str, mut object: Value) -> StoredValue {
        self.revision += 1;
        object["metadata"]["resourceVersion"] = json!(self.revision.to_string());
        let key = key_of(&object);
        let object = Arc::new(object);
        let table = self.tables.entry(resource.to_owned()).or_default();
        let old = table.objects.insert(key.clone(), Arc::clone(&object));
        self.update_indexes(resource, &key, old.as_deref(), Some(&object));
        self.record_event(resource, old, Some(Arc::clone(&object)));
        object
    }

    /// Stores an object with the resourceVersion that it has.
    pub(crate) fn put_unchanged(&mut self, resource: &str, object: Value) {
        let own: u64 = text(&object, "/metadata/resourceVersion")
            .parse()
            .unwrap_or(1);
        let latest = self.revision.max(own);
        self.revision = own.saturating_sub(1);
        self.put(resource, object);
        self.revision = latest;
    }

    /// Removes an object, and returns its last state.
    pub(crate) fn remove(&mut self, resource: &str, key: &str) -> Option<StoredValue> {
        let old = self.tables.get_mut(resource)?.objects.remove(key)?;
        self.revision += 1;
        self.update_indexes(resource, key, Some(&old), None);
        self.record_event(resource, Some(Arc::clone(&old)), None);
        Some(old)
    }

    fn record_event(&mut self, resource: &str, old: Option<StoredValue>, new: Option<StoredValue>) {
        let revision = self.revision;
        if let Some(table) = self.tables.get_mut(resource) {
            table
                .log
                .push_back(Arc::new(StoreEvent { revision, old, new }));
            if table.log.len() > MAX_EVENTS
                && let Some(event) = table.log.pop_front()
            {
                table.compacted = event.revision;
            }
        }
    }

    fn update_indexes(
        &mut self,
        resource: &str,
        key: &str,
        old: Option<&Value>,
        new: Option<&Value>,
    ) {
        let place = StorageKey::new(resource, key);
        let uid =
            |object: Option<&Value>| object.map(|object| text(object, "/metadata/uid").to_owned());
        let (before, after) = (uid(old), uid(new));
        if before != after {
            before.iter().for_each(|uid| drop(self.uids.remove(uid)));
            self.uids.extend(after.map(|uid| (uid, place.clone())));
        }
        let owners = |object: Option<&Value>| -> BTreeSet<String> {
            object
                .into_iter()
                .flat_map(owner_uids)
                .map(str::to_owned)
                .collect()
        };
        let (before, after) = (owners(old), owners(new));
        for uid in before.difference(&after) {
            if let Some(places) = self.owned.get_mut(uid) {
                places.remove(&place);
                if places.is_empty() {
                    self.owned.remove(uid);
                }
            }
        }
        for uid in after.difference(&before) {
            self.owned
                .entry(uid.clone())
                .or_default()
                .insert(place.clone());
        }
    }

    /// Returns the objects that have an owner reference to this UID.
    pub(crate) fn owned_by(&self, uid: &str) -> Vec<StorageKey> {
        self.owned.get(uid).into_iter().flatten().cloned().collect()
    }

    /// Finds an object by its UID.
    pub(crate) fn find_by_uid(&self, uid: &str) -> Option<&StorageKey> {
        self.uids.get(uid)
    }

    pub(crate) fn exists(&self, uid: &str) -> bool {
        self.uids.contains_key(uid)
    }

    /// Drops the change history, like an etcd compaction.
    pub(crate) fn compact(&mut self) {
        self.compacted = self.revision;
        self.tables.values_mut().for_each(|table| table.log.clear());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(name: &str, data: u8) -> Value {
        json!({ "metadata": { "name": name, "uid": name }, "data": data })
    }

    #[test]
    fn history_can_be_read_until_it_is_compacted() {
        let mut store = VersionedStore::default();
        store.put("things", object("a", 1));
        store.put("things", object("b", 1));
        let at = store.revision();
        store.put("things", object("a", 2));
        store.remove("things", "b");
        let events = store.events_since("things", at).unwrap();
        let kinds: Vec<(bool, bool)> = events
            .iter()
            .map(|event| (event.old.is_some(), event.new.is_some()))
            .collect();
        assert_eq!(kinds, [(true, true), (true, false)]);
        let before = store.list_at_revision("things", at).unwrap();
        assert_eq!((before["a"]["data"].clone(), before.len()), (json!(1), 2));
        store.compact();
        assert!(
            store.events_since("things", at).is_none()
                && store.list_at_revision("things", at).is_none()
        );
        assert_eq!(
            store
                .events_since("things", store.revision())
                .unwrap()
                .len(),
            0
        );
    }

    #[test]
    fn owner_index_tracks_added_and_removed_dependents() {
        let mut store = VersionedStore::default();
        let mut owned = object("b", 1);
        owned["metadata"]["ownerReferences"] = json!([{ "uid": "a" }]);
        store.put("things", owned);
        assert_eq!(store.owned_by("a").len(), 1);
        store.remove("things", "b");
        assert_eq!((store.owned_by("a").len(), store.exists("b")), (0, false));
    }
}

//! Caches the objects of a watch, by key and by index, and reports every change once, in order.
//!
//! This works for typed objects, for `DynamicObject`, and for `PartialObjectMeta` of either. An
//! `Api<PartialObjectMeta<K>>` itself requests only metadata from the server ([`Cache::start_metadata`] creates one
//! for a kind that is known only at run time).
//!
//! A list replaces the whole content at once: readers see either the old or the new content, and only differences are
//! reported. Errors never empty a cache. If a kind can't be listed, or the server does not know it (yet), the cache
//! retries forever, and [`Cache::failure`] returns the reason.
//!
//! An object that can't be read, perhaps because a later version has written it, does not affect the others. Its last
//! readable state stays. If there is none, [`Cache::get`] and lists omit the object, although it exists. So before
//! treating a missing object as deleted, check [`Cache::is_unreadable`] or [`Cache::unreadable`].
//!
//! Read-your-writes: [`Cache::observe`] adds the answer to a write, so that the next reconcile sees it without
//! waiting for the watch. Deletions are remembered for a while, so that a late answer can't restore an object.

mod content;
mod delta;
mod entry;

mod feed;
mod field;
mod object;
pub mod once;
mod outage;
mod set;
mod sizes;
mod source;
mod store;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::{ApiResource, DynamicObject, PartialObjectMeta};
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;

use crate::error::ApiError;
use crate::managed_fields::strip_and_decode;
use content::SharedStore;
pub use delta::DeltaText;
pub use entry::Similar;
use entry::{CacheEntry, Codec};
use object::{ErasedObject, ObjectCodec, downcast_object, trim_metadata};
pub use set::CacheSet;
pub use store::version;

/// An object on the server whose current state can't be read.
#[derive(Clone, Debug)]
pub struct Unreadable {
    /// The plural name of the object's kind.
    pub resource: String,
    /// The object's namespace and name.
    pub key: ObjectKey,
    /// The object's metadata. Labels and owner references identify its owner.
    pub metadata: Box<ObjectMeta>,
    /// Which field can't be read, and why. This does not quote texts from the object.
    pub error: String,
}

impl std::fmt::Display for Unreadable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} {} can't be read: {}",
            self.resource, self.key, self.error
        )
    }
}

/// One change of one object.
#[derive(Debug)]
pub struct Change<K> {
    /// The object's namespace and name.
    pub key: ObjectKey,
    /// The old state; none if it is new.
    pub old: Option<Arc<K>>,
    /// The new state; none if it was deleted.
    pub new: Option<Arc<K>>,
    /// Whether the change comes from the cache's first list.
    pub initial: bool,
}

/// A secondary index: the values by which an object can be found.
pub struct Index<K> {
    /// Name of the index.
    pub name: &'static str,
    /// Values of an object.
    pub values: fn(&K) -> Vec<String>,
}

/// The function that is called for changes.
pub type OnChange<K> = Arc<dyn Fn(&Change<K>) + Send + Sync>;

/// Options for the objects of a cache.
pub struct CacheOptions<K> {
    /// Secondary indexes.
    pub indexes: Vec<Index<K>>,
    /// Removes unneeded data when an object is decoded; managedFields are always removed. It must keep name,
    /// namespace, uid and resourceVersion.
    pub trim: Option<fn(&mut K)>,
    /// Called for every change, in order, after the cache contains it. It must be quick, and can read any cache. It
    /// must not call [`Cache::observe`] on its own cache, which is waiting for it.
    pub on_change: OnChange<K>,
}

impl<K> Default for CacheOptions<K> {
    fn default() -> Self {
        Self {
            indexes: Vec::new(),
            trim: None,
            on_change: Arc::new(|_| {}),
        }
    }
}

impl<K> ObjectCodec for CacheOptions<K>
where
    K: Resource + DeserializeOwned + Send + Sync + 'static,
{
    fn decode(&self, text: &str) -> serde_json::Result<Arc<dyn ErasedObject>> {
        Ok(trim_and_erase_type(strip_and_decode(text)?, self.trim))
    }

    fn index_values(&self, position: usize, object: &dyn ErasedObject) -> Vec<String> {
        match (self.indexes.get(position), <dyn Any>::downcast_ref(object)) {
            (Some(index), Some(object)) => (index.values)(object),
            _ => Vec::new(),
        }
    }

    fn report(
        &self,
        key: ObjectKey,
        [old, new]: [Option<Arc<dyn ErasedObject>>; 2],
        initial: bool,
    ) {
        (self.on_change)(&Change {
            key,
            old: old.and_then(downcast_object),
            new: new.and_then(downcast_object),
            initial,
        });
    }
}

/// The objects of one watch, by key and by index. Clones share the cache.
pub struct Cache<K> {
    content: Arc<SharedStore>,

    trim: Option<fn(&mut K)>,
}

impl<K> Clone for Cache<K> {
    fn clone(&self) -> Self {
        Self {
            content: Arc::clone(&self.content),

            trim: self.trim,
        }
    }
}

impl Cache<PartialObjectMeta<DynamicObject>> {
    /// Starts to watch the metadata of a kind that is known only at run time, in one namespace or in all.
    #[must_use]
    pub fn start_metadata(
        name: &'static str,
        client: &Client,
        kind: &ApiResource,
        namespace: Option<&str>,
        config: watcher::Config,
        options: CacheOptions<PartialObjectMeta<DynamicObject>>,
    ) -> Self {
        let api = match namespace {
            Some(namespace) => Api::namespaced_with(client.clone(), namespace, kind),
            None => Api::all_with(client.clone(), kind),
        };
        Self::start(name, api, config, options)
    }
}

impl<K> Cache<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Starts to watch. The task ends with [`Self::stop`]. Only the selectors, the page size and the timeout of the
    /// configuration apply. Lists are always consistent reads.
    #[must_use]
    pub fn start(
        name: &'static str,
        api: Api<K>,
        config: watcher::Config,
        options: CacheOptions<K>,
    ) -> Self {
        Self::detached(name, options).watch(name, api, config)
    }

    /// As [`Self::start`], for very many similar objects. Those that were not used for a while are delta-encoded: they
    /// take about a tenth of the memory, and reading them takes longer.
    #[must_use]
    pub fn start_packed(
        name: &'static str,
        api: Api<K>,
        config: watcher::Config,
        options: CacheOptions<K>,
        similar: Similar,
    ) -> Self
    where
        K: Serialize,
    {
        Self::new(name, options, Some(Codec::new::<K>(similar))).watch(name, api, config)
    }

    fn watch(self, name: &'static str, api: Api<K>, config: watcher::Config) -> Self {
        let url = api.resource_url().to_owned();
        let source =
            source::ListWatchSource::new(api.into_client(), url, config, K::metadata_api());
        feed::start(name, &self.content, source);
        self
    }

    /// A cache without a watch. [`Self::start`] fills one, and tests of readers fill one manually.
    #[must_use]
    pub fn detached(name: &'static str, options: CacheOptions<K>) -> Self {
        Self::new(name, options, None)
    }

    fn new(name: &'static str, options: CacheOptions<K>, codec: Option<Codec>) -> Self {
        let mut indexes = Vec::new();
        for index in &options.indexes {
            indexes.push(index.name);
        }
        Self {
            trim: options.trim,
            content: SharedStore::new(name, Arc::new(options), indexes, codec),
        }
    }

    /// The object with that key.
    #[must_use]
    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        let entry = self.content.store.read().get(key)?;
        downcast_object(entry.object())
    }

    /// Whether there is an object with that key. This does not decode a delta-encoded object.
    #[must_use]
    pub fn contains(&self, key: &ObjectKey) -> bool {
        self.content.store.read().get(key).is_some()
    }

    /// All objects, sorted by key.
    #[must_use]
    pub fn list(&self) -> Vec<Arc<K>> {
        let objects = self.content.store.read().list();
        downcast_all(objects)
    }

    /// The objects of one namespace, sorted by name.
    #[must_use]
    pub fn in_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        let objects = self.content.store.read().in_namespace(namespace);
        downcast_all(objects)
    }

    /// The objects that have `value` in an index, sorted by key. An undeclared index finds nothing.
    #[must_use]
    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Arc<K>> {
        downcast_all(
            self.content
                .by_index(index, value, |_, entry| Arc::clone(entry)),
        )
    }

    /// The keys of the objects that have `value` in an index. This does not decode delta-encoded objects.
    #[must_use]
    pub fn keys_by_index(&self, index: &'static str, value: &str) -> Vec<ObjectKey> {
        self.content.by_index(index, value, |key, _| key.clone())
    }

    /// How many objects have `value` in an index.
    #[must_use]
    pub fn count_by_index(&self, index: &'static str, value: &str) -> usize {
        let position = self.content.index_position(index);
        position.map_or(0, |at| self.content.store.read().count_by_index(at, value))
    }

    /// The values in the index `other` of the objects that have `value` in `index`.
    #[must_use]
    pub fn values_by_index(
        &self,
        index: &'static str,
        value: &str,
        other: &'static str,
    ) -> Vec<String> {
        let other = self.content.index_position(other);
        let entries = self
            .content
            .by_index(index, value, |_, entry| Arc::clone(entry));
        let all = entries.iter().flat_map(|entry| &entry.indexed);
        let found = all.filter(|(position, _)| Some(*position) == other);
        found.map(|(_, value)| value.to_string()).collect()
    }

    /// The first value that the object of that key has for an index.
    #[must_use]
    pub fn index_value(&self, key: &ObjectKey, index: &'static str) -> Option<String> {
        let position = self.content.index_position(index)?;
        let entry = self.content.store.read().get(key)?;
        let found = entry.indexed.iter().find(|(at, _)| *at == position);
        found.map(|(_, value)| value.to_string())
    }

    /// All values of an index, in any order.
    #[must_use]
    pub fn index_values(&self, index: &'static str) -> Vec<String> {
        let position = self.content.index_position(index);
        let store = self.content.store.read();
        let values = position.into_iter().flat_map(|at| store.index_values(at));
        values.map(str::to_owned).collect()
    }

    /// How many objects there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.content.store.read().len()
    }

    /// Whether there is no object.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The objects that exist but can't be read, sorted by key.
    #[must_use]
    pub fn unreadable(&self) -> Vec<Unreadable> {
        self.content.store.read().unreadable_objects()
    }

    /// Whether the object with that key exists but can't be read, so that the cache has an older state or none.
    #[must_use]
    pub fn is_unreadable(&self, key: &ObjectKey) -> bool {
        self.content.store.read().is_unreadable(key)
    }

    /// Whether the first list is complete. Before that, a missing object proves nothing.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        self.content.synced.get()
    }

    /// For [`CacheOptions::on_change`]: whether the change comes from a list. The object may then have had other states
    /// after the old one.
    #[must_use]
    pub fn reports_list(&self) -> bool {
        self.content.reports_list.load(Ordering::SeqCst)
    }

    /// Waits until the first list is complete and reported.
    pub async fn wait_synced(&self) {
        self.content.synced.wait_for(true).await;
    }

    /// Waits until the first list is complete, or the watch fails.
    pub async fn wait_synced_or_failed(&self) {
        tokio::select! {
            biased;
            () = self.wait_synced() => {}
            () = self.wait_failing(true) => {}
        }
    }

    /// Why the watch currently does not work, if it does not.
    #[must_use]
    pub fn failure(&self) -> Option<ApiError> {
        self.content.failure()
    }

    /// Waits until the watch fails, or until it works.
    pub async fn wait_failing(&self, is_failing: bool) {
        self.content.wait_failing(is_failing).await;
    }

    /// Ends the watch's pause after an outage, and waits until its next attempt works or fails. It is for a caller that
    /// knows that the server is back. A pause that the server has asked for stays.
    pub async fn retry_after_outage(&self) {
        self.content.retry_after_outage().await;
    }

    /// The message of [`Self::failure`].
    #[must_use]
    pub fn last_error(&self) -> Option<String> {
        self.failure().map(|error| error.to_string())
    }

    /// Adds the response to one of our writes, unless the cache has a newer state. If the response shows that the
    /// object is gone (its last finalizer was removed), this removes the object.
    ///
    /// Use this only for objects that the watch covers: nothing would ever remove another one.
    pub fn observe(&self, object: K) {
        let object = trim_and_erase_type(object, self.trim);
        self.content.put(object, store::ObjectOrigin::Own);
    }

    /// Records one of our deletions; `object` is its last state. An object with finalizers still exists, so it stays
    /// until the watch reports its deletion. The same must be true for kinds with graceful deletion (Pods, Namespaces).
    pub fn observe_deleted(&self, object: &K) {
        if object.finalizers().is_empty() {
            self.content.remove(object.meta());
        }
    }

    /// Ends the watch. The content of the cache stays.
    pub fn stop(&self) {
        self.content.stop();
    }
}

fn trim_and_erase_type<K>(mut object: K, trim: Option<fn(&mut K)>) -> Arc<dyn ErasedObject>
where
    K: Resource + Send + Sync + 'static,
{
    trim_metadata(object.meta_mut());
    if let Some(trim) = trim {
        trim(&mut object);
    }
    Arc::new(object)
}

fn downcast_all<K: Send + Sync + 'static>(objects: Vec<Arc<CacheEntry>>) -> Vec<Arc<K>> {
    let mut all = Vec::with_capacity(objects.len());
    for object in objects {
        if let Some(object) = downcast_object(object.object()) {
            all.push(object);
        }
    }
    all
}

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

mod feed;
mod field;
mod outage;
mod set;
mod source;
mod store;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::{ApiResource, DynamicObject, PartialObjectMeta};
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use parking_lot::{Mutex, RwLock};
use serde::de::DeserializeOwned;
use tokio::task::JoinHandle;

use crate::clock;
use crate::error::ApiError;
use crate::signal::{Flag, Signal};
pub use set::CacheSet;
pub use store::version;
use store::{ListOutcome, Listed, Source, Store};
pub use windlass_api::ObjectKey;

/// An object on the server whose current state can't be read.
#[derive(Clone, Debug)]
pub struct Unreadable {
    /// Plural of its kind.
    pub resource: String,
    /// Which object.
    pub key: ObjectKey,
    /// Its metadata. Labels and owner references identify its owner.
    pub metadata: Box<ObjectMeta>,
    /// Which field can't be read, and why. This does not quote texts from the object.
    pub error: String,
}

/// One change of one object.
#[derive(Debug)]
pub struct Change<K> {
    /// Which object.
    pub key: ObjectKey,
    /// The old state; none if it is new.
    pub old: Option<Arc<K>>,
    /// The new state; none if it was deleted.
    pub new: Option<Arc<K>>,
    /// Whether it comes from the first list.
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

/// See the module. Clones share the cache.
pub struct Cache<K> {
    inner: Arc<Inner<K>>,
}

impl<K> Clone for Cache<K> {
    fn clone(&self) -> Self {
        Self {
            inner: Arc::clone(&self.inner),
        }
    }
}

struct Inner<K> {
    name: &'static str,
    store: RwLock<Store<K>>,
    /// Locked during a change and its report, so that reports are in order.
    order: Mutex<()>,
    trim: Option<fn(&mut K)>,
    on_change: OnChange<K>,
    synced: Flag,
    reports_list: AtomicBool,
    failure: Mutex<Option<ApiError>>,
    failure_changes: Signal,
    task: Mutex<Option<JoinHandle<()>>>,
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
        let cache = Self::detached(name, options);
        let task = clock::spawn(name, feed::run(cache.clone(), api, config));
        *cache.inner.task.lock() = Some(task);
        cache
    }

    /// A cache without a watch. [`Self::start`] fills one, and tests of readers fill one manually.
    #[must_use]
    pub fn detached(name: &'static str, options: CacheOptions<K>) -> Self {
        Self {
            inner: Arc::new(Inner {
                name,
                store: RwLock::new(Store::new(options.indexes)),
                order: Mutex::new(()),
                trim: options.trim,
                on_change: options.on_change,
                synced: Flag::default(),
                reports_list: AtomicBool::default(),
                failure: Mutex::new(None),
                failure_changes: Signal::default(),
                task: Mutex::new(None),
            }),
        }
    }

    /// The object of that key.
    #[must_use]
    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        self.read(|store| store.get(key))
    }

    /// Every object, by key.
    #[must_use]
    pub fn list(&self) -> Vec<Arc<K>> {
        self.read(|store| store.iter().map(Arc::clone).collect())
    }

    /// The objects of one namespace, by name.
    #[must_use]
    pub fn in_namespace(&self, namespace: &str) -> Vec<Arc<K>> {
        self.read(|store| store.in_namespace(namespace))
    }

    /// The objects with a value of an index, by key. An undeclared index finds nothing.
    #[must_use]
    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Arc<K>> {
        self.read(|store| store.by_index(index, value))
            .unwrap_or_else(|| {
                tracing::error!(cache = self.inner.name, index, "no such index");
                Vec::new()
            })
    }

    /// How many objects there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.read(Store::len)
    }

    /// Whether there is no object.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The objects that can't be read, by key. See the module.
    #[must_use]
    pub fn unreadable(&self) -> Vec<Unreadable> {
        self.read(|store| store.unreadable().cloned().collect())
    }

    /// Whether the object with that key exists but can't be read, so that the cache has an older state or none.
    #[must_use]
    pub fn is_unreadable(&self, key: &ObjectKey) -> bool {
        self.read(|store| store.is_unreadable(key))
    }

    /// Whether the first list is complete. Before that, a missing object proves nothing.
    #[must_use]
    pub fn is_synced(&self) -> bool {
        self.inner.synced.get()
    }

    /// For [`CacheOptions::on_change`]: whether the change comes from a list. The object may then have had other states
    /// after the old one.
    #[must_use]
    pub fn reports_list(&self) -> bool {
        self.inner.reports_list.load(Ordering::SeqCst)
    }

    /// Waits until the first list is complete and reported.
    pub async fn wait_synced(&self) {
        self.inner.synced.wait_for(true).await;
    }

    /// Why the watch currently does not work, if it does not.
    #[must_use]
    pub fn failure(&self) -> Option<ApiError> {
        self.inner.failure.lock().clone()
    }

    /// Waits until the watch fails, or until it works.
    pub async fn wait_failing(&self, is_failing: bool) {
        let mut waiter = self.inner.failure_changes.waiter();
        while self.failure().is_some() != is_failing {
            waiter.changed().await;
        }
    }

    /// The message of [`Self::failure`].
    #[must_use]
    pub fn last_error(&self) -> Option<String> {
        self.failure().map(|error| error.to_string())
    }

    /// Adds the answer to an own write, unless the cache has a newer state. If the answer shows the end of an object
    /// (its last finalizer was removed), this removes the object.
    ///
    /// Use this only for objects that the watch covers: nothing would ever remove another one.
    pub fn observe(&self, object: K) {
        let object = Arc::new(self.trimmed(object));
        self.change(|store| store.apply(object, Source::Own));
    }

    /// Records an own deletion; `object` is its last state. An object with finalizers still exists, so the watch
    /// reports its end. The same must be true for kinds with graceful deletion (Pods, Namespaces).
    pub fn observe_deleted(&self, object: &K) {
        if object.finalizers().is_empty() {
            let uid = object.meta().uid.as_deref();
            self.change(|store| store.remove(&ObjectKey::of(object), uid, store::version(object)));
        }
    }

    /// Ends the watch. The content of the cache stays.
    pub fn stop(&self) {
        if let Some(task) = self.inner.task.lock().take() {
            task.abort();
        }
    }

    fn watched(&self, object: K) {
        let object = Arc::new(self.trimmed(object));
        self.change(|store| store.apply(object, Source::Watch));
    }

    fn watched_unreadable(&self, object: &Unreadable) {
        if self.write(|store| store.put_unreadable(object)) {
            self.warn(object);
        }
    }

    fn watched_deletion<R: Resource>(&self, object: &R) {
        let uid = object.meta().uid.as_deref();
        self.change(|store| store.remove(&ObjectKey::of(object), uid, store::version(object)));
    }

    fn begin_list(&self) {
        self.write(Store::begin_list);
    }

    /// Replaces the content with a complete list. Returns objects whose state is still uncertain.
    fn finish_list(&self, listed: Vec<Listed<K>>, unreadable: Vec<Unreadable>) -> Vec<ObjectKey> {
        let initial = !self.is_synced();
        let _order = self.inner.order.lock();
        let ListOutcome {
            changes,
            doubtful,
            newly_unreadable,
        } = self.write(|store| store.finish_list(listed, unreadable));
        newly_unreadable.iter().for_each(|object| self.warn(object));
        self.inner.reports_list.store(true, Ordering::SeqCst);
        for change in changes {
            (self.inner.on_change)(&Change { initial, ..change });
        }
        self.inner.reports_list.store(false, Ordering::SeqCst);
        self.works();
        self.inner.synced.set(true);
        doubtful
    }

    fn warn(&self, object: &Unreadable) {
        tracing::warn!(
            cache = self.inner.name,
            resource = object.resource,
            object = %object.key,
            version = object.metadata.resource_version,
            error = object.error,
            "an object can't be read and is left as it is; all others are handled"
        );
    }

    fn failed(&self, error: ApiError) {
        tracing::debug!(cache = self.inner.name, %error, "the watch has failed; will retry");
        self.set_failure(Some(error));
    }

    fn works(&self) {
        self.set_failure(None);
    }

    fn set_failure(&self, error: Option<ApiError>) {
        *self.inner.failure.lock() = error;
        self.inner.failure_changes.notify();
    }

    fn has(&self, key: &ObjectKey, object: &K) -> bool {
        self.read(|store| store.has(key, object))
    }

    fn any_pending(&self, keys: &[ObjectKey]) -> bool {
        self.read(|store| store.any_pending(keys))
    }

    fn trimmed(&self, mut object: K) -> K {
        let meta = object.meta_mut();
        meta.managed_fields = None;
        // A decoded list has room for four entries.
        meta.finalizers.iter_mut().for_each(Vec::shrink_to_fit);
        meta.owner_references
            .iter_mut()
            .for_each(Vec::shrink_to_fit);
        if let Some(trim) = self.inner.trim {
            trim(&mut object);
        }
        object
    }

    /// Changes the content, then reports the change.
    fn change(&self, f: impl FnOnce(&mut Store<K>) -> Option<Change<K>>) {
        let _order = self.inner.order.lock();
        if let Some(change) = self.write(f) {
            (self.inner.on_change)(&change);
        }
    }

    fn read<T>(&self, f: impl FnOnce(&Store<K>) -> T) -> T {
        f(&self.inner.store.read())
    }

    fn write<T>(&self, f: impl FnOnce(&mut Store<K>) -> T) -> T {
        f(&mut self.inner.store.write())
    }
}

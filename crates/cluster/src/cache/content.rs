//! The store of a cache with its locks and the state of its watch, for objects of any kind.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use parking_lot::{Mutex, RwLock};
use tokio::task::JoinHandle;
use windlass_api::ObjectKey;

use super::Unreadable;
use super::entry::{CacheEntry, Codec};
use super::object::{ErasedObject, ObjectCodec};
use super::sizes::ObjectSizes;
use super::store::{CacheListRow, CacheStore, ListOutcome, ObjectOrigin, StoreChange, version_of};
use crate::error::ApiError;
use crate::signal::{Flag, Signal};

/// The state that the clones of a [`super::Cache`] share with its watch task.
pub(super) struct SharedStore {
    name: &'static str,
    pub(super) kind: Arc<dyn ObjectCodec>,
    pub(super) store: RwLock<CacheStore>,
    /// Locked during a change and its report, so that reports are in order.
    order: Mutex<()>,
    pub(super) synced: Flag,
    pub(super) reports_list: AtomicBool,
    failure: Mutex<Option<ApiError>>,
    failure_changes: Signal,
    /// Ends the pause after an outage.
    pub(super) retry_requests: Signal,
    pub(super) task: Mutex<Option<JoinHandle<()>>>,
    /// The plural of the watched kind.
    pub(super) resource: OnceLock<String>,
    pub(super) sizes: Mutex<ObjectSizes>,
}

impl SharedStore {
    pub(super) fn new(
        name: &'static str,
        kind: Arc<dyn ObjectCodec>,
        indexes: Vec<&'static str>,
        codec: Option<Codec>,
    ) -> Arc<Self> {
        Arc::new(Self {
            name,
            store: RwLock::new(CacheStore::new(Arc::clone(&kind), indexes, codec)),
            kind,
            order: Mutex::new(()),
            synced: Flag::default(),
            reports_list: AtomicBool::default(),
            failure: Mutex::new(None),
            failure_changes: Signal::default(),
            retry_requests: Signal::default(),
            task: Mutex::new(None),
            resource: OnceLock::new(),
            sizes: Mutex::default(),
        })
    }

    pub(super) fn index_position(&self, index: &'static str) -> Option<usize> {
        let position = self.store.read().index_position(index);
        if position.is_none() {
            tracing::error!(cache = self.name, index, "no such index");
        }
        position
    }

    /// Maps each object that has a value in an index.
    pub(super) fn by_index<T>(
        &self,
        index: &'static str,
        value: &str,
        read: impl Fn(&ObjectKey, &Arc<CacheEntry>) -> T,
    ) -> Vec<T> {
        let Some(position) = self.index_position(index) else {
            return Vec::new();
        };
        let store = self.store.read();
        let found = store.by_index(position, value);
        found.map(|(key, entry)| read(key, entry)).collect()
    }

    pub(super) fn failure(&self) -> Option<ApiError> {
        self.failure.lock().clone()
    }

    pub(super) async fn wait_failing(&self, is_failing: bool) {
        let mut waiter = self.failure_changes.waiter();
        while self.failure().is_some() != is_failing {
            waiter.changed().await;
        }
    }

    pub(super) async fn retry_after_outage(&self) {
        let mut outcome = self.failure_changes.waiter();
        let failure = self.failure();
        if failure.is_some_and(|it| it.is_outage() && it.retry_after().is_none()) {
            self.retry_requests.notify();
            outcome.changed().await;
        }
    }

    pub(super) fn stop(&self) {
        if let Some(task) = self.task.lock().take() {
            task.abort();
        }
    }

    pub(super) fn put(&self, object: Arc<dyn ErasedObject>, source: ObjectOrigin) {
        self.mutate_and_notify(|store| store.apply(object, source));
    }

    pub(super) fn put_unreadable(&self, object: &Unreadable) {
        if self.store.write().put_unreadable(object) {
            self.warn_unreadable(object);
        }
    }

    pub(super) fn remove(&self, metadata: &ObjectMeta) {
        let (key, uid) = (ObjectKey::of_metadata(metadata), metadata.uid.as_deref());
        self.mutate_and_notify(|store| store.remove(&key, uid, version_of(metadata)));
    }

    pub(super) fn begin_list(&self) {
        self.store.write().begin_list();
    }

    /// One row of a list. If the cache already contains the object, the new copy is freed at once, so that listing a
    /// large kind again does not need twice the memory.
    pub(super) fn prepare_list_row(&self, object: Arc<dyn ErasedObject>) -> CacheListRow {
        let key = ObjectKey::of_metadata(object.metadata());
        let store = self.store.read();
        let is_known = store.has_same_revision(&key, &*object);
        (key, (!is_known).then(|| store.new_entry(object)))
    }

    /// As [`Self::prepare_list_row`], for a page that others follow. The first list of a cache of deltas is stored and
    /// reported at once, because its objects would be encoded before the list ends, and be decoded again only for the
    /// report.
    pub(super) fn prepare_early_list_row(&self, object: Arc<dyn ErasedObject>) -> CacheListRow {
        if self.synced.get() || !self.store.read().has_deltas() {
            return self.prepare_list_row(object);
        }
        let (key, entry) = self.prepare_list_row(object);
        let _order = self.order.lock();
        let change = entry.and_then(|entry| self.store.write().apply_listed(key.clone(), entry));
        if let Some(change) = change {
            self.notify_change(change, true);
        }
        (key, None)
    }

    /// Replaces the content with a complete list. Returns objects whose state is still uncertain.
    pub(super) fn finish_list(
        &self,
        listed: Vec<CacheListRow>,
        unreadable: Vec<Unreadable>,
    ) -> Vec<ObjectKey> {
        let initial = !self.synced.get();
        let _order = self.order.lock();
        let ListOutcome {
            changes,
            doubtful,
            newly_unreadable,
        } = self.store.write().finish_list(listed, unreadable);
        newly_unreadable
            .iter()
            .for_each(|object| self.warn_unreadable(object));
        self.reports_list.store(true, Ordering::SeqCst);
        for change in changes {
            self.notify_change(change, initial);
        }
        self.reports_list.store(false, Ordering::SeqCst);
        self.clear_failure();
        self.synced.set(true);
        doubtful
    }

    pub(super) fn has_unconfirmed_write(&self, keys: &[ObjectKey]) -> bool {
        self.store.read().has_unconfirmed_write(keys)
    }

    pub(super) fn record_failure(&self, error: ApiError) {
        tracing::debug!(cache = self.name, %error, "the watch has failed; will retry");
        self.set_failure(Some(error));
    }

    pub(super) fn clear_failure(&self) {
        self.set_failure(None);
    }

    fn set_failure(&self, error: Option<ApiError>) {
        *self.failure.lock() = error;
        self.failure_changes.notify();
    }

    fn warn_unreadable(&self, object: &Unreadable) {
        tracing::warn!(
            cache = self.name,
            resource = object.resource,
            object = %object.key,
            version = object.metadata.resource_version,
            error = object.error,
            "an object can't be read and is left as it is; all others are handled"
        );
    }

    /// Changes the store, then reports the change. The report can read the store.
    fn mutate_and_notify(&self, f: impl FnOnce(&mut CacheStore) -> Option<StoreChange>) {
        let _order = self.order.lock();
        let change = f(&mut self.store.write());
        if let Some(change) = change {
            self.notify_change(change, false);
        }
    }

    fn notify_change(&self, StoreChange { key, old, new }: StoreChange, initial: bool) {
        let states = [old, new].map(|entry| entry.as_ref().map(CacheEntry::object));
        self.kind.report(key, states, initial);
    }
}

//! Caches of kinds that exist in both scopes: one type for both, with lookups by key.

use std::fmt::Debug;
use std::sync::Arc;

use kube::core::DynamicResourceScope;
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_api::scoped::Scope;
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Cache, CacheOptions, CacheSet, Unreadable};

/// An object of a kind that exists in both scopes.
pub trait Scoped:
    Resource<DynamicType = Scope, Scope = DynamicResourceScope>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl<K> Scoped for K where
    K: Resource<DynamicType = Scope, Scope = DynamicResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static
{
}

/// The API of a kind in a namespace. If the namespace is empty, it is that of the cluster-scoped kind.
#[must_use]
pub fn api_in<K: Scoped>(client: Client, namespace: &str) -> Api<K> {
    match Scope::of_namespace(Some(namespace)) {
        scope @ Scope::Cluster => Api::all_with(client, &scope),
        scope @ Scope::Namespaced => Api::namespaced_with(client, namespace, &scope),
    }
}

/// Reads an object from the API server.
pub(crate) async fn get_live<K: Scoped>(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<K>, ApiError> {
    let api: Api<K> = api_in(client.clone(), namespace);
    once::get_opt(&api, name).await
}

fn parse_key(text: String) -> ObjectKey {
    match text.split_once('/') {
        Some((namespace, name)) => ObjectKey::namespaced(namespace, name),
        None => ObjectKey::cluster(text),
    }
}

/// One cache for the cluster-scoped kind and one for the namespaced kind. Clones share the caches.
pub struct ScopedCache<K> {
    cluster: Cache<K>,
    namespaced: Cache<K>,
}

impl<K> Clone for ScopedCache<K> {
    fn clone(&self) -> Self {
        Self {
            cluster: self.cluster.clone(),
            namespaced: self.namespaced.clone(),
        }
    }
}

impl<K: Scoped> ScopedCache<K> {
    /// Starts both watches. `options` is called for each.
    #[must_use]
    pub fn start(
        name: &'static str,
        client: &Client,
        caches: &CacheSet,
        options: impl Fn() -> CacheOptions<K>,
    ) -> Self {
        let start = |api| Cache::start(name, api, watcher::Config::default(), options());
        Self::start_both_scopes(client, caches, start)
    }

    /// Starts the watches of both scopes with the given function.
    pub(crate) fn start_both_scopes(
        client: &Client,
        caches: &CacheSet,
        start: impl Fn(Api<K>) -> Cache<K>,
    ) -> Self {
        let start = |scope| {
            let cache = start(Api::all_with(client.clone(), &scope));
            caches.add(&K::plural(&scope), cache)
        };
        Self {
            cluster: start(Scope::Cluster),
            namespaced: start(Scope::Namespaced),
        }
    }

    /// Caches that only a test fills.
    #[cfg(test)]
    pub(crate) fn detached(options: impl Fn() -> CacheOptions<K>) -> Self {
        Self {
            cluster: Cache::detached("a test's", options()),
            namespaced: Cache::detached("a test's", options()),
        }
    }

    /// Returns the object with this key. The key's namespace selects the scope.
    #[must_use]
    pub fn get(&self, key: &ObjectKey) -> Option<Arc<K>> {
        self.cache_for_scope(key).get(key)
    }

    /// All objects, starting with the cluster-scoped ones.
    #[must_use]
    pub fn list(&self) -> Vec<Arc<K>> {
        let mut all = self.cluster.list();
        all.extend(self.namespaced.list());
        all
    }

    /// The objects of both scopes that have `value` in `index`.
    #[must_use]
    pub fn by_index(&self, index: &'static str, value: &str) -> Vec<Arc<K>> {
        let mut all = self.cluster.by_index(index, value);
        all.extend(self.namespaced.by_index(index, value));
        all
    }

    /// Like [`Cache::keys_by_index`], for both scopes.
    pub(crate) fn keys_by_index(&self, index: &'static str, value: &str) -> Vec<ObjectKey> {
        let mut all = self.cluster.keys_by_index(index, value);
        all.extend(self.namespaced.keys_by_index(index, value));
        all
    }

    /// The keys of the objects that [`Self::under`] returns.
    pub(crate) fn keys_by_parent(&self, index: &'static str, key: &ObjectKey) -> Vec<ObjectKey> {
        self.cache_for_scope(key)
            .keys_by_index(index, &key.to_string())
    }

    /// How many objects [`Self::under`] returns.
    pub(crate) fn count_by_parent(&self, index: &'static str, key: &ObjectKey) -> usize {
        self.cache_for_scope(key)
            .count_by_index(index, &key.to_string())
    }

    /// Like [`Cache::index_value`], in the scope of `key`.
    pub(crate) fn index_value(&self, key: &ObjectKey, index: &'static str) -> Option<String> {
        self.cache_for_scope(key).index_value(key, index)
    }

    /// Like [`Cache::values_by_index`], but parses the resulting values as object keys.
    pub(crate) fn related_keys(
        &self,
        index: &'static str,
        value: &str,
        other: &'static str,
    ) -> Vec<ObjectKey> {
        let both = [&self.cluster, &self.namespaced].into_iter();
        both.flat_map(|cache| cache.values_by_index(index, value, other))
            .map(parse_key)
            .collect()
    }

    /// Like [`Cache::index_values`], for both scopes.
    pub(crate) fn index_values(&self, index: &'static str) -> Vec<String> {
        let mut all = self.cluster.index_values(index);
        all.extend(self.namespaced.index_values(index));
        all
    }

    /// All values of an index whose values are keys, in any order.
    pub(crate) fn index_values_as_keys(
        &self,
        index: &'static str,
    ) -> impl Iterator<Item = ObjectKey> {
        self.index_values(index).into_iter().map(parse_key)
    }

    /// The objects in the scope of `key` that have `key` as their value in `index`.
    #[must_use]
    pub(crate) fn under(&self, index: &'static str, key: &ObjectKey) -> Vec<Arc<K>> {
        self.cache_for_scope(key).by_index(index, &key.to_string())
    }

    /// The objects of both scopes that exist but can't be decoded ([`Cache::unreadable`]).
    #[must_use]
    pub fn unreadable(&self) -> Vec<Unreadable> {
        let mut all = self.cluster.unreadable();
        all.extend(self.namespaced.unreadable());
        all
    }

    /// Whether the watch in the scope of `key` currently does not work.
    pub(crate) fn is_failing(&self, key: &ObjectKey) -> bool {
        self.cache_for_scope(key).failure().is_some()
    }

    /// Calls [`Cache::observe`] on the cache of the object's scope.
    pub fn observe(&self, object: K) {
        self.cache_for_scope(&ObjectKey::of(&object))
            .observe(object);
    }

    /// Calls [`Cache::observe_deleted`] on the cache of the object's scope.
    pub fn observe_deleted(&self, object: &K) {
        self.cache_for_scope(&ObjectKey::of(object))
            .observe_deleted(object);
    }

    pub(crate) fn has_namespaced(&self) -> bool {
        !self.namespaced.is_empty()
    }

    fn cache_for_scope(&self, key: &ObjectKey) -> &Cache<K> {
        match Scope::of_namespace(Some(&key.namespace)) {
            Scope::Cluster => &self.cluster,
            Scope::Namespaced => &self.namespaced,
        }
    }
}

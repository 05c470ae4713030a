//! The caches of a process, to wait for them, report them and stop them together.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Api, Resource};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use super::content::SharedStore;
use super::{Cache, CacheOptions};

#[derive(Clone)]
struct NamedCache {
    name: String,
    cache: Arc<SharedStore>,
    is_required: bool,
}

/// Caches that are awaited, reported and stopped together. Clones share the set.
#[derive(Clone, Default)]
pub struct CacheSet {
    entries: Arc<Mutex<Vec<NamedCache>>>,
}

impl CacheSet {
    /// Starts a cache as [`Cache::start`] does, and adds it.
    #[must_use]
    pub fn start<K>(
        &self,
        name: &'static str,
        api: Api<K>,
        config: watcher::Config,
        options: CacheOptions<K>,
    ) -> Cache<K>
    where
        K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    {
        self.add(name, Cache::start(name, api, config, options))
    }

    /// Adds a cache and returns it. [`Self::unsynced`] reports it as `name`.
    #[must_use]
    pub fn add<K>(&self, name: &str, cache: Cache<K>) -> Cache<K> {
        self.push(name, Arc::clone(&cache.content), true);
        cache
    }

    /// Adds a cache that [`Self::wait_synced`] does not wait for, because its readers can ask the server instead.
    pub fn add_optional<K>(&self, name: &str, cache: Cache<K>) {
        self.push(name, cache.content, false);
    }

    fn push(&self, name: &str, cache: Arc<SharedStore>, is_required: bool) {
        let name = name.to_owned();
        self.entries.lock().push(NamedCache {
            name,
            cache,
            is_required,
        });
    }

    /// Waits until the caches have their first lists. Before that, a missing object proves nothing.
    pub async fn wait_synced(&self) {
        let entries = self.entries.lock().clone();
        for entry in entries {
            if entry.is_required {
                entry.cache.synced.wait_for(true).await;
            }
        }
    }

    /// Waits until the watches work. A cache whose watch has failed may show the server as it was before a restore.
    pub async fn wait_until_healthy(&self) {
        let entries = self.entries.lock().clone();
        for entry in entries.iter().filter(|it| it.is_required) {
            entry.cache.wait_failing(false).await;
        }
    }

    /// One line for each cache that lacks its first list, with the reason.
    #[must_use]
    pub fn unsynced(&self) -> Vec<String> {
        let line = |entry: &NamedCache| match entry.cache.failure() {
            Some(error) => format!("{}: {error}", entry.name),
            None => format!("{}: not listed yet", entry.name),
        };
        let entries = self.entries.lock();
        let unsynced = entries.iter().filter(|entry| !entry.cache.synced.get());
        unsynced.map(line).collect()
    }

    /// The bytes of JSON that the server has sent for the current objects, by the plural of their kind.
    #[must_use]
    pub fn bytes_by_resource(&self) -> BTreeMap<String, usize> {
        let mut all = BTreeMap::<String, usize>::new();
        for NamedCache { cache, .. } in &*self.entries.lock() {
            if let Some(resource) = cache.resource.get() {
                *all.entry(resource.clone()).or_default() += cache.sizes.lock().total();
            }
        }
        all
    }

    /// Ends all watches.
    pub fn stop(&self) {
        self.entries
            .lock()
            .iter()
            .for_each(|entry| entry.cache.stop());
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use k8s_openapi::api::core::v1::Secret;

    use super::*;
    use crate::error::ApiError;

    #[test]
    fn cache_set_reports_all_caches_but_waits_only_for_required_ones() {
        let cache = || Cache::<Secret>::detached("test", CacheOptions::default());
        let set = CacheSet::default();
        let (first, second) = (set.add("first", cache()), set.add("second", cache()));
        set.add_optional("optional", cache());
        first.content.finish_list(Vec::new(), Vec::new());
        let error = ApiError::Rejected("forbidden".to_owned());
        second.content.record_failure(error.clone());
        assert_eq!(
            set.unsynced(),
            [&format!("second: {error}"), "optional: not listed yet"]
        );
        assert_eq!(set.wait_synced().now_or_never(), None);
        second.content.finish_list(Vec::new(), Vec::new());
        assert_eq!(set.unsynced(), ["optional: not listed yet"]);
        assert_eq!(set.wait_synced().now_or_never(), Some(()));
        first.content.record_failure(error);
        assert_eq!(set.wait_until_healthy().now_or_never(), None);
        first.content.clear_failure();
        assert_eq!(set.wait_until_healthy().now_or_never(), Some(()));
    }
}

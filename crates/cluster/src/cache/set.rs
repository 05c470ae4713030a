//! The caches of a process, to wait for them, report them and stop them together.

use std::fmt::Debug;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::runtime::watcher;
use kube::{Api, Resource};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use super::{Cache, CacheOptions};

/// A cache, without the type of its objects.
trait AnyCache: Send + Sync {
    fn synced(&self) -> BoxFuture<'_, ()>;
    fn wait_reason(&self) -> Option<String>;
    fn end(&self);
}

impl<K> AnyCache for Cache<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    fn synced(&self) -> BoxFuture<'_, ()> {
        self.wait_synced().boxed()
    }

    fn wait_reason(&self) -> Option<String> {
        let reason = || {
            self.last_error()
                .unwrap_or_else(|| "not listed yet".to_owned())
        };
        (!self.is_synced()).then(reason)
    }

    fn end(&self) {
        self.stop();
    }
}

#[derive(Clone)]
struct Entry {
    name: String,
    cache: Arc<dyn AnyCache>,
    is_required: bool,
}

/// See the module. Clones share the set.
#[derive(Clone, Default)]
pub struct CacheSet {
    entries: Arc<Mutex<Vec<Entry>>>,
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
    pub fn add<K>(&self, name: &str, cache: Cache<K>) -> Cache<K>
    where
        K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    {
        self.push(name, Arc::new(cache.clone()), true);
        cache
    }

    /// Adds a cache that [`Self::wait_synced`] does not wait for, because its readers can ask the server instead.
    pub fn add_optional<K>(&self, name: &str, cache: Cache<K>)
    where
        K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    {
        self.push(name, Arc::new(cache), false);
    }

    fn push(&self, name: &str, cache: Arc<dyn AnyCache>, is_required: bool) {
        let name = name.to_owned();
        self.entries.lock().push(Entry {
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
                entry.cache.synced().await;
            }
        }
    }

    /// One line for each cache that lacks its first list, with the reason.
    #[must_use]
    pub fn unsynced(&self) -> Vec<String> {
        let line = |entry: &Entry| Some(format!("{}: {}", entry.name, entry.cache.wait_reason()?));
        self.entries.lock().iter().filter_map(line).collect()
    }

    /// Ends all watches.
    pub fn stop(&self) {
        self.entries
            .lock()
            .iter()
            .for_each(|entry| entry.cache.end());
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Secret;

    use super::*;
    use crate::error::ApiError;

    #[test]
    fn reports_all_caches_and_waits_for_the_required_ones() {
        let cache = || Cache::<Secret>::detached("test", CacheOptions::default());
        let set = CacheSet::default();
        let (first, second) = (set.add("first", cache()), set.add("second", cache()));
        set.add_optional("optional", cache());
        first.finish_list(Vec::new(), Vec::new());
        let error = ApiError::Rejected("forbidden".to_owned());
        second.failed(error.clone());
        assert_eq!(
            set.unsynced(),
            [&format!("second: {error}"), "optional: not listed yet"]
        );
        assert_eq!(set.wait_synced().now_or_never(), None);
        second.finish_list(Vec::new(), Vec::new());
        assert_eq!(set.unsynced(), ["optional: not listed yet"]);
        assert_eq!(set.wait_synced().now_or_never(), Some(()));
    }
}

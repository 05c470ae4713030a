//! Watches an operator's custom resources, queues them when they change, and writes their statuses.
//!
//! A CRD's schema may allow objects that don't fit the Rust type. Such an object does not affect the others: the cache
//! stores its parse error.

use std::fmt::Debug;
use std::sync::Arc;

use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, Cache, CacheOptions, Change, Queue, Writer};

/// Watches the objects of a kind in one namespace, or in all. `name` appears in logs.
pub fn watch<K>(
    name: &'static str,
    client: &Client,
    namespace: Option<&str>,
    options: CacheOptions<DeserializeGuard<K>>,
) -> Cache<DeserializeGuard<K>>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static,
{
    let api = match namespace {
        Some(namespace) => Api::namespaced(client.clone(), namespace),
        None => Api::all(client.clone()),
    };
    Cache::start(name, api, watcher::Config::default(), options)
}

/// Returns cache options that queue an object when it is created or deleted, or when `needs_reconcile` returns
/// true for its old and new version. Every change calls `on_change` first.
pub fn options<K: Resource + 'static>(
    queue: Queue<ObjectKey>,
    needs_reconcile: fn(&DeserializeGuard<K>, &DeserializeGuard<K>) -> bool,
    on_change: impl Fn(&Change<DeserializeGuard<K>>) + Send + Sync + 'static,
) -> CacheOptions<DeserializeGuard<K>> {
    CacheOptions {
        on_change: Arc::new(move |change: &Change<DeserializeGuard<K>>| {
            on_change(change);
            if change.initial {
                queue.add_initial(change.key.clone());
                return;
            }
            let enqueue = match (&change.old, &change.new) {
                (Some(old), Some(new)) => needs_reconcile(old, new),
                (None, None) => false,
                _ => true,
            };
            if enqueue {
                queue.add(change.key.clone());
            }
        }),
        ..CacheOptions::default()
    }
}

/// Writes the status of an object and caches the response, so the next reconcile sees it even if the watch lags.
///
/// # Errors
/// The request fails.
pub async fn write_status<K>(
    writer: &Writer,
    cache: &Cache<DeserializeGuard<K>>,
    object: &K,
) -> Result<K, ApiError>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned
        + Send
        + Sync
        + 'static,
{
    let written = writer.replace_status(object).await?;
    cache.observe(DeserializeGuard(Ok(written.clone())));
    Ok(written)
}

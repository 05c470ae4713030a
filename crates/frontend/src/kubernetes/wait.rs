//! Waits for a result, with a watch or by polling.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{Cache, CacheOptions, Change};
use windlass_hub::caches::scoped::api_in;

use crate::{Failure, api_failure};

/// How long the first answer to a watch may take.
pub const SYNC_TIMEOUT: Duration = Duration::from_secs(30);
/// How often to check whether a watch has received its first response.
const SYNC_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Watches a single object by name.
pub fn watch_one<K>(
    cache: &'static str,
    api: Api<K>,
    name: &str,
    on_change: impl Fn(&Change<K>) + Send + Sync + 'static,
) -> Cache<K>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
{
    let only = watcher::Config::default().fields(&format!("metadata.name={name}"));
    watch_all(cache, api, only, on_change)
}

/// Watches a placement, and wakes the receivers of `changes`.
pub fn watch_placement(
    hub: &Client,
    key: &ObjectKey,
    changes: &watch::Sender<()>,
) -> Cache<Placement> {
    let api = api_in(hub.clone(), &key.namespace);
    watch_one("placement", api, &key.name, notify_on_change(changes))
}

/// Watches all objects that `only` selects.
pub fn watch_all<K>(
    cache: &'static str,
    api: Api<K>,
    only: watcher::Config,
    on_change: impl Fn(&Change<K>) + Send + Sync + 'static,
) -> Cache<K>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
{
    let options = CacheOptions {
        on_change: Arc::new(on_change),
        ..CacheOptions::default()
    };
    Cache::start(cache, api, only, options)
}

/// An `on_change` callback that wakes the receivers of a channel.
pub fn notify_on_change<K>(
    sender: &watch::Sender<()>,
) -> impl Fn(&Change<K>) + Send + Sync + use<K> {
    let sender = sender.clone();
    move |_| sender.send_replace(())
}

/// Waits for the first answer to a watch. A rejection ends the wait at once, and an outage ends it at `until`.
/// `silence` is the error if the server has not answered by then. Without it, the wait lasts until the watch fails.
pub async fn for_cache_sync<K>(
    cache: &Cache<K>,
    doing: &str,
    until: Instant,
    silence: Option<&str>,
) -> Result<(), Failure>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
{
    while !cache.is_synced() {
        let is_late = clock::monotonic() >= until;
        match (cache.failure(), silence) {
            (Some(error), _) if is_late || !error.is_outage() => {
                return Err(api_failure(doing, &error));
            }
            (None, Some(silence)) if is_late => {
                return Err(format!("{doing} failed: {silence}").into());
            }
            _ => clock::sleep(SYNC_POLL_INTERVAL).await,
        }
    }
    Ok(())
}

/// Calls `check` once per period until it returns a value. Returns `None` after the timeout.
pub async fn poll<T>(
    until: Instant,
    period: Duration,
    mut check: impl AsyncFnMut() -> Result<Option<T>, Failure>,
) -> Result<Option<T>, Failure> {
    loop {
        let found = check().await?;
        if found.is_some() || clock::monotonic() >= until {
            return Ok(found);
        }
        clock::sleep(period).await;
    }
}

/// Retries once per period. Returns the last error if it is not retryable, or if the time is up.
pub async fn retry<T, E>(
    until: Instant,
    period: Duration,
    is_retryable: impl Fn(&E) -> bool,
    mut attempt: impl AsyncFnMut() -> Result<T, E>,
) -> Result<T, E> {
    loop {
        match attempt().await {
            Err(error) if is_retryable(&error) && clock::monotonic() < until => {
                clock::sleep(period).await;
            }
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn poll_ends_on_a_result_or_at_the_deadline() {
        let until = clock::monotonic() + Duration::from_secs(10);
        let mut checks = 0;
        let found = poll(until, Duration::from_secs(4), async || {
            checks += 1;
            Ok((checks == 3).then_some(checks))
        });
        assert_eq!(found.await.unwrap(), Some(3));
        let nothing = poll(until, Duration::from_secs(4), async || Ok(None::<()>));
        assert_eq!(nothing.await.unwrap(), None);
        assert!(clock::monotonic() >= until);
    }

    #[tokio::test(start_paused = true)]
    async fn retry_ends_on_a_permanent_error_or_at_the_deadline() {
        for (last, expected) in [(3, 3), (100, 4)] {
            let until = clock::monotonic() + Duration::from_secs(10);
            let mut tries = 0;
            let period = Duration::from_secs(4);
            let result = retry(
                until,
                period,
                |error| *error != last,
                async || {
                    tries += 1;
                    Err::<(), _>(tries)
                },
            );
            assert_eq!(result.await, Err(expected));
        }
    }
}

//! The Lease of another program that does the same work. While that program holds it, this process must not act.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use kube::api::ListParams;
use kube::runtime::watcher;
use kube::{Api, Client};
use windlass_api::ObjectKey;

use crate::cache::{Cache, CacheOptions};
use crate::clock::{self, Instant};
use crate::error::ApiError;
use crate::signal::Signal;

/// The observed state of another program's Lease. Clones share the state.
#[derive(Clone)]
pub(crate) struct ConflictingLease {
    key: ObjectKey,
    api: Api<Lease>,
    cache: Cache<Lease>,
    changed: Signal,
    /// The last renewal that was seen, and when it expires.
    renewal: Arc<parking_lot::Mutex<Option<(Timestamp, Instant)>>>,
    advice: &'static str,
}

impl ConflictingLease {
    pub(crate) fn watch(client: Client, key: ObjectKey, advice: &'static str) -> Self {
        let changed = Signal::default();
        let notifier = changed.clone();
        let options = CacheOptions {
            on_change: Arc::new(move |_| notifier.notify()),
            ..CacheOptions::default()
        };
        let only = watcher::Config::default().fields(&selector(&key));
        let api = Api::namespaced(client, &key.namespace);
        Self {
            cache: Cache::start("rival's lease", api.clone(), only, options),
            api,
            key,
            changed,
            renewal: Arc::default(),
            advice,
        }
    }

    /// Why this process must not act now.
    pub(crate) fn blocking_reason(&self) -> Option<String> {
        let (holder, _) = self.holder()?;
        Some(format!(
            "{holder} holds the Lease {}. {}",
            self.key, self.advice
        ))
    }

    /// Logs why the other program's Lease blocks this process, or why the Lease can't be read.
    pub(crate) async fn log_state(&self) {
        let mut reported = None;
        self.wait_for_first_read(|error| {
            if reported.as_ref() != Some(&error) {
                tracing::warn!(%error, "can't read the Lease {}", self.key);
                reported = Some(error);
            }
        })
        .await;
        if let Some(why) = self.blocking_reason() {
            tracing::error!("this process does nothing while {why}");
        }
    }

    /// A refusal ends the wait: an agent without its rights must still start, so that it can tell the hub.
    async fn wait_for_first_read(&self, mut failed: impl FnMut(ApiError)) {
        while !self.cache.is_synced() {
            let failure = self.cache.failure();
            let is_refused = matches!(failure, Some(ApiError::Rejected(_)));
            failure.into_iter().for_each(&mut failed);
            if is_refused {
                return;
            }
            tokio::select! {
                biased;
                () = self.cache.wait_synced() => {}
                () = clock::sleep(Duration::from_secs(1)) => {}
            }
        }
    }

    /// Waits until nobody holds the Lease.
    pub(crate) async fn wait_until_free(&self) {
        let mut changes = self.changed.waiter();
        self.wait_for_first_read(drop).await;
        while let Some((_, until)) = self.holder() {
            tokio::select! {
                biased;
                () = changes.changed() => {}
                () = clock::sleep_until(until) => self.confirm_expiry().await,
            }
        }
    }

    /// The watch may have missed renewals. If the server doesn't answer, the holder can't renew either, and gets
    /// another period.
    async fn confirm_expiry(&self) {
        match self
            .api
            .list(&ListParams::default().fields(&selector(&self.key)))
            .await
        {
            Ok(found) => found
                .into_iter()
                .for_each(|lease| self.cache.observe(lease)),
            Err(_) => {
                let spec = self
                    .cache
                    .get(&self.key)
                    .and_then(|lease| lease.spec.clone());
                if let Some((renewed, until)) = &mut *self.renewal.lock() {
                    *until = clock::monotonic()
                        + remaining_duration(&spec.unwrap_or_default(), *renewed);
                }
            }
        }
    }

    /// Waits until the other program holds the Lease, and returns why this process must stop.
    pub(crate) async fn wait_until_held(&self) -> String {
        let mut changes = self.changed.waiter();
        loop {
            match self.blocking_reason() {
                Some(why) => return why,
                None => changes.changed().await,
            }
        }
    }

    pub(crate) fn stop(&self) {
        self.cache.stop();
    }

    /// Who holds the Lease, and until when.
    fn holder(&self) -> Option<(String, Instant)> {
        let spec = self.cache.get(&self.key)?.spec.clone()?;
        let holder = spec
            .holder_identity
            .clone()
            .filter(|name| !name.is_empty())?;
        let renewed = spec.renew_time.as_ref()?.0;
        let (now, mut known) = (clock::monotonic(), self.renewal.lock());
        let until = match *known {
            Some((seen, until)) if seen == renewed => until,
            // A renewal that this process has watched is recent, whatever the holder's clock shows.
            Some(_) => now + remaining_duration(&spec, renewed),
            None => now + remaining_duration(&spec, clock::precise_now()),
        };
        *known = Some((renewed, until));
        (now < until).then_some((holder, until))
    }
}

fn selector(key: &ObjectKey) -> String {
    format!("metadata.name={}", key.name)
}

/// How long a Lease still lasts.
fn remaining_duration(spec: &LeaseSpec, now: Timestamp) -> Duration {
    let lasts = u64::try_from(spec.lease_duration_seconds.unwrap_or_default()).unwrap_or_default();
    let age = spec
        .renew_time
        .as_ref()
        .map(|renewed| now.duration_since(renewed.0));
    let age = age.and_then(|age| Duration::try_from(age).ok());
    Duration::from_secs(lasts).saturating_sub(age.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;

    use super::*;

    #[test]
    fn a_lease_never_lasts_longer_than_its_duration() {
        let at = |second| Timestamp::from_second(second).unwrap();
        for (renewed, expected) in [(1000, 60), (990, 50), (940, 0), (0, 0), (5000, 60)] {
            let spec = LeaseSpec {
                lease_duration_seconds: Some(60),
                renew_time: Some(MicroTime(at(renewed))),
                ..LeaseSpec::default()
            };
            assert_eq!(
                remaining_duration(&spec, at(1000)).as_secs(),
                expected,
                "{renewed}"
            );
        }
    }
}

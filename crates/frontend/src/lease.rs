//! Detects whether a hub is running. Without one, statuses are outdated.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::lease::unused;
use windlass_hub::FIELD_MANAGER;
use windlass_views::table;

use crate::kubernetes::wait;
use crate::stdio;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a hub that has just started may take to correct a status.
const SETTLE_TIME: Duration = Duration::from_secs(5);
/// How long a renewal that a wait has seen counts.
const TRUSTED: Duration = Duration::from_secs(30);

/// A warning if the hub's lease has not been renewed. Empty if the lease is missing or can't be read.
pub async fn warning(client: &Client, now: Timestamp) -> String {
    let lease = read(client).await;
    let stopped = lease.ok().flatten().and_then(|lease| stopped(&lease, now));
    stopped.map_or_else(String::new, |since| format!("\n{}\n", describe(since, now)))
}

fn describe(stopped: Timestamp, now: Timestamp) -> String {
    format!(
        "No hub is running: Lease {HUB_NAMESPACE}/{FIELD_MANAGER} was last renewed {} ago. Nothing changes until a \
         hub runs again.",
        table::age(stopped, now)
    )
}

/// Tells whether a hub vouches for its statuses. One that has stopped doesn't, even before [`stopped`] can be sure.
#[derive(Default)]
pub struct Pulse {
    /// A renewal that this process has seen arrive. It counts even if the clocks differ.
    witnessed: Option<Instant>,
}

impl Pulse {
    /// The last renewal, if a hub may have stopped since. None if there is no lease. It waits out an outage, and warns
    /// a user who may not read the lease.
    pub async fn silent_since(&self, client: &Client) -> Option<Timestamp> {
        if self.witnessed.is_some_and(|it| it.elapsed() < TRUSTED) {
            return None;
        }
        loop {
            match read(client).await.map_err(ApiError::from_kube) {
                Ok(lease) => return silent_since(&lease?, clock::now()),
                Err(error) if error.is_outage() => clock::sleep(POLL_INTERVAL).await,
                Err(_) => {
                    stdio::print_line_to_stderr(&format!(
                        "warning: can't tell whether a hub runs, so the status may be outdated; ask for the right to \
                         get, list and watch Lease {HUB_NAMESPACE}/{FIELD_MANAGER}"
                    ));
                    return None;
                }
            }
        }
    }

    /// Returns when a hub has renewed the lease after this time, and has had time to check its statuses.
    pub async fn until_renewed(&mut self, client: &Client, mut last: Timestamp) {
        loop {
            clock::sleep(POLL_INTERVAL).await;
            let Ok(lease) = read(client).await else {
                continue;
            };
            match lease
                .as_ref()
                .map(|it| (it, silent_since(it, clock::now())))
            {
                Some((lease, Some(renewed))) if renewed == last || is_released(lease) => {
                    last = renewed;
                }
                _ => break,
            }
        }
        clock::sleep(SETTLE_TIME).await;
        self.witnessed = Some(clock::monotonic());
    }
}

fn is_released(lease: &Lease) -> bool {
    let spec = lease.spec.as_ref();
    spec.is_some_and(|it| it.holder_identity.as_deref() == Some(""))
}

async fn read(client: &Client) -> kube::Result<Option<Lease>> {
    let api: Api<Lease> = Api::namespaced(client.clone(), HUB_NAMESPACE);
    api.get_opt(FIELD_MANAGER).await
}

/// The last renewal, if the lease was released, or if half of its duration has passed since.
fn silent_since(lease: &Lease, now: Timestamp) -> Option<Timestamp> {
    let spec = lease.spec.as_ref().filter(|_| !unused::is_marked(lease))?;
    let renewed = spec.renew_time.as_ref()?.0;
    let lasts = SignedDuration::from_secs(i64::from(spec.lease_duration_seconds.unwrap_or(15)));
    (is_released(lease) || now.duration_since(renewed) > lasts / 2).then_some(renewed)
}

/// Does some work that waits for the hub. Meanwhile, it prints a warning each time that the hub stops.
pub async fn warn_during<T>(client: &Client, work: impl Future<Output = T>) -> T {
    let (mut work, warnings) = (Box::pin(work), Box::pin(warn_when_stopped(client)));
    tokio::select! {
        biased;
        result = &mut work => result,
        () = warnings => work.await,
    }
}

/// Returns only if there is no lease that the user may read.
async fn warn_when_stopped(client: &Client) {
    let api: Api<Lease> = Api::namespaced(client.clone(), HUB_NAMESPACE);
    let Ok(Some(first)) = api.get_opt(FIELD_MANAGER).await else {
        return;
    };
    let (notifier, mut changes) = watch::channel(());
    let cache = wait::watch_one(
        "lease",
        api,
        FIELD_MANAGER,
        wait::notify_on_change(&notifier),
    );
    let (key, mut warned) = (ObjectKey::of(&first), None);
    let mut lease = Arc::new(first);
    loop {
        let now = clock::now();
        if let Some(since) = stopped(&lease, now).filter(|it| warned != Some(*it)) {
            stdio::print_line_to_stderr(&format!("warning: {}", describe(since, now)));
            warned = Some(since);
        }
        let left = overdue(&lease).and_then(|it| Duration::try_from(it.duration_since(now)).ok());
        drop(tokio::time::timeout(left.unwrap_or(Duration::MAX), changes.changed()).await);
        // If the watch fails, the hub may have renewed the lease.
        let current = cache.get(&key).filter(|_| cache.failure().is_none());
        lease = current.unwrap_or_default();
    }
}

/// When the hub stopped renewing its lease. `None` if it still renews it, or runs without a lease.
pub fn stopped(lease: &Lease, now: Timestamp) -> Option<Timestamp> {
    let renewed = lease.spec.as_ref()?.renew_time.as_ref()?.0;
    (now > overdue(lease)?).then_some(renewed)
}

/// The time after which a hub that has not renewed its lease counts as stopped. It allows one lease duration for clock
/// skew.
pub fn overdue(lease: &Lease) -> Option<Timestamp> {
    let spec = lease.spec.as_ref().filter(|_| !unused::is_marked(lease))?;
    let lasts = SignedDuration::from_secs(i64::from(spec.lease_duration_seconds.unwrap_or(15)));
    spec.renew_time.as_ref()?.0.checked_add(lasts + lasts).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_fresh_lease_with_a_holder_vouches_for_a_status() {
        let renewed: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        for (holder, seconds, is_silent) in [("a", 4, false), ("a", 6, true), ("", 0, true)] {
            let spec = json!({"renewTime": "2026-01-01T00:00:00.000000Z", "leaseDurationSeconds": 10,
                "holderIdentity": holder});
            let lease = serde_json::from_value(json!({ "spec": spec })).unwrap();
            let found = silent_since(&lease, renewed + SignedDuration::from_secs(seconds));
            assert_eq!(found.is_some(), is_silent, "{holder} {seconds}");
        }
    }

    #[test]
    fn hub_counts_as_stopped_after_two_lease_durations() {
        let renewed: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let lease = |spec| serde_json::from_value::<Lease>(json!({ "spec": spec })).unwrap();
        let held =
            lease(json!({"renewTime": "2026-01-01T00:00:00.000000Z", "leaseDurationSeconds": 10}));
        for (seconds, expected) in [(5, None), (20, None), (21, Some(renewed))] {
            let now = renewed + SignedDuration::from_secs(seconds);
            assert_eq!(stopped(&held, now), expected, "{seconds}");
        }
        assert_eq!(stopped(&lease(json!({})), renewed), None);
    }
}

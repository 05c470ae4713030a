//! Marks an expired Lease while a process runs without it, as with `--leader-elect=false`. Readers would otherwise
//! conclude that no process runs.
//!
//! The mark repeats the time of the last renewal, so it stops counting when an elected process renews the Lease.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use kube::runtime::watcher;
use kube::{Api, Client, ResourceExt};
use tokio::sync::Notify;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;

use crate::cache::{Cache, CacheOptions};
use crate::clock;
use crate::writer::Writer;

/// How long removing the mark may delay the end of the process.
const REMOVAL: Duration = Duration::from_millis(500);
/// The pause after a failed write.
const RETRY: Duration = Duration::from_secs(30);

/// Whether a process has started without this Lease since its last renewal, and has not reported its end.
#[must_use]
pub fn is_marked(lease: &Lease) -> bool {
    let mark = lease.annotations().get(keys::UNUSED_SINCE);
    mark.is_some_and(|mark| mark.parse().ok() == last_renew_time(lease))
}

fn last_renew_time(lease: &Lease) -> Option<Timestamp> {
    Some(lease.spec.as_ref()?.renew_time.as_ref()?.0)
}

/// When to mark a Lease as unused, and the mark's value. A write before the Lease expires would disturb its holder.
fn next_unused_mark(lease: &Lease) -> Option<(Timestamp, String)> {
    let renewed = last_renew_time(lease).filter(|_| !is_marked(lease))?;
    let seconds = lease
        .spec
        .as_ref()?
        .lease_duration_seconds
        .unwrap_or_default();
    let expiry = renewed.checked_add(SignedDuration::from_secs(seconds.into()));
    Some((expiry.ok()?, renewed.to_string()))
}

/// Keeps the mark on the Lease with the name `field_manager` while `work` runs. It never creates a Lease.
pub async fn mark_during<T>(
    client: Client,
    field_manager: &'static str,
    namespace: &str,
    work: impl Future<Output = T>,
) -> T {
    let changed = Arc::new(Notify::new());
    let notifier = Arc::clone(&changed);
    let options = CacheOptions {
        on_change: Arc::new(move |_| notifier.notify_one()),
        ..CacheOptions::default()
    };
    let only = watcher::Config::default().fields(&format!("metadata.name={field_manager}"));
    let api = Api::namespaced(client.clone(), namespace);
    let marker = UnusedLeaseMarker {
        cache: Cache::start("unused lease", api, only, options),
        key: ObjectKey::namespaced(namespace, field_manager),
        writer: Writer::new(client, field_manager),
    };
    let mut work = std::pin::pin!(work);
    let result = loop {
        tokio::select! {
            biased;
            result = &mut work => break result,
            () = marker.mark_if_due_and_wait(&changed) => {}
        }
    };
    marker.cache.stop();
    drop(tokio::time::timeout(REMOVAL, marker.remove_mark()).await);
    result
}

struct UnusedLeaseMarker {
    cache: Cache<Lease>,
    key: ObjectKey,
    writer: Writer,
}

impl UnusedLeaseMarker {
    /// Marks the Lease if that is due, and waits until it may be due again.
    async fn mark_if_due_and_wait(&self, changed: &Notify) {
        let lease = self.cache.get(&self.key);
        let Some((lease, (at, mark))) =
            lease.and_then(|lease| next_unused_mark(&lease).map(|due| (lease, due)))
        else {
            return changed.notified().await;
        };
        let pause = match Duration::try_from(clock::now().duration_until(at)) {
            Ok(left) if !left.is_zero() => left,
            _ => {
                let mut lease = Arc::unwrap_or_clone(lease);
                lease
                    .annotations_mut()
                    .insert(keys::UNUSED_SINCE.to_owned(), mark);
                match self.writer.replace(&lease).await {
                    Ok(live) => self.cache.observe(live),
                    Err(error) => tracing::debug!(%error, "can't mark the lease as unused"),
                }
                RETRY
            }
        };
        drop(tokio::time::timeout(pause, changed.notified()).await);
    }

    /// Removes the mark. Another process that still runs without the Lease sees this, and marks it again.
    async fn remove_mark(&self) {
        let Some(lease) = self.cache.get(&self.key).filter(|lease| is_marked(lease)) else {
            return;
        };
        let mut lease = Arc::unwrap_or_clone(lease);
        lease.annotations_mut().remove(keys::UNUSED_SINCE);
        if let Err(error) = self.writer.replace(&lease).await {
            tracing::debug!(%error, "can't remove the mark from the lease");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn expired_lease_is_marked_unused_once_per_renewal() {
        let due_at = Some((
            "2026-01-01T00:00:10Z".parse().unwrap(),
            "2026-01-01T00:00:00Z".to_owned(),
        ));
        for (mark, expected) in [
            (json!(null), &due_at),
            (json!({keys::UNUSED_SINCE: "2026-01-01T00:00:00Z"}), &None),
            (json!({keys::UNUSED_SINCE: "2025-06-01T00:00:00Z"}), &due_at),
            (json!({keys::UNUSED_SINCE: "nonsense"}), &due_at),
        ] {
            let lease = json!({"metadata": {"annotations": mark},
                "spec": {"renewTime": "2026-01-01T00:00:00.000000Z", "leaseDurationSeconds": 10}});
            let lease: Lease = serde_json::from_value(lease).unwrap();
            assert_eq!(&next_unused_mark(&lease), expected, "{mark}");
            assert_eq!(is_marked(&lease), expected.is_none(), "{mark}");
        }
        assert_eq!(next_unused_mark(&Lease::default()), None);
    }
}

//! Detects whether a hub is running. Without one, statuses are outdated.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::lease::unused;
use windlass_hub::FIELD_MANAGER;
use windlass_views::table;

/// A warning if the hub's lease has not been renewed. Empty if the lease is missing or can't be read.
pub async fn warning(client: &Client, now: Timestamp) -> String {
    let api: Api<Lease> = Api::namespaced(client.clone(), HUB_NAMESPACE);
    let lease = api.get_opt(FIELD_MANAGER).await;
    let stopped = lease.ok().flatten().and_then(|lease| stopped(&lease, now));
    stopped.map_or_else(String::new, |since| {
        format!(
            "\nNo hub is running: Lease {HUB_NAMESPACE}/{FIELD_MANAGER} was last renewed {} ago. Nothing changes \
             until a hub runs again.\n",
            table::age(since, now)
        )
    })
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

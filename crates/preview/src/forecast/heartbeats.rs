//! What a preview may assume about a cluster's health, from the status that the hub has written last.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use windlass_api::Time;
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types;
use windlass_hub::members::facts::heartbeat_every;
use windlass_hub::members::status::{member_agent_status, member_agent_status_mut};
use windlass_status::conditions::is_true;

/// The clusters, with the last heartbeats that the hub may know. The hub rarely writes heartbeats. So a healthy
/// cluster may have sent one at any time until the next write is due, which takes longer after a restart of the hub.
#[must_use]
pub fn with_assumed_heartbeats(
    clusters: &[Arc<MemberCluster>],
    now: Timestamp,
) -> Vec<Arc<MemberCluster>> {
    let updated = |cluster: &Arc<MemberCluster>| {
        let mut cluster = Arc::clone(cluster);
        if !is_reported_healthy(&cluster) {
            return cluster;
        }
        let every = heartbeat_every(&cluster, clusters.len());
        let every = SignedDuration::try_from(every).unwrap_or(SignedDuration::MAX);
        let status = Arc::make_mut(&mut cluster).status.as_mut();
        let agent = status.and_then(member_agent_status_mut);
        if let Some(Time(written)) = agent.and_then(|a| a.last_received_heartbeat.as_mut()) {
            let latest = written
                .checked_add(every)
                .and_then(|next| next.checked_add(every))
                .unwrap_or(Timestamp::MAX);
            *written = latest.min(now).max(*written);
        }
        cluster
    };
    clusters.iter().map(updated).collect()
}

/// Whether a cluster answered when its status was written. The hub itself has newer information. An agent that has
/// never reported does not count as silent. A cluster in push mode must be connected.
pub(super) fn was_reachable(cluster: &MemberCluster) -> bool {
    match member_agent_status(cluster) {
        None => !cluster.is_push(),
        Some(_) => is_reported_healthy(cluster),
    }
}

/// Whether the cluster is healthy, according to its status.
fn is_reported_healthy(cluster: &MemberCluster) -> bool {
    let conditions = member_agent_status(cluster).and_then(|agent| agent.conditions.as_deref());
    is_true(conditions.unwrap_or_default(), condition_types::HEALTHY)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_scheduler::ClusterView;
    use windlass_scheduler::eligibility::check;

    use super::*;

    const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);

    fn member(period: i32, silent: i64, healthy: &str) -> Arc<MemberCluster> {
        let at = NOW - SignedDuration::from_secs(silent);
        let condition = |type_: &str, status: &str| {
            json!({"type": type_, "status": status, "reason": "R", "message": "",
                "lastTransitionTime": NOW})
        };
        let member = json!({
            "metadata": {"name": "m", "annotations": {"windlass.dev/delivery": "push"}},
            "spec": {"identity": {"kind": "User", "name": "x"}, "heartbeatPeriodSeconds": period},
            "status": {"agentStatus": [{"type": "MemberAgent", "lastReceivedHeartbeat": at,
                "conditions": [condition("Joined", "True"), condition("Healthy", healthy)]}]},
        });
        Arc::new(serde_json::from_value(member).unwrap())
    }

    #[test]
    fn tolerated_heartbeat_age_grows_with_the_write_interval() {
        // Columns: heartbeat period, age of the written heartbeat in seconds, Healthy, fleet size, whether the cluster
        // is eligible.
        let rows = [
            (60, 10, "True", 1, true),
            (60, 299, "True", 1, true),
            (60, 600, "True", 1, false),
            (600, 590, "True", 1, true),
            (600, 620, "True", 1, true),
            (600, 1490, "True", 1, true),
            (600, 1510, "True", 1, false),
            (600, 590, "False", 1, false),
            (600, 590, "Unknown", 1, false),
            (60, 400, "True", 3000, true),
            (60, 400, "True", 500, true),
            (60, 430, "True", 500, false),
        ];
        for (period, silent, healthy, fleet, expected) in rows {
            let clusters = vec![member(period, silent, healthy); fleet];
            let last_heartbeat = with_assumed_heartbeats(&clusters, NOW);
            let eligible = check(&ClusterView::of(&last_heartbeat[0]), NOW).is_ok();
            assert_eq!(eligible, expected, "{period} {silent} {healthy} {fleet}");
        }
    }
}

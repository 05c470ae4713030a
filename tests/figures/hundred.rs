//! A fleet of 100 clusters with fake agents, and a stopwatch.

use std::time::{Duration, Instant};

use windlass_tests::{Fleet, eventually};

pub(crate) const CLUSTERS: usize = 100;

pub(crate) fn join(fleet: &Fleet) {
    let cluster = |at| {
        format!(
            "{{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {{name: c-{at:03}}}, \
             spec: {{identity: {{kind: User, name: agent}}, heartbeatPeriodSeconds: 600}}}}"
        )
    };
    fleet.apply(
        "hub",
        &(0..CLUSTERS)
            .map(cluster)
            .collect::<Vec<_>>()
            .join("\n---\n"),
    );
    eventually("the clusters have joined", || {
        let path = "{.items[*].status.conditions[?(@.type==\"Joined\")].status}";
        fleet.get("hub", "cluster", path).matches("True").count() == CLUSTERS
    });
}

/// Polls much faster than [`eventually`].
pub(crate) fn time_until(begun: Instant, holds: impl Fn() -> bool) -> Duration {
    while !holds() {
        assert!(begun.elapsed() < Duration::from_mins(1), "no rollback");
        std::thread::sleep(Duration::from_millis(2));
    }
    begun.elapsed()
}

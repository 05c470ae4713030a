//! The fleet: the hub from the chart, and a pair of clusters for each mode.

use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use windlass_tests::manifests::class;
use windlass_tests::nodes::NodeFleet;

use super::client::Placements;
use super::manifests::volume;
use super::report::Report;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Push,
    Agent,
}

impl Mode {
    pub(super) const BOTH: [Self; 2] = [Self::Push, Self::Agent];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Push => "push",
            Self::Agent => "agent",
        }
    }

    /// In the order of a rollout.
    pub(super) fn clusters(self) -> [&'static str; 2] {
        match self {
            Self::Push => ["member-1", "member-2"],
            Self::Agent => ["member-3", "member-4"],
        }
    }

    /// The longest time to notice a loss, as docs/operations/clusters.md gives it.
    pub(super) fn notice(self) -> Duration {
        Duration::from_secs(match self {
            Self::Push => 90,
            Self::Agent => 3 * heartbeat_seconds(),
        })
    }
}

pub(super) fn is_nightly() -> bool {
    std::env::var_os("WINDLASS_NIGHTLY").is_some()
}

/// Only the nightly run has time for the default.
fn heartbeat_seconds() -> u64 {
    if is_nightly() { 60 } else { 20 }
}

const STAGES: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: canary-first}
spec:
  stages:
    - name: canary
      labelSelector: {matchLabels: {stage: canary}}
      afterStageTasks: [{type: TimedWait, waitTime: 60s}]
    - name: prod
      labelSelector: {matchLabels: {stage: prod}}
";

pub(super) struct Bed {
    pub placements: Placements,
    pub report: Report,
    pub fleet: NodeFleet,
    next_port: AtomicU16,
}

impl Bed {
    pub(super) fn up() -> Self {
        let report = Report::new();
        let fleet = NodeFleet::up("bad-week", 4);
        fleet.install_chart();
        fleet.apply("hub", STAGES);
        fleet.apply(
            "hub",
            &class("resilient", "failover: {after: 5s, returnAfter: 60s}"),
        );
        fleet.apply(
            "hub",
            &class("staged", "autoRun: {strategyName: canary-first}"),
        );
        for mode in Mode::BOTH {
            for (cluster, stage) in mode.clusters().into_iter().zip(["canary", "prod"]) {
                let flags = format!(
                    "--label mode={},stage={stage} --heartbeat-period-seconds {}",
                    mode.name(),
                    heartbeat_seconds()
                );
                match mode {
                    Mode::Push => fleet.join_push(cluster, &flags),
                    Mode::Agent => fleet.join_with_agent(cluster, &flags),
                }
                // Two are spare, so that a claim that is deleted and created again gets an empty one.
                fleet.apply(cluster, &(0..4).map(volume).collect::<String>());
            }
        }
        Self {
            placements: Placements::follow(&fleet.kubeconfig("hub")),
            report,
            fleet,
            next_port: AtomicU16::new(30100),
        }
    }

    pub(super) fn node_port(&self) -> u16 {
        self.next_port.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn windlass(&self, command: &str) -> Result<String, String> {
        let kubeconfig = self.fleet.kubeconfig("hub");
        let mut args: Vec<&str> = command.split_whitespace().collect();
        args.extend(["--kubeconfig", kubeconfig.to_str().unwrap()]);
        let result = self.fleet.windlass(&args);
        result.map_err(|error| format!("{command}: {error}"))
    }
}

//! A cluster is available only if its Pods have started with the version's Secret.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::{Content, serial_of};
use super::{Scene, view};
use crate::script::Feature;

struct StartedPods {
    /// The workload's UID and its Pod template.
    identity: Value,
    /// None while they wait for the Secret.
    secret: Option<u64>,
    /// The cluster has got another Secret before it was available with that. In the repair of a restored cluster, the
    /// report is older than the write.
    awaits_report: bool,
    /// The last Pods that were available, with their Secret. They run until others are available, so a return to their
    /// template starts no Pod.
    serving: Option<(Value, u64)>,
}

#[derive(Default)]
pub(super) struct PodValues(BTreeMap<Cluster, StartedPods>);

impl PodValues {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        if !scene.wish.has(Feature::Restarts) {
            return;
        }
        for &cluster in scene.copies.keys() {
            let object = |resource| {
                view::object(
                    scene.fleet.server(cluster),
                    resource,
                    scene.wish.name,
                    "app",
                )
            };
            let Some(workload) = object("deployments.apps") else {
                continue;
            };
            let identity = json!([workload["metadata"]["uid"], workload["spec"]["template"]]);
            let there = object("secrets").and_then(|it| serial_of(&it));
            let running = self
                .0
                .get(cluster)
                .filter(|it| it.identity == identity && workload["spec"]["replicas"] != 0);
            let serving = self.0.get(cluster).and_then(|it| it.serving.clone());
            let serving = serving.filter(|_| workload["spec"]["replicas"] != 0);
            let returned = serving
                .as_ref()
                .filter(|it| it.0 == identity)
                .map(|it| it.1);
            let secret = running.and_then(|it| it.secret).or(returned).or(there);
            let is_due = there.is_some() && there != secret;
            let is_claimed = is_due
                && scene.binding(cluster).is_some_and(|it| {
                    let asked = view::snapshot_of(scene.fleet, it)
                        .and_then(|it| Content::of_snapshot(&it).secret);
                    it.is_available() && asked == there
                });
            let awaits_report =
                is_due && (!is_claimed || running.is_some_and(|it| it.awaits_report));
            verdicts.count(Situation::RestartDue, awaits_report);
            verdicts.require(
                Rule::ValueNeverTried,
                !(awaits_report && is_claimed),
                || {
                    format!(
                        "{cluster} is available with Secret {there:?}, and its Pods have {secret:?}"
                    )
                },
            );
            let status = &workload["status"];
            let is_rolled_out = status["observedGeneration"] == workload["metadata"]["generation"]
                && ["replicas", "updatedReplicas", "availableReplicas"]
                    .iter()
                    .all(|it| status[it] == workload["spec"]["replicas"]);
            let serving = match is_rolled_out {
                true => secret.map(|it| (identity.clone(), it)),
                false => serving,
            };
            self.0.insert(
                cluster,
                StartedPods {
                    identity,
                    secret,
                    awaits_report,
                    serving,
                },
            );
        }
    }
}

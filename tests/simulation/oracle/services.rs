//! A cluster is not available with a version that has cut the app's Service off from its Pods.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::history::Cluster;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Content;
use super::{Scene, view};
use crate::fleet::Delivery;
use crate::script::Feature;

/// The last look at which a Service led to Pods.
struct Served {
    /// The objects, and the holder of the hub's record. New ones have no past.
    identity: Value,
    generation: Option<u64>,
}

#[derive(Default)]
pub(super) struct ServiceRoutes(BTreeMap<Cluster, Served>);

impl ServiceRoutes {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        for binding in scene
            .bindings
            .iter()
            .filter(|_| scene.wish.has(Feature::Service))
        {
            let (cluster, app) = (binding.cluster, scene.wish.name);
            let server = scene.fleet.server(cluster);
            let found =
                ["services", "deployments.apps"].map(|it| view::object(server, it, app, "app"));
            let ([Some(service), Some(workload)], Some(copy)) = (found, scene.copies.get(cluster))
            else {
                continue;
            };
            let holder = match scene.fleet.delivery(cluster) {
                Delivery::KubeFleet => json!(binding.uid()),
                _ => service["metadata"]["ownerReferences"][0]["uid"].clone(),
            };
            let now = Served {
                identity: json!([
                    service["metadata"]["uid"],
                    workload["metadata"]["uid"],
                    holder
                ]),
                generation: workload["metadata"]["generation"].as_u64(),
            };
            let labels = &workload["spec"]["template"]["metadata"]["labels"];
            if copy.replicas == 0 {
                self.0.remove(cluster);
            } else if labels["role"] == service["spec"]["selector"]["role"] {
                self.0
                    .extend((copy.available > 0).then_some((cluster, now)));
            } else if self
                .0
                .get(cluster)
                .is_some_and(|it| it.identity == now.identity && it.generation < now.generation)
            {
                let asked = view::snapshot_of(scene.fleet, binding)
                    .and_then(|it| Content::of_snapshot(&it).workload);
                verdicts.count(Situation::ServiceCutOff, copy.runs);
                verdicts.require(
                    Rule::CutOffAvailable,
                    !binding.is_available() || asked != Some(copy.version.image),
                    || format!("{cluster} is available, and its Service no longer leads to a Pod"),
                );
            }
        }
    }
}

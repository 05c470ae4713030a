//! Addons reach a cluster with an agent like any other placement.

use serde_json::Value;
use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::eventually;

use super::bed::Bed;

const CLUSTER: &str = "
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: agent}
spec: {identity: {kind: User, name: user-agent}, heartbeatPeriodSeconds: 600}
";

fn pulled(value: &str) -> String {
    format!(
        "
apiVersion: addons.windlass.dev/v1alpha1
kind: Addon
metadata: {{name: pulled}}
spec:
  chart: {{repository: charts, name: small, version: 2.0.0}}
  namespace: pulled
  values: {{value: {value}}}
  placement: {{inline: {{policy: {{placementType: PickFixed, clusterNames: [agent]}}}}}}
"
    )
}

/// The ConfigMap's value in the agent's Works, if they contain it.
fn told(bed: &Bed) -> Option<String> {
    let works = bed.get("works -n fleet-member-agent", "{.items}");
    let works: Vec<Value> = serde_json::from_str(&works).unwrap_or_default();
    let manifests = works.iter().filter_map(|work| {
        let manifests = work.pointer("/spec/workload/manifests")?;
        manifests.as_array()
    });
    let config = manifests.flatten().find(|object| {
        object["kind"] == "ConfigMap"
            && object["metadata"]["name"] == "small"
            && object["metadata"]["namespace"] == "pulled"
    });
    config?["data"]["value"].as_str().map(str::to_owned)
}

pub(super) fn addon_reaches_a_cluster_with_an_agent(bed: &Bed) {
    let agents = Agents::start(&bed.fleet);
    bed.apply(CLUSTER);
    eventually("the agent has joined", || {
        let joined = super::bed::of("Joined", "status");
        bed.get("cluster agent", &joined) == "True"
    });
    bed.apply(&pulled("one"));
    bed.ready("pulled");
    assert_eq!(told(bed).as_deref(), Some("one"));
    // The Addon's readiness follows the agent's report on the current render.
    agents.behave("agent", Behaviour::NotAvailable);
    bed.apply(&pulled("two"));
    eventually("the agent is told", || told(bed).as_deref() == Some("two"));
    bed.says("pulled", "PlacementProgressing", "");
    agents.behave("agent", Behaviour::Good);
    bed.ready("pulled");
    bed.delete("pulled");
    eventually("the agent has taken it away", || {
        told(bed).is_none() && bed.get("crp addon-pulled", "{.kind}").is_empty()
    });
    bed.fleet
        .kubectl("hub", "delete cluster agent --timeout=60s");
}

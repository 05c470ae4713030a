//! The agent as a Pod, from the manifests that `join --pull --print` prints.

use std::time::Duration;

use windlass_tests::nodes::{NodeFleet, image};
use windlass_tests::{Group, eventually, scenarios, within};

use super::pods::Pods;

const MEMBER: &str = "member-1";
const AGENT: Pods = Pods {
    cluster: MEMBER,
    query: "pods -n fleet-system -l app.kubernetes.io/name=windlass-agent",
};

const APP: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: app}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: app}, data: {a: first}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: app}
spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]}
";

pub(super) fn tests() -> Group {
    scenarios! { || NodeFleet::up("agent-pod", 1); agent_runs_as_a_pod_without_privileges, }.build()
}

fn apply_printed_manifests(fleet: &NodeFleet) {
    let manifests = fleet.run(&format!("windlass join {MEMBER} --pull --print"));
    fleet
        .try_kubectl(MEMBER, "apply -f -", Some(&manifests))
        .unwrap();
    fleet.kubectl(
        MEMBER,
        "rollout status deployment windlass-agent -n fleet-system --timeout=3m",
    );
}

fn agent_runs_as_a_pod_without_privileges(fleet: &NodeFleet) {
    fleet.install_chart();
    fleet.apply("hub", APP);
    fleet.load_image(MEMBER, &image());
    apply_printed_manifests(fleet);
    let has = |value: &str| fleet.get(MEMBER, "cm c -n app", "{.data.a}") == value;
    let set = |cluster: &str, value: &str| {
        fleet.kubectl(
            cluster,
            &format!(r#"patch cm c -n app -p {{"data":{{"a":"{value}"}}}}"#),
        );
    };
    eventually("the app arrives", || has("first"));
    let first = AGENT
        .reporting(fleet, "windlass_agent_placements 1")
        .unwrap();
    set(MEMBER, "drifted");
    eventually("the drift is repaired", || has("first"));
    AGENT.assert_unprivileged(fleet);

    // With a new account, only the successor can deliver. It must become ready while the first Pod still leads.
    fleet.kubectl(
        "hub",
        &format!("delete serviceaccount {MEMBER} -n fleet-agents"),
    );
    apply_printed_manifests(fleet);
    eventually("the new Pod leads", || {
        AGENT.leader(fleet).is_some_and(|name| name != first)
    });
    set("hub", "second");
    eventually("the change arrives", || has("second"));

    let leave = format!("windlass leave {MEMBER} --member-kubeconfig {MEMBER}.kubeconfig");
    assert!(fleet.run(&leave).contains("the agent is uninstalled"));
    within(Duration::from_secs(120), "the Pod is gone", || {
        AGENT.each(fleet, "metadata.name").is_empty()
    });
    let left = fleet.kubectl(MEMBER, "get secrets,leases,roles -n fleet-system -o name");
    assert_eq!(left, "");
    assert!(has("second"));
}

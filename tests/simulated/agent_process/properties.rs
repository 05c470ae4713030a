//! The properties of a cluster in pull mode and in push mode.

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually};

use super::{
    INSTRUCTIONS, MEMBER, PUSHED, condition, heartbeats, sends_heartbeats, set_period, start,
};

const VALID: &str = "CustomPropertiesValid";
const NODE_COUNT: &str = "kubernetes-fleet.io/node-count";

fn status(fleet: &Fleet, cluster: &str) -> Value {
    serde_json::from_str(&fleet.get("hub", &format!("cluster {cluster}"), "{.status}"))
        .unwrap_or_default()
}

fn property(fleet: &Fleet, cluster: &str, name: &str) -> Value {
    status(fleet, cluster)["properties"][name]["value"].clone()
}

fn set_custom(fleet: &Fleet, cluster: &str, data: &Value) {
    let metadata = json!({"name": "windlass-properties", "namespace": "fleet-system"});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
    fleet.apply(cluster, &map.to_string());
}

pub(super) fn collected_properties_are_the_same_in_both_modes(fleet: &Fleet) {
    let _agent = start(fleet);
    let collected = |cluster| {
        let usage = &status(fleet, cluster)["resourceUsage"];
        json!([
            usage["capacity"],
            usage["allocatable"],
            // The agent's own Pod makes a difference.
            usage["available"]["cpu"].is_string(),
            property(fleet, cluster, NODE_COUNT),
            property(fleet, cluster, "k8s.io/k8s-version"),
            condition(
                fleet,
                cluster,
                "ClusterPropertyCollectionSucceeded",
                "reason"
            ),
        ])
    };
    eventually("both have the same properties", || {
        collected(MEMBER) == collected(PUSHED)
    });
    assert_eq!(property(fleet, MEMBER, NODE_COUNT), "2");
    assert_eq!(
        property(fleet, MEMBER, "windlass.dev/cluster-uid"),
        Value::Null
    );
}

pub(super) fn custom_properties_are_reported_at_once_in_both_modes(fleet: &Fleet) {
    set_period(fleet, MEMBER, 600);
    eventually("heartbeats are rare", || {
        fleet.get("hub", INSTRUCTIONS, "{.spec.heartbeatPeriodSeconds}") == "600"
    });
    let agent = start(fleet);
    for cluster in [MEMBER, PUSHED] {
        let data = json!({"example.com__gpus": "4", "region": "eu", "kubernetes-fleet.io__node-count": "9"});
        set_custom(fleet, cluster, &data);
        eventually("the property arrives", || {
            property(fleet, cluster, "example.com/gpus") == "4"
        });
        let message = condition(fleet, cluster, VALID, "message");
        assert!(
            message.contains("region (the value") && message.contains("node-count (the name"),
            "{message}"
        );
        assert_eq!(property(fleet, cluster, NODE_COUNT), "2");

        set_custom(fleet, cluster, &json!({"cost": "0.5"}));
        eventually("the keys are valid", || {
            condition(fleet, cluster, VALID, "status") == "True"
        });
        assert_eq!(property(fleet, cluster, "example.com/gpus"), Value::Null);
    }
    assert_eq!(
        heartbeats(&agent),
        3,
        "the first heartbeat, and one for each change"
    );
    drop(agent);
    for cluster in [MEMBER, PUSHED] {
        fleet.kubectl(cluster, "delete cm windlass-properties -n fleet-system");
    }
    let agent = start(fleet);
    for cluster in [MEMBER, PUSHED] {
        eventually("the properties are removed", || {
            property(fleet, cluster, "cost").is_null()
                && condition(fleet, cluster, VALID, "status").is_empty()
        });
    }
    set_period(fleet, MEMBER, 1);
    sends_heartbeats(&agent, 2);
}

pub(super) fn hub_without_the_right_to_custom_properties_keeps_working(fleet: &mut Fleet) {
    fleet.kill_hub();
    let rules = json!({"rules": [
        {"apiGroups": ["placement.kubernetes-fleet.io"], "resources": ["*"], "verbs": ["*"]},
        {"apiGroups": [""], "resources": ["nodes", "pods", "namespaces"], "verbs": ["get", "list", "watch"]},
        {"nonResourceURLs": ["*"], "verbs": ["get"]},
    ]});
    fleet.kubectl(
        PUSHED,
        &format!("patch clusterrole windlass-hub --type=merge -p {rules}"),
    );
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-3"}});
    fleet.apply(PUSHED, &node.to_string());
    fleet.start_hub();
    eventually("the hub is refused, and still reports the new node", || {
        let metrics = fleet.http("/metrics").unwrap_or_default();
        let is_refusal = |line: &str| line.contains("configmaps") && line.contains(r#"code="403""#);
        metrics.lines().any(is_refusal) && property(fleet, PUSHED, NODE_COUNT) == "3"
    });
    let all = fleet.get(
        "hub",
        &format!("cluster {PUSHED}"),
        "{.status.conditions[*].status}",
    );
    assert!(all.split(' ').all(|status| status == "True"), "{all}");
    assert!(!fleet.log().contains("windlass-properties"));
}

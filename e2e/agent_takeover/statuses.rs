//! Compares the statuses that our agent writes with those that KubeFleet's agent has stored.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use windlass_tests::eventually;

use super::{Fixture, IN_WORKS, MEMBER, read};
use crate::kubefleet::stored::{objects, reference};

/// The stored objects of a kind in the cluster's namespace.
fn stored(kind: &str) -> Vec<Value> {
    let mut all = objects();
    all.retain(|object| object["kind"] == kind && reference(object).ends_with(IN_WORKS));
    all
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// For each type of condition: its status, its reason, and whether it is about this generation.
fn conditions(status: &Value, generation: &Value) -> Value {
    let entry = |it: &Value| {
        let is_current = it["observedGeneration"] == *generation;
        let type_ = it["type"].as_str().unwrap().to_owned();
        (type_, json!([it["status"], it["reason"], is_current]))
    };
    json!(
        items(&status["conditions"])
            .map(entry)
            .collect::<BTreeMap<_, _>>()
    )
}

/// A Work's status without times and messages.
fn work_status(work: &Value) -> Value {
    let manifest = |it: &Value| {
        let fields: Vec<&String> = it.as_object().unwrap().keys().collect();
        json!([it["identifier"], conditions(it, &Value::Null), fields])
    };
    let status = &work["status"];
    let manifests: Vec<Value> = items(&status["manifestConditions"]).map(manifest).collect();
    json!([
        conditions(status, &work["metadata"]["generation"]),
        manifests
    ])
}

pub(super) fn works_have_the_statuses_of_kubefleets_agent(Fixture { fleet, .. }: &Fixture) {
    // Without the old statuses, everything in the new ones comes from our agent.
    let (works, clear) = (stored("Work"), r#"{"status":null}"#);
    assert_eq!(works.len(), 8);
    for theirs in &works {
        let work = reference(theirs);
        let patch = format!("patch {work} --subresource=status --type=merge -p {clear}");
        fleet.kubectl("hub", &patch);
        eventually(&format!("{work} has a status again"), || {
            !fleet.get("hub", &work, "{.status.conditions}").is_empty()
        });
        let ours = read(fleet, "hub", &work);
        assert_eq!(work_status(&ours), work_status(theirs), "{work}");
    }
}

/// An InternalMemberCluster's status without times, messages and amounts.
fn cluster_status(cluster: &Value) -> Value {
    let (status, generation) = (&cluster["status"], &cluster["metadata"]["generation"]);
    let agent = |it: &Value| {
        let has_heartbeat = it["lastReceivedHeartbeat"].is_string();
        json!([it["type"], has_heartbeat, conditions(it, generation)])
    };
    let usage = ["capacity", "allocatable", "available"].map(|sort| {
        ["cpu", "memory"].map(|resource| status["resourceUsage"][sort][resource].is_string())
    });
    json!({
        "agents": items(&status["agentStatus"]).map(agent).collect::<Vec<_>>(),
        "conditions": conditions(status, generation),
        "hasNamespaces": status["namespaces"].is_object(),
        "nodes": status["properties"]["kubernetes-fleet.io/node-count"]["value"],
        "usage": usage,
    })
}

/// Our agent reports what push mode reports: its credentials, but no property provider. It reports namespaces, because
/// the hub has a ResourcePlacement.
pub(super) fn cluster_has_the_status_of_kubefleets_agent(Fixture { fleet, .. }: &Fixture) {
    let theirs = &stored("InternalMemberCluster")[0];
    let (cluster, mut expected) = (reference(theirs), cluster_status(theirs));
    let conditions = expected["conditions"].as_object_mut().unwrap();
    conditions.remove("ClusterPropertyProviderStarted").unwrap();
    conditions["NamespaceCollectionSucceeded"][1] = json!("NamespacesWatched");
    let valid = json!(["True", "CredentialsValid", true]);
    conditions.insert("CredentialsValid".to_owned(), valid);
    expected["agents"][0][2]["Healthy"][1] = json!("WindlassAgentHealthy");
    for ability in ["RunsHooks", "ReadsPacks", "RestartsWorkloads"] {
        expected["agents"][0][2][ability] = json!(["True", ability, true]);
    }
    let ours = || cluster_status(&read(fleet, "hub", &cluster));
    assert_eq!(ours(), expected, "nothing outdated is left");

    fleet.kill_agent(MEMBER);
    let clear = r#"--subresource=status --type=merge -p {"status":null}"#;
    fleet.kubectl("hub", &format!("patch {cluster} {clear}"));
    fleet.start_agent(MEMBER);
    eventually("the agent has reported its properties", || {
        let path = "{.status.resourceUsage.available}";
        [path, "{.status.namespaces}"]
            .iter()
            .all(|it| !fleet.get("hub", &cluster, it).is_empty())
    });
    assert_eq!(ours(), expected, "nothing comes from KubeFleet's agent");
}

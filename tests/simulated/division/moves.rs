//! Replicas move to a cluster with KubeFleet's agent, which decides when they are available.

use serde_json::{Value, json};
use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::MEMBERS;
use super::app::{API, App};

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        deselected_and_evicted_clusters_keep_their_replicas_until_others_run_them,
    }
    .build()
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("division-moves", &MEMBERS)
}

fn deselected_and_evicted_clusters_keep_their_replicas_until_others_run_them(fleet: &Fleet) {
    let (app, agents) = (App::create(fleet, "moved", 6), Agents::start(fleet));
    app.apply(
        &json!({"apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
        "metadata": {"name": "agent-1"},
        "spec": {"identity": {"kind": "User", "name": "agent-1"}, "heartbeatPeriodSeconds": 600}}),
    );
    let work_has = |count: &str| {
        eventually(&format!("the Work has {count} replicas"), || {
            let path = "{.items[*].spec.workload.manifests[*].spec.replicas}";
            fleet.get("hub", "works -n fleet-member-agent-1", path) == count
        });
        drop(fleet.settled(|_| true));
    };
    let is_removed = |member| eventually("the copy is removed", || app.count(member).is_empty());
    let on = |clusters: &[&str]| {
        for cluster in [MEMBERS[0], MEMBERS[1], "agent-1"] {
            let label = format!("runs={}", clusters.contains(&cluster));
            fleet.kubectl(
                "hub",
                &format!("label cluster {cluster} --overwrite {label}"),
            );
        }
    };
    let policy = |count: u32| {
        let terms = json!([{"labelSelector": {"matchLabels": {"runs": "true"}}}]);
        json!({"placementType": "PickN", "numberOfClusters": count, "affinity": {"clusterAffinity":
            {"requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": terms}}}})
    };
    on(&MEMBERS);
    app.place_by(&policy(2), &json!({}));
    app.runs([3, 3]);
    app.windlass("wait moved --timeout 60s");

    agents.behave("agent-1", Behaviour::NotAvailable);
    on(&[MEMBERS[0], "agent-1"]);
    let mut changed = policy(2);
    changed["tolerations"] = json!([{"key": "any", "operator": "Exists"}]);
    app.place_by(&changed, &json!({}));
    work_has("3");
    app.runs([3, 3]);
    app.reports("9 replicas on 3 clusters, 3 of them on clusters that are no longer selected");
    agents.behave("agent-1", Behaviour::Good);
    is_removed(MEMBERS[1]);
    app.scale(8);
    work_has("4");
    app.windlass("wait moved --timeout 60s");

    agents.behave("agent-1", Behaviour::NotAvailable);
    on(&["agent-1"]);
    app.apply(&json!({"apiVersion": API, "kind": "ClusterResourcePlacementEviction", "metadata": {"name": "e"},
        "spec": {"placementName": "moved", "clusterName": MEMBERS[0]}}));
    work_has("8");
    assert_eq!(app.count(MEMBERS[0]), "4");
    let plan: Value = serde_json::from_str(&app.windlass("plan moved -o json")).unwrap();
    let shares = plan["replicas"][0]["clusters"].as_array().unwrap();
    let successor = shares.iter().find(|it| it["name"] == "agent-1").unwrap();
    assert_eq!(successor["after"], 8, "{plan}");
    agents.behave("agent-1", Behaviour::Good);
    is_removed(MEMBERS[0]);
}

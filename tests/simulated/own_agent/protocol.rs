//! A hub and an agent with different protocols leave the cluster's apps as they are.

use serde_json::{Value, json};
use windlass_tests::place::has_all;
use windlass_tests::{Fleet, eventually};

use super::safety::drift_is_repaired;
use super::{MEMBER, WORKS, roll_out, set, value};
use crate::deletions::app::{delete, is_deleted, place, reports, uids};

const CAUSE: [&str; 2] = [
    "paused (its agent has protocol 0, but the hub has 2)",
    "windlass join member-1 --pull --image IMAGE",
];

fn incompatibility(fleet: &Fleet) -> String {
    let message = r#"{.status.conditions[?(@.type=="AgentCompatible")].message}"#;
    fleet.get("hub", &format!("membercluster {MEMBER}"), message)
}

fn work_versions(fleet: &Fleet) -> String {
    let versions = "{.items[*].metadata.resourceVersion}";
    fleet.get("hub", &format!("works {WORKS}"), versions)
}

/// Stops the agent, and changes its last report.
fn report_other_protocol(fleet: &Fleet) {
    fleet.kill_agent(MEMBER);
    let patch = json!([{"op": "replace", "path": "/status/agentStatus/0/protocol", "value": 0}]);
    let report = format!("internalmembercluster {MEMBER} {WORKS} --subresource=status");
    fleet.kubectl("hub", &format!("patch {report} --type=json -p {patch}"));
    eventually("the cluster is paused", || {
        !incompatibility(fleet).is_empty()
    });
}

pub(super) fn new_policy_leaves_an_app_available_on_a_cluster_with_another_protocol(fleet: &Fleet) {
    place(fleet, "steady");
    roll_out(fleet, "steady", "1");
    report_other_protocol(fleet);
    let binding = |path| {
        fleet.get(
            "hub",
            "crb -l kubernetes-fleet.io/parent-CRP=steady",
            &format!("{{.items[0]{path}}}"),
        )
    };
    let generation = || binding(".metadata.generation");
    for other in ["east", "west"] {
        let before = generation();
        let patch = json!({"spec": {"policy": {"clusterNames": [MEMBER, other]}}});
        fleet.kubectl("hub", &format!("patch crp steady --type=merge -p {patch}"));
        eventually("the status is about the new generation", || {
            let observed =
                binding(r#".status.conditions[?(@.type=="Available")].observedGeneration"#);
            observed != before && observed == generation()
        });
        assert_eq!(
            binding(r#".status.conditions[?(@.type=="Available")].status"#),
            "True"
        );
    }
    fleet.start_agent(MEMBER);
    delete(fleet, "steady");
}

pub(super) fn deleted_cluster_with_another_protocol_leaves_once_its_agent_is_replaced() {
    let fleet = &super::fleet_with_agent("own-agent-leave");
    let before = place(fleet, "stays");
    roll_out(fleet, "stays", "1");
    report_other_protocol(fleet);
    let cluster = format!("membercluster {MEMBER}");
    fleet.kubectl("hub", &format!("delete {cluster} --wait=false"));
    let advice = "set image deployment/windlass-agent";
    reports(fleet, "stays", advice);
    let messages = || fleet.get("hub", &cluster, "{.status.conditions[*].message}");
    eventually("the cluster says what it waits for", || {
        messages().contains("Leaving: the placed resources wait for the agent")
    });
    has_all(&messages(), &[CAUSE[0], advice]);

    fleet.start_agent(MEMBER);
    eventually("the cluster has left", || {
        fleet.get("hub", &cluster, "{.metadata.name}").is_empty()
    });
    assert_eq!(uids(fleet, "stays"), before);
    assert_eq!(
        fleet.get(MEMBER, "appliedworks", "{.items[*].metadata.name}"),
        ""
    );
}

pub(super) fn agent_with_another_protocol_pauses_its_cluster_until_it_is_replaced(fleet: &Fleet) {
    place(fleet, "behind");
    let doomed = place(fleet, "doomed");
    roll_out(fleet, "behind", "1");
    let before = work_versions(fleet);
    report_other_protocol(fleet);
    has_all(&incompatibility(fleet), &CAUSE);
    let (cluster, hub) = (format!("cluster/{MEMBER}"), fleet.kubeconfig("hub"));
    let run = |command, subject| {
        fleet.windlass(&[command, subject, "--hub-kubeconfig", hub.to_str().unwrap()])
    };
    has_all(&run("resume", &*cluster).unwrap_err(), &CAUSE);
    has_all(&run("leave", MEMBER).unwrap_err(), &CAUSE);
    has_all(&run("status", &cluster).unwrap_or_else(|it| it), &CAUSE);

    set(fleet, "hub", "behind", "2");
    fleet.kubectl("hub", "delete crp doomed --wait=false");
    let ready = || {
        fleet.get(
            "hub",
            "crp behind",
            r#"{.status.conditions[?(@.type=="Ready")].message}"#,
        )
    };
    eventually("the placement names the pause", || {
        ready().contains(CAUSE[0])
    });
    has_all(&ready(), &CAUSE);
    for part in CAUSE {
        reports(fleet, "doomed", part);
    }
    assert_eq!(work_versions(fleet), before);
    assert_eq!(uids(fleet, "doomed"), doomed);

    fleet.start_agent(MEMBER);
    eventually("the cluster catches up", || {
        value(fleet, "behind") == "2" && incompatibility(fleet).is_empty()
    });
    is_deleted(fleet, "ns doomed", "doomed");
    delete(fleet, "behind");
}

pub(super) fn order_with_another_protocol_changes_nothing(fleet: &mut Fleet) {
    let before = place(fleet, "foreign");
    roll_out(fleet, "foreign", "1");
    fleet.kill_hub();
    let head = format!("work foreign-work {WORKS}");
    let work = fleet.object("hub", &head);
    let order = work["metadata"]["annotations"]["windlass.dev/order"].as_str();
    let mut order: Value = serde_json::from_str(order.unwrap()).unwrap();
    order["protocol"] = json!(7);
    // In its own protocol, the agent would release the objects without a question.
    order["task"] = json!({"Remove": {"mode": "Abandon", "placementUid": null, "bindingUid": "b"}});
    let patch = json!({"metadata": {"annotations": {"windlass.dev/order": order.to_string()}}});
    fleet.kubectl("hub", &format!("patch {head} --type=merge -p {patch}"));
    drop(fleet.settled(|_| true));
    drift_is_repaired(fleet, "foreign", "1");
    fleet.kill_agent(MEMBER);
    fleet.start_agent(MEMBER);
    drift_is_repaired(fleet, "foreign", "1");
    assert_eq!(uids(fleet, "foreign"), before);

    fleet.start_hub();
    roll_out(fleet, "foreign", "2");
    delete(fleet, "foreign");
}

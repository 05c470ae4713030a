//! Heartbeats, leaving, leader election, and the clusters on which an agent must not work.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;

use serde_json::json;
use windlass_tests::deaths::ALONE;
use windlass_tests::{Fleet, eventually, root, unchanged_for};

use super::{
    APP, INSTRUCTIONS, MEMBER, condition, delivers, heartbeats, kubeconfig, metric, mount, repairs,
    sends_heartbeats, set, start, value,
};
use crate::deletions::app::{app, delete, placement, reports, uids};

const QUIET: Duration = Duration::from_secs(3);
const ON_HUB: &str = r#"target="hub""#;

fn joined(fleet: &Fleet, field: &str) -> String {
    let path = format!(r#"{{.status.agentStatus[0].conditions[?(@.type=="Joined")].{field}}}"#);
    fleet.get("hub", INSTRUCTIONS, &path)
}

pub(super) fn rest_costs_the_hub_only_heartbeats(fleet: &Fleet) {
    let agent = start(fleet);
    sends_heartbeats(&agent, 2);
    let others = || {
        let page = agent.http("/metrics").unwrap();
        let is_other =
            |line: &&str| line.contains(ON_HUB) && !line.contains("internalmemberclusters/status");
        page.lines()
            .filter(is_other)
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let before = others();
    sends_heartbeats(&agent, 4);
    assert_eq!(others(), before);
    assert_eq!(
        metric(&agent, &[ON_HUB, r#"verb="watch""#]),
        2,
        "{before:?}"
    );
    assert!(agent.is_ready());
    assert!(joined(fleet, "message").starts_with("Windlass agent "));
    assert_eq!(
        condition(fleet, MEMBER, "CredentialsValid", "status"),
        "True"
    );
}

pub(super) fn documented_metrics_match_the_served_metrics(fleet: &Fleet) {
    let agent = start(fleet);
    let page = std::fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    let is_agents = |name: &&str| name.starts_with("windlass_agent_");
    let rows = page
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let documented: BTreeSet<&str> = rows.filter(is_agents).collect();
    delivers(fleet, "measured");
    sends_heartbeats(&agent, 1);
    let served = agent.http("/metrics").unwrap();
    let types = served
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
    assert_eq!(types.filter(is_agents).collect::<BTreeSet<_>>(), documented);
}

pub(super) fn agent_leaves_and_joins_again(fleet: &mut Fleet) {
    let agent = start(fleet);
    let before = uids(fleet, APP);
    // A running hub would revert the state.
    fleet.kill_hub();
    let leave = json!({"spec": {"state": "Leave"}});
    fleet.kubectl(
        "hub",
        &format!("patch {INSTRUCTIONS} --type=merge -p {leave}"),
    );
    eventually("the agent has left", || {
        joined(fleet, "reason") == "InternalMemberClusterLeft"
    });
    assert_eq!(metric(&agent, &["windlass_agent_placements"]), 0);
    assert_eq!(
        joined(fleet, "observedGeneration"),
        fleet.get("hub", INSTRUCTIONS, "{.metadata.generation}")
    );
    assert!(joined(fleet, "message").starts_with("Windlass agent "));
    unchanged_for(QUIET, || heartbeats(&agent));
    fleet.start_hub();
    sends_heartbeats(&agent, 2);
    delivers(fleet, "back");
    assert_eq!(uids(fleet, APP), before);
}

pub(super) fn standby_takes_over_while_the_hub_is_away(fleet: &Fleet) {
    mount(fleet, &kubeconfig(fleet, 3600));
    let first = fleet.spawn_agent(MEMBER, &[], &[]);
    delivers(fleet, "elected");
    fleet.control("stop", "hub");
    eventually("the metric shows the outage", || {
        metric(&first, &["windlass_agent_hub_connected"]) == 0
    });
    let mut second = fleet.spawn_agent(MEMBER, &[], &[]);
    eventually("the new process says what it waits for", || {
        second
            .http("/readyz")
            .is_ok_and(|text| text.starts_with("the hub: "))
    });
    assert!(first.is_ready() && first.leads() && !second.leads());
    first.signal("TERM");
    eventually("the new process leads", || second.leads());
    repairs(fleet, "elected");
    fleet.control("start", "hub");
    eventually("it is connected", || {
        second.is_ready() && metric(&second, &["windlass_agent_hub_connected"]) == 1
    });
    delivers(fleet, "reconnected");
    // This releases the Lease for the next scenario.
    second.signal("TERM");
    eventually("it exits successfully", || {
        second.ended().is_some_and(|it| it.success())
    });
}

pub(super) fn agent_yields_to_kubefleets_agent(fleet: &Fleet) {
    const LEASE: &str = "136224848560.hub.fleet.azure.com";
    let mut agent = start(fleet);
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": LEASE, "namespace": "kube-system"},
        "spec": {"holderIdentity": "member-agent-1", "leaseDurationSeconds": 600, "renewTime": "2100-01-01T00:00:00.000000Z"},
    });
    fleet.apply(MEMBER, &lease.to_string());
    eventually("the agent exits", || agent.ended().is_some());
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    eventually("it says what to do", || {
        agent.http("/readyz").is_ok_and(|text| {
            text.contains("member-agent-1") && text.contains("Scale its Deployment")
        })
    });
    assert_eq!(unchanged_for(QUIET, || agent.writes()), [""; 0]);
    fleet.kubectl(MEMBER, &format!("delete lease {LEASE} -n kube-system"));
    sends_heartbeats(&agent, 1);
}

pub(super) fn agent_waits_as_long_as_an_overloaded_hub_asks(fleet: &Fleet) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut config = kubeconfig(fleet, 3600);
    config["clusters"][0]["cluster"] =
        json!({"server": format!("http://{}", listener.local_addr().unwrap())});
    mount(fleet, &config);
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    // One list for each of the two watches. A further request would find the port closed, and be counted, too.
    let server = std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten().take(2) {
            BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .find(String::is_empty);
            let answer = "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 120\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
            stream.write_all(answer.as_bytes()).unwrap();
        }
    });
    eventually("the agent has asked", || server.is_finished());
    assert_eq!(unchanged_for(QUIET, || metric(&agent, &[ON_HUB])), 2);
}

pub(super) fn agent_on_another_cluster_applies_nothing(fleet: &Fleet) {
    let agent = start(fleet);
    delivers(fleet, "right");
    let uid = fleet.get(MEMBER, "ns kube-system", "{.metadata.uid}");
    let expect = |uid: &str| {
        fleet.kubectl(
            "hub",
            &format!("annotate cluster {MEMBER} --overwrite windlass.dev/cluster-uid={uid}"),
        );
    };
    expect("another");
    eventually("the cluster says what to do", || {
        condition(fleet, MEMBER, "CredentialsValid", "message").contains("--pull --replace")
    });
    drop(agent);
    set(fleet, "hub", "wrong");
    eventually("a Work waits", || {
        fleet
            .get("hub", "works -n fleet-member-member-1", "{.items[*].spec}")
            .contains("wrong")
    });
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    eventually("the agent is connected", || agent.is_ready());
    assert_eq!(unchanged_for(QUIET, || agent.writes()), [""; 0]);
    assert_eq!(value(fleet), "right");
    expect(&uid);
    eventually("the agent continues", || {
        value(fleet) == "wrong" && condition(fleet, MEMBER, "CredentialsValid", "status") == "True"
    });
    let annotations = fleet.get("hub", "cluster member-1", "{.metadata.annotations}");
    assert!(!annotations.contains("cluster-since"), "{annotations}");

    // As after `join --replace`, while the hub waits for the new cluster's agent.
    let now = windlass_tests::time::now();
    expect(&format!("new windlass.dev/cluster-since={now}"));
    eventually("the refusal shows without a heartbeat", || {
        condition(fleet, MEMBER, "CredentialsValid", "message").contains("--pull --replace")
    });
    expect(&format!("{uid} windlass.dev/cluster-since-"));
    eventually("the agent is back", || {
        condition(fleet, MEMBER, "CredentialsValid", "status") == "True"
    });
}

pub(super) fn agent_on_the_hubs_cluster_applies_nothing(fleet: &Fleet) {
    let cluster = json!({
        "apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster", "metadata": {"name": "hub"},
        "spec": {"identity": {"kind": "User", "name": "somebody"}, "heartbeatPeriodSeconds": 1},
    });
    let policy = "policy: {placementType: PickFixed, clusterNames: [hub]}";
    fleet.apply("hub", &cluster.to_string());
    fleet.apply(
        "hub",
        &(app("source") + &placement("source", "source", "NamespaceWithResources", policy)),
    );
    for file in <[_; 2]>::from(fleet.agent_kubeconfigs("hub")) {
        std::fs::copy(fleet.kubeconfig("hub"), file).unwrap();
    }
    let agent = fleet.spawn_agent("hub", &ALONE, &[]);
    eventually("the hub has noticed", || {
        condition(fleet, "hub", "Claimed", "status") == "False"
    });
    reports(fleet, "source", "own cluster");
    assert_eq!(
        fleet.get(
            "hub",
            "works -n fleet-member-hub",
            "{.items[*].metadata.name}"
        ),
        ""
    );
    assert!(
        agent
            .writes()
            .iter()
            .all(|line| line.contains("internalmemberclusters")),
        "{:?}",
        agent.writes()
    );
    delete(fleet, "source");
    fleet.kubectl("hub", "delete cluster hub --timeout=90s");
}

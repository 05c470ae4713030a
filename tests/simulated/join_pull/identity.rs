//! A name refers to one cluster, and a cluster has one hub and one agent.

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::deaths::ALONE;
use windlass_tests::eventually;

use super::{
    ACCOUNT, AGENT, MEMBER, app_state, assert_has, exists, install, is_accepted, roll_out, run,
    save_credentials, set_up,
};

pub(super) fn cluster_joins_under_one_name_and_never_as_the_hubs_own() {
    let fleet = set_up("pull-names", 2);
    install(&fleet, "join member-1 --pull");
    run(&fleet, "join member-2", "member-2").unwrap();
    #[rustfmt::skip]
    let rows = [
        ("join other --pull", MEMBER, "already in the fleet as member-1"),
        ("join other", MEMBER, "already in the fleet as member-1"),
        ("join other --pull", "member-2", "already in the fleet as member-2"),
        ("join other --pull", "hub", "the hub's own cluster"),
        ("join member-2 --pull", "member-2", "windlass migrate member-2 --to pull"),
        ("join member-2 --pull --print", "", "windlass migrate member-2 --to pull"),
        ("migrate member-2 --to pull", MEMBER, "already in the fleet as member-1"),
        ("migrate member-2 --to pull --replace", "member-2", "first replace the cluster"),
        ("migrate member-1 --to pull --print", "", "windlass join member-1 --pull --print"),
    ];
    for (command, plane, expected) in rows {
        assert_has(&run(&fleet, command, plane).unwrap_err(), &[expected]);
    }
    let accounts = fleet.get(
        "hub",
        "rolebindings -n fleet-agents",
        "{.items[*].metadata.name}",
    );
    assert_eq!(accounts, "windlass-agent-member-1 windlass-hub-member-1");
    assert!(!exists(&fleet, "member-2", AGENT));
}

pub(super) fn replaced_cluster_loses_its_access() {
    let fleet = set_up("pull-replace", 2);
    install(&fleet, "join member-1 --pull --label env=prod");
    roll_out(&fleet, MEMBER, "old");
    let (before, old) = (app_state(&fleet), save_credentials(&fleet, MEMBER, "old"));
    let error = run(&fleet, "join member-1 --pull", "member-2").unwrap_err();
    assert_has(&error, &["name of another cluster", "--replace"]);
    assert!(is_accepted(&fleet, old));

    // The old cluster's last report must not count as the new agent's.
    let error = run(
        &fleet,
        "join member-1 --pull --replace --timeout 1",
        "member-2",
    )
    .unwrap_err();
    assert_has(&error, &["was another cluster before", "is not ready"]);
    eventually("the old token is rejected", || !is_accepted(&fleet, old));
    fleet.kill_agent(MEMBER);
    let new = fleet.spawn_agent_as("member-2", MEMBER, &ALONE, &[]);
    roll_out(&fleet, "member-2", "new");
    assert_eq!(
        fleet.get("hub", "cluster member-1", "{.metadata.labels.env}"),
        "prod"
    );
    assert_eq!(fleet.get(MEMBER, "cm c -n app", "{.data.a}"), "old");
    assert_eq!(app_state(&fleet), before);
    drop(new);

    let second = save_credentials(&fleet, "member-2", "second");
    let manifests = run(&fleet, "join member-1 --pull --print --replace", "").unwrap();
    eventually("the second token is rejected", || {
        !is_accepted(&fleet, second)
    });
    // The last report is from the replaced cluster, so the hub waits for another UID.
    fleet.kubectl(MEMBER, &format!("delete {AGENT}"));
    fleet.kubectl(MEMBER, "delete secret windlass-agent -n fleet-system");
    fleet.apply(MEMBER, &manifests);
    fleet.start_agent(MEMBER);
    roll_out(&fleet, MEMBER, "back");
    let uid = fleet.get(MEMBER, "ns kube-system", "{.metadata.uid}");
    eventually("the hub has recorded the UID", || {
        let annotations = fleet.get("hub", "cluster member-1", "{.metadata.annotations}");
        annotations.contains(&uid) && !annotations.contains("replaced")
    });
}

pub(super) fn new_cluster_is_not_ready_before_its_own_agent_reports() {
    let fleet = set_up("pull-new-cluster", 2);
    install(&fleet, "join member-1 --pull");
    let hub = fleet.kubeconfig("hub").display().to_string();
    let wait =
        |seconds| fleet.windlass(&["wait", "app", "--timeout", seconds, "--kubeconfig", &hub]);
    wait("60s").unwrap();
    run(
        &fleet,
        "join member-1 --pull --replace --no-wait",
        "member-2",
    )
    .unwrap();
    wait("1s").unwrap_err();
    eventually("no status repeats the old cluster's reports", || {
        let index = "{.status.placementStatuses[*].observedResourceIndex}";
        fleet.get("hub", "crp app", index).is_empty()
            && fleet.condition("crp app", "Ready", "status") != "True"
            && fleet.condition("cluster member-1", "Healthy", "status") == "Unknown"
    });
    let _agent = fleet.spawn_agent_as("member-2", MEMBER, &ALONE, &[]);
    wait("60s").unwrap();
    for plane in [MEMBER, "member-2"] {
        assert!(exists(&fleet, plane, "deployment web -n app"), "{plane}");
    }
}

/// member-2 is the other hub. It needs no hub process, because only the commands matter here.
pub(super) fn cluster_of_another_hub_requires_take_over() {
    let fleet = set_up("pull-two-hubs", 2);
    fleet.apply("member-2", &fleet.windlass(&["crds"]).unwrap());
    let other = format!(
        "--hub-kubeconfig {}",
        fleet.kubeconfig("member-2").display()
    );
    run(&fleet, &format!("join theirs {other}"), MEMBER).unwrap();
    let error = run(&fleet, "join member-1 --pull", MEMBER).unwrap_err();
    assert_has(&error, &["managed by another hub", "--take-over"]);
    assert!(!exists(&fleet, "hub", "cluster member-1"));
    let said = install(&fleet, "join member-1 --pull --take-over");
    assert_has(
        &said,
        &["taken over from", "kubectl delete clusterrole windlass-hub"],
    );
    roll_out(&fleet, MEMBER, "ours");
    // The claim now names this hub, and outlives the other hub's account.
    let owner = "{.metadata.ownerReferences[*].name}";
    assert_eq!(
        fleet.get(MEMBER, "appliedwork windlass-hub", owner),
        "windlass-agent"
    );
    install(&fleet, "join member-1 --pull");

    let error = run(&fleet, &format!("join theirs {other}"), MEMBER).unwrap_err();
    assert_has(&error, &["has the agent of another hub", "--take-over"]);
    let before = app_state(&fleet);
    let said = run(&fleet, &format!("join theirs --take-over {other}"), MEMBER).unwrap();
    assert_has(&said, &["earlier agent is uninstalled"]);
    assert!(!exists(&fleet, MEMBER, AGENT));
    assert!(exists(&fleet, MEMBER, "appliedwork windlass-hub"));
    assert_eq!(app_state(&fleet), before);
}

const KUBEFLEET_CLUSTER: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: fleet-agents}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: member-1, namespace: fleet-agents}}
---
apiVersion: cluster.kubernetes-fleet.io/v1beta1
kind: MemberCluster
metadata: {name: member-1, labels: {env: prod}}
spec: {identity: {kind: User, name: theirs}}
";

const KUBEFLEET_AGENT: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: fleet-system}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: member-agent, namespace: fleet-system}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: member-agent}}
  template:
    metadata: {labels: {app.kubernetes.io/name: member-agent}}
    spec: {containers: [{name: main, image: agent, env: [{name: MEMBER_CLUSTER_NAME, value: member-1}]}]}
";

pub(super) fn kubefleet_agent_is_stopped_and_its_account_stays() {
    let fleet = set_up("pull-kubefleet", 2);
    fleet.apply(MEMBER, KUBEFLEET_AGENT);
    let error = run(&fleet, "join member-1 --pull", MEMBER).unwrap_err();
    assert_has(&error, &["runs KubeFleet's agent", "--take-over"]);

    fleet.apply("hub", KUBEFLEET_CLUSTER);
    let agents = Agents::start(&fleet);
    eventually("KubeFleet's agent has a Work", || {
        !fleet
            .get(
                "hub",
                "works -n fleet-member-member-1",
                "{.items[*].status}",
            )
            .is_empty()
    });
    agents.behave(MEMBER, Behaviour::Silent);
    drop(agents);
    for (command, plane, expected) in [
        (
            "join other --pull",
            MEMBER,
            "already in the fleet as member-1",
        ),
        (
            "join member-1 --pull",
            "member-2",
            "name of another cluster",
        ),
        (
            "join member-1 --pull --replace",
            "member-2",
            "kubectl delete serviceaccount member-1",
        ),
    ] {
        assert_has(&run(&fleet, command, plane).unwrap_err(), &[expected]);
    }

    let said = install(&fleet, "join member-1 --pull");
    assert_has(
        &said,
        &[
            "is stopped",
            "no longer has access to the hub",
            "Don't uninstall its Helm chart",
            "Windlass did not create",
        ],
    );
    let theirs = "deployment member-agent -n fleet-system";
    assert_eq!(fleet.get(MEMBER, theirs, "{.spec.replicas}"), "0");
    let path = "{.metadata.labels.env} {.spec.identity.kind}";
    assert_eq!(
        fleet.get("hub", "cluster member-1", path),
        "prod ServiceAccount"
    );
    roll_out(&fleet, MEMBER, "ours");

    let said = run(&fleet, "leave member-1", MEMBER).unwrap();
    assert_has(&said, &["its tokens stay valid"]);
    assert!(exists(&fleet, "hub", ACCOUNT) && exists(&fleet, MEMBER, theirs));
}

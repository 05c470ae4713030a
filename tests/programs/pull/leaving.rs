//! Clusters whose agents are dead, or refuse to leave.

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::{Group, eventually, fleets, scenarios};

use super::{APP, Bed, PLACEMENT, cluster, entry, is_available_at};

/// An existing RoleBinding for the agent, with the wrong role.
const OTHER_ROLE: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: fleet-member-held}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: fleet-rolebinding-held, namespace: fleet-member-held}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: User, name: user-held, apiGroup: rbac.authorization.k8s.io}]
";

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        forced_leave_keeps_the_objects_of_unresponsive_agents,
        force_removed_cluster_can_rejoin after [forced_leave_keeps_the_objects_of_unresponsive_agents],
        agent_clock_skew_does_not_affect_cluster_health,
        deleted_member_namespace_is_recreated_despite_a_dead_agent after [force_removed_cluster_can_rejoin],
        member_namespace_is_deleted_once_its_cluster_is_gone after [force_removed_cluster_can_rejoin],
        deletion_ends_and_the_unresponsive_cluster_catches_up,
    }
    .build()
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("agents-leave", 0);
    fleet.start_hub();
    let agents = Agents::start(&fleet);
    fleet.apply("hub", OTHER_ROLE);
    fleet.apply("hub", &(cluster("held") + &cluster("dead")));
    eventually("the agent has its Role, and no other", || {
        let binding = "rolebinding fleet-rolebinding-held -n fleet-member-held";
        fleet.get("hub", binding, "{.roleRef.kind}/{.roleRef.name}") == "Role/fleet-role-held"
    });
    let quiet =
        cluster("quiet").replace("heartbeatPeriodSeconds: 600", "heartbeatPeriodSeconds: 1");
    fleet.apply("hub", &quiet);
    fleet.apply("hub", APP);
    fleet.apply("hub", PLACEMENT);
    for name in ["held", "dead", "quiet"] {
        eventually("everything is placed", || {
            let path = "conditions[?(@.type==\"Applied\")].status";
            entry(&fleet, name, path) == "True"
        });
    }
    Bed { agents, fleet }
}

/// Clock skew must neither fake nor hide missing heartbeats. In the suites, a cluster is unhealthy after ten seconds.
fn agent_clock_skew_does_not_affect_cluster_health(Bed { agents, fleet }: &Bed) {
    let clusters = ["ahead", "behind"];
    for (name, hours) in clusters.iter().zip([5, -5]) {
        agents.set_clock(name, hours);
        let short = "heartbeatPeriodSeconds: 1";
        let all = cluster(name).replace("heartbeatPeriodSeconds: 600", short);
        fleet.apply("hub", &all);
    }
    let healthy = |name: &str| {
        let path = "{.status.conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", &format!("cluster {name}"), path)
    };
    eventually("they have joined, and the placement", || {
        clusters.iter().all(|name| {
            agents.beat(name);
            healthy(name) == "True"
                && entry(fleet, name, "conditions[?(@.type==\"Applied\")].status") == "True"
        })
    });
    // Send heartbeats for longer than it takes to mark a silent cluster as unhealthy.
    agents.beat_for(std::time::Duration::from_secs(13), &clusters, |name| {
        assert_eq!(healthy(name), "True", "{name}");
    });
    for name in clusters {
        eventually("their silence is noticed all the same", || {
            healthy(name) != "True"
        });
    }
    for name in clusters {
        eventually("and their return", || {
            agents.beat(name);
            healthy(name) == "True"
        });
        let path = "conditions[?(@.type==\"Applied\")].status";
        assert_eq!(entry(fleet, name, path), "True", "{name}");
    }
    assert!(agents.removed().is_empty(), "nothing was taken away");
    for name in clusters {
        fleet.kubectl("hub", &format!("delete cluster {name} --timeout=60s"));
    }
}

/// One agent is dead, and the other refuses to leave. The command runs with its default timeout.
fn forced_leave_keeps_the_objects_of_unresponsive_agents(Bed { agents, fleet }: &Bed) {
    agents.behave("held", Behaviour::HoldsOn);
    agents.behave("dead", Behaviour::Silent);
    let said: Vec<_> = std::thread::scope(|scope| {
        let leave = |name| scope.spawn(move || (name, fleet.leave(name, &["--force"])));
        ["held", "dead"]
            .map(leave)
            .map(|thread| thread.join().unwrap())
            .into()
    });
    for (name, said) in said {
        let said = said.unwrap();
        assert!(said.contains("AppliedWork web-work"), "{name}: {said}");
        eventually("its namespace is gone", || {
            let namespace = format!("ns fleet-member-{name}");
            fleet.get("hub", &namespace, "{.kind}").is_empty()
        });
    }
    let removed = agents.removed();
    assert!(removed.is_empty(), "{removed:?}");
}

fn force_removed_cluster_can_rejoin(Bed { agents, fleet }: &Bed) {
    agents.behave("dead", Behaviour::Good);
    fleet.apply("hub", &cluster("dead"));
    eventually("it has joined again, and has the placement", || {
        entry(fleet, "dead", "observedResourceIndex") == "0" && is_available_at(fleet, "0")
    });
}

/// The hub must not wait for the Works' finalizers, because no agent will remove them.
fn deleted_member_namespace_is_recreated_despite_a_dead_agent(Bed { agents, fleet }: &Bed) {
    agents.behave("dead", Behaviour::Silent);
    let uid = || fleet.get("hub", "ns fleet-member-dead", "{.metadata.uid}");
    let before = uid();
    fleet.kubectl("hub", "delete ns fleet-member-dead --wait=false");
    eventually("the namespace is made anew, with the Work", || {
        let work = "work web-work -n fleet-member-dead";
        !["", &before].contains(&uid().as_str())
            && !fleet.get("hub", work, "{.metadata.uid}").is_empty()
    });
    let healthy = "{.status.conditions[?(@.type==\"Healthy\")].status}";
    eventually("nothing is known of the cluster", || {
        fleet.get("hub", "cluster dead", healthy) == "Unknown"
    });
    agents.behave("dead", Behaviour::Good);
    eventually("all is as it was", || {
        fleet.get("hub", "cluster dead", healthy) == "True" && is_available_at(fleet, "0")
    });
    let removed = agents.removed();
    assert!(removed.is_empty(), "{removed:?}");
}

fn member_namespace_is_deleted_once_its_cluster_is_gone(Bed { agents, fleet }: &Bed) {
    agents.behave("dead", Behaviour::Silent);
    fleet.kubectl("hub", "delete cluster dead --wait=false");
    let patch = r#"patch cluster dead --type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl("hub", patch);
    eventually("its namespace is gone", || {
        fleet
            .get("hub", "ns fleet-member-dead", "{.kind}")
            .is_empty()
    });
}

fn deletion_ends_and_the_unresponsive_cluster_catches_up(Bed { agents, fleet }: &Bed) {
    agents.behave("quiet", Behaviour::Silent);
    eventually("the hub has noticed the silence", || {
        let healthy = "{.status.conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", "cluster quiet", healthy) != "True"
    });
    fleet.kubectl("hub", "delete crp web --timeout=60s");
    let bindings = "crb -l kubernetes-fleet.io/parent-CRP=web";
    let clusters = || fleet.get("hub", bindings, "{.items[*].spec.targetCluster}");
    assert_eq!(clusters(), "quiet");
    agents.behave("quiet", Behaviour::Good);
    eventually("the cluster has finished the removal", || {
        agents.beat("quiet");
        clusters().is_empty()
    });
}

//! Tests migrating a cluster between pull mode and push mode.

use std::collections::BTreeSet;

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

use super::names::{self, Twins};
use super::{PLACEMENT, cluster, is_available_at, refused};

const ENVELOPED: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: web}
data: {a: '1'}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {name: inside, namespace: web}
data:
  quota.yaml: {apiVersion: v1, kind: ConfigMap, metadata: {name: enveloped, namespace: web}, data: {b: '1'}}
";

/// The UIDs of the placed objects on a member.
fn placed(fleet: &Fleet, member: &str) -> Vec<String> {
    ["ns web", "cm settings -n web", "cm enveloped -n web"]
        .iter()
        .map(|what| fleet.get(member, what, "{.metadata.uid}"))
        .collect()
}

/// The AppliedWorks of placement `web` on a member, and the owner of the enveloped object.
fn ownership(fleet: &Fleet, member: &str) -> (Vec<String>, String) {
    let works = fleet.get(member, "appliedworks", "{.items[*].metadata.name}");
    let works = works
        .split_whitespace()
        .filter(|name| name.starts_with("web-"));
    let mut works: Vec<String> = works.map(str::to_owned).collect();
    works.sort();
    let owner = "{.metadata.ownerReferences[*].name}";
    (works, fleet.get(member, "cm enveloped -n web", owner))
}

/// A member whose agent has placed everything.
struct Bed {
    agents: Agents,
    fleet: Fleet,
    /// The UIDs of the objects that the agent has placed.
    uids: Vec<String>,
    twins: Twins,
}

pub(super) fn tests() -> Group {
    scenarios! { set_up;
        cancelled_migration_clears_the_migrating_condition,
        migration_between_pull_and_push_keeps_all_objects,
        cluster_can_be_purged_during_a_migration after [migration_between_pull_and_push_keeps_all_objects],
    }
    .build()
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("migrate", 1);
    let crds = fleet.windlass(&["crds"]).unwrap();
    // An agent expects the AppliedWork CRD on its member.
    fleet.apply("member-1", &crds);
    fleet.start_hub();
    let agents = Agents::start(&fleet);
    agents.apply_on("member-1", &fleet.kubeconfig("member-1"));
    fleet.apply("hub", &cluster("member-1"));
    fleet.apply("hub", ENVELOPED);
    fleet.apply("hub", PLACEMENT);
    eventually("the agent has placed everything", || {
        is_available_at(&fleet, "0") && !placed(&fleet, "member-1").contains(&String::new())
    });
    let uids = placed(&fleet, "member-1");
    assert_eq!(ownership(&fleet, "member-1").0.len(), 2);
    let twins = names::place_two_of_one_name(&fleet);
    Bed {
        agents,
        fleet,
        uids,
        twins,
    }
}

fn migration_between_pull_and_push_keeps_all_objects(bed: &Bed) {
    let Bed {
        agents,
        fleet,
        uids,
        twins,
    } = bed;
    to_push(fleet);
    twins.are_as_they_were(fleet);
    assert_eq!(placed(fleet, "member-1"), *uids);
    // The member's garbage collector removes the empty AppliedWork.
    eventually("everything is under one AppliedWork", || {
        ownership(fleet, "member-1") == (vec!["web-work".to_owned()], "web-work".to_owned())
    });
    assert_eq!(agents.removed().len(), 0);
    fleet.apply("hub", &ENVELOPED.replace("'1'", "'2'"));
    eventually("the hub delivers", || {
        fleet.get("member-1", "cm settings -n web", "{.data.a}") == "2"
            && fleet.get("member-1", "cm enveloped -n web", "{.data.b}") == "2"
            && condition(fleet, "web", "Available", "status") == "True"
    });
    grow_beyond_a_small_inventory(fleet);

    to_pull(fleet);
    assert_eq!(owner_versions(fleet), ["v1beta1"]);
    twins.are_as_they_were(fleet);
    twins.go(fleet);
    assert_eq!(placed(fleet, "member-1"), *uids);
    let (works, owner) = ownership(fleet, "member-1");
    assert_eq!(works.len(), 2);
    assert!(owner.starts_with("web-work-envelope-"), "{owner}");
    fleet.apply("hub", &ENVELOPED.replace("'1'", "'3'"));
    eventually("the agent delivers", || {
        fleet.get("member-1", "cm settings -n web", "{.data.a}") == "3"
            && fleet.get("member-1", "cm enveloped -n web", "{.data.b}") == "3"
            && condition(fleet, "web", "Available", "status") == "True"
    });
    assert_eq!(placed(fleet, "member-1"), *uids);
}

/// The API versions that the owner references of the placed ConfigMaps name.
fn owner_versions(fleet: &Fleet) -> Vec<String> {
    let path = "{.items[*].metadata.ownerReferences[*].apiVersion}";
    let all = fleet.get("member-1", "cm -n web", path);
    let all = all.replace("placement.kubernetes-fleet.io/", "");
    let versions: BTreeSet<&str> = all.split_whitespace().collect();
    versions.into_iter().map(str::to_owned).collect()
}

/// Adds objects until their owner references name a version that KubeFleet's agent doesn't accept.
fn grow_beyond_a_small_inventory(fleet: &Fleet) {
    let item = |n| {
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: many-{n}, namespace: web}}}}")
    };
    fleet.apply("hub", &Vec::from_iter((0..101).map(item)).join("\n---\n"));
    eventually("the hub delivers the last object", || {
        !fleet
            .get("member-1", "cm many-100 -n web", "{.metadata.uid}")
            .is_empty()
            && condition(fleet, "web", "Available", "status") == "True"
    });
    assert_eq!(owner_versions(fleet), ["v1", "v1beta1"]);
}

fn migrate(fleet: &Fleet, args: &[&str]) -> Result<String, String> {
    let hub = fleet.kubeconfig("hub");
    let hub = hub.to_string_lossy();
    let mut all = vec!["migrate", "member-1", "--hub-kubeconfig", &hub];
    all.extend(args);
    fleet.windlass(&all)
}

fn cancelled_migration_clears_the_migrating_condition(Bed { fleet, .. }: &Bed) {
    let migrating = || {
        let path = "{.status.conditions[?(@.type==\"Migrating\")].status}";
        fleet.get("hub", "cluster member-1", path)
    };
    let annotate = "annotate cluster member-1 windlass.dev/migrate-to";
    fleet.kubectl("hub", &format!("{annotate}=push"));
    eventually("it waits for credentials", || migrating() == "True");
    fleet.kubectl("hub", &format!("{annotate}-"));
    eventually("nothing is said of it", || migrating().is_empty());
}

fn to_push(fleet: &Fleet) {
    refused::migration_waits_for_a_failing_override(fleet, "push");
    let refused = fleet.windlass(&[
        "join",
        "member-1",
        "--hub-kubeconfig",
        &fleet.kubeconfig("hub").to_string_lossy(),
        "--member-kubeconfig",
        &fleet.kubeconfig("member-1").to_string_lossy(),
    ]);
    assert!(refused.unwrap_err().contains("windlass migrate member-1"));
    let member = fleet.kubeconfig("member-1");
    let said = migrate(
        fleet,
        &[
            "--to",
            "push",
            "--member-kubeconfig",
            &member.to_string_lossy(),
        ],
    );
    assert!(said.unwrap().contains("is in push mode"));
    assert_eq!(fleet.get("hub", "ns fleet-member-member-1", "{.kind}"), "");
}

fn to_pull(fleet: &Fleet) {
    refused::migration_waits_for_a_failing_override(fleet, "pull");
    let said = migrate(fleet, &["--to", "pull", "--agent", "User:user-member-1"]);
    assert!(said.unwrap().contains("is in pull mode"));
    let secret = "secret windlass-cluster-member-1 -n fleet-system";
    assert_eq!(fleet.get("hub", secret, "{.kind}"), "");
    let role = "clusterrolebinding windlass-hub";
    assert_eq!(fleet.get("member-1", role, "{.kind}"), "");
}

/// The agent has already left because of the migration. So the hub purges the cluster itself, and then revokes its own
/// rights.
fn cluster_can_be_purged_during_a_migration(Bed { agents, fleet, .. }: &Bed) {
    agents.behave("member-1", Behaviour::HoldsOn);
    let member = fleet.kubeconfig("member-1");
    let member = member.to_string_lossy();
    let push = ["--to", "push", "--member-kubeconfig", &member];
    let said = migrate(fleet, &[&push[..], &["--timeout", "5s"]].concat());
    let said = said.unwrap_err();
    assert!(said.contains("agent to leave"), "{said}");
    let rights = "clusterrolebinding windlass-hub";
    assert!(!fleet.get("member-1", rights, "{.kind}").is_empty());
    std::thread::scope(|scope| {
        let left = scope.spawn(|| fleet.leave("member-1", &["--purge"]));
        eventually("the cluster leaves", || {
            let path = "{.metadata.deletionTimestamp}";
            !fleet.get("hub", "cluster member-1", path).is_empty()
        });
        agents.behave("member-1", Behaviour::Good);
        left.join().unwrap().unwrap();
    });
    assert_eq!(fleet.get("member-1", rights, "{.kind}"), "");
    eventually("everything is gone", || {
        placed(fleet, "member-1").iter().all(String::is_empty)
    });
}

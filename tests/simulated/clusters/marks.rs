//! Labels and taints of clusters that join, leave and come back.

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::identity::{OVERRIDE, join_as};
use super::{APPS, condition, has, is_on, placement};

const RECORD: &str = "cm windlass-left-member-1 -n fleet-system";

pub(super) fn tests() -> Group {
    let list = scenarios! {
        rejoining_restores_labels_and_taints,
        repeated_join_changes_only_the_given_labels_and_taints,
        replacement_cluster_inherits_labels_only_with_the_replace_flag,
        rejoining_with_the_same_agent_restores_labels,
        a_cluster_leaves_even_if_its_labels_can_not_be_recorded,
    };
    list.build()
}

/// The labels `env` and `zone`, and the keys of the taints.
fn marks(fleet: &Fleet) -> String {
    let path = "{.metadata.labels.env}/{.metadata.labels.zone}/{.spec.taints[*].key}";
    fleet.get("hub", "cluster member-1", path)
}

fn set_up(suite: &str, members: usize) -> Fleet {
    let mut fleet = fleets::with_crds(suite, members);
    fleet.start_hub();
    fleet.join_with("member-1", &["--label", "env=prod", "--taint", "gpu"]);
    assert_eq!(marks(&fleet), "prod//gpu");
    fleet
}

fn rejoining_restores_labels_and_taints() {
    let fleet = set_up("rejoin", 1);
    fleet.kubectl("hub", "label cluster member-1 zone=a");
    fleet.apply("hub", &format!("{APPS}---{OVERRIDE}"));
    let tolerates =
        "  policy: {placementType: PickAll, tolerations: [{key: gpu, operator: Exists}]}\n";
    fleet.apply("hub", &(placement("app") + tolerates));
    eventually("it is placed", || {
        has(&fleet, "member-1", "prod") && is_on(&fleet, "app", &["member-1"])
    });
    // From now on, the cluster would refuse the value without the override.
    let freeze = "patch cm c -n app --type merge -p {\"immutable\":true}";
    fleet.kubectl("member-1", freeze);
    let uid = fleet.get("member-1", "cm c -n app", "{.metadata.uid}");
    let by_command = || drop(fleet.leave("member-1", &[]).unwrap());
    let by_deletion = || drop(fleet.kubectl("hub", "delete cluster member-1 --timeout=60s"));
    for leave in [&by_command as &dyn Fn(), &by_deletion] {
        leave();
        let said = join_as(&fleet, "member-1", "member-1", "").unwrap();
        let restored = "--label env=prod --label zone=a --taint gpu";
        assert!(said.contains(restored), "{said}");
        assert_eq!(marks(&fleet), "prod/a/gpu");
        assert_eq!(fleet.get("hub", RECORD, "{.kind}"), "");
        eventually("the hub has taken the app over", || {
            let owner = "{.metadata.ownerReferences[*].name}";
            fleet.get("member-1", "cm c -n app", owner) == "app-work"
                && is_on(&fleet, "app", &["member-1"])
        });
        assert!(has(&fleet, "member-1", "prod"));
        assert_eq!(fleet.get("member-1", "cm c -n app", "{.metadata.uid}"), uid);
    }
    by_command();
    fleet.join_with("member-1", &["--label", "zone=b", "--taint", "gpu-"]);
    assert_eq!(marks(&fleet), "prod/b/", "the flags win");
}

fn repeated_join_changes_only_the_given_labels_and_taints() {
    let fleet = set_up("join-again", 1);
    for (flags, expected) in [
        ("", "prod//gpu"),
        (
            "--label zone=a --taint team=x:NoSchedule",
            "prod/a/gpu team",
        ),
        ("--label env- --taint gpu-", "/a/team"),
    ] {
        join_as(&fleet, "member-1", "member-1", flags).unwrap();
        assert_eq!(marks(&fleet), expected, "{flags}");
    }
    for flags in [
        "--label env",
        "--label zone=b,zone=c",
        "--taint a:NoExecute",
    ] {
        assert!(join_as(&fleet, "member-1", "member-1", flags).is_err());
        assert_eq!(marks(&fleet), "/a/team", "{flags}");
    }
}

fn replacement_cluster_inherits_labels_only_with_the_replace_flag() {
    let fleet = set_up("rejoin-other", 2);
    fleet.leave("member-1", &[]).unwrap();
    join_as(&fleet, "member-1", "member-2", "--replace").unwrap();
    assert_eq!(marks(&fleet), "prod//gpu");
    fleet.leave("member-1", &[]).unwrap();
    let said = join_as(&fleet, "member-1", "member-1", "").unwrap();
    assert!(said.contains("--label env=prod --taint gpu"), "{said}");
    assert_eq!(marks(&fleet), "//");
    fleet.leave("member-1", &[]).unwrap();
    assert_eq!(fleet.get("hub", RECORD, "{.kind}"), "", "it is out of date");
}

/// A MemberCluster for an agent that connects as that user.
pub(super) fn with_agent(name: &str, user: &str) -> String {
    format!(
        "{{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {{name: {name}}}, \
         spec: {{identity: {{kind: User, name: {user}}}}}}}"
    )
}

fn rejoining_with_the_same_agent_restores_labels() {
    let fleet = fleets::joined("rejoin-agent", &[]);
    let _agents = Agents::start(&fleet);
    let join = |user: &str| {
        fleet.apply("hub", &with_agent("member-1", user));
        eventually("it has joined", || {
            condition(&fleet, "member-1", "Joined", "status") == "True"
        });
    };
    join("agent");
    fleet.kubectl("hub", "label cluster member-1 env=prod");
    for (user, expected) in [("agent", "prod//"), ("stranger", "//")] {
        fleet.kubectl("hub", "delete cluster member-1 --timeout=60s");
        join(user);
        assert_eq!(marks(&fleet), expected, "{user}");
    }
}

fn a_cluster_leaves_even_if_its_labels_can_not_be_recorded() {
    let fleet = set_up("rejoin-no-rights", 1);
    let role = "role windlass-hub -n fleet-system";
    let second = fleet.get("hub", role, "{.rules[1].resources[0]}");
    assert_eq!(second, "configmaps");
    let remove = "[{\"op\":\"remove\",\"path\":\"/rules/1\"}]";
    fleet.kubectl("hub", &format!("patch {role} --type json -p {remove}"));
    fleet.leave("member-1", &[]).unwrap();
    assert!(fleet.log().contains("can't record the labels and taints"));
}

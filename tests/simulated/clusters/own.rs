//! If the hub's own cluster is a member, the hub must not change the source objects.

use std::process::Command;

use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::identity::{join_as, run_with, state, uid_of};
use super::marks::with_agent;
use super::{APPS, condition, has, placement};

/// With this identity, the hub and `join` don't recognize the hub's cluster, like an earlier version.
const UNAWARE: (&str, &str) = ("WINDLASS_HUB_UID", "unaware");

pub(super) fn tests() -> Group {
    let list = scenarios! {
        the_hub_can_not_join_itself,
        hub_joined_to_itself_keeps_its_source_objects,
        hub_added_manually_as_a_member_keeps_its_source_objects,
        hub_that_runs_an_agent_keeps_its_source_objects,
    };
    list.build()
}

fn the_hub_can_not_join_itself() {
    let fleet = fleets::with_crds("own-join", 0);
    for flags in ["", "--replace --take-over"] {
        let error = join_as(&fleet, "local", "hub", flags).unwrap_err();
        assert!(error.contains("is the hub's own cluster"), "{error}");
    }
    assert_eq!(fleet.get("hub", "cluster local", "{.kind}"), "");
    fleet.apply("hub", &with_agent("local", "agent"));
    let error = run_with(&fleet, "migrate local --to push", "hub").unwrap_err();
    assert!(error.contains("is the hub's own cluster"), "{error}");
    let marks = fleet.get("hub", "cluster local", "{.metadata.annotations}");
    assert!(!marks.contains("migrate-to"), "{marks}");
    assert_eq!(fleet.get("hub", "clusterrole windlass-hub", "{.kind}"), "");
}

fn place(fleet: &Fleet) {
    fleet.apply("hub", APPS);
    fleet.apply("hub", &placement("app"));
    fleet.apply("hub", &placement("old"));
}

fn is_owned(fleet: &Fleet, what: &str) -> bool {
    fleet.get("hub", what, "{.metadata.ownerReferences[*].kind}") == "AppliedWork"
}

/// A stopped hub that has delivered to itself as `local`, and to member-1.
fn joined_to_itself(suite: &str) -> Fleet {
    let mut fleet = fleets::with_crds(suite, 1);
    fleet.start_hub_in(&fleet.hub_kubeconfig(), &[], &[UNAWARE]);
    for (name, plane) in [("local", "hub"), ("member-1", "member-1")] {
        let mut join = Command::new("windlass");
        join.env("PATH", fleet.path()).envs([UNAWARE]);
        join.args(["join", name, "--quiet", "--hub-kubeconfig"]);
        join.arg(fleet.kubeconfig("hub")).arg("--member-kubeconfig");
        assert!(
            join.arg(fleet.kubeconfig(plane))
                .status()
                .unwrap()
                .success()
        );
    }
    place(&fleet);
    eventually("the hub has taken its sources over", || {
        is_owned(&fleet, "cm c -n app") && is_owned(&fleet, "cm new -n old")
    });
    eventually("the other member has the app", || {
        has(&fleet, "member-1", "0")
    });
    fleet.kill_hub();
    let uid = uid_of(&fleet, "hub");
    let claim = format!("annotate appliedwork windlass-hub --overwrite windlass.dev/hub-uid={uid}");
    for plane in ["hub", "member-1"] {
        fleet.kubectl(plane, &claim);
    }
    fleet
}

fn is_reported(fleet: &Fleet) {
    eventually("the cluster and the placement report it", || {
        let messages = "{.status.placementStatuses[*].conditions[*].message}";
        let messages = fleet.get("hub", "crp app", messages);
        condition(fleet, "local", "Claimed", "reason") == "ClusterIsTheHub"
            && messages.contains("cluster local is the hub's own cluster")
    });
}

/// Deletes a placement and purges the member. Both finish, and neither writes to a source.
fn assert_sources_stay(fleet: &Fleet) {
    let sources = || {
        let versions = "{.metadata.uid}/{.metadata.resourceVersion}";
        let others = ["ns app", "ns old", "cm new -n old"];
        let others = others.map(|what| fleet.get("hub", what, versions));
        (state(fleet, "hub"), others)
    };
    let before = sources();
    fleet.kubectl("hub", "delete crp old --timeout=60s");
    let said = fleet.leave("local", &["--purge"]).unwrap();
    assert!(said.contains("no placed object was changed"), "{said}");
    assert_eq!(sources(), before);
}

/// An edit of a source reaches the other member, and the hub does not revert it.
fn assert_edits_stay(fleet: &Fleet) {
    let edit = "patch cm c -n app --type merge -p {\"data\":{\"a\":\"1\"}}";
    fleet.kubectl("hub", edit);
    let edited = state(fleet, "hub");
    eventually("the edit arrives", || has(fleet, "member-1", "1"));
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    assert_eq!(state(fleet, "hub"), edited);
}

fn hub_joined_to_itself_keeps_its_source_objects() {
    let mut fleet = joined_to_itself("own-joined");
    fleet.start_hub();
    is_reported(&fleet);
    assert_edits_stay(&fleet);
    assert_sources_stay(&fleet);
    eventually("the hub's account as a member is gone", || {
        fleet
            .get("hub", "clusterrole windlass-hub", "{.kind}")
            .is_empty()
    });
}

fn hub_added_manually_as_a_member_keeps_its_source_objects() {
    let mut fleet = joined_to_itself("own-by-hand");
    for what in ["cluster local", &super::secret_of("local")] {
        fleet.kubectl("hub", &format!("annotate {what} windlass.dev/cluster-uid-"));
    }
    fleet.start_hub();
    is_reported(&fleet);
    assert_edits_stay(&fleet);
    assert_sources_stay(&fleet);
}

fn hub_that_runs_an_agent_keeps_its_source_objects() {
    let fleet = fleets::joined("own-agent", &["member-1"]);
    let crd = windlass_api::crd::applied_work().unwrap();
    fleet.apply("hub", &crd.to_string());
    let established =
        "wait --for=condition=Established crd/appliedworks.placement.kubernetes-fleet.io";
    fleet.kubectl("hub", established);
    let agents = Agents::start(&fleet);
    agents.apply_on("local", &fleet.kubeconfig("hub"));
    for name in ["local", "remote"] {
        fleet.apply("hub", &with_agent(name, "agent"));
    }
    place(&fleet);
    is_reported(&fleet);
    let works = |name: &str| {
        let what = format!("works -n fleet-member-{name}");
        fleet.get("hub", &what, "{.items[*].metadata.name}")
    };
    eventually("only the other agent has Works", || {
        works("local").is_empty() && works("remote") == "app-work old-work"
    });
    assert_eq!(condition(&fleet, "remote", "Claimed", "status"), "");
    assert_edits_stay(&fleet);
    assert_sources_stay(&fleet);
    let removed = agents.removed();
    assert!(
        removed.iter().all(|work| !work.contains("local")),
        "{removed:?}"
    );
}

//! The successor of a placement that Argo CD or Flux deletes, in a fleet with more than one cluster.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, unchanged_for};

use super::app::{
    MEMBER, appears, bind, claim, is_ready, object, place, placement, running, write,
};
use crate::deletions::app::{is_deleted, owner, uid};
use crate::recover::command;

const OTHER: &str = "member-2";

pub(super) fn tests() -> Group {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("retention-successors", &[MEMBER, OTHER]) };
        pick_n_follows_the_data_in_any_order,
        an_unreachable_cluster_does_not_hold_the_deletion,
        a_keep_mark_holds_on_a_cluster_that_has_missed_it,
        pick_n_waits_for_an_unreachable_cluster_with_its_data,
        claim_is_known_as_soon_as_it_is_available_after_an_outage,
    };
    list.build()
}

fn sync(fleet: &Fleet, name: &str, app: &str, policy: &Value) {
    let mut object = placement(name, app, MEMBER);
    object["spec"]["policy"] = policy.clone();
    object["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "apps"});
    fleet.apply("hub", &object.to_string());
}

fn deploy(fleet: &Fleet, app: &str, policy: &Value) -> String {
    write(fleet, app, &[claim(app, "data"), running(app, "web")]);
    sync(fleet, app, app, policy);
    let data = bind(fleet, app, "data");
    is_ready(fleet, app);
    data
}

fn prune(fleet: &Fleet, name: &str, cascade: &str) {
    fleet.kubectl(
        "hub",
        &format!("delete crp {name} --cascade={cascade} --wait=false"),
    );
    eventually(&format!("{name} is gone"), || {
        fleet
            .get("hub", &format!("crp {name}"), "{.kind}")
            .is_empty()
    });
}

fn pick_one() -> Value {
    json!({"placementType": "PickN", "numberOfClusters": 1})
}

/// Places an app with PickN on the cluster that would lose a tie.
fn deploy_on_first(fleet: &Fleet, app: &str) -> String {
    let taints = |list: Value| {
        let patch = json!({"spec": {"taints": list}});
        fleet.kubectl(
            "hub",
            &format!("patch cluster {OTHER} --type=merge -p {patch}"),
        );
    };
    taints(json!([{"key": "new", "effect": "NoSchedule"}]));
    let data = deploy(fleet, app, &pick_one());
    taints(json!([]));
    data
}

fn is_reachable(fleet: &Fleet, expected: bool) {
    eventually(&format!("{MEMBER} is reachable: {expected}"), || {
        (fleet.condition(&format!("cluster {MEMBER}"), "Healthy", "status") == "True") == expected
    });
}

fn removals_end(fleet: &Fleet) {
    eventually("no binding outlives its removal", || {
        fleet
            .get("hub", "crb", "{.items[*].metadata.deletionTimestamp}")
            .is_empty()
    });
}

fn pick_n_follows_the_data_in_any_order(fleet: &Fleet) {
    for (app, successor, prunes_first) in [
        ("same", "same", true),
        ("first", "first-prod", true),
        ("last", "last-prod", false),
    ] {
        let data = deploy_on_first(fleet, app);
        let picked = || {
            let path = "{.status.placementStatuses[*].clusterName}";
            fleet.get("hub", &format!("crp {successor}"), path)
        };
        if prunes_first {
            prune(fleet, app, "background");
        }
        sync(fleet, successor, app, &pick_one());
        eventually("it has picked", || !picked().is_empty());
        if !prunes_first {
            prune(fleet, app, "background");
        }
        is_ready(fleet, successor);
        assert_eq!(
            [picked(), uid(fleet, "pvc data", app)],
            [MEMBER, &data],
            "{app}"
        );
    }
}

fn an_unreachable_cluster_does_not_hold_the_deletion(fleet: &Fleet) {
    let all = json!({"placementType": "PickAll"});
    let apps = ["kept", "renamed", "removed", "protected"];
    let data = apps.map(|app| deploy(fleet, app, &all));
    fleet.kubectl(
        "hub",
        "annotate crp protected windlass.dev/deletion-protection=true",
    );
    let web = uid(fleet, "deploy web", "protected");
    fleet.control("stop", MEMBER);
    is_reachable(fleet, false);
    for (app, cascade) in apps.into_iter().zip(["background", "foreground"].repeat(2)) {
        prune(fleet, app, cascade);
    }
    for (app, successor) in [("kept", "kept"), ("renamed", "renamed-prod")] {
        sync(fleet, successor, app, &all);
        eventually(&format!("{successor} runs on {OTHER}"), || {
            !fleet
                .get(OTHER, &format!("deploy web -n {app}"), "{.kind}")
                .is_empty()
        });
    }
    fleet.control("start", MEMBER);
    is_reachable(fleet, true);
    for (app, successor) in [("kept", "kept"), ("renamed", "renamed-prod")] {
        eventually(&format!("{successor} has the claim"), || {
            owner(fleet, "pvc data", app) == format!("{successor}-work")
        });
        appears(fleet, "deploy web", app);
        is_ready(fleet, successor);
    }
    is_deleted(fleet, "deploy web", "removed");
    removals_end(fleet);
    let orphans = command(fleet, "orphans").unwrap();
    for app in ["removed", "protected"] {
        assert!(orphans.contains(&format!("{app}-work.left")), "{orphans}");
    }
    assert_eq!(apps.map(|app| uid(fleet, "pvc data", app)), data);
    assert_eq!(uid(fleet, "deploy web", "protected"), web);
}

fn a_keep_mark_holds_on_a_cluster_that_has_missed_it(fleet: &Fleet) {
    let mut key = object("v1", "Secret", "late", "key");
    write(fleet, "late", &[key.clone(), running("late", "web")]);
    sync(fleet, "late", "late", &json!({"placementType": "PickAll"}));
    is_ready(fleet, "late");
    let index = || fleet.get("hub", "crp late", "{.status.observedResourceIndex}");
    let (before, first) = (uid(fleet, "secret key", "late"), index());
    fleet.control("stop", MEMBER);
    is_reachable(fleet, false);
    key["metadata"]["annotations"] = json!({"windlass.dev/keep": "true"});
    write(fleet, "late", &[key, running("late", "web")]);
    eventually("the mark has its version", || index() != first);
    prune(fleet, "late", "background");
    fleet.control("start", MEMBER);
    is_reachable(fleet, true);
    removals_end(fleet);
    assert_eq!(uid(fleet, "deploy web", "late"), "");
    assert_eq!(uid(fleet, "secret key", "late"), before);
}

fn pick_n_waits_for_an_unreachable_cluster_with_its_data(fleet: &Fleet) {
    let data = deploy_on_first(fleet, "away");
    fleet.control("stop", MEMBER);
    is_reachable(fleet, false);
    fleet.kubectl("hub", "delete crp away --wait=false");
    drop(fleet.settled(|_| true));
    let waits = fleet.condition("crp away", "ClusterResourcePlacementDeleting", "message");
    assert!(waits.contains(MEMBER), "{waits}");
    fleet.control("start", MEMBER);
    eventually("it is gone", || {
        fleet.get("hub", "crp away", "{.kind}").is_empty()
    });
    assert_eq!(uid(fleet, "pvc data", "away"), data);
}

fn claim_is_known_as_soon_as_it_is_available_after_an_outage(fleet: &Fleet) {
    // This app starts the watch of claims. An outage of 30 s lets the backoff of that watch grow.
    place(fleet, "stateless", &[running("stateless", "web")]);
    is_ready(fleet, "stateless");
    fleet.control("stop", MEMBER);
    is_reachable(fleet, false);
    unchanged_for(Duration::from_secs(30), || ());
    fleet.control("start", MEMBER);
    is_reachable(fleet, true);
    place(fleet, "stateful", &[claim("stateful", "data")]);
    bind(fleet, "stateful", "data");
    is_ready(fleet, "stateful");
    let binding = "crb -l kubernetes-fleet.io/parent-CRP=stateful";
    let record = fleet.get("hub", binding, "{.items[*].metadata.annotations}");
    assert!(record.contains("hasVolumes"), "{record}");
}

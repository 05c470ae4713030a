//! The way back from an upgrade: the earlier release, with the backup from before the upgrade.

use serde_json::{Value, json};
use windlass_tests::upgrades::{App, Baseline, MEMBERS, PROBE, PULLED, ROLLING, probe, rest};
use windlass_tests::{Fleet, eventually, place, programs};

use super::{earlier_fleet, upgrade};

/// What the manual says to back up, as far as this fleet has it.
const SAVED: [&str; 9] = [
    "namespaces",
    "configmaps",
    "deployments",
    "secrets",
    "memberclusters",
    "resourceoverrides",
    "clusterstagedupdatestrategies",
    "clusterplacementlogs",
    "clusterresourceplacements",
];

pub(super) fn restored_etcd_snapshot_deletes_nothing() {
    let mut fleet = fleet_with_apps(earlier_fleet("etcd"));
    fleet.control("backup", "hub");
    let members = upgrade_and_change(&mut fleet);

    fleet.control("restore", "hub");
    fleet.start_hub();
    members_keep_everything(&fleet, &members);
}

pub(super) fn restored_objects_delete_nothing() {
    let mut fleet = fleet_with_apps(earlier_fleet("objects"));
    let backup = SAVED.map(|kind| saved(&fleet, kind));
    let members = upgrade_and_change(&mut fleet);

    // This is the hub's cluster as it was right after the installation.
    fleet.control("restore", "hub");
    for object in backup.iter().flatten() {
        let created = fleet.try_kubectl("hub", "create -f -", Some(&object.to_string()));
        if let Err(error) = created {
            assert!(error.contains("(AlreadyExists)"), "{error}");
        }
    }
    fleet.start_hub();
    // The backup has no account for the agent, so it joins again.
    fleet.join_pull(PULLED, &[]);
    members_keep_everything(&fleet, &members);
}

fn fleet_with_apps(fleet: Fleet) -> Fleet {
    for name in ["changed", "same"] {
        let app = App::new(&fleet, name).deploy("").tag("a");
        app.place("", ROLLING).runs_versions("1a 1a 1a");
        app.wait_for("Ready", "ResourceAvailable");
    }
    rest(&fleet);
    fleet
}

/// The objects of a kind, as a backup tool restores them. The hub's namespaces for its members are left out.
fn saved(fleet: &Fleet, kind: &str) -> Vec<Value> {
    let list = fleet.object("hub", &format!("{kind} -A"));
    let names = list["items"].as_array().unwrap().iter().map(|item| {
        let [name, namespace] =
            ["name", "namespace"].map(|it| item["metadata"][it].as_str().unwrap_or("default"));
        format!("{kind} {name} -n {namespace}")
    });
    let wanted = names.filter(|it| !it.contains("fleet-member-"));
    Vec::from_iter(wanted.map(|what| {
        let mut object = fleet.object("hub", &what);
        let old = object["metadata"].take();
        object["metadata"] = json!({"name": old["name"], "namespace": old["namespace"],
            "labels": old["labels"], "annotations": old["annotations"]});
        object.as_object_mut().unwrap().remove("status");
        object
    }))
}

/// Adds an object and an app after the upgrade. Then stops the new hub, and returns what the members have.
fn upgrade_and_change(fleet: &mut Fleet) -> Baseline {
    upgrade(fleet, &[]);

    let config = place::config_map("added", "1").replace("$NS", "changed");
    fleet.apply("hub", &config);
    let changed = App::named(fleet, "changed").push("2");
    changed.runs_versions("2a 2a 2a");
    changed.has("configmap added", "{.data.key}", "1 1 1");
    let added = App::new(fleet, "added").deploy("").place("", ROLLING);
    added.runs_replicas("6 6 6");
    rest(fleet);

    fleet.kill_hub();
    fleet.use_binary(programs::earlier_binary());
    Baseline::of_members(fleet, &MEMBERS)
}

fn members_keep_everything(fleet: &Fleet, before: &Baseline) {
    eventually("each member keeps its later version", || {
        let bindings = "crb -l kubernetes-fleet.io/parent-CRP=changed";
        let kept = "{.items[*].status.conditions[?(@.type==\"VersionKept\")].status}";
        fleet.get("hub", bindings, kept) == "True True True"
    });
    probe(fleet, &MEMBERS);
    rest(fleet);
    before.assert_same(&Baseline::of_members(fleet, &MEMBERS));

    // As in the manual, the agent goes back last.
    fleet.join_pull(PULLED, &[]);
    fleet.start_agent(PULLED);
    let probe = App::named(fleet, PROBE).push("2");
    probe.has("configmap app", "{.data.version}", "2 2 2");
    rest(fleet);
    before.assert_same(&Baseline::of_members(fleet, &MEMBERS));

    let orphans = App::named(fleet, "added").output("orphans");
    assert!(orphans.contains("added-work"), "{orphans}");
    let patch = r#"{"data":{"version":"2"}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch cm app -n same --type merge -p {patch}"),
    );
    App::named(fleet, "same").runs_versions("2a 2a 2a");
}

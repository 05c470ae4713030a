//! A move and a drain remove the only copy after its replacement serves.

use serde_json::{Value, json};
use windlass_tests::place::{App, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const WAIT: &str = "The last serving copy stays on member-2 until its replacement on member-1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        a_move_adds_before_it_removes_as_its_plan_says,
        a_drain_ends_when_the_new_copy_serves,
        a_waiting_drain_does_not_hold_the_deletion_of_its_placement,
        a_drain_keeps_a_dependency_under_the_copy_that_still_serves,
        a_dependency_that_moves_stays_under_the_last_copy_of_its_dependent,
    };
    vec![list.build()]
}

fn serves(app: App<'_>, member: &str) -> bool {
    app.on(member, "deploy web", "{.status.availableReplicas}") == "1"
}

/// The app runs on `member-2`.
fn placed(suite: &str, flags: &str) -> Fleet {
    let fleet = fleets::in_virtual_time::joined(suite, &["member-1", "member-2"]);
    for number in 1..=2 {
        fleet.kubectl("hub", &format!("label cluster member-{number} n={number}"));
    }
    let app = App::new(&fleet, "shop");
    app.place(&[&deployment("web", "", "")], flags);
    assert!(serves(app, "member-2"));
    fleet
}

fn a_move_adds_before_it_removes_as_its_plan_says() {
    let fleet = placed("last-copy-move", "--clusters n=2");
    let app = App::new(&fleet, "shop");
    let edit = fleet.kubectl("hub", "get crp shop -o json");
    let edit = edit.parse::<Value>().unwrap().to_string();
    let file = app.file().with_file_name("edit.json");
    std::fs::write(file, edit.replace(r#""n":"2""#, r#""n":"1""#)).unwrap();
    let plan = app.run("windlass plan -f edit.json -o json").unwrap();
    let steps = json!([[{"cluster": "member-1", "kind": "add"}], [{"cluster": "member-2", "kind": "remove"}]]);
    has_all(&plan.replace([' ', '\n'], ""), &[&steps.to_string()]);

    fleet.control("pause", "member-1");
    let command = "windlass place shop -f shop.yaml --clusters n=1 --prune --timeout 3s";
    has_all(&app.run(command).unwrap_err(), &[WAIT]);
    has_all(&app.run("windlass status shop").unwrap(), &[WAIT]);
    assert!(serves(app, "member-2"));
    fleet.control("resume", "member-1");
    eventually("the old copy goes", || !serves(app, "member-2"));
    assert!(serves(app, "member-1"));
}

fn with_waiting_drain(suite: &str) -> Fleet {
    let fleet = placed(suite, "--number-of-clusters 1");
    let app = App::new(&fleet, "shop");
    fleet.control("pause", "member-1");
    let said = app.run("windlass drain member-2 --timeout 3s").unwrap_err();
    has_all(&said, &[WAIT]);
    app.says(WAIT);
    assert!(serves(app, "member-2"));
    fleet
}

fn a_drain_ends_when_the_new_copy_serves() {
    let mut fleet = with_waiting_drain("last-copy-drain");
    fleet.kill_hub();
    fleet.control("resume", "member-1");
    fleet.start_hub();
    let app = App::new(&fleet, "shop");
    app.run("windlass drain member-2 --timeout 90s").unwrap();
    assert!(serves(app, "member-1") && !serves(app, "member-2"));
    app.wait();
    assert!(!app.status().contains(WAIT));
}

fn a_waiting_drain_does_not_hold_the_deletion_of_its_placement() {
    let fleet = with_waiting_drain("last-copy-delete");
    fleet.kubectl("hub", "delete crp shop --wait=false");
    eventually("the old copy goes", || {
        !serves(App::new(&fleet, "shop"), "member-2")
    });
}

fn a_drain_keeps_a_dependency_under_the_copy_that_still_serves() {
    let fleet = placed("last-copy-dependency", "--number-of-clusters 1");
    let (app, base) = (App::new(&fleet, "shop"), App::new(&fleet, "base"));
    base.place(&[&deployment("web", "", "")], "");
    fleet.kubectl("hub", "annotate crp shop windlass.dev/depends-on=base");
    fleet.control("pause", "member-1");
    app.run("windlass drain member-2 --timeout 3s").unwrap_err();
    base.says("waiting for placement shop to leave the cluster first");
    assert!(serves(app, "member-2") && serves(base, "member-2"));
    fleet.control("resume", "member-1");
    app.run("windlass drain member-2 --timeout 90s").unwrap();
    assert!(serves(app, "member-1") && !serves(base, "member-2"));
}

/// The dependency's own last copy is on `member-2`, so it gives up `member-1` before it starts on `member-3`.
fn a_dependency_that_moves_stays_under_the_last_copy_of_its_dependent() {
    let members = ["member-1", "member-2", "member-3"];
    let fleet = fleets::in_virtual_time::joined("last-copy-both-move", &members);
    let patch = |app: App<'_>, spec: Value| {
        let edit = json!({ "spec": spec });
        fleet.kubectl(
            "hub",
            &format!("patch crp {} --type=merge -p {edit}", app.name),
        );
    };
    let onto_third = || json!({"policy": {"clusterNames": ["member-3"]}});
    for (name, dependency, strategy) in [
        ("shop", "base", json!({})),
        (
            "till",
            "mesh",
            json!({"type": "External", "rollingUpdate": null}),
        ),
    ] {
        let (app, base) = (App::new(&fleet, name), App::new(&fleet, dependency));
        base.place(
            &[&deployment("web", "", "")],
            "--cluster-names member-1,member-2",
        );
        app.place(&[&deployment("web", "", "")], "--cluster-names member-1");
        fleet.kubectl(
            "hub",
            &format!("annotate crp {name} windlass.dev/depends-on={dependency}"),
        );
        patch(app, json!({ "strategy": strategy }));
        patch(app, onto_third());
        app.says("The last serving copy stays on member-1");
        fleet.control("pause", "member-3");
        patch(base, onto_third());
        base.says(&format!(
            "waiting for placement {name} to leave the cluster first"
        ));
        assert!(serves(app, "member-1") && serves(base, "member-1"));
        fleet.control("resume", "member-3");
        eventually("the dependency arrives", || serves(base, "member-3"));
        if strategy["type"] == "External" {
            assert!(serves(base, "member-1"));
            fleet.kubectl("hub", &format!("delete crp {name} --wait=false"));
        }
        eventually("the dependency leaves", || !serves(base, "member-1"));
        assert!(!serves(app, "member-1"));
    }
}

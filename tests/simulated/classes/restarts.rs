//! Automatic runs after crashes and restores.

use serde_json::{Value, json};
use windlass_tests::deaths::{Deaths, Mortal};
use windlass_tests::{Fleet, eventually};

use super::{App, EXTERNAL};

/// An object as a backup tool restores it.
fn saved(fleet: &Fleet, object: &str) -> String {
    let live: Value =
        serde_json::from_str(&fleet.kubectl("hub", &format!("get {object} -o json"))).unwrap();
    let kept = ["name", "labels", "annotations"]
        .map(|key| (key.to_owned(), live["metadata"][key].clone()));
    let metadata: serde_json::Map<_, _> =
        kept.into_iter().filter(|(_, it)| !it.is_null()).collect();
    json!({"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata, "spec": live["spec"]}).to_string()
}

pub(super) fn restored_placement_gets_its_version_without_a_run(fleet: &Fleet) {
    let app = App::new(fleet, "saved").place("windlass.dev/class: auto", EXTERNAL);
    app.settle("1 1 1");
    app.push("2");
    app.settle("2 2 2");
    let old = app.run("0/True");
    let (placement, run) = (
        saved(fleet, "crp saved"),
        saved(fleet, &format!("csur {old}")),
    );
    fleet.kubectl("hub", "delete crp saved");
    app.wait_for_versions("- - -");
    // A hub without a garbage collector keeps the runs.
    for (name, _) in app.runs() {
        fleet.kubectl("hub", &format!("delete csur {name} --ignore-not-found"));
    }

    fleet.apply("hub", &placement);
    fleet.apply("hub", &run);
    eventually("the restored run is refused", || {
        fleet
            .condition(&format!("csur {old}"), "Initialized", "message")
            .contains("may come from a backup")
    });
    app.settle("2 2 2");
    assert_eq!(app.runs().len(), 1);
}

pub(super) fn each_version_gets_one_run_wherever_the_hub_dies(fleet: &mut Fleet) {
    fleet.kill_hub();
    let app = App::new(fleet, "mortal").place("windlass.dev/class: auto", EXTERNAL);
    // These writes surround the creation of the run and its record. The simulation tries all others.
    for (version, mode, first) in [
        ("1", "lost", 1),
        ("2", "after", 3),
        ("3", "after", 4),
        ("4", "after", 5),
    ] {
        app.push(version);
        let mut hub = Mortal::start(
            fleet,
            Deaths {
                mode,
                first,
                next: if mode == "lost" { 2 } else { 1000 },
            },
        );
        hub.survive("the version is rolled out", || {
            app.versions() == [version; 3].join(" ")
                && app.condition("AutoRun", "reason") == "UpToDate"
        });
    }
    assert_eq!(app.results(), "0/True 1/True 2/True 3/True");
    fleet.start_hub();
}

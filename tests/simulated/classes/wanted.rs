//! A version advances only while it is wanted, and its content decides which gates it passes.

use windlass_tests::Fleet;

use super::windows::{END, freeze};
use super::{App, EXTERNAL, class};

/// An app whose version 1 has succeeded. Its class has the same name.
fn started<'a>(fleet: &'a Fleet, name: &'a str, auto_run: &str) -> App<'a> {
    class(fleet, name, "autoRun: {strategyName: plain}");
    let app = App::new(fleet, name).place(&format!("windlass.dev/class: {name}"), EXTERNAL);
    app.settle("1 1 1");
    class(fleet, name, auto_run);
    app
}

pub(super) fn revert_ends_the_run_and_takes_its_clusters_back(fleet: &Fleet) {
    let app = started(fleet, "revert", "autoRun: {strategyName: approved}");
    app.push("2");
    app.wait_for_versions("2 1 1");
    app.push("1");
    app.settle("1 1 1");
    let run = format!("csur {}", app.run("1/False"));
    assert_eq!(
        fleet.condition(&run, "Aborted", "reason"),
        "VersionWithdrawn"
    );
    assert_eq!(app.results(), "0/True 1/False");
    app.wait_until_ready("1 1 1");

    // A withdrawn version has not failed.
    app.push("2");
    app.approve("3");
    app.settle("2 2 2");
}

pub(super) fn newer_version_replaces_a_run_that_has_changed_no_cluster(fleet: &Fleet) {
    let plain = "autoRun: {strategyName: plain}";
    let app = started(fleet, "unbegun", &format!("{plain}, {}", freeze(END)));
    app.push("2");
    app.run("1/Open");
    app.push("3");
    let replaced = format!("csur {}", app.run("1/False"));
    class(fleet, "unbegun", plain);
    app.settle("3 3 3");
    assert_eq!(fleet.condition(&replaced, "Superseded", "status"), "True");
    let changed = "{.status.stagesStatus[*].clusters[*].previous}";
    assert_eq!(fleet.get("hub", &replaced, changed), "");
}

pub(super) fn new_version_replaces_a_run_if_the_class_says_so(fleet: &Fleet) {
    let app = started(
        fleet,
        "replace",
        "autoRun: {strategyName: approved, onNewVersion: Replace}",
    );
    app.push("2");
    app.wait_for_versions("2 1 1");
    app.push("3");
    app.wait_for_versions("3 1 1");
    app.approve("2");
    app.settle("3 3 3");
    assert_eq!(app.results(), "0/True 1/False 2/True");
}

pub(super) fn settle_time_collects_changes(fleet: &Fleet) {
    let app = started(
        fleet,
        "settle",
        "autoRun: {strategyName: plain, settleTime: 1h}",
    );
    for (index, version) in [(1, "2"), (2, "3")] {
        app.push(version);
        let waits = format!("version {index} when it has not changed for 1h");
        windlass_tests::eventually(&waits, || {
            app.condition("AutoRun", "message").contains(&waits)
        });
    }
    class(
        fleet,
        "settle",
        "autoRun: {strategyName: plain, settleTime: 0s}",
    );
    app.settle("3 3 3");
    assert_eq!(app.results(), "0/True 2/True");
}

pub(super) fn only_the_return_to_a_version_that_nobody_has_rejected_passes_a_freeze(fleet: &Fleet) {
    let plain = "autoRun: {strategyName: plain}";
    let app = started(fleet, "return", plain);
    app.push("2");
    app.settle("2 2 2");
    class(fleet, "return", &format!("{plain}, {}", freeze(END)));
    app.push("1");
    app.settle("1 1 1");
    app.push("2");
    app.wait_for("Ready", "WindowClosed");
    assert_eq!(app.versions(), "1 1 1");
}

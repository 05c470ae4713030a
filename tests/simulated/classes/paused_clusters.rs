//! `windlass pause cluster/NAME`, with rolling updates and automatic runs.

use windlass_tests::place::has_all;
use windlass_tests::{Fleet, eventually};

use super::{App, EXTERNAL, ROLLING};

const NEXT_STEP: &str = "windlass resume cluster/member-2";

pub(super) fn commands_say_what_they_find(fleet: &Fleet) {
    let app = App { fleet, name: "" };
    let rows: [(&[&str], &str); 6] = [
        (
            &["resume", "cluster/member-2"],
            "cluster member-2 is not paused",
        ),
        (
            &["pause", "cluster/member-2", "--reason", "new disks"],
            NEXT_STEP,
        ),
        (
            &["pause", "membercluster/member-2", "--reason", "other"],
            "is already paused by ",
        ),
        (&["pause", "cluster/member-2"], "(new disks)"),
        (
            &["resume", "membercluster/member-2"],
            "cluster member-2 is resumed",
        ),
        (
            &["pause", "cluster/nowhere"],
            "nowhere is not in the fleet; to list",
        ),
    ];
    for (args, expected) in rows {
        let output = app.try_windlass(args);
        assert_eq!(output.is_err(), args[1].ends_with("nowhere"), "{output:?}");
        has_all(&output.unwrap_or_else(|it| it), &[expected]);
    }
}

pub(super) fn paused_cluster_keeps_its_version_and_its_repairs_and_everything_names_the_pause(
    fleet: &mut Fleet,
) {
    let app = App::new(fleet, "alone").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.windlass(&["pause", "cluster/member-2", "--reason", "new disks"]);
    app.push("2");
    app.wait_for_versions("2 1 2");
    app.override_with("a");
    app.wait_for_versions("a 1 a");
    let cause = ["Cluster member-2 is paused by ", "(new disks)", NEXT_STEP];
    has_all(&app.wait_for("Ready", "ClusterPaused"), &cause);
    has_all(
        &app.try_windlass(&["wait", "alone", "--timeout", "1"])
            .unwrap_err(),
        &cause,
    );
    has_all(&app.try_windlass(&["plan", "alone"]).unwrap(), &cause);

    fleet.kill_hub();
    fleet.kubectl("member-2", "delete -n alone configmap app");
    fleet.start_hub();
    let app = App {
        fleet,
        name: "alone",
    };
    app.wait_for_versions("a 1 a");
    app.windlass(&["resume", "cluster/member-2"]);
    app.wait_until_ready("a a a");
}

pub(super) fn rollback_of_a_rolling_update_reaches_a_cluster_after_its_resume(fleet: &Fleet) {
    let app = App::new(fleet, "back").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.push("2");
    app.wait_until_ready("2 2 2");
    app.windlass(&["pause", "cluster/member-2"]);
    app.windlass(&["rollback", "back"]);
    app.wait_for_versions("1 2 1");
    has_all(
        &app.wait_for("RollbackComplete", "RollingBack"),
        &[NEXT_STEP],
    );
    app.windlass(&["resume", "cluster/member-2"]);
    app.wait_for_versions("1 1 1");
    app.wait_for("RollbackComplete", "RolledBack");
}

pub(super) fn version_that_only_a_paused_cluster_has_kept_is_no_target_of_a_rollback(
    fleet: &Fleet,
) {
    let app = App::new(fleet, "kept").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.push("2");
    app.wait_until_ready("2 2 2");
    app.windlass(&["pause", "cluster/member-2"]);
    app.windlass(&["rollback", "kept"]);
    app.wait_for_versions("1 2 1");
    app.push("3");
    app.windlass(&["resume", "kept"]);
    app.wait_for_versions("3 2 3");
    app.windlass(&["rollback", "kept"]);
    app.wait_for_versions("1 2 1");
    app.windlass(&["resume", "cluster/member-2"]);
    app.wait_for_versions("1 1 1");
}

pub(super) fn resumed_cluster_needs_no_second_approval(fleet: &Fleet) {
    let app = App::new(fleet, "once").place("windlass.dev/class: approved", EXTERNAL);
    app.approve("0");
    app.settle("1 1 1");
    app.windlass(&["pause", "cluster/member-2"]);
    app.push("2");
    app.approve("1");
    app.settle("2 1 2");
    app.wait_for("Ready", "ClusterPaused");
    // This version has no approval yet.
    app.push("3");
    app.wait_for_versions("3 1 2");
    app.windlass(&["resume", "cluster/member-2"]);
    app.wait_for_versions("3 2 2");
    app.approve("2");
    app.wait_until_ready("3 3 3");
    assert_eq!(app.results(), "0/True 1/True 2/True");
}

pub(super) fn automatic_run_waits_for_a_paused_canary(fleet: &Fleet) {
    let app = App::new(fleet, "first").place("windlass.dev/class: auto", EXTERNAL);
    app.settle("1 1 1");
    app.windlass(&["pause", "cluster/member-1"]);
    app.push("2");
    let run = format!("csur {}", app.run("1/Open"));
    let message = fleet.wait_for_reason(&run, "Progressing", "UpdateRunWaiting");
    has_all(
        &message,
        &["Stage canary waits because cluster member-1 is paused"],
    );
    app.wait_for("Ready", "ClusterPaused");
    assert_eq!(app.versions(), "1 1 1");
    app.windlass(&["resume", "cluster/member-1"]);
    app.wait_until_ready("2 2 2");
}

pub(super) fn rollback_run_passes_a_paused_canary_and_reaches_it_later(fleet: &Fleet) {
    let app = App::new(fleet, "late").place("windlass.dev/class: auto", EXTERNAL);
    app.settle("1 1 1");
    app.push("2");
    app.settle("2 2 2");
    app.windlass(&["pause", "cluster/member-1"]);
    app.windlass(&["rollback", "late"]);
    eventually("the rollback has succeeded", || {
        app.results() == "0/True 0/True 1/True"
    });
    assert_eq!(app.versions(), "2 1 1");
    app.wait_for("RollbackComplete", "RollingBack");
    app.windlass(&["resume", "cluster/member-1"]);
    app.wait_for_versions("1 1 1");
    app.wait_for("RollbackComplete", "RolledBack");
}

pub(super) fn deletion_of_the_placement_finishes_on_a_paused_cluster(fleet: &Fleet) {
    let app = App::new(fleet, "gone").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.windlass(&["pause", "cluster/member-2"]);
    fleet.kubectl("hub", "delete crp gone");
    app.wait_for_versions("- - -");
    app.windlass(&["resume", "cluster/member-2"]);
}

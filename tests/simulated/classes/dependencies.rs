//! Placements that wait for others, cluster by cluster.

use windlass_tests::{Fleet, eventually};

use super::{App, BAD, EXTERNAL, ROLLING};

pub(super) fn app_reaches_each_cluster_after_its_dependency(fleet: &Fleet) {
    let base = App::new(fleet, "base");

    let select = |on| base.place_on(on, "", ROLLING);
    select(&[1, 2]);
    let app = App::new(fleet, "top").place("windlass.dev/depends-on: base", ROLLING);
    app.wait_for_versions("1 1 -");
    eventually("only the third cluster waits", || {
        app.condition("DependenciesReady", "message")
            == "Cluster member-3 waits for dependency base to be placed there"
    });
    app.wait_for("Ready", "DependencyNotReady");
    // The cluster that waits does not use up maxUnavailable.
    app.push("2");
    app.wait_for_versions("2 2 -");

    select(&[1, 2, 3]);
    app.wait_for_versions("2 2 2");
    app.wait_for("DependenciesReady", "DependenciesMet");

    fleet.kubectl("hub", "delete crp base");
    app.wait_for("DependenciesReady", "DependencyNotFound");
    app.push("3");
    app.wait_for("Ready", "DependencyNotFound");
    assert_eq!(app.versions(), "2 2 2");
}

pub(super) fn run_passes_over_a_cluster_that_waits_for_a_dependency(fleet: &Fleet) {
    let base = App::new(fleet, "lower");

    let select = |on| base.place_on(on, "", ROLLING);
    select(&[1, 3]);
    let app = App::new(fleet, "upper").place(
        "windlass.dev/class: auto, windlass.dev/depends-on: lower",
        EXTERNAL,
    );
    app.wait_for_versions("1 - 1");
    assert_eq!(
        fleet.wait_for_reason(
            &format!("csur {}", app.run("0/Open")),
            "Progressing",
            "UpdateRunWaiting"
        ),
        "Stage prod waits for dependency lower to be placed on cluster member-2"
    );
    select(&[1, 2, 3]);
    app.settle("1 1 1");
}

pub(super) fn missing_and_cyclic_dependencies_get_a_condition(fleet: &Fleet) {
    let hen = App::new(fleet, "hen").place("windlass.dev/depends-on: egg", ROLLING);
    let message = hen.wait_for("DependenciesReady", "DependencyNotFound");
    assert!(
        message.contains("dependency egg does not exist"),
        "{message}"
    );

    let egg = App::new(fleet, "egg").place("windlass.dev/depends-on: hen", ROLLING);
    assert!(
        hen.wait_for("Stalled", "DependencyCycle")
            .contains("hen -> egg -> hen")
    );
    assert!(
        egg.wait_for("Stalled", "DependencyCycle")
            .contains("egg -> hen -> egg")
    );
    assert_eq!(hen.versions(), "- - -");

    egg.place("", ROLLING);
    hen.wait_for_versions("1 1 1");
}

pub(super) fn upgrade_waits_for_the_newer_version_of_a_dependency(fleet: &Fleet) {
    let db = App::new(fleet, "db").place("windlass.dev/class: approved", EXTERNAL);
    let shop = App::new(fleet, "shop").place("windlass.dev/depends-on: db", ROLLING);
    db.approve("0");
    shop.wait_until_ready("1 1 1");
    db.push("2");
    shop.push("2");
    shop.wait_for_versions("2 1 1");
    let message = shop.wait_for("Ready", "DependencyNotReady");
    assert!(
        message.contains("for dependency db to be upgraded"),
        "{message}"
    );
    db.approve("1");
    shop.wait_until_ready("2 2 2");

    db.place("windlass.dev/class: auto", EXTERNAL);
    db.override_with(BAD);
    shop.push("3");
    db.wait_for("Stalled", "VersionNotRolledOut");
    shop.wait_for("Stalled", "DependencyFailed");
    assert_eq!(shop.versions(), "2 2 2");
    shop.windlass(&["run", "skip", "shop", "--dependencies"]);
    shop.wait_for_versions("3 3 3");
    shop.wait_for("GatesSkipped", "");

    // The skip was for one version, and a rollback needs none.
    shop.push("4");
    shop.wait_for("Stalled", "DependencyFailed");
    shop.windlass(&["rollback", "shop"]);
    shop.wait_for_versions("2 2 2");
}

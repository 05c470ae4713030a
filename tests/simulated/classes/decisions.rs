//! Pauses, rollbacks and aborts where they meet overrides, windows, other runs and restarts.

use windlass_tests::{Fleet, eventually};

use super::windows::{END, freeze};
use super::{App, EXTERNAL, ROLLING, class, strategy};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";

pub(super) fn rollback_of_a_rolling_update_restores_its_overrides(fleet: &Fleet) {
    let app = App::new(fleet, "undo").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    for version in ["a", "b"] {
        app.override_with(version);
        app.wait_until_ready(&[version; 3].join(" "));
    }
    app.windlass(&["rollback", "undo"]);
    app.wait_for_versions("a a a");
    app.wait_for("Stalled", "Paused");

    // The fix and the resume follow each other at once.
    app.override_with("c");
    app.windlass(&["resume", "undo"]);
    app.wait_until_ready("c c c");

    fleet.kubectl("hub", "delete -n undo resourceoverride version");
    app.wait_until_ready("1 1 1");
    let refusal = app.try_windlass(&["rollback", "undo"]).unwrap_err();
    assert!(
        refusal.contains("has removed override undo/version"),
        "{refusal}"
    );
}

pub(super) fn rollback_of_a_rolling_update_never_passes_a_freeze_forward(fleet: &Fleet) {
    class(fleet, "forward", "");
    let app = App::new(fleet, "forward").place("windlass.dev/class: forward", ROLLING);
    app.wait_until_ready("1 1 1");
    class(fleet, "forward", &freeze(END));
    app.push("2");
    app.wait_for("Ready", "WindowClosed");
    let refusal = app
        .try_windlass(&["rollback", "forward", "--to", "1"])
        .unwrap_err();
    assert!(refusal.contains("it is no rollback"), "{refusal}");

    let path = r"{.metadata.annotations.kubernetes-fleet\.io/resource-hash}";
    let hash = fleet.get("hub", "clusterresourcesnapshot forward-1-snapshot", path);
    let target = format!(r#"windlass.dev/rollback-to={{"index":1,"hash":"{hash}"}}"#);
    fleet.kubectl(
        "hub",
        &format!("annotate crp forward windlass.dev/pause=true {target}"),
    );
    app.wait_for("Paused", "Paused");
    app.wait_for("WindowOpen", "WindowClosed");
    assert_eq!(app.versions(), "1 1 1");
}

pub(super) fn paused_rolling_update_gives_a_new_cluster_the_version_that_runs(fleet: &Fleet) {
    let app = App::new(fleet, "still").place_on(&[1, 2], "", ROLLING);
    app.wait_until_ready("1 1 -");
    app.windlass(&["pause", "still"]);
    app.push("2");
    app.wait_for("Stalled", "Paused");
    app.place_on(&[1, 2, 3], "", ROLLING);
    app.wait_for_versions("1 1 1");
    fleet.kubectl("member-1", "delete -n still configmap app");
    app.wait_for_versions("1 1 1");
    app.windlass(&["resume", "still"]);
    app.wait_until_ready("2 2 2");
}

pub(super) fn rollback_of_the_canary_needs_no_approval_for_production(fleet: &Fleet) {
    let stages = "[{name: canary, labelSelector: {matchLabels: {stage: canary}}, afterStageTasks: [{type: Approval}]},
        {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}]";
    strategy(fleet, "twice", stages);
    class(fleet, "canary", "autoRun: {strategyName: plain}");
    let app = App::new(fleet, "canary").place("windlass.dev/class: canary", EXTERNAL);
    app.settle("1 1 1");
    class(fleet, "canary", "autoRun: {strategyName: twice}");
    app.push("2");
    app.wait_for_versions("2 1 1");
    app.windlass(&["rollback", "canary"]);
    eventually("the rollback has succeeded", || {
        app.results() == "0/True 0/True 1/False"
    });
    assert_eq!(app.versions(), "1 1 1");

    // The hub and the clusters agree again.
    app.push("1");
    app.wait_until_ready("1 1 1");
}

pub(super) fn aborting_a_prepared_run_leaves_the_active_one_alone(fleet: &Fleet) {
    let app = App::new(fleet, "prepared").place("windlass.dev/class: approved", EXTERNAL);
    app.approve("0");
    app.settle("1 1 1");
    app.push("2");
    app.wait_for_versions("2 1 1");
    let spec =
        "placementName: prepared, stagedRolloutStrategyName: plain, resourceSnapshotIndex: '1'";
    let run = format!(
        "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: spare}}, spec: {{{spec}}}}}"
    );
    fleet.apply("hub", &run);
    eventually("the run is initialized", || {
        fleet.condition("csur spare", "Initialized", "status") == "True"
    });
    app.windlass(&["run", "abort", "spare"]);
    fleet.wait_for_reason("csur spare", "RolledBack", "NothingToGoBackTo");
    assert_eq!(app.versions(), "2 1 1");
    app.approve("1");
    app.settle("2 2 2");
}

pub(super) fn pause_survives_a_replace_and_a_restart(fleet: &mut Fleet) {
    let app = App::new(fleet, "kept").place("", ROLLING);
    app.wait_until_ready("1 1 1");
    app.windlass(&["pause", "kept", "--reason", "incident"]);
    app.push("2");
    fleet.kill_hub();
    let mut placement: serde_json::Value =
        serde_json::from_str(&fleet.kubectl("hub", "get crp kept -o json")).unwrap();
    placement["metadata"]["annotations"].take();
    let replaced = fleet.try_kubectl("hub", "replace -f -", Some(&placement.to_string()));
    replaced.unwrap();
    fleet.start_hub();
    eventually("the annotations are back", || {
        fleet
            .get("hub", "crp kept", "{.metadata.annotations}")
            .contains("incident")
    });
    let app = App {
        fleet,
        name: "kept",
    };
    assert!(app.wait_for("Stalled", "Paused").contains("(incident)"));
    assert_eq!(app.versions(), "1 1 1");
}

pub(super) fn pause_lets_a_deselected_cluster_go(fleet: &Fleet) {
    let app = App::new(fleet, "shrunk");
    let select = |on| app.place_on(on, "windlass.dev/class: auto", EXTERNAL);
    select(&[1, 2, 3]).settle("1 1 1");
    app.windlass(&["pause", "shrunk"]);
    app.push("2");
    app.wait_for("AutoRun", "Paused");
    select(&[1, 2]).wait_for_versions("1 1 -");
    app.wait_for("AutoRun", "Paused");
}

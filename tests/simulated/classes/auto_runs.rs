//! Which versions get an automatic run.

use windlass_tests::{Fleet, eventually};

use super::{App, BAD, EXTERNAL, ROLLING, class, strategy};

pub(super) fn hub_sends_no_request_for_classes_until_a_placement_names_one(fleet: &Fleet) {
    let asks = || {
        let metrics = fleet.http("/metrics").unwrap();
        ["placementclasses", "metricchecks", "stagedupdatestrategies"]
            .map(|it| metrics.contains(it))
    };
    let app = App::new(fleet, "free").place("", ROLLING);
    app.wait_for_versions("1 1 1");
    assert_eq!(asks(), [false; 3]);
    assert_eq!(app.condition("ClassReady", "status"), "");

    app.place("windlass.dev/class: auto", ROLLING);
    app.wait_for("AutoRun", "UpToDate");
    assert_eq!(asks(), [true; 3]);
    assert_eq!(app.results(), "");

    app.place("", ROLLING);
    app.wait_for("ClassReady", "");
}

pub(super) fn each_version_of_resources_or_overrides_gets_one_run(fleet: &Fleet) {
    let app = App::new(fleet, "each").place("windlass.dev/class: auto", EXTERNAL);
    app.settle("1 1 1");
    // Changes that are applied together are one version.
    app.push("2");
    app.override_with("2a");
    app.settle("2a 2a 2a");
    assert_eq!(app.results(), "0/True 1/True");
    fleet.kubectl("hub", "delete -n each resourceoverride version");
    app.settle("2 2 2");
    assert_eq!(app.results(), "0/True 1/True 1/True");
    eventually("the placement is ready", || {
        app.condition("Ready", "status") == "True"
    });
}

pub(super) fn active_run_finishes_and_then_only_the_newest_version_runs(fleet: &Fleet) {
    let app = App::new(fleet, "queue").place("windlass.dev/class: approved", EXTERNAL);
    app.wait_for_versions("1 - -");
    for (version, index) in [("2", "version 1 "), ("3", "version 2 ")] {
        app.push(version);
        eventually("the version is queued", || {
            app.condition("AutoRun", "message").contains(index)
        });
    }
    assert_eq!(
        (app.versions(), app.results()),
        ("1 - -".into(), "0/Open".into())
    );
    app.approve("0");
    app.wait_for_versions("3 1 1");
    assert_eq!(app.results(), "0/True 2/Open");

    fleet.kubectl("hub", &format!("delete csur {}", app.run("2/Open")));
    let message = app.wait_for("AutoRun", "VersionNotRolledOut");
    assert!(message.contains("no longer exists"), "{message}");
    assert_eq!(
        (app.versions(), app.results()),
        ("3 1 1".into(), "0/True".into())
    );
}

pub(super) fn rolled_back_version_does_not_start_again(fleet: &Fleet) {
    let app = App::new(fleet, "back").place("windlass.dev/class: auto", EXTERNAL);
    app.settle("1 1 1");
    app.override_with(BAD);
    let message = app.wait_for("Stalled", "VersionNotRolledOut");
    assert!(message.contains(&app.run("0/False")), "{message}");

    // A GitOps tool replaces the placement.
    fleet.kubectl("hub", "annotate crp back windlass.dev/ledger-");
    let record = r"{.metadata.annotations.windlass\.dev/ledger}";
    eventually("the record is back", || {
        fleet.get("hub", "crp back", record).contains("started")
    });
    app.wait_for("AutoRun", "VersionNotRolledOut");
    assert_eq!(app.results(), "0/False 0/True");

    fleet.kubectl("hub", "delete -n back resourceoverride version");
    app.settle("1 1 1");
    app.push("2");
    app.settle("2 2 2");
    app.windlass(&["rollback", "back"]);
    app.wait_for_versions("1 1 1");
    let message = app.wait_for("AutoRun", "VersionNotRolledOut");
    assert!(
        message.contains("has rolled back to version 0") && message.contains("place a fix"),
        "{message}"
    );
    assert_eq!(app.results(), "0/False 0/True 0/True 1/True");
}

pub(super) fn adding_a_class_starts_nothing_that_already_runs(fleet: &Fleet) {
    let app = App::new(fleet, "running");
    app.override_with("1a");
    app.place("", ROLLING).wait_for_versions("1a 1a 1a");
    app.place("windlass.dev/class: auto", EXTERNAL)
        .settle("1a 1a 1a");
    assert_eq!(app.results(), "");
    app.override_with("1b");
    app.settle("1b 1b 1b");
    assert_eq!(app.results(), "0/True");
}

pub(super) fn unusable_class_or_strategy_starts_nothing_and_says_why(fleet: &Fleet) {
    let app = App::new(fleet, "late").place("", ROLLING);
    app.wait_for_versions("1 1 1");
    app.place("windlass.dev/class: late", ROLLING)
        .wait_for("ClassReady", "ClassNotFound");
    app.push("2");
    let message = app.wait_for("Ready", "ClassNotFound");
    assert!(
        message.contains("PlacementClass late does not exist"),
        "{message}"
    );

    class(
        fleet,
        "late",
        "windows: [{kind: Allow, from: '09:00', duration: 8h, timeZone: Mars/Olympus}]",
    );
    let message = app.wait_for("Stalled", "ClassInvalid");
    assert!(
        message.contains("spec.windows[0]: timeZone \"Mars/Olympus\""),
        "{message}"
    );

    app.place("windlass.dev/class: late", EXTERNAL);
    class(fleet, "late", "autoRun: {strategyName: late}");
    let message = app.wait_for("AutoRun", "RunNotStarted");
    assert!(
        message.contains("ClusterStagedUpdateStrategy late does not exist"),
        "{message}"
    );
    strategy(
        fleet,
        "late",
        "[{name: canary, labelSelector: {matchLabels: {stage: canary}}}]",
    );
    eventually("clusters in no stage are reported", || {
        app.condition("Ready", "message").contains("in no stage")
    });
    assert_eq!(
        (app.versions(), app.results()),
        ("1 1 1".into(), String::new())
    );

    strategy(fleet, "late", "[{name: all, labelSelector: {}}]");
    app.settle("2 2 2");
    assert_eq!(app.results(), "1/True");
}

pub(super) fn resource_placement_uses_the_class_if_its_namespace_is_allowed(fleet: &Fleet) {
    let app = App::new(fleet, "team-a");
    class(
        fleet,
        "teams",
        "allowedNamespaces: [team], autoRun: {strategyName: plain}",
    );
    let head = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
    let manifests = format!(
        "{{{head}, kind: ClusterResourcePlacement, metadata: {{name: team-a}}, spec: {{resourceSelectors:
           [{{group: '', version: v1, kind: Namespace, name: team-a, selectionScope: NamespaceOnly}}]}}}}
---
{{{head}, kind: ResourcePlacement,
  metadata: {{name: team-a, namespace: team-a, annotations: {{windlass.dev/class: teams, windlass.dev/depends-on: team-a}}}},
  spec: {{resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}], {EXTERNAL}}}}}"
    );
    fleet.apply("hub", &manifests);
    let placement = "-n team-a rp team-a";
    fleet.wait_for_reason(placement, "Stalled", "ClassNotAllowed");
    assert_eq!(app.versions(), "- - -");

    class(
        fleet,
        "teams",
        "allowedNamespaces: ['team-*'], autoRun: {strategyName: plain}",
    );
    app.wait_for_versions("1 1 1");
    fleet.wait_for_reason(placement, "AutoRun", "UpToDate");
    let indexes = fleet.get(
        "hub",
        "-n team-a sur",
        "{.items[*].spec.resourceSnapshotIndex}",
    );
    assert_eq!(indexes, "0");
}

pub(super) fn rollback_passes_over_the_version_of_a_stuck_run(fleet: &Fleet) {
    let app = App::new(fleet, "stuck").place("windlass.dev/class: approved", EXTERNAL);
    app.approve("0");
    app.settle("1 1 1");
    app.push("2");
    app.wait_for_versions("2 1 1");
    app.push("3");
    app.override_with(BAD);
    // A check that names an unknown stage makes the run stuck. It is valid for the next run's strategy.
    strategy(fleet, "single", "[{name: all, labelSelector: {}}]");
    let check =
        "{name: c, stages: [all], prometheus: {url: 'http://127.0.0.1:1'}, query: q, max: '1'}";
    let run = "{strategyName: single, failureThreshold: {maxFailures: 0, onExceeded: Rollback}}";
    class(
        fleet,
        "single",
        &format!("autoRun: {run}, checks: [{check}]"),
    );
    app.place("windlass.dev/class: single", EXTERNAL);
    app.wait_for("AutoRun", "VersionNotRolledOut");
    assert_eq!(app.results(), "0/True 1/False 2/False");
    app.wait_for_versions("1 1 1");
}

pub(super) fn class_reports_a_mistake_and_keeps_its_last_valid_spec(fleet: &Fleet) {
    let with_zone = |zone: &str| {
        let window = format!("{{kind: Deny, end: '2001-01-01', timeZone: {zone}}}");
        class(fleet, "zone", &format!("windows: [{window}]"));
    };
    with_zone("Europe/London");
    fleet.wait_for_reason("placementclass zone", "Valid", "ClassValid");
    with_zone("Europe/Londn");
    let message = fleet.wait_for_reason("placementclass zone", "Valid", "ClassInvalid");
    assert!(message.contains("Europe/Londn"), "{message}");
    let kept = "{.status.lastValidSpec.windows[0].timeZone}";
    assert_eq!(
        fleet.get("hub", "placementclass zone", kept),
        "Europe/London"
    );
    eventually("the class has an event", || {
        let path = "{range .items[*]}{.regarding.kind}/{.regarding.name}/{.reason} {end}";
        let events = fleet.get("hub", "events.events.k8s.io -A", path);
        events.contains("PlacementClass/zone/ClassInvalid")
    });
}

//! Clusters that a placement with automatic runs selects or deselects.

use windlass_tests::{Fleet, eventually};

use super::windows::{END, freeze};
use super::{App, BAD, EXTERNAL, class};

pub(super) fn new_cluster_gets_the_last_version_that_succeeded(fleet: &Fleet) {
    let app = App::new(fleet, "grow");

    app.override_with("1a");
    let select = |on| app.place_on(on, "windlass.dev/class: auto", EXTERNAL);
    select(&[1, 2]);
    app.settle("1a 1a -");
    app.push("2");
    app.override_with(BAD);
    app.wait_for("AutoRun", "VersionNotRolledOut");

    select(&[1, 2, 3]);
    app.wait_for_versions("1a 1a 1a");
    assert_eq!(app.results(), "0/True 1/False");

    select(&[1, 3]);
    app.wait_for_versions("1a - 1a");
    app.run("+0/True");
    app.wait_for("AutoRun", "VersionNotRolledOut");
}

pub(super) fn cluster_that_joins_during_a_run_catches_up(fleet: &Fleet) {
    let app = App::new(fleet, "join");

    let select = |on| app.place_on(on, "windlass.dev/class: approved", EXTERNAL);
    select(&[2, 3]);
    app.approve("0");
    app.settle("- 1 1");
    app.push("2");
    app.run("1/Open");

    // No version has run in the stage canary.
    select(&[1, 2, 3]);
    eventually("the status names the cluster that waits", || {
        app.condition("AutoRun", "message")
            .ends_with("follows: member-1")
    });
    assert_eq!(app.versions(), "- 1 1");
    app.approve("1");
    // The stage prod has no cluster in the catch-up run, so it needs no approval.
    app.settle("2 2 2");
    assert_eq!(app.results(), "+1/True 0/True 1/True");
}

/// An override for member-3 alone.
pub(super) fn override_third(fleet: &Fleet, name: &str) {
    fleet.kubectl("hub", "label cluster member-3 third=yes --overwrite");
    let manifest = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
          metadata: {{name: third, namespace: {name}}},
          spec: {{placement: {{name: {name}}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
            policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{third: 'yes'}}}}}}]}},
              jsonPatchOverrides: [{{op: replace, path: /data/version, value: own}}]}}]}}}}}}"
    );
    fleet.apply("hub", &manifest);
}

pub(super) fn first_version_that_did_not_succeed_reaches_no_cluster_without_a_run(fleet: &Fleet) {
    let app = App::new(fleet, "unproven").place("windlass.dev/class: approved", EXTERNAL);
    app.wait_for_versions("1 - -");
    fleet.kubectl("hub", &format!("delete csur {}", app.run("0/Open")));
    app.wait_for("AutoRun", "VersionNotRolledOut");
    // This changes the version, but nothing on the canary.
    override_third(fleet, "unproven");
    app.run("0/Open");
    assert_eq!(app.versions(), "1 - -");
    app.approve("0");
    app.settle("1 1 own");
}

pub(super) fn new_cluster_gets_its_overrides_after_a_rollback(fleet: &Fleet) {
    let app = App::new(fleet, "asia");
    override_third(fleet, "asia");
    let select = |on| app.place_on(on, "windlass.dev/class: auto", EXTERNAL);
    select(&[1, 2]).settle("1 1 -");
    app.push("2");
    app.settle("2 2 -");
    app.windlass(&["rollback", "asia"]);
    app.wait_for("AutoRun", "VersionNotRolledOut");
    select(&[1, 2, 3]).wait_for_versions("1 1 own");
}

pub(super) fn new_cluster_gets_the_apply_strategy_that_succeeded(fleet: &Fleet) {
    let app = App::new(fleet, "look");
    let select = |on, spec| app.place_on(on, "windlass.dev/class: approved", spec);
    select(
        &[2],
        "strategy: {type: External, applyStrategy: {type: ReportDiff}}",
    );
    app.approve("0");
    app.run("0/True");
    select(&[1, 2], EXTERNAL);
    app.run("0/Open");
    select(&[1, 2, 3], EXTERNAL);
    let third = "{.items[?(@.spec.targetCluster==\"member-3\")].spec";
    let field = |name| {
        fleet.get(
            "hub",
            "crb -l kubernetes-fleet.io/parent-CRP=look",
            &format!("{third}.{name}}}"),
        )
    };
    eventually("the cluster has a version", || field("state") == "Bound");
    assert_eq!(field("applyStrategy.type"), "ReportDiff");
}

pub(super) fn override_that_has_had_no_run_reaches_a_new_cluster_only_with_one(fleet: &Fleet) {
    let app = App::new(fleet, "untried");
    let select = |on| app.place_on(on, "windlass.dev/class: approved", EXTERNAL);
    select(&[2]).approve("0");
    app.settle("- 1 -");
    override_third(fleet, "untried");
    let is_recorded = || {
        fleet
            .get("hub", "crp untried", "{.metadata.annotations}")
            .contains("untried/third")
    };
    eventually("the override is a part of the last success", is_recorded);
    // A GitOps tool replaces the placement.
    fleet.kubectl("hub", "annotate crp untried windlass.dev/ledger-");
    eventually("the record is back", is_recorded);
    select(&[2, 3]).run("+0/Open");
    assert_eq!(app.versions(), "- 1 -");
    app.approve("+0");
    app.settle("- 1 own");
}

pub(super) fn replacement_gets_no_version_from_an_empty_run_that_was_deleted(fleet: &Fleet) {
    let auto = "autoRun: {strategyName: plain}";
    class(fleet, "empty", auto);
    let spec = format!("{EXTERNAL}, policy: {{placementType: PickN, numberOfClusters: 1}}");
    let app = App::new(fleet, "empty").place("windlass.dev/class: empty", &spec);
    app.settle("- - 1");
    class(fleet, "empty", &format!("{auto}, {}", freeze(END)));
    app.push("2");
    app.wait_for("WindowOpen", "WindowClosed");
    let evict = |cluster: &str| {
        fleet.kubectl("hub", &format!(r#"patch cluster {cluster} --type merge -p {{"spec":{{"taints":[{{"key":"k","effect":"NoSchedule"}}]}}}}"#));
        let head = "apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacementEviction";
        fleet.apply("hub", &format!("{{{head}, metadata: {{name: empty-{cluster}}}, spec: {{placementName: empty, clusterName: {cluster}}}}}"));
    };
    evict("member-3");
    app.wait_for_versions("- 1 -");
    app.run("+1/Open");
    fleet.kubectl("hub", &format!("delete csur {}", app.run("1/True")));
    evict("member-2");
    app.wait_for_versions("1 - -");
    for cluster in ["member-2", "member-3"] {
        fleet.kubectl(
            "hub",
            &format!(r#"patch cluster {cluster} --type merge -p {{"spec":{{"taints":null}}}}"#),
        );
    }
}

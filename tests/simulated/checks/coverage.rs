//! Which clusters a check measures, when, and with which query.

use windlass_tests::checks::{CheckedApp, Sample};
use windlass_tests::eventually;

use super::{BAD, Bed, GOOD, MEMBERS, STAGES};

/// Starts the first run of an app whose metric is bad.
fn start_bad<'a>(bed: &'a Bed, name: &'a str, more: &str, stages: &str) -> CheckedApp<'a> {
    bed.prometheus.script(name, &[BAD]);
    let app = CheckedApp::new(&bed.fleet, name);
    app.set_checks(&[bed.check("errors", name, more)]);
    app.place(stages);
    app.start_run("");
    app
}

pub(super) fn the_first_cluster_of_a_stage_is_measured_before_the_next_starts(bed: &Bed) {
    let app = start_bad(
        bed,
        "early",
        "",
        "[{name: canary, labelSelector: {}, maxConcurrency: 1}]",
    );
    app.wait_for("Succeeded", "False");
    assert_eq!(app.versions(&MEMBERS), "1 - -");
}

pub(super) fn the_first_stage_that_changes_stands_in_for_an_empty_one(bed: &Bed) {
    let stages = "[{name: canary, labelSelector: {matchLabels: {stage: none}}}, {name: prod, labelSelector: {}}]";
    let app = start_bad(bed, "standin", "", stages);
    app.wait_for("Succeeded", "False");
    let why = app.condition("Succeeded", "message");
    assert!(
        why.starts_with("check \"errors\" of stage prod failed"),
        "{why}"
    );
    assert_eq!(app.versions(&MEMBERS), "1 - -");
}

pub(super) fn a_dry_run_measures_without_effect(bed: &Bed) {
    let app = start_bad(bed, "dry", "dryRun: true", STAGES);
    bed.wait_for(&app.check("errors"), "phase", "Failed");
    app.wait_for("Succeeded", "True");
    assert_eq!(app.versions(&MEMBERS), "1 1 1");
}

pub(super) fn a_query_uses_the_labels_of_the_placement(bed: &Bed) {
    let app = CheckedApp::new(&bed.fleet, "labelled");
    app.set_checks(&[bed.check("errors", r#"rate{team="${PLACEMENT-LABEL-KEY-team}"}"#, "")]);
    app.place(STAGES);
    app.start_run("");
    let check = app.check("errors");
    bed.wait_for(&check, "message", "the placement has no label team");
    bed.fleet.kubectl("hub", "label crp labelled team=pay");
    app.wait_for("Succeeded", "True");
    assert_eq!(bed.status(&check, "query"), r#"rate{team="pay"}"#);
}

pub(super) fn a_dependent_waits_while_a_check_measures_and_after_it_has_failed(bed: &Bed) {
    let (db, shop) = (
        bed.start("base", &[super::GOOD], "", ""),
        CheckedApp::new(&bed.fleet, "front"),
    );
    db.wait_for("Succeeded", "True");
    shop.set_version("1");
    bed.fleet.apply(
        "hub",
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
          metadata: {name: front, annotations: {windlass.dev/depends-on: base}},
          spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: front}]}}",
    );
    eventually("the app is placed", || shop.versions(&MEMBERS) == "1 1 1");
    let waits = |reason: &str| {
        let path = r#"{.status.conditions[?(@.type=="DependenciesReady")].reason}"#;
        eventually(reason, || bed.fleet.get("hub", "crp front", path) == reason);
        bed.let_intervals_pass(3);
        assert_eq!(shop.versions(&MEMBERS), "1 1 1");
    };
    bed.prometheus.script("base", &[Sample::Empty]);
    db.set_version("2");
    db.start_run("");
    shop.set_version("2");
    eventually("the canaries have the database", || {
        db.versions(&MEMBERS) == "2 2 1"
    });
    waits("DependencyNotReady");
    bed.prometheus.script("base", &[BAD]);
    waits("DependencyFailed");
}

const NO_NEW_BINDINGS: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-bindings}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: ['*'], apiVersions: ['*'], operations: [CREATE], resources: [clusterresourcebindings]}
  validations: [{expression: 'false'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-bindings}
spec: {policyName: no-bindings, validationActions: [Deny]}
";

pub(super) fn a_cluster_is_measured_while_its_deleted_binding_has_no_successor(bed: &Bed) {
    let (fleet, first) = (&bed.fleet, r#"rebound{cluster="member-1"}"#);
    bed.prometheus.script("rebound", &[GOOD]);
    bed.prometheus.script(first, &[Sample::Empty]);
    let app = CheckedApp::new(fleet, "rebound");
    let query = r#"rebound{cluster="${MEMBER-CLUSTER-NAME}"}"#;
    app.set_checks(&[bed.check("errors", query, "")]);
    app.place(STAGES);
    app.start_run("");
    let check = app.check("errors");
    bed.wait_for(&check, "measurements[*].outcome", "NoData NoData");
    let bindings = || {
        let path = r#"{.items[?(@.spec.targetCluster=="member-1")].metadata.name}"#;
        fleet.get("hub", "crb -l kubernetes-fleet.io/parent-CRP=rebound", path)
    };
    let deleted = bindings();
    fleet.apply("hub", NO_NEW_BINDINGS);
    fleet.kubectl("hub", &format!("delete crb {deleted} --wait=false"));
    bed.let_intervals_pass(2);
    assert_eq!(bindings(), deleted);
    assert_eq!(bed.status(&check, "phase"), "Measuring");

    fleet.kubectl("hub", "delete validatingadmissionpolicybinding no-bindings");
    bed.prometheus.script(first, &[BAD]);
    app.wait_for("Succeeded", "False");
    assert_eq!(app.versions(&MEMBERS), "1 1 -");
}

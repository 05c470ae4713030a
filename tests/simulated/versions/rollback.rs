//! Tests that a rollback restores the earlier version together with its overrides.

use serde_json::{Value, json};
use windlass_api::scoped::Scope;

use super::Fixture;
use super::app::{App, CLUSTERS, EXTERNAL, SCOPES};

/// Rolls out version 0 of an app, with an override if `value` is set.
fn placed<'a>(fixture: &'a Fixture, name: &str, scope: Scope, value: Option<&str>) -> App<'a> {
    let app = App::new(&fixture.fleet, name, scope, EXTERNAL);
    if let Some(value) = value {
        app.replace("k", value);
    }
    app.place();
    app.roll_out();
    app
}

fn try_rollback(app: &App<'_>, flags: &[&str]) -> Result<String, String> {
    let kubeconfig = app.fleet.kubeconfig("hub").display().to_string();
    let mut words = vec!["rollback", &app.name, "--kubeconfig", &kubeconfig];
    if app.scope == Scope::Namespaced {
        words.extend(["-n", &app.name]);
    }
    app.fleet.windlass(&[&words[..], flags].concat())
}

/// Rolls back, checks the values on the clusters, and returns the command's output.
#[track_caller]
fn roll_back(app: &App<'_>, flags: &[&str], expected: &str) -> String {
    let output = try_rollback(app, flags).unwrap();
    let run = output
        .split_whitespace()
        .find(|word| word.contains("-rollback-"));
    app.until_run(run.unwrap(), "Succeeded", "True");
    assert_eq!(app.running(), [expected; 2], "{}: {output}", app.name);
    output
}

fn delete_override(app: &App<'_>) {
    app.fleet
        .kubectl("hub", &format!("delete resourceoverride o -n {}", app.name));
}

fn change_both(app: &App<'_>) {
    app.write("v: '1', k: hub, new: hub");
    app.replace("new", "second");
}

pub(super) fn rollback_restores_the_previous_overrides(fixture: &Fixture) {
    type Change = fn(&App<'_>);
    let edit_often: Change =
        |app| (0..12).for_each(|edit| app.replace("k", &format!("edit-{edit}")));
    // Columns: the override's initial value, the change, and the expected values after the change.
    let rows: [(Option<&str>, Change, &str); 5] = [
        (Some("first"), change_both, "1/hub"),
        (Some("first"), |app| app.replace("k", "second"), "0/second"),
        (None, |app| app.replace("k", "added"), "0/added"),
        (Some("first"), delete_override, "0/hub"),
        (Some("first"), edit_often, "0/edit-11"),
    ];
    for (row, (first, change, changed)) in rows.into_iter().enumerate() {
        for (column, scope) in SCOPES.into_iter().enumerate() {
            let app = placed(fixture, &format!("back-{row}-{column}"), scope, first);
            change(&app);
            app.roll_out();
            assert_eq!(app.running(), [changed; 2], "{}", app.name);
            let output = roll_back(&app, &[], &format!("0/{}", first.unwrap_or("hub")));
            assert!(!output.contains("current overrides"), "{output}");
        }
    }
}

pub(super) fn a_tenants_rollback_keeps_the_administrators_override(fixture: &Fixture) {
    let app = placed(fixture, "hardened", Scope::Namespaced, None);
    let hardening = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourceOverride
metadata: {name: hardening}
spec:
  clusterResourceSelectors: [{group: '', version: v1, kind: Namespace, name: hardened}]
  policy:
    overrideRules:
      - clusterSelector: {clusterSelectorTerms: []}
        jsonPatchOverrides: [{op: add, path: /data, value: {v: fixed, k: admin}}]
";
    fixture.fleet.apply("hub", hardening);
    app.until("the override has a snapshot", || {
        let snapshot = "clusterresourceoverridesnapshot hardening-0";
        !fixture.fleet.get("hub", snapshot, "{.kind}").is_empty()
    });
    app.write("v: '1', k: hub");
    app.roll_out();
    assert_eq!(app.running(), ["fixed/admin"; 2]);
    roll_back(&app, &[], "fixed/admin");
}

pub(super) fn each_rollback_restores_the_next_older_version(fixture: &Fixture) {
    let app = placed(fixture, "steps", Scope::Cluster, None);
    app.replace("k", "first");
    app.roll_out();
    app.write("v: '1', k: hub");
    app.roll_out();
    app.replace("k", "second");
    app.roll_out();
    for expected in ["1/first", "0/first", "0/hub"] {
        roll_back(&app, &[], expected);
    }
    let error = try_rollback(&app, &[]).unwrap_err();
    assert!(error.contains("no earlier version"), "{error}");
    roll_back(&app, &["--to", "1"], "1/first");
}

pub(super) fn rollback_restores_the_previous_value_of_a_label_variable(fixture: &Fixture) {
    let label = |value: &str| {
        for cluster in CLUSTERS {
            fixture.fleet.kubectl(
                "hub",
                &format!("label cluster {cluster} tier={value} --overwrite"),
            );
        }
    };
    label("gold");
    let app = placed(
        fixture,
        "label",
        Scope::Cluster,
        Some("${MEMBER-CLUSTER-LABEL-KEY-tier}"),
    );
    label("silver");
    app.until("the hub has seen the labels", || {
        app.status("conditions[*].message")
            .contains("member-1, member-2 have changed")
    });
    app.roll_out();
    assert_eq!(app.running(), ["0/silver"; 2]);
    roll_back(&app, &[], "0/gold");
}

pub(super) fn rollback_fails_early_if_an_override_snapshot_is_missing(fixture: &Fixture) {
    let app = placed(fixture, "lost", Scope::Namespaced, Some("first"));
    app.write("v: '1', k: hub");
    app.replace("k", "second");
    app.roll_out();
    app.fleet
        .kubectl("hub", "delete resourceoverridesnapshot o-0 -n lost");
    let error = try_rollback(&app, &[]).unwrap_err();
    assert!(
        error.contains("override snapshot lost/o-0 no longer exists"),
        "{error}"
    );
    let runs = || {
        app.fleet.get(
            "hub",
            "stagedupdateruns -n lost",
            "{.items[*].metadata.name}",
        )
    };
    assert_eq!(runs(), "lost-0 lost-1");
    let run = app.start_run(
        r#", annotations: {windlass.dev/rollback-to: '{"index":0}'}"#,
        "resourceSnapshotIndex: '0'",
    );
    app.until_run(&run, "Initialized", "False");
    assert_eq!(app.running(), ["1/second"; 2]);
    roll_back(&app, &["--current-overrides"], "0/second");
    app.fleet.kubectl(
        "hub",
        &format!("delete stagedupdateruns -n lost {}", runs()),
    );
    roll_back(&app, &["--to", "1", "--strategy", "lost"], "1/second");
}

pub(super) fn run_cannot_use_the_overrides_of_another_placement(fixture: &Fixture) {
    placed(fixture, "theirs", Scope::Cluster, Some("theirs"));
    let path = r"{.metadata.annotations.windlass\.dev/ledger}";
    let ledger: Value =
        serde_json::from_str(&fixture.fleet.get("hub", "crp theirs", path)).unwrap();
    let request = json!({"index": 0, "version": ledger["running"].as_str().unwrap()});
    let app = placed(fixture, "ours", Scope::Namespaced, Some("ours"));
    let run = app.start_run(
        &format!(", annotations: {{windlass.dev/rollback-to: '{request}'}}"),
        "resourceSnapshotIndex: '0'",
    );
    app.until_run(&run, "Initialized", "False");
    assert_eq!(app.running(), ["0/ours"; 2]);
}

pub(super) fn automatic_rollback_skips_a_version_that_never_ran(fixture: &Fixture) {
    let app = placed(fixture, "auto", Scope::Cluster, Some("first"));
    app.write("v: '1'");
    app.start_rollout();
    app.until_failed("Overridden");
    app.write("v: '2', k: hub");
    delete_override(&app);
    // The first cluster takes the new version of the app, but can't change this object.
    let config = "apiVersion: v1, kind: ConfigMap, metadata: {name: e, namespace: auto}";
    let frozen = format!("{{{config}, immutable: true, data: {{a: theirs}}}}");
    app.fleet.apply(CLUSTERS[0], &frozen);
    app.write_envelope(&format!("{{{config}, data: {{b: ours}}}}"));
    let run = app.start_run(
        "",
        "failureThreshold: {maxFailures: 0, onExceeded: Rollback}",
    );
    app.until_run(&run, "RolledBack", "True");
    assert_eq!(app.running(), ["0/first"; 2]);
    app.until("the status shows that version", || app.indexes() == "0 0");
}

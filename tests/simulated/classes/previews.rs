//! `plan` and `wait` have the same inputs as the hub.

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, eventually, manifests};

use super::{App, BAD, EXTERNAL, MEMBERS, ROLLING, class};

fn plan(app: App<'_>, args: &[&str]) -> Value {
    let text = app.try_windlass(&[&["plan", "-o", "json"], args].concat());
    serde_json::from_str(&text.unwrap()).unwrap()
}

fn awaiting_upgrade(dependency: &str, clusters: &[&str]) -> Value {
    json!([{"clusters": clusters, "waits": format!("for dependency {dependency} to be upgraded")}])
}

/// An app whose namespace is placed without its content.
fn team<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App::new(fleet, name);
    let namespace = Placement::new(name).select_scope(name, "NamespaceOnly");
    fleet.apply("hub", &namespace.yaml());
    app.windlass(&["wait", name, "--timeout", "60"]);
    app
}

/// Applies a ResourcePlacement for the ConfigMap of the same name.
fn place_in(team: App<'_>, name: &str, annotations: &str, spec: &str) {
    let placement = Placement::new(name)
        .in_namespace(team.name)
        .annotations(annotations)
        .select(&manifests::selector("ConfigMap", name));
    team.fleet.apply("hub", &placement.fields(spec).yaml());
}

pub(super) fn plan_shows_the_clusters_that_wait_for_an_upgrade_along_a_chain(fleet: &Fleet) {
    let db = App::new(fleet, "lag-db").place("windlass.dev/class: approved", EXTERNAL);
    let api = App::new(fleet, "lag-api").place("windlass.dev/depends-on: lag-db", ROLLING);
    let web = App::new(fleet, "lag-web").place("windlass.dev/depends-on: lag-api", ROLLING);
    db.approve("0");
    web.wait_until_ready("1 1 1");
    for app in [db, api, web] {
        app.push("2");
        app.wait_for_versions("2 1 1");
    }
    for (app, dependency) in [(api, db), (web, api)] {
        let shown = plan(app, &[app.name]);
        let expected = awaiting_upgrade(dependency.name, &MEMBERS[1..]);
        assert_eq!(shown["gates"]["dependencies"], expected, "{shown}");
        assert_eq!(shown["decided"]["rollout"]["steps"], json!([]));
    }
    db.approve("1");
    web.wait_until_ready("2 2 2");
}

const TENANT: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: tenant, namespace: lag-team}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: all, namespace: lag-team},
 rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: all, namespace: lag-team},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: all},
 subjects: [{kind: ServiceAccount, name: tenant, namespace: lag-team}]}
";

pub(super) fn tenant_sees_the_lag_of_a_dependency_or_gets_a_warning(fleet: &Fleet) {
    let team = team(fleet, "lag-team");
    let push_queue = |version| {
        let config = manifests::versioned(team.name, version);
        fleet.apply("hub", &config.replace("name: app", "name: queue"));
    };
    fleet.apply("hub", TENANT);
    push_queue("1");
    place_in(team, "queue", "", ROLLING);
    place_in(team, "app", "windlass.dev/depends-on: queue", ROLLING);
    team.wait_for_versions("1 1 1");
    place_in(team, "queue", "", EXTERNAL);
    eventually("the dependency waits for update runs", || {
        fleet.condition("-n lag-team rp queue", "Ready", "observedGeneration") == "2"
    });
    push_queue("2");
    team.push("2");

    let (admin, tenant) = (
        fleet.kubeconfig("hub"),
        fleet.account_of("hub", team.name, "tenant"),
    );
    let plan_as = |user: &std::path::Path| -> Value {
        let args = ["plan", "app", "-n", team.name, "-o", "json", "--kubeconfig"];
        let text = fleet.windlass(&[&args[..], &[user.to_str().unwrap()]].concat());
        serde_json::from_str(&text.unwrap()).unwrap()
    };
    let expected = awaiting_upgrade("lag-team/queue", &MEMBERS);
    for shown in [plan_as(&admin), plan_as(&tenant)] {
        assert_eq!(shown["gates"]["dependencies"], expected, "{shown}");
    }

    place_in(team, "queue", "windlass.dev/class: unreadable", EXTERNAL);
    let warnings = plan_as(&tenant)["warnings"].to_string();
    assert!(
        warnings.contains("latest version of dependency lag-team/queue"),
        "{warnings}"
    );
}

pub(super) fn wait_is_stalled_only_until_a_failed_dependency_is_fixed(fleet: &mut Fleet) {
    let db = App::new(fleet, "fixed-db").place("windlass.dev/class: auto", EXTERNAL);
    let web = App::new(fleet, "fixed-web").place("windlass.dev/depends-on: fixed-db", ROLLING);
    web.wait_until_ready("1 1 1");
    db.override_with(BAD);
    db.wait_for("Stalled", "VersionNotRolledOut");
    web.push("2");
    web.wait_for("Stalled", "DependencyFailed");
    let wait = |app: App<'_>, seconds: &str| {
        app.try_windlass(&["wait", "fixed-web", "--timeout", seconds])
            .unwrap_err()
    };
    let error = wait(web, "60");
    assert!(error.contains("is stalled"), "{error}");

    // Without a hub, the status keeps reporting the failure.
    fleet.kill_hub();
    let db = App {
        fleet,
        name: "fixed-db",
    };
    db.push("2");
    db.override_with("2");
    let error = wait(db, "4");
    fleet.start_hub();
    assert!(error.contains("is not ready after"), "{error}");
}

pub(super) fn plan_uses_the_last_valid_spec_of_an_invalid_class(fleet: &Fleet) {
    let app = App::new(fleet, "last-valid").place("windlass.dev/class: last-valid", ROLLING);
    for (zone, reason) in [
        ("Europe/London", "ClassValid"),
        ("Mars/Base", "ClassInvalid"),
    ] {
        let window = format!("{{kind: Deny, end: '2999-01-01', timeZone: {zone}}}");
        class(fleet, app.name, &format!("windows: [{window}]"));
        fleet.wait_for_reason("placementclass last-valid", "Valid", reason);
    }
    let gates = &plan(app, &[app.name])["gates"];
    assert_eq!(gates["problems"][0]["reason"], "ClassInvalid");
    assert_eq!(gates["closedWindow"]["opensAt"], "2999-01-01T00:00:00Z");
}

/// The message that `plan` predicts for a run of index 0 that the hub has not seen. The run has these annotations.
fn first_step(fleet: &mut Fleet, name: &str, annotations: &str) -> String {
    class(fleet, name, "");
    let app = team(fleet, name);
    place_in(app, "app", &format!("windlass.dev/class: {name}"), EXTERNAL);
    fleet.wait_for_reason(&format!("-n {name} rp app"), "ClassReady", "ClassValid");
    fleet.kill_hub();
    let run = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: StagedUpdateRun,
          metadata: {{name: new, namespace: {name}, annotations: {{{annotations}}}}},
          spec: {{placementName: app, resourceSnapshotIndex: '0', stagedRolloutStrategyName: plain, state: Initialize}}}}"
    );
    fleet.apply("hub", &run);
    let shown = plan(App { fleet, name }, &["app", "-n", name]);
    fleet.start_hub();
    let message = shown["decided"]["updateRuns"][0]["message"].as_str();
    message.unwrap().to_owned()
}

pub(super) fn plan_finds_the_cluster_scoped_strategy_of_a_new_run(fleet: &mut Fleet) {
    let predicted = first_step(fleet, "new-run", "");
    eventually(&format!("the run reports: {predicted}"), || {
        fleet.condition("-n new-run sur new", "Initialized", "message") == predicted
    });
}

pub(super) fn plan_resolves_the_earlier_overrides_that_a_new_run_asks_for(fleet: &mut Fleet) {
    let predicted = first_step(
        fleet,
        "new-rollback",
        r#"windlass.dev/rollback-to: '{"index":0,"version":"absent"}'"#,
    );
    assert!(predicted.contains("ledger lacks"), "{predicted}");
}

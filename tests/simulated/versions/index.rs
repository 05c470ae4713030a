//! A cluster's index is the version that it runs.

use windlass_api::conditions::Stage;
use windlass_api::scoped::Scope;
use windlass_tests::agents::Behaviour;

use super::Fixture;
use super::app::{App, EXTERNAL, GROUP, ROLLING, SCOPES};

/// A change that fails before the apply, and the stage at which it does.
type Fault = (fn(&App<'_>), &'static str);

const OVERRIDE: Fault = (|app| app.write("v: '1'"), "Overridden");
const ENVELOPE: Fault = (|app| app.write_bad_envelope(), "WorkSynchronized");
const CONFINED: Fault = (
    |app| {
        let metadata = format!("metadata: {{name: q, namespace: {}}}", app.name);
        app.write_envelope(&format!(
            "{{apiVersion: v1, kind: ResourceQuota, {metadata}, spec: {{hard: {{pods: '1'}}}}}}"
        ));
    },
    "WorkSynchronized",
);

fn placed<'a>(fixture: &'a Fixture, name: &str, scope: Scope, strategy: &str) -> App<'a> {
    let app = App::new(&fixture.fleet, name, scope, strategy);
    app.replace("k", "first");
    app.place();
    app.roll_out();
    app
}

pub(super) fn undelivered_version_does_not_change_the_cluster_index(fixture: &Fixture) {
    let rows = [
        (Scope::Cluster, OVERRIDE),
        (Scope::Cluster, ENVELOPE),
        (Scope::Namespaced, OVERRIDE),
        (Scope::Namespaced, ENVELOPE),
        (Scope::Namespaced, CONFINED),
    ];
    for (row, (scope, (change, stage))) in rows.into_iter().enumerate() {
        for (strategy, own_index) in [(ROLLING, "1"), (EXTERNAL, "0")] {
            let app = placed(
                fixture,
                &format!("refused-{row}-{own_index}"),
                scope,
                strategy,
            );
            change(&app);
            let run = app.start_rollout();
            app.until_failed(stage);
            assert_eq!(app.running(), ["0/first"; 2], "{}", app.name);
            assert_eq!(app.indexes(), "0 0", "{}", app.name);
            assert_eq!(
                app.status("observedResourceIndex"),
                own_index,
                "{}",
                app.name
            );
            assert_eq!(app.condition("Ready"), "False", "{}", app.name);
            assert!(
                app.status("selectedResources[*].kind")
                    .contains("ConfigMap"),
                "{}",
                app.name
            );
            assert!(run.is_none_or(|run| app.of_run(&run, "Succeeded", "status").is_empty()));
        }
    }
}

pub(super) fn cluster_that_never_ran_a_version_has_no_index(Fixture { fleet, .. }: &Fixture) {
    for (row, scope) in SCOPES.into_iter().enumerate() {
        for (strategy, own_index) in [(ROLLING, "0"), (EXTERNAL, "")] {
            let app = App::new(fleet, &format!("never-{row}{own_index}"), scope, strategy);
            app.replace("missing", "first");
            app.place();
            app.start_rollout();
            app.until_failed("Overridden");
            assert_eq!(app.indexes().trim(), "", "{}", app.name);
            assert_eq!(
                app.status("observedResourceIndex"),
                own_index,
                "{}",
                app.name
            );
        }
    }
}

pub(super) fn failure_without_a_common_index_shows_only_in_ready_and_the_entry(fixture: &Fixture) {
    for (row, scope) in SCOPES.into_iter().enumerate() {
        let app = placed(fixture, &format!("apart-{row}"), scope, EXTERNAL);
        let (name, fleet) = (&app.name, &fixture.fleet);
        fleet.kubectl("hub", "label cluster member-2 stage=prod --overwrite");
        fleet.apply("hub", &format!(
            "{{{GROUP}, kind: ResourceOverride, metadata: {{name: o, namespace: {name}}}, spec: {{
                resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}],
                policy: {{overrideRules: [{{
                  clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{stage: prod}}}}}}]}},
                  jsonPatchOverrides: [{{op: replace, path: /nothing/here, value: broken}}]}}]}}}}}}"
        ));
        app.until_override_has("broken");
        app.write("v: '1', k: hub");
        app.start_rollout();
        app.until("one cluster is updated, and the other has failed", || {
            app.indexes() == "1 0"
                && app.of_clusters("Overridden") == "True False"
                && app.of_clusters("Available").trim() == "True"
        });
        assert_eq!(app.running(), ["1/hub", "0/first"]);
        assert_eq!(app.status("observedResourceIndex"), "");
        assert_eq!(app.stage("Scheduled"), "True");
        for stage in Stage::APPLY {
            assert_eq!(app.stage(stage.as_str()), "Unknown", "{stage}");
        }
        let ready = |field| app.status(&format!("conditions[?(@.type==\"Ready\")].{field}"));
        assert_eq!(
            [ready("status"), ready("reason")],
            ["False", "OverrideFailed"]
        );
        let entry =
            app.status("placementStatuses[1].conditions[?(@.type==\"Overridden\")].message");
        for message in [ready("message"), entry] {
            assert!(message.contains("/nothing/here"), "{message}");
        }
        assert!(ready("message").contains("Blocked on member-2"));
    }
}

/// Earlier releases recorded the rejected snapshot in the binding's status, or no snapshot at all.
pub(super) fn binding_status_from_an_earlier_release_is_corrected(fixture: &mut Fixture) {
    let app = placed(fixture, "earlier", Scope::Cluster, ROLLING);
    app.write("v: '1'");
    app.until_failed("Overridden");
    let (bindings, fleet) = (app.bindings(), &mut fixture.fleet);
    for name in ["\"earlier-1-snapshot\"", "null"] {
        fleet.kill_hub();
        for binding in &bindings {
            let status = format!(r#"{{"status":{{"observedResourceSnapshotName":{name}}}}}"#);
            fleet.kubectl(
                "hub",
                &format!("patch {binding} --subresource status --type merge -p {status}"),
            );
        }
        fleet.start_hub();
        windlass_tests::eventually("the bindings name what the clusters run", || {
            let runs = |binding: &String| {
                fleet.get("hub", binding, "{.status.observedResourceSnapshotName}")
            };
            bindings
                .iter()
                .all(|binding| runs(binding) == "earlier-0-snapshot")
        });
    }
}

pub(super) fn cluster_keeps_its_index_until_its_agent_responds(fixture: &Fixture) {
    let app = placed(fixture, "silent", Scope::Cluster, ROLLING);
    fixture.agents.behave("member-2", Behaviour::Silent);
    app.write("v: '1', k: hub");
    app.until("the hub waits for the agent", || {
        app.status("placementStatuses[*].conditions[?(@.type==\"Applied\")].status") == "True False"
    });
    assert_eq!(app.indexes(), "1 0");
    fixture.agents.behave("member-2", Behaviour::Good);
    app.until("both have the new version", || app.indexes() == "1 1");
}

//! Ready is True once the clusters have the version on the hub.

use windlass_api::scoped::Scope;

use super::Fixture;
use super::app::{App, EXTERNAL, ROLLING, SCOPES};

pub(super) fn every_kind_of_placement_becomes_ready(Fixture { fleet, .. }: &Fixture) {
    let mut apps = Vec::new();
    for scope in SCOPES {
        for rollout in [ROLLING, EXTERNAL] {
            for apply in ["ClientSideApply", "ReportDiff"] {
                for has_override in [false, true] {
                    let strategy = format!("{rollout}, applyStrategy: {{type: {apply}}}");
                    let app = App::new(fleet, &format!("ready-{}", apps.len()), scope, &strategy);
                    if has_override {
                        app.replace("k", "first");
                    }
                    app.place();
                    apps.push((app, rollout == EXTERNAL));
                }
            }
        }
    }
    for (app, is_external) in &apps {
        app.roll_out();
        assert_eq!(app.indexes(), "0 0", "{}", app.name);
        if *is_external {
            app.replace("k", "second");
            app.until("the override waits for a run", || {
                app.status("conditions[?(@.type==\"Ready\")].reason") == "RolloutPending"
            });
            app.roll_out();
        }
    }
}

pub(super) fn bindings_of_earlier_releases_become_ready(Fixture { fleet, .. }: &mut Fixture) {
    let app = App::new(fleet, "stored", Scope::Cluster, EXTERNAL);
    app.replace("k", "first");
    app.place();
    app.roll_out();
    let bindings = app.bindings();
    fleet.kill_hub();
    let old = r#"{"metadata":{"annotations":{"windlass.dev/cluster-labels":null,"windlass.dev/previous-version":null}}}"#;
    for binding in bindings {
        fleet.kubectl("hub", &format!("patch {binding} --type merge -p {old}"));
    }
    let no_conditions = r#"{"status":{"conditions":null}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch crp stored --subresource status --type merge -p {no_conditions}"),
    );
    fleet.start_hub();
    windlass_tests::eventually("it is ready without another run", || {
        fleet.get(
            "hub",
            "crp stored",
            "{.status.conditions[?(@.type==\"Ready\")].status}",
        ) == "True"
    });
}

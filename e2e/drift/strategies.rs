//! Workloads whose strategy leaves Pods of the earlier version. The cluster's own controllers report on them.

use serde_json::json;
use windlass_tests::Fleet;

use super::app::App;

/// Applies a version of the app. All Pods mount the ConfigMap of their version.
fn put(app: App<'_>, version: &str) {
    app.config("hub", version, &json!({}));
    let on_delete = json!({"type": "OnDelete"});
    for (kind, name, strategy) in [
        ("StatefulSet", "manual", on_delete.clone()),
        (
            "StatefulSet",
            "canary",
            json!({"rollingUpdate": {"partition": 1}}),
        ),
        ("DaemonSet", "agent", on_delete),
    ] {
        let pod = json!({"containers": [{"name": "c", "image": "app"}],
            "volumes": [{"name": "config", "configMap": {"name": version}}]});
        let mut spec = json!({"updateStrategy": strategy, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": pod}});
        if kind == "StatefulSet" {
            (spec["replicas"], spec["serviceName"]) = (json!(2), json!(name));
        }
        app.put(
            "hub",
            &format!("apps/v1 {kind}"),
            name,
            json!({"spec": spec}),
        );
    }
}

pub(super) fn on_delete_and_partitioned_workloads_are_available_with_old_pods(fleet: &Fleet) {
    let app = App::new(fleet, "strategies");
    put(app, "one");
    app.place("");
    app.expect(&["Available True"]);

    put(app, "two");
    fleet.kubectl("hub", "delete cm one -n strategies");
    app.config("hub", "last", &json!({}));
    app.wait_for("cm last", "{.metadata.name}", "last");
    let state =
        "{.status.observedGeneration} {.status.updatedReplicas} {.status.availableReplicas}";
    app.wait_for("sts canary", state, "2 1 2");
    app.expect(&["Available True"]);
    assert_eq!(app.get("cm one", "{.metadata.name}"), "one", "Pods use it");

    let all = r#"{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch sts canary -n strategies --type=merge -p {all}"),
    );
    app.wait_for("sts canary", state, "3 2 2");
    app.kubectl("delete pod -l app!=canary");
    app.wait_for("cm one", "{.metadata.name}", "");
    app.expect(&["Available True"]);
}

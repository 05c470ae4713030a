//! Tests the apply strategy `whenToApply: IfNotDrifted`.

use serde_json::json;
use windlass_tests::{Fleet, eventually};

use super::app::{App, MEMBER, prints};

const KEEP: &str = "whenToApply: IfNotDrifted";
const AVAILABLE: [&str; 1] = ["Available True"];

pub(super) fn drift_stays_until_it_is_undone_or_replaced(fleet: &Fleet) {
    let app = App::new(fleet, "kept");
    let drifted = |values: &str| {
        app.expect(&[
            "Applied False",
            "FoundDrifts c",
            &format!("drift c /data/k {values}"),
        ]);
    };
    app.config("hub", "c", &json!({"k": "1"}));
    app.place(KEEP);
    app.expect(&AVAILABLE);
    app.edit("c", &json!({"k": "edited"}));
    drifted("1 edited");
    prints(fleet, "windlass diff kept", 1, &["- k: edited + k: \"1\""]);
    prints(
        fleet,
        "windlass status kept",
        0,
        &["it has drifted at /data/k"],
    );
    app.edit("c", &json!({"k": "1"}));
    app.expect(&AVAILABLE);

    // Replacing the object also removes the hub's label, hash and owner reference.
    let bare = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: kept}, data: {k: replaced}}";
    fleet
        .try_kubectl(MEMBER, "replace -f -", Some(&format!("---\n{bare}")))
        .unwrap();
    drifted("1 replaced");
    app.edit("c", &json!({"k": "again"}));
    drifted("1 again");

    app.config("hub", "other", &json!({"k": "1"}));
    app.wait_for("cm other", "{.data.k}", "1");
    drifted("1 again");
    app.config("hub", "c", &json!({"k": "2"}));
    app.expect(&AVAILABLE);
    assert_eq!(app.get("cm c", "{.data.k}"), "2");

    app.kubectl("delete cm c");
    app.wait_for("cm c", "{.data.k}", "2");
    app.edit("c", &json!({"k": "edited"}));
    drifted("2 edited");
    app.place("whenToApply: Always");
    app.wait_for("cm c", "{.data.k}", "2");
    app.expect(&AVAILABLE);
}

/// `kubectl rollout undo` also restores the hash of the earlier manifest.
pub(super) fn kubectl_rollout_undo_counts_as_drift(fleet: &Fleet) {
    let app = App::new(fleet, "undo");
    let ignore = |pointer: &str| {
        let rule = format!("{{group: apps, kind: Deployment, jsonPointers: [{pointer}]}}");
        app.place_on(
            MEMBER,
            &format!("applyStrategy: {{{KEEP}}}, ignoreDifferences: [{rule}]"),
        );
    };
    for image in ["app:1", "app:2"] {
        app.deployment("hub", "a", image);
        ignore("/spec/replicas");
        app.wait_for("pods", "{.items[*].spec.containers[0].image}", image);
        app.expect(&AVAILABLE);
    }
    app.kubectl("rollout undo deploy d");
    let lines = [
        "Applied False",
        "FoundDrifts d",
        "drift d /spec/template/spec/containers/0/image app:2 app:1",
    ];
    app.expect(&lines);
    // Changing an ignore rule doesn't count as a new manifest.
    ignore("/spec/paused");
    app.config("hub", "c", &json!({"k": "1"}));
    app.wait_for("cm c", "{.data.k}", "1");
    app.expect(&lines);
    app.wait_for("pods", "{.items[*].spec.containers[0].image}", "app:1");
}

/// The server replaces target port 0, as a webhook might replace an image. Only a dry run shows that this is no drift.
pub(super) fn fields_rewritten_by_the_server_are_not_drift(fleet: &Fleet) {
    let app = App::new(fleet, "rewritten");
    let spec = json!({"ports": [{"port": 80, "targetPort": 0}]});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s", "namespace": app.name}, "spec": spec});
    app.put(
        "hub",
        "placement.kubernetes-fleet.io/v1beta1 ResourceEnvelope",
        "e",
        json!({"data": {"s": service}}),
    );
    app.config("hub", "c", &json!({"k": "1"}));
    app.place(KEEP);
    app.expect(&AVAILABLE);
    assert_eq!(app.get("svc s", "{.spec.ports[0].targetPort}"), "80");
    app.kubectl("label svc s theirs=1");
    app.edit("c", &json!({"k": "2"}));
    app.expect(&["Applied False", "FoundDrifts c", "drift c /data/k 1 2"]);
}

/// An apply replaces the rules of a Role as a whole. The generation of a PriorityClass never changes.
pub(super) fn edits_of_role_rules_and_priority_classes_are_drift(fleet: &Fleet) {
    let app = App::new(fleet, "subtle");
    let rules = json!({"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]});
    app.put("hub", "rbac.authorization.k8s.io/v1 Role", "r", rules);
    fleet.apply("hub", "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: p}, value: 1, description: a}");
    app.place(KEEP);
    let selector = json!({"group": "scheduling.k8s.io", "version": "v1", "kind": "PriorityClass", "name": "p"});
    let add = |path: &str, value| {
        format!(
            "--type=json -p {}",
            json!([{"op": "add", "path": path, "value": value}])
        )
    };
    fleet.kubectl(
        "hub",
        &format!(
            "patch crp subtle {}",
            add("/spec/resourceSelectors/-", selector)
        ),
    );
    let description = || fleet.get(MEMBER, "priorityclasses p", "{.description}");
    eventually("the class is placed", || description() == "a");
    app.expect(&AVAILABLE);
    app.kubectl(&format!(
        "patch role r {}",
        add("/rules/0/resourceNames", json!(["one"]))
    ));
    let of_role = "drift r /rules/0/resourceNames - [one]";
    app.expect(&["Applied False", "FoundDrifts r", of_role]);
    app.kubectl(&format!(
        "patch priorityclass p {}",
        add("/description", json!("b"))
    ));
    app.expect(&[
        "Applied False",
        "FoundDrifts r",
        "FoundDrifts p",
        of_role,
        "drift p /description a b",
    ]);
    fleet.kubectl(
        "hub",
        &format!(
            "patch crp subtle {}",
            add("/spec/strategy/applyStrategy", json!({}))
        ),
    );
    app.expect(&AVAILABLE);
    assert_eq!(
        app.get("role r", "{.rules[0].resourceNames}") + &description(),
        "a"
    );
}

/// The dry run fails twice: first because a webhook is down, then because the ConfigMap is immutable.
pub(super) fn drift_stays_reported_when_a_dry_run_fails(fleet: &Fleet) {
    let app = App::new(fleet, "hooked");
    app.config("hub", "c", &json!({"k": "1"}));
    app.place(KEEP);
    app.expect(&AVAILABLE);
    app.edit("c", &json!({"k": "2"}));
    app.expect(&["Applied False", "FoundDrifts c", "drift c /data/k 1 2"]);
    let first = || app.status()["driftedPlacements"][0]["firstDriftedObservedTime"].clone();
    let before = first();
    fleet.apply(
        MEMBER,
        "{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: down},
          webhooks: [{name: down.example.com, admissionReviewVersions: [v1], sideEffects: None,
            clientConfig: {service: {namespace: hooked, name: missing}},
            namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: hooked}},
            matchConditions: [{name: dry, expression: request.dryRun}],
            rules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}]}]}",
    );
    let probe = "label cm c -n hooked a=b --dry-run=server";
    eventually("the webhook is in effect", || {
        fleet.try_kubectl(MEMBER, probe, None).is_err()
    });
    app.kubectl(r#"patch cm c -p {"data":{"k":"3"},"immutable":true}"#);
    app.expect(&[
        "Applied False",
        "FailedToRunDriftDetection c",
        "drift c /data/k 1 2",
    ]);
    fleet.kubectl(MEMBER, "delete mutatingwebhookconfiguration down");
    app.expect(&[
        "Applied False",
        "FoundDriftsInDegradedMode c",
        "drift c /data/k 1 3",
    ]);
    assert_eq!(first(), before);
}

//! Tests edit histories that need a particular object, controller or ignore rule.

use serde_json::{Value, json};
use windlass_tests::programs::mutating_policies;
use windlass_tests::{Fleet, eventually};

use crate::drift::app::{App, MEMBER, prints, shell};

pub(super) const ENVELOPE: &str = "placement.kubernetes-fleet.io/v1beta1 ResourceEnvelope";
const AVAILABLE: [&str; 1] = ["Available True"];
const WEBHOOKS: &str = "validatingwebhookconfigurations";

/// Places the namespace, and the objects that `more` selects.
pub(super) fn place(app: App<'_>, more: &[Value]) {
    let namespace = json!({"group": "", "version": "v1", "kind": "Namespace", "name": app.name});
    let placement = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
        "metadata": {"name": app.name}, "spec": {"resourceSelectors": ([&[namespace], more].concat()),
            "strategy": {"rollingUpdate": {"unavailablePeriodSeconds": 0}, "applyStrategy": {"whenToTakeOver": "Always"}}}});
    app.fleet.apply("hub", &placement.to_string());
}

/// Waits until all objects are applied.
pub(super) fn is_applied(app: App<'_>) {
    let mut last = Value::Null;
    eventually("all objects are applied", || {
        let condition = app.last_condition();
        if condition != last {
            println!("{condition}");
        }
        last = condition;
        // Availability is reported only after everything is applied.
        last["type"] == "Available"
    });
}

/// Asserts that everything is applied, nothing differs, and the hub stops writing.
pub(super) fn rests(app: App<'_>) {
    let diff = format!("windlass diff {}", app.name);
    eventually("nothing differs", || shell(app.fleet, &diff).0 == 0);
    is_applied(app);
    let writes = app.fleet.settled(|line| line.contains(MEMBER));
    assert!(!writes.is_empty());
    prints(app.fleet, &diff, 0, &[]);
}

fn place_cluster_scoped(app: App<'_>, contents: &Value) {
    let (group, kind) = ("placement.kubernetes-fleet.io", "ClusterResourceEnvelope");
    let envelope = json!({"apiVersion": format!("{group}/v1beta1"), "kind": kind, "metadata": {"name": app.name},
        "data": contents});
    app.fleet.apply("hub", &envelope.to_string());
    place(
        app,
        &[json!({"group": group, "version": "v1beta1", "kind": kind, "name": app.name})],
    );
}

/// A webhook without rules, which is never called.
fn webhooks(name: &str, selector: &Value) -> Value {
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": name}, "webhooks": [{"name": "a.example.com", "admissionReviewVersions": ["v1"],
            "sideEffects": "None", "namespaceSelector": selector,
            "clientConfig": {"caBundle": "", "url": "https://127.0.0.1/"}}]})
}

fn add(app: App<'_>, object: &str, manager: &str, path: &str, value: &Value) {
    let patch = json!([{"op": "add", "path": path, "value": value}]);
    app.kubectl(&format!(
        "patch {object} --field-manager={manager} --type=json -p {patch}"
    ));
}

pub(super) fn takeover_removes_only_conflicting_fields(fleet: &Fleet) {
    let app = App::new(fleet, "taken");
    let set = |container: Value| {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "s", "namespace": app.name},
            "spec": {"replicas": 0, "serviceName": "s", "selector": {"matchLabels": {"a": "b"}},
                "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [container]}}}})
    };
    let mut old = set(
        json!({"name": "c", "image": "app:1", "livenessProbe": {"httpGet": {"port": 1}, "periodSeconds": 7},
        "resources": {"limits": {"cpu": "1"}}}),
    );
    old["spec"]["podManagementPolicy"] = json!("Parallel");
    let new = set(
        json!({"name": "c", "image": "app:1", "livenessProbe": {"tcpSocket": {"port": 1}},
        "resources": {"requests": {"cpu": "2"}}}),
    );
    let budget = |field: &str| json!({"spec": {field: 1}});
    fleet.apply(MEMBER, &old.to_string());
    app.put(
        MEMBER,
        "policy/v1 PodDisruptionBudget",
        "b",
        budget("minAvailable"),
    );
    let sidecar = json!({"name": "sidecar", "image": "sidecar:1"});
    add(
        app,
        "sts s",
        "injector",
        "/spec/template/spec/containers/-",
        &sidecar,
    );
    let uid = app.get("sts s", "{.metadata.uid}");
    app.put("hub", ENVELOPE, "e", json!({"data": {"s": new}}));
    app.put(
        "hub",
        "policy/v1 PodDisruptionBudget",
        "b",
        budget("maxUnavailable"),
    );

    app.place("type: ReportDiff");
    eventually("it is compared", || {
        app.last_condition()["type"] == "DiffReported" && app.last_condition()["status"] == "True"
    });
    let unasked = "windlass plan taken --set spec.strategy.applyStrategy.type=ClientSideApply";
    let removed = [
        "containers/0/livenessProbe/httpGet",
        "overwrite /spec/minAvailable",
    ];
    prints(fleet, unasked, 0, &removed);
    let plan = "windlass plan taken --set 'spec.strategy.applyStrategy={type: ClientSideApply, whenToTakeOver: Always}'";
    let plan = prints(
        fleet,
        plan,
        0,
        &["taken/s take over", "livenessProbe/httpGet"],
    );
    assert!(!plan.contains("not applied"));
    app.place("whenToTakeOver: Always");
    app.wait_for("pdb b", "{.spec.minAvailable}/{.spec.maxUnavailable}", "/1");
    let container = "{.spec.template.spec.containers[0]";
    app.wait_for(
        "sts s",
        &format!("{container}.resources}}"),
        r#"{"requests":{"cpu":"2"}}"#,
    );
    let kept = format!(
        "{container}.livenessProbe.periodSeconds}} {{.spec.podManagementPolicy}} {{..containers[*].name}}"
    );
    assert_eq!(app.get("sts s", &kept), "7 Parallel c sidecar");
    assert_eq!(app.get("sts s", "{.metadata.uid}"), uid);
    prints(fleet, "windlass diff taken", 0, &[]);
}

pub(super) fn key_removed_from_string_data_is_removed_from_the_secret(fleet: &Fleet) {
    let app = App::new(fleet, "strings");
    let secret = |name: &str, texts: Value| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": app.name}, "stringData": texts});
    let on_hub = |texts: Value| {
        let data =
            json!({"new": secret("new", texts.clone()), "earlier": secret("earlier", texts)});
        app.put("hub", ENVELOPE, "e", json!({"data": data}));
    };
    // Earlier releases sent `stringData` unchanged.
    let earlier = secret("earlier", json!({"user": "a", "older": "b"})).to_string();
    let apply = "apply --server-side --field-manager=work-api-agent -f -";
    fleet.try_kubectl(MEMBER, apply, Some(&earlier)).unwrap();
    on_hub(json!({"user": "a", "old": "b"}));
    app.place("");
    app.expect(&AVAILABLE);
    for name in ["new", "earlier"] {
        add(
            app,
            &format!("secret {name}"),
            "kubectl-edit",
            "/data/theirs",
            &json!("Yw=="),
        );
    }
    on_hub(json!({"user": "a"}));
    for name in ["new", "earlier"] {
        app.wait_for(
            &format!("secret {name}"),
            "{.data}",
            r#"{"theirs":"Yw==","user":"YQ=="}"#,
        );
    }
}

pub(super) fn empty_fields_filled_in_by_controllers_are_kept(fleet: &Fleet) {
    let app = App::new(fleet, "filled");
    let role = |name: &str| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": name}, "rules": []})
    };
    let mut aggregated = role("aggregated");
    aggregated["aggregationRule"] =
        json!({"clusterRoleSelectors": [{"matchLabels": {"part-of": "filled"}}]});
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]);
    let mut part = role("part");
    (part["rules"], part["metadata"]["labels"]) = (rules.clone(), json!({"part-of": "filled"}));
    app.put(
        "hub",
        "v1 Secret",
        "tls",
        json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "", "tls.key": ""}}),
    );
    let contents = json!({"a": aggregated, "p": part, "n": role("nothing"), "w": webhooks("filled", &json!({}))});
    place_cluster_scoped(app, &contents);
    app.expect(&AVAILABLE);
    let ca = json!("Y2E=");
    add(
        app,
        &format!("{WEBHOOKS} filled"),
        "injector",
        "/webhooks/0/clientConfig/caBundle",
        &ca,
    );
    add(app, "secret tls", "injector", "/data/tls.crt", &ca);
    add(app, "clusterrole nothing", "somebody", "/rules", &rules);
    rests(app);
    let get = |object: &str, path: &str| fleet.get(MEMBER, object, path);
    assert_eq!(
        get(
            &format!("{WEBHOOKS} filled"),
            "{.webhooks[0].clientConfig.caBundle}"
        ),
        "Y2E="
    );
    assert_eq!(
        app.get("secret tls", "{.data}"),
        r#"{"tls.crt":"Y2E=","tls.key":""}"#
    );
    assert_eq!(
        get("clusterroles aggregated", "{.rules[0].verbs[0]}"),
        "get"
    );
    assert!(
        !fleet
            .kubectl(MEMBER, "get clusterrole nothing -o json")
            .contains("pods")
    );
    for key in ["a2V5", ""] {
        let secret = json!({"type": "kubernetes.io/tls", "data": {"tls.crt": "", "tls.key": key}});
        app.put("hub", "v1 Secret", "tls", secret);
        let expected = json!({"tls.crt": ca, "tls.key": key}).to_string();
        eventually(
            "the key follows the manifest, and the certificate stays",
            || app.get("secret tls", "{.data}") == expected,
        );
    }
}

pub(super) fn aks_may_add_to_the_selectors_of_webhooks(fleet: &Fleet) {
    let app = App::new(fleet, "aks");
    let object = format!("{WEBHOOKS} aks");
    let selector =
        |team: &str| json!({"w": webhooks("aks", &json!({"matchLabels": {"team": team}}))});
    let read = || {
        fleet.get(
            MEMBER,
            &object,
            "{..matchLabels.team} {..matchExpressions[*].key}",
        )
    };
    place_cluster_scoped(app, &selector("a"));
    app.expect(&AVAILABLE);
    let expressions =
        json!([{"key": "kubernetes.azure.com/managedby", "operator": "NotIn", "values": ["aks"]}]);
    add(
        app,
        &object,
        "admissionsenforcer",
        "/webhooks/0/namespaceSelector/matchExpressions",
        &expressions,
    );
    rests(app);
    assert_eq!(read(), "a kubernetes.azure.com/managedby");
    place_cluster_scoped(app, &selector("b"));
    eventually("the hub's change arrives", || {
        read() == "b kubernetes.azure.com/managedby"
    });
    let other = json!({"key": "other", "operator": "Exists"});
    add(
        app,
        &object,
        "kubectl-edit",
        "/webhooks/0/namespaceSelector/matchExpressions/-",
        &other,
    );
    eventually("another addition is reverted", || {
        read() == "b kubernetes.azure.com/managedby"
    });
}

pub(super) fn annotation_added_on_every_write_is_not_a_difference(fleet: &Fleet) {
    let app = App::new(fleet, "stamped");
    let version = mutating_policies()
        .api_version
        .expect("Kubernetes 1.34 or later");
    let stamp = "Object{metadata: Object.metadata{annotations: {'example.com/at': oldObject.metadata.resourceVersion}}}";
    let policy = json!({"apiVersion": version, "kind": "MutatingAdmissionPolicy", "metadata": {"name": "stamps"},
        "spec": {"reinvocationPolicy": "Never",
            "matchConstraints": {"resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"],
                "resources": ["configmaps"], "resourceNames": ["stamped"]}]},
            "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": stamp}}]}});
    let binding = json!({"apiVersion": version, "kind": "MutatingAdmissionPolicyBinding",
        "metadata": {"name": "stamps"}, "spec": {"policyName": "stamps"}});
    for object in [policy, binding] {
        fleet.apply(MEMBER, &object.to_string());
    }
    app.config("hub", "stamped", &json!({"k": "1"}));
    app.place("whenToApply: IfNotDrifted");
    app.expect(&AVAILABLE);
    eventually("writes are stamped", || {
        app.edit("stamped", &json!({"k": "1"}));
        app.get("cm stamped", "{.metadata.annotations}")
            .contains("example.com/at")
    });
    prints(fleet, "windlass diff stamped", 0, &[]);
    app.edit("stamped", &json!({"k": "2"}));
    app.expect(&[
        "Applied False",
        "FoundDrifts stamped",
        "drift stamped /data/k 1 2",
    ]);
}

pub(super) fn ignore_rules_support_wildcards_and_warn_if_unmatched(fleet: &Fleet) {
    let app = App::new(fleet, "ignoring");
    app.deployment("hub", "a", "app:1");
    let rules = "ignoreDifferences: [{group: '*', kind: '*', jsonPointers: ['/spec/template/spec/containers/*/image']},
        {kind: Deployment, jsonPointers: [/spec/replicas]}]";
    app.place_on(MEMBER, rules);
    app.expect(&AVAILABLE);
    add(
        app,
        "deploy d",
        "tuner",
        "/spec/template/spec/containers/0/image",
        &json!("local:9"),
    );
    app.kubectl("scale deploy d --replicas=2");
    app.wait_for(
        "deploy d",
        "{.spec.replicas} {.spec.template.spec.containers[0].image}",
        "1 local:9",
    );
    let warning =
        r#"ignoreDifferences[1] matches no object: for Deployment d, set group to "apps""#;
    for command in ["windlass status ignoring", "windlass plan ignoring"] {
        assert!(!prints(fleet, command, 0, &[warning]).contains("ignoreDifferences[0]"));
    }
}

//! Which webhooks fail open.

use windlass_api::registry::keys;

use super::*;

fn manifest(api_version: &str, kind: &str, name: &str, spec: &Value) -> Arc<Manifest> {
    let metadata = json!({"name": name, "namespace": "shop", "labels": {"app": "policy"}});
    let object =
        json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec});
    Arc::new(Manifest::of_snapshot(object))
}

fn service(name: &str, selector: &Value) -> Arc<Manifest> {
    manifest("v1", "Service", name, &json!({"selector": selector}))
}

fn template(app: &str) -> Value {
    json!({"template": {"metadata": {"labels": {"app": app, "more": "x"}}}})
}

/// A Deployment, and the Services `one` and `two` that select its Pods.
fn version() -> Vec<Arc<Manifest>> {
    let selector = json!({"app": "policy"});
    let workload = manifest("apps/v1", "Deployment", "d", &template("policy"));
    vec![
        service("one", &selector),
        service("two", &selector),
        workload,
    ]
}

/// A configuration whose webhooks have these names, Services and policies.
fn configuration(webhooks: &[(&str, &str, Option<&str>)], annotations: &Value) -> Manifest {
    let webhooks = webhooks.iter().map(|(name, service, policy)| {
        let client = json!({"service": {"namespace": "shop", "name": service}});
        json!({"name": name, "clientConfig": client, POLICY: policy})
    });
    Manifest::of_snapshot(json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
        "metadata": {"name": "c", "annotations": annotations}, "webhooks": webhooks.collect::<Vec<_>>(),
    }))
}

fn live(manifest: &Manifest) -> DynamicObject {
    serde_json::from_value(manifest.object.clone()).unwrap()
}

fn open(wanted: &Manifest, version: &[Arc<Manifest>], on_cluster: Option<&Manifest>) -> String {
    let mut opening = FailOpenState::of(wanted, version);
    opening.update_from_live(wanted, on_cluster.map(live).as_ref());
    let sent = opening.manifest().map(live);
    let names = sent.iter().flat_map(live_fail_open_names);
    names.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_webhook_fails_open_only_if_its_version_runs_its_pods() {
    let wanted = configuration(&[("a", "one", None)], &Value::Null);
    let labels = json!({"app": "policy"});
    #[rustfmt::skip]
    let rows = [
        ("apps/v1", "Deployment", "w", template("policy"), "a"),
        ("apps/v1", "DaemonSet", "w", template("policy"), "a"),
        ("apps/v1", "Deployment", "policy", template("other"), ""),
        ("v1", "Pod", "w", json!({}), "a"),
        ("v1", "ConfigMap", "policy", json!({}), ""),
        ("batch/v1", "Job", "w", template("policy"), ""),
        ("argoproj.io/v1alpha1", "Rollout", "w", template("policy"), "a"),
        ("example.com/v1", "Server", "w", json!({"pools": [{"podLabels": labels}]}), "a"),
        ("example.com/v1", "Server", "policy", json!({}), "a"),
        ("example.com/v1", "Monitor", "w", json!({"selector": {"matchLabels": labels}}), ""),
    ];
    for (api_version, kind, name, spec, expected) in rows {
        let workload = manifest(api_version, kind, name, &spec);
        let version = [service("one", &labels), workload];
        assert_eq!(open(&wanted, &version, None), expected, "{kind} {spec}");
    }
    for other in [service("one", &json!({})), service("two", &labels)] {
        assert_eq!(open(&wanted, &[other, version().remove(2)], None), "");
    }
}

#[test]
fn only_webhooks_that_fail_closed_change_and_an_annotation_turns_that_off() {
    let webhooks = [
        ("a", "one", Some("Fail")),
        ("b", "one", Some("Ignore")),
        ("c", "elsewhere", None),
        ("d", "two", None),
    ];
    let wanted = configuration(&webhooks, &Value::Null);
    assert_eq!(open(&wanted, &version(), None), "a d");
    let wanted = configuration(&webhooks, &json!({keys::FAIL_OPEN: "false"}));
    assert_eq!(open(&wanted, &version(), None), "");
}

#[test]
fn a_webhook_that_has_failed_closed_never_fails_open_again() {
    let (fail, ignore) = (Some("Fail"), Some("Ignore"));
    let wanted = configuration(&[("a", "one", fail), ("b", "two", fail)], &Value::Null);
    // Columns: the webhooks on the cluster, those that its annotation lists, those that fail open next.
    #[rustfmt::skip]
    let rows = [
        (vec![("a", "one", ignore), ("b", "two", ignore)], Some("a,b"), "a b"),
        (vec![("a", "one", ignore), ("b", "two", ignore)], None, ""),
        (vec![("a", "one", fail), ("b", "two", ignore)], Some("a,b"), "b"),
        (vec![("a", "one", fail)], Some("a"), ""),
        (vec![("a", "mistyped", ignore)], Some("a"), "a b"),
        (vec![("a", "one", ignore), ("renamed", "two", fail)], Some("a"), "a"),
    ];
    for (webhooks, listed, expected) in rows {
        let annotations = listed.map_or(json!({}), |names| json!({keys::FAILING_OPEN: names}));
        let on_cluster = configuration(&webhooks, &annotations);
        let found = open(&wanted, &version(), Some(&on_cluster));
        assert_eq!(found, expected, "{webhooks:?} {listed:?}");
    }
}

#[test]
fn a_restore_copies_the_real_policy() {
    let webhooks = [("a", "one", Some("Fail")), ("b", "one", Some("Ignore"))];
    let wanted = configuration(&webhooks, &json!({"k": "v"}));
    let mut opening = FailOpenState::of(&wanted, &version());
    opening.update_from_live(&wanted, None);
    let mut sent = opening.manifest().unwrap().clone();
    assert_ne!(sent.digest, wanted.digest);
    restore_failure_policies(&mut sent.object);
    assert_eq!(sent.object, wanted.object);
}

#[test]
fn an_endpoint_counts_only_if_it_can_answer() {
    let port = json!([{"port": 443}]);
    for (ports, conditions, expected) in [
        (&port, json!({"ready": true}), true),
        (&port, json!({}), true),
        (&port, json!({"ready": false, "serving": true}), false),
        (&port, json!({"ready": true, "serving": false}), false),
        (&Value::Null, json!({"ready": true}), false),
    ] {
        let slice =
            json!({"metadata": {}, "ports": ports, "endpoints": [{"conditions": conditions}]});
        let found = has_ready_endpoint(&serde_json::from_value(slice).unwrap());
        assert_eq!(found, expected, "{ports} {conditions}");
    }
}

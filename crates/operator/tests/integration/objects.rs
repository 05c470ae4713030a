//! Tests the objects of a Runtime: each documented setting, and the settings that no spec can change.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::collections::BTreeSet;

use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::runtime::Runtime;
use windlass_operator::objects::{Deadline, Kind, objects};

fn runtime(spec: &Value) -> Runtime {
    let mut whole = json!({
        "image": {"repository": "example.com/chat", "tag": "v1"},
        "provider": {"type": "openai", "model": "m"},
    });
    for (key, value) in spec.as_object().unwrap() {
        whole[key] = value.clone();
    }
    serde_json::from_value(json!({
        "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
        "metadata": {"name": "chat", "namespace": "ai", "uid": "u-1"}, "spec": whole,
    }))
    .unwrap()
}

fn made(spec: &Value, kind: Kind) -> Value {
    let all = objects(&runtime(spec), Deadline::default());
    all.into_iter()
        .find(|one| one.kind == kind)
        .unwrap()
        .manifest
}

/// Checks the value at each JSON pointer of an object.
fn check(object: &Value, rows: &[(&str, Value)]) {
    for (path, expected) in rows {
        assert_eq!(object.pointer(path), Some(expected), "{path}");
    }
}

const POD: &str = "/spec/template/spec";
const CONTAINER: &str = "/spec/template/spec/containers/0";

#[test]
fn objects_are_owned_labelled_and_in_apply_order() {
    let all = objects(&runtime(&json!({})), Deadline::default());
    let kinds: Vec<&str> = all.iter().map(|one| one.kind.as_str()).collect();
    assert_eq!(
        kinds,
        [
            "ConfigMap",
            "ServiceAccount",
            "Service",
            "Deployment",
            "PodDisruptionBudget"
        ]
    );
    let api_versions = ["v1", "v1", "v1", "apps/v1", "policy/v1"];
    for (one, api_version) in all.iter().zip(api_versions) {
        check(
            &one.manifest,
            &[
                ("/apiVersion", json!(api_version)),
                ("/kind", json!(one.kind.as_str())),
                ("/metadata/name", json!("chat")),
                ("/metadata/namespace", json!("ai")),
                (
                    "/metadata/labels",
                    json!({"app.kubernetes.io/name": "windlass-runtime", "app.kubernetes.io/instance": "chat",
                        "app.kubernetes.io/component": "runtime", "app.kubernetes.io/managed-by": "windlass-operator"}),
                ),
                (
                    "/metadata/ownerReferences",
                    json!([{"apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime", "name": "chat",
                        "uid": "u-1", "controller": true, "blockOwnerDeletion": true}]),
                ),
            ],
        );
        assert_eq!(one.manifest["metadata"].get("finalizers"), None);
    }
}

#[test]
fn runtime_without_name_namespace_or_uid_has_no_objects() {
    for field in ["name", "namespace", "uid"] {
        let mut whole = serde_json::to_value(runtime(&json!({}))).unwrap();
        whole["metadata"].as_object_mut().unwrap().remove(field);
        let one = serde_json::from_value(whole).unwrap();
        assert_eq!(objects(&one, Deadline::default()), [], "{field}");
    }
}

#[test]
fn deployment_has_security_rollout_and_spread_defaults() {
    let deployment = made(&json!({}), Kind::Deployment);
    let selector = json!({"matchLabels": {"app.kubernetes.io/name": "windlass-runtime", "app.kubernetes.io/instance": "chat"}});
    let at = |prefix: &str, path: &str| deployment.pointer(&format!("{prefix}{path}")).cloned();
    check(
        &deployment,
        &[
            ("/spec/replicas", json!(1)),
            ("/spec/revisionHistoryLimit", json!(3)),
            ("/spec/progressDeadlineSeconds", json!(600)),
            (
                "/spec/strategy",
                json!({"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}}),
            ),
            ("/spec/selector", selector.clone()),
        ],
    );
    let spread = |key: &str| json!({"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector});
    for (path, expected) in [
        ("/serviceAccountName", json!("chat")),
        ("/automountServiceAccountToken", json!(false)),
        ("/enableServiceLinks", json!(false)),
        ("/terminationGracePeriodSeconds", json!(36)),
        (
            "/securityContext",
            json!({"runAsNonRoot": true, "runAsUser": 10001, "runAsGroup": 10001, "fsGroup": 10001,
                "seccompProfile": {"type": "RuntimeDefault"}}),
        ),
        (
            "/topologySpreadConstraints",
            json!([
                spread("kubernetes.io/hostname"),
                spread("topology.kubernetes.io/zone")
            ]),
        ),
        ("/volumes", json!([{"name": "tmp", "emptyDir": {}}])),
    ] {
        assert_eq!(at(POD, path), Some(expected), "{path}");
    }
    let probe = |path: &str, period: i32, timeout: i32, failures: i32| {
        json!({"httpGet": {"path": path, "port": "http", "scheme": "HTTP"}, "periodSeconds": period,
            "timeoutSeconds": timeout, "failureThreshold": failures})
    };
    for (path, expected) in [
        ("/image", json!("example.com/chat:v1")),
        ("/imagePullPolicy", json!("IfNotPresent")),
        (
            "/ports",
            json!([{"name": "http", "containerPort": 9000, "protocol": "TCP"}]),
        ),
        (
            "/securityContext",
            json!({"runAsNonRoot": true, "runAsUser": 10001, "runAsGroup": 10001,
                "seccompProfile": {"type": "RuntimeDefault"}, "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}}),
        ),
        (
            "/volumeMounts",
            json!([{"name": "tmp", "mountPath": "/tmp"}]),
        ),
        ("/startupProbe", probe("/health/live", 2, 1, 30)),
        ("/livenessProbe", probe("/health/live", 10, 2, 3)),
        ("/readinessProbe", probe("/health/ready", 5, 2, 3)),
    ] {
        assert_eq!(at(CONTAINER, path), Some(expected), "{path}");
    }
    assert_eq!(at(POD, "/containers").unwrap().as_array().unwrap().len(), 1);
}

#[test]
fn service_pdb_service_account_and_config_map_follow_the_spec() {
    let selector =
        json!({"app.kubernetes.io/name": "windlass-runtime", "app.kubernetes.io/instance": "chat"});
    let port = |number: i32| json!([{"name": "http", "port": number, "protocol": "TCP", "targetPort": "http"}]);
    let service = |spec: &Value| made(spec, Kind::Service)["spec"].clone();
    assert_eq!(
        service(&json!({})),
        json!({"type": "ClusterIP", "selector": selector, "ports": port(9000)})
    );
    assert_eq!(
        service(&json!({"service": {"type": "NodePort", "port": 80}})),
        json!({"type": "NodePort", "selector": selector, "ports": port(80)})
    );
    let budget = made(&json!({}), Kind::PodDisruptionBudget);
    assert_eq!(
        budget["spec"],
        json!({"maxUnavailable": 1, "selector": {"matchLabels": selector}})
    );
    let account = made(&json!({}), Kind::ServiceAccount);
    assert_eq!(account["automountServiceAccountToken"], false);
    let config = made(&json!({}), Kind::ConfigMap);
    assert_eq!(
        config["data"],
        json!({"RUNTIME_PORT": "9000", "RUNTIME_PROVIDER_TYPE": "openai", "RUNTIME_PROVIDER_MODEL": "m",
            "RUNTIME_SHUTDOWN_DRAIN_TIMEOUT_SECONDS": "30", "TRUSSIUM_ENVIRONMENT": "production",
            "TRUSSIUM_PROVIDER__NAME": "openai", "TRUSSIUM_RUNTIME__GRACEFUL_SHUTDOWN_SECONDS": "30",
            "TRUSSIUM_RUNTIME__HOST": "0.0.0.0", "TRUSSIUM_RUNTIME__PORT": "9000"})
    );
    let given = json!({"provider": {"type": "ollama", "model": "n", "baseURL": "http://o:1"},
        "timeouts": {"providerRequestSeconds": 60, "streamIdleSeconds": 7, "shutdownDrainSeconds": 100}});
    assert_eq!(
        made(&given, Kind::ConfigMap)["data"],
        json!({"RUNTIME_PORT": "9000", "RUNTIME_PROVIDER_TYPE": "ollama", "RUNTIME_PROVIDER_MODEL": "n",
            "RUNTIME_PROVIDER_BASE_URL": "http://o:1", "RUNTIME_PROVIDER_REQUEST_TIMEOUT_SECONDS": "60",
            "RUNTIME_STREAM_IDLE_TIMEOUT_SECONDS": "7", "RUNTIME_SHUTDOWN_DRAIN_TIMEOUT_SECONDS": "100",
            "TRUSSIUM_ENVIRONMENT": "production", "TRUSSIUM_PROVIDER__BASE_URL": "http://o:1",
            "TRUSSIUM_PROVIDER__NAME": "ollama", "TRUSSIUM_RUNTIME__GRACEFUL_SHUTDOWN_SECONDS": "100",
            "TRUSSIUM_RUNTIME__HOST": "0.0.0.0", "TRUSSIUM_RUNTIME__PORT": "9000",
            "TRUSSIUM_TIMEOUTS__PROVIDER_REQUEST_SECONDS": "60", "TRUSSIUM_TIMEOUTS__STREAM_IDLE_SECONDS": "7"})
    );
    let pods = made(&given, Kind::Deployment);
    assert_eq!(
        pods.pointer(POD).unwrap()["terminationGracePeriodSeconds"],
        106
    );
}

#[test]
fn pod_settings_in_the_spec_reach_the_deployment() {
    let spec = json!({
        "image": {"repository": "r/i", "digest": "sha256:d", "pullPolicy": "Always"},
        "replicas": 0,
        "imagePullSecrets": [{"name": "pull"}],
        "provider": {"type": "openai", "model": "m", "credentialsSecretRef": {"name": "keys", "key": "k"},
            "secretRefs": [{"name": "more", "key": "x", "env": "EXTRA"}]},
        "resources": {"limits": {"memory": "1Gi"}, "requests": {"cpu": 2}},
        "scheduling": {"nodeSelector": {"gpu": "yes"},
            "tolerations": [{"key": "gpu", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 9}],
            "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
                [{"topologyKey": "zone", "labelSelector": {}}]}}},
    });
    let deployment = made(&spec, Kind::Deployment);
    assert_eq!(deployment["spec"]["replicas"], 0);
    let pod = deployment.pointer(POD).unwrap();
    assert_eq!(pod["imagePullSecrets"], json!([{"name": "pull"}]));
    assert_eq!(pod["nodeSelector"], json!({"gpu": "yes"}));
    assert_eq!(pod["tolerations"], spec["scheduling"]["tolerations"]);
    assert_eq!(pod["affinity"], spec["scheduling"]["affinity"]);
    let container = deployment.pointer(CONTAINER).unwrap();
    assert_eq!(container["image"], "r/i@sha256:d");
    assert_eq!(container["imagePullPolicy"], "Always");
    assert_eq!(
        container["resources"],
        json!({"limits": {"memory": "1Gi"}, "requests": {"cpu": "2"}})
    );
    let secret = |env: &str, name: &str, key: &str| json!({"name": env, "valueFrom": {"secretKeyRef": {"name": name, "key": key}}});
    assert_eq!(
        container["env"].as_array().unwrap()[..3],
        [
            secret("RUNTIME_PROVIDER_CREDENTIALS", "keys", "k"),
            secret("TRUSSIUM_PROVIDER__API_KEY", "keys", "k"),
            secret("EXTRA", "more", "x")
        ]
    );
    assert_eq!(runtime(&spec).spec.secrets(), ["keys", "more", "pull"]);
    // Empty values are omitted, because the API server drops them.
    let empty =
        json!({"imagePullSecrets": [], "scheduling": {"nodeSelector": {}, "tolerations": []}});
    assert_eq!(
        made(&empty, Kind::Deployment)["spec"],
        made(&json!({}), Kind::Deployment)["spec"]
    );
}

/// Users may already set these variables themselves, and a name must appear only once.
#[test]
fn secret_refs_override_the_built_in_trussium_variables() {
    let names = ["TRUSSIUM_PROVIDER__API_KEY", "TRUSSIUM_PROVIDER__NAME"];
    let refs = names.map(|name| json!({"name": "more", "key": "x", "env": name}));
    let spec = json!({"provider": {"type": "openai", "model": "m",
        "credentialsSecretRef": {"name": "keys", "key": "k"}, "secretRefs": refs}});
    let deployment = made(&spec, Kind::Deployment);
    let env = deployment.pointer(CONTAINER).unwrap()["env"]
        .as_array()
        .unwrap();
    for name in names {
        let found: Vec<&Value> = env
            .iter()
            .filter(|variable| variable["name"] == name)
            .collect();
        assert_eq!(found.len(), 1, "{name}");
        assert_eq!(found[0]["valueFrom"]["secretKeyRef"]["name"], "more");
    }
}

/// Keys that others add to the ConfigMap must not become variables of the Pods.
#[test]
fn pods_read_the_config_map_key_by_key() {
    for spec in [
        json!({}),
        json!({"provider": {"type": "ollama", "model": "n", "baseURL": "http://o:1"}}),
    ] {
        let deployment = made(&spec, Kind::Deployment);
        let container = deployment.pointer(CONTAINER).unwrap();
        assert!(container.get("envFrom").is_none());
        let data = made(&spec, Kind::ConfigMap)["data"].clone();
        let keys = data.as_object().unwrap().keys();
        let expected: Vec<Value> = keys
            .map(|key| json!({"name": key, "valueFrom": {"configMapKeyRef": {"name": "chat", "key": key}}}))
            .collect();
        assert_eq!(container["env"], json!(expected));
    }
}

#[test]
fn spec_cannot_override_reserved_labels_and_annotations() {
    let spec = json!({"podMetadata": {
        "labels": {"team": "a", "app.kubernetes.io/name": "other", "app.kubernetes.io/managed-by": "me"},
        "annotations": {"note": "b", keys::RUNTIME_CONFIG_CHECKSUM: "c"}}});
    let ours = made(&json!({}), Kind::Deployment);
    let deployment = made(&spec, Kind::Deployment);
    let metadata = &deployment["spec"]["template"]["metadata"];
    let plain = &ours["spec"]["template"]["metadata"];
    let mut labels = plain["labels"].clone();
    labels["team"] = json!("a");
    assert_eq!(metadata["labels"], labels);
    assert_eq!(
        metadata["annotations"],
        json!({"note": "b", keys::RUNTIME_CONFIG_CHECKSUM: plain["annotations"][keys::RUNTIME_CONFIG_CHECKSUM]})
    );
    assert_eq!(
        deployment["spec"]["selector"], ours["spec"]["selector"],
        "a selector can't be changed later"
    );
}

#[test]
fn changed_environment_variables_restart_the_pods() {
    let checksum = |spec: &Value| {
        made(spec, Kind::Deployment)["spec"]["template"]["metadata"]["annotations"]
            [keys::RUNTIME_CONFIG_CHECKSUM]
            .clone()
    };
    let plain = checksum(&json!({}));
    assert!(plain.as_str().is_some_and(|text| text.len() == 64));
    for spec in [
        json!({"provider": {"type": "ollama", "model": "m"}}),
        json!({"provider": {"type": "openai", "model": "n"}}),
        json!({"timeouts": {"streamIdleSeconds": 9}}),
    ] {
        assert_ne!(checksum(&spec), plain, "{spec}");
    }
    for spec in [json!({"replicas": 5}), json!({"service": {"port": 80}})] {
        assert_eq!(checksum(&spec), plain, "{spec}");
    }
}

/// Spec changes that each produce different objects.
const CHANGES: [&str; 10] = [
    r#"{"replicas": 2}"#,
    r#"{"image": {"repository": "example.com/chat", "tag": "v2"}}"#,
    r#"{"imagePullSecrets": [{"name": "pull"}]}"#,
    r#"{"timeouts": {"shutdownDrainSeconds": 31}}"#,
    r#"{"service": {"type": "LoadBalancer"}}"#,
    r#"{"service": {"port": 9001}}"#,
    r#"{"resources": {"limits": {"cpu": "1"}}}"#,
    r#"{"podMetadata": {"labels": {"a": "b"}}}"#,
    r#"{"scheduling": {"nodeSelector": {"a": "b"}}}"#,
    r#"{"provider": {"type": "openai", "model": "m", "credentialsSecretRef": {"name": "s", "key": "k"}}}"#,
];

#[test]
fn every_spec_change_changes_an_applied_digest() {
    let digests = |spec: &Value| -> Vec<Value> {
        let all = objects(&runtime(spec), Deadline::default());
        all.iter()
            .map(|one| one.manifest["metadata"]["annotations"][keys::RUNTIME_APPLIED].clone())
            .collect()
    };
    let mut seen: BTreeSet<String> = BTreeSet::new();
    seen.insert(format!("{:?}", digests(&json!({}))));
    for change in CHANGES {
        let spec = serde_json::from_str(change).unwrap();
        assert!(seen.insert(format!("{:?}", digests(&spec))), "{change}");
    }
}

proptest! {
    #[test]
    fn generated_objects_are_deterministic(chosen in proptest::sample::subsequence(CHANGES.to_vec(), 0..10)) {
        let mut spec = json!({});
        for change in &chosen {
            let change: Value = serde_json::from_str(change).unwrap();
            for (key, value) in change.as_object().unwrap() {
                spec[key] = value.clone();
            }
        }
        let once = objects(&runtime(&spec), Deadline::default());
        let mut later = runtime(&spec);
        later.metadata.resource_version = Some("7".to_owned());
        later.metadata.generation = Some(9);
        later.status = Some(Default::default());
        prop_assert_eq!(objects(&later, Deadline::default()), once);
    }
}

/// The API server rounds the quantities of Pods, so finer ones would look like drift in every reconcile.
#[test]
fn resource_quantities_are_rounded_up_to_thousandths() {
    for (given, expected) in [
        (json!("100u"), "1m"),
        (json!("1.3333Gi"), "1431619973940m"),
        (json!("1.33333333333Gi"), "1431655765330m"),
        (json!(".0001"), "1m"),
        (json!(0.0015), "2m"),
        (json!("1.5e-4"), "1m"),
        (json!("500m"), "500m"),
        (json!("1.5Gi"), "1.5Gi"),
        (json!("0.5"), "0.5"),
        (json!(2), "2"),
        (json!("0"), "0"),
    ] {
        let spec =
            json!({"resources": {"requests": {"memory": given}, "limits": {"memory": given}}});
        let both = json!({"requests": {"memory": expected}, "limits": {"memory": expected}});
        check(
            &made(&spec, Kind::Deployment),
            &[(&format!("{CONTAINER}/resources"), both)],
        );
    }
}

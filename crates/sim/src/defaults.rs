//! Defaults and generated values for built-in kinds.

use serde_json::{Value, json};

use crate::kinds::{Lookup, text};

/// Inserts each default whose field is missing.
fn fill(value: &mut Value, defaults: Value) {
    let (Some(map), Value::Object(defaults)) = (value.as_object_mut(), defaults) else {
        return;
    };
    for (key, default) in defaults {
        map.entry(key).or_insert(default);
    }
}

fn fill_or_create(value: &mut Value, defaults: Value) {
    if value.is_null() {
        *value = json!({});
    }
    fill(value, defaults);
}

fn each(value: &mut Value, key: &str, f: impl Fn(&mut Value)) {
    let items = value.get_mut(key).and_then(Value::as_array_mut);
    items.into_iter().flatten().for_each(f);
}

/// Applies the defaults of a built-in kind.
pub(crate) fn apply(kind: &str, object: &mut Value) {
    match kind {
        "Namespace" => {
            let name = object["metadata"]["name"].clone();
            if !name.is_null() {
                object["metadata"]["labels"]["kubernetes.io/metadata.name"] = name;
            }
        }
        "Secret" => secret(object),
        "Service" => service(&mut object["spec"]),
        "Pod" => {
            fill(&mut object["spec"], json!({ "enableServiceLinks": true }));
            pod(&mut object["spec"]);
            each(&mut object["spec"], "containers", request);
        }
        "Deployment"
        | "ReplicaSet"
        | "StatefulSet"
        | "DaemonSet"
        | "ReplicationController"
        | "Job" => {
            workload(kind, &mut object["spec"]);
        }
        "CronJob" => {
            let defaults = json!({ "concurrencyPolicy": "Allow", "suspend": false, "successfulJobsHistoryLimit": 3,
                "failedJobsHistoryLimit": 1 });
            fill(&mut object["spec"], defaults);
            pod(&mut object["spec"]["jobTemplate"]["spec"]["template"]["spec"]);
        }
        "ClusterRoleBinding" | "RoleBinding" => role_binding(object),
        "NetworkPolicy" => {
            let egress = object["spec"].get("egress").is_some();
            let types = if egress {
                json!(["Ingress", "Egress"])
            } else {
                json!(["Ingress"])
            };
            fill(&mut object["spec"], json!({ "policyTypes": types }));
        }
        "PersistentVolumeClaim" => {
            fill(&mut object["spec"], json!({ "volumeMode": "Filesystem" }));
            fill(&mut object["status"], json!({ "phase": "Pending" }));
        }
        "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration" => {
            each(object, "webhooks", |hook| {
                fill(
                    hook,
                    json!({ "failurePolicy": "Fail", "matchPolicy": "Equivalent", "namespaceSelector": {},
                    "objectSelector": {}, "timeoutSeconds": 10 }),
                );
                each(hook, "rules", |rule| fill(rule, json!({ "scope": "*" })));
            });
        }
        "ValidatingAdmissionPolicy" => {
            fill(&mut object["spec"], json!({ "failurePolicy": "Fail" }));
            let constraints = &mut object["spec"]["matchConstraints"];
            fill(
                constraints,
                json!({ "matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {} }),
            );
            each(constraints, "resourceRules", |rule| {
                fill(rule, json!({ "scope": "*" }));
            });
        }
        "CustomResourceDefinition" => definition(&mut object["spec"]),
        "PriorityClass" => fill(
            object,
            json!({ "preemptionPolicy": "PreemptLowerPriority" }),
        ),
        _ => {}
    }
}

fn secret(object: &mut Value) {
    let given = object
        .as_object_mut()
        .and_then(|map| map.remove("stringData"));
    for (key, value) in given.unwrap_or_default().entries() {
        let bytes = value.as_str().unwrap_or_default().as_bytes().to_vec();
        object["data"][key] =
            serde_json::to_value(k8s_openapi::ByteString(bytes)).unwrap_or_default();
    }
    fill(object, json!({ "type": "Opaque" }));
}

fn definition(spec: &mut Value) {
    let kind = text(spec, "/names/kind").to_owned();
    fill(
        &mut spec["names"],
        json!({ "singular": kind.to_lowercase(), "listKind": format!("{kind}List") }),
    );
    fill(spec, json!({ "conversion": { "strategy": "None" } }));
}

fn role_binding(object: &mut Value) {
    const GROUP: &str = "rbac.authorization.k8s.io";
    let complete = |of: &mut Value| {
        if text(of, "/apiGroup").is_empty() && of["kind"] != "ServiceAccount" {
            of["apiGroup"] = json!(GROUP);
        }
    };
    complete(&mut object["roleRef"]);
    each(object, "subjects", complete);
}

fn service(spec: &mut Value) {
    fill(
        spec,
        json!({ "type": "ClusterIP", "sessionAffinity": "None" }),
    );
    let type_ = text(spec, "/type").to_owned();
    if type_ != "ExternalName" {
        fill(spec, json!({ "internalTrafficPolicy": "Cluster" }));
    }
    if matches!(&*type_, "NodePort" | "LoadBalancer") {
        fill(spec, json!({ "externalTrafficPolicy": "Cluster" }));
    }
    if type_ == "LoadBalancer" {
        fill(spec, json!({ "allocateLoadBalancerNodePorts": true }));
    }
    each(spec, "ports", |port| {
        let target = port["port"].clone();
        fill(port, json!({ "protocol": "TCP", "targetPort": target }));
    });
}

fn workload(kind: &str, spec: &mut Value) {
    let rolling = |update: Value| json!({ "type": "RollingUpdate", "rollingUpdate": update });
    match kind {
        "Deployment" => {
            fill(
                spec,
                json!({ "replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600 }),
            );
            let strategy = &mut spec["strategy"];
            fill(strategy, json!({ "type": "RollingUpdate" }));
            if strategy["type"] == "RollingUpdate" {
                fill(strategy, json!({ "rollingUpdate": {} }));
                fill(
                    &mut strategy["rollingUpdate"],
                    json!({ "maxSurge": "25%", "maxUnavailable": "25%" }),
                );
            }
        }
        "StatefulSet" => {
            let retention = json!({ "whenDeleted": "Retain", "whenScaled": "Retain" });
            fill(
                spec,
                json!({ "replicas": 1, "revisionHistoryLimit": 10, "podManagementPolicy": "OrderedReady",
                "persistentVolumeClaimRetentionPolicy": retention }),
            );
            each(spec, "volumeClaimTemplates", |claim| {
                fill(
                    claim,
                    json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim" }),
                );
                apply("PersistentVolumeClaim", claim);
            });
            if spec["updateStrategy"]["type"].is_null() {
                spec["updateStrategy"] = rolling(json!({ "partition": 0 }));
            }
        }
        "DaemonSet" => {
            fill(spec, json!({ "revisionHistoryLimit": 10 }));
            if spec["updateStrategy"]["type"].is_null() {
                spec["updateStrategy"] = rolling(json!({ "maxSurge": 0, "maxUnavailable": 1 }));
            }
        }
        "Job" => fill(
            spec,
            json!({ "completions": 1, "parallelism": 1, "backoffLimit": 6, "suspend": false,
            "completionMode": "NonIndexed", "podReplacementPolicy": "TerminatingOrFailed" }),
        ),
        _ => fill(spec, json!({ "replicas": 1 })),
    }
    pod(&mut spec["template"]["spec"]);
}

fn pod(spec: &mut Value) {
    if !spec.is_object() {
        return;
    }
    fill(
        spec,
        json!({ "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30, "securityContext": {} }),
    );
    if let Some(account) = spec.get("serviceAccountName").cloned() {
        fill(spec, json!({ "serviceAccount": account }));
    }
    each(spec, "containers", container);
    each(spec, "initContainers", container);
    each(spec, "volumes", |volume| {
        for source in ["configMap", "secret", "projected", "downwardAPI"] {
            if let Some(source) = volume.get_mut(source) {
                fill(source, json!({ "defaultMode": 420 }));
            }
        }
    });
}

fn container(container: &mut Value) {
    let image = text(container, "/image");
    let name = image.rsplit('/').next().unwrap_or_default();
    let latest = !name.contains('@') && name.split_once(':').is_none_or(|(_, tag)| tag == "latest");
    let policy = if latest { "Always" } else { "IfNotPresent" };
    fill(
        container,
        json!({ "imagePullPolicy": policy, "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "File" }),
    );
    each(container, "ports", |port| {
        fill(port, json!({ "protocol": "TCP" }));
    });
    each(container, "env", |variable| {
        if let Some(field) = variable.pointer_mut("/valueFrom/fieldRef") {
            fill(field, json!({ "apiVersion": "v1" }));
        }
    });
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        let Some(probe) = container.get_mut(name) else {
            continue;
        };
        fill(
            probe,
            json!({ "timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3 }),
        );
        if let Some(get) = probe.get_mut("httpGet") {
            fill(get, json!({ "path": "/", "scheme": "HTTP" }));
        }
    }
}

/// Defaults a container's resource requests to its limits. This applies to Pods, but not to Pod templates.
fn request(container: &mut Value) {
    let limits = container.field("/resources/limits").cloned();
    if let Some(limits) = limits {
        fill_or_create(&mut container["resources"]["requests"], limits);
    }
}

/// Sets the values that the server generates on creation, such as a Service's cluster IP. They have no field manager.
/// `number` makes addresses and ports differ between objects.
pub(crate) fn allocate(kind: &str, object: &mut Value, number: u64) {
    match kind {
        "Namespace" => {
            object["spec"] = json!({ "finalizers": ["kubernetes"] });
            object["status"] = json!({ "phase": "Active" });
        }
        "PersistentVolumeClaim" => object["status"] = json!({ "phase": "Pending" }),
        "Service" => allocate_address(&mut object["spec"], number),
        "CustomResourceDefinition" => {
            let versions = object["spec"]["versions"].items();
            let mut stored = versions.filter(|version| version["storage"] == true);
            let stored = stored.next().map(|version| version["name"].clone());
            object["status"]["conditions"] = Value::Null;
            object["status"]["storedVersions"] = json!([stored]);
        }
        "Pod" => fill(
            &mut object["status"],
            json!({ "phase": "Pending", "qosClass": "BestEffort" }),
        ),
        "DaemonSet" => {
            object["metadata"]["annotations"]["deprecated.daemonset.template.generation"] =
                json!("1");
        }
        "Job" if object["spec"]["selector"].is_null() => {
            let [uid, name] = ["uid", "name"].map(|field| object["metadata"][field].clone());
            let labels = json!({ "batch.kubernetes.io/controller-uid": uid, "batch.kubernetes.io/job-name": name,
                "controller-uid": uid, "job-name": name });
            fill_or_create(
                &mut object["spec"]["template"]["metadata"]["labels"],
                labels,
            );
            object["spec"]["selector"] =
                json!({ "matchLabels": { "batch.kubernetes.io/controller-uid": uid } });
        }
        _ => {}
    }
}

fn allocate_address(spec: &mut Value, number: u64) {
    let type_ = text(spec, "/type").to_owned();
    if type_ == "ExternalName" {
        return;
    }
    if text(spec, "/clusterIP").is_empty() {
        let [.., a, b] = number.to_be_bytes();
        spec["clusterIP"] = json!(format!("10.96.{a}.{}", b.max(1)));
    }
    let address = spec["clusterIP"].clone();
    fill(
        spec,
        json!({ "clusterIPs": [address], "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack" }),
    );
    if matches!(&*type_, "NodePort" | "LoadBalancer") {
        let ports = spec["ports"].as_array_mut().into_iter().flatten();
        for (port, next) in ports.zip(30_000 + number % 2000..) {
            fill(port, json!({ "nodePort": next }));
        }
    }
}

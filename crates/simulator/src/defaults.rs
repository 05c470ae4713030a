//! Defaults and generated values for built-in kinds.

use serde_json::{Value, json};

use crate::kinds::{JsonObjectExt, text};

/// Inserts each default whose field is missing.
fn fill_missing(value: &mut Value, defaults: Value) {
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
    fill_missing(value, defaults);
}

fn for_each_item(value: &mut Value, key: &str, f: impl Fn(&mut Value)) {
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
        "Secret" => set_secret_defaults(object),
        "Service" => set_service_defaults(&mut object["spec"]),
        "Pod" => {
            fill_missing(&mut object["spec"], json!({ "enableServiceLinks": true }));
            set_pod_defaults(&mut object["spec"]);
            for_each_item(
                &mut object["spec"],
                "containers",
                default_requests_to_limits,
            );
        }
        "Deployment"
        | "ReplicaSet"
        | "StatefulSet"
        | "DaemonSet"
        | "ReplicationController"
        | "Job" => {
            set_workload_defaults(kind, &mut object["spec"]);
        }
        "CronJob" => {
            let defaults = json!({ "concurrencyPolicy": "Allow", "suspend": false, "successfulJobsHistoryLimit": 3,
                "failedJobsHistoryLimit": 1 });
            fill_missing(&mut object["spec"], defaults);
            set_pod_defaults(&mut object["spec"]["jobTemplate"]["spec"]["template"]["spec"]);
        }
        "ClusterRoleBinding" | "RoleBinding" => set_role_binding_defaults(object),
        "NetworkPolicy" => {
            let egress = object["spec"].get("egress").is_some();
            let types = if egress {
                json!(["Ingress", "Egress"])
            } else {
                json!(["Ingress"])
            };
            fill_missing(&mut object["spec"], json!({ "policyTypes": types }));
        }
        "PersistentVolumeClaim" => {
            fill_missing(&mut object["spec"], json!({ "volumeMode": "Filesystem" }));
            fill_missing(&mut object["status"], json!({ "phase": "Pending" }));
        }
        "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration" => {
            for_each_item(object, "webhooks", |hook| {
                fill_missing(
                    hook,
                    json!({ "failurePolicy": "Fail", "matchPolicy": "Equivalent", "namespaceSelector": {},
                    "objectSelector": {}, "timeoutSeconds": 10 }),
                );
                for_each_item(hook, "rules", |rule| {
                    fill_missing(rule, json!({ "scope": "*" }));
                });
            });
        }
        "ValidatingAdmissionPolicy" => {
            fill_missing(&mut object["spec"], json!({ "failurePolicy": "Fail" }));
            let constraints = &mut object["spec"]["matchConstraints"];
            fill_missing(
                constraints,
                json!({ "matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {} }),
            );
            for_each_item(constraints, "resourceRules", |rule| {
                fill_missing(rule, json!({ "scope": "*" }));
            });
        }
        "CustomResourceDefinition" => set_crd_defaults(&mut object["spec"]),
        "PriorityClass" => fill_missing(
            object,
            json!({ "preemptionPolicy": "PreemptLowerPriority" }),
        ),
        _ => {}
    }
}

fn set_secret_defaults(object: &mut Value) {
    let given = object
        .as_object_mut()
        .and_then(|map| map.remove("stringData"));
    for (key, value) in given.unwrap_or_default().entries() {
        let bytes = value.as_str().unwrap_or_default().as_bytes().to_vec();
        object["data"][key] =
            serde_json::to_value(k8s_openapi::ByteString(bytes)).unwrap_or_default();
    }
    fill_missing(object, json!({ "type": "Opaque" }));
}

fn set_crd_defaults(spec: &mut Value) {
    let kind = text(spec, "/names/kind").to_owned();
    fill_missing(
        &mut spec["names"],
        json!({ "singular": kind.to_lowercase(), "listKind": format!("{kind}List") }),
    );
    fill_missing(spec, json!({ "conversion": { "strategy": "None" } }));
}

fn set_role_binding_defaults(object: &mut Value) {
    const GROUP: &str = "rbac.authorization.k8s.io";
    let complete = |of: &mut Value| {
        if text(of, "/apiGroup").is_empty() && of["kind"] != "ServiceAccount" {
            of["apiGroup"] = json!(GROUP);
        }
    };
    complete(&mut object["roleRef"]);
    for_each_item(object, "subjects", complete);
}

fn set_service_defaults(spec: &mut Value) {
    fill_missing(
        spec,
        json!({ "type": "ClusterIP", "sessionAffinity": "None" }),
    );
    let type_ = text(spec, "/type").to_owned();
    if type_ != "ExternalName" {
        fill_missing(spec, json!({ "internalTrafficPolicy": "Cluster" }));
    }
    if matches!(&*type_, "NodePort" | "LoadBalancer") {
        fill_missing(spec, json!({ "externalTrafficPolicy": "Cluster" }));
    }
    if type_ == "LoadBalancer" {
        fill_missing(spec, json!({ "allocateLoadBalancerNodePorts": true }));
    }
    for_each_item(spec, "ports", |port| {
        let target = port["port"].clone();
        fill_missing(port, json!({ "protocol": "TCP", "targetPort": target }));
    });
}

fn set_workload_defaults(kind: &str, spec: &mut Value) {
    let rolling = |update: Value| json!({ "type": "RollingUpdate", "rollingUpdate": update });
    match kind {
        "Deployment" => {
            fill_missing(
                spec,
                json!({ "replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600 }),
            );
            let strategy = &mut spec["strategy"];
            fill_missing(strategy, json!({ "type": "RollingUpdate" }));
            if strategy["type"] == "RollingUpdate" {
                fill_missing(strategy, json!({ "rollingUpdate": {} }));
                fill_missing(
                    &mut strategy["rollingUpdate"],
                    json!({ "maxSurge": "25%", "maxUnavailable": "25%" }),
                );
            }
        }
        "StatefulSet" => {
            let retention = json!({ "whenDeleted": "Retain", "whenScaled": "Retain" });
            fill_missing(
                spec,
                json!({ "replicas": 1, "revisionHistoryLimit": 10, "podManagementPolicy": "OrderedReady",
                "persistentVolumeClaimRetentionPolicy": retention }),
            );
            for_each_item(spec, "volumeClaimTemplates", |claim| {
                fill_missing(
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
            fill_missing(spec, json!({ "revisionHistoryLimit": 10 }));
            if spec["updateStrategy"]["type"].is_null() {
                spec["updateStrategy"] = rolling(json!({ "maxSurge": 0, "maxUnavailable": 1 }));
            }
        }
        "Job" => fill_missing(
            spec,
            json!({ "completions": 1, "parallelism": 1, "backoffLimit": 6, "suspend": false,
            "completionMode": "NonIndexed", "podReplacementPolicy": "TerminatingOrFailed" }),
        ),
        _ => fill_missing(spec, json!({ "replicas": 1 })),
    }
    set_pod_defaults(&mut spec["template"]["spec"]);
}

fn set_pod_defaults(spec: &mut Value) {
    if !spec.is_object() {
        return;
    }
    fill_missing(
        spec,
        json!({ "restartPolicy": "Always", "dnsPolicy": "ClusterFirst", "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30, "securityContext": {} }),
    );
    if let Some(account) = spec.get("serviceAccountName").cloned() {
        fill_missing(spec, json!({ "serviceAccount": account }));
    }
    for_each_item(spec, "containers", set_container_defaults);
    for_each_item(spec, "initContainers", set_container_defaults);
    for_each_item(spec, "volumes", |volume| {
        for source in ["configMap", "secret", "projected", "downwardAPI"] {
            if let Some(source) = volume.get_mut(source) {
                fill_missing(source, json!({ "defaultMode": 420 }));
            }
        }
    });
}

fn set_container_defaults(container: &mut Value) {
    let image = text(container, "/image");
    let name = image.rsplit('/').next().unwrap_or_default();
    let latest = !name.contains('@') && name.split_once(':').is_none_or(|(_, tag)| tag == "latest");
    let policy = if latest { "Always" } else { "IfNotPresent" };
    fill_missing(
        container,
        json!({ "imagePullPolicy": policy, "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "File" }),
    );
    for_each_item(container, "ports", |port| {
        fill_missing(port, json!({ "protocol": "TCP" }));
    });
    for_each_item(container, "env", |variable| {
        if let Some(field) = variable.pointer_mut("/valueFrom/fieldRef") {
            fill_missing(field, json!({ "apiVersion": "v1" }));
        }
    });
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        let Some(probe) = container.get_mut(name) else {
            continue;
        };
        fill_missing(
            probe,
            json!({ "timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3 }),
        );
        if let Some(get) = probe.get_mut("httpGet") {
            fill_missing(get, json!({ "path": "/", "scheme": "HTTP" }));
        }
    }
}

/// Defaults a container's resource requests to its limits. This applies to Pods, but not to Pod templates.
fn default_requests_to_limits(container: &mut Value) {
    let limits = container.field("/resources/limits").cloned();
    if let Some(limits) = limits {
        fill_or_create(&mut container["resources"]["requests"], limits);
    }
}

/// Sets the values that the server generates on creation, such as a Service's cluster IP. They have no field manager.
/// `number` makes addresses and ports differ between objects.
pub(crate) fn set_generated_fields(kind: &str, object: &mut Value, number: u64) {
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
        "Pod" => fill_missing(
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
    fill_missing(
        spec,
        json!({ "clusterIPs": [address], "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack" }),
    );
    if matches!(&*type_, "NodePort" | "LoadBalancer") {
        let ports = spec["ports"].as_array_mut().into_iter().flatten();
        for (port, next) in ports.zip(30_000 + number % 2000..) {
            fill_missing(port, json!({ "nodePort": next }));
        }
    }
}

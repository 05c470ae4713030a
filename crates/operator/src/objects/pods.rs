//! The Deployment and its Pods. The spec can't change their security and availability settings.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use windlass_api::quantity;
use windlass_api::registry::keys;
use windlass_api::runtime::{PullPolicy, Resources, RuntimeSpec, Toleration};

use super::{CONTAINER, Deadline, OwningRuntime};

/// User and group that the pods run as.
const USER: i64 = 10_001;
/// Seconds of grace period in addition to the drain time.
const GRACE: i32 = 6;

pub(crate) fn deployment_spec(
    parent: &OwningRuntime<'_>,
    spec: &RuntimeSpec,
    checksum: &str,
    deadline: Deadline,
) -> Value {
    json!({
        "replicas": spec.desired_replicas(),
        "revisionHistoryLimit": 3,
        "progressDeadlineSeconds": deadline.0,
        "strategy": {
            "type": "RollingUpdate",
            "rollingUpdate": { "maxUnavailable": 0, "maxSurge": 1 },
        },
        "selector": { "matchLabels": parent.selector() },
        "template": {
            "metadata": pod_metadata(parent, spec, checksum),
            "spec": pod_spec(parent, spec),
        },
    })
}

/// The user's labels and annotations. The operator's own take precedence.
fn pod_metadata(parent: &OwningRuntime<'_>, spec: &RuntimeSpec, checksum: &str) -> Value {
    let given = spec.pod_metadata.clone().unwrap_or_default();
    let mut labels = json_string_map(given.labels);
    labels.extend(parent.labels());
    let mut annotations = json_string_map(given.annotations);
    annotations.insert(keys::RUNTIME_CONFIG_CHECKSUM.to_owned(), checksum.into());
    json!({ "labels": labels, "annotations": annotations })
}

fn json_string_map(given: Option<BTreeMap<String, String>>) -> Map<String, Value> {
    let given = given.into_iter().flatten();
    given
        .map(|(key, value)| (key, Value::from(value)))
        .collect()
}

fn pod_spec(parent: &OwningRuntime<'_>, spec: &RuntimeSpec) -> Value {
    let mut pod = json!({
        "serviceAccountName": parent.name,
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": spec.drain_seconds() + GRACE,
        "securityContext": {
            "runAsNonRoot": true,
            "runAsUser": USER,
            "runAsGroup": USER,
            "fsGroup": USER,
            "seccompProfile": { "type": "RuntimeDefault" },
        },
        "topologySpreadConstraints": [
            topology_spread_constraint(parent, "kubernetes.io/hostname"),
            topology_spread_constraint(parent, "topology.kubernetes.io/zone"),
        ],
        "volumes": [{ "name": "tmp", "emptyDir": {} }],
        "containers": [container(parent, spec)],
    });
    let secrets = spec.image_pull_secrets.iter().flatten();
    let secrets: Vec<Value> = secrets
        .map(|secret| json!({ "name": secret.name }))
        .collect();
    if !secrets.is_empty() {
        pod["imagePullSecrets"] = secrets.into();
    }
    let Some(scheduling) = &spec.scheduling else {
        return pod;
    };
    // The API server drops empty values, which would look like drift.
    if let Some(selector) = &scheduling.node_selector
        && !selector.is_empty()
    {
        pod["nodeSelector"] = json!(selector);
    }
    if let Some(tolerations) = &scheduling.tolerations
        && !tolerations.is_empty()
    {
        pod["tolerations"] = tolerations.iter().map(toleration).collect();
    }
    if let Some(affinity) = &scheduling.affinity {
        pod["affinity"] = json!(affinity);
    }
    pod
}

fn toleration(given: &Toleration) -> Value {
    let mut toleration = json!(given);
    if let Some(fields) = toleration.as_object_mut() {
        fields.retain(|_, value| *value != "");
    }
    toleration
}

fn topology_spread_constraint(parent: &OwningRuntime<'_>, key: &str) -> Value {
    json!({
        "topologyKey": key,
        "maxSkew": 1,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": { "matchLabels": parent.selector() },
    })
}

fn container(parent: &OwningRuntime<'_>, spec: &RuntimeSpec) -> Value {
    let policy = spec.image.pull_policy.unwrap_or(PullPolicy::IfNotPresent);
    let mut container = json!({
        "name": CONTAINER,
        "image": spec.image.reference(),
        "imagePullPolicy": policy.as_str(),
        "ports": [{ "name": "http", "containerPort": RuntimeSpec::PORT, "protocol": "TCP" }],
        // Repeat the Pod's settings, because somebody could otherwise override them on the container.
        "securityContext": {
            "runAsNonRoot": true,
            "runAsUser": USER,
            "runAsGroup": USER,
            "seccompProfile": { "type": "RuntimeDefault" },
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": { "drop": ["ALL"] },
        },
        "volumeMounts": [{ "name": "tmp", "mountPath": "/tmp" }],
        "startupProbe": probe("/health/live", 2, 1, 30),
        "livenessProbe": probe("/health/live", 10, 2, 3),
        "readinessProbe": probe("/health/ready", 5, 2, 3),
        "env": container_env_vars(parent, spec),
    });
    if let Some(resources) = &spec.resources {
        container["resources"] = rounded_resources(resources);
    }
    container
}

/// Rounds quantities to thousandths, as the API server does for Pods. Finer values would look like drift.
fn rounded_resources(resources: &Resources) -> Value {
    let mut all = json!(resources);
    let lists = all.as_object_mut().into_iter().flatten();
    let lists = lists.filter_map(|(_, list)| list.as_object_mut());
    for (_, amount) in lists.flatten() {
        if let Some(rounded) = amount.as_str().and_then(round_up_quantity) {
            *amount = rounded.into();
        }
    }
    all
}

/// Rounds a quantity up to thousandths. `None` if it needs no rounding.
fn round_up_quantity(amount: &str) -> Option<String> {
    const THOUSANDTH: i128 = 1_000_000;
    let fraction = amount.split_once('.').map_or("", |(_, rest)| rest);
    let decimals = fraction.bytes().take_while(u8::is_ascii_digit).count();
    // Parse it without the decimal point, to keep digits finer than billionths.
    let nanos = quantity::nanos(&amount.replacen('.', "", 1))?;
    let unit = 10_i128.checked_pow(u32::try_from(decimals).ok()?)?;
    let unit = unit.checked_mul(THOUSANDTH)?;
    (nanos % unit != 0).then(|| format!("{}m", nanos / unit + 1))
}

fn probe(path: &str, period: i32, timeout: i32, failures: i32) -> Value {
    json!({
        "httpGet": { "path": path, "port": "http", "scheme": "HTTP" },
        "periodSeconds": period,
        "timeoutSeconds": timeout,
        "failureThreshold": failures,
    })
}

/// The container's variables. Secret values come first, by reference, so the operator never holds them. The ConfigMap
/// follows key by key, because `envFrom` would also expose keys that others add. The spec may set Trussium's variables
/// itself.
fn container_env_vars(parent: &OwningRuntime<'_>, spec: &RuntimeSpec) -> Vec<Value> {
    let variable = |env: &str, name: &str, key: &str| json!({ "name": env, "valueFrom": { "secretKeyRef": { "name": name, "key": key } } });
    let further = spec.provider.secret_refs.as_deref().unwrap_or_default();
    let is_free = |name: &str| further.iter().all(|key| key.env != name);
    let mut names = vec!["RUNTIME_PROVIDER_CREDENTIALS", "TRUSSIUM_PROVIDER__API_KEY"];
    names.retain(|name| is_free(name) && (parent.has_variable)(name));
    let credentials = spec.provider.credentials_secret_ref.iter();
    let credentials = credentials.flat_map(|key| {
        let names = names.iter();
        names.map(|name| variable(name, &key.name, &key.key))
    });
    let secrets = further
        .iter()
        .map(|key| variable(&key.env, &key.name, &key.key));
    let environment = parent.environment(spec);
    let plain = environment.as_object().into_iter().flatten();
    let plain = plain.filter(|(key, _)| is_free(key)).map(|(key, _)| {
        json!({ "name": key, "valueFrom": { "configMapKeyRef": { "name": parent.name, "key": key } } })
    });
    credentials.chain(secrets).chain(plain).collect()
}

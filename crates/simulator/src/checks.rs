//! Validates the metadata of all objects. For built-in kinds, also validates the spec and immutable fields.

use serde_json::{Value, json};
use windlass_api::quantity;

use crate::delete::{FOREGROUND, ORPHAN};
use crate::kinds::{JsonObjectExt, Kind, text};
use crate::refusal::FieldError;

const IMMUTABLE: &str = "field is immutable";

const SUBDOMAIN: &str = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or \
    '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is \
    '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
const LABEL: &str = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must \
    start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is \
    '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
const LABEL_KEY: &str = "must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an \
    alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is \
    '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";
const LABEL_VALUE: &str = "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or \
    '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex \
    used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')";

/// The path of a workload's Pod spec.
const TEMPLATE: &str = "spec.template.spec";

/// Standard finalizers, which need no domain prefix.
const FINALIZERS: [&str; 3] = ["kubernetes", ORPHAN, FOREGROUND];

/// RBAC kinds, whose names need not be DNS names.
const FREE_NAMES: [&str; 4] = ["Role", "ClusterRole", "RoleBinding", "ClusterRoleBinding"];

fn is_dns_label(text: &str) -> bool {
    let inside = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    !text.is_empty() && text.chars().all(inside) && !text.starts_with('-') && !text.ends_with('-')
}

/// Validates an object's name.
pub(crate) fn validate_name(kind: &Kind, name: &str) -> Option<FieldError> {
    let value = Value::from(name);
    let field = "metadata.name";
    if FREE_NAMES.contains(&&*kind.kind) && kind.group.starts_with("rbac.") {
        return None;
    }
    if matches!(&*kind.kind, "Namespace" | "Service") && kind.group.is_empty() {
        return (!is_dns_label(name) || name.len() > 63)
            .then(|| FieldError::invalid(field, &value, LABEL));
    }
    if name.len() > 253 {
        return Some(FieldError::invalid(
            field,
            &value,
            "must be no more than 253 characters",
        ));
    }
    (!name.split('.').all(is_dns_label)).then(|| FieldError::invalid(field, &value, SUBDOMAIN))
}

/// Validates an object's metadata, except for the name.
pub(crate) fn validate_metadata(kind: &Kind, object: &Value) -> Vec<FieldError> {
    let metadata = &object["metadata"];
    let map = |field: &str| metadata[field].entries();
    let list = |field: &str| metadata[field].items();
    let mut causes = Vec::new();
    let mut add = |field: &str, value: &str, wrong: Vec<String>| {
        let cause =
            |why: &String| FieldError::invalid(format!("metadata.{field}"), &json!(value), why);
        causes.extend(wrong.iter().map(cause));
    };
    for (key, value) in map("labels") {
        let value = value.as_str().unwrap_or_default();
        add("labels", key, validate_label_key(key));
        add("labels", value, validate_label_value(value));
    }
    for (key, _) in map("annotations") {
        add("annotations", key, validate_label_key(&key.to_lowercase()));
    }
    for owner in list("ownerReferences") {
        for (field, why) in [
            ("apiVersion", "version must not be empty"),
            ("kind", "must not be empty"),
            ("name", "must not be empty"),
            ("uid", "must not be empty"),
        ] {
            if text(owner, &format!("/{field}")).is_empty() {
                let field = format!("ownerReferences.{field}");
                add(&field, "", vec![why.to_owned()]);
            }
        }
    }
    let finalizers = || list("finalizers").filter_map(Value::as_str);
    for finalizer in finalizers() {
        add("finalizers", finalizer, validate_label_key(finalizer));
    }
    // CRDs and custom resources may have finalizers without a domain prefix.
    if !kind.is_custom() && kind.group != "apiextensions.k8s.io" {
        for (place, finalizer) in finalizers().enumerate() {
            if !finalizer.contains('/') && !FINALIZERS.contains(&finalizer) {
                let why = "name is neither a standard finalizer name nor is it fully qualified";
                let field = format!("finalizers[{place}]");
                add(&field, finalizer, vec![why.to_owned()]);
            }
        }
    }
    causes
}

/// Whether `text` is empty or has the characters of a valid label value.
fn has_label_value_syntax(text: &str) -> bool {
    let inside = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_end = |c: char| c.is_ascii_alphanumeric();
    text.is_empty()
        || text.chars().all(inside) && text.starts_with(is_end) && text.ends_with(is_end)
}

fn validate_label_value(value: &str) -> Vec<String> {
    let mut wrong = Vec::new();
    if value.len() > 63 {
        wrong.push("must be no more than 63 bytes".to_owned());
    }
    if !has_label_value_syntax(value) {
        wrong.push(LABEL_VALUE.to_owned());
    }
    wrong
}

fn validate_label_key(key: &str) -> Vec<String> {
    let mut wrong = Vec::new();
    let name = match key.split_once('/') {
        None => key,
        Some((_, name)) if name.contains('/') => {
            return vec![format!(
                "a valid label key {LABEL_KEY} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"
            )];
        }
        Some((prefix, name)) => {
            if prefix.is_empty() {
                wrong.push("prefix part must be non-empty".to_owned());
            } else if !prefix.split('.').all(is_dns_label) {
                wrong.push(format!("prefix part {SUBDOMAIN}"));
            }
            name
        }
    };
    match name.len() {
        0 => wrong.push("name part must be non-empty".to_owned()),
        64.. => wrong.push("name part must be no more than 63 bytes".to_owned()),
        _ => {}
    }
    if name.is_empty() || !has_label_value_syntax(name) {
        wrong.push(format!("name part {LABEL_KEY}"));
    }
    wrong
}

/// Validates an object of a built-in kind. With `old`, also checks that no immutable field has changed.
pub(crate) fn validate_object(kind: &Kind, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let mut causes = Vec::new();
    match &*kind.kind {
        "Deployment" | "ReplicaSet" | "StatefulSet" | "DaemonSet" => {
            validate_workload(object, &mut causes);
        }
        "Job" => validate_job(object, &mut causes),
        "Pod" => validate_pod_spec(&object["spec"], "spec", &mut causes),
        "Service" => validate_service(object, &mut causes),
        "ConfigMap" | "Secret" if kind.group.is_empty() => validate_data(object, &mut causes),
        _ => {}
    }
    if let Some(old) = old {
        validate_immutable_fields(&kind.kind, object, old, &mut causes);
    }
    causes
}

fn validate_data(object: &Value, causes: &mut Vec<FieldError>) {
    let inside = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    for (key, _) in object["data"].entries() {
        if !key.chars().all(inside) || key.len() > 253 {
            let why = "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or \
                'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";
            causes.push(FieldError::invalid(
                format!("data[{key}]"),
                &json!(key),
                why,
            ));
        }
    }
}

fn validate_workload(object: &Value, causes: &mut Vec<FieldError>) {
    let spec = &object["spec"];
    let labels = &spec["template"]["metadata"]["labels"];
    match spec["selector"]["matchLabels"].as_object() {
        None if spec["selector"]["matchExpressions"].is_null() => {
            causes.push(FieldError::required("spec.selector", ""));
        }
        Some(wanted)
            if wanted
                .iter()
                .any(|(key, value)| labels.get(key) != Some(value)) =>
        {
            let why = "`selector` does not match template `labels`";
            causes.push(FieldError::invalid(
                "spec.template.metadata.labels",
                labels,
                why,
            ));
        }
        _ => {}
    }
    if spec["replicas"]
        .as_i64()
        .is_some_and(|replicas| replicas < 0)
    {
        let why = "must be greater than or equal to 0";
        causes.push(FieldError::invalid("spec.replicas", &spec["replicas"], why));
    }
    validate_pod_spec(&spec["template"]["spec"], TEMPLATE, causes);
    let policy = &spec["template"]["spec"]["restartPolicy"];
    if policy.is_string() && policy != "Always" {
        let field = format!("{TEMPLATE}.restartPolicy");
        causes.push(FieldError::not_supported(field, policy, &["Always"]));
    }
    let strategy = &spec["strategy"];
    let known = ["Recreate", "RollingUpdate"];
    if object["kind"] == "Deployment" && !known.contains(&text(strategy, "/type")) {
        // A real API server prints the Go field names here.
        let (type_, rolling) = (&strategy["type"], &strategy["rollingUpdate"]);
        let shown = format!("{{\"Type\":{type_},\"RollingUpdate\":{rolling}}}");
        causes.push(FieldError::not_supported("spec.strategy", shown, &known));
    }
}

fn validate_job(object: &Value, causes: &mut Vec<FieldError>) {
    let spec = &object["spec"]["template"]["spec"];
    validate_pod_spec(spec, TEMPLATE, causes);
    if spec["restartPolicy"] == "Always" {
        let field = format!("{TEMPLATE}.restartPolicy");
        let why = "valid values: \"OnFailure\", \"Never\"";
        causes.push(FieldError::required(field, why));
    }
}

fn validate_pod_spec(spec: &Value, path: &str, causes: &mut Vec<FieldError>) {
    let containers = spec["containers"].items().as_slice();
    if containers.is_empty() {
        causes.push(FieldError::required(format!("{path}.containers"), ""));
    }
    for (place, container) in containers.iter().enumerate() {
        for field in ["name", "image"] {
            if text(container, &format!("/{field}")).is_empty() {
                causes.push(FieldError::required(
                    format!("{path}.containers[{place}].{field}"),
                    "",
                ));
            }
        }
    }
}

fn validate_service(object: &Value, causes: &mut Vec<FieldError>) {
    let spec = &object["spec"];
    let ports = spec["ports"].as_array().map_or(0, Vec::len);
    if ports == 0 && spec["clusterIP"] != "None" && spec["type"] != "ExternalName" {
        causes.push(FieldError::required("spec.ports", ""));
    }
}

/// Reports changes to immutable fields.
fn validate_immutable_fields(
    kind: &str,
    object: &Value,
    old: &Value,
    causes: &mut Vec<FieldError>,
) {
    let fields: &[&str] = match kind {
        "Deployment" | "ReplicaSet" | "DaemonSet" => &["spec.selector"],
        "Job" => &["spec.selector", "spec.template", "spec.completions"],
        "Secret" => &["type"],
        "StorageClass" => &["provisioner", "parameters"],
        "PriorityClass" => &["value"],
        _ => &[],
    };
    for field in fields {
        let pointer = format!("/{}", field.replace('.', "/"));
        let (new, before) = (object.pointer(&pointer), old.pointer(&pointer));
        if new != before {
            causes.push(FieldError::invalid(
                *field,
                new.unwrap_or(&Value::Null),
                IMMUTABLE,
            ));
        }
    }
    match kind {
        "StatefulSet" => validate_stateful_set_update(object, old, causes),
        "PersistentVolumeClaim" => validate_pvc_update(object, old, causes),
        "CustomResourceDefinition" => validate_stored_versions(object, causes),
        "ConfigMap" | "Secret" if old["immutable"] == true => {
            for field in ["immutable", "data", "binaryData"] {
                if object.get(field) != old.get(field) {
                    causes.push(FieldError::forbidden(
                        field,
                        "field is immutable when `immutable` is set",
                    ));
                }
            }
        }
        "ClusterRoleBinding" | "RoleBinding" if object["roleRef"] != old["roleRef"] => {
            let role = &object["roleRef"];
            // A real API server prints the Go field names here.
            let shown =
                json!({ "APIGroup": role["apiGroup"], "Kind": role["kind"], "Name": role["name"] });
            causes.push(FieldError::invalid(
                "roleRef",
                &shown,
                "cannot change roleRef",
            ));
        }
        "Service" if object["spec"]["type"] == old["spec"]["type"] => {
            let (new, before) = (&object["spec"]["clusterIP"], &old["spec"]["clusterIP"]);
            if new != before && !before.is_null() {
                let why = "may not change once set";
                causes.push(FieldError::invalid(
                    "spec.clusterIPs[0]",
                    &json!([new]),
                    why,
                ));
            }
        }
        _ => {}
    }
}

/// A definition can't drop a version in which it may have stored resources.
fn validate_stored_versions(object: &Value, causes: &mut Vec<FieldError>) {
    for (place, stored) in object["status"]["storedVersions"].items().enumerate() {
        let mut versions = object["spec"]["versions"].items();
        if let Some(name) = stored
            .as_str()
            .filter(|_| !versions.any(|it| it["name"] == *stored))
        {
            let why =
                format!("missing from spec.versions; {name} was previously a storage version");
            let field = format!("status.storedVersions[{place}]");
            causes.push(FieldError::invalid(field, stored, &why));
        }
    }
}

fn validate_pvc_update(object: &Value, old: &Value, causes: &mut Vec<FieldError>) {
    let is_bound = old["status"]["phase"] == "Bound";
    let fixed = |object: &Value| {
        let mut spec = object["spec"].as_object().cloned().unwrap_or_default();
        // A PVC's volume name and storage class may be set later if they were unset.
        for field in ["volumeName", "storageClassName"] {
            if old["spec"][field].is_null() {
                spec.remove(field);
            }
        }
        if is_bound {
            spec.remove("resources");
            spec.remove("volumeAttributesClassName");
        }
        spec
    };
    if fixed(object) != fixed(old) {
        let why = "spec is immutable after creation except resources.requests and volumeAttributesClassName for \
            bound claims";
        causes.push(FieldError::forbidden("spec", why));
    }
    let size = |object: &Value, pointer| quantity::nanos(text(object, pointer));
    let asked = size(object, "/spec/resources/requests/storage");
    if asked < size(old, "/spec/resources/requests/storage")
        && asked <= size(old, "/status/capacity/storage")
    {
        let why = "field can not be less than status.capacity";
        causes.push(FieldError::forbidden(
            "spec.resources.requests.storage",
            why,
        ));
    }
}

fn validate_stateful_set_update(object: &Value, old: &Value, causes: &mut Vec<FieldError>) {
    const MAY_CHANGE: [&str; 7] = [
        "replicas",
        "ordinals",
        "template",
        "updateStrategy",
        "revisionHistoryLimit",
        "persistentVolumeClaimRetentionPolicy",
        "minReadySeconds",
    ];
    let fixed = |object: &Value| {
        let mut spec = object["spec"].clone();
        if let Some(spec) = spec.as_object_mut() {
            spec.retain(|field, _| !MAY_CHANGE.contains(&field.as_str()));
        }
        spec
    };
    if fixed(object) != fixed(old) {
        let why = "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', \
            'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are \
            forbidden";
        causes.push(FieldError::forbidden("spec", why));
    }
}

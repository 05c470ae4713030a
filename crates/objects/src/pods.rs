//! What Pods and Pod templates refer to.

use serde_json::Value;

use crate::manifest::ManifestId;

/// The spec of a Pod, or that of the Pods of a workload.
pub(crate) fn spec_of<'a>(id: &ManifestId, object: &'a Value) -> Option<&'a Value> {
    let pointer = match id.kind.as_str() {
        "Pod" => "/spec",
        "CronJob" => "/spec/jobTemplate/spec/template/spec",
        _ => "/spec/template/spec",
    };
    object.pointer(pointer)
}

/// The items of a list; none for any other value.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn containers(spec: &Value) -> impl Iterator<Item = &Value> {
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    lists.into_iter().flat_map(|list| items(&spec[list]))
}

/// Whether an unfinished Pod refers to a ConfigMap, Secret or ServiceAccount in its namespace.
///
/// An optional reference doesn't count for a running Pod that never finishes: otherwise nobody could ever remove such
/// configuration.
#[must_use]
pub fn pod_depends_on(pod: &Value, id: &ManifestId) -> bool {
    let (spec, phase) = (&pod["spec"], &pod["status"]["phase"]);
    if phase == "Succeeded" || phase == "Failed" {
        return false;
    }
    let ends = spec["restartPolicy"] == "Never" || spec["restartPolicy"] == "OnFailure";
    // A Pod whose init container crashes stays Pending, and the configuration may be the cause.
    let has_started = phase == "Running"
        || items(&pod["status"]["initContainerStatuses"])
            .any(|it| it["restartCount"].as_u64() > Some(0));
    let is_it = |reference: &Value| {
        (reference["name"] == id.name || reference["secretName"] == id.name)
            && (reference["optional"] != true || !has_started || ends)
    };
    let (in_volume, whole, one_key) = match id.kind.as_str() {
        "ServiceAccount" => return spec["serviceAccountName"] == id.name,
        "ConfigMap" => ("configMap", "configMapRef", "configMapKeyRef"),
        _ => ("secret", "secretRef", "secretKeyRef"),
    };
    let is_mounted = items(&spec["volumes"]).any(|volume| {
        let mut projected = items(&volume["projected"]["sources"]);
        is_it(&volume[in_volume]) || projected.any(|source| is_it(&source[in_volume]))
    });
    let is_in_environment = containers(spec).any(|container| {
        items(&container["envFrom"]).any(|source| is_it(&source[whole]))
            || items(&container["env"]).any(|variable| is_it(&variable["valueFrom"][one_key]))
    });
    is_mounted || is_in_environment || id.kind == "Secret" && node_secret_refs(spec).any(is_it)
}

/// References to the Secrets with which a node pulls images and mounts volumes.
fn node_secret_refs(spec: &Value) -> impl Iterator<Item = &Value> {
    let of_drivers = items(&spec["volumes"]).flat_map(|volume| {
        let sources = volume.as_object().into_iter().flat_map(|it| it.values());
        let references = sources.map(|source| &source["secretRef"]);
        references.chain([&volume["csi"]["nodePublishSecretRef"], &volume["azureFile"]])
    });
    items(&spec["imagePullSecrets"]).chain(of_drivers)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn needed(pod: &Value) -> Vec<&'static str> {
        let is_needed = |kind: &&str| {
            let id = ManifestId {
                kind: (*kind).to_owned(),
                name: "x".to_owned(),
                ..ManifestId::default()
            };
            pod_depends_on(pod, &id)
        };
        let kinds = ["ConfigMap", "Secret", "ServiceAccount"];
        kinds.into_iter().filter(is_needed).collect()
    }

    #[test]
    fn every_sort_of_reference_counts_for_its_own_kind() {
        let x = || json!({"name": "x"});
        #[rustfmt::skip]
        let rows = [
            (json!({"volumes": [{"configMap": x()}]}), "ConfigMap"),
            (json!({"volumes": [{"secret": {"secretName": "x"}}]}), "Secret"),
            (json!({"volumes": [{"projected": {"sources": [{"configMap": x()}]}}]}), "ConfigMap"),
            (json!({"volumes": [{"projected": {"sources": [{"secret": x()}]}}]}), "Secret"),
            (json!({"volumes": [{"csi": {"nodePublishSecretRef": x()}}]}), "Secret"),
            (json!({"volumes": [{"azureFile": {"secretName": "x"}}]}), "Secret"),
            (json!({"containers": [{"envFrom": [{"configMapRef": x()}]}]}), "ConfigMap"),
            (json!({"initContainers": [{"envFrom": [{"secretRef": x()}]}]}), "Secret"),
            (json!({"containers": [{"env": [{"valueFrom": {"configMapKeyRef": x()}}]}]}), "ConfigMap"),
            (json!({"containers": [{"env": [{"valueFrom": {"secretKeyRef": x()}}]}]}), "Secret"),
            (json!({"imagePullSecrets": [x()]}), "Secret"),
            (json!({"serviceAccountName": "x", "volumes": [x()], "containers": [x()]}), "ServiceAccount"),
        ];
        for (spec, expected) in rows {
            assert_eq!(needed(&json!({ "spec": spec })), [expected], "{spec}");
        }
    }

    #[test]
    fn crashing_init_container_does_not_hold_optional_configuration() {
        for (restarts, expected) in [(0, 1), (1, 0)] {
            let pod = json!({"spec": {"volumes": [{"configMap": {"name": "x", "optional": true}}]},
                "status": {"phase": "Pending", "initContainerStatuses": [{"restartCount": restarts}]}});
            assert_eq!(needed(&pod).len(), expected);
        }
    }

    #[test]
    fn finished_pods_and_optional_references_of_servers_need_nothing() {
        for (phase, restart, optional, expected) in [
            ("Pending", "Always", true, true),
            ("Running", "Always", false, true),
            ("Running", "Always", true, false),
            ("Running", "Never", true, true),
            ("Succeeded", "Never", false, false),
            ("Failed", "Never", false, false),
        ] {
            let volume = json!({"configMap": {"name": "x", "optional": optional}});
            let pod = json!({"spec": {"restartPolicy": restart, "volumes": [volume]}, "status": {"phase": phase}});
            assert_eq!(!needed(&pod).is_empty(), expected, "{pod}");
        }
    }
}

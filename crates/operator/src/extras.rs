//! Finds forbidden additions to a Deployment. Pure.
//!
//! `windlass_member::compare` checks that a live object has the desired fields, and ignores extra ones. Some extra
//! fields matter in a Runtime's Pods, because the operator guarantees what runs there and as which user.
//!
//! | where | forbidden |
//! |---|---|
//! | Pod | extra containers and volumes, init containers, host namespaces, a shared process namespace |
//! | container | another command, a hook, extra variables, ports and mounts, duplicate names |
//! | security context, volume, variable, port, mount | extra fields, such as privileges, host paths or host ports |

use serde_json::Value;

/// Returns a JSON pointer to the first forbidden addition. `wanted` and `live` are Deployments.
#[must_use]
pub(crate) fn first(wanted: &Value, live: &Value) -> Option<String> {
    let path = "/spec/template/spec";
    let (wanted, live) = (wanted.pointer(path)?, live.pointer(path)?);
    let found = extra_in_pod(wanted, live).or_else(|| {
        let own = wanted.pointer("/containers/0")?;
        let name = own.get("name")?;
        // Our container may be at any position in the live list.
        let mut containers = items(live, "containers").iter();
        let inside = extra_in_container(own, containers.find(|it| it["name"] == *name)?)?;
        Some(format!("/containers/0{inside}"))
    })?;
    Some(format!("{path}{found}"))
}

fn extra_in_pod(wanted: &Value, live: &Value) -> Option<String> {
    let flags = ["hostNetwork", "hostPID", "hostIPC", "shareProcessNamespace"];
    let set = flags.into_iter().find(|flag| live[*flag] == true);
    let set = set.or_else(|| is_set(&live["initContainers"]).then_some("initContainers"));
    set.map(|field| format!("/{field}"))
        .or_else(|| extra_item(wanted, live, "containers", "name"))
        .or_else(|| extra_item(wanted, live, "volumes", "name"))
        .or_else(|| extra_field_in_items(wanted, live, "volumes", "name"))
        .or_else(|| extra_in_security_context(wanted, live))
}

fn extra_in_container(wanted: &Value, live: &Value) -> Option<String> {
    let given = ["command", "args", "lifecycle", "volumeDevices", "envFrom"];
    let set = given.into_iter().find(|field| is_set(&live[*field]));
    let lists = [
        ("env", "name"),
        ("ports", "containerPort"),
        ("volumeMounts", "mountPath"),
    ];
    let in_lists = || {
        lists.into_iter().find_map(|(list, key)| {
            extra_item(wanted, live, list, key)
                .or_else(|| extra_field_in_items(wanted, live, list, key))
        })
    };
    set.map(|field| format!("/{field}"))
        .or_else(in_lists)
        .or_else(|| extra_in_security_context(wanted, live))
}

fn extra_in_security_context(wanted: &Value, live: &Value) -> Option<String> {
    let field = "securityContext";
    extra_field(&wanted[field], &live[field]).map(|found| format!("/{field}{found}"))
}

/// Finds an extra item or a duplicate key in a list.
fn extra_item(wanted: &Value, live: &Value, list: &str, key: &str) -> Option<String> {
    let (wanted, live) = (items(wanted, list), items(live, list));
    let is_wanted = |item: &Value| wanted.iter().any(|known| known[key] == item[key]);
    let is_second = |index: usize| live[..index].iter().any(|one| one[key] == live[index][key]);
    let index = (0..live.len()).find(|index| !is_wanted(&live[*index]) || is_second(*index))?;
    Some(format!("/{list}/{index}"))
}

/// Finds an extra field in the desired items of a list.
fn extra_field_in_items(wanted: &Value, live: &Value, list: &str, key: &str) -> Option<String> {
    let wanted = items(wanted, list);
    let mut live = items(live, list).iter().enumerate();
    live.find_map(|(index, item)| {
        let known = wanted.iter().find(|known| known[key] == item[key])?;
        let found = extra_field(known, item)?;
        Some(format!("/{list}/{index}{found}"))
    })
}

fn items<'a>(of: &'a Value, list: &str) -> &'a [Value] {
    of[list].as_array().map_or(&[], Vec::as_slice)
}

/// Finds an extra field at any depth.
fn extra_field(wanted: &Value, live: &Value) -> Option<String> {
    let mut fields = live.as_object()?.iter();
    fields.find_map(|(field, value)| {
        let found = match wanted.get(field) {
            Some(known) => extra_field(known, value)?,
            None if is_set(value) && !is_default(field, value) => String::new(),
            None => return None,
        };
        Some(format!("/{field}{found}"))
    })
}

/// Whether a value is a default of the API server.
fn is_default(field: &str, value: &Value) -> bool {
    field == "procMount" && value == "Default"
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::runtime::Runtime;

    use super::*;
    use crate::objects::{Deadline, Kind, objects};

    fn wanted() -> Value {
        let runtime: Runtime = serde_json::from_value(json!({
            "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
            "metadata": {"name": "chat", "namespace": "ai", "uid": "u"},
            "spec": {"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m",
                "credentialsSecretRef": {"name": "keys", "key": "k"}}},
        }))
        .unwrap();
        let mut all = objects(&runtime, Deadline::default()).into_iter();
        all.find(|one| one.kind == Kind::Deployment)
            .unwrap()
            .manifest
    }

    #[test]
    fn server_defaults_are_not_forbidden_additions() {
        let mut live = wanted();
        let pod = live.pointer_mut("/spec/template/spec").unwrap();
        for (path, value) in [
            ("restartPolicy", json!("Always")),
            ("dnsPolicy", json!("ClusterFirst")),
            ("schedulerName", json!("default-scheduler")),
            ("serviceAccount", json!("chat")),
            ("hostNetwork", json!(false)),
            ("initContainers", json!([])),
        ] {
            pod[path] = value;
        }
        pod["containers"][0]["terminationMessagePath"] = json!("/dev/termination-log");
        pod["containers"][0]["resources"] = json!({});
        pod["containers"][0]["securityContext"]["procMount"] = json!("Default");
        pod["containers"][0]["securityContext"]["privileged"] = json!(false);
        live["metadata"]["annotations"]["theirs"] = json!("x");
        live["status"] = json!({"replicas": 1});
        assert_eq!(first(&wanted(), &wanted()), None);
        assert_eq!(first(&wanted(), &live), None);
    }

    #[test]
    fn forbidden_pod_and_container_additions_are_found() {
        let pod = "/spec/template/spec";
        let rows = [
            ("hostNetwork", json!(true), "/hostNetwork"),
            ("hostPID", json!(true), "/hostPID"),
            ("hostIPC", json!(true), "/hostIPC"),
            (
                "shareProcessNamespace",
                json!(true),
                "/shareProcessNamespace",
            ),
            ("initContainers", json!([{"name": "i"}]), "/initContainers"),
        ];
        for (field, value, expected) in rows {
            let mut live = wanted();
            live.pointer_mut(pod).unwrap()[field] = value;
            assert_eq!(first(&wanted(), &live), Some(format!("{pod}{expected}")));
        }
        let in_container = [
            ("command", json!(["sh"]), "/command"),
            ("args", json!(["-c"]), "/args"),
            ("lifecycle", json!({"preStop": {}}), "/lifecycle"),
            (
                "envFrom",
                json!([{"configMapRef": {"name": "theirs"}}]),
                "/envFrom",
            ),
        ];
        for (field, value, expected) in in_container {
            let mut live = wanted();
            live.pointer_mut(pod).unwrap()["containers"][0][field] = value;
            let expected = format!("{pod}/containers/0{expected}");
            assert_eq!(first(&wanted(), &live), Some(expected));
        }
        let in_lists = [
            ("/containers", json!({"name": "sidecar"}), "/containers/1"),
            (
                "/volumes",
                json!({"name": "host", "hostPath": {"path": "/"}}),
                "/volumes/1",
            ),
            (
                "/containers/0/env",
                json!({"name": "PROXY", "value": "x"}),
                "/containers/0/env/11",
            ),
            // The last variable with a name wins.
            (
                "/containers/0/env",
                json!({"name": "RUNTIME_PORT", "value": "1"}),
                "/containers/0/env/11",
            ),
            (
                "/containers/0/ports",
                json!({"name": "host", "containerPort": 1, "hostPort": 1}),
                "/containers/0/ports/1",
            ),
            (
                "/containers/0/volumeMounts",
                json!({"name": "tmp", "mountPath": "/etc"}),
                "/containers/0/volumeMounts/1",
            ),
        ];
        for (list, item, expected) in in_lists {
            let mut live = wanted();
            let items = live.pointer_mut(&format!("{pod}{list}")).unwrap();
            items.as_array_mut().unwrap().push(item);
            assert_eq!(first(&wanted(), &live), Some(format!("{pod}{expected}")));
        }
    }

    #[test]
    fn nested_fields_that_weaken_a_setting_are_found() {
        let rows = [
            ("/containers/0/securityContext/privileged", json!(true)),
            (
                "/containers/0/securityContext/capabilities/add",
                json!(["SYS_ADMIN"]),
            ),
            ("/containers/0/securityContext/procMount", json!("Unmasked")),
            (
                "/containers/0/securityContext/seLinuxOptions",
                json!({"type": "spc_t"}),
            ),
            (
                "/containers/0/securityContext/seccompProfile/localhostProfile",
                json!("weak"),
            ),
            ("/securityContext/sysctls", json!([{"name": "a"}])),
            ("/securityContext/supplementalGroups", json!([0])),
            ("/volumes/0/hostPath", json!({"path": "/"})),
            ("/volumes/0/emptyDir/medium", json!("Memory")),
            ("/containers/0/ports/0/hostPort", json!(9000)),
            ("/containers/0/env/0/value", json!("x")),
            ("/containers/0/volumeMounts/0/readOnly", json!(true)),
        ];
        for (path, value) in rows {
            let mut live = wanted();
            let (parent, field) = path.rsplit_once('/').unwrap();
            let pod = live.pointer_mut("/spec/template/spec").unwrap();
            pod.pointer_mut(parent).unwrap()[field] = value;
            let expected = format!("/spec/template/spec{path}");
            assert_eq!(first(&wanted(), &live), Some(expected));
        }
        let mut live = wanted();
        let pod = live.pointer_mut("/spec/template/spec").unwrap();
        pod["volumes"] = json!([{"name": "tmp", "hostPath": {"path": "/"}}]);
        let expected = Some("/spec/template/spec/volumes/0/hostPath");
        assert_eq!(first(&wanted(), &live).as_deref(), expected);
    }

    /// A container's settings override those of its Pod.
    #[test]
    fn container_repeats_the_pods_security_context() {
        let wanted = wanted();
        let pod = wanted.pointer("/spec/template/spec").unwrap();
        for field in ["runAsNonRoot", "runAsUser", "runAsGroup", "seccompProfile"] {
            let of_pod = &pod["securityContext"][field];
            let of_container = &pod["containers"][0]["securityContext"][field];
            assert!(!of_pod.is_null(), "{field}");
            assert_eq!(of_container, of_pod, "{field}");
        }
    }

    #[test]
    fn additions_are_found_regardless_of_container_order() {
        let mut live = wanted();
        let pod = live.pointer_mut("/spec/template/spec").unwrap();
        let mut own = pod["containers"][0].clone();
        own["command"] = json!(["sh"]);
        pod["containers"] = json!([own]);
        assert!(first(&wanted(), &live).is_some());
        let pod = live.pointer_mut("/spec/template/spec").unwrap();
        pod["containers"]
            .as_array_mut()
            .unwrap()
            .insert(0, json!({"name": "first"}));
        assert_eq!(
            first(&wanted(), &live).as_deref(),
            Some("/spec/template/spec/containers/0")
        );
    }
}

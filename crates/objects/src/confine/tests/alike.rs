//! Tests that selectors, envelopes and overrides require the same privileges.

use serde_json::{Value, json};

use super::{RBAC, allowing, object};

#[test]
fn placing_changing_and_removing_a_kind_need_the_same_privilege() {
    for (api_version, kind, field, needs) in [
        ("v1", "ResourceQuota", "spec", "quota"),
        ("v1", "LimitRange", "spec", "quota"),
        (RBAC, "Role", "rules", "rbac"),
        (RBAC, "RoleBinding", "subjects", "rbac"),
    ] {
        let before = object(api_version, kind, "web");
        let mut after = before.clone();
        after[field] = json!("more");
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        for allowed in ["", "rbac", "quota", "pod-security"] {
            let confinement = allowing(allowed);
            for result in [
                confinement.kind(group, kind),
                confinement.object("web", &after),
                confinement.change(&before, &after),
                confinement.leave_out(&after),
            ] {
                assert_eq!(result.is_ok(), allowed == needs, "{kind} {allowed}");
                if let Err(refusal) = result {
                    let text = refusal.to_string();
                    assert!(text.ends_with(&format!("placements={needs})")), "{text}");
                }
            }
        }
    }
    assert!(allowing("").kind("example.com", "ResourceQuota").is_ok());
}

fn workload(pod: &Value) -> Value {
    let mut workload = object("apps/v1", "Deployment", "web");
    workload["spec"] = json!({"template": {"spec": pod}});
    workload
}

fn container(fields: &Value) -> Value {
    json!({"containers": [fields]})
}

fn context(fields: &Value) -> Value {
    container(&json!({"securityContext": fields}))
}

#[test]
fn envelopes_and_overrides_reject_the_same_privileged_pod_settings() {
    for pod in [
        json!({"hostNetwork": true}),
        json!({"hostPID": true}),
        json!({"volumes": [{"name": "v", "hostPath": {"path": "/"}}]}),
        json!({"volumes": [{"name": "v", "nfs": {}}]}),
        json!({"securityContext": {"sysctls": [{"name": "kernel.msgmax"}]}}),
        json!({"metadata": {"annotations": {"container.apparmor.security.beta.kubernetes.io/c": "unconfined"}}}),
        container(&json!({"ports": [{"hostPort": 80}]})),
        container(&json!({"livenessProbe": {"tcpSocket": {"host": "db"}}})),
        context(&json!({"privileged": true})),
        context(&json!({"capabilities": {"add": ["KILL", "SYS_ADMIN"]}})),
        context(&json!({"seccompProfile": {"type": "Unconfined"}})),
        context(&json!({"seLinuxOptions": {"type": "spc_t"}})),
    ] {
        let (plain, wide) = (workload(&json!({})), workload(&pod));
        let others = allowing("rbac,quota");
        assert!(others.change(&plain, &wide).is_err(), "{pod}");
        let why = others.check_enveloped_object(&wide).unwrap_err();
        assert!(why.ends_with("placements=pod-security)"), "{why}");
        assert_eq!(
            allowing("pod-security").check_enveloped_object(&wide),
            Ok(()),
            "{pod}"
        );
    }
}

#[test]
fn envelope_accepts_restrictive_pod_security_settings() {
    for pod in [
        json!({"hostNetwork": false, "hostUsers": false}),
        json!({"securityContext": {"runAsNonRoot": true, "fsGroup": 2000, "sysctls": []}}),
        json!({"volumes": [{"name": "v", "emptyDir": {}, "hostPath": null}]}),
        container(&json!({"ports": [{"hostPort": 0}]})),
        context(&json!({"privileged": false, "seccompProfile": {"type": "RuntimeDefault"}})),
        context(&json!({"capabilities": {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]}})),
    ] {
        assert_eq!(
            allowing("").check_enveloped_object(&workload(&pod)),
            Ok(()),
            "{pod}"
        );
    }
}

#[test]
fn volumes_of_the_restricted_level_need_no_privilege() {
    let kinds =
        "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret";
    for kind in kinds.split(' ') {
        let with = workload(&json!({"volumes": [{"name": "v", kind: {"a": "b"}}]}));
        assert_eq!(allowing("").check_enveloped_object(&with), Ok(()), "{kind}");
        let changed = allowing("").change(&workload(&json!({})), &with);
        assert!(changed.is_ok(), "{kind}: {changed:?}");
    }
}

#[test]
fn enveloped_custom_resource_with_role_ref_requires_the_rbac_privilege() {
    let mut binding = object("example.com/v1", "Grant", "web");
    binding["roleRef"] = json!({"name": "admin"});
    let why = allowing("").check_enveloped_object(&binding).unwrap_err();
    assert!(why.starts_with("it sets /roleRef"), "{why}");
    assert_eq!(allowing("rbac").check_enveloped_object(&binding), Ok(()));
}

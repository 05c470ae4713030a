//! Selectors, envelopes and overrides give a user the same.

use serde_json::{Value, json};

use super::{RBAC, allowing, object};

#[test]
fn a_guarded_kind_needs_the_same_permission_on_every_way() {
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
fn an_envelope_gives_a_pod_no_more_on_its_node_than_an_override() {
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
        let why = others.enveloped(&wide).unwrap_err();
        assert!(why.ends_with("placements=pod-security)"), "{why}");
        assert_eq!(allowing("pod-security").enveloped(&wide), Ok(()), "{pod}");
    }
}

#[test]
fn an_envelope_may_restrict_its_pods() {
    for pod in [
        json!({"hostNetwork": false, "hostUsers": false}),
        json!({"securityContext": {"runAsNonRoot": true, "fsGroup": 2000, "sysctls": []}}),
        json!({"volumes": [{"name": "v", "emptyDir": {}, "hostPath": null}]}),
        container(&json!({"ports": [{"hostPort": 0}]})),
        context(&json!({"privileged": false, "seccompProfile": {"type": "RuntimeDefault"}})),
        context(&json!({"capabilities": {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]}})),
    ] {
        assert_eq!(allowing("").enveloped(&workload(&pod)), Ok(()), "{pod}");
    }
}

#[test]
fn an_envelope_can_not_bind_a_role_with_a_custom_kind() {
    let mut binding = object("example.com/v1", "Grant", "web");
    binding["roleRef"] = json!({"name": "admin"});
    let why = allowing("").enveloped(&binding).unwrap_err();
    assert!(why.starts_with("it sets /roleRef"), "{why}");
    assert_eq!(allowing("rbac").enveloped(&binding), Ok(()));
}

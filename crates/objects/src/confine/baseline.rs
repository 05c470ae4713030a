//! Recognizes pod security values that give a Pod extra access to its node. Most manifests have a `securityContext`
//! that only restricts the Pod, and that needs no permission.

use serde_json::Value;

/// Capabilities that the baseline Pod Security Standard lets a container add.
const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Whether this value of a pod security setting gives a Pod more access than the default.
pub(super) fn exceeds_baseline(field: &str, value: &Value) -> bool {
    match field {
        "securityContext" => is_elevated_security_context(value),
        "hostNetwork" | "hostPID" | "hostIPC" => *value == true,
        "hostPort" => value.is_number() && *value != 0,
        // `hostUsers` defaults to true, which is already the more permissive value.
        "hostUsers" => false,
        // A field with a slash is the key of a label or annotation.
        _ if field.contains('/') => *value == "unconfined" || *value == "privileged",
        _ => is_set(value),
    }
}

fn is_elevated_security_context(context: &Value) -> bool {
    let mut added = context["capabilities"]["add"]
        .as_array()
        .into_iter()
        .flatten();
    context["privileged"] == true
        || context["windowsOptions"]["hostProcess"] == true
        || context["procMount"] == "Unmasked"
        || context["seccompProfile"]["type"] == "Unconfined"
        || context["appArmorProfile"]["type"] == "Unconfined"
        || is_set(&context["sysctls"])
        || ["user", "role", "type"]
            .iter()
            .any(|field| is_set(&context["seLinuxOptions"][field]))
        || added.any(|name| !CAPABILITIES.iter().any(|known| name == known))
}

fn is_set(value: &Value) -> bool {
    !value.is_null() && *value != "" && value.as_array().is_none_or(|items| !items.is_empty())
}

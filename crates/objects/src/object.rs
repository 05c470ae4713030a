//! The identity of an object, and the scope of built-in kinds.

use std::fmt;

use serde_json::Value;

/// An object's group, version, kind, namespace and name, borrowed from its manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId<'a> {
    /// API group; empty means the core group.
    pub group: &'a str,
    /// API version without the group, such as `v1`.
    pub version: &'a str,
    /// The object's kind, such as `Deployment`.
    pub kind: &'a str,
    /// Namespace; none for cluster-scoped objects.
    pub namespace: Option<&'a str>,
    /// The object's `metadata.name`.
    pub name: &'a str,
}

impl<'a> ObjectId<'a> {
    /// Reads the ID from a manifest. Missing fields become empty strings.
    #[must_use]
    pub fn of(object: &'a Value) -> Self {
        let text = |pointer: &str| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let api_version = text("/apiVersion");
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        Self {
            group,
            version,
            kind: text("/kind"),
            namespace: Some(text("/metadata/namespace")).filter(|namespace| !namespace.is_empty()),
            name: text("/metadata/name"),
        }
    }
}

impl fmt::Display for ObjectId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind, self.name),
            None => write!(f, "{} {}", self.kind, self.name),
        }
    }
}

/// Whether a built-in kind is cluster-scoped. Returns `None` for unknown API groups.
#[must_use]
pub fn is_cluster_scoped(group: &str, kind: &str) -> Option<bool> {
    let cluster = match group {
        "" => matches!(kind, "Namespace" | "Node" | "PersistentVolume"),
        "rbac.authorization.k8s.io" => matches!(kind, "ClusterRole" | "ClusterRoleBinding"),
        "networking.k8s.io" => matches!(kind, "IngressClass" | "IPAddress" | "ServiceCIDR"),
        "storage.k8s.io" => kind != "CSIStorageCapacity",
        "policy" => kind == "PodSecurityPolicy",
        "resource.k8s.io" => matches!(kind, "DeviceClass" | "DeviceTaintRule" | "ResourceSlice"),
        "apps" | "batch" | "autoscaling" | "discovery.k8s.io" | "coordination.k8s.io" => false,
        "admissionregistration.k8s.io"
        | "apiextensions.k8s.io"
        | "apiregistration.k8s.io"
        | "scheduling.k8s.io"
        | "node.k8s.io"
        | "flowcontrol.apiserver.k8s.io"
        | "certificates.k8s.io" => true,
        _ => return None,
    };
    Some(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn object_id_is_read_from_the_manifest() {
        let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a", "namespace": "n"}});
        let id = ObjectId::of(&object);
        assert_eq!((id.group, id.version), ("apps", "v1"));
        assert_eq!(id.to_string(), "Deployment n/a");
        let object =
            json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a", "namespace": ""}});
        assert_eq!(ObjectId::of(&object).to_string(), "Node a");
        assert_eq!(ObjectId::of(&json!([])).name, "");
    }

    #[test]
    fn scope_is_known_only_for_built_in_kinds() {
        for (group, kind, expected) in [
            ("", "Namespace", Some(true)),
            ("", "ConfigMap", Some(false)),
            ("rbac.authorization.k8s.io", "ClusterRole", Some(true)),
            ("rbac.authorization.k8s.io", "Role", Some(false)),
            (
                "admissionregistration.k8s.io",
                "ValidatingWebhookConfiguration",
                Some(true),
            ),
            ("apps", "Deployment", Some(false)),
            ("example.com", "Thing", None),
        ] {
            assert_eq!(is_cluster_scoped(group, kind), expected, "{group} {kind}");
        }
    }
}

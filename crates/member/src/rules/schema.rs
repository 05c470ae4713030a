//! The parts of the schema of built-in kinds that comparing and merging need: how to distinguish the items of a list,
//! which values are replaced as a whole, and which are quantities.

use serde_json::Value;
use windlass_objects::manifest::ManifestId;

/// The schema of a kind.
#[derive(Clone, Copy, Debug)]
pub struct Schema<'a> {
    builtin: bool,
    kind: &'a str,
}

/// Fields whose lists merge by one key, in all built-in kinds that have them.
const LISTS: [(&str, &[&str]); 12] = [
    ("containers", &["name"]),
    ("initContainers", &["name"]),
    ("ephemeralContainers", &["name"]),
    ("env", &["name"]),
    ("volumes", &["name"]),
    ("imagePullSecrets", &["name"]),
    ("resourceClaims", &["name"]),
    ("webhooks", &["name"]),
    ("volumeMounts", &["mountPath"]),
    ("volumeDevices", &["devicePath"]),
    ("hostAliases", &["ip"]),
    (
        "topologySpreadConstraints",
        &["topologyKey", "whenUnsatisfiable"],
    ),
];

/// Maps that only one manager can own, as a whole.
const ATOMIC: [&str; 6] = [
    "selector",
    "podSelector",
    "namespaceSelector",
    "labelSelector",
    "nodeSelector",
    "roleRef",
];

/// Maps of quantities, and single quantities.
const QUANTITIES: [&str; 13] = [
    "limits",
    "requests",
    "hard",
    "capacity",
    "overhead",
    "default",
    "defaultRequest",
    "max",
    "min",
    "maxLimitRequestRatio",
    "sizeLimit",
    "divisor",
    "averageValue",
];

/// Fields whose zero value the server does not store.
const ZERO_DROPPED: [&str; 14] = [
    "apiGroup",
    "clusterIP",
    "externalName",
    "hostIPC",
    "hostNetwork",
    "hostPID",
    "loadBalancerIP",
    "paused",
    "publishNotReadyAddresses",
    "readOnly",
    "stdin",
    "stdinOnce",
    "subPath",
    "tty",
];

impl<'a> Schema<'a> {
    /// The schema of a kind. Kinds in other groups count as custom resources, whose schema is unknown.
    #[must_use]
    pub fn of(id: &'a ManifestId) -> Self {
        let builtin = !id.group.contains('.') || id.group.ends_with(".k8s.io");
        Self {
            builtin,
            kind: &id.kind,
        }
    }

    /// Whether the schema is known.
    pub(crate) fn is_builtin(self) -> bool {
        self.builtin
    }

    /// The fields that distinguish the items of a list; none if the list is a single value.
    #[must_use]
    pub fn keys(self, field: &str, items: &[Value]) -> Option<&'static [&'static str]> {
        if !self.builtin {
            return None;
        }
        match field {
            "ports" if self.kind == "Service" => Some(&["port", "protocol"]),
            "ports" if items.iter().any(|item| item.get("containerPort").is_some()) => {
                Some(&["containerPort", "protocol"])
            }
            "secrets" if self.kind == "ServiceAccount" => Some(&["name"]),
            _ => LISTS
                .iter()
                .find(|(name, _)| *name == field)
                .map(|(_, keys)| *keys),
        }
    }

    /// Whether only one manager can own a map, as a whole. Additional fields from others are then a difference.
    #[must_use]
    pub(crate) fn is_atomic(self, field: &str) -> bool {
        self.builtin && ATOMIC.contains(&field)
    }

    /// Whether the value of a field is compared by amount.
    #[must_use]
    pub(crate) fn is_quantity(self, field: &str) -> bool {
        let plain = matches!(
            self.kind,
            "ConfigMap" | "Secret" | "CustomResourceDefinition"
        );
        self.builtin && !plain && QUANTITIES.contains(&field)
    }

    /// Whether the server may omit a value that was sent.
    #[must_use]
    pub fn may_be_absent(self, field: &str, value: &Value) -> bool {
        let zero = match value {
            Value::Bool(value) => !value,
            Value::String(text) => text.is_empty(),
            _ => return is_empty(value),
        };
        zero && self.builtin && ZERO_DROPPED.contains(&field)
    }

    /// Whether the server fills in a value.
    #[must_use]
    pub(crate) fn is_assigned(self, field: &str, value: &Value) -> bool {
        self.builtin && self.kind == "Service" && field == "clusterIP" && value == ""
    }
}

/// Whether the generation of a kind, if it has one, increases with every change. That of a PriorityClass stays 1.
pub(crate) fn has_reliable_generation(kind: &str) -> bool {
    kind != "PriorityClass"
}

/// Null, an empty list, or a map that contains only such values. All of them mean "not set".
#[must_use]
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Object(map) => map.values().all(is_empty),
        Value::Array(list) => list.is_empty(),
        _ => false,
    }
}

/// The values that distinguish an item from the others; none if it lacks one of the keys.
#[must_use]
pub(crate) fn identity(item: &Value, keys: &[&str]) -> Option<Vec<Value>> {
    keys.iter()
        .map(|key| match item.get(key) {
            None if *key == "protocol" => Some("TCP".into()),
            found => found.cloned(),
        })
        .collect()
}

/// The identities of all items; none if one lacks a key or two are equal.
#[must_use]
pub(crate) fn identities(items: &[Value], keys: &[&str]) -> Option<Vec<Vec<Value>>> {
    let all: Vec<_> = items
        .iter()
        .map(|item| identity(item, keys))
        .collect::<Option<_>>()?;
    let mut seen = std::collections::HashSet::with_capacity(all.len());
    all.iter()
        .all(|identity| seen.insert(format!("{identity:?}")))
        .then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::id_for;
    use serde_json::json;

    #[test]
    fn merge_keys_are_known_only_for_builtin_kinds() {
        let (service, deployment, custom) = (
            id_for("v1", "Service"),
            id_for("apps/v1", "Deployment"),
            id_for("example.com/v1", "Thing"),
        );
        let ports = [json!({"containerPort": 80})];
        assert_eq!(
            Schema::of(&service).keys("ports", &[]),
            Some(&["port", "protocol"][..])
        );
        assert_eq!(
            Schema::of(&deployment).keys("ports", &ports),
            Some(&["containerPort", "protocol"][..])
        );
        assert_eq!(Schema::of(&deployment).keys("args", &[]), None);
        assert_eq!(Schema::of(&custom).keys("containers", &[]), None);
        assert_eq!(
            Schema::of(&id_for("networking.k8s.io/v1", "NetworkPolicy"))
                .keys("ports", &[json!({"port": 1})]),
            None
        );
    }

    #[test]
    fn duplicate_or_missing_merge_keys_yield_no_identities() {
        let keys = ["port", "protocol"];
        let items = |list: Value| list.as_array().cloned().unwrap();
        let udp = json!([{"port": 1}, {"port": 1, "protocol": "UDP"}]);
        assert!(identities(&items(udp), &keys).is_some());
        let same = json!([{"port": 1}, {"port": 1, "protocol": "TCP"}]);
        assert!(identities(&items(same), &keys).is_none());
        assert!(identities(&items(json!([{}])), &keys).is_none());
    }
}

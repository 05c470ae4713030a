//! Hashes of snapshots in KubeFleet's format. With them, KubeFleet's hub and this one recognize each other's
//! snapshots, so that a change from one hub to the other rolls out nothing.
//!
//! | snapshot of | hashed content |
//! |---|---|
//! | resources | `{"selectedResources":[…]}`, with sorted keys |
//! | a policy | the policy without `numberOfClusters`, with the fields in the order of KubeFleet's Go types |
//! | an override | its spec, in the same way |
//!
//! A hash is the SHA-256 of compact JSON as written by Go, which also escapes `<`, `>` and `&`.

use std::io;

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};
use serde_json::ser::Formatter;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use windlass_api::placement::PlacementPolicy;

use crate::digest::Digest;

/// Fields of policies and overrides, in an order that matches all Go types that contain them.
const FIELDS: [&str; 42] = [
    "placement",
    "clusterResourceSelectors",
    "resourceSelectors",
    "policy",
    "overrideRules",
    "clusterSelector",
    "overrideType",
    "jsonPatchOverrides",
    "op",
    "path",
    "placementType",
    "clusterNames",
    "numberOfClusters",
    "affinity",
    "topologySpreadConstraints",
    "tolerations",
    "clusterAffinity",
    "requiredDuringSchedulingIgnoredDuringExecution",
    "preferredDuringSchedulingIgnoredDuringExecution",
    "clusterSelectorTerms",
    "weight",
    "preference",
    "group",
    "version",
    "kind",
    "name",
    "labelSelector",
    "propertySelector",
    "propertySorter",
    "selectionScope",
    "scope",
    "matchLabels",
    "matchExpressions",
    "sortOrder",
    "key",
    "operator",
    "values",
    "value",
    "effect",
    "maxSkew",
    "topologyKey",
    "whenUnsatisfiable",
];
/// Fields that Go writes even if they are empty.
const KEPT: [&str; 2] = ["clusterSelectorTerms", "group"];
/// Fields with keys that users can choose. Go sorts these.
const FREE: [&str; 2] = ["matchLabels", "value"];

/// Hash of a resource snapshot with these objects, in KubeFleet's format.
#[must_use]
pub fn resource_hash<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Digest {
    let mut hasher = Sha256::new();
    hasher.update(r#"{"selectedResources":["#);
    for (at, object) in objects.into_iter().enumerate() {
        if at > 0 {
            hasher.update(",");
        }
        match with_namespace_finalizers(object) {
            Some(object) => hash_as_go_json(&mut hasher, &object, FieldOrder::Sorted),
            None => hash_as_go_json(&mut hasher, object, FieldOrder::Sorted),
        }
    }
    hasher.update("]}");
    Digest::of_hash(hasher.finalize().into())
}

/// Whether this is a Namespace.
#[must_use]
pub fn is_namespace(object: &Value) -> bool {
    object["kind"] == "Namespace" && object["apiVersion"] == "v1"
}

/// Adds the spec that every Namespace has to one that was stored without it.
fn with_namespace_finalizers(object: &Value) -> Option<Value> {
    (is_namespace(object) && object.get("spec").is_none()).then(|| {
        let mut object = object.clone();
        object["spec"] = json!({ "finalizers": ["kubernetes"] });
        object
    })
}

/// Whether the key of a label or annotation belongs to Kubernetes or KubeFleet.
#[must_use]
pub fn is_reserved(key: &str) -> bool {
    let domains = ["kubernetes.io/", "k8s.io/", "kubernetes-fleet.io/"];
    domains.iter().any(|domain| key.contains(domain))
}

/// The hash that KubeFleet's agent writes on an object when it applies this manifest.
#[must_use]
pub fn manifest_hash(manifest: &Value) -> Digest {
    let unreserved = |field: &str| {
        let map = manifest["metadata"][field].as_object();
        let mut map = map.cloned().unwrap_or_default();
        map.retain(|key, _| !is_reserved(key));
        map
    };
    let mut fields = manifest.as_object().cloned().unwrap_or_default();
    fields.remove("status");
    let mut object = Value::Object(fields);
    object["metadata"] = json!({
        "labels": unreserved("labels"), "annotations": unreserved("annotations"),
        "finalizers": [], "managedFields": [], "ownerReferences": [],
    });
    for template in [
        "/spec/template/metadata",
        "/spec/jobTemplate/spec/template/metadata",
    ] {
        if let Some(Value::Object(metadata)) = object.pointer_mut(template) {
            metadata.remove("creationTimestamp");
        }
    }
    let mut hasher = Sha256::new();
    hash_as_go_json(&mut hasher, &object, FieldOrder::Sorted);
    Digest::of_hash(hasher.finalize().into())
}

/// Hash of a policy snapshot. It omits the number of PickN, because scaling makes no new snapshot.
#[must_use]
pub fn policy_hash(policy: Option<&PlacementPolicy>) -> Digest {
    let policy = policy.cloned().map(|policy| PlacementPolicy {
        number_of_clusters: None,
        ..policy
    });
    spec_hash(&policy)
}

/// Hash of a policy, or of an override's spec. Snapshots contain its text, which the API encodes in base64.
#[must_use]
pub fn spec_hash(spec: &impl Serialize) -> Digest {
    let mut hasher = Sha256::new();
    let value = serde_json::to_value(spec).unwrap_or_default();
    hash_as_go_json(&mut hasher, &value, FieldOrder::Declared);
    Digest::of_hash(hasher.finalize().into())
}

/// The order of an object's fields.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldOrder {
    /// Sorted by name, as Go writes maps.
    Sorted,
    /// As in [`FIELDS`], without empty fields: for Go structs.
    Declared,
}

fn hash_as_go_json(hasher: &mut Sha256, value: &Value, order: FieldOrder) {
    let mut serializer = serde_json::Serializer::with_formatter(hasher, GoJsonFormatter);
    // This can't fail, because a hasher accepts all bytes, and keys are texts.
    let _ = OrderedJson(value, order).serialize(&mut serializer);
}

struct OrderedJson<'a>(&'a Value, FieldOrder);

impl Serialize for OrderedJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(value, order) = *self;
        match value {
            Value::Array(items) => {
                serializer.collect_seq(items.iter().map(|i| OrderedJson(i, order)))
            }
            Value::Object(fields) => {
                let is_patch = order == FieldOrder::Declared && fields.contains_key("op");
                // Go writes the value of a patch even if there is none.
                let no_value = is_patch && !fields.contains_key("value");
                let mut fields: Vec<(&String, &Value)> = fields.iter().collect();
                if order == FieldOrder::Declared && !is_patch {
                    fields.retain(|(key, value)| !is_omitted(key, value));
                }
                fields.sort_unstable_by_key(|(key, _)| (order.rank(key), *key));
                let mut map = serializer.serialize_map(None)?;
                for (key, value) in fields {
                    let free = FREE.contains(&key.as_str());
                    let order = if free { FieldOrder::Sorted } else { order };
                    map.serialize_entry(key, &OrderedJson(value, order))?;
                }
                if no_value {
                    map.serialize_entry("value", &())?;
                }
                map.end()
            }
            plain => plain.serialize(serializer),
        }
    }
}

impl FieldOrder {
    fn rank(self, field: &str) -> usize {
        let known = || FIELDS.iter().position(|known| *known == field);
        match self {
            Self::Sorted => 0,
            Self::Declared => known().unwrap_or(FIELDS.len()),
        }
    }
}

/// Whether Go's `omitempty` drops this field.
fn is_omitted(field: &str, value: &Value) -> bool {
    let is_empty = match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        // All other objects are pointers to structs.
        Value::Object(fields) => fields.is_empty() && FREE.contains(&field),
        Value::Bool(_) | Value::Number(_) => false,
    };
    is_empty && !KEPT.contains(&field)
}

/// Writes JSON as Go does.
struct GoJsonFormatter;

impl Formatter for GoJsonFormatter {
    fn write_string_fragment<W: io::Write + ?Sized>(
        &mut self,
        writer: &mut W,
        fragment: &str,
    ) -> io::Result<()> {
        const ESCAPED: [char; 5] = ['<', '>', '&', '\u{2028}', '\u{2029}'];
        let mut rest = fragment;
        while let Some(at) = rest.find(ESCAPED) {
            let (plain, tail) = rest.split_at(at);
            let mut tail = tail.chars();
            let escaped = tail.next().map_or(0, u32::from);
            write!(writer, "{plain}\\u{escaped:04x}")?;
            rest = tail.as_str();
        }
        writer.write_all(rest.as_bytes())
    }

    fn write_f64<W: io::Write + ?Sized>(&mut self, writer: &mut W, value: f64) -> io::Result<()> {
        let size = value.abs();
        if size == 0.0 || (1e-6..1e21).contains(&size) {
            return write!(writer, "{value}");
        }
        let text = format!("{value:e}");
        // Go writes large exponents with a sign.
        let sign = if size >= 1e21 { "e+" } else { "e" };
        writer.write_all(text.replacen('e', sign, 1).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn go(value: &Value, order: FieldOrder) -> String {
        let mut text = Vec::new();
        let mut serializer = serde_json::Serializer::with_formatter(&mut text, GoJsonFormatter);
        OrderedJson(value, order)
            .serialize(&mut serializer)
            .unwrap();
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn json_is_written_as_go_writes_it() {
        for (value, text) in [
            (
                json!("a<b>&c\u{2028}é\n\u{1}\""),
                r#""a\u003cb\u003e\u0026c\u2028é\n\u0001\"""#,
            ),
            (
                json!([1, -2, 1.0, 0.5, 1e-6, 1.5e-7, 1e20]),
                "[1,-2,1,0.5,0.000001,1.5e-7,100000000000000000000]",
            ),
            (json!([1e21, -2.5e21]), "[1e+21,-2.5e+21]"),
            (
                json!({"b": [], "a": {"<": null}}),
                r#"{"a":{"\u003c":null},"b":[]}"#,
            ),
        ] {
            assert_eq!(go(&value, FieldOrder::Sorted), text);
        }
    }

    #[test]
    fn structs_are_written_in_go_field_order_without_empty_fields() {
        for (value, text) in [
            (
                json!({"affinity": {}, "clusterNames": [], "placementType": "PickAll",
                       "tolerations": [{"effect": "", "value": "v", "operator": "Equal", "key": "k"}]}),
                r#"{"placementType":"PickAll","affinity":{},"tolerations":[{"key":"k","operator":"Equal","value":"v"}]}"#,
            ),
            (
                json!({"labelSelector": {"matchExpressions": [{"values": ["x"], "operator": "In", "key": "a"}],
                                         "matchLabels": {"operator": "1", "key": "", "a": "2"}}}),
                r#"{"labelSelector":{"matchLabels":{"a":"2","key":"","operator":"1"},"matchExpressions":[{"key":"a","operator":"In","values":["x"]}]}}"#,
            ),
            (
                json!({"propertySorter": {"sortOrder": "Ascending", "name": "p"}, "propertySelector":
                       {"matchExpressions": [{"values": ["1"], "operator": "Gt", "name": "p"}]}}),
                r#"{"propertySelector":{"matchExpressions":[{"name":"p","operator":"Gt","values":["1"]}]},"propertySorter":{"name":"p","sortOrder":"Ascending"}}"#,
            ),
            (
                json!([{"path": "/a", "op": "remove"}, {"value": {"op": "", "a": []}, "path": "/b", "op": "add"},
                       {"value": "", "path": "/c", "op": "add"}]),
                r#"[{"op":"remove","path":"/a","value":null},{"op":"add","path":"/b","value":{"a":[],"op":""}},{"op":"add","path":"/c","value":""}]"#,
            ),
            (
                json!({"version": "v1", "kind": "Namespace", "group": "", "name": "n", "selectionScope": "S"}),
                r#"{"group":"","version":"v1","kind":"Namespace","name":"n","selectionScope":"S"}"#,
            ),
        ] {
            assert_eq!(go(&value, FieldOrder::Declared), text);
        }
    }

    /// Objects that a KubeFleet hub has stored, with their hashes.
    #[test]
    fn policy_and_override_hashes_match_kubefleet() {
        for (policy, hash) in [
            (
                json!({"placementType": "PickAll"}),
                "8cc57dee59684ff88766e26936c8fb125f4bde234a2beb5c54aded4569db0d5a",
            ),
            (
                json!({"affinity": {"clusterAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"preference": {"labelSelector": {"matchLabels": {"env": "prod"}}}, "weight": 20}], "requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": [{"labelSelector": {"matchExpressions": [{"key": "env", "operator": "In", "values": ["prod", "canary"]}]}}]}}}, "numberOfClusters": 2, "placementType": "PickN", "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "region", "whenUnsatisfiable": "DoNotSchedule"}]}),
                "5e279aff96be88bd5c1c35486ae4a7281a05746cd700de1fc36ff7e5d37b10d0",
            ),
            (
                json!({"clusterNames": ["kind-cluster-1", "kind-cluster-3"], "placementType": "PickFixed"}),
                "c40c8055bad7bb9cbdcde5c1e1c4a2c6f61635b82a7653996a05c10aaa3dc93a",
            ),
            (
                json!({"numberOfClusters": 2, "placementType": "PickN"}),
                "479f405eb7808cfc58366b2648680a3a815ef914fe6756ae8df0d6f74885416a",
            ),
        ] {
            let policy: PlacementPolicy = serde_json::from_value(policy).unwrap();
            assert_eq!(policy_hash(Some(&policy)).to_string(), hash);
        }
        assert_eq!(policy_hash(None), Digest::of_bytes(b"null"));
        for (spec, hash) in [
            (
                json!({"clusterResourceSelectors": [{"group": "", "kind": "Namespace", "name": "shop", "selectionScope": "NamespaceWithResources", "version": "v1"}], "placement": {"name": "shop", "scope": "Cluster"}, "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": "canary"}}}]}, "jsonPatchOverrides": [{"op": "add", "path": "/metadata/labels/ring", "value": "canary"}], "overrideType": "JSONPatch"}]}}),
                "0e26eadb8bacf4b506f3691aa6241f494c2d0fe28c490a082d78af8d7e4e1dbf",
            ),
            (
                json!({"clusterResourceSelectors": [{"group": "", "kind": "Namespace", "name": "shop", "selectionScope": "NamespaceWithResources", "version": "v1"}], "placement": {"name": "shop", "scope": "Cluster"}, "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": "canary"}}}]}, "jsonPatchOverrides": [{"op": "add", "path": "/metadata/annotations", "value": {"ring": "canary"}}], "overrideType": "JSONPatch"}]}}),
                "3bf498048adeb9fea5df0f37ff8a8e6a5541edd98d9c450ebe05dc7eafaf640e",
            ),
            (
                json!({"placement": {"name": "shop", "scope": "Cluster"}, "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": "prod"}}}]}, "jsonPatchOverrides": [{"op": "replace", "path": "/spec/replicas", "value": 2}], "overrideType": "JSONPatch"}]}, "resourceSelectors": [{"group": "apps", "kind": "Deployment", "name": "web", "version": "v1"}]}),
                "a5d0fdd3fe3d6875fbb732c65137aca48c7b6cf42e8a772dfaef86dcbda29eab",
            ),
        ] {
            assert_eq!(spec_hash(&spec).to_string(), hash);
        }
    }
}

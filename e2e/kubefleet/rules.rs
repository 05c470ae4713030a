//! The rules by which a KubeFleet hub considers a snapshot up to date. They are implemented independently, on plain
//! JSON, so that a bug in the product isn't repeated here.

use k8s_openapi::ByteString;
use serde_json::Value;
use windlass_status::digest::Digest;
use windlass_tests::Fleet;

/// Serializes a value with sorted keys.
fn sorted(value: &Value) -> String {
    match value {
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(sorted).collect();
            format!("[{}]", items.join(","))
        }
        Value::Object(fields) => {
            let mut fields: Vec<String> = fields
                .iter()
                .map(|(key, value)| format!("\"{key}\":{}", sorted(value)))
                .collect();
            fields.sort();
            format!("{{{}}}", fields.join(","))
        }
        plain => plain.to_string(),
    }
}

/// An object of the hub as KubeFleet selects it.
fn selected(fleet: &Fleet, what: &str) -> String {
    let text = fleet.kubectl("hub", &format!("get {what} -o json"));
    let mut object: Value = serde_json::from_str(&text).unwrap();
    object.as_object_mut().unwrap().remove("status");
    let meta = object["metadata"].as_object_mut().unwrap();
    meta.retain(|key, _| ["name", "namespace", "labels"].contains(&key.as_str()));
    sorted(&object)
}

/// Whether KubeFleet would consider a ClusterResourcePlacement's latest resource snapshot to match these objects. They
/// must be in KubeFleet's order.
pub(super) fn is_latest_of(fleet: &Fleet, placement: &str, objects: &[&str]) -> bool {
    let objects: Vec<String> = objects.iter().map(|what| selected(fleet, what)).collect();
    let text = format!("{{\"selectedResources\":[{}]}}", objects.join(","));
    let hash = latest(fleet, "crs", placement);
    let hash = &hash["metadata"]["annotations"]["kubernetes-fleet.io/resource-hash"];
    *hash == Digest::of_bytes(text.as_bytes()).to_string()
}

/// Whether KubeFleet would consider the latest policy snapshot to match this policy. The policy must be serialized as
/// in Go.
pub(super) fn is_policy_of(fleet: &Fleet, placement: &str, policy: &str) -> bool {
    let hash = latest(fleet, "csps", placement)["spec"]["policyHash"].clone();
    let ByteString(hash) = serde_json::from_value(hash).unwrap();
    hash == Digest::of_bytes(policy.as_bytes()).to_string().as_bytes()
}

/// The snapshot that is labelled as the latest. There must be exactly one.
pub(super) fn latest(fleet: &Fleet, kind: &str, placement: &str) -> Value {
    let of = format!("kubernetes-fleet.io/parent-CRP={placement}");
    let list = format!("get {kind} -l {of},kubernetes-fleet.io/is-latest-snapshot=true -o json");
    let list: Value = serde_json::from_str(&fleet.kubectl("hub", &list)).unwrap();
    let items = list["items"].as_array().unwrap();
    assert_eq!(items.len(), 1, "{kind} of {placement}");
    items[0].clone()
}

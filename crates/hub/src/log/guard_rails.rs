//! Finds out since when a guard rail has verified the names of users. It is read for each entry with a name, which is
//! cheaper than six watches, and never outdated.

use jiff::{SignedDuration, Timestamp};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::json;
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::log::GuardRail;

/// How long the API servers may need to enforce a policy.
const SPREADING: SignedDuration = SignedDuration::from_secs(5);

/// None if it is not in force.
pub(super) async fn in_force_since(
    hub: &Writer,
    rail: GuardRail,
) -> Result<Option<Timestamp>, ApiError> {
    let name = match rail {
        GuardRail::Decisions => "windlass-decisions",
        GuardRail::Approvals => "windlass-approvals",
        GuardRail::Skips => "windlass-skips",
    };
    let get = async |kind| {
        let kind = GroupVersionKind::gvk("admissionregistration.k8s.io", "v1", kind);
        hub.get_dyn(&ApiResource::from_gvk(&kind), None, name).await
    };
    let Some(policy) = get("ValidatingAdmissionPolicy").await? else {
        return Ok(None);
    };
    let binding = get("ValidatingAdmissionPolicyBinding").await?;
    Ok(binding.and_then(|binding| enforced_since(rail, &policy, &binding)))
}

fn enforced_since(
    rail: GuardRail,
    policy: &DynamicObject,
    binding: &DynamicObject,
) -> Option<Timestamp> {
    let spec = &binding.data["spec"];
    let denies = spec["validationActions"]
        .as_array()?
        .contains(&json!("Deny"))
        && spec["matchResources"].is_null()
        && spec["policyName"].as_str() == policy.metadata.name.as_deref();
    // Guard rails are optional, and administrators apply and edit them apart from the hub. A policy that doesn't name
    // this key lets anybody stop a run in another's name.
    let is_complete =
        rail != GuardRail::Decisions || policy.data["spec"].to_string().contains(keys::STATE_BY);
    // Nothing shows what was admitted before the last change.
    let changed = |object: &DynamicObject| {
        let writes = object.metadata.managed_fields.iter().flatten();
        let writes = writes.filter(|it| it.subresource.as_ref().is_none_or(String::is_empty));
        let times = writes.filter_map(|it| it.time.as_ref());
        let times = times.chain(&object.metadata.creation_timestamp);
        times.map(|it| it.0).max()
    };
    let since = changed(policy)?.max(changed(binding)?);
    since
        .checked_add(SPREADING)
        .ok()
        .filter(|_| denies && is_complete)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn log_trusts_a_guard_rail_since_its_last_change() {
        let object = |spec: &Value, subresource: &str| -> DynamicObject {
            let write = json!({"time": "2026-01-02T00:00:00Z", "subresource": subresource});
            let metadata = json!({"name": "p", "creationTimestamp": "2026-01-01T00:00:00Z", "managedFields": [write]});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
        };
        let current = json!({"variables": [keys::STATE_BY]});
        let denies = json!({"policyName": "p", "validationActions": ["Deny"]});
        let warns = json!({"policyName": "p", "validationActions": ["Warn"]});
        let other = json!({"policyName": "q", "validationActions": ["Deny"]});
        let partly =
            json!({"policyName": "p", "validationActions": ["Deny"], "matchResources": {}});
        for (policy, binding, written, expected) in [
            (&current, &denies, "status", Some("2026-01-01T00:00:05Z")),
            (&current, &denies, "", Some("2026-01-02T00:00:05Z")),
            (&json!({}), &denies, "", None),
            (&current, &warns, "", None),
            (&current, &other, "", None),
            (&current, &partly, "", None),
        ] {
            let (policy, binding) = (object(policy, "status"), object(binding, written));
            let since = enforced_since(GuardRail::Decisions, &policy, &binding);
            assert_eq!(since.map(|it| it.to_string()).as_deref(), expected);
        }
    }
}

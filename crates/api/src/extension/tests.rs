use serde_json::json;

use super::*;
use crate::placement::PlacementStatus;
use crate::scoped::{Binding, Placement};
use crate::status_copy::ClusterResourcePlacementStatus;
use crate::work::{AppliedWork, ExtendedAppliedWork};

fn condition(type_: &str) -> Value {
    json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"})
}

fn round_trip<T: Serialize + DeserializeOwned>(stored: &Value) -> Value {
    json!(serde_json::from_str::<T>(&stored.to_string()).unwrap())
}

fn status(type_: &str, failed_index: Option<u64>) -> Extended<PlacementStatus> {
    let stored = json!({"conditions": [condition(type_)], "failedResourceIndex": failed_index});
    serde_json::from_value(stored).unwrap()
}

/// Checks that `Extended<K>` keeps these fields of a status, and that `K` drops them.
fn assert_extends<K>(mut stored: Value, status: &str, mut fields: Value)
where
    K: Extensible + Serialize + DeserializeOwned,
    Extended<K>: Serialize + DeserializeOwned,
{
    assert_eq!(round_trip::<Extended<K>>(&stored), stored);
    stored[status] = json!({"conditions": [condition("A")]});
    let released = stored.clone();
    fields["conditions"] = json!([condition("A")]);
    stored[status] = fields;
    let extended = stored.clone();
    stored[status]["unknownField"] = json!([1]);
    assert_eq!(round_trip::<Extended<K>>(&stored), extended);
    assert_eq!(round_trip::<K>(&stored), released);
}

#[test]
fn extended_objects_add_only_their_fields_to_the_released_form() {
    let workload = json!({"key": "Deployment.apps/a/b", "replicas": 2, "conflict": "Autoscaler"});
    let fields = json!({"observedReplicas": {"divided": [workload]}});
    assert_extends::<Binding>(json!(Binding::default()), "status", fields);
    let fields = json!({"failedResourceIndex": 0, "omitted": {"clusters": 2, "resources": 0}});
    assert_extends::<Placement>(json!(Placement::default()), "status", fields.clone());
    let copy =
        json!({"metadata": {}, "sourceStatus": {}, "lastUpdatedTime": "2026-01-01T00:00:00Z"});
    assert_extends::<ClusterResourcePlacementStatus>(copy, "sourceStatus", fields);
}

#[test]
fn status_is_not_written_only_to_add_a_field_with_a_legacy_form() {
    for (new, stored, is_stored) in [
        (status("A", Some(1)), status("A", Some(1)), true),
        (status("A", Some(1)), status("A", None), true),
        (status("A", Some(1)), status("B", None), false),
        (status("A", Some(1)), status("A", Some(2)), false),
        (status("A", None), status("A", Some(1)), false),
    ] {
        assert_eq!(
            new.is_stored_as(&stored.released, &stored.extension),
            is_stored,
            "{new:?} over {stored:?}"
        );
    }
    assert!(!adds_only_legacy_facts(
        &json!({"laterField": 1}),
        &json!({})
    ));
}

#[test]
fn extended_applied_work_adds_only_its_field_to_the_released_form() {
    let mut stored = json!(AppliedWork::new("w", Default::default()));
    assert_eq!(round_trip::<ExtendedAppliedWork>(&stored), stored);
    stored["status"] = json!({"appliedResources": [{"ordinal": 0}], "digest": "d"});
    let released = stored.clone();
    stored["status"]["appliedVersion"] = json!({"digest": "d"});
    assert_eq!(round_trip::<ExtendedAppliedWork>(&stored), stored);
    assert_eq!(round_trip::<AppliedWork>(&stored), released);
}

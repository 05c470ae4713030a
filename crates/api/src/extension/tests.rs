use serde_json::json;

use super::*;
use crate::binding::BindingStatus;
use crate::placement::PlacementStatus;
use crate::work::{AppliedWork, ExtendedAppliedWork};

fn condition(type_: &str) -> Value {
    json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"})
}

fn round_trip<T: Serialize + DeserializeOwned>(stored: &Value) -> Value {
    json!(serde_json::from_str::<T>(&stored.to_string()).unwrap())
}

fn status(type_: &str, failed_index: Option<u64>) -> PlacementStatus {
    let stored = json!({"conditions": [condition(type_)], "failedResourceIndex": failed_index});
    serde_json::from_value(stored).unwrap()
}

#[test]
fn released_types_keep_the_further_fields() {
    let workload = json!({"key": "Deployment.apps/a/b", "replicas": 2, "conflict": "Autoscaler"});
    for stored in [
        json!({}),
        json!({"conditions": []}),
        json!({"conditions": [condition("A")], "observedDigest": "d", "observedReplicas": {"divided": [workload]}}),
    ] {
        assert_eq!(round_trip::<BindingStatus>(&stored), stored);
    }
    let stored = json!({"conditions": [condition("A")], "failedResourceIndex": 0,
        "omitted": {"clusters": 2, "resources": 0}});
    assert_eq!(round_trip::<PlacementStatus>(&stored), stored);
}

#[test]
fn status_without_further_fields_has_only_its_conditions() {
    let mut cleared = status("A", Some(1));
    cleared.update_extension(|it| it.failed_resource_index = None);
    for status in [cleared, status("A", None)] {
        assert_eq!(json!(status.conditions), json!([condition("A")]));
    }
}

#[test]
fn carrier_that_a_program_has_stored_as_a_condition_is_ignored() {
    let stored = json!({"conditions": status("A", Some(1)).conditions, "laterField": 1});
    assert_eq!(
        round_trip::<PlacementStatus>(&stored),
        json!({"conditions": [condition("A")]})
    );
}

#[test]
fn equality_depends_on_the_fields_and_not_on_the_position_of_the_carrier() {
    let mut moved = status("A", Some(1));
    moved.conditions.as_mut().unwrap().reverse();
    assert_eq!(moved, status("A", Some(1)));
    assert_ne!(moved, status("A", Some(2)));
    assert_ne!(moved, status("A", None));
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
            new.is_stored_as(&stored),
            is_stored,
            "{new:?} over {stored:?}"
        );
    }
    let mut later = status("A", None);
    pack(&json!({"laterField": 1}), &mut later.conditions);
    assert!(!later.is_stored_as(&status("A", None)));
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

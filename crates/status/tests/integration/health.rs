//! Tests the health of objects.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod overrides;
mod tracking;

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_status::health::{assess, is_scaled_to_zero};
use windlass_status::kstatus::Status::{Current, InProgress, Unknown};
use windlass_status::kstatus::compute;

fn now() -> Timestamp {
    Timestamp::from_second(1_800_000_000).unwrap()
}

/// An object with these conditions, each as type, status and reason.
fn says(list: &[(&str, &str, &str)]) -> Value {
    let conditions: Vec<Value> = list
        .iter()
        .map(|(kind, status, reason)| json!({"type": kind, "status": status, "reason": reason}))
        .collect();
    json!({"status": {"conditions": conditions}})
}

/// Argo's Rollouts use this form, which kstatus can't read.
#[test]
fn an_observed_generation_may_be_a_string_of_digits() {
    for (observed, available, expected) in [
        ("2", "True", Current),
        ("2", "False", InProgress),
        ("1", "True", InProgress),
        ("x2", "True", Unknown),
        ("", "True", Unknown),
    ] {
        let rollout = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": {"generation": 2},
            "status": {"observedGeneration": observed, "conditions": [{"type": "Available", "status": available}]}});
        let status = assess(&rollout, now()).verdict.status;
        assert_eq!(status, expected, "{observed:?} {available}");
        assert_eq!(compute(&rollout, now()).status, Unknown);
    }
}

#[test]
fn health_message_explains_why_an_object_is_not_ready() {
    let said = |object: Value| assess(&object, now()).why();
    let with = |condition: Value| {
        json!({"apiVersion": "x.io/v1", "kind": "Foo", "metadata": {"generation": 2},
               "status": {"conditions": [condition]}})
    };
    let stalled = |reason: &str, message: &str| {
        with(json!({"type": "Stalled", "status": "True", "reason": reason, "message": message}))
    };
    for (reason, message, expected) in [
        ("R", "m", "R: m"),
        ("", "m", "m"),
        ("R", "", "R"),
        ("", "", "it reports that it is not ready"),
    ] {
        assert_eq!(said(stalled(reason, message)), expected);
    }
    let stale = json!({"type": "Ready", "status": "True", "reason": "Ok", "observedGeneration": 1});
    assert_eq!(
        said(with(stale)),
        "condition Ready is for generation 1, but the latest is 2"
    );
    let mut unseen = with(json!({"type": "Ready", "status": "True"}));
    unseen["status"]["observedGeneration"] = json!(1);
    assert_eq!(
        said(unseen),
        "its controller has seen generation 1, but the latest is 2"
    );
}

#[test]
fn scaled_to_zero_requires_a_ready_condition_with_matching_reason() {
    for (status, reason, expected) in [
        ("True", "ScaledToZero", true),
        ("True", "RuntimeReady", false),
        ("False", "ScaledToZero", false),
    ] {
        let object = says(&[("Ready", status, reason)]);
        assert_eq!(is_scaled_to_zero(&object), expected, "{status} {reason}");
    }
}

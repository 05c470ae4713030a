use serde_json::json;

use super::super::Availability::{Available, Failed, NotYet};
use super::super::{EVENTS, assess};
use crate::testing::id;

#[test]
fn job_is_available_from_the_start_of_its_pod_unless_it_fails() {
    let ended = |type_| json!({"ready": 1, "conditions": [{"type": type_, "status": "True", "message": "why"}]});
    let waits = || {
        NotYet(format!(
            "none of its Pods is ready or has succeeded{EVENTS}"
        ))
    };
    let suspended = NotYet("it is suspended; resume it, or add a health rule for Jobs".to_owned());
    #[rustfmt::skip]
    let rows = [
        ("new", false, json!({}), waits()),
        ("pending", false, json!({"active": 1, "ready": 0, "uncountedTerminatedPods": {}}), waits()),
        ("between two attempts", false, json!({"failed": 1, "ready": 0}), waits()),
        ("suspended", true, json!({}), suspended),
        ("running", false, json!({"active": 2, "ready": 1}), Available),
        ("just done", false, json!({"uncountedTerminatedPods": {"succeeded": ["uid"]}}), Available),
        ("between two Pods", false, json!({"active": 1, "succeeded": 1}), Available),
        ("nothing to do", false, json!({"conditions": [{"type": "Complete", "status": "True"}]}), Available),
        ("failing", false, ended("FailureTarget"), Failed("why".to_owned())),
        ("failed", false, ended("Failed"), Failed("why".to_owned())),
    ];
    for (about, suspend, status, expected) in rows {
        let live = json!({"metadata": {}, "spec": {"suspend": suspend}, "status": status});
        let live = serde_json::from_value(live).unwrap();
        assert_eq!(assess(&id("batch", "Job"), &live), expected, "{about}");
    }
}

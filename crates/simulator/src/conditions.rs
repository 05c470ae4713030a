//! Builds status conditions.

use serde_json::{Value, json};
use windlass_cluster::clock;

pub(crate) fn condition(type_: &str, status: bool, reason: &str, message: &str) -> Value {
    let status = if status { "True" } else { "False" };
    json!({ "type": type_, "status": status, "reason": reason, "message": message,
        "lastTransitionTime": clock::now().to_string() })
}

/// Returns `new`, with the old `lastTransitionTime` for each condition whose status has not changed.
pub(crate) fn keep_transition_times(old: &Value, mut new: Value) -> Value {
    for condition in new.as_array_mut().into_iter().flatten() {
        let same =
            |old: &&Value| old["type"] == condition["type"] && old["status"] == condition["status"];
        let time = old
            .as_array()
            .and_then(|old| old.iter().find(same)?.get("lastTransitionTime").cloned());
        if let Some(time) = time {
            condition["lastTransitionTime"] = time;
        }
    }
    new
}

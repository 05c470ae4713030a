//! What the tests of all kinds share.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) fn condition(type_: &str, reason: &str, message: &str) -> Value {
    json!({"type": type_, "status": "True", "reason": reason, "message": message,
        "lastTransitionTime": "2026-01-01T00:00:00Z"})
}

/// A stored object after its conversion. A second conversion must change nothing.
pub(crate) fn upgraded<K: Serialize + DeserializeOwned + 'static>(stored: Value) -> Value {
    let mut object: K = serde_json::from_value(stored).unwrap();
    crate::upgrade(&mut object);
    let once = json!(object);
    crate::upgrade(&mut object);
    assert_eq!(json!(object), once);
    once
}

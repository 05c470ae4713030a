//! Decides from the live object whether a write with a lost response was executed.

use serde_json::Value;

/// Whether a live object is the one that was sent, because it contains everything that was sent. The server may have
/// added defaults and its own metadata. A create does not write the status.
pub(super) fn reflects_sent_object(live: &Value, sent: &Value) -> bool {
    let Some(sent) = sent.as_object() else {
        return false;
    };
    sent.iter()
        .filter(|(field, _)| *field != "status")
        .all(|(field, sent)| {
            let live = live.get(field).unwrap_or(&Value::Null);
            contains(live, sent)
        })
}

fn contains(live: &Value, sent: &Value) -> bool {
    match (live, sent) {
        (Value::Object(live), Value::Object(sent)) => sent
            .iter()
            .all(|(field, sent)| contains(live.get(field).unwrap_or(&Value::Null), sent)),
        (Value::Array(live), Value::Array(sent)) => {
            live.len() == sent.len()
                && live
                    .iter()
                    .zip(sent)
                    .all(|(live, sent)| contains(live, sent))
        }
        // An empty value may not have been stored.
        (Value::Null, Value::Array(sent)) => sent.is_empty(),
        (Value::Null, Value::Object(sent)) => {
            sent.values().all(|sent| contains(&Value::Null, sent))
        }
        _ => live == sent,
    }
}

/// The resourceVersion of an object.
pub(super) fn version(object: &Value) -> Option<&str> {
    object.pointer("/metadata/resourceVersion")?.as_str()
}

/// Whether the live object's UID differs from `uid`.
pub(super) fn has_different_uid(live: &Value, uid: Option<&str>) -> bool {
    let live = live.pointer("/metadata/uid").and_then(Value::as_str);
    live.is_some() && uid.is_some() && live != uid
}

/// Whether an object is being deleted.
pub(super) fn is_terminating(live: &Value) -> bool {
    live.pointer("/metadata/deletionTimestamp")
        .is_some_and(|time| !time.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn live_object_matches_if_it_contains_every_sent_field() {
        let sent = json!({
            "metadata": {"name": "a", "labels": {"x": "1"}, "annotations": {}},
            "spec": {"list": [{"n": 1}], "none": []}, "status": {"phase": "New"},
        });
        let stored = json!({
            "metadata": {"name": "a", "uid": "u", "resourceVersion": "5", "labels": {"x": "1", "y": "2"}},
            "spec": {"list": [{"n": 1, "defaulted": true}], "policy": "Default"},
        });
        assert!(reflects_sent_object(&stored, &sent));
        for (path, other) in [
            ("/metadata/labels/x", json!("2")),
            ("/metadata/labels", json!(null)),
            ("/spec/list", json!([])),
            ("/spec/list/0/n", json!(2)),
            ("/spec", json!(null)),
        ] {
            let mut stored = stored.clone();
            *stored.pointer_mut(path).unwrap() = other;
            assert!(!reflects_sent_object(&stored, &sent), "{path}");
        }
    }

    #[test]
    fn replaced_and_terminating_objects_are_recognized() {
        let live = json!({"metadata": {"uid": "u"}});
        assert!(
            has_different_uid(&live, Some("v"))
                && !has_different_uid(&live, Some("u"))
                && !has_different_uid(&live, None)
        );
        assert!(
            !is_terminating(&live)
                && is_terminating(
                    &json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
                )
        );
    }
}

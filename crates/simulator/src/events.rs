//! Converts Events between the core group and `events.k8s.io`. Both groups serve the same stored objects, with
//! different field names.

use serde_json::{Map, Value, json};

pub(crate) const GROUP: &str = "events.k8s.io";

/// Pairs of field names: in the core group, and in `events.k8s.io`.
const FIELDS: [(&str, &str); 8] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("source", "deprecatedSource"),
    ("reportingComponent", "reportingController"),
    ("reportingInstance", "reportingInstance"),
];

/// Converts an Event to the core group, in which it is stored.
pub(crate) fn to_core(event: Value) -> Value {
    rename_fields(event, "v1", |(core, newer)| (newer, core))
}

/// Converts a stored Event to `events.k8s.io`.
pub(crate) fn from_core(event: Value) -> Value {
    rename_fields(event, "events.k8s.io/v1", |(core, newer)| (core, newer))
}

type FieldNamePair = (&'static str, &'static str);

fn rename_fields(
    event: Value,
    api_version: &str,
    direction: fn(FieldNamePair) -> FieldNamePair,
) -> Value {
    let Value::Object(mut fields) = event else {
        return event;
    };
    fields.insert("apiVersion".to_owned(), json!(api_version));
    let renamed = fields.into_iter().map(|(name, value)| {
        let mut pairs = FIELDS.into_iter().map(direction);
        let other = pairs
            .find(|(from, _)| *from == name)
            .map(|(_, to)| to.to_owned());
        (other.unwrap_or(name), value)
    });
    Value::Object(renamed.collect::<Map<String, Value>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_fields_are_renamed_between_the_two_api_groups() {
        let newer = json!({"apiVersion": "events.k8s.io/v1", "regarding": {"name": "a"}, "note": "n", "reason": "r"});
        let core = json!({"apiVersion": "v1", "involvedObject": {"name": "a"}, "message": "n", "reason": "r"});
        assert_eq!(to_core(newer.clone()), core);
        assert_eq!(from_core(core), newer);
    }
}

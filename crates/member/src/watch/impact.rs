//! What a change of a placed object means to its owners. Pure.

use std::sync::Arc;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_cluster::Change;
use windlass_objects::manifest::ManifestId;

use crate::rules::schema::has_reliable_generation;

/// What a change of an object means to its owners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChangeImpact {
    /// The change doesn't matter, such as a status update that doesn't affect availability.
    Nothing,
    /// Only the message of a condition has changed.
    Message,
    /// The object or its state has changed.
    State,
}

pub(super) fn classify_change(
    template: &ManifestId,
    change: &Change<DynamicObject>,
    stands_otherwise: fn(&ManifestId, &DynamicObject, &DynamicObject) -> bool,
) -> ChangeImpact {
    let (Some(old), Some(new)) = (&change.old, &change.new) else {
        return ChangeImpact::State;
    };
    let (was, is) = (&old.metadata, &new.metadata);
    let same_metadata = was.uid == is.uid
        && was.labels == is.labels
        && was.annotations == is.annotations
        && was.owner_references == is.owner_references
        && was.finalizers == is.finalizers
        && was.deletion_timestamp == is.deletion_timestamp;
    let same_content = match (was.generation, is.generation) {
        (Some(was), Some(is)) if was > 0 && has_reliable_generation(&template.kind) => was == is,
        _ => non_status_fields(old) == non_status_fields(new),
    };
    // A definition keeps an API version for as long as its status lists it.
    let [stored, stores] = [old, new].map(|it| &it.data["status"]["storedVersions"]);
    if !same_metadata || !same_content || stored != stores {
        ChangeImpact::State
    } else if !stands_otherwise(template, old, new) {
        ChangeImpact::Nothing
    } else if stands_otherwise(
        template,
        &strip_condition_messages(old),
        &strip_condition_messages(new),
    ) {
        ChangeImpact::State
    } else {
        ChangeImpact::Message
    }
}

/// An object without the messages of its conditions.
fn strip_condition_messages(object: &DynamicObject) -> DynamicObject {
    let mut object = object.clone();
    let conditions = object.data.pointer_mut("/status/conditions");
    let conditions = conditions.and_then(Value::as_array_mut);
    for condition in conditions.into_iter().flatten() {
        if let Some(Value::String(message)) = condition.get_mut("message") {
            message.clear();
        }
    }
    object
}

pub(super) fn is_status_new(change: &Change<DynamicObject>) -> bool {
    let status = |object: &Option<Arc<DynamicObject>>| -> Option<Value> {
        object.as_ref()?.data.get("status").cloned()
    };
    status(&change.old) != status(&change.new)
}

fn non_status_fields(object: &DynamicObject) -> Vec<(&String, &Value)> {
    object
        .data
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(field, _)| *field != "status")
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{change, id_for};
    use crate::watch::placed::Scope;

    fn placed() -> fn(&ManifestId, &DynamicObject, &DynamicObject) -> bool {
        Scope::placed().stands_otherwise
    }

    #[test]
    fn only_spec_label_and_availability_changes_wake_the_owner() {
        let deployment = id_for("apps/v1", "Deployment");
        let object = |generation: i64, label: &str, replicas: i64, available: i64, note: &str| {
            json!({"metadata": {"name": "a", "generation": generation, "labels": {"l": label}},
                   "spec": {"replicas": replicas},
                   "status": {"observedGeneration": 1, "availableReplicas": available, "updatedReplicas": 2, "note": note}})
        };
        let base = || object(1, "x", 2, 1, "");
        for (new, expected) in [
            (base(), ChangeImpact::Nothing),
            (object(1, "x", 2, 1, "talk"), ChangeImpact::Nothing),
            (object(1, "x", 2, 2, ""), ChangeImpact::State),
            (object(2, "x", 3, 1, ""), ChangeImpact::State),
            (object(1, "y", 2, 1, ""), ChangeImpact::State),
        ] {
            assert_eq!(
                classify_change(&deployment, &change(base(), new.clone()), placed()),
                expected,
                "{new}"
            );
        }
        let site = id_for("example.com/v1alpha1", "Site");
        let says = |type_: &str, status: &str, message: &str, seen: &str| {
            json!({"metadata": {"name": "a", "generation": 1}, "status": {"lastSeen": seen, "conditions": [
                {"type": type_, "status": status, "reason": "R", "message": message}]}})
        };
        let waits = || says("Ready", "False", "1 of 2", "12:00");
        let because = |reason: &str, message: &str| {
            let mut object = says("Ready", "False", message, "12:00");
            object["status"]["conditions"][0]["reason"] = json!(reason);
            object
        };
        let silent = || json!({"metadata": {"name": "a", "generation": 1}});
        #[rustfmt::skip]
        let rows = [
            (waits(), says("Ready", "False", "1 of 2", "12:01"), ChangeImpact::Nothing),
            (waits(), says("Ready", "False", "2 of 2", "12:00"), ChangeImpact::Message),
            (waits(), because("Slow", "2 of 2"), ChangeImpact::State),
            (waits(), says("Ready", "True", "1 of 2", "12:00"), ChangeImpact::State),
            (waits(), says("Stalled", "True", "1 of 2", "12:00"), ChangeImpact::State),
            (silent(), waits(), ChangeImpact::State),
            (silent(), says("Synced", "False", "", "12:00"), ChangeImpact::State),
            (says("Synced", "True", "", "12:00"), says("Synced", "False", "", "12:00"), ChangeImpact::Nothing),
        ];
        for (old, new, expected) in rows {
            let row = format!("{old} to {new}");
            assert_eq!(
                classify_change(&site, &change(old, new), placed()),
                expected,
                "{row}"
            );
        }
        let config = id_for("v1", "ConfigMap");
        let data = |value: &str| json!({"metadata": {"name": "a"}, "data": {"k": value}});
        for (value, expected) in [("2", ChangeImpact::State), ("1", ChangeImpact::Nothing)] {
            let change = change(data("1"), data(value));
            assert_eq!(classify_change(&config, &change, placed()), expected);
        }
    }
}

//! Recognizes errors about immutable fields, and adds advice to them.

use serde_json::Value;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys::ALLOW_RECREATE;

use crate::deletion::{holds_data, is_crd, is_job};
use crate::manifest::ManifestId;

/// Phrases with which API servers report that a field is immutable.
const IMMUTABLE: [&str; 7] = [
    "immutable",
    "may not be changed in an update",
    "updates to driverName are forbidden",
    "Forbidden: updates to ",
    "may not change once set",
    "cannot change roleRef",
    "updates to statefulset spec",
];

/// Whether an API server's message says that a field can't be changed.
#[must_use]
pub fn is_immutable(message: &str) -> bool {
    IMMUTABLE.iter().any(|text| message.contains(text))
}

/// Whether the annotation `allow-recreate` would let the applier replace an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecreateOption {
    /// It would, unless the object's kind is never replaced.
    NeedsAnnotation,
    /// It would not, or the applier doesn't know it.
    RuledOut,
}

/// Appends advice to an API server's message if it is about an immutable field. `applier` is "the hub" or "the agent".
#[must_use]
pub fn add_immutable_field_advice(
    id: &ManifestId,
    message: &str,
    applier: &str,
    recreation: RecreateOption,
) -> String {
    if !is_immutable(message) {
        return message.to_owned();
    }
    let has_data = holds_data(id, &Value::Null);
    let by_hand = match (id.group.as_str(), id.kind.as_str()) {
        // Its deletion would take the resources of all namespaces with it.
        _ if is_crd(id) => {
            return format!("{message}; undo the change, or define a kind with another name");
        }
        (_, kind) if has_data => {
            return format!(
                "{message}; {applier} never deletes a {kind} to change it; undo the change, or use another name. If you \
                 delete it on the cluster, {applier} recreates it, and its data is lost"
            );
        }
        (_, "StatefulSet") => {
            "delete the object on the cluster with --cascade=orphan, which keeps its Pods and claims"
        }
        ("batch", "Job") => "give the Job a new name, or delete it on the cluster",
        _ => "delete the object on the cluster",
    };
    // The advice is short, because a condition cuts long messages.
    match recreation == RecreateOption::RuledOut || is_job(id) {
        true => format!("{message}; {by_hand}, and {applier} will recreate it"),
        false => {
            format!(
                "{message}; annotate the placement with {ALLOW_RECREATE}=true {LASTING_HINT}, or {by_hand}"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn immutable_field_advice_depends_on_the_kind() {
        for (group, kind, advice) in [
            (
                "batch",
                "Job",
                "give the Job a new name, or delete it on the cluster, and the agent will",
            ),
            (
                "example.com",
                "Job",
                "delete the object on the cluster, and the agent will",
            ),
            (
                "apps",
                "StatefulSet",
                "delete the object on the cluster with --cascade=orphan",
            ),
            (
                "",
                "PersistentVolumeClaim",
                "the agent never deletes a PersistentVolumeClaim",
            ),
            (
                "apiextensions.k8s.io",
                "CustomResourceDefinition",
                "undo the change, or define a kind with another name",
            ),
        ] {
            let id = ManifestId {
                group: group.into(),
                kind: kind.into(),
                ..Default::default()
            };
            let said = add_immutable_field_advice(
                &id,
                "field is immutable",
                "the agent",
                RecreateOption::RuledOut,
            );
            assert!(
                said.starts_with(&format!("field is immutable; {advice}")),
                "{said}"
            );
            assert_eq!(
                add_immutable_field_advice(
                    &id,
                    "quota exceeded",
                    "the agent",
                    RecreateOption::RuledOut
                ),
                "quota exceeded"
            );
        }
    }
}

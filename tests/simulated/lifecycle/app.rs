//! An app that is one namespace, and its placement.

use windlass_tests::Fleet;

/// A namespace of that name with a ConfigMap.
pub(crate) fn content(name: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n---\n\
         {{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{a: '{value}'}}}}\n"
    )
}

pub(crate) fn value(fleet: &Fleet, member: &str, namespace: &str) -> String {
    fleet.get(member, &format!("cm c -n {namespace}"), "{.data.a}")
}

//! An app that is one namespace, and its placement.

use windlass_tests::{Fleet, condition};

pub(crate) fn placement(name: &str, fields: &str) -> String {
    format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {{name: {name}}}
spec:
  resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: {name}}}]
  {fields}
"
    )
}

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

pub(crate) fn is_available(fleet: &Fleet, name: &str) -> bool {
    condition(fleet, name, "Available", "status") == "True"
}

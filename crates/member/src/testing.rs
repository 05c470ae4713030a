//! Builders for unit tests.

use std::sync::Arc;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_cluster::Change;
use windlass_objects::manifest::ManifestId;

/// The object `a`, without a namespace.
pub(crate) fn id_for(api_version: &str, kind: &str) -> ManifestId {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    ManifestId {
        group: group.into(),
        version: version.into(),
        kind: kind.into(),
        namespace: None,
        name: "a".into(),
    }
}

/// A change of the object `n/a`.
pub(crate) fn change(old: Value, new: Value) -> Change<DynamicObject> {
    Change {
        key: ObjectKey::namespaced("n", "a"),
        old: Some(Arc::new(serde_json::from_value(old).unwrap())),
        new: Some(Arc::new(serde_json::from_value(new).unwrap())),
        initial: false,
    }
}

//! Copies of ResourceOverride snapshots on the bindings of a protected placement.
//!
//! These snapshots are in the Namespace of the objects that they change, so they are deleted with it, even while the
//! hub is down. A cluster-scoped binding outlives that Namespace. A namespaced one does not, and has no copies.

use std::sync::Arc;

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::overrides::{ResourceOverrideSnapshot, ResourceOverrideSnapshotSpec};
use windlass_api::scoped::Binding;

use super::version::Version;

/// Annotation on a binding, with the copies.
pub const OVERRIDE_COPIES: &str = "windlass.dev/override-copies";
/// Maximum size of the copies: half of what all annotations of an object may have.
const LARGEST: usize = 128 * 1024;

#[derive(Serialize, Deserialize)]
struct Copied {
    namespace: String,
    name: String,
    spec: ResourceOverrideSnapshotSpec,
}

fn copies(binding: &Binding) -> Vec<Copied> {
    let text = binding.annotations().get(OVERRIDE_COPIES);
    let text = text.filter(|_| binding.metadata.namespace.is_none());
    let copies = text.and_then(|text| serde_json::from_str(text).ok());
    copies.unwrap_or_default()
}

/// A binding's copy of the snapshot with that key.
#[must_use]
pub fn copy_of(binding: &Binding, key: &ObjectKey) -> Option<Version> {
    let mut copies = copies(binding).into_iter();
    let copy = copies.find(|copy| copy.namespace == key.namespace && copy.name == key.name)?;
    let mut snapshot = ResourceOverrideSnapshot::new(&copy.name, copy.spec);
    snapshot.metadata.namespace = Some(copy.namespace);
    Some(Version::Namespaced(Arc::new(snapshot)))
}

/// Replaces the override copies on a binding. If they are too large, the binding gets no copies: if the originals are
/// then deleted, the cluster keeps its current objects and gets no changes.
pub(crate) fn set(binding: &mut Binding, versions: impl Iterator<Item = Version>) {
    let copies: Vec<Copied> = versions
        .filter_map(|version| match version {
            Version::Namespaced(snapshot) => Some(Copied {
                namespace: snapshot.namespace()?,
                name: snapshot.name_any(),
                spec: snapshot.spec.clone(),
            }),
            Version::Cluster(_) => None,
        })
        .collect();
    let is_needed = !copies.is_empty() && binding.metadata.namespace.is_none();
    let text = is_needed.then(|| json!(copies).to_string());
    if let Some(text) = text.filter(|text| text.len() <= LARGEST) {
        let annotations = binding.annotations_mut();
        annotations.insert(OVERRIDE_COPIES.to_owned(), text);
    } else if let Some(annotations) = &mut binding.metadata.annotations {
        annotations.remove(OVERRIDE_COPIES);
    }
}

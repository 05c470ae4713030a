//! The names of objects in messages and in `--output name`.

use kube_core::Resource;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, Scope, UpdateRun};

/// Formats an object's name as `kubectl get -o name` does.
pub fn name(kind: &str, group: &str, name: &str) -> String {
    let dot = if group.is_empty() { "" } else { "." };
    format!("{}{dot}{group}/{name}", kind.to_lowercase())
}

/// Like [`name`], for a kind in the API group of placements.
pub fn fleet_name(kind: &str, object: &str) -> String {
    name(kind, windlass_api::PLACEMENT_GROUP, object)
}

/// The kind and key of a run, for messages.
pub fn run_text(key: &ObjectKey) -> String {
    let scope = Scope::of_namespace(Some(&key.namespace));
    format!("{} {key}", UpdateRun::kind(&scope))
}

/// The kind and key of a placement, for messages.
pub fn placement_text(key: &ObjectKey) -> String {
    let scope = Scope::of_namespace(Some(&key.namespace));
    format!("{} {key}", Placement::kind(&scope))
}

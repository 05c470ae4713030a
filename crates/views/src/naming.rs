//! The names of objects in messages and in `--output name`.

use windlass_api::ObjectKey;
use windlass_api::scoped::Scope;

/// An object as `kubectl get -o name` prints it.
pub fn name(kind: &str, group: &str, name: &str) -> String {
    let dot = if group.is_empty() { "" } else { "." };
    format!("{}{dot}{group}/{name}", kind.to_lowercase())
}

/// [`name`] for a kind in the API group of placements.
pub fn fleet_name(kind: &str, object: &str) -> String {
    name(kind, windlass_api::PLACEMENT_GROUP, object)
}

/// The kind and key of a run, for messages.
pub fn run_text(key: &ObjectKey) -> String {
    match Scope::of_namespace(Some(&key.namespace)) {
        Scope::Cluster => format!("ClusterStagedUpdateRun {key}"),
        Scope::Namespaced => format!("StagedUpdateRun {key}"),
    }
}

/// The kind and key of a placement, for messages.
pub fn placement_text(key: &ObjectKey) -> String {
    match Scope::of_namespace(Some(&key.namespace)) {
        Scope::Cluster => format!("ClusterResourcePlacement {key}"),
        Scope::Namespaced => format!("ResourcePlacement {key}"),
    }
}

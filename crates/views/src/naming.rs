//! The names of objects in messages and in `--output name`.

use kube_core::{Resource, ResourceExt};
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_api::{ObjectKey, labels};

/// Formats an object's name as `kubectl get -o name` does.
pub fn name(kind: &str, group: &str, name: &str) -> String {
    let dot = if group.is_empty() { "" } else { "." };
    format!("{}{dot}{group}/{name}", kind.to_lowercase())
}

/// Like [`name`], for a kind in the API group of placements.
pub fn fleet_name(kind: &str, object: &str) -> String {
    name(kind, windlass_api::PLACEMENT_GROUP, object)
}

/// The Addon for which the hub has created a placement. The placement stands for that Addon.
pub(crate) fn owning_addon(placement: &Placement) -> Option<&String> {
    let addon = placement.labels().get(labels::ADDON);
    addon.filter(|_| placement.namespace().is_none())
}

/// What lists call an Addon. Commands accept this form.
pub(crate) fn addon_word(name: &str) -> String {
    format!("addon/{name}")
}

/// What lists call the app of a placement. Commands accept this form.
pub(crate) fn app_word(placement: &Placement) -> String {
    match owning_addon(placement) {
        Some(addon) => addon_word(addon),
        None => ObjectKey::of(placement).to_string(),
    }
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

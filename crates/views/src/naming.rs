//! The names of objects in messages and in `--output name`.

use std::collections::BTreeSet;

use kube_core::{Resource, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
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

/// The Addon for which the hub has created a placement. The placement stands for that Addon.
#[must_use]
pub fn owning_addon(placement: &Placement) -> Option<&String> {
    let addon = placement.labels().get(keys::ADDON);
    addon.filter(|_| placement.namespace().is_none())
}

/// What lists call apps: the shortest names that commands take for them.
#[derive(Default)]
pub struct AppNames {
    /// The names of the ClusterResourcePlacements, which commands prefer to those of Addons.
    taken: BTreeSet<String>,
}

impl AppNames {
    pub fn among<'a>(placements: impl IntoIterator<Item = &'a Placement>) -> Self {
        let all = placements.into_iter().filter(|it| it.namespace().is_none());
        Self {
            taken: all.map(ResourceExt::name_any).collect(),
        }
    }

    pub(crate) fn of_addon(&self, name: &str) -> String {
        match self.taken.contains(name) {
            true => format!("addon/{name}"),
            false => name.to_owned(),
        }
    }

    pub(crate) fn of_placement(&self, placement: &Placement) -> String {
        match owning_addon(placement) {
            Some(addon) => self.of_addon(addon),
            None => ObjectKey::of(placement).to_string(),
        }
    }
}

/// As [`placement_text`], but the placement of an Addon stands for that Addon.
#[must_use]
pub fn app_text(placement: &Placement) -> String {
    match owning_addon(placement) {
        Some(addon) => format!("Addon {addon}"),
        None => placement_text(&ObjectKey::of(placement)),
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

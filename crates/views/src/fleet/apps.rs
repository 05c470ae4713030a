//! Joins placements with their runs and Addons, and names them as users do.

use std::sync::Arc;

use kube_core::Resource;
use serde::Serialize;
use windlass_api::addon::Addon;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{ObjectKey, addon};

use super::FleetObjects;
use crate::naming::{self, AppNames};
use crate::overview::PlacementWithEntries;

#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
pub(super) struct AppIdentity {
    kind: String,
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
}

impl AppIdentity {
    pub(crate) fn of_key(key: &ObjectKey) -> Self {
        Self {
            kind: Placement::kind(&Scope::of_namespace(Some(&key.namespace))).into_owned(),
            name: key.name.clone(),
            namespace: key.namespace.clone(),
        }
    }

    pub(super) fn of_addon(name: String) -> Self {
        Self {
            kind: Addon::kind(&()).into_owned(),
            name,
            namespace: String::new(),
        }
    }

    /// A placement that the hub has created for an Addon stands for that Addon.
    pub(super) fn of(placement: &Placement) -> Self {
        match naming::owning_addon(placement) {
            Some(addon) => Self::of_addon(addon.clone()),
            None => Self::of_key(&ObjectKey::of(placement)),
        }
    }

    /// The name that commands accept.
    pub(super) fn word(&self, names: &AppNames) -> String {
        match self.kind == Addon::kind(&()) {
            true => names.of_addon(&self.name),
            false => self.key().to_string(),
        }
    }

    pub(super) fn key(&self) -> ObjectKey {
        ObjectKey::namespaced(&self.namespace, &self.name)
    }

    pub(crate) fn object_name(&self) -> String {
        match self.kind == Addon::kind(&()) {
            true => naming::name(&self.kind, addon::GROUP, &self.name),
            false => naming::fleet_name(&self.kind, &self.name),
        }
    }
}

pub(super) fn join(
    placement: &Placement,
    bindings: &[Arc<Binding>],
    objects: &FleetObjects,
) -> PlacementWithEntries {
    let runs = objects.runs.iter().filter(|run| {
        placement.uses_runs()
            && run.metadata.namespace == placement.metadata.namespace
            && Some(&run.spec.placement_name) == placement.metadata.name.as_ref()
    });
    let runs = Vec::from_iter(runs.cloned());
    PlacementWithEntries::new(Arc::new(placement.clone()), bindings, &runs)
}

/// The Addons that a placement delivers.
pub(super) fn addons_of<'a>(placement: &ObjectKey, objects: &'a FleetObjects) -> Vec<&'a Addon> {
    let is_placed = |addon: &&Addon| {
        let name = addon.status.as_ref().and_then(|it| it.placement.as_ref());
        placement.namespace.is_empty() && name == Some(&placement.name)
    };
    let all = objects.addons.iter().map(Arc::as_ref);
    all.filter(is_placed).collect()
}

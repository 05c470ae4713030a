//! Joins placements with their runs and Addons, and names them as users do.

use std::fmt;
use std::sync::Arc;

use kube_core::Resource;
use serde::Serialize;
use windlass_api::addon::Addon;
use windlass_api::addon::extended::ExtendedAddon;
use windlass_api::extension::Extended;
use windlass_api::registry::condition_types;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{Condition, ObjectKey, addon};
use windlass_status::conditions::find;

use super::FleetObjects;
use crate::app_summary::ADDON_DEAD_ENDS;
use crate::naming;
use crate::overview::PlacementWithEntries;
use crate::placement::is_external;

#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
pub(super) struct AppIdentity {
    kind: String,
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    namespace: String,
}

impl AppIdentity {
    pub fn of_key(key: &ObjectKey) -> Self {
        Self {
            kind: Placement::kind(&Scope::of_namespace(Some(&key.namespace))).into_owned(),
            name: key.name.clone(),
            namespace: key.namespace.clone(),
        }
    }

    pub fn of_addon(name: String) -> Self {
        Self {
            kind: Addon::kind(&()).into_owned(),
            name,
            namespace: String::new(),
        }
    }

    /// A placement that the hub has created for an Addon stands for that Addon.
    pub fn of(placement: &Placement) -> Self {
        match naming::owning_addon(placement) {
            Some(addon) => Self::of_addon(addon.clone()),
            None => Self::of_key(&ObjectKey::of(placement)),
        }
    }

    pub fn object_name(&self) -> String {
        match self.kind == Addon::kind(&()) {
            true => naming::name(&self.kind, addon::GROUP, &self.name),
            false => naming::fleet_name(&self.kind, &self.name),
        }
    }
}

/// The name that commands accept.
impl fmt::Display for AppIdentity {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind == Addon::kind(&()) {
            true => out.write_str(&naming::addon_word(&self.name)),
            false => write!(
                out,
                "{}",
                ObjectKey::namespaced(&self.namespace, &self.name)
            ),
        }
    }
}

pub(super) fn join(
    placement: &Extended<Placement>,
    bindings: &[Arc<Binding>],
    objects: &FleetObjects,
) -> PlacementWithEntries {
    let own = &placement.released;
    let runs = objects.runs.iter().filter(|run| {
        is_external(own)
            && run.metadata.namespace == own.metadata.namespace
            && Some(&run.spec.placement_name) == own.metadata.name.as_ref()
    });
    let runs = Vec::from_iter(runs.cloned());
    PlacementWithEntries::new(Arc::new(own.clone()), bindings, &runs)
        .with_names(placement.extension.clone())
}

/// The Addons that a placement delivers.
pub(super) fn addons_of<'a>(
    placement: &ObjectKey,
    objects: &'a FleetObjects,
) -> Vec<&'a ExtendedAddon> {
    let is_placed = |addon: &&ExtendedAddon| {
        let name = addon.status.as_ref().and_then(|it| it.placement.as_ref());
        placement.namespace.is_empty() && name == Some(&placement.name)
    };
    let all = objects.addons.iter().map(Arc::as_ref);
    all.filter(is_placed).collect()
}

pub(super) fn addon_conditions(addon: &ExtendedAddon) -> &[Condition] {
    let status = addon.status.as_ref();
    let conditions = status.and_then(|it| it.conditions.as_deref());
    conditions.unwrap_or_default()
}

/// Why an Addon's chart doesn't get to a placement. What the clusters already run may be healthy.
pub(super) fn addon_fault(addon: &ExtendedAddon) -> Option<&Condition> {
    let conditions = addon_conditions(addon);
    let unrendered = find(conditions, condition_types::RENDERED).filter(|it| it.status == "False");
    let ready = find(conditions, condition_types::READY);
    unrendered.or_else(|| ready.filter(|it| ADDON_DEAD_ENDS.contains(&&*it.reason)))
}

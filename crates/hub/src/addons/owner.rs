//! Which objects on the hub belong to an Addon.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use windlass_api::addon::Addon;
use windlass_api::finalizers;
use windlass_api::registry::keys;

use crate::owner::owner_reference;

pub(super) fn is_owned_by<K: ResourceExt>(object: &K, addon: &Addon) -> bool {
    let uid = addon.uid();
    let mut owners = object.owner_references().iter();
    owners.any(|owner| Some(&owner.uid) == uid.as_ref())
}

/// Whether an owner is an Addon of the same name: this one or an earlier one.
pub(super) fn has_same_name(owner: &OwnerReference, addon: &Addon) -> bool {
    let ours = owner_reference(addon);
    owner.uid == ours.uid
        || (&owner.api_version, &owner.kind, &owner.name)
            == (&ours.api_version, &ours.kind, &ours.name)
}

/// Removes the owner references to an Addon, so that the object is not deleted with it.
pub(super) fn remove_owner_reference<K: ResourceExt>(object: &mut K, addon: &Addon) {
    let uid = addon.uid();
    object
        .owner_references_mut()
        .retain(|owner| Some(&owner.uid) != uid.as_ref());
}

/// Whether the deletion of an Addon waits for the hub.
pub(super) fn has_hub_finalizer(addon: &Addon) -> bool {
    finalizers::has(addon, keys::ADDON_CLEANUP)
}

//! Which objects on the hub belong to an Addon.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use windlass_api::addon::{self, Addon};
use windlass_api::labels;

pub(super) fn owner_of(addon: &Addon) -> OwnerReference {
    OwnerReference {
        api_version: format!("{}/{}", addon::GROUP, addon::VERSION),
        kind: "Addon".to_owned(),
        name: addon.name_any(),
        uid: addon.uid().unwrap_or_default(),
        controller: Some(true),
        block_owner_deletion: Some(true),
    }
}

pub(super) fn is_owned_by<K: ResourceExt>(object: &K, addon: &Addon) -> bool {
    let uid = addon.uid();
    let mut owners = object.owner_references().iter();
    owners.any(|owner| Some(&owner.uid) == uid.as_ref())
}

/// Whether an owner is an Addon of the same name: this one or an earlier one.
pub(super) fn has_same_name(owner: &OwnerReference, addon: &Addon) -> bool {
    let ours = owner_of(addon);
    owner.uid == ours.uid
        || (&owner.api_version, &owner.kind, &owner.name)
            == (&ours.api_version, &ours.kind, &ours.name)
}

/// Removes the owner references to an Addon, so that the object is not deleted with it.
pub(super) fn disown<K: ResourceExt>(object: &mut K, addon: &Addon) {
    let uid = addon.uid();
    object
        .owner_references_mut()
        .retain(|owner| Some(&owner.uid) != uid.as_ref());
}

/// Whether the deletion of an Addon waits for the hub.
pub(super) fn is_held(addon: &Addon) -> bool {
    let mut finalizers = addon.finalizers().iter();
    finalizers.any(|finalizer| finalizer == labels::ADDON_FINALIZER)
}

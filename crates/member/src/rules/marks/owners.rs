//! The owner references of a placed object, and whose it is if somebody has replaced them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::core::{DynamicObject, ResourceExt};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_objects::deletion::CoOwner;

use super::{FIELD_MANAGER, has_watch_label, precondition_op};

/// Kind of the owner of all placed objects.
pub(crate) const OWNER_KIND: &str = "AppliedWork";

/// The API version that an owner reference names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OwnerVersion {
    /// The only one that KubeFleet's agent accepts as its own.
    KubeFleet,
    /// The one that the garbage collector watches. For any other, it reads the whole owner again for each object.
    Preferred,
}

impl OwnerVersion {
    /// Above this size of an inventory, the garbage collector's reads cost more than our applies.
    const SMALL_INVENTORY: usize = 100;

    pub(crate) fn of(work: &AppliedWork) -> Self {
        let entries = work.status.iter().flat_map(|it| &it.applied_resources);
        match entries.map(Vec::len).sum::<usize>() {
            ..=Self::SMALL_INVENTORY => Self::KubeFleet,
            _ => Self::Preferred,
        }
    }

    pub(crate) const fn api_version(self) -> &'static str {
        match self {
            Self::KubeFleet => "placement.kubernetes-fleet.io/v1beta1",
            Self::Preferred => "placement.kubernetes-fleet.io/v1",
        }
    }
}

/// An owner reference to the AppliedWork. It blocks the owner's deletion, but is not a controller reference.
#[must_use]
pub(crate) fn owner_reference(work: &AppliedWork) -> Value {
    versioned_owner_reference(OwnerVersion::of(work), work)
}

/// Keeps the API versions of the owner references that an object already has. Another manager may own them.
pub(crate) fn keep_owner_versions(sent: &mut DynamicObject, live: &DynamicObject) {
    for owner in sent.metadata.owner_references.iter_mut().flatten() {
        if let Some(known) = owning_works(live).find(|it| it.uid == owner.uid) {
            owner.api_version.clone_from(&known.api_version);
        }
    }
}

fn versioned_owner_reference(version: OwnerVersion, work: &AppliedWork) -> Value {
    json!({
        "apiVersion": version.api_version(),
        "kind": OWNER_KIND,
        "name": work.metadata.name,
        "uid": work.metadata.uid,
        "blockOwnerDeletion": true,
    })
}

/// The patch that makes one AppliedWork the owner of an object in place of another. If somebody has replaced the
/// owners, it only checks that the object is unchanged.
pub(crate) fn replace_owner_patch(
    live: &DynamicObject,
    from: &AppliedWork,
    to: &AppliedWork,
    version: OwnerVersion,
) -> Option<json_patch::Patch> {
    let ends = [from.metadata.uid.as_ref()?, to.metadata.uid.as_ref()?];
    let has_source = live.owner_references().iter().any(|it| it.uid == *ends[0]);
    if !has_source && has_replaced_owners(live) {
        return serde_json::from_value(json!([precondition_op(live)])).ok();
    }
    let owners = live.metadata.owner_references.iter().flatten();
    let others = owners.filter(|owner| !ends.contains(&&owner.uid));
    let next: Vec<Value> = others
        .map(|owner| json!(owner))
        .chain([versioned_owner_reference(version, to)])
        .collect();
    let op = if live.metadata.owner_references.is_some() {
        "replace"
    } else {
        "add"
    };
    serde_json::from_value(json!([
        precondition_op(live),
        {"op": op, "path": "/metadata/ownerReferences", "value": next},
    ]))
    .ok()
}

/// The owners of an object that are AppliedWorks.
pub(crate) fn owning_works(live: &DynamicObject) -> impl Iterator<Item = &OwnerReference> {
    let owners = live.owner_references().iter();
    owners.filter(|owner| owner.kind == OWNER_KIND)
}

/// Whether an object is owned by that AppliedWork.
#[must_use]
pub(crate) fn is_owned_by(live: &DynamicObject, work_uid: &str) -> bool {
    owning_works(live).any(|owner| owner.uid == work_uid)
}

/// Whether an AppliedWork placed an object: it owns the object, or it applied exactly this object (`noted`: the UID
/// in the inventory) and somebody has removed the owner reference. `exists` reports whether there is an AppliedWork
/// of a name and UID: if another one owns the object, the answer is no.
#[must_use]
pub fn is_ours(
    live: &DynamicObject,
    work_uid: &str,
    noted: Option<&str>,
    exists: impl Fn(&str, &str) -> bool,
) -> bool {
    is_owned_by(live, work_uid)
        || noted.is_some_and(|uid| !uid.is_empty() && live.metadata.uid.as_deref() == Some(uid))
            && !owning_works(live).any(|owner| exists(&owner.name, &owner.uid))
}

/// Whether no AppliedWork is among the owners of an object.
pub(crate) fn lacks_work(live: &DynamicObject) -> bool {
    owning_works(live).next().is_none()
}

/// Whether a placed object has other owners in place of its AppliedWork. It must not get the reference back: beside
/// that, they would keep it from being deleted.
pub(crate) fn has_replaced_owners(live: &DynamicObject) -> bool {
    lacks_work(live) && !live.owner_references().is_empty()
}

/// Whether an AppliedWork owns an object, or did until somebody removed or replaced the owners. `entry` is from its
/// inventory, and has no UID between the apply and the record of its result.
pub(crate) fn is_placed_by(
    live: &DynamicObject,
    work_uid: &str,
    entry: Option<&AppliedResourceMeta>,
) -> bool {
    let is_listed = |entry: &AppliedResourceMeta| match entry.uid {
        Some(_) => entry.uid == live.metadata.uid,
        None => has_watch_label(live),
    };
    is_owned_by(live, work_uid) || lacks_work(live) && entry.is_some_and(is_listed)
}

/// Whether a placement has applied an object, and somebody has removed or replaced its owners. The label is no proof,
/// because controllers copy labels to their own objects. `metadata` has its managedFields.
pub(crate) fn has_lost_its_work(metadata: &ObjectMeta) -> bool {
    let mut owners = metadata.owner_references.iter().flatten();
    let mut entries = metadata.managed_fields.iter().flatten();
    owners.all(|it| it.kind != OWNER_KIND)
        && metadata
            .labels
            .as_ref()
            .is_some_and(|it| it.contains_key(keys::PLACED))
        && entries.any(|it| it.manager.as_deref() == Some(FIELD_MANAGER))
}

/// The owners that may need an object. A Namespace runs nothing, so its reference only says when the object must go.
pub(crate) fn interested_owners(live: &DynamicObject) -> impl Iterator<Item = &OwnerReference> {
    let owners = live.owner_references().iter();
    owners.filter(|owner| owner.kind != "Namespace" || owner.api_version != "v1")
}

/// The first owner of an object that `is_excluded` doesn't accept by its UID. Owners that have replaced the AppliedWork
/// of a placed object don't count.
pub(crate) fn co_owner(live: &DynamicObject, is_excluded: impl Fn(&str) -> bool) -> CoOwner {
    if lacks_work(live) && has_watch_label(live) {
        return CoOwner::Nobody;
    }
    let mut owners = interested_owners(live);
    match owners.find(|owner| !is_excluded(&owner.uid)) {
        None => CoOwner::Nobody,
        Some(owner) if owner.kind == OWNER_KIND => CoOwner::Work,
        Some(owner) => CoOwner::Other(format!("{} {}", owner.kind, owner.name)),
    }
}

/// Names of the AppliedWorks that own an object.
pub(crate) fn works_of(live: &DynamicObject) -> impl Iterator<Item = &str> {
    owning_works(live).map(|owner| owner.name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ownership_follows_owner_references_and_the_recorded_uid() {
        let (us, them, dead, thing) = (
            ("AppliedWork", "us"),
            ("AppliedWork", "them"),
            ("AppliedWork", "dead"),
            ("Thing", "x"),
        );
        // Columns: the owners, the UID in the inventory, and whether the object is ours.
        let rows = [
            (vec![us], None, true),
            (vec![us, them], None, true),
            (vec![], None, false),
            (vec![], Some(""), false),
            (vec![], Some("before"), false),
            (vec![], Some("live"), true),
            (vec![thing], Some("live"), true),
            (vec![them], Some("live"), false),
            (vec![dead], Some("live"), true),
        ];
        for (owners, noted, expected) in rows {
            let list: Vec<Value> = owners
                .iter()
                .map(|(kind, uid)| json!({"apiVersion": "g/v1", "kind": kind, "name": "o", "uid": uid}))
                .collect();
            let live: DynamicObject =
                serde_json::from_value(json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": "a", "uid": "live", "ownerReferences": list}}))
                .unwrap();
            assert_eq!(
                is_ours(&live, "us", noted, |_, uid| uid != "dead"),
                expected,
                "{owners:?} {noted:?}"
            );
        }
    }
}

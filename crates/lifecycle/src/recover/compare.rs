//! Compares two versions of a placement's manifests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::DynamicObject;
use serde::Serialize;
use serde_json::{Value, json};
use windlass_member::compare::differing_paths;
use windlass_member::extract::manifest_of;
use windlass_member::object::has_hash_of;
use windlass_objects::generated::manifests_with_placed_values;
use windlass_objects::manifest::{Manifest, ManifestId};

/// The changes that the hub's version would make on a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Differences {
    /// Objects that would be changed.
    pub changed: Vec<ObjectToChange>,
    /// Objects that would be created.
    pub created: Vec<String>,
    /// Objects that the hub's version does not have. They would stay, without an owner.
    pub released: Vec<String>,
    /// Objects that the hub's version does not have, and that the cluster's agent would delete.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
}

/// An object that would be changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ObjectToChange {
    pub object: String,
    /// The changed fields, as JSON pointers.
    pub paths: Vec<String>,
}

/// An object that a cluster has.
pub(crate) struct LiveObject {
    pub live: DynamicObject,
    /// The last applied manifest, if it may have fields that the hub's version lacks.
    pub applied: Option<Value>,
}

/// Compares the hub's manifests with a cluster's `inventory` and its `live` objects.
pub(crate) fn diff_against_live(
    manifests: &[Arc<Manifest>],
    inventory: &[ManifestId],
    live: &BTreeMap<ManifestId, LiveObject>,
) -> Differences {
    let mut found = Differences::default();
    // A cluster keeps its generated values, so they are no difference unless they conflict with the version.
    let kept = manifests_with_placed_values(manifests, |it| Some(json!(live.get(&it.id)?.live)));
    for manifest in kept.as_deref().unwrap_or(manifests) {
        let object = manifest.id.to_string();
        match live.get(&manifest.id) {
            None => found.created.push(object),
            Some(live) => {
                let paths = changed_paths(manifest, live);
                if !paths.is_empty() {
                    found.changed.push(ObjectToChange { object, paths });
                }
            }
        }
    }
    let wanted: BTreeSet<ManifestId> = manifests.iter().map(|m| m.id.any_version()).collect();
    let had = inventory.iter();
    let surplus = had.filter(|id| !wanted.contains(&id.any_version()));
    found.released = surplus.map(ToString::to_string).collect();
    found
}

/// The paths that applying the manifest would change, including the fields that it would remove.
fn changed_paths(manifest: &Manifest, had: &LiveObject) -> Vec<String> {
    let mut paths: BTreeSet<String> = BTreeSet::new();
    let mut add = |manifest: &Manifest, live: &DynamicObject| {
        paths.extend(differing_paths(manifest, live));
    };
    add(manifest, &had.live);
    if let Some(applied) = &had.applied
        && let Ok(wanted) = serde_json::from_value(manifest.object.clone())
    {
        add(&Manifest::of_snapshot(applied.clone()), &wanted);
    }
    paths.into_iter().collect()
}

impl LiveObject {
    pub(super) fn of(manifest: &Manifest, live: DynamicObject) -> Self {
        let may_differ =
            !has_hash_of(&live, manifest) && manifest.object.get("stringData").is_none();
        Self {
            applied: may_differ.then(|| manifest_of(&live)).flatten(),
            live,
        }
    }
}

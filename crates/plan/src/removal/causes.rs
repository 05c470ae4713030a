//! Derives why an object is deleted on a cluster. Delivery and `windlass plan` both ask here.

use serde_json::Value;
use windlass_api::binding::BindingState;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_objects::deletion::{Cause, is_job};
use windlass_objects::manifest::{Manifest, ManifestId};

use super::give_up;
use crate::record::EVICTED;

/// Why the objects of a deleted binding are deleted.
#[must_use]
pub fn cause(mode: RemovalMode, placement: Option<&Placement>, binding: &Binding) -> Cause {
    if mode == RemovalMode::Purge {
        Cause::Purged
    } else if placement.is_none_or(|placement| placement.metadata.deletion_timestamp.is_some())
        || binding.spec.state != BindingState::Unscheduled
    {
        Cause::PlacementDeleted
    } else if EVICTED.is_set(binding) {
        Cause::Evicted
    } else {
        Cause::Deselected
    }
}

/// The [`cause`] that a binding will have once the hub has given it up.
#[must_use]
pub fn planned_removal_cause(mode: RemovalMode, placement: &Placement, binding: &Binding) -> Cause {
    let mut binding = binding.clone();
    give_up(&mut binding);
    cause(mode, Some(placement), &binding)
}

/// Why a version drops an object from a cluster. `selected` is the object in that version before overrides, if any.
#[must_use]
pub const fn pruning_cause(selected: Option<&Manifest>) -> Cause {
    match selected {
        Some(_) => Cause::Override,
        None => Cause::Removed,
    }
}

/// Whether two versions of an object differ outside their metadata. Only then is a new object on the hub a replacement,
/// because a restore or a move gives every object a new UID.
#[must_use]
pub fn differs_in_content(old: &Value, new: &Value) -> bool {
    let objects = [old, new].into_iter().filter_map(Value::as_object);
    let mut fields = objects.flat_map(serde_json::Map::keys);
    fields.any(|field| field != "metadata" && old[field] != new[field])
}

/// One version of an object for one cluster.
#[derive(Clone, Copy)]
pub struct ObjectVersion<'a> {
    /// The object before overrides.
    pub selected: &'a Manifest,
    /// The object after overrides.
    pub rendered: &'a Manifest,
}

/// Whether an update may end as [`Cause::Replaced`]: the hub's object was replaced, and the cluster may reject the
/// update. For a Job, only its template counts.
#[must_use]
pub fn may_replace(old: ObjectVersion<'_>, new: ObjectVersion<'_>) -> bool {
    let (id, before, after) = (&old.rendered.id, &old.rendered.object, &new.rendered.object);
    if is_job(id) {
        return before["spec"]["template"] != after["spec"]["template"];
    }
    let (old, new) = (old.selected, new.selected);
    let sources = old.source.as_ref().zip(new.source.as_ref());
    sources.is_some_and(|(old, new)| old.uid != new.uid)
        && differs_in_content(&old.object, &new.object)
        && may_change_immutable_field(id, before, after)
}

/// Whether two versions may differ in an immutable field. Outside of metadata, any field of an unlisted kind may be one.
fn may_change_immutable_field(id: &ManifestId, old: &Value, new: &Value) -> bool {
    let differs = |field: &str| old[field] != new[field];
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "ConfigMap" | "Secret") if old["immutable"] != true => differs("type"),
        ("apps", "Deployment" | "DaemonSet" | "ReplicaSet") => {
            old["spec"]["selector"] != new["spec"]["selector"]
        }
        _ => differs_in_content(old, new),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_objects::manifest::Source;

    use super::*;

    #[test]
    fn a_new_hub_object_that_differs_only_in_metadata_replaces_nothing() {
        let deployment = |uid: &str, selector: &str| {
            let object = json!({"apiVersion": "apps/v1", "kind": "Deployment",
                "metadata": {"name": "web", "labels": {"copy": uid}}, "spec": {"selector": selector}});
            Manifest::of_snapshot(object).made_from(Some(Source::new(uid, None)))
        };
        let (first, overridden) = (deployment("first", "x"), deployment("second", "y"));
        for (on_hub, expected) in [("x", false), ("y", true)] {
            let old = ObjectVersion {
                selected: &first,
                rendered: &first,
            };
            let new = ObjectVersion {
                selected: &deployment("second", on_hub),
                rendered: &overridden,
            };
            assert_eq!(may_replace(old, new), expected, "{on_hub}");
        }
    }
}

//! The workloads in envelopes.

use std::collections::HashSet;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::placement::EnvelopeIdentifier;
use windlass_migrate::snapshot::Edition;
use windlass_objects::manifest::Manifest;
use windlass_objects::replicas::autoscaler_target;
use windlass_objects::{is_divisible_envelope, manifests_or_self};

use super::requests_division;
use crate::identifier::{id_of, identifier_in};

fn affects_division(object: &Value) -> bool {
    requests_division(object)
        || object["kind"] == "PodDisruptionBudget"
        || autoscaler_target(object).is_some()
}

/// The manifests, with each divisible envelope replaced by those of its objects that affect division.
pub(super) fn open_envelopes(manifests: &[Arc<Manifest>], edition: Edition) -> Vec<Arc<Manifest>> {
    let (envelopes, mut all): (Vec<_>, Vec<_>) = manifests
        .iter()
        .cloned()
        .partition(|it| is_divisible_envelope(&it.object, edition));
    let mut seen: HashSet<_> = all.iter().map(|it| it.id.any_version()).collect();
    for envelope in envelopes {
        let identifier = Arc::new(EnvelopeIdentifier {
            name: envelope.id.name.clone(),
            ..EnvelopeIdentifier::default()
        });
        // Of several copies of an object, only one is placed. In one envelope, that is the last.
        let mut objects = Vec::from_iter(manifests_or_self(&envelope.object));
        objects.reverse();
        objects.retain(|it| seen.insert(id_of(&identifier_in(it)).any_version()));
        let objects = objects.into_iter().rev().filter(|it| affects_division(it));
        all.extend(objects.map(|object| {
            Arc::new(Manifest::of_snapshot(object.clone()).from(0, Some(Arc::clone(&identifier))))
        }));
    }
    all
}

/// Edits the objects in a divisible envelope, or else the object itself. None if nothing changes.
pub(super) fn edit_objects(
    manifest: &Manifest,
    edit: impl Fn(&Value) -> Option<Value>,
) -> Option<Value> {
    if !is_divisible_envelope(&manifest.object, Edition::Latest) {
        return edit(&manifest.object);
    }
    let mut changed = None;
    for (key, object) in manifest.object["data"].as_object()? {
        if let Some(object) = edit(object) {
            changed.get_or_insert_with(|| manifest.object.clone())["data"][key] = object;
        }
    }
    changed
}

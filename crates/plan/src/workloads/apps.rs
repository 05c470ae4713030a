//! The workloads in the envelopes of an app from `windlass place`. Other envelopes are not divided, because an upgrade
//! would then have changed what their clusters run.

use std::sync::Arc;

use serde_json::Value;
use windlass_api::placement::EnvelopeIdentifier;
use windlass_render::fields::app_of;
use windlass_render::manifest::Manifest;
use windlass_render::manifests_or_self;
use windlass_render::replicas::autoscaler_target;

use super::requests_division;

fn is_app_envelope(manifest: &Manifest) -> bool {
    app_of(&manifest.object).is_some()
}

fn affects_division(object: &Value) -> bool {
    requests_division(object)
        || object["kind"] == "PodDisruptionBudget"
        || autoscaler_target(object).is_some()
}

/// The manifests, with each envelope of an app replaced by those of its objects that affect division.
pub(super) fn open_envelopes(manifests: &[Arc<Manifest>]) -> Vec<Arc<Manifest>> {
    let (envelopes, mut all): (Vec<_>, Vec<_>) = manifests
        .iter()
        .cloned()
        .partition(|it| is_app_envelope(it));
    for envelope in envelopes {
        let identifier = Arc::new(EnvelopeIdentifier {
            name: envelope.id.name.clone(),
            ..EnvelopeIdentifier::default()
        });
        let objects = manifests_or_self(&envelope.object).filter(|it| affects_division(it));
        all.extend(objects.map(|object| {
            Arc::new(Manifest::of_snapshot(object.clone()).from(0, Some(Arc::clone(&identifier))))
        }));
    }
    all
}

/// Edits the objects in an app's envelope, or else the object itself. None if nothing changes.
pub(super) fn edit_objects(
    manifest: &Manifest,
    edit: impl Fn(&Value) -> Option<Value>,
) -> Option<Value> {
    if !is_app_envelope(manifest) {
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

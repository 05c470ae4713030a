//! Refuses the hooks that the hub would refuse for every cluster.

use std::sync::Arc;

use serde_json::Value;
use windlass_api::registry::keys::HOOK;
use windlass_objects::fields::annotation;
use windlass_objects::hooks::validate_hooks;
use windlass_objects::manifest::Manifest;

/// Why the hooks among these objects can't run. With one object, that leaves out the limits for all of them together.
pub(super) fn refusal_reason<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let hooks = objects
        .into_iter()
        .filter(|it| annotation(it, HOOK).is_some());
    let manifests = hooks.map(|it| Arc::new(Manifest::of_snapshot(it.clone())));
    validate_hooks(&Vec::from_iter(manifests)).err()
}

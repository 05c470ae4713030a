//! Which placement an object belongs to.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube_core::{Resource, ResourceExt};
use windlass_api::binding::BindingSpec;
use windlass_api::names::{override_snapshot, snapshot_index};
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::scoped::{Placement, Scope, UpdateRun};
use windlass_api::{ObjectKey, labels};
use windlass_status::assignment::OverrideSnapshots;

/// The kind of the override with this key.
#[must_use]
pub fn override_kind(key: &ObjectKey) -> kube_core::ApiResource {
    match key.namespace.is_empty() {
        true => kube_core::ApiResource::erase::<ClusterResourceOverride>(&()),
        false => kube_core::ApiResource::erase::<ResourceOverride>(&()),
    }
}

/// Whether a placement in this namespace may choose among the snapshots of an override. A tenant never chooses among an
/// administrator's.
#[must_use]
pub fn may_choose_snapshot(namespace: &str, snapshot: &ObjectKey) -> bool {
    namespace.is_empty() || namespace == snapshot.namespace
}

/// The placement that a binding or snapshot belongs to. It is in the same namespace, if the object has one.
#[must_use]
pub fn placement_of<K: kube_core::Resource>(object: &K) -> Option<ObjectKey> {
    let name = object.labels().get(labels::PARENT_PLACEMENT)?;
    let namespace = object.meta().namespace.as_deref().unwrap_or_default();
    Some(ObjectKey::namespaced(namespace, name))
}

/// The owner reference to a placement. Both are in the same namespace, if the placement has one.
#[must_use]
pub fn owner_reference(placement: &ObjectKey, uid: &str) -> OwnerReference {
    let scope = Scope::of_namespace(Some(&placement.namespace));
    OwnerReference {
        api_version: Placement::api_version(&scope).into_owned(),
        kind: Placement::kind(&scope).into_owned(),
        name: placement.name.clone(),
        uid: uid.to_owned(),
        controller: Some(true),
        block_owner_deletion: Some(true),
    }
}

/// The override snapshots that a binding refers to, in the order in which they are applied.
#[must_use]
pub fn named_by(spec: &BindingSpec) -> Vec<ObjectKey> {
    OverrideSnapshots::from(spec).keys().collect()
}

/// The override of a snapshot, from the snapshot's name.
pub fn parent_of_named(snapshot: &ObjectKey) -> Option<ObjectKey> {
    let (name, _) = snapshot.name.rsplit_once('-')?;
    Some(ObjectKey::namespaced(&snapshot.namespace, name))
}

/// The keys that the earlier snapshots of the same override would have, the latest first.
pub(crate) fn snapshots_before(snapshot: &ObjectKey) -> impl Iterator<Item = ObjectKey> + use<> {
    let parent = parent_of_named(snapshot);
    let index = parent
        .as_ref()
        .and_then(|it| snapshot_index(&it.name, &snapshot.name));
    (0..index.unwrap_or(0)).rev().filter_map(move |index| {
        let parent = parent.as_ref()?;
        Some(ObjectKey::namespaced(
            &parent.namespace,
            override_snapshot(&parent.name, index),
        ))
    })
}

/// The placement that an update run is for. It is in the same namespace, if the run has one.
#[must_use]
pub fn placement_of_run(run: &UpdateRun) -> ObjectKey {
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    ObjectKey::namespaced(namespace, &run.spec.placement_name)
}

/// The reference to an update run, for the objects that belong to it.
pub(crate) fn run_reference(run: &UpdateRun) -> OwnerReference {
    let scope = Scope::of(run);
    OwnerReference {
        api_version: UpdateRun::api_version(&scope).into_owned(),
        kind: UpdateRun::kind(&scope).into_owned(),
        name: run.name_any(),
        uid: run.uid().unwrap_or_default(),
        ..OwnerReference::default()
    }
}

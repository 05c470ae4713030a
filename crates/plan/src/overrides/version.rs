//! One version of an override, of either kind.

use std::sync::Arc;

use kube_core::{Resource, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::overrides::{
    ClusterResourceOverride, ClusterResourceOverrideSnapshot, ResourceOverride,
    ResourceOverrideSnapshot,
};
use windlass_migrate::snapshot::Edition;
use windlass_objects::Override;

/// A snapshot of a ClusterResourceOverride or of a ResourceOverride.
#[derive(Clone, Debug)]
pub enum Version {
    /// A snapshot of a ClusterResourceOverride.
    Cluster(Arc<ClusterResourceOverrideSnapshot>),
    /// A snapshot of a ResourceOverride.
    Namespaced(Arc<ResourceOverrideSnapshot>),
}

impl Version {
    pub(crate) fn created(&self) -> Option<windlass_api::Time> {
        match self {
            Self::Cluster(it) => it.creation_timestamp(),
            Self::Namespaced(it) => it.creation_timestamp(),
        }
    }

    /// Key of the snapshot.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        match self {
            Self::Cluster(snapshot) => ObjectKey::of(&**snapshot),
            Self::Namespaced(snapshot) => ObjectKey::of(&**snapshot),
        }
    }

    /// Key of the override, from the name of the snapshot, because labels can be edited.
    #[must_use]
    pub fn parent(&self) -> ObjectKey {
        self.override_key_and_index().0
    }

    /// Kind and key of the override.
    pub(crate) fn parent_text(&self) -> String {
        let kind = match self {
            Self::Cluster(_) => ClusterResourceOverride::kind(&()),
            Self::Namespaced(_) => ResourceOverride::kind(&()),
        };
        format!("{kind} {}", self.parent())
    }

    /// The order in which versions are applied: first those of ClusterResourceOverrides by the override's name, then
    /// those of ResourceOverrides by namespace and name. Names of snapshots would not do: `a-3`, `a-1-0` and `a-0`
    /// would swap places whenever an override is edited.
    #[must_use]
    pub(crate) fn precedence(&self) -> impl Ord + use<> {
        self.override_key_and_index()
    }

    /// Key of the override, and the index.
    fn override_key_and_index(&self) -> (ObjectKey, u64) {
        let key = self.key();
        let parts = key.name.rsplit_once('-');
        match parts.and_then(|(name, index)| Some((name, index.parse().ok()?))) {
            Some((name, index)) => (ObjectKey::namespaced(&key.namespace, name), index),
            None => (key, 0),
        }
    }

    /// The override's rules, as JSON.
    pub(super) fn rules_text(&self) -> String {
        let policy = match self {
            Self::Cluster(snapshot) => &snapshot.spec.override_spec.policy,
            Self::Namespaced(snapshot) => &snapshot.spec.override_spec.policy,
        };
        serde_json::json!(policy).to_string()
    }

    /// The override's spec, as JSON.
    pub(crate) fn spec_json(&self) -> serde_json::Value {
        match self {
            Self::Cluster(snapshot) => serde_json::json!(snapshot.spec.override_spec),
            Self::Namespaced(snapshot) => serde_json::json!(snapshot.spec.override_spec),
        }
    }

    /// The content of the version.
    #[must_use]
    pub fn as_override(&self) -> Override<'_> {
        match self {
            Self::Cluster(snapshot) => cluster_scoped_override(snapshot),
            Self::Namespaced(snapshot) => namespaced_override(snapshot),
        }
    }
}

/// The content of a snapshot of a ClusterResourceOverride.
pub(crate) fn cluster_scoped_override(snapshot: &ClusterResourceOverrideSnapshot) -> Override<'_> {
    Override::of_cluster(&snapshot.name_any(), &snapshot.spec.override_spec)
        .in_edition(Edition::of_metadata(&snapshot.metadata))
}

/// The content of a snapshot of a ResourceOverride.
pub(crate) fn namespaced_override(snapshot: &ResourceOverrideSnapshot) -> Override<'_> {
    let namespace = snapshot.metadata.namespace.as_deref().unwrap_or_default();
    Override::of_namespace(
        namespace,
        &snapshot.name_any(),
        &snapshot.spec.override_spec,
    )
    .in_edition(Edition::of_metadata(&snapshot.metadata))
}

//! The interface that ClusterResourceOverride and ResourceOverride share.

use std::fmt::Debug;
use std::sync::Arc;

use k8s_openapi::ByteString;
use kube_core::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_api::overrides::{
    ClusterResourceOverride, ClusterResourceOverrideSnapshot, ClusterResourceOverrideSnapshotSpec,
    ResourceOverride, ResourceOverrideSnapshot, ResourceOverrideSnapshotSpec,
};
use windlass_api::registry::keys;
use windlass_migrate::snapshot::RULES;
use windlass_objects::Override;
use windlass_status::kubefleet::spec_hash;

use super::version::{self, Version};

/// The trait bounds that the caches and the writer require of an object.
pub trait Object:
    Resource<DynamicType = ()> + Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static
{
}

impl<K> Object for K where
    K: Resource<DynamicType = ()>
        + Serialize
        + DeserializeOwned
        + Clone
        + Debug
        + Send
        + Sync
        + 'static
{
}

/// An override kind: ClusterResourceOverride or ResourceOverride.
pub trait Kind: Object {
    /// The snapshot type of this override kind.
    type Snapshot: Object;

    /// A snapshot of the current version.
    fn snapshot(&self, name: &str) -> Self::Snapshot;
    /// Whether a snapshot contains the current version. This compares the content, not the recorded hash.
    fn is_in(&self, snapshot: &Self::Snapshot) -> bool;
    /// Whether two snapshots have the same content.
    fn same_content(a: &Self::Snapshot, b: &Self::Snapshot) -> bool;
    /// The content of the override.
    fn as_override(&self) -> Override<'_>;
    /// The content of a snapshot.
    fn override_in(snapshot: &Self::Snapshot) -> Override<'_>;
    /// The snapshot as a [`Version`], which covers both kinds.
    fn into_version(snapshot: Arc<Self::Snapshot>) -> Version;
}

/// Hash of a spec as recorded in a snapshot. As in KubeFleet, it is the base64 form of the hash's text, because the
/// field has the format `byte`.
fn hash_of_spec(spec: &impl Serialize) -> ByteString {
    ByteString(spec_hash(spec).to_string().into_bytes())
}

fn with_current_rules<S: Resource>(mut snapshot: S) -> S {
    let rules = (keys::SELECTION_RULES.to_owned(), RULES.to_owned());
    snapshot.annotations_mut().extend([rules]);
    snapshot
}

impl Kind for ClusterResourceOverride {
    type Snapshot = ClusterResourceOverrideSnapshot;

    fn snapshot(&self, name: &str) -> Self::Snapshot {
        let spec = ClusterResourceOverrideSnapshotSpec {
            override_spec: self.spec.clone(),
            override_hash: hash_of_spec(&self.spec),
        };
        with_current_rules(ClusterResourceOverrideSnapshot::new(name, spec))
    }

    fn is_in(&self, snapshot: &Self::Snapshot) -> bool {
        self.spec == snapshot.spec.override_spec
    }

    fn same_content(a: &Self::Snapshot, b: &Self::Snapshot) -> bool {
        a.spec == b.spec
    }

    fn as_override(&self) -> Override<'_> {
        Override::of_cluster(&self.name_any(), &self.spec)
    }

    fn override_in(snapshot: &Self::Snapshot) -> Override<'_> {
        version::cluster_scoped_override(snapshot)
    }

    fn into_version(snapshot: Arc<Self::Snapshot>) -> Version {
        Version::Cluster(snapshot)
    }
}

impl Kind for ResourceOverride {
    type Snapshot = ResourceOverrideSnapshot;

    fn snapshot(&self, name: &str) -> Self::Snapshot {
        let spec = ResourceOverrideSnapshotSpec {
            override_spec: self.spec.clone(),
            override_hash: hash_of_spec(&self.spec),
        };
        let mut snapshot = with_current_rules(ResourceOverrideSnapshot::new(name, spec));
        snapshot
            .metadata
            .namespace
            .clone_from(&self.metadata.namespace);
        snapshot
    }

    fn is_in(&self, snapshot: &Self::Snapshot) -> bool {
        self.spec == snapshot.spec.override_spec
    }

    fn same_content(a: &Self::Snapshot, b: &Self::Snapshot) -> bool {
        a.spec == b.spec
    }

    fn as_override(&self) -> Override<'_> {
        let namespace = self.metadata.namespace.as_deref().unwrap_or_default();
        Override::of_namespace(namespace, &self.name_any(), &self.spec)
    }

    fn override_in(snapshot: &Self::Snapshot) -> Override<'_> {
        version::namespaced_override(snapshot)
    }

    fn into_version(snapshot: Arc<Self::Snapshot>) -> Version {
        Version::Namespaced(snapshot)
    }
}

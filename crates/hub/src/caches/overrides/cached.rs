//! The caches of the two kinds of overrides.

use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_cluster::Cache;
use windlass_plan::overrides::kind::Kind;

use super::Overrides;

/// An override kind, with access to its caches.
pub trait CachedOverrideKind: Kind {
    /// The cache of overrides of this kind, and the cache of their snapshots.
    fn caches(all: &Overrides) -> (&Cache<Self>, &Cache<Self::Snapshot>);
}

impl CachedOverrideKind for ClusterResourceOverride {
    fn caches(all: &Overrides) -> (&Cache<Self>, &Cache<Self::Snapshot>) {
        (&all.of_cluster, &all.cluster_snapshots)
    }
}

impl CachedOverrideKind for ResourceOverride {
    fn caches(all: &Overrides) -> (&Cache<Self>, &Cache<Self::Snapshot>) {
        (&all.of_namespace, &all.snapshots)
    }
}

//! Caches over watches, by topic, and the indexes for lookups.

pub mod addons;
pub(crate) mod classes;
pub(crate) mod evictions;
pub(crate) mod metadata;
pub mod overrides;
pub mod runs;
pub mod scoped;
pub(crate) mod works;

use windlass_api::ObjectKey;
use windlass_cluster::cache::OnChange;
use windlass_cluster::{CacheOptions, Index};

/// Index of bindings, snapshots and policies: the placement that they belong to.
pub(crate) const BY_PLACEMENT: &str = "placement";

/// Index of status copies: their name, which is that of the placement.
pub(crate) const BY_NAME: &str = "name";

/// Index of bindings: their cluster.
pub(crate) const BY_CLUSTER: &str = "cluster";

/// Index of bindings: their placement and cluster, as formatted by `target_index_key`. Each value has only a few
/// bindings.
pub(crate) const BY_TARGET: &str = "target";

/// Index of bindings: the override snapshots that they refer to.
pub(crate) const BY_OVERRIDE: &str = "override";

/// Index of bindings: the last snapshot that has worked on their cluster.
pub(crate) const BY_WORKING_SNAPSHOT: &str = "working-snapshot";

/// A placement on a cluster, as a key of [`BY_TARGET`]. Neither name contains a space.
pub(crate) fn target_index_key(placement: &ObjectKey, cluster: &str) -> String {
    format!("{placement} {cluster}")
}

/// Options for a cache without an index.
pub(crate) fn unindexed_options<K>(on_change: OnChange<K>) -> CacheOptions<K> {
    CacheOptions {
        on_change,
        ..Default::default()
    }
}

/// Options for a cache with one index.
pub(crate) fn indexed_options<K>(
    on_change: OnChange<K>,
    name: &'static str,
    values: fn(&K) -> Vec<String>,
) -> CacheOptions<K> {
    CacheOptions {
        indexes: vec![Index { name, values }],
        ..unindexed_options(on_change)
    }
}

//! A placement, and its state on each cluster. The commands share this model.

use windlass_views::overview::{
    ClusterContext, ClusterCopyView, CopyState, Overview, PlacementWithEntries,
    has_unlisted_clusters, unhealthy_condition,
};

#[cfg(test)]
mod tests;

//! Marks unreachable clusters in statuses in KubeFleet's format. The hub marks them only in its own format.

use std::sync::Arc;

use kube::{Api, Client};
use windlass_aggregator::reachable;
use windlass_aggregator::readiness::Readiness;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Placement;
use windlass_cluster::cache::once;
use windlass_frontend::objects;

/// Marks the entries of unreachable clusters. Users who can't read the clusters see the statuses as they are.
pub(crate) async fn mark_unreachable_clusters(client: &Client, placements: Vec<&mut Placement>) {
    let is_unmarked = |placement: &&mut Placement| Readiness::reported(placement).is_none();
    if !placements.iter().any(is_unmarked) {
        return;
    }
    let api: Api<MemberCluster> = Api::all(client.clone());
    let Ok(clusters) = once::list(&api, None).await else {
        return;
    };
    objects::warn_unreadable(&clusters.unreadable);
    let clusters: Vec<_> = clusters.objects.into_iter().map(Arc::new).collect();
    let unreachable = reachable::unreachable(&clusters);
    for placement in placements {
        let generation = placement.metadata.generation.unwrap_or_default();
        let statuses = placement.status.iter_mut();
        for entry in statuses.flat_map(|status| status.placement_statuses.iter_mut().flatten()) {
            reachable::mark(entry, &unreachable, generation);
        }
    }
}

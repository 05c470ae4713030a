//! Divided replicas in a preview.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::Client;
use windlass_api::class::class_of;
use windlass_api::scoped::Binding;
use windlass_cluster::{ApiError, Discovery};
use windlass_hub::select::divided::DivisionScope;
use windlass_hub::select::{Resources, SelectionCaller};
use windlass_plan::record::{ParsedShares, REPLICAS};
use windlass_plan::workloads::{Workloads, any_asks};

use super::HubState;

/// The counts of each cluster that has any.
pub(super) type ReplicaCountsByCluster = BTreeMap<String, ParsedShares>;

/// Finds the workloads of a placement whose class divides replicas. As on the hub, their scaling makes no new version
/// in `live`. Returns none if the selection is unknown.
pub(super) async fn read_divided_workloads(
    client: &Client,
    live: &mut HubState,
    which: DivisionScope,
) -> Result<Option<Arc<Workloads>>, ApiError> {
    let Ok(selection) = &mut live.selection else {
        return Ok(None);
    };
    if !any_asks(&selection.manifests) {
        return Ok(Some(Arc::default()));
    }
    let (discovery, observed) = (Discovery::new(client.clone()), &mut live.picture);
    let resources = Resources::new(
        SelectionCaller::Hub,
        client.clone(),
        discovery,
        Default::default(),
        Arc::new(|_| {}),
    );
    let latest = observed.groups.latest().map(|(_, group)| group);
    let found = Arc::new(selection.clone());
    let divided = resources
        .split_divided_workloads(observed, latest, found, which)
        .await?;
    let key = observed.key();
    selection.hash = resources.hash_in(&key, latest, &divided.selection).await?;
    selection.manifests.clone_from(&divided.selection.manifests);
    observed.hash = selection.hash;
    observed.manifests.clone_from(&selection.manifests);
    Ok(Some(divided.workloads))
}

/// Takes the scaling of divided workloads out of `live`, for a comparison that does not read the placement's class.
/// Returns these workloads. There are none unless a binding has counts.
///
/// # Errors
/// The hub did not answer.
pub async fn ignore_scaling(
    client: &Client,
    live: &mut HubState,
) -> Result<Arc<Workloads>, ApiError> {
    if current_replica_counts(&live.picture.bindings).is_empty() {
        return Ok(Arc::default());
    }
    let which =
        class_of(&*live.picture.placement).map_or(DivisionScope::Counted, |_| DivisionScope::All);
    Ok(read_divided_workloads(client, live, which)
        .await?
        .unwrap_or_default())
}

/// The records that the clusters have now.
pub(super) fn current_replica_counts(bindings: &[Arc<Binding>]) -> ReplicaCountsByCluster {
    let record = |binding: &Arc<Binding>| {
        let counts = REPLICAS.get(binding)?;
        let stays = binding.metadata.deletion_timestamp.is_none();
        stays.then(|| (binding.spec.target_cluster.clone(), counts))
    };
    bindings.iter().filter_map(record).collect()
}

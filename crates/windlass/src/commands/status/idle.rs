//! Finds the overrides that have no effect, and explains why.

use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::scoped::Placement;
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::objects::{self, list_metadata};
use windlass_hub::caches::overrides::without_effect::{Labels, idle, placed};
use windlass_objects::Placed;
use windlass_plan::overrides::kind::Kind;

/// Whether the caller passes all placements of the hub.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PlacementCoverage {
    /// An override that matches none of the placements has no effect.
    All,
    /// Only overrides that may target one of the placements are reported.
    Some,
}

/// Returns one line for each override without effect. Users who can read only placements see none.
pub(crate) async fn report_unused_overrides(
    client: &Client,
    placements: &[Placement],
    among: PlacementCoverage,
) -> Result<String, Failure> {
    let of_cluster: Vec<ClusterResourceOverride> = list(client).await?;
    let of_namespace: Vec<ResourceOverride> = list(client).await?;
    if of_cluster.is_empty() && of_namespace.is_empty() {
        return Ok(String::new());
    }
    let clusters = list_metadata(&Api::<MemberCluster>::all(client.clone())).await;
    let clusters = clusters.unwrap_or_default().into_iter();
    let labels: Labels = clusters
        .map(|cluster| (cluster.name_any(), cluster.labels().clone()))
        .collect();
    let keys: Vec<ObjectKey> = placements.iter().map(ObjectKey::of).collect();
    let all: Vec<Placed<'_>> = placements
        .iter()
        .zip(&keys)
        .map(|(placement, key)| placed(placement, key, &labels))
        .collect();
    let reported = of_cluster
        .iter()
        .filter_map(|of| describe_unused_override(of, &all, among));
    let reported = reported.chain(
        of_namespace
            .iter()
            .filter_map(|of| describe_unused_override(of, &all, among)),
    );
    Ok(reported.collect())
}

fn describe_unused_override<K: Kind>(
    of: &K,
    placements: &[Placed<'_>],
    among: PlacementCoverage,
) -> Option<String> {
    let reported = match among {
        PlacementCoverage::All => idle(of, placements)?,
        PlacementCoverage::Some => {
            let meant = |placement: &&Placed<'_>| of.as_override().may_mean(placement);
            let meant: Vec<Placed<'_>> = placements.iter().filter(meant).cloned().collect();
            if meant.is_empty() {
                return None;
            }
            idle(of, &meant)?
        }
    };
    Some(format!("\n{reported}\n"))
}

async fn list<K>(client: &Client) -> Result<Vec<K>, Failure>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let found = none_if_refused_or_missing(once::list(&Api::<K>::all(client.clone()), None).await)
        .context("reading the overrides")?
        .unwrap_or_default();
    objects::warn_unreadable(&found.unreadable);
    Ok(found.objects)
}

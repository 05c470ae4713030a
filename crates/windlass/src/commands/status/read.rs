//! Reads Addons, objects of other kinds, and placements with what their bindings tell.

use std::sync::Arc;

use kube::api::{Api, ApiResource};
use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::labels::placement_selector;
use windlass_api::member::MemberCluster;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::scoped::{Binding, Placement, UpdateRun};
use windlass_api::text::natural;
use windlass_cluster::cache::once::{self, Found};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::{Failure, objects, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_views::app_summary::ClusterEvidence;
use windlass_views::left_data;
use windlass_views::placement::replicas::{Replicas, is_divided};
use windlass_views::running::{self, RunningByCluster};
use windlass_views::timeouts::{self, Clocks};

use super::target::KindArgument;
use crate::terminal::output::Output;

const NO_CLOCKS: &str = "can't determine when clusters time out";

/// Lists the Addons, sorted by name.
///
/// # Errors
/// The request failed, or the kind or object does not exist.
pub(crate) async fn addons(client: &Client) -> Result<Found<Addon>, Failure> {
    let found = once::list::<Addon>(&Api::all(client.clone()), None).await;
    let mut found = found.context("reading the Addons")?;
    found
        .objects
        .sort_by_cached_key(|addon| addon.metadata.name.as_deref().map(natural));
    Ok(found)
}

/// Reads an Addon. Fails if it does not exist.
///
/// # Errors
/// The request failed, or the kind or object does not exist.
pub(crate) async fn addon(client: &Client, name: &str) -> Result<Addon, Failure> {
    let api: Api<Addon> = Api::all(client.clone());
    let found = objects::get(&api, name)
        .await
        .context("reading the Addon")?;
    if let Some(found) = found {
        return Ok(found);
    }
    let own = ObjectKey::cluster(format!("{ADDON_PLACEMENT_PREFIX}{name}"));
    let left = objects::left_data(client, |it| *it == own).await;
    let left = left_data::section(&left, suggest::flags());
    Err(format!(
        "there is no Addon {name}; to list all Addons: windlass status addons{}",
        left.trim_end()
    )
    .into())
}

/// Reads the clusters if an Addon has variants. Without the right to, the status only has their number.
pub(crate) async fn clusters_of_variants(client: &Client, addon: &Addon) -> Vec<MemberCluster> {
    if addon
        .status
        .as_ref()
        .is_none_or(|it| it.details.variants.is_none())
    {
        return Vec::new();
    }
    objects::visible_clusters(client).await
}

/// What only the bindings and clusters of a placement tell.
#[derive(Default)]
pub(crate) struct BindingDetails {
    pub evidence: ClusterEvidence,
    pub running: RunningByCluster,
    pub left_data: Vec<LeftOnCluster>,
    /// One line for each part that can't be read. Users who can read only placements still see the status.
    pub unknown: String,
}

pub(crate) async fn details(
    client: &Client,
    placement: &Placement,
    output: Output,
) -> BindingDetails {
    let mut details = BindingDetails::default();
    // The status of a placement that is being deleted has no such condition.
    if left_data::condition(placement).is_some() || placement.metadata.deletion_timestamp.is_some()
    {
        details.left_data = objects::left_data(client, |it| *it == ObjectKey::of(placement)).await;
    }
    let found = match bindings(client, placement).await {
        Ok(found) => found,
        Err(error) => {
            let parts = [
                (true, NO_CLOCKS),
                (
                    is_divided(placement),
                    "can't read the replicas of each cluster",
                ),
                (
                    !placement.versions().is_empty(),
                    "can't read the images of each cluster",
                ),
            ];
            let lacking = parts.iter().filter(|(is_needed, _)| *is_needed);
            details
                .unknown
                .extend(lacking.map(|(_, what)| format!("{what}: {}\n", error.message())));
            return details;
        }
    };
    objects::warn_unreadable(&found.unreadable);
    details.running = running::by_cluster(placement.versions(), &found.objects);

    if is_divided(placement) {
        details.evidence.replicas = Replicas::of_placement(placement, &found.objects);
    }
    details.evidence.bindings = found.objects.iter().cloned().map(Arc::new).collect();
    if output == Output::Table && placement.uses_runs() {
        details.evidence.runs = runs(client, placement).await;
    }
    match clocks(client, placement, found.objects).await {
        Ok(clocks) => details.evidence.clocks = Some(clocks),
        Err(error) => details.unknown = format!("{NO_CLOCKS}: {}\n", error.message()),
    }
    details
}

/// The runs of a placement, which tell the version that its clusters should have. Users who can't read them see
/// every available version as ready.
async fn runs(client: &Client, placement: &Placement) -> Vec<Arc<UpdateRun>> {
    let key = ObjectKey::of(placement);
    let api: Api<UpdateRun> = api_in(client.clone(), &key.namespace);
    let all = once::list(&api, None).await.unwrap_or_default().objects;
    let own = all
        .into_iter()
        .filter(|it| it.spec.placement_name == key.name);
    own.map(Arc::new).collect()
}

pub(crate) async fn bindings(
    client: &Client,
    placement: &Placement,
) -> Result<Found<Binding>, ApiError> {
    let namespace = placement.namespace().unwrap_or_default();
    let api: Api<Binding> = api_in(client.clone(), &namespace);
    once::list(&api, Some(&placement_selector(&placement.name_any()))).await
}

/// Reads the clocks of a placement's clusters.
///
/// # Errors
/// The clusters can't be read.
async fn clocks(
    client: &Client,
    placement: &Placement,
    mut bindings: Vec<Binding>,
) -> Result<Clocks, ApiError> {
    if !timeouts::any_running(placement, &bindings) {
        return Ok(Clocks::new());
    }
    let clusters: Api<MemberCluster> = Api::all(client.clone());
    let clusters = once::list(&clusters, None).await?;
    objects::warn_unreadable(&clusters.unreadable);
    // Skip unreadable clusters, whose clocks would look paused.
    for cluster in &clusters.unreadable {
        bindings.retain(|binding| binding.spec.target_cluster != cluster.key.name);
    }
    Ok(timeouts::of(
        placement,
        bindings.iter(),
        clusters.objects.iter(),
    ))
}

/// Reads an object of any kind.
///
/// # Errors
/// The request failed, or the kind or object does not exist.
pub(crate) async fn object(
    client: &Client,
    meant: &KindArgument,
    namespace: &str,
    name: &str,
) -> Result<(ApiResource, Value), Failure> {
    let kinds = kinds(client).await?;
    let kind = meant.find(&kinds)?;
    let resource = &kind.resource;
    let namespace = match (kind.namespaced, namespace) {
        (false, _) => "",
        (true, "") => client.default_namespace(),
        (true, namespace) => namespace,
    };
    let api = dynamic_api(client, resource, namespace);
    let key = ObjectKey::namespaced(namespace, name);
    let found = api
        .get_opt(name)
        .await
        .map_err(ApiError::from_kube)
        .context(&format!("reading {} {key}", resource.kind))?;
    match found {
        Some(found) => {
            let mut found = serde_json::to_value(found)?;
            found["apiVersion"] = Value::from(resource.api_version.clone());
            found["kind"] = Value::from(resource.kind.clone());
            Ok((resource.clone(), found))
        }
        None if kind.namespaced => Err(format!(
            "there is no {} {key}; for another namespace, use -n NAMESPACE, and for another cluster --kubeconfig",
            resource.kind
        )
        .into()),
        None => Err(format!(
            "there is no {} {key}; for another cluster, use --kubeconfig",
            resource.kind
        )
        .into()),
    }
}

/// The kinds that the API server has.
pub(crate) async fn kinds(client: &Client) -> Result<Vec<KnownKind>, Failure> {
    let kinds = Discovery::new(client.clone()).preferred().await;
    kinds.context("listing the API server's kinds")
}

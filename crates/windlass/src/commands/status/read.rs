//! Reads Addons, objects of other kinds, and the processing clocks and replica counts of a placement.

use std::sync::Arc;

use kube::api::{Api, ApiResource};
use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::addon::extended::ExtendedAddon;
use windlass_api::collections::StableSort;
use windlass_api::extension::Extended;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::text::natural;
use windlass_client::kubernetes::{ApiErrorContext, dynamic_api, placement_selector};
use windlass_client::{Failure, objects};
use windlass_cluster::cache::once::{self, Found};
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery};
use windlass_hub::caches::scoped::{Scoped, api_in};
use windlass_plan::binding_status::extensions::BindingExtensions;
use windlass_views::placement::replicas::{Replicas, is_divided};
use windlass_views::placement::retained;
use windlass_views::timeouts::{self, Clocks};

use super::target::KindArgument;

/// Lists the Addons, sorted by name.
///
/// # Errors
/// The request failed, or the kind or object does not exist.
pub async fn addons(client: &Client) -> Result<Found<Addon>, Failure> {
    let found = once::list::<Addon>(&Api::all(client.clone()), None).await;
    let mut found = found.context("reading the Addons")?;
    found
        .objects
        .stable_sort_by_key(|addon| addon.metadata.name.as_deref().map(natural));
    Ok(found)
}

/// Reads an Addon. Fails if it does not exist.
///
/// # Errors
/// The request failed, or the kind or object does not exist.
pub async fn addon(client: &Client, name: &str) -> Result<ExtendedAddon, Failure> {
    let api: Api<ExtendedAddon> = Api::all(client.clone());
    let found = objects::get(&api, name)
        .await
        .context("reading the Addon")?;
    found.ok_or_else(|| {
        format!("there is no Addon {name}; to list all Addons: windlass status addons").into()
    })
}

/// Reads the clusters if an Addon has variants. Without the right to, the status only has their number.
pub async fn clusters_of_variants(client: &Client, addon: &ExtendedAddon) -> Vec<MemberCluster> {
    if addon.details.variants.is_none() {
        return Vec::new();
    }
    let found = once::list(&Api::all(client.clone()), None).await;
    found.map(|it| it.objects).unwrap_or_default()
}

/// Reads the replica counts of a placement's clusters, if it divides any.
///
/// # Errors
/// The bindings can't be read.
pub async fn replicas(client: &Client, placement: &Placement) -> Result<Replicas, ApiError> {
    if !is_divided(placement) {
        return Ok(Replicas::default());
    }
    let found = bindings::<Extended<Binding>>(client, placement)
        .await?
        .objects;
    let (bindings, extensions) =
        BindingExtensions::split(found.into_iter().map(|it| it.map(Arc::new)));
    Ok(Replicas::of_placement(
        placement,
        bindings.iter().map(Arc::as_ref),
        &extensions,
    ))
}

/// Reads the objects that a placement's clusters retain, if its status reports any.
///
/// # Errors
/// The bindings can't be read.
pub async fn retained(
    client: &Client,
    placement: &Placement,
) -> Result<Vec<retained::RetainedObjectRow>, ApiError> {
    if retained::condition(placement).is_none() {
        return Ok(Vec::new());
    }
    Ok(retained::rows(
        &bindings::<Binding>(client, placement).await?.objects,
    ))
}

async fn bindings<K: Scoped>(client: &Client, placement: &Placement) -> Result<Found<K>, ApiError> {
    let namespace = placement.namespace().unwrap_or_default();
    let api: Api<K> = api_in(client.clone(), &namespace);
    once::list(&api, Some(&placement_selector(&placement.name_any()))).await
}

/// Reads the clocks of a placement's clusters.
///
/// # Errors
/// The bindings or clusters can't be read.
pub async fn clocks(client: &Client, placement: &Placement) -> Result<Clocks, ApiError> {
    let found = bindings::<Binding>(client, placement).await?;
    objects::warn_unreadable(&found.unreadable);
    let mut bindings = found.objects;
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
pub async fn object(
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
pub async fn kinds(client: &Client) -> Result<Vec<KnownKind>, Failure> {
    let kinds = Discovery::new(client.clone()).preferred().await;
    kinds.context("listing the API server's kinds")
}

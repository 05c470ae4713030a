//! Reads objects. An object that this version can't decode never counts as absent.

use std::fmt::Debug;
use std::sync::Arc;

use kube::api::{ListParams, PartialObjectMeta};
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_api::labels::placement_selector;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, Snapshot};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Cache, Unreadable};
use windlass_hub::caches::scoped::{Scoped, api_in};
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_views::left_data;
use windlass_views::table::line;

use crate::Failure;
use crate::kubernetes::ApiErrorContext;

/// Returns a cached object, if it exists. For an unreadable object, the cache has an outdated state or none.
pub fn current<K>(cache: &Cache<K>, key: &ObjectKey) -> Result<Option<Arc<K>>, Failure>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
{
    match cache.unreadable().iter().find(|object| object.key == *key) {
        Some(object) => Err(line(&object.to_string()).into()),
        None => Ok(cache.get(key)),
    }
}

/// Objects per page of a list.
const PAGE: u32 = 500;

/// Lists all objects, for a decision that needs a complete list.
///
/// # Errors
/// See [`ApiError`]. An object that can't be read is an error, too.
pub async fn list<K>(api: &Api<K>, label: Option<&str>) -> Result<Vec<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    once::list(api, label).await?.complete()
}

/// The metadata of every object, page by page.
///
/// # Errors
/// See [`ApiError`].
pub async fn list_metadata<K>(api: &Api<K>) -> Result<Vec<PartialObjectMeta<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + std::fmt::Debug,
{
    let (mut all, mut params) = (Vec::new(), ListParams::default().limit(PAGE));
    loop {
        let page = api
            .list_metadata(&params)
            .await
            .map_err(ApiError::from_kube)?;
        all.extend(page.items);
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(all),
        }
    }
}

/// Reads a placement by key. Returns `None` if it does not exist.
pub async fn existing(client: &Client, key: &ObjectKey) -> Result<Option<Placement>, Failure> {
    let found = placement(client, key).await;
    found.context("reading the placement")
}

/// As [`existing`], for a caller that retries.
pub async fn placement(client: &Client, key: &ObjectKey) -> Result<Option<Placement>, ApiError> {
    get(&api_in(client.clone(), &key.namespace), &key.name).await
}

/// The objects of a kind that belong to a placement, such as its snapshots.
pub async fn owned_by<K: Scoped>(
    client: &Client,
    placement: &ObjectKey,
) -> Result<Vec<K>, ApiError> {
    let api = api_in(client.clone(), &placement.namespace);
    list(&api, Some(&placement_selector(&placement.name))).await
}

pub async fn bindings(client: &Client, placement: &ObjectKey) -> Result<Vec<Binding>, Failure> {
    let found = owned_by(client, placement).await;
    found.context("reading the bindings")
}

/// The metadata of a placement's snapshots.
pub(crate) async fn snapshot_metadata(
    client: &Client,
    placement: &ObjectKey,
) -> Result<Vec<PartialObjectMeta<Snapshot>>, ApiError> {
    let api: Api<Snapshot> = api_in(client.clone(), &placement.namespace);
    let own = ListParams::default().labels(&placement_selector(&placement.name));
    let found = api.list_metadata(&own).await;
    Ok(found.map_err(ApiError::from_kube)?.items)
}

/// Reads an object by name, if it exists. If it can't be decoded, the error names the field.
pub async fn get<K>(api: &Api<K>, name: &str) -> Result<Option<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    Ok(once::get(api, name).await?.complete()?.pop())
}

/// All clusters; none if the user can't list them.
pub async fn visible_clusters(client: &Client) -> Vec<MemberCluster> {
    let found = once::list(&Api::all(client.clone()), None).await;
    found.map(|it| it.objects).unwrap_or_default()
}

/// What the chosen placements have left on clusters, as far as the user can list those.
pub async fn left_data(
    client: &Client,
    is_chosen: impl Fn(&ObjectKey) -> bool,
) -> Vec<LeftOnCluster> {
    let mut all = left_data::reported(&visible_clusters(client).await);
    all.retain(|it| is_chosen(&it.data.placement_key()));
    all
}

/// Prints a warning for each unreadable object to standard error.
pub fn warn_unreadable(objects: &[Unreadable]) {
    for object in objects {
        eprintln!("windlass: {}", line(&object.to_string()));
    }
}

//! Lists metadata from the API server, to find out what a watch has yet to report.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, Cache, version};
use windlass_objects::added::CERTIFICATE;
use windlass_plan::selection::chosen::Meta;

/// Maximum number of objects in one answer.
const PAGE: u32 = 500;
/// Up to this many namespaces are listed one by one.
const FEW_NAMESPACES: usize = 8;

/// The lists that cover some namespaces. For many, that is one list of all namespaces.
pub(crate) fn apis_for_namespaces(
    client: &Client,
    kind: &ApiResource,
    namespaces: &BTreeSet<&str>,
) -> Vec<Api<DynamicObject>> {
    if namespaces.len() > FEW_NAMESPACES {
        return vec![Api::all_with(client.clone(), kind)];
    }
    let inside = |namespace: &&str| Api::namespaced_with(client.clone(), namespace, kind);
    namespaces.iter().map(inside).collect()
}

/// Lists metadata, page by page.
pub(crate) async fn list_all(
    api: &Api<DynamicObject>,
    params: ListParams,
) -> Result<Vec<Meta>, ApiError> {
    let (mut all, mut page) = (Vec::new(), params.limit(PAGE));
    loop {
        let listed = api.list_metadata(&page).await;
        let mut listed = listed.map_err(ApiError::from_kube)?;
        listed.items.iter_mut().for_each(strip_annotations);
        all.append(&mut listed.items);
        match listed.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => page = page.continue_token(&token),
            None => return Ok(all),
        }
    }
}

/// Drops annotations, because they can be larger than all other metadata.
pub(crate) fn strip_annotations(meta: &mut Meta) {
    let annotations = meta.metadata.annotations.take();
    let of_certificate = annotations.and_then(|mut all| all.remove_entry(CERTIFICATE));
    meta.metadata.annotations = of_certificate.map(|entry| BTreeMap::from([entry]));
}

/// Whether the watch has reported that version or a later one.
pub(crate) fn is_version_cached<K>(cache: &Cache<K>, live: &Meta) -> bool
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    cache.get(&ObjectKey::of(live)).is_some_and(|known| {
        known.resource_version() == live.resource_version() || version(&*known) > version(live)
    })
}

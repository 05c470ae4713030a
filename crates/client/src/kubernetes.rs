//! Requests to API servers that several commands share.

pub mod connect;
pub mod update;
pub mod wait;

use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use windlass_api::labels;
use windlass_api::scoped::Scope;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_hub::caches::scoped::{Scoped, api_in};
use windlass_render::manifest::ManifestId;

use crate::{Failure, api_failure};

/// The API for any kind. An empty namespace means all namespaces, or a cluster-scoped kind.
pub fn dynamic_api(client: &Client, kind: &ApiResource, namespace: &str) -> Api<DynamicObject> {
    match namespace {
        "" => Api::all_with(client.clone(), kind),
        namespace => Api::namespaced_with(client.clone(), namespace, kind),
    }
}

/// The APIs of a type that exists in both scopes: the namespaced kind in a namespace, or both kinds without one.
pub fn scoped_apis<K: Scoped>(client: &Client, namespace: &str) -> Vec<(Scope, Api<K>)> {
    let all = |scope| (scope, Api::all_with(client.clone(), &scope));
    match namespace {
        "" => Scope::BOTH.map(all).into(),
        namespace => vec![(Scope::Namespaced, api_in(client.clone(), namespace))],
    }
}

/// The label selector for the objects of a placement, such as its bindings and snapshots.
pub fn placement_selector(name: &str) -> String {
    format!("{}={name}", labels::PARENT_PLACEMENT)
}

/// Reads an object of any kind. Returns `None` if the object or its kind does not exist.
pub async fn get_object(
    discovery: &Discovery,
    server: &Writer,
    id: &ManifestId,
) -> Result<Option<DynamicObject>, ApiError> {
    let Some(kind) = discovery.kind(&id.gvk()).await? else {
        return Ok(None);
    };
    let namespace = id.namespace.as_deref();
    server.get_dyn(&kind.resource, namespace, &id.name).await
}

/// Turns the error of a request into a message for the user.
pub trait ApiErrorContext<T> {
    /// `doing` names the request, such as "reading the placement". See [`api_failure`].
    fn context(self, doing: &str) -> Result<T, Failure>;
}

impl<T> ApiErrorContext<T> for Result<T, ApiError> {
    fn context(self, doing: &str) -> Result<T, Failure> {
        self.map_err(|error| api_failure(doing, &error))
    }
}

/// The API resource of an object, with a plural that is guessed from its kind.
pub fn resource_of(object: &DynamicObject) -> Result<ApiResource, Failure> {
    let gvk = GroupVersionKind::try_from(object.types.clone().unwrap_or_default())?;
    Ok(ApiResource::from_gvk(&gvk))
}

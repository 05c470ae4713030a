//! Requests to API servers that several commands share.

pub mod connect;
pub mod update;
pub mod wait;

use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview};
use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use windlass_api::scoped::Scope;
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_hub::caches::scoped::{Scoped, api_in};
use windlass_objects::manifest::ManifestId;

use crate::{Failure, api_failure};

/// The APIs of a type that exists in both scopes: the namespaced kind in a namespace, or both kinds without one.
pub fn scoped_apis<K: Scoped>(client: &Client, namespace: &str) -> Vec<(Scope, Api<K>)> {
    let all = |scope| (scope, Api::all_with(client.clone(), &scope));
    match namespace {
        "" => Scope::BOTH.map(all).into(),
        namespace => vec![(Scope::Namespaced, api_in(client.clone(), namespace))],
    }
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

/// Whether the server says that the user lacks a right. If it doesn't answer, the request itself will tell.
pub async fn is_denied(server: &Writer, right: ResourceAttributes) -> bool {
    let mut review = SelfSubjectAccessReview::default();
    review.spec.resource_attributes = Some(right);
    let answer = server.create(&review).await;
    answer.is_ok_and(|it| it.status.is_some_and(|status| !status.allowed))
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

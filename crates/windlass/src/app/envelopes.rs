//! Reads the envelopes on the hub.

use kube::Client;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::Value;
use windlass_api::scoped::Scope;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION};
use windlass_cluster::ApiError;
use windlass_cluster::client::dynamic_api;
use windlass_frontend::objects;

pub(crate) fn envelope_kind(scope: Scope) -> ApiResource {
    let kind = match scope {
        Scope::Cluster => "ClusterResourceEnvelope",
        Scope::Namespaced => "ResourceEnvelope",
    };
    ApiResource::from_gvk(&GroupVersionKind::gvk(
        PLACEMENT_GROUP,
        STORAGE_VERSION,
        kind,
    ))
}

/// The envelopes in a namespace, or in all if that is empty.
pub(crate) async fn read_envelopes(
    hub: &Client,
    scope: Scope,
    namespace: &str,
) -> Result<Vec<DynamicObject>, ApiError> {
    objects::list(&dynamic_api(hub, &envelope_kind(scope), namespace), None).await
}

pub(crate) fn objects_in(envelope: &DynamicObject) -> impl Iterator<Item = &Value> {
    let data = envelope.data["data"].as_object();
    data.into_iter().flat_map(|it| it.values())
}

//! Requests to API servers that several commands share.

pub mod connect;
pub mod crds;
pub mod update;
pub mod wait;

use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject};

/// The API of any kind. An empty namespace means all of them, or a cluster-scoped kind.
pub fn dynamic_api(client: &Client, kind: &ApiResource, namespace: &str) -> Api<DynamicObject> {
    match namespace {
        "" => Api::all_with(client.clone(), kind),
        namespace => Api::namespaced_with(client.clone(), namespace, kind),
    }
}

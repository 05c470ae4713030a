//! Checks the names on the command line, so that a typo is not reported as "nothing to decide". A name that appears in
//! a binding is valid, even if its placement or cluster no longer exists.

use k8s_openapi::api::core::v1::Namespace;
use kube::Client;
use kube::api::ApiResource;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::Found;
use windlass_cluster::client::dynamic_api;
use windlass_frontend::member_clusters::no_cluster;
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_views::naming;

use super::BindingSelection;

/// Checks that the names on the command line exist. `bindings` belong to the selected placements.
pub(crate) async fn check(
    hub: &Client,
    of: &BindingSelection,
    bindings: &Found<Binding>,
) -> Result<(), Failure> {
    if !bindings.unreadable.is_empty() {
        return Ok(());
    }
    if bindings.objects.is_empty() {
        match &of.placement {
            Some(placement) => check_placement(hub, placement).await?,
            None if of.namespace.is_empty() => {}
            None => check_namespace(hub, &of.namespace).await?,
        }
    }
    let is_bound = |cluster: &&String| {
        bindings
            .objects
            .iter()
            .any(|b| b.spec.target_cluster == **cluster)
    };
    match of.cluster.as_ref().filter(|cluster| !is_bound(cluster)) {
        Some(cluster) => check_cluster(hub, cluster, of.placement.as_ref()).await,
        None => Ok(()),
    }
}

async fn check_placement(hub: &Client, key: &ObjectKey) -> Result<(), Failure> {
    let kind = ApiResource::erase::<Placement>(&Scope::of_namespace(Some(&key.namespace)));
    match exists(hub, &kind, key).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(format!(
            "there is no {}; to find what a lost placement has left on clusters: windlass orphans{}",
            naming::placement_text(key),
            suggest::flags()
        )
        .into()),
        Err(error) => Err(api_failure("reading the placement", &error)),
    }
}

async fn check_namespace(hub: &Client, name: &str) -> Result<(), Failure> {
    let kind = ApiResource::erase::<Namespace>(&());
    match exists(hub, &kind, &ObjectKey::cluster(name)).await {
        // Accept a denied lookup, because the user was allowed to list the namespace's bindings.
        Ok(true) | Err(ApiError::Rejected(_)) => Ok(()),
        Ok(false) => Err(format!("there is no namespace {name}").into()),
        Err(error) => Err(api_failure("reading the namespace", &error)),
    }
}

/// Checks a cluster that none of the chosen bindings targets.
async fn check_cluster(
    hub: &Client,
    name: &str,
    placement: Option<&ObjectKey>,
) -> Result<(), Failure> {
    let kind = ApiResource::erase::<MemberCluster>(&());
    let found = exists(hub, &kind, &ObjectKey::cluster(name)).await;
    match (found, placement) {
        (Ok(false), _) => Err(no_cluster(name).into()),
        (_, Some(placement)) => {
            Err(format!("placement {placement} does not select cluster {name}").into())
        }
        (Ok(true), None) => Ok(()),
        (Err(error), None) => Err(api_failure(
            &format!("no binding names cluster {name}, and reading it"),
            &error,
        )),
    }
}

async fn exists(hub: &Client, kind: &ApiResource, key: &ObjectKey) -> Result<bool, ApiError> {
    let api = dynamic_api(hub, kind, &key.namespace);
    let found = api.get_metadata_opt(&key.name).await;
    found
        .map(|found| found.is_some())
        .map_err(ApiError::from_kube)
}

//! Connects to a hub, and explains why an API server is not one.

use kube::api::{Api, ListParams};
use kube::{Client, Resource};
use prometheus::Registry;
use serde::de::DeserializeOwned;
use windlass_cluster::client::retrying;
use windlass_cluster::kubeconfig::{Files, server};
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, Writer};

use crate::{Failure, api_failure, connect, suggest};

/// The likeliest cause if the hub refuses a request without a namespace.
pub(crate) const TENANT_HINT: &str = "if your rights are for one namespace, add -n NAMESPACE";

/// Connects, and checks that the server is a hub.
pub async fn hub(files: Files, field_manager: &'static str) -> Result<Writer, Failure> {
    let client = connect(files.read()?).await?;
    let listed = check_hub_kinds(&client).await;
    listed.map_err(|(kind, error)| not_a_hub_error(&files, kind, &error))?;
    Ok(Writer::new(client, field_manager))
}

/// Fails if the server is not a hub. For a command in a namespace, this needs no rights outside that namespace.
pub async fn require_hub_for(
    client: &Client,
    kubeconfig: &Files,
    is_namespaced: bool,
) -> Result<(), Failure> {
    match check_hub_kinds(client).await {
        Ok(()) => Ok(()),
        Err((_, ApiError::Rejected(_))) if is_namespaced => Ok(()),
        Err((_, error @ ApiError::Rejected(_))) => {
            let why = hub_error("reading the whole fleet on", kubeconfig, &error);
            Err(format!("{TENANT_HINT}; {why}").into())
        }
        Err((kind, error)) => Err(not_a_hub_error(kubeconfig, kind, &error)),
    }
}

/// Lists the kinds that every hub has. The error names the first one that fails.
pub async fn check_hub_kinds(client: &Client) -> Result<(), (&'static str, ApiError)> {
    let clusters = check_can_list::<windlass_api::member::MemberCluster>(client).await;
    clusters.map_err(|error| ("MemberCluster", error))?;
    let placements =
        check_can_list::<windlass_api::placement::ClusterResourcePlacement>(client).await;
    placements.map_err(|error| ("ClusterResourcePlacement", error))
}

/// Explains an error of [`check_hub_kinds`].
pub fn not_a_hub_error(kubeconfig: &Files, kind: &str, error: &ApiError) -> Failure {
    match error {
        ApiError::NotFound(_) => format!(
            "the API server of {kubeconfig} has no kind {kind}; to make it a hub, run: {}",
            suggest::install_crds()
        )
        .into(),
        error => hub_error("connecting to", kubeconfig, error),
    }
}

/// Checks that the client can list a kind.
pub async fn check_can_list<K>(client: &Client) -> Result<(), ApiError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug,
{
    let api: Api<K> = Api::all(client.clone());
    api.list_metadata(&ListParams::default().limit(1))
        .await
        .map(drop)
        .map_err(ApiError::from_kube)
}

/// Explains a failed first request. It names the server, which may not be the one that the user expects.
fn hub_error(doing: &str, kubeconfig: &Files, error: &ApiError) -> Failure {
    let server = kubeconfig
        .read()
        .ok()
        .and_then(|read| server(&read))
        .unwrap_or_else(|| "its server".to_owned());
    api_failure(
        &format!("{doing} the hub at {server} ({kubeconfig})"),
        error,
    )
}

/// Connects a read-only client, and checks that the server is a hub.
pub async fn read_only_hub(
    kubeconfig: &Files,
    registry: &Registry,
    is_namespaced: bool,
) -> Result<Client, Failure> {
    let options = ConnectOptions::new("hub").reading();
    let requests = RequestCounter::new(registry)?;
    let client =
        retrying(windlass_cluster::connect(kubeconfig.read()?, &options, &requests).await?);
    require_hub_for(&client, kubeconfig, is_namespaced).await?;
    Ok(client)
}

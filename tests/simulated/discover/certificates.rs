//! Which servers get the hub's token after a source has changed its address.

use kube::config::Kubeconfig;
use serde_json::Value;
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, connect};
use windlass_simulator::{Certificate, Server};
use windlass_tests::place::has_all;
use windlass_tests::{Group, scenarios};

use super::following::{put_entry, stored_config};
use super::{empty_fleet, start};

pub(super) fn tests() -> Vec<Group> {
    let list =
        scenarios! { each_connection_to_a_followed_address_needs_an_api_servers_certificate, };
    vec![list.build()]
}

fn each_connection_to_a_followed_address_needs_an_api_servers_certificate() {
    let fleet = empty_fleet("discover-certificates", 1);
    let (first, config) = fleet.argo_access("member-1");
    put_entry(&fleet, "east", &first, &config);
    let _process = start(&fleet, "--from argo-cd");
    fleet.await_reason("east", "Discovered", "SourceFound");
    let joined = &stored_config(&fleet, "east");
    put_entry(&fleet, "east", &fleet.forwarded("member-1"), &config);
    has_all(
        &fleet.await_source_event("hub", "east", "AddressFollowed"),
        &[&first],
    );
    let followed = &stored_config(&fleet, "east");

    windlass_cluster::clock::install_crypto();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let api = "kubernetes.default.svc";
    for (stored, subject, host, refusal) in [
        (followed, "kube-apiserver", api, None),
        (
            followed,
            "system:node:a",
            "a",
            Some("certificate of a node"),
        ),
        (
            followed,
            "system:node:a",
            api,
            Some("certificate of a node"),
        ),
        (
            followed,
            "webhook",
            "webhook.default.svc",
            Some("lacks the name"),
        ),
        (joined, "proxy", "proxy.example.com", None),
        (joined, "system:node:a", "a", Some("certificate of a node")),
    ] {
        let certificate = Certificate::with_names(subject, &[host]).unwrap();
        for certificate in [certificate.clone(), certificate.with_http2()] {
            let listening = async { Server::new().listen("other", &certificate).await };
            let mut other: Value = runtime.block_on(listening).unwrap();
            other["clusters"][0]["cluster"]["extensions"] =
                stored["clusters"][0]["cluster"]["extensions"].clone();
            let error = runtime.block_on(request_error(other));
            assert_eq!(
                error.is_some(),
                refusal.is_some(),
                "{subject} for {host}: {error:?}"
            );
            has_all(&error.unwrap_or_default(), refusal.as_slice());
        }
    }
}

async fn request_error(config: Value) -> Option<String> {
    let config: Kubeconfig = serde_json::from_value(config).unwrap();
    let requests = RequestCounter::new(&Default::default()).unwrap();
    let client = connect(config, &ConnectOptions::new("other"), &requests)
        .await
        .unwrap();
    let error = client.apiserver_version().await.err()?;
    Some(ApiError::from_kube(error).message().to_owned())
}

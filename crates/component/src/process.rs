//! What the `main` of an operator needs: a client, and when to end.

use kube::Client;
use prometheus::Registry;
use windlass_cluster::kubeconfig::find;
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{ConnectError, ConnectOptions, RequestCounter, clock, connect};

/// A client for the cluster that the process runs in; outside of one, for the one that kubectl would use.
///
/// # Errors
/// When there is no usable kubeconfig.
pub async fn client() -> Result<Client, ConnectError> {
    clock::install_crypto();
    let kubeconfig = find(None).map_err(ConnectError::Unusable)?;
    let unusable = |error: prometheus::Error| ConnectError::Unusable(error.to_string());
    let requests = RequestCounter::new(&Registry::new()).map_err(unusable)?;
    connect(&kubeconfig, &ConnectOptions::new("cluster"), &requests).await
}

/// Done when the process is asked to end, by SIGTERM or SIGINT; at once when that can't be known.
pub async fn shutdown() {
    if let Ok(signal) = shutdown_signal() {
        signal.await;
    }
}

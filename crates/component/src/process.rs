//! A client and a shutdown signal for an operator's `main`.

use kube::Client;
use prometheus::Registry;
use windlass_cluster::kubeconfig::find;
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{ConnectError, ConnectOptions, RequestCounter, clock, connect};

/// Returns an in-cluster client. Outside a cluster, it connects to the cluster that kubectl would use.
///
/// # Errors
/// There is no usable kubeconfig.
pub async fn client() -> Result<Client, ConnectError> {
    clock::install_crypto();
    let kubeconfig = find(None).map_err(ConnectError::Unusable)?;
    let unusable = |error: prometheus::Error| ConnectError::Unusable(error.to_string());
    let requests = RequestCounter::new(&Registry::new()).map_err(unusable)?;
    connect(&kubeconfig, &ConnectOptions::new("cluster"), &requests).await
}

/// Completes on SIGTERM or SIGINT. Completes immediately if the signal handlers can't be installed.
pub async fn shutdown() {
    if let Ok(signal) = shutdown_signal() {
        signal.await;
    }
}

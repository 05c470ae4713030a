//! Accepts connections, and limits their number, header size and idle time.

use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use windlass_cluster::clock;

use crate::handlers::{self, DashboardState};

/// The maximum number of connections. Further ones wait until one closes.
const CONNECTIONS: usize = 800;
/// The maximum size of a request's line and headers, in bytes.
const HEAD: usize = 64 * 1024;
/// How long a connection may take to send the headers of its next request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// `axum::serve` has none of these limits.
pub(crate) async fn serve(listener: TcpListener, app: DashboardState) -> Infallible {
    let service = TowerToHyperService::new(handlers::router(app));
    let permits = Arc::new(Semaphore::new(CONNECTIONS));
    loop {
        let permit = Arc::clone(&permits).acquire_owned().await;
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "the dashboard can't accept a connection");
                clock::sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        // Ignore errors: without TCP_NODELAY, updates are only slightly delayed.
        drop(stream.set_nodelay(true));
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIMEOUT)
            .max_buf_size(HEAD)
            .serve_connection(TokioIo::new(stream), service.clone());
        clock::spawn("dashboard connection", async move {
            let _permit = permit;
            // A bug in a page must not end the hub. Other errors mean that the browser has left.
            if AssertUnwindSafe(connection).catch_unwind().await.is_err() {
                tracing::error!("a request to the dashboard has panicked");
            }
        });
    }
}

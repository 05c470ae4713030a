//! Every request to an API server passes this layer, which counts it and limits the time until the response begins.
//!
//! The limit applies until the head of the response arrives. A watch sends its head at once, so the limit does not end
//! it. If a server accepts a list or a write and then does not answer, the limit frees the request's concurrency
//! permit.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::{Method, Request, Response};
use tower::{BoxError, Layer, Service};

use crate::requests::{RequestCounter, is_dry_run};

/// Counts requests, and limits the time until their response begins. Created by [`RequestCounter::layer`].
#[derive(Clone)]
pub struct TransportLayer {
    requests: RequestCounter,
    target: String,
    limit: Duration,
    read_only: bool,
}

impl TransportLayer {
    /// Sends only GET requests and dry runs of patches, which can't change anything.
    #[must_use]
    pub fn read_only(mut self, read_only: bool) -> Self {
        self.read_only = read_only;
        self
    }
}

impl RequestCounter {
    /// A layer for a client of `target` that counts its requests, and gives up if a response has not begun within
    /// `limit`.
    #[must_use]
    pub fn layer(&self, target: impl Into<String>, limit: Duration) -> TransportLayer {
        TransportLayer {
            requests: self.clone(),
            target: self.target_label(target.into()),
            limit,
            read_only: false,
        }
    }
}

impl<S> Layer<S> for TransportLayer {
    type Service = Transport<S>;

    fn layer(&self, inner: S) -> Transport<S> {
        Transport {
            inner,
            with: self.clone(),
        }
    }
}

/// The service of a [`TransportLayer`].
#[derive(Clone)]
pub struct Transport<S> {
    inner: S,
    with: TransportLayer,
}

/// The future response of a [`Transport`].
type ResponseFuture<B> = Pin<Box<dyn Future<Output = Result<Response<B>, BoxError>> + Send>>;

impl<S, A, B> Service<Request<A>> for Transport<S>
where
    S: Service<Request<A>, Response = Response<B>>,
    S::Future: Send + 'static,
    S::Error: Into<BoxError>,
{
    type Response = Response<B>;
    type Error = BoxError;
    type Future = ResponseFuture<B>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, request: Request<A>) -> ResponseFuture<B> {
        let (method, query) = (request.method(), request.uri().query().unwrap_or_default());
        if self.with.read_only && method != Method::GET && !is_dry_run(method, query) {
            let text = format!(
                "{} was not sent because this client is read-only",
                request.method()
            );
            return Box::pin(async move { Err(text.into()) });
        }
        let pending = self.with.requests.begin(&self.with.target, &request);
        let limit = self.with.limit;
        let response = self.inner.call(request);
        Box::pin(async move {
            match tokio::time::timeout(limit, response).await {
                Ok(Ok(response)) => {
                    pending.record_response(response.status().as_str());
                    Ok(response)
                }
                Ok(Err(error)) => {
                    pending.record_response("error");
                    Err(error.into())
                }
                Err(_) => {
                    pending.record_response("timeout");
                    Err(format!("the server has not answered within {limit:?}").into())
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use prometheus::Registry;
    use tower::{ServiceExt, service_fn};

    use super::*;

    #[tokio::test]
    async fn read_only_client_rejects_writes() {
        let requests = RequestCounter::new(&Registry::new()).unwrap();
        let layer = requests.layer("hub", Duration::from_secs(1));
        let server = service_fn(|request: Request<()>| async move {
            Ok::<_, BoxError>(Response::new(request.method().clone()))
        });
        for method in ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"] {
            let request = || {
                Request::builder()
                    .method(method)
                    .uri("/api/v1/pods")
                    .body(())
                    .unwrap()
            };
            let reads = layer
                .clone()
                .read_only(true)
                .layer(server)
                .oneshot(request())
                .await;
            assert_eq!(reads.is_ok(), method == "GET", "{method}");
            let writes = layer.clone().layer(server).oneshot(request()).await;
            assert!(writes.is_ok(), "{method}");
        }
    }
}

//! Connects clients in the same process to a server, without a socket.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use http::{Request, Response};
use kube::Client;
use kube::client::{Body, DynBody};
use tower::BoxError;

use crate::server::Server;

/// A tower service that passes requests to a [`Server`].
#[derive(Clone)]
pub struct Service(Server);

impl Server {
    /// Returns a tower service for clients in the same process.
    #[must_use]
    pub fn service(&self) -> Service {
        Service(self.clone())
    }

    /// Handles a request. Waits while the server is frozen.
    ///
    /// # Errors
    /// The server is down, or the request body can't be read.
    pub async fn exchange(
        &self,
        request: Request<Body>,
    ) -> Result<Response<Box<DynBody>>, BoxError> {
        let (parts, body) = request.into_parts();
        let body = body.collect_bytes().await?;
        self.shared.wait_until_unfrozen().await;
        if !self.shared.state().is_up {
            return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into());
        }
        let answer = self.answer(Request::from_parts(parts, body));
        Ok(answer.map(|body| Box::new(body) as Box<DynBody>))
    }

    /// Returns an in-process client with the administrator's rights.
    #[must_use]
    pub fn client(&self) -> Client {
        Client::new(self.service(), "default")
    }
}

impl tower::Service<Request<Body>> for Service {
    type Response = Response<Box<DynBody>>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let server = self.0.clone();
        Box::pin(async move { server.exchange(request).await })
    }
}

//! Connects clients in the same process to a server, without a socket.

use std::io;

use http::{Request, Response};
use kube::Client;
use kube::client::{Body, DynBody};
use tower::BoxError;

use crate::server::Server;

impl Server {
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
        let server = self.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let server = server.clone();
            async move { server.exchange(request).await }
        });
        Client::new(service, "default")
    }
}

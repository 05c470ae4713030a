//! A fake server that the hub can reach in real and in virtual time.

use axum::Router;
use axum::body::{Body, Bytes};
use http::request::Parts;
use http::{Request, StatusCode};
use windlass_cluster::simulated::Wire;

use crate::time::{self, Tasks};

/// An HTTP server on 127.0.0.1. It stops when this is dropped.
pub struct Endpoint {
    /// Its URL, without a path.
    pub origin: String,
    _tasks: Tasks,
}

impl Endpoint {
    /// Starts a server that passes each request to `wire`.
    ///
    /// # Panics
    /// If no port is free.
    #[must_use]
    pub fn start(wire: Wire) -> Self {
        let tasks = Tasks::new();
        let listener = tasks.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"));
        let listener = listener.expect("a free port");
        let origin = format!("http://{}", listener.local_addr().expect("it is bound"));
        time::add_wire(&origin, wire.clone());
        let app = Router::new().fallback(move |parts: Parts, body: Bytes| async move {
            let response = wire(Request::from_parts(parts, body.into())).await;
            response
                .map(|it| it.map(Body::new))
                .map_err(|_| StatusCode::BAD_GATEWAY)
        });
        tasks.spawn(async move { axum::serve(listener, app).await });
        Self {
            origin,
            _tasks: tasks,
        }
    }
}

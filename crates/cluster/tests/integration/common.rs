//! A server in this process: answers the requests of a client with a function, and records them.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

pub(crate) mod kind;

use std::io;
use std::sync::{Arc, Mutex};

use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use http::{Method, Request, Response};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};

/// A request as the server saw it.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub method: Method,
    pub path: String,
    pub query: String,
    pub accept: String,
    pub content_type: String,
    pub body: Value,
}

impl Seen {
    /// Method and path.
    pub(crate) fn line(&self) -> String {
        format!("{} {}", self.method, self.path)
    }
}

/// How the fake server responds to a request.
pub(crate) enum Reply {
    /// Responds with JSON.
    Json(u16, Value),
    /// Responds with a header and a text.
    Text(u16, &'static str, &'static str, String),
    /// Streams the lines as they arrive.
    Stream(Lines),
    /// Never responds.
    Silence,
    /// Resets the connection.
    Break,
}

pub(crate) type Lines = UnboundedReceiver<Result<String, io::Error>>;
pub(crate) type LinesSender = UnboundedSender<Result<String, io::Error>>;

/// A stream of lines, with a sender to control it.
pub(crate) fn lines() -> (LinesSender, Lines) {
    unbounded()
}

pub(crate) type Log = Arc<Mutex<Vec<Seen>>>;

/// A client for a server that answers with `handler`, and the requests that the server has received.
pub(crate) fn server(handler: impl Fn(&Seen) -> Reply + Send + Sync + 'static) -> (Client, Log) {
    let (service, log) = service(handler);
    (Client::new(service, "default"), log)
}

/// A server as a service.
pub(crate) type FakeService =
    tower::util::BoxCloneService<Request<Body>, Response<axum::body::Body>, io::Error>;

/// Like `server`, but returns a service that can be wrapped in layers.
pub(crate) fn service(
    handler: impl Fn(&Seen) -> Reply + Send + Sync + 'static,
) -> (FakeService, Log) {
    let log = Log::default();
    let handler = Arc::new(handler);
    let seen = Arc::clone(&log);
    let service = tower::service_fn(move |request: Request<Body>| {
        let (handler, log) = (Arc::clone(&handler), Arc::clone(&seen));
        async move {
            let request = read(request).await;
            log.lock().unwrap().push(request.clone());
            answer(handler(&request)).await
        }
    });
    (FakeService::new(service), log)
}

async fn read(request: Request<Body>) -> Seen {
    let (head, body) = request.into_parts();
    let header = |name: &str| {
        head.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
            .to_owned()
    };
    Seen {
        path: head.uri.path().to_owned(),
        query: head.uri.query().unwrap_or_default().to_owned(),
        accept: header("accept"),
        content_type: header("content-type"),
        body: serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap_or_default(),
        method: head.method,
    }
}

async fn answer(reply: Reply) -> Result<Response<axum::body::Body>, io::Error> {
    use axum::body::Body;
    let response = match reply {
        Reply::Json(code, body) => Response::builder()
            .status(code)
            .body(Body::from(body.to_string())),
        Reply::Text(code, header, value, text) => Response::builder()
            .status(code)
            .header(header, value)
            .body(Body::from(text)),
        Reply::Stream(lines) => Response::builder()
            .status(200)
            .body(Body::from_stream(lines)),
        Reply::Silence => std::future::pending().await,
        Reply::Break => {
            return Err(io::Error::new(
                io::ErrorKind::ConnectionReset,
                "connection reset by peer",
            ));
        }
    };
    Ok(response.unwrap())
}

/// An error in the form of API servers.
pub(crate) fn refusal(code: u16, reason: &str, message: &str) -> Reply {
    Reply::Json(code, status(code, reason, message))
}

/// A Status object.
pub(crate) fn status(code: u16, reason: &str, message: &str) -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
           "code": code, "reason": reason, "message": message})
}

/// The requests that a server has received, one line each. Clears the record.
pub(crate) fn drain(log: &Log) -> Vec<String> {
    std::mem::take(&mut *log.lock().unwrap())
        .iter()
        .map(Seen::line)
        .collect()
}

//! An HTTP server that returns the responses a test specifies, often faulty ones, and records the requests.
#![allow(
    clippy::unwrap_used,
    reason = "a server that does not start fails its test"
)]

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use axum::serve::Listener;
use futures::{StreamExt, stream};
use http::HeaderMap;
use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use windlass_addons::Source;
use windlass_addons::source::SecretData;
use windlass_api::addon::RepositorySpec;
use windlass_cluster::clock;

pub(crate) const CA: &str = include_str!("../pki/ca.crt");
pub(crate) const SERVER: (&str, &str) = (
    include_str!("../pki/server.crt"),
    include_str!("../pki/server.key"),
);
pub(crate) const CLIENT: (&str, &str) = (
    include_str!("../pki/client.crt"),
    include_str!("../pki/client.key"),
);

pub(crate) const INDEX: &str = "apiVersion: v1\nentries:\n  app:\n  - name: app\n    version: 1.2.3\n    urls: [app-1.2.3.tgz]\n";

#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub path: String,
    pub headers: HeaderMap,
}

impl Seen {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// A running server. It stops on drop.
pub(crate) struct Server {
    pub url: String,
    seen: Arc<Mutex<Vec<Seen>>>,
    task: JoinHandle<()>,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Server {
    /// Starts a plain HTTP server. `answer` gets the request and the number of earlier requests.
    pub(crate) async fn start<F>(answer: F) -> Self
    where
        F: Fn(&Seen, usize) -> Response + Clone + Send + Sync + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        Self::on(listener, format!("http://{address}"), answer)
    }

    /// Starts a TLS server with a certificate from the test CA. `wants_client` makes it require a client certificate.
    pub(crate) async fn start_tls<F>(wants_client: bool, answer: F) -> Self
    where
        F: Fn(&Seen, usize) -> Response + Clone + Send + Sync + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let tls = TlsListener {
            listener,
            acceptor: TlsAcceptor::from(Arc::new(config(wants_client))),
        };
        Self::on(tls, format!("https://{address}"), answer)
    }

    fn on<L, F>(listener: L, url: String, answer: F) -> Self
    where
        L: Listener<Addr = SocketAddr>,
        F: Fn(&Seen, usize) -> Response + Clone + Send + Sync + 'static,
    {
        let seen: Arc<Mutex<Vec<Seen>>> = Arc::default();
        let notes = Arc::clone(&seen);
        let router = Router::new().fallback(move |request: Request| {
            let now = Seen {
                path: request.uri().to_string(),
                headers: request.headers().clone(),
            };
            let mut notes = notes.lock();
            let response = answer(&now, notes.len());
            notes.push(now);
            async move { response }
        });
        let task = clock::spawn("fault server", async move {
            axum::serve(listener, router).await.unwrap();
        });
        Self { url, seen, task }
    }

    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().clone()
    }
}

struct TlsListener {
    listener: TcpListener,
    acceptor: TlsAcceptor,
}

impl Listener for TlsListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            let (stream, address) = self.listener.accept().await.unwrap();
            if let Ok(stream) = self.acceptor.accept(stream).await {
                return (stream, address);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        self.listener.local_addr()
    }
}

fn config(wants_client: bool) -> ServerConfig {
    clock::install_crypto();
    let builder = ServerConfig::builder();
    let builder = if wants_client {
        let mut roots = RootCertStore::empty();
        roots
            .add(CertificateDer::from_pem_slice(CA.as_bytes()).unwrap())
            .unwrap();
        let verifier = WebPkiClientVerifier::builder(Arc::new(roots)).build();
        builder.with_client_cert_verifier(verifier.unwrap())
    } else {
        builder.with_no_client_auth()
    };
    let certificate = CertificateDer::from_pem_slice(SERVER.0.as_bytes()).unwrap();
    let key = PrivateKeyDer::from_pem_slice(SERVER.1.as_bytes()).unwrap();
    builder.with_single_cert(vec![certificate], key).unwrap()
}

pub(crate) fn answer(status: u16, headers: &[(&str, &str)], body: impl Into<Body>) -> Response {
    let mut response = Response::builder().status(status);
    for (name, value) in headers {
        response = response.header(*name, *value);
    }
    response.body(body.into()).unwrap()
}

pub(crate) fn index() -> Response {
    answer(200, &[], INDEX)
}

/// Sends half of the index, then breaks the connection.
pub(crate) fn cut() -> Response {
    let half = &INDEX.as_bytes()[..INDEX.len() / 2];
    let pieces = stream::iter([Ok(half), Err(std::io::Error::other("cut"))]);
    // Yield before the error, so that the server flushes the first half.
    let pieces = pieces.then(|piece| async {
        if piece.is_err() {
            tokio::task::yield_now().await;
        }
        piece
    });
    answer(200, &[], Body::from_stream(pieces))
}

/// Sends half of the index, then hangs.
pub(crate) fn slow() -> Response {
    let half = &INDEX.as_bytes()[..INDEX.len() / 2];
    let pieces = stream::iter([Ok::<_, std::io::Error>(half)]).chain(stream::pending());
    answer(200, &[], Body::from_stream(pieces))
}

/// Builds a source from a URL and the key-value pairs of its two Secrets.
pub(crate) fn source(
    url: &str,
    credentials: &[(&str, &str)],
    certificates: &[(&str, &str)],
) -> Source {
    clock::install_crypto();
    let spec = RepositorySpec {
        url: url.to_owned(),
        ..RepositorySpec::default()
    };
    let secret = |data: &[(&str, &str)]| {
        let text = |(key, value): &(&str, &str)| ((*key).to_owned(), value.as_bytes().to_vec());
        (!data.is_empty()).then(|| data.iter().map(text).collect::<SecretData>())
    };
    let (credentials, certificates) = (secret(credentials), secret(certificates));
    Source::of(&spec, credentials.as_ref(), certificates.as_ref()).unwrap()
}

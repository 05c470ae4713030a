//! Serves the API over TLS on 127.0.0.1, for kubectl and other processes.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::response::Response;
use axum::serve::Listener;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use rcgen::{CertificateParams, DnType, KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use windlass_cluster::clock;

use crate::call;
use crate::server::Server;

/// The maximum size of a request body, in bytes.
const BODY_LIMIT: usize = 8 << 20;
/// The ALPN protocol ID of HTTP/2.
const HTTP2: &str = "h2";

/// A self-signed certificate for 127.0.0.1, localhost and kubernetes.default.svc. Several servers can share it.
#[derive(Clone)]
pub struct Certificate {
    config: Arc<ServerConfig>,
    /// The certificate in PEM format. It is its own CA.
    authority: String,
    key: String,
}

impl Certificate {
    /// Generates a key and a self-signed certificate.
    ///
    /// # Errors
    /// Generating the key or certificate fails, or rustls rejects them.
    pub fn new() -> io::Result<Self> {
        Self::with_names("kube-apiserver", &["localhost", "kubernetes.default.svc"])
    }

    /// As [`Self::new`], for 127.0.0.1 and these hosts.
    pub fn with_names(common_name: &str, hosts: &[&str]) -> io::Result<Self> {
        let mut names = vec![Ipv4Addr::LOCALHOST.to_string()];
        names.extend(hosts.iter().map(|it| (*it).to_owned()));
        // A curve that real clusters use. The library's default, P-384, makes each handshake much more expensive.
        let signing_key =
            KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(io::Error::other)?;
        let cert = CertificateParams::new(names).and_then(|mut params| {
            params
                .distinguished_name
                .push(DnType::CommonName, common_name);
            params.self_signed(&signing_key)
        });
        let cert = cert.map_err(io::Error::other)?;
        let pem = signing_key.serialize_pem();
        let key = PrivateKeyDer::Pkcs8(signing_key.serialize_der().into());
        let config = ServerConfig::builder()
            .with_no_client_auth()
            .with_single_cert(vec![cert.der().clone()], key)
            .map_err(io::Error::other)?;
        Ok(Self {
            config: Arc::new(config),
            authority: cert.pem(),
            key: pem,
        })
    }

    /// Makes servers that use this certificate offer HTTP/2. A client then needs one connection, not one per watch.
    #[must_use]
    pub fn with_http2(mut self) -> Self {
        Arc::make_mut(&mut self.config).alpn_protocols = vec![HTTP2.into(), "http/1.1".into()];
        self
    }

    /// Writes `serving.crt`, `serving.key` and `ca.crt` into a folder, so that other servers in a test can use them.
    ///
    /// # Errors
    /// A file can't be written.
    pub fn write(&self, folder: &std::path::Path) -> io::Result<()> {
        std::fs::write(folder.join("serving.crt"), &self.authority)?;
        std::fs::write(folder.join("ca.crt"), &self.authority)?;
        std::fs::write(folder.join("serving.key"), &self.key)
    }
}

/// An axum listener that yields HTTP/1.1 connections after their TLS handshake.
struct TlsHandshakeListener {
    done: mpsc::Receiver<(TlsStream<TcpStream>, SocketAddr)>,
    address: SocketAddr,
}

impl Listener for TlsHandshakeListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        match self.done.recv().await {
            Some(connection) => connection,
            None => std::future::pending().await,
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

impl Server {
    /// Serves on a free port of 127.0.0.1 until the process exits. Returns the administrator's kubeconfig.
    ///
    /// # Errors
    /// No port can be bound.
    pub async fn listen(&self, name: &str, certificate: &Certificate) -> io::Result<Value> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let acceptor = TlsAcceptor::from(Arc::clone(&certificate.config));
        let (sender, done) = mpsc::channel(64);
        let server = self.clone();
        let app = Router::new().fallback(move |request: axum::extract::Request| {
            handle_request(server.clone(), request)
        });
        drop(clock::spawn(
            "simulated server",
            accept(listener, acceptor, app.clone(), sender),
        ));
        let serving = axum::serve(TlsHandshakeListener { done, address }, app);
        drop(clock::spawn("simulated server", async move {
            drop(serving.await);
        }));
        let mut kubeconfig = self.kubeconfig(name, &format!("https://{address}"));
        kubeconfig["clusters"][0]["cluster"]["certificate-authority-data"] =
            json!(STANDARD.encode(&certificate.authority));
        Ok(kubeconfig)
    }
}

async fn accept(
    listener: TcpListener,
    acceptor: TlsAcceptor,
    app: Router,
    done: mpsc::Sender<(TlsStream<TcpStream>, SocketAddr)>,
) {
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            // The process may be out of file descriptors. Retry after some are closed.
            clock::sleep(std::time::Duration::from_millis(50)).await;
            continue;
        };
        drop(stream.set_nodelay(true));
        let (acceptor, app, done) = (acceptor.clone(), app.clone(), done.clone());
        drop(clock::spawn("simulated server", async move {
            let Ok(stream) = acceptor.accept(stream).await else {
                return;
            };
            if stream.get_ref().1.alpn_protocol() == Some(HTTP2.as_bytes()) {
                let (stream, app) = (TokioIo::new(stream), TowerToHyperService::new(app));
                let http2 = http2::Builder::new(TokioExecutor::new());
                drop(http2.serve_connection(stream, app).await);
            } else {
                drop(done.send((stream, from)).await);
            }
        }));
    }
}

async fn handle_request(server: Server, request: axum::extract::Request) -> Response {
    let (parts, body) = request.into_parts();
    // Require a token, because `Server::answer` treats a request without one as the administrator's.
    let is_anonymous = call::token(&parts.headers).is_none();
    let Ok(body) = to_bytes(body, BODY_LIMIT).await else {
        return status_response(413);
    };
    if is_anonymous {
        return status_response(401);
    }
    let delay = *server.shared.delay.lock();
    if !delay.is_zero() {
        clock::sleep(delay).await;
    }
    server.shared.wait_until_unfrozen().await;
    server
        .answer(http::Request::from_parts(parts, body))
        .map(Body::new)
}

fn status_response(code: u16) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = http::StatusCode::from_u16(code).unwrap_or_default();
    response
}

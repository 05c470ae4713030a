//! Connecting to an API server.

mod certificate;
mod dial;
mod http2;
mod retry_after;
mod stack;
mod token_file;

use std::borrow::Borrow;
use std::time::Duration;

use http::{HeaderValue, Request, Response, StatusCode};
use kube::api::{ApiResource, DynamicObject};
use kube::client::{AuthError, Body, ClientBuilder, DynBody};
use kube::config::Kubeconfig;
use kube::{Api, Client};
use tower::limit::ConcurrencyLimitLayer;
use tower::util::BoxService;
use tower::{BoxError, ServiceExt};

use crate::error::format_error_chain;
use crate::exchange;
use crate::proxy::Proxies;
use crate::rate::{Rate, RateLayer};
use crate::requests::RequestCounter;
pub use crate::target::ConnectError;
use crate::{clock, simulated, target};

/// An HTTP service for an API server, independent of the connection type.
type GenericService = BoxService<Request<Body>, Response<Box<DynBody>>, BoxError>;

/// The name of this client in the server's audit log.
const USER_AGENT: &str = concat!("windlass/", env!("CARGO_PKG_VERSION"));

/// Limit for the TCP and TLS handshakes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Limit for the time until a response begins.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A watch may be silent for minutes. The server ends it after five at most.
const READ_TIMEOUT: Duration = Duration::from_secs(330);

/// A command fails instead of waiting longer than this between two attempts.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// Options for the connection to an API server.
#[derive(Clone, Debug)]
pub struct ConnectOptions {
    /// Name of the server in metrics: `hub`, or the member's name.
    pub target: String,
    /// Maximum number of parallel requests. A watch counts until it is established.
    pub concurrency: usize,
    /// Whether only GET requests and dry runs of patches are sent.
    pub read_only: bool,
    /// Limit for the requests per second; none: no limit.
    pub rate: Option<Rate>,
}

impl ConnectOptions {
    /// The default limits for `target`.
    #[must_use]
    pub fn new(target: impl Into<String>) -> Self {
        Self {
            target: target.into(),
            concurrency: 64,
            read_only: false,
            rate: None,
        }
    }

    /// Makes the client read-only.
    #[must_use]
    pub fn reading(self) -> Self {
        Self {
            read_only: true,
            ..self
        }
    }
}

/// Creates a client for the current context of a kubeconfig. This sends nothing yet, and rejects nothing: a
/// kubeconfig from a Secret must first pass [`crate::parse_stored_kubeconfig`].
///
/// The proxy comes from the kubeconfig or else from the environment; see [`crate::proxy`].
///
/// The client repeats a request only if its connection closes, and repeating does no harm. The queue retries the rest,
/// with backoff and jitter.
///
/// # Errors
/// The kubeconfig has no usable server or credentials.
pub async fn connect(
    kubeconfig: impl Borrow<Kubeconfig>,
    options: &ConnectOptions,
    requests: &RequestCounter,
) -> Result<Client, ConnectError> {
    let mut config = target::client_config(kubeconfig.borrow(), &Proxies::from_env())?;
    let user_agent = HeaderValue::from_static(USER_AGENT);
    config.headers.push((http::header::USER_AGENT, user_agent));
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    let namespace = config.default_namespace.clone();
    let service: GenericService = match simulated::simulated_service(&config) {
        Some(wire) => BoxService::new(wire),
        None => {
            let exec = config.auth_info.exec.as_ref();
            let plugin = exec.and_then(|exec| exec.command.clone());
            let origin = certificate::AddressOrigin::of(kubeconfig.borrow());
            stack::build_service(config, origin).map_err(|error| {
                unusable_kubeconfig_error(&*error, plugin.as_deref().unwrap_or_default())
            })?
        }
    };
    // The layer that was added last comes first, so a request's timeout starts after it has got a concurrency permit.
    // The permit is released when the response begins, so open watches hold none.
    Ok(ClientBuilder::new(
        service.and_then(retry_after::copy_header_into_status),
        namespace,
    )
    .with_layer(
        &requests
            .layer(&options.target, REQUEST_TIMEOUT)
            .read_only(options.read_only),
    )
    .with_layer(&ConcurrencyLimitLayer::new(options.concurrency.max(1)))
    .with_layer(&RateLayer(options.rate))
    .build())
}

/// For commands, which have no queue: repeats a request up to five times while the server answers 429, after the pause
/// that it asks for. An API server does that when it is overloaded, and for the first list of a kind after its start.
#[must_use]
pub fn retrying(client: Client) -> Client {
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        async move {
            let (head, body) = request.into_parts();
            for delay in [100, 400, 1000, 2000, 4000] {
                let Some(copy) = body.try_clone() else { break };
                let response = client.send(Request::from_parts(head.clone(), copy)).await?;
                if response.status() != StatusCode::TOO_MANY_REQUESTS {
                    return Ok(response);
                }
                let asked = exchange::retry_after(response.headers()).unwrap_or_default();
                if asked > LONGEST_PAUSE {
                    return Ok(response);
                }
                drop(response);
                clock::sleep(Duration::from_millis(delay).max(asked)).await;
            }
            client.send(Request::from_parts(head, body)).await
        }
    });
    Client::new(service, namespace)
}

/// Turns an error into a message that tells the user how to fix the kubeconfig. `plugin` is its credential plugin.
fn unusable_kubeconfig_error(
    error: &(dyn std::error::Error + 'static),
    plugin: &str,
) -> ConnectError {
    let why = format_error_chain(error);
    ConnectError::Unusable(match error.downcast_ref() {
        Some(kube::Error::Auth(AuthError::AuthExecStart(why))) => {
            format!("can't run the credential plugin {plugin} ({why}); install it and add it to PATH")
        }
        // The output may contain a credential.
        Some(kube::Error::Auth(AuthError::AuthExecRun { out, .. })) => {
            format!("the credential plugin {plugin} failed ({}); log in again", out.status)
        }
        // rustls reads only certificates of version 3.
        _ if why.contains("UnsupportedCertVersion") => {
            "the client certificate is X.509 v1, which is not supported; reissue it as v3 (with openssl x509, use -extfile)"
                .to_owned()
        }
        _ => why,
    })
}

/// The API of a kind in one namespace, or in the whole cluster if `namespace` is empty.
#[must_use]
pub fn dynamic_api(client: &Client, kind: &ApiResource, namespace: &str) -> Api<DynamicObject> {
    match namespace {
        "" => Api::all_with(client.clone(), kind),
        namespace => Api::namespaced_with(client.clone(), namespace, kind),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::install_crypto;
    use prometheus::Registry;
    use serde_json::json;

    /// Created with `openssl x509 -req`, which adds no extensions. It is used nowhere else.
    const CERTIFICATE_V1: &str = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUJHVENCd1FJVUVIT21QMVZjL3A2VU5oUnNWU0NDM1RFUHh2MHdDZ1lJ\
        S29aSXpqMEVBd0l3RURFT01Bd0cKQTFVRUF3d0ZZV1J0YVc0d0hoY05Nall4TWpJME1ETXhNVFV5V2hjTk1qY3dNVEF6TURN\
        eE1UVXlXakFRTVE0dwpEQVlEVlFRRERBVmhaRzFwYmpCWk1CTUdCeXFHU000OUFnRUdDQ3FHU000OUF3RUhBMElBQkl2SWF4\
        OGpEaXh3CmE0d2E5eWNzbHRhcjRWUzUxSDNZWjFSeU8vblYwMXAzWHpqQ2JMZUFMQWtsanloU0lLTHIvV0JXbG1sQ0hjNW8K\
        UngrZjdyalh6clF3Q2dZSUtvWkl6ajBFQXdJRFJ3QXdSQUlnZmlPbUdhaFB4bmZqZE8rdCtXREVqOUg0TUpubAoyeWdjK0lu\
        cDBvUUsrMk1DSUhpTEJ4WHZXNzlJMmtudnNqbXRJR2daRFZpRVc0azZqVUVtTEd2WE5kRloKLS0tLS1FTkQgQ0VSVElGSUNB\
        VEUtLS0tLQo=";
    const KEY: &str = "LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0tCk1IY0NBUUVFSUFGQXdMSU5WUUtJOGY0S2JrdVI1YU9Rc1RFNGM4T3lM\
        NE9rRHBNa0txRVJvQW9HQ0NxR1NNNDkKQXdFSG9VUURRZ0FFaThockh5TU9MSEJyakJyM0p5eVcxcXZoVkxuVWZkaG5WSEk3\
        K2RYVFduZGZPTUpzdDRBcwpDU1dQS0ZJZ291djlZRmFXYVVJZHptaEhINS91dU5mT3RBPT0KLS0tLS1FTkQgRUMgUFJJVkFU\
        RSBLRVktLS0tLQo=";

    fn kubeconfig(server: &str) -> Kubeconfig {
        Kubeconfig::from_yaml(&format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
             clusters: [{{name: c, cluster: {{server: '{server}'}}}}]\nusers: [{{name: u, user: {{token: word}}}}]\n"
        ))
        .unwrap()
    }

    #[tokio::test]
    async fn error_explains_why_credentials_are_unusable() {
        install_crypto();
        let exec = |command: &str| {
            let version = "client.authentication.k8s.io/v1";
            json!({"exec": {"apiVersion": version, "command": command, "interactiveMode": "Never"}})
        };
        for (user, expected) in [
            (
                json!({"client-certificate-data": CERTIFICATE_V1, "client-key-data": KEY}),
                "X.509 v1",
            ),
            (
                exec("no-such-plugin"),
                "can't run the credential plugin no-such-plugin",
            ),
            (
                exec("false"),
                "credential plugin false failed (exit status: 1)",
            ),
        ] {
            let mut config = serde_json::to_value(kubeconfig("https://127.0.0.1:1")).unwrap();
            config["users"][0]["user"] = user;
            let config: Kubeconfig = serde_json::from_value(config).unwrap();
            let requests = RequestCounter::new(&Registry::new()).unwrap();
            let refused = connect(&config, &ConnectOptions::new("m1"), &requests).await;
            let error = refused.err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[tokio::test]
    async fn connect_accepts_valid_settings_and_rejects_invalid_ones() {
        install_crypto();
        let requests = RequestCounter::new(&Registry::new()).unwrap();
        let options = ConnectOptions::new("m1");
        let good = kubeconfig("https://127.0.0.1:1");
        assert!(connect(&good, &options, &requests).await.is_ok());
        assert!(
            connect(good.clone(), &options, &requests).await.is_ok(),
            "owned or borrowed"
        );

        let bad = connect(kubeconfig("https://[nowhere"), &options, &requests)
            .await
            .err()
            .unwrap();
        assert!(
            matches!(&bad, ConnectError::Unusable(why) if !why.contains("word")),
            "{bad}"
        );
    }
}

//! The address at which the hub reaches a member. It can differ from the one that this machine uses.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::core::ApiResource;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;
use tokio::net::TcpStream;
use url::{Host, Url};
use windlass_api::names;
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_cluster::kubeconfig::is_insecure;
use windlass_cluster::{ApiError, Writer, clock, parse_stored_kubeconfig};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{connect, update, wait};
use windlass_frontend::stdio::print_line;
use windlass_member::credentials::Endpoint;

use super::identity::{JoinCandidate, stored_kubeconfig, stored_secret, uid_of};
use super::{FIELD_MANAGER, READY_TIMEOUT, endpoint};

/// How long to wait for a connection, and for a server to accept a new token.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// An address that the user has chosen.
#[derive(Default)]
pub struct AddressOptions {
    pub server: Option<String>,
    /// A PEM file.
    pub certificate_authority: Option<PathBuf>,
}

impl AddressOptions {
    /// Determines the address for the hub. An address that flags set earlier stays if the flags are omitted.
    pub(crate) async fn resolve(
        &self,
        hub: &Writer,
        name: &str,
        candidate: &JoinCandidate,
    ) -> Result<MemberAddress, Failure> {
        let file = self.certificate_authority.as_deref();
        let chosen = match (&self.server, read_ca_file("--certificate-authority", file)?) {
            (None, None) => stored_address_override(hub, name, &candidate.uid).await?,
            (None, ca) => {
                let earlier = stored_address_override(hub, name, &candidate.uid).await?;
                Some(override_endpoint(
                    earlier.as_ref().unwrap_or(&candidate.endpoint),
                    None,
                    ca,
                ))
            }
            (server, ca) => Some(override_endpoint(
                &candidate.endpoint,
                server.as_deref(),
                ca,
            )),
        };
        Ok(MemberAddress {
            is_chosen: chosen.is_some(),
            endpoint: chosen.unwrap_or_else(|| candidate.endpoint.clone()),
        })
    }
}

/// The CA certificates from the file that a flag names, in base64.
pub(super) fn read_ca_file(flag: &str, file: Option<&Path>) -> Result<Option<String>, Failure> {
    let Some(path) = file else {
        return Ok(None);
    };
    let read = std::fs::read(path).map_err(|error| error.to_string());
    let pem = read.and_then(|bytes| validate_pem_certificates(&bytes));
    let pem = pem.map_err(|why| format!("{flag} {}: {why}", path.display()))?;
    Ok(Some(STANDARD.encode(pem)))
}

/// Validates a PEM file. It appears in the cluster's status, so it must not contain a key.
fn validate_pem_certificates(file: &[u8]) -> Result<Vec<u8>, String> {
    let pem = windlass_files::text(file);
    if pem.contains("PRIVATE KEY-----") {
        return Err("the file contains a private key; pass only the certificates".into());
    }
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match found {
        Ok(found) if !found.is_empty() => Ok(pem.as_bytes().to_vec()),
        _ => Err("the file must contain certificates in PEM format".into()),
    }
}

/// Applies the flags to an endpoint. A new server drops the proxy and TLS server name, which belong to the old one.
pub(super) fn override_endpoint(
    own: &Endpoint,
    server: Option<&str>,
    ca_data: Option<String>,
) -> Endpoint {
    let mut endpoint = own.clone();
    if let Some(server) = server.filter(|server| *server != own.server.trim_end_matches('/')) {
        server.clone_into(&mut endpoint.server);
        (endpoint.proxy_url, endpoint.tls_server_name) = (None, None);
    }
    if ca_data.is_some() {
        (endpoint.ca_data, endpoint.insecure_skip_tls_verify) = (ca_data, false);
    }
    endpoint
}

/// Whether flags have set the address in the hub's credentials.
pub(crate) fn has_address_override(secret: &Secret) -> bool {
    secret
        .annotations()
        .get(keys::ADDRESS_CHOSEN)
        .is_some_and(|it| it == "true")
}

/// Whether the hub's credentials are for the cluster with this UID.
pub(super) fn is_for_cluster(secret: &Secret, uid: &str) -> bool {
    let stored = secret.annotations().get(keys::CLUSTER_UID);
    stored.is_some_and(|it| it == uid)
}

async fn stored_address_override(
    hub: &Writer,
    name: &str,
    uid: &str,
) -> Result<Option<Endpoint>, Failure> {
    let secret = stored_secret(hub, name).await?;
    let secret = secret.filter(|it| has_address_override(it) && is_for_cluster(it, uid));
    let kubeconfig = secret.as_ref().and_then(stored_kubeconfig);
    kubeconfig
        .as_ref()
        .map(endpoint::from_kubeconfig)
        .transpose()
}

/// The address at which the hub reaches a member.
pub(crate) struct MemberAddress {
    pub endpoint: Endpoint,
    /// Whether flags set the address, in this join or an earlier one.
    is_chosen: bool,
}

impl MemberAddress {
    /// Records in the Secret whether flags set the address.
    pub(super) fn record_override(&self, secret: &mut Secret) {
        update::annotate(secret, keys::ADDRESS_CHOSEN, &self.is_chosen.to_string());
    }

    /// Tests the credentials as the hub will use them, with the same parser and the same server.
    pub(super) async fn test_credentials(
        &self,
        kubeconfig: &Value,
        candidate: &JoinCandidate,
    ) -> Result<(), Failure> {
        let server = &self.endpoint.server;
        let kubeconfig = parse_stored_kubeconfig(kubeconfig.to_string().as_bytes())?;
        if is_insecure(&kubeconfig) {
            print_line(match self.is_chosen {
                true => "warning: the hub won't verify the certificate of the member's API server",
                false => {
                    "warning: the member's kubeconfig does not verify the server's certificate, so the hub won't either"
                }
            });
        }
        let client = windlass_frontend::connect(kubeconfig).await?;
        if *server != candidate.endpoint.server && !accepts_connections(&self.endpoint).await {
            print_line(&format!(
                "warning: this machine can't reach {server}, so the hub's credentials are untested; check that the \
                 cluster becomes healthy"
            ));
            return Ok(());
        }
        let start = clock::monotonic();
        let is_retryable = |error: &ApiError| {
            !matches!(error, ApiError::Unauthorized(_))
                || clock::monotonic() < start + CONNECT_TIMEOUT
        };
        let (until, period) = (start + READY_TIMEOUT, Duration::from_millis(100));
        let attempt = || connect::check_can_list::<AppliedWork>(&client);
        let works = wait::retry(until, period, is_retryable, attempt).await;
        works.map_err(|error| explain_failed_test(server, &error))?;
        if self.is_chosen && uid_of(&Writer::new(client, FIELD_MANAGER)).await? != candidate.uid {
            let why = "leads to another cluster than the member's kubeconfig; check --server";
            return Err(format!("{server} {why}").into());
        }
        Ok(())
    }

    /// Warns about a loopback address if the hub runs in a Pod. Does nothing if the hub's Deployment can't be read.
    pub(super) async fn warn_if_loopback(&self, hub: &Writer) {
        let Some(url) = first_hop(&self.endpoint).filter(is_loopback) else {
            return;
        };
        let (kind, namespace) = (ApiResource::erase::<Deployment>(&()), names::HUB_NAMESPACE);
        let found = hub.get_dyn(&kind, Some(namespace), windlass_hub::FIELD_MANAGER);
        if matches!(found.await, Ok(Some(_))) {
            print_line(&format!(
                "warning: {} is a loopback address, but the hub runs in a Pod, where that is the Pod itself; run this \
                 command again with --server and an address that the hub can reach",
                url.host_str().unwrap_or_default()
            ));
        }
    }
}

/// Explains a failed test. The user's own credentials have worked, so the cause is the address or the new token.
fn explain_failed_test(server: &str, error: &ApiError) -> Failure {
    let advice = match error {
        ApiError::Unauthorized(_) | ApiError::Rejected(_) => format!(
            "the server rejected the new token of ServiceAccount {}/{SERVICE_ACCOUNT}. A proxy such as Rancher's may \
             accept only its own tokens; pass the address of the API server itself with --server and \
             --certificate-authority",
            names::HUB_NAMESPACE
        ),
        _ => "check the address and its certificate authority, or set them with --server and \
              --certificate-authority"
            .to_owned(),
    };
    let why = error.message();
    format!("testing the new credentials at {server} failed: {why}; {advice}").into()
}

/// The URL that a connection goes to first: the proxy if there is one, or else the server.
pub(super) fn first_hop(endpoint: &Endpoint) -> Option<Url> {
    let text = endpoint.proxy_url.as_ref().unwrap_or(&endpoint.server);
    let (_, rest) = text.split_once("://").unwrap_or(("", text));
    // With another scheme, such as socks5, an IP address would be read as a name.
    let scheme = if text.starts_with("http://") {
        "http"
    } else {
        "https"
    };
    Url::parse(&format!("{scheme}://{rest}")).ok()
}

pub(super) fn is_loopback(url: &Url) -> bool {
    let is_own = |ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified();
    match url.host() {
        Some(Host::Ipv4(ip)) => is_own(ip.into()),
        Some(Host::Ipv6(ip)) => is_own(ip.into()),
        Some(Host::Domain(name)) => {
            name.trim_end_matches('.').rsplit('.').next() == Some("localhost")
        }
        None => false,
    }
}

/// Distinguishes an address that only the hub can reach from one with a wrong certificate.
pub(super) async fn accepts_connections(endpoint: &Endpoint) -> bool {
    let address = first_hop(endpoint)
        .and_then(|url| Some(format!("{}:{}", url.host()?, url.port_or_known_default()?)));
    let connect = TcpStream::connect(address.unwrap_or_default());
    matches!(
        tokio::time::timeout(CONNECT_TIMEOUT, connect).await,
        Ok(Ok(_))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_flags_override_the_kubeconfig_endpoint() {
        let own = Endpoint {
            server: "https://own/".into(),
            ca_data: Some("own".into()),
            tls_server_name: Some("name".into()),
            insecure_skip_tls_verify: true,
            proxy_url: Some("http://proxy".into()),
        };
        let moved = Endpoint {
            server: "https://other".into(),
            tls_server_name: None,
            proxy_url: None,
            ..own.clone()
        };
        let verified = |endpoint: &Endpoint| Endpoint {
            ca_data: Some("flag".into()),
            insecure_skip_tls_verify: false,
            ..endpoint.clone()
        };
        for (server, ca, expected) in [
            (Some("https://own"), None, own.clone()),
            (Some("https://other"), None, moved.clone()),
            (None, Some("flag"), verified(&own)),
            (Some("https://other"), Some("flag"), verified(&moved)),
        ] {
            assert_eq!(
                override_endpoint(&own, server, ca.map(Into::into)),
                expected
            );
        }
    }

    #[test]
    fn ca_file_must_contain_certificates_and_no_key() {
        let pem = |label: &str| format!("-----BEGIN {label}-----\nY2E=\n-----END {label}-----\n");
        let one = pem("CERTIFICATE");
        for (file, is_accepted) in [
            (one.clone(), true),
            (one.repeat(2), true),
            (format!("\u{feff}{}", one.replace('\n', "\r\n")), true),
            (format!("{one}{}", pem("RSA PRIVATE KEY")), false),
            ("Y2E=".to_owned(), false),
            (String::new(), false),
        ] {
            assert_eq!(
                validate_pem_certificates(file.as_bytes()).is_ok(),
                is_accepted,
                "{file}"
            );
        }
    }

    #[test]
    fn loopback_check_uses_the_proxy_or_else_the_server() {
        for (server, proxy, expected) in [
            ("https://127.0.0.1:6443", None, true),
            ("https://127.8.0.1", None, true),
            ("https://LOCALHOST:6443", None, true),
            ("https://kind.localhost.", None, true),
            ("localhost:6443", None, true),
            ("https://[::1]:6443", None, true),
            ("https://[::ffff:127.0.0.1]", None, true),
            ("https://0.0.0.0:6443", None, true),
            ("https://localhost.example", None, false),
            ("https://192.0.2.1", None, false),
            ("https://a.example", Some("socks5://127.0.0.1:1080"), true),
            ("https://127.0.0.1", Some("http://proxy.example"), false),
        ] {
            let endpoint = Endpoint {
                server: server.into(),
                proxy_url: proxy.map(Into::into),
                ..Endpoint::default()
            };
            let found = is_loopback(&first_hop(&endpoint).unwrap());
            assert_eq!(found, expected, "{server} {proxy:?}");
        }
    }
}

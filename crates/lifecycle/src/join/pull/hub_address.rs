//! The address at which an agent reaches the hub. It can differ from the one that this machine uses.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ServiceAccount;
use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::names::{AGENT, AGENTS_NAMESPACE};
use windlass_api::registry::keys;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, clock, parse_stored_kubeconfig};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::wait;
use windlass_member::credentials::{self, Endpoint};

use super::super::{address, endpoint};
use super::{AgentInstallOptions, AgentInstallRequest};

/// How long the hub may take to accept a new token.
const TEST_TIMEOUT: Duration = Duration::from_secs(5);

/// What flags have set, as annotations.
pub(super) type HubAddressOverrides = BTreeMap<&'static str, String>;

pub(super) struct HubAddress {
    pub endpoint: Endpoint,
    /// What flags have set, now or earlier.
    pub chosen: HubAddressOverrides,
    /// Whether this machine uses the same server.
    is_own: bool,
}

impl HubAddress {
    /// Applies the flags to the hub's kubeconfig. A new server drops a certificate authority that was set earlier.
    pub(super) fn resolve(
        agent: &AgentInstallOptions,
        kubeconfig: &Files,
        account: Option<&ServiceAccount>,
    ) -> Result<Self, Failure> {
        let own = endpoint::from_kubeconfig(&kubeconfig.read()?)?;
        let earlier = |key: &str| account?.annotations().get(key).cloned();
        let file = agent.hub_certificate_authority.as_deref();
        let authority = address::read_ca_file("--hub-certificate-authority", file)?;
        let (server, authority) = match agent.hub_server.clone() {
            Some(server) if earlier(keys::HUB_SERVER).as_ref() != Some(&server) => {
                (Some(server), authority)
            }
            _ => (
                earlier(keys::HUB_SERVER),
                authority.or_else(|| earlier(keys::HUB_CERTIFICATE_AUTHORITY)),
            ),
        };
        let mut endpoint = address::override_endpoint(&own, server.as_deref(), authority.clone());
        // The proxy in the kubeconfig is the user's own, at least if it has credentials.
        let is_private = |proxy: &mut String| server.is_some() || proxy.contains('@');
        if endpoint.proxy_url.take_if(is_private).is_some() && server.is_none() {
            agent.printer()(
                "warning: the proxy in the hub's kubeconfig has credentials, so the agent connects without it",
            );
        }
        let chosen = [
            (keys::HUB_SERVER, server),
            (keys::HUB_CERTIFICATE_AUTHORITY, authority),
        ]
        .into_iter();
        Ok(Self {
            is_own: endpoint.server == own.server,
            chosen: chosen
                .filter_map(|(key, value)| Some((key, value?)))
                .collect(),
            endpoint,
        })
    }

    /// Fails if an installed agent would get another server that no flag has chosen. The hub may have lost the flag
    /// with the agent's account, and the member may not reach the server that this machine uses.
    pub(crate) fn refuse_silent_change(&self, name: &str, installed: &str) -> Result<(), Failure> {
        let server = &self.endpoint.server;
        if server == installed || self.chosen.contains_key(keys::HUB_SERVER) {
            return Ok(());
        }
        Err(format!(
            "the agent of {name} connects to {installed}, but the hub's kubeconfig has {server}; nothing was changed. \
             Choose one with --hub-server, and add --hub-certificate-authority if it needs one"
        )
        .into())
    }

    /// What the flags of an earlier `join` have set.
    pub(crate) fn recorded_overrides(account: Option<&ServiceAccount>) -> HubAddressOverrides {
        let earlier = |key: &'static str| Some((key, account?.annotations().get(key)?.clone()));
        [keys::HUB_SERVER, keys::HUB_CERTIFICATE_AUTHORITY]
            .into_iter()
            .filter_map(earlier)
            .collect()
    }

    /// The agent's kubeconfig. It has none of the user's credentials.
    pub(super) fn kubeconfig(&self, cluster: &str, token: &str) -> String {
        let mut config: Value = credentials::kubeconfig("hub", &self.endpoint, token);
        let user = json!(format!("{AGENT}-{cluster}"));
        config["users"][0]["name"] = user.clone();
        config["contexts"][0]["context"]["user"] = user;
        config.to_string()
    }

    /// Tests the agent's kubeconfig from this machine, and warns about what can't work in a Pod.
    pub(crate) async fn test_kubeconfig(
        &self,
        request: &AgentInstallRequest<'_>,
        kubeconfig: &str,
    ) -> Result<(), Failure> {
        let server = &self.endpoint.server;
        if let Some(url) = address::first_hop(&self.endpoint).filter(address::is_loopback) {
            request.print(&format!(
                "warning: {} is a loopback address, but the agent runs in a Pod, where that is the Pod itself; add \
                 --hub-server with an address that the member can reach",
                url.host_str().unwrap_or_default()
            ));
        }
        if self.endpoint.insecure_skip_tls_verify {
            request.print(
                "warning: the hub's kubeconfig does not verify the server's certificate, so the agent won't either; to \
                 change that, add --hub-certificate-authority",
            );
        }
        let client =
            windlass_frontend::connect(parse_stored_kubeconfig(kubeconfig.as_bytes())?).await?;
        if !self.is_own && !address::accepts_connections(&self.endpoint).await {
            request.print(&format!(
                "warning: this machine can't reach {server}, so the agent's credentials are untested"
            ));
            return Ok(());
        }
        // Every account may read the version, but a server rejects a token that it does not know.
        let attempt = async || {
            client
                .apiserver_version()
                .await
                .map_err(ApiError::from_kube)
        };
        let (until, period) = (clock::monotonic() + TEST_TIMEOUT, TEST_TIMEOUT / 25);
        let Err(error) = wait::retry(until, period, |_| true, attempt).await else {
            return Ok(());
        };
        let advice = match error {
            ApiError::Unauthorized(_) | ApiError::Rejected(_) => format!(
                "the server rejected the new token of ServiceAccount {AGENTS_NAMESPACE}/{}, so it is another cluster, \
                 or a proxy that accepts only its own tokens. Pass the address of the hub's API server",
                request.name
            ),
            _ => "check the address and its certificate authority, or set them".to_owned(),
        };
        Err(format!(
            "testing the agent's credentials at {server} failed: {}; {advice} with --hub-server and \
             --hub-certificate-authority",
            error.message()
        )
        .into())
    }
}

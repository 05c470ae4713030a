//! Gives the hub the new address of a cluster in push mode.
//!
//! Whoever can write a source must not be able to lead the hub's token to a server of their own. So the source only
//! names the host and the port. The certificate authority and the proxy stay those from the join, and each connection
//! needs the certificate of an API server. The hub's token is sent only after the source's credentials have found the
//! same cluster there.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::config::{Cluster, Kubeconfig, NamedExtension};
use serde_json::{Value, json};
use windlass_api::registry::{keys, reasons};
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::{current_cluster, is_insecure};
use windlass_cluster::providers::Providers;
use windlass_member::credentials::{self, KUBECONFIG_KEY};

use super::access::SourceAccess;
use super::outcome::{SourceOutcome, SourceState};
use super::settings::DiscoverMode;
use crate::join::address::has_address_override;
use crate::join::identity::{stored_kubeconfig, stored_secret};

/// A member, and the route of a source that leads to the same cluster.
pub(crate) struct AddressUpdate<'a> {
    pub hub: &'a Writer,
    pub name: &'a str,
    pub uid: &'a str,
    pub route: SourceAccess,
    pub providers: &'a Providers,
}

/// What the hub has, if it is not the address of the source.
pub(crate) struct OutdatedAddress {
    secret: Secret,
    stored: Kubeconfig,
}

impl AddressUpdate<'_> {
    pub(crate) async fn find_outdated(&self) -> Result<Option<OutdatedAddress>, SourceOutcome> {
        let secret = stored_secret(self.hub, self.name).await;
        let secret = secret.map_err(|why| failed_outcome(why.to_string()))?;
        // An address from `join --server` is one that only the hub can reach.
        let secret = secret.filter(|secret| {
            !has_address_override(secret)
                && secret
                    .annotations()
                    .get(keys::CLUSTER_UID)
                    .is_none_or(|it| it == self.uid)
        });
        let stored = secret.as_ref().and_then(stored_kubeconfig);
        let stored = stored.filter(|stored| {
            normalized_server_url(stored) != normalized_server_url(&self.route.config)
        });
        Ok(secret
            .zip(stored)
            .map(|(secret, stored)| OutdatedAddress { secret, stored }))
    }

    /// Verifies the source's address, and stores it unless this is a dry run.
    pub(crate) async fn verify_and_store(
        &self,
        outdated: OutdatedAddress,
        mode: DiscoverMode,
    ) -> Result<SourceOutcome, SourceOutcome> {
        let OutdatedAddress { secret, stored } = outdated;
        let (old, new) = (
            normalized_server_url(&stored),
            normalized_server_url(&self.route.config),
        );
        let moved = self.verify(&secret, &stored).await.map_err(|why| {
            let message = format!(
                "the source has the address {new}, and the hub keeps {old}: {}. If the new one is right: windlass \
                 join {} --member-context CONTEXT",
                why.message, self.name
            );
            why.state.to_outcome(reasons::ADDRESS_CHANGED, message)
        })?;
        if mode != DiscoverMode::DryRun {
            let written = self.hub.replace(&with_address(secret, &moved)).await;
            written.map_err(|why| {
                failed_outcome(format!(
                    "storing the address {new} failed: {}",
                    why.message()
                ))
            })?;
        }
        let message = format!("the hub reaches {} at {new} instead of {old}", self.name);
        Ok(SourceState::Joined.to_outcome(reasons::ADDRESS_FOLLOWED, message))
    }

    /// Returns the hub's kubeconfig with the new address.
    async fn verify(
        &self,
        secret: &Secret,
        stored: &Kubeconfig,
    ) -> Result<Kubeconfig, SourceOutcome> {
        let refuse = |why: &str| Err(SourceState::Refused.to_outcome("", why));
        let mut moved = stored.clone();
        edit_current_cluster(&mut moved, |cluster| {
            cluster.server = Some(normalized_server_url(&self.route.config));
            let extensions = cluster.extensions.get_or_insert_default();
            extensions.retain(|it| it.name != keys::FOLLOWED_ADDRESS);
            extensions.push(NamedExtension {
                name: keys::FOLLOWED_ADDRESS.to_owned(),
                extension: json!({}),
            });
        });
        // Below some paths, the real API server passes requests on to a Pod or a node.
        if server_path(&moved) != server_path(stored) {
            return refuse("the new address has another path");
        }
        let cluster = current_cluster(&moved).cloned().unwrap_or_default();
        // Anybody can get a certificate from the authorities that a system trusts.
        if is_insecure(&moved) || cluster.certificate_authority_data.is_none() {
            return refuse(
                "the hub has no certificate authority of the cluster to verify the new address with",
            );
        }
        // Only a process with the same providers can tell whether the hub may send its token there.
        let provider = credentials::provider_name(secret)
            .filter(|name| self.providers.names().any(|it| it == name));
        if let Some(name) = provider.filter(|name| {
            !self
                .providers
                .names_allowed_for(&cluster)
                .any(|it| it == name)
        }) {
            return refuse(&format!(
                "credential provider {name} does not allow the new address"
            ));
        }
        let mut as_source = self.route.clone();
        edit_current_cluster(&mut as_source.config, |own| *own = cluster);
        let as_hub = credentials::provider_name(secret)
            .is_none()
            .then(|| SourceAccess::new(moved.clone()));
        for route in [as_source].into_iter().chain(as_hub) {
            if route.connect().await?.connected.uid != self.uid {
                return refuse("another cluster answers there");
            }
        }
        Ok(moved)
    }
}

pub(crate) fn failed_outcome(why: String) -> SourceOutcome {
    SourceState::Failed.to_outcome(reasons::HUB_WRITE_FAILED, why)
}

/// The server's URL, in a form that can be compared.
fn normalized_server_url(config: &Kubeconfig) -> String {
    let server = current_cluster(config).and_then(|it| it.server.as_deref());
    let server = server.unwrap_or_default();
    let url = url::Url::parse(server).map(String::from);
    url.as_deref()
        .unwrap_or(server)
        .trim_end_matches('/')
        .to_owned()
}

/// All that follows the port in the server's URL.
fn server_path(config: &Kubeconfig) -> Option<String> {
    let url = normalized_server_url(config);
    url.splitn(4, '/').nth(3).map(str::to_owned)
}

/// Edits the cluster of the current context.
fn edit_current_cluster(config: &mut Kubeconfig, change: impl FnOnce(&mut Cluster)) {
    let context = config
        .contexts
        .iter()
        .find(|it| Some(&it.name) == config.current_context.as_ref());
    let name = context
        .and_then(|it| it.context.as_ref())
        .map(|it| &it.cluster);
    let named = config.clusters.iter_mut().find(|it| Some(&it.name) == name);
    if let Some(cluster) = named.and_then(|it| it.cluster.as_mut()) {
        change(cluster);
    }
}

/// The Secret keeps its resource version, so the write fails if the hub has renewed the token in between.
fn with_address(mut secret: Secret, moved: &Kubeconfig) -> Secret {
    let config: Value = json!(moved);
    let data = secret.data.get_or_insert_default();
    data.insert(
        KUBECONFIG_KEY.to_owned(),
        ByteString(config.to_string().into_bytes()),
    );
    secret
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_is_all_that_follows_the_port() {
        for (server, expected) in [
            ("https://a:6443", None),
            ("https://a/", None),
            ("a:6443", None),
            ("https://a/k8s/clusters/c/", Some("k8s/clusters/c")),
            ("https://a?b", Some("?b")),
        ] {
            let config = json!({
                "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c"}}],
                "clusters": [{"name": "c", "cluster": {"server": server}}],
            });
            let config = serde_json::from_value(config).unwrap();
            assert_eq!(server_path(&config).as_deref(), expected, "{server}");
        }
    }
}

//! Reads the Secrets that classes refer to. They are always in the hub's namespace.

use std::sync::Arc;

use dashmap::DashMap;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use windlass_addons::source::SecretData;
use windlass_api::ObjectKey;
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::registry::keys;
use windlass_cluster::{Cache, Writer};

use super::EndpointClient;
use crate::caches::addons::DynamicObjectMeta;

/// Why a Secret can't be used. The text names the Secret and its keys, but never a value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SecretError {
    #[error("Secret {0} does not exist in namespace {HUB_NAMESPACE}; create it there")]
    Missing(String),
    #[error("Secret {0} in namespace {HUB_NAMESPACE} can't be used: {1}")]
    Unusable(String, String),
    #[error("Secret {0} in namespace {HUB_NAMESPACE} can't be read from the API server")]
    Unreadable(String),
}

/// The resource version of a Secret, and the result of reading it.
type SecretCacheEntry = (Option<String>, Result<Arc<EndpointClient>, SecretError>);

/// Reads each version of a Secret once. Clones share their state.
#[derive(Clone)]
pub(crate) struct EndpointSecrets {
    metadata: Cache<DynamicObjectMeta>,
    writer: Writer,
    known: Arc<DashMap<String, SecretCacheEntry>>,
}

impl EndpointSecrets {
    /// `metadata` is the cache of the Secrets in the hub's namespace.
    pub(crate) fn new(metadata: Cache<DynamicObjectMeta>, writer: Writer) -> Self {
        Self {
            metadata,
            writer,
            known: Arc::default(),
        }
    }

    /// The content of a Secret. This sends a request only if the Secret has changed.
    pub(crate) async fn endpoint_client(
        &self,
        name: &str,
    ) -> Result<Arc<EndpointClient>, SecretError> {
        let missing = || SecretError::Missing(name.to_owned());
        let version = self.metadata_of(name).ok_or_else(missing)?;
        let version = version.resource_version();
        let known = self.known.get(name).map(|known| known.clone());
        if let Some((_, access)) = known.filter(|(known, _)| *known == version) {
            return access;
        }
        let secret = self.writer.get::<Secret>(Some(HUB_NAMESPACE), name).await;
        let secret = secret.map_err(|error| {
            tracing::warn!(secret = name, "a Secret can't be read: {error}");
            SecretError::Unreadable(name.to_owned())
        })?;
        let access = client_from_secret(secret.ok_or_else(missing)?)
            .map_err(|why| SecretError::Unusable(name.to_owned(), why));
        self.known
            .retain(|name, _| self.metadata_of(name).is_some());
        self.known
            .insert(name.to_owned(), (version, access.clone()));
        access
    }

    fn metadata_of(&self, name: &str) -> Option<Arc<DynamicObjectMeta>> {
        self.metadata
            .get(&ObjectKey::namespaced(HUB_NAMESPACE, name))
    }
}

pub(crate) fn client_from_secret(secret: Secret) -> Result<Arc<EndpointClient>, String> {
    if let Some(why) = unusable_secret_reason(&secret) {
        return Err(why);
    }
    let data = secret.data.unwrap_or_default().into_iter();
    let data: SecretData = data.map(|(key, value)| (key, value.0)).collect();
    EndpointClient::new(data).map(Arc::new)
}

/// Types of Secrets in which users store credentials for a server. Others belong to the cluster and are never sent to
/// a server.
const TYPES: [&str; 4] = [
    "Opaque",
    "kubernetes.io/basic-auth",
    "kubernetes.io/dockerconfigjson",
    "kubernetes.io/tls",
];

/// Why a Secret can't be sent to a server.
pub(crate) fn unusable_secret_reason(secret: &Secret) -> Option<String> {
    let type_ = secret.type_.as_deref().unwrap_or("Opaque");
    if secret.labels().contains_key(keys::CLUSTER) {
        return Some("it contains credentials for a member cluster".to_owned());
    }
    (!TYPES.contains(&type_))
        .then(|| format!("it is of type {type_}; use one of {}", TYPES.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_secrets_are_rejected_as_credentials_for_a_server() {
        let of = |type_: &str, label: Option<&str>| {
            let mut secret = Secret {
                type_: Some(type_.to_owned()),
                ..Secret::default()
            };
            if let Some(label) = label {
                secret
                    .labels_mut()
                    .insert(label.to_owned(), "east".to_owned());
            }
            secret
        };
        for type_ in TYPES {
            assert_eq!(unusable_secret_reason(&of(type_, None)), None, "{type_}");
            assert_eq!(
                unusable_secret_reason(&of(type_, Some("team"))),
                None,
                "{type_}"
            );
            assert!(
                unusable_secret_reason(&of(type_, Some(keys::CLUSTER))).is_some(),
                "{type_}"
            );
        }
        for type_ in [
            "kubernetes.io/service-account-token",
            "bootstrap.kubernetes.io/token",
            "helm.sh/release.v1",
        ] {
            assert!(
                unusable_secret_reason(&of(type_, None)).is_some(),
                "{type_}"
            );
        }
    }
}

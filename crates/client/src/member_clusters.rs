//! Connects to member clusters with the credentials that the hub has stored.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use prometheus::Registry;
use windlass_api::collections::StableSort;
use windlass_api::member::MemberCluster;
use windlass_api::{names, text};
use windlass_cluster::cache::once;
use windlass_cluster::{
    ApiError, ConnectOptions, RequestCounter, Unreadable, connect, parse_stored_kubeconfig,
};
use windlass_hub::members::claims::is_the_hub;
use windlass_member::claim::Elsewhere;
use windlass_member::credentials::KUBECONFIG_KEY;
use windlass_plan::cluster::is_push;

use crate::{Failure, api_failure};

/// The member clusters of a hub.
#[non_exhaustive]
pub struct Members {
    hub: Client,
    /// Every member cluster, by name.
    pub clusters: Vec<Arc<MemberCluster>>,
    /// The member clusters that can't be read.
    pub unreadable: Vec<Unreadable>,
    requests: RequestCounter,
}

/// How a client for a member may be used.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Use {
    /// The client rejects writes.
    Read,
    /// The client can also write.
    Write,
}

impl Members {
    /// Lists the member clusters.
    ///
    /// # Errors
    /// When they can't be listed.
    pub async fn of(hub: &Client) -> Result<Self, Failure> {
        let found = once::list::<MemberCluster>(&Api::all(hub.clone()), None)
            .await
            .map_err(|error| api_failure("reading the member clusters", &error))?;
        Ok(Self {
            unreadable: found.unreadable,
            ..Self::new(hub, found.objects.into_iter().map(Arc::new).collect())?
        })
    }

    /// Like [`Self::of`], for a caller that has already listed the member clusters.
    pub fn new(hub: &Client, mut clusters: Vec<Arc<MemberCluster>>) -> Result<Self, Failure> {
        clusters.stable_sort_by_key(|cluster| text::natural(&cluster.name_any()));
        Ok(Self {
            hub: hub.clone(),
            clusters,
            unreadable: Vec::new(),
            requests: RequestCounter::new(&Registry::new())?,
        })
    }

    /// Finds a member cluster by name.
    pub fn get(&self, name: &str) -> Option<&Arc<MemberCluster>> {
        self.clusters
            .iter()
            .find(|cluster| cluster.name_any() == name)
    }

    /// Finds a member cluster by name, or returns why it is not available.
    pub fn require(&self, name: &str) -> Result<&Arc<MemberCluster>, String> {
        self.get(name).ok_or_else(|| {
            let unreadable = self
                .unreadable
                .iter()
                .find(|cluster| cluster.key.name == name);
            unreadable.map_or_else(|| no_cluster(name), ToString::to_string)
        })
    }

    /// A client for the hub.
    pub fn hub(&self) -> &Client {
        &self.hub
    }

    /// Whether an agent delivers to the named cluster.
    pub fn has_agent(&self, name: &str) -> bool {
        self.get(name).is_some_and(|cluster| !is_push(cluster))
    }

    /// A client for a member, with the credentials that the hub has stored.
    ///
    /// # Errors
    /// A message that says why the cluster or its credentials can't be used.
    pub async fn connect(&self, name: &str, to: Use) -> Result<Client, String> {
        let cluster = self.require(name)?;
        if !is_push(cluster) {
            return Err(format!(
                "cluster {name} has an agent, so the hub has no credentials for it"
            ));
        }
        if to == Use::Write && is_the_hub(cluster) {
            return Err(Elsewhere::the_hub(name).message);
        }
        let secret = names::credentials_secret(name);
        let place = format!("Secret {}/{secret}", names::HUB_NAMESPACE);
        let api: Api<Secret> = Api::namespaced(self.hub.clone(), names::HUB_NAMESPACE);
        let found = api.get_opt(&secret).await.map_err(ApiError::from_kube);
        let found = found.map_err(|error| {
            format!(
                "reading {place} with the hub's credentials for cluster {name} failed: {}",
                error.message()
            )
        })?;
        let unusable = |why: &str| {
            format!("{place}: {why}; run windlass join {name} --member-context CONTEXT")
        };
        let secret = found.ok_or_else(|| unusable("it does not exist"))?;
        let bytes = secret
            .data
            .as_ref()
            .and_then(|data| data.get(KUBECONFIG_KEY))
            .ok_or_else(|| unusable(&format!("it has no key {KUBECONFIG_KEY}")))?;
        let kubeconfig =
            parse_stored_kubeconfig(&bytes.0).map_err(|error| unusable(&error.to_string()))?;
        let mut options = ConnectOptions::new(name);
        if to == Use::Read {
            options = options.reading();
        }
        let client = connect(kubeconfig, &options, &self.requests).await;
        client.map_err(|error| unusable(&error.to_string()))
    }
}

/// The error message for an unknown cluster name.
pub fn no_cluster(name: &str) -> String {
    format!("there is no member cluster {name}")
}

/// The message for a failed request to a member cluster.
pub fn unanswered(cluster: &str, error: &ApiError) -> String {
    let hint = match error {
        ApiError::Unauthorized(_) => {
            format!(
                "; the cluster rejected the hub's credentials: run windlass join {cluster} --member-context CONTEXT"
            )
        }
        _ => String::new(),
    };
    format!(
        "the request to cluster {cluster} failed: {}{hint}",
        error.message()
    )
}

//! Member clusters as the hub sees them: whose credentials are in its Secrets, and which hub manages them.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, PartialObjectMeta, Resource};
use kube::{Api, Client, ResourceExt};
use prometheus::Registry;
use serde::de::DeserializeOwned;
use windlass_api::collections::StableSort;
use windlass_api::member::MemberCluster;
use windlass_api::text;
use windlass_api::work::AppliedWork;
use windlass_api::{ObjectKey, labels, names};
use windlass_cluster::cache::once;
use windlass_cluster::{
    ApiError, ConnectOptions, RequestCounter, Unreadable, connect, parse_stored_kubeconfig,
};
use windlass_hub::members::claims::is_the_hub;
use windlass_member::claim::Elsewhere;
use windlass_member::claim::{self, Claim};
use windlass_member::credentials::KUBECONFIG_KEY;
use windlass_plan::cluster::is_push;

use crate::cli::{Failure, api_failure};

/// Objects per page of a list.
const PAGE: u32 = 500;

/// See the module.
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
pub enum Use {
    Read,
    Write,
}

impl Members {
    /// The members of a hub.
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

    /// As [`Self::of`], for a caller that has already listed them.
    pub fn new(hub: &Client, mut clusters: Vec<Arc<MemberCluster>>) -> Result<Self, Failure> {
        clusters.stable_sort_by_key(|cluster| text::natural(&cluster.name_any()));
        Ok(Self {
            hub: hub.clone(),
            clusters,
            unreadable: Vec::new(),
            requests: RequestCounter::new(&Registry::new())?,
        })
    }

    /// The cluster of that name.
    pub fn get(&self, name: &str) -> Option<&Arc<MemberCluster>> {
        self.clusters
            .iter()
            .find(|cluster| cluster.name_any() == name)
    }

    /// The cluster of that name, or why there is none.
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

    /// Whether an agent delivers to the cluster of that name.
    pub fn has_agent(&self, name: &str) -> bool {
        self.get(name).is_some_and(|cluster| !is_push(cluster))
    }

    /// A client for a member, with the credentials that the hub has stored.
    ///
    /// # Errors
    /// Why there is none, in words for a person.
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

/// The error for a mistyped cluster.
pub fn no_cluster(name: &str) -> String {
    format!("there is no member cluster {name}")
}

/// What could not be asked of a member, in words for a person.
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

/// Every object, for a decision that needs all of them.
///
/// # Errors
/// See [`ApiError`]. An object that can't be read is an error, too.
pub async fn list<K>(api: &Api<K>, label: Option<&str>) -> Result<Vec<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    once::list(api, label).await?.complete()
}

/// The metadata of every object, page by page.
///
/// # Errors
/// See [`ApiError`].
pub async fn list_metadata<K>(api: &Api<K>) -> Result<Vec<PartialObjectMeta<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + std::fmt::Debug,
{
    let (mut all, mut params) = (Vec::new(), ListParams::default().limit(PAGE));
    loop {
        let page = api
            .list_metadata(&params)
            .await
            .map_err(ApiError::from_kube)?;
        all.extend(page.items);
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            Some(token) => params = params.continue_token(&token),
            None => return Ok(all),
        }
    }
}

/// Why what is on a cluster is not this hub's to change, given its AppliedWorks and the UID of the hub.
pub fn claimed_by_another(
    works: &[AppliedWork],
    cluster: &MemberCluster,
    hub: &str,
) -> Option<String> {
    let claim = works.iter().find(|work| work.name_any() == claim::NAME)?;
    let claim = Claim::of(claim)?;
    let copy = cluster.annotations().get(claim::COPY);
    let us = claim::hub_name(hub, copy.map(String::as_str));
    if claim.hub == us && claim.contested_by.is_none() {
        return None;
    }
    Some(format!(
        "cluster {} is managed by another hub, {}; to let this hub manage it: windlass join {0} --take-over \
         --member-context CONTEXT",
        cluster.name_any(),
        claim.whose()
    ))
}

/// The placement that an unreadable binding belongs to.
pub fn placement_of_unreadable(binding: &Unreadable) -> Option<ObjectKey> {
    let name = binding
        .metadata
        .labels
        .as_ref()?
        .get(labels::PARENT_PLACEMENT)?;
    Some(ObjectKey::namespaced(&binding.key.namespace, name))
}

/// The placement that an AppliedWork says it is of; none before there were labels.
pub fn placement_of(work: &AppliedWork) -> Option<ObjectKey> {
    let name = work.labels().get(labels::PARENT_PLACEMENT)?;
    let namespace = work.labels().get(labels::PARENT_NAMESPACE);
    Some(ObjectKey::namespaced(
        namespace.map(String::as_str).unwrap_or_default(),
        name,
    ))
}

#[cfg(test)]
mod tests {
    use windlass_api::work::AppliedWorkSpec;

    use super::*;

    #[test]
    fn whose_a_cluster_is() {
        // The hub that the claim names; who contests it; what tells this hub from copies; whether it is another's.
        let rows = [
            (None, None, None, false),
            (Some("us"), None, None, false),
            (Some("us/copy"), None, None, true),
            (Some("us/copy"), None, Some("copy"), false),
            (Some("us"), Some("x"), None, true),
            (Some("them"), None, None, true),
        ];
        for (hub, contested, copy, is_another) in rows {
            let mut work = AppliedWork::new(claim::NAME, AppliedWorkSpec::default());
            let annotations = [
                ("windlass.dev/hub-uid", hub),
                ("windlass.dev/contested-by", contested),
            ];
            for (key, value) in annotations {
                let value = value.map(|value| (key.to_owned(), value.to_owned()));
                work.annotations_mut().extend(value);
            }
            let mut cluster = MemberCluster::default();
            let copy = copy.map(|copy| (claim::COPY.to_owned(), copy.to_owned()));
            cluster.annotations_mut().extend(copy);
            let reported = claimed_by_another(&[work], &cluster, "us");
            assert_eq!(reported.is_some(), is_another, "{hub:?} {contested:?}");
            assert_eq!(claimed_by_another(&[], &cluster, "us"), None);
        }
    }
}

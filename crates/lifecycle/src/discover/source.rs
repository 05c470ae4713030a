//! A cluster as an inventory describes it, in one form for all inventories.

use std::collections::BTreeMap;

use kube::ResourceExt;
use kube::api::DynamicObject;
use kube::config::Kubeconfig;
use serde_json::{Value, json};
use windlass_api::gitops::LASTING_HINT;
use windlass_api::labels::KUBECTL_LAST_APPLIED;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, text};
use windlass_status::digest::Digest;

use super::name;
use super::outcome::SourceOutcome;

/// Where clusters are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    /// The Clusters of Cluster API.
    ClusterApi,
    /// The cluster Secrets of Argo CD.
    ArgoCd,
    /// The ClusterProfiles of SIG Multicluster.
    ClusterProfile,
    /// The contexts of a kubeconfig. Needs --once.
    Kubeconfig,
}

impl SourceKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ClusterApi => "cluster-api",
            Self::ArgoCd => "argo-cd",
            Self::ClusterProfile => "cluster-profile",
            Self::Kubeconfig => "kubeconfig",
        }
    }

    /// What a source of this kind is called.
    pub(crate) const fn noun(self) -> &'static str {
        match self {
            Self::ClusterApi => "Cluster",
            Self::ArgoCd => "Secret",
            Self::ClusterProfile => "ClusterProfile",
            Self::Kubeconfig => "context",
        }
    }

    /// How a user gives a source another name in the fleet.
    pub(crate) fn how_to_rename(self) -> String {
        match self {
            Self::Kubeconfig => {
                "rename the context with: kubectl config rename-context OLD NEW".to_owned()
            }
            _ => format!(
                "choose a name with the annotation {} on the {} {LASTING_HINT}",
                keys::MEMBER_NAME,
                self.noun()
            ),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SourcePhase {
    /// The control plane does not accept requests yet.
    Starting,
    Ready,
    /// The cluster itself is being deleted, not only its entry.
    Deleting,
    /// The entry is not about a cluster that may join.
    Excluded(SourceOutcome),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClusterSource {
    /// The object's namespace and name, or the name of a context.
    pub key: ObjectKey,
    /// The object's UID, for events.
    pub uid: Option<String>,
    /// The object's API version, for events.
    pub api_version: Option<String>,
    /// The name in the fleet, or why there is none.
    pub name: Result<String, String>,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    pub phase: SourcePhase,
    /// Changes whenever the address or the credentials do. `None` while there are no credentials.
    pub version: Option<String>,
}

impl ClusterSource {
    /// A source for an object. `own` is the inventory's name for the cluster.
    pub(crate) fn of(object: &DynamicObject, own: &str, phase: SourcePhase) -> Self {
        let chosen = object.annotations().get(keys::MEMBER_NAME);
        Self {
            key: ObjectKey::of(object),
            uid: object.uid(),
            api_version: object.types.as_ref().map(|types| types.api_version.clone()),
            name: name::choose_name(chosen.map(String::as_str), own),
            labels: object.labels().clone(),
            // That annotation of a Secret repeats its credentials.
            annotations: object
                .annotations()
                .iter()
                .filter(|(key, _)| *key != KUBECTL_LAST_APPLIED)
                .map(|(key, text)| (key.clone(), text.clone()))
                .collect(),
            phase,
            version: None,
        }
    }

    /// Whether this source and another one compete for a name.
    pub(crate) fn has_name_conflict_with(&self, other: &Self) -> bool {
        self.key != other.key
            && self.name == other.name
            && matches!(self.phase, SourcePhase::Starting | SourcePhase::Ready)
    }
}

/// A short digest that tells texts apart.
pub(crate) fn fingerprint(text: &str) -> String {
    text::start(&Digest::of_bytes(text.as_bytes()).to_string(), 16).to_owned()
}

/// How a source says that its cluster can be reached.
pub(crate) enum OfferedAccess {
    Kubeconfig(Box<Kubeconfig>),
    /// A ClusterProfile has no credentials, but an address for each of some credential providers.
    Providers(BTreeMap<String, Kubeconfig>),
}

/// A kubeconfig with one context.
pub(crate) fn build_kubeconfig(
    cluster: &Value,
    user: &Value,
) -> Result<Kubeconfig, serde_json::Error> {
    serde_json::from_value(json!({
        "current-context": "source",
        "contexts": [{ "name": "source", "context": { "cluster": "source", "user": "source" } }],
        "clusters": [{ "name": "source", "cluster": cluster }],
        "users": [{ "name": "source", "user": user }],
    }))
}

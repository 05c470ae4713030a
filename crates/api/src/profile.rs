//! ClusterProfile: a member cluster in SIG Multicluster's cluster inventory.
//!
//! The CRD comes from sigs.k8s.io/cluster-inventory-api, and `windlass crds` doesn't print it. Fields that are not
//! declared here are preserved.

use k8s_openapi::ByteString;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube_derive::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Name of the CRD.
pub const CLUSTER_PROFILE_CRD: &str = "clusterprofiles.multicluster.x-k8s.io";
/// Label with the name of a profile's cluster manager.
pub const CLUSTER_MANAGER_LABEL: &str = "x-k8s.io/cluster-manager";
/// The cluster manager in a fleet's profiles, whichever hub implementation creates them.
pub const CLUSTER_MANAGER: &str = "KubeFleet";

/// What a ClusterProfile is of.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[kube(
    group = "multicluster.x-k8s.io",
    version = "v1alpha1",
    kind = "ClusterProfile",
    plural = "clusterprofiles",
    namespaced,
    status = "ClusterProfileStatus",
    schema = "disabled",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct ClusterProfileSpec {
    /// Name for people.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// Whose profile it is; immutable.
    pub cluster_manager: ClusterManager,
    /// All else.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// The manager of a cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
pub struct ClusterManager {
    /// Name of the manager.
    pub name: String,
}

/// The observed state of a cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct ClusterProfileStatus {
    /// `condition_types::CONTROL_PLANE_HEALTHY`, and the conditions of other controllers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conditions: Option<Vec<Condition>>,
    /// The cluster's version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<ClusterVersion>,
    /// Ways to reach the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_providers: Option<Vec<AccessProvider>>,
    /// All other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// The version of a cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
pub struct ClusterVersion {
    /// The Kubernetes version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<String>,
}

/// A way to reach a cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
pub struct AccessProvider {
    /// Name of the provider.
    pub name: String,
    /// The address of the API server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<AccessCluster>,
    /// All other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

/// The address and CA of an API server, as in a kubeconfig.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "kebab-case")]
pub struct AccessCluster {
    /// URL of the API server.
    pub server: String,
    /// Certificates of its CA, in PEM.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_authority_data: Option<ByteString>,
    /// All other fields.
    #[serde(flatten)]
    pub rest: Map<String, Value>,
}

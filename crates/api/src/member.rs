//! MemberCluster: a cluster of the fleet.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube_core::ResourceExt;
use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ObjectKey;
use crate::placement::TaintEffect;
use crate::registry::{keys, reasons};
use crate::{labels, schema};

/// MemberCluster is a cluster that has joined the fleet or will join it.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "cluster.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "MemberCluster",
    plural = "memberclusters",
    shortname = "cluster",
    category = "fleet",
    category = "fleet-cluster",
    status = "MemberClusterStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core"),
    printcolumn(
        name = "Joined",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Joined")].status"#
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Member-Agent-Last-Seen",
        type_ = "date",
        json_path = r#".status.agentStatus[?(@.type=="MemberAgent")].lastReceivedHeartbeat"#
    ),
    printcolumn(
        name = "Node-Count",
        type_ = "string",
        json_path = r".status.properties.kubernetes-fleet\.io/node-count.value"
    ),
    printcolumn(
        name = "Available-CPU",
        type_ = "string",
        json_path = ".status.resourceUsage.available.cpu"
    ),
    printcolumn(
        name = "Available-Memory",
        type_ = "string",
        json_path = ".status.resourceUsage.available.memory"
    ),
    printcolumn(
        name = "Allocatable-CPU",
        type_ = "string",
        json_path = ".status.resourceUsage.allocatable.cpu",
        priority = 1
    ),
    printcolumn(
        name = "Allocatable-Memory",
        type_ = "string",
        json_path = ".status.resourceUsage.allocatable.memory",
        priority = 1
    ),
    printcolumn(
        name = "Healthy",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Healthy")].status"#
    )
)]
#[serde(rename_all = "camelCase")]
pub struct MemberClusterSpec {
    /// Identity that the member's agent uses to access the hub.
    pub identity: Identity,
    /// How often the member reports, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 600), extend("default" = 60))]
    pub heartbeat_period_seconds: Option<i32>,
    /// Taints that keep placements off the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub taints: Option<Vec<Taint>>,
    /// Options for the deletion of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_options: Option<DeleteOptions>,
}

/// An RBAC subject.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct Identity {
    /// API group of the subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api_group: Option<String>,
    /// `User`, `Group` or `ServiceAccount`.
    pub kind: String,
    /// Name of the subject.
    pub name: String,
    /// Namespace of a ServiceAccount.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

/// A taint repels placements that don't tolerate it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Taint {
    /// Key of the taint.
    pub key: String,
    /// Value of the taint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Effect of the taint.
    pub effect: TaintEffect,
}

/// Options for the deletion of a member cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeleteOptions {
    /// Accepted for compatibility with KubeFleet. Windlass ignores it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Strict"))]
    pub validation_mode: Option<DeleteValidationMode>,
}

/// Accepted for compatibility with KubeFleet. Windlass ignores it.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum DeleteValidationMode {
    /// KubeFleet does not check the deletion.
    Skip,
    /// KubeFleet checks the deletion.
    Strict,
}

/// Reasons of the Joined condition of a cluster that is leaving. The hub writes them, and `windlass leave` reads them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// The cluster left cleanly.
    Left,
    /// The cluster left, but some of our objects stay on it. The message names them.
    LeftBehind,
}

impl Leaving {
    /// The string in the condition.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Left => reasons::MEMBER_CLUSTER_LEFT,
            Self::LeftBehind => reasons::MEMBER_CLUSTER_LEFT_BEHIND,
        }
    }

    /// Parses a reason; none for the reasons of clusters that are not leaving.
    #[must_use]
    pub fn of(reason: &str) -> Option<Self> {
        [Self::Left, Self::LeftBehind]
            .into_iter()
            .find(|leaving| leaving.as_str() == reason)
    }
}

/// Latest information about the member cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberClusterStatus {
    /// ReadyToJoin, Joined, Healthy and more.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Properties by name, such as `kubernetes-fleet.io/node-count`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub properties: Option<BTreeMap<String, PropertyValue>>,
    /// Resource capacity and usage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource_usage: Option<ResourceUsage>,
    /// One entry per agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent_status: Option<Vec<AgentStatus>>,
    /// Namespaces on the member, with the AppliedWork that owns each (empty when none does).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<BTreeMap<String, String>>,
    /// Extension: the data that apps have left on the cluster, for at most 200 apps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_data: Vec<LeftData>,
}

/// The data that one app has left on a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeftData {
    /// The app's placement, as `NAME` or `NAMESPACE/NAME`. It may no longer exist.
    pub placement: String,
    /// How many claims, volumes and other objects with data are left.
    pub count: i32,
    /// The first 20 of them, such as `PersistentVolumeClaim shop/data`.
    pub objects: Vec<String>,
}

impl LeftData {
    const MAX_APPS: usize = 200;
    const MAX_OBJECTS: usize = 20;

    /// The value for a cluster's status, from the objects by placement.
    #[must_use]
    pub fn list(all: BTreeMap<String, BTreeSet<String>>) -> Vec<Self> {
        let apps = all.into_iter().filter(|(_, objects)| !objects.is_empty());
        let apps = apps.take(Self::MAX_APPS).map(|(placement, objects)| Self {
            placement,
            count: i32::try_from(objects.len()).unwrap_or(i32::MAX),
            objects: objects.into_iter().take(Self::MAX_OBJECTS).collect(),
        });
        apps.collect()
    }

    /// The key of the app's placement.
    #[must_use]
    pub fn placement_key(&self) -> ObjectKey {
        let (namespace, name) = self
            .placement
            .split_once('/')
            .unwrap_or(("", &self.placement));
        ObjectKey::namespaced(namespace, name)
    }

    /// The entries in a cluster's status.
    #[must_use]
    pub fn on(cluster: &MemberCluster) -> &[Self] {
        cluster.status.as_ref().map_or(&[], |it| &it.left_data)
    }
}

/// Value of a property.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PropertyValue {
    /// Value of the property. Must be a quantity if selectors use it.
    pub value: String,
    /// When the value was observed.
    #[schemars(with = "schema::Time")]
    pub observation_time: Time,
}

/// Capacity and use of a cluster.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceUsage {
    /// Total capacity of all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<BTreeMap<String, schema::Quantity>>")]
    pub capacity: Option<BTreeMap<String, Quantity>>,
    /// Resources that pods may use.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<BTreeMap<String, schema::Quantity>>")]
    pub allocatable: Option<BTreeMap<String, Quantity>>,
    /// Resources that pods have not requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<BTreeMap<String, schema::Quantity>>")]
    pub available: Option<BTreeMap<String, Quantity>>,
    /// When the usage was observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub observation_time: Option<Time>,
}

/// The protocol in which the hub and our agent talk. Raise it only when one could misread the other: a cluster whose
/// agent has another number is paused until it is upgraded.
pub const AGENT_PROTOCOL: i32 = 2;

/// Status that one agent reported.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AgentStatus {
    /// Type of the agent, such as `MemberAgent`.
    #[serde(rename = "type")]
    pub type_: String,
    /// Joined, Healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Vec<schema::Condition>>")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Option<Vec<Condition>>,
    /// Time of the last heartbeat from the member.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub last_received_heartbeat: Option<Time>,
    /// Extension: the protocol of Windlass's agent. If the hub has another one, the cluster is paused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<i32>,
}

impl AgentStatus {
    /// The protocol that our agent has reported in a list of entries, if it is not [`AGENT_PROTOCOL`].
    #[must_use]
    pub fn other_protocol(agents: &[Self]) -> Option<i32> {
        let protocol = agents.iter().find_map(|it| it.protocol);
        protocol.filter(|it| *it != AGENT_PROTOCOL)
    }
}

impl MemberCluster {
    /// The protocol of the cluster's agent, if it is not the hub's.
    #[must_use]
    pub fn other_agent_protocol(&self) -> Option<i32> {
        let agents = self.status.as_ref()?.agent_status.as_deref()?;
        AgentStatus::other_protocol(agents).filter(|_| !self.is_push())
    }

    /// Whether the hub delivers to the cluster itself.
    #[must_use]
    pub fn is_push(&self) -> bool {
        self.annotations()
            .get(keys::DELIVERY)
            .is_some_and(|mode| mode == labels::DELIVERY_PUSH)
    }
}

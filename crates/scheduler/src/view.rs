//! The input of a scheduling decision.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Status;
use windlass_api::health::{Cause, unhealthy_state};
use windlass_api::member::{
    AgentStatus, MemberCluster, MemberClusterStatus, PropertyValue, ResourceUsage, Taint,
};
use windlass_api::placement::PlacementPolicy;
use windlass_api::registry::condition_types;
use windlass_api::snapshot::ClusterScore;

/// Everything that determines the clusters of a placement.
#[derive(Clone, Copy, Debug)]
pub struct SchedulingView<'a> {
    /// The placement's policy, with the number of PickN; `None` means PickAll.
    pub policy: Option<&'a PlacementPolicy>,
    /// The placement's namespace, if it has one. A cluster that reports its namespaces must have it.
    pub namespace: Option<&'a str>,
    /// Every member cluster of the hub, in any order.
    pub clusters: &'a [ClusterView<'a>],
    /// Every binding of the placement, in any order.
    pub existing: &'a [ExistingBinding<'a>],
}

/// The facts about a MemberCluster that the scheduler needs.
#[derive(Clone, Copy, Debug)]
pub struct ClusterView<'a> {
    /// Name of the MemberCluster.
    pub name: &'a str,
    /// The cluster has a deletion timestamp, so it is leaving the fleet.
    pub deleting: bool,
    /// The cluster's labels.
    pub labels: &'a BTreeMap<String, String>,
    /// The cluster's taints.
    pub taints: &'a [Taint],
    /// The cluster's properties (`status.properties`).
    pub properties: &'a BTreeMap<String, PropertyValue>,
    /// The cluster's capacity and usage (`status.resourceUsage`).
    pub usage: Option<&'a ResourceUsage>,
    /// The namespaces that the cluster reports.
    pub namespaces: Namespaces<'a>,
    /// Whether the cluster currently takes part in the fleet.
    pub membership: Membership,
}

/// The known namespaces of a cluster, for NamespaceAffinity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Namespaces<'a> {
    /// The cluster does not report its namespaces, so namespace affinity does not exclude it.
    NotCollected,
    /// The cluster collects its namespaces, but has not reported them yet.
    Missing,
    /// The names of the cluster's namespaces, each with its owner.
    Known(&'a BTreeMap<String, String>),
}

/// The facts that determine whether a cluster can get new placements.
///
/// `lastReceivedHeartbeat` is written rarely, so the hub may know of a later heartbeat
/// (docs/development/design.md#heartbeats).
/// It then replaces [`Membership::last_heartbeat`] with the value in its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Membership {
    /// The status has an entry of the member agent.
    pub reported: bool,
    /// The agent's Joined condition is True.
    pub joined: bool,
    /// The agent's Healthy condition, unless the hub knows better; `None` when there is none.
    pub health: Option<Health>,
    /// The time of the member's last heartbeat.
    pub last_heartbeat: Option<Timestamp>,
}

impl Membership {
    /// That of a cluster that has just reported that it is healthy.
    #[must_use]
    pub const fn healthy(now: Timestamp) -> Self {
        Self {
            reported: true,
            joined: true,
            health: Some(Health {
                healthy: true,
                since: now,
            }),
            last_heartbeat: Some(now),
        }
    }
}

/// The agent's Healthy condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Health {
    /// Whether the condition's status is True.
    pub healthy: bool,
    /// When the status last changed.
    pub since: Timestamp,
}

/// An existing binding of the placement.
#[derive(Clone, Debug)]
pub struct ExistingBinding<'a> {
    /// The binding's target cluster.
    pub cluster: &'a str,
    /// The binding's `spec.state`.
    pub state: BindingState,
    /// The binding has a deletion timestamp, so it no longer selects its cluster.
    pub deleting: bool,
    /// The binding was selected under the latest policy snapshot. If not, its cluster must be selected again.
    pub current_policy: bool,
    /// The score in the binding's cluster decision.
    pub score: Option<ClusterScore>,
}

const NO_LABELS: &BTreeMap<String, String> = &BTreeMap::new();
const NO_PROPERTIES: &BTreeMap<String, PropertyValue> = &BTreeMap::new();
/// Type of the agent entry that determines eligibility.
const MEMBER_AGENT: &str = "MemberAgent";

impl<'a> ClusterView<'a> {
    /// Reads a MemberCluster. A missing name gives an empty one.
    #[must_use]
    pub fn of(member: &'a MemberCluster) -> Self {
        let status = member.status.as_ref();
        let mut membership = status
            .and_then(|s| s.agent_status.as_ref())
            .and_then(|agents| agents.iter().find(|agent| agent.type_ == MEMBER_AGENT))
            .map(Membership::of)
            .unwrap_or_default();
        // The last report of a silent agent says that its cluster is healthy.
        let verdict = unhealthy_state(member).filter(|it| it.cause != Cause::NoNodes);
        if let Some((health, verdict)) = membership
            .health
            .as_mut()
            .filter(|it| it.healthy)
            .zip(verdict)
        {
            (health.healthy, health.since) = (false, verdict.since);
        }
        ClusterView {
            name: member.metadata.name.as_deref().unwrap_or_default(),
            deleting: member.metadata.deletion_timestamp.is_some(),
            labels: member.metadata.labels.as_ref().unwrap_or(NO_LABELS),
            taints: member.spec.taints.as_deref().unwrap_or_default(),
            properties: status
                .and_then(|s| s.properties.as_ref())
                .unwrap_or(NO_PROPERTIES),
            usage: status.and_then(|s| s.resource_usage.as_ref()),
            namespaces: status.map_or(Namespaces::NotCollected, Namespaces::of),
            membership,
        }
    }
}

impl<'a> Namespaces<'a> {
    /// Reads the status of a MemberCluster.
    #[must_use]
    pub fn of(status: &'a MemberClusterStatus) -> Self {
        let conditions = status.conditions.as_deref().unwrap_or_default();
        if !conditions
            .iter()
            .any(|c| c.type_ == condition_types::NAMESPACE_COLLECTION_SUCCEEDED)
        {
            return Self::NotCollected;
        }
        status
            .namespaces
            .as_ref()
            .map_or(Self::Missing, Self::Known)
    }
}

impl Membership {
    /// Reads the member agent's entry.
    #[must_use]
    pub fn of(agent: &AgentStatus) -> Self {
        let conditions = agent.conditions.as_deref().unwrap_or_default();
        let find = |type_: &str| conditions.iter().find(|c| c.type_ == type_);
        let is_true = |status: &str| Status::parse(status) == Status::True;
        Membership {
            reported: true,
            joined: find(condition_types::JOINED).is_some_and(|c| is_true(&c.status)),
            health: find(condition_types::HEALTHY).map(|c| Health {
                healthy: is_true(&c.status),
                since: c.last_transition_time.0,
            }),
            last_heartbeat: agent.last_received_heartbeat.as_ref().map(|time| time.0),
        }
    }
}

//! What the hub and the Windlass agent tell each other beyond KubeFleet's Work. Pure.
//!
//! The agent handles a placement as a whole, as the hub does in push mode. So all of this is on the placement's first
//! Work, the head, which has the name of its AppliedWork:
//!
//! | message | written by | where |
//! |---|---|---|
//! | [`order::AgentOrder`]: deliver these Works, or remove the placement | hub | annotation `windlass.dev/order` |
//! | [`report::AgentReport`]: the result | agent | `status.report` |
//! | [`question::Question`]: may these objects be removed? | agent | in the report |
//! | [`question::Answer`] | hub | annotation `windlass.dev/answer` |
//! | a pause: the desired state is outdated, and no new one can be written yet | hub | annotation `windlass.dev/paused` |
//!
//! The names of fields and variants are a storage format, and `agent/tests.rs` pins them. A reader ignores unknown
//! fields. It does nothing with a message that it can't read. A change that the other side could misread needs a new
//! [`AGENT_PROTOCOL`](windlass_api::member::AGENT_PROTOCOL), which is in the agent's heartbeat and in each order.

pub mod order;
pub mod orphans;
pub mod question;
pub mod report;

use kube_core::ResourceExt;
use windlass_api::member::{AgentStatus, MemberCluster};
use windlass_api::names::AGENTS_NAMESPACE;
use windlass_api::registry::condition_types;
use windlass_api::registry::keys::CLUSTER_UID;
use windlass_status::conditions::find;

use crate::cluster::MEMBER_AGENT;

/// The program that applies a cluster's Works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKind {
    /// `windlass agent`.
    Windlass,
    /// An agent that follows KubeFleet's contract.
    KubeFleet,
}

impl AgentKind {
    /// The agent that wrote the `agentStatus` of an InternalMemberCluster or a MemberCluster; none before its first
    /// report.
    #[must_use]
    pub fn of(agents: Option<&[AgentStatus]>) -> Option<Self> {
        let agent = agents?.iter().find(|agent| agent.type_ == MEMBER_AGENT)?;
        let conditions = agent.conditions.as_deref()?;
        find(conditions, condition_types::JOINED)?;
        Some(match agent.protocol {
            Some(_) => Self::Windlass,
            None => Self::KubeFleet,
        })
    }
}

/// How objects reach a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryKind {
    /// The hub applies them.
    Push,
    /// Our agent applies them, as the hub tells it.
    WindlassAgent,
    /// An agent that follows KubeFleet's contract applies the Works.
    KubeFleetAgent,
}

impl DeliveryKind {
    /// What a MemberCluster says; none until its agent has reported.
    #[must_use]
    pub fn reported_by(cluster: &MemberCluster) -> Option<Self> {
        // In push mode, the hub itself writes the agent's status.
        if cluster.is_push() {
            return Some(Self::Push);
        }
        let agents = cluster.status.as_ref()?.agent_status.as_deref();
        Some(match AgentKind::of(agents)? {
            AgentKind::Windlass => Self::WindlassAgent,
            AgentKind::KubeFleet => Self::KubeFleetAgent,
        })
    }

    /// As [`Self::reported_by`]. A restored MemberCluster may have no report, and then the agent's account decides.
    #[must_use]
    pub fn of(cluster: &MemberCluster) -> Self {
        // Users put accounts for KubeFleet's agent there, too, but only the commands record a UID.
        let is_identified = cluster.annotations().contains_key(CLUSTER_UID);
        let by_account = match cluster.spec.identity.namespace.as_deref() {
            Some(AGENTS_NAMESPACE) if is_identified => Self::WindlassAgent,
            _ => Self::KubeFleetAgent,
        };
        Self::reported_by(cluster).unwrap_or(by_account)
    }
}

/// Replaces each series of equal values with its length and the value.
fn run_length_encode<T: PartialEq>(values: impl IntoIterator<Item = T>) -> Vec<(usize, T)> {
    let mut series: Vec<(usize, T)> = Vec::new();
    for value in values {
        match series.last_mut() {
            Some((length, last)) if *last == value => *length += 1,
            _ => series.push((1, value)),
        }
    }
    series
}

/// Reverses [`run_length_encode`]; none unless the series have exactly `total` values.
fn run_length_decode<T>(series: &[(usize, T)], total: usize) -> Option<impl Iterator<Item = &T>> {
    let mut lengths = series.iter().map(|(length, _)| *length);
    let values = series
        .iter()
        .flat_map(|(length, value)| std::iter::repeat_n(value, *length));
    (lengths.try_fold(0, usize::checked_add)? == total).then_some(values)
}

#[cfg(test)]
mod tests;

//! The health of a cluster, and what people have done to it.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use serde::Serialize;
use windlass_api::decisions::Pause;
use windlass_api::health::{Cause, healthy_since, unhealthy_state};
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types;
use windlass_api::{CLUSTER_GROUP, Condition, Time, labels};
use windlass_plan::cluster::is_cordoned;
use windlass_plan::planner::evictions::is_from_drain;
use windlass_rollout::is_over;
use windlass_status::conditions::find;

use super::FleetObjects;
use crate::naming;

/// How long a new cluster may take to report before it counts as unhealthy.
const TIME_TO_JOIN: SignedDuration = SignedDuration::from_mins(5);

#[derive(Serialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ClusterHealth {
    Healthy,
    Unreachable,
    /// An administrator has declared it lost.
    Lost,
    /// Placed Pods wait for a node.
    NoNodes,
    Joining,
    Leaving,
    /// The user can't read the cluster.
    #[default]
    Unknown,
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum DeliveryMode {
    Push,
    Agent,
}

#[derive(Serialize)]
pub(super) struct ClusterPause {
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(rename = "agentProtocol", skip_serializing_if = "Option::is_none")]
    agent_protocol: Option<i32>,
    #[serde(skip)]
    pub text: String,
    /// The command that ends the pause.
    #[serde(skip)]
    pub command: String,
}

#[derive(Serialize, Default)]
pub(super) struct ClusterSummary {
    pub cluster: String,
    pub state: ClusterHealth,
    pub unhealthy: bool,
    /// When it got this state.
    pub since: Option<Time>,
    /// Why it is not healthy.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    pub delivery: Option<DeliveryMode>,
    pub labels: BTreeMap<String, String>,
    /// Its taints, except for the cordon.
    pub taints: Vec<String>,
    pub paused: Option<ClusterPause>,
    pub cordoned: bool,
    pub draining: bool,
    pub leaving: bool,
}

impl ClusterSummary {
    pub(super) fn named(name: &str, objects: &FleetObjects, now: Timestamp) -> Self {
        match objects.clusters.iter().find(|it| it.name_any() == name) {
            Some(cluster) => Self::of(cluster, objects, now),
            None => Self {
                cluster: name.to_owned(),
                ..Self::default()
            },
        }
    }

    pub(super) fn of(cluster: &MemberCluster, objects: &FleetObjects, now: Timestamp) -> Self {
        let (state, since) = health(cluster);
        let mut own = cluster.labels().clone();
        own.remove(labels::MEMBER_NAME);
        let taints = cluster.spec.taints.iter().flatten();
        let taints = taints.filter(|it| it.key != labels::CORDON_KEY).map(|it| {
            let value = it.value.as_deref().filter(|value| !value.is_empty());
            value.map_or_else(|| it.key.clone(), |value| format!("{}={value}", it.key))
        });
        Self {
            cluster: cluster.name_any(),
            state,
            unhealthy: match state {
                ClusterHealth::Unreachable | ClusterHealth::Lost | ClusterHealth::NoNodes => true,
                ClusterHealth::Joining => {
                    since.is_some_and(|it| now.duration_since(it) > TIME_TO_JOIN)
                }
                ClusterHealth::Healthy | ClusterHealth::Leaving | ClusterHealth::Unknown => false,
            },
            since: since.map(Time),
            message: cause(cluster, state),
            delivery: Some(match cluster.is_push() {
                true => DeliveryMode::Push,
                false => DeliveryMode::Agent,
            }),
            labels: own,
            taints: taints.collect(),
            paused: Pause::of(cluster).map(|it| ClusterPause {
                text: it.to_string(),
                command: it.command(&cluster.name_any()),
                agent_protocol: it.agent_protocol,
                by: it.by,
                reason: it.reason,
            }),
            cordoned: is_cordoned(cluster),
            draining: is_draining(&cluster.name_any(), objects),
            leaving: cluster.metadata.deletion_timestamp.is_some(),
        }
    }

    /// Whether a user keeps changes or new apps off the cluster.
    pub(crate) const fn is_held(&self) -> bool {
        self.paused.is_some() || self.cordoned || self.draining
    }

    pub(crate) fn object_name(&self) -> String {
        naming::name("MemberCluster", CLUSTER_GROUP, &self.cluster)
    }
}

fn health(cluster: &MemberCluster) -> (ClusterHealth, Option<Timestamp>) {
    if let Some(unhealthy) = unhealthy_state(cluster) {
        let state = match unhealthy.cause {
            Cause::Unreachable => ClusterHealth::Unreachable,
            Cause::Lost => ClusterHealth::Lost,
            Cause::NoNodes => ClusterHealth::NoNodes,
        };
        return (state, Some(unhealthy.since));
    }
    match (&cluster.metadata.deletion_timestamp, healthy_since(cluster)) {
        (Some(since), _) => (ClusterHealth::Leaving, Some(since.0)),
        (None, Some(since)) => (ClusterHealth::Healthy, Some(since)),
        (None, None) => (
            ClusterHealth::Joining,
            cluster.creation_timestamp().map(|it| it.0),
        ),
    }
}

fn cause(cluster: &MemberCluster, state: ClusterHealth) -> String {
    let types: &[&str] = match state {
        ClusterHealth::Unreachable => {
            &[condition_types::HEALTHY, condition_types::CREDENTIALS_VALID]
        }
        ClusterHealth::Lost | ClusterHealth::NoNodes => &[condition_types::SERVING],
        ClusterHealth::Joining | ClusterHealth::Leaving => {
            &[condition_types::CREDENTIALS_VALID, condition_types::JOINED]
        }
        ClusterHealth::Healthy | ClusterHealth::Unknown => &[],
    };
    let status = cluster.status.as_ref();
    let all: &[Condition] = status
        .and_then(|it| it.conditions.as_deref())
        .unwrap_or_default();
    let open = types.iter().filter_map(|type_| find(all, type_));
    let mut messages = Vec::from_iter(
        open.filter(|it| it.status != "True")
            .map(|it| it.message.trim_end_matches('.')),
    );
    messages.dedup();
    messages.join(". ")
}

/// Whether an eviction of a drain waits, or its app is still being removed.
fn is_draining(cluster: &str, objects: &FleetObjects) -> bool {
    let is_being_removed = |uid: &String| {
        let mut bindings = objects.bindings.iter();
        bindings.any(|it| it.metadata.uid.as_ref() == Some(uid))
    };
    let here = objects.evictions.iter();
    let mut drains = here.filter(|it| it.spec.cluster_name == cluster && is_from_drain(it));
    drains.any(|it| {
        let evicted = it.status.as_ref().and_then(|it| it.evicting.as_ref());
        !is_over(it) || evicted.is_some_and(is_being_removed)
    })
}

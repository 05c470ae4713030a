//! The status of the InternalMemberCluster, in the form of KubeFleet's agent. Pure.

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::member::LeftData;
use windlass_api::member::{AGENT_PROTOCOL, AgentStatus};
use windlass_api::pull::{InternalMemberCluster, InternalMemberClusterStatus};
use windlass_api::registry::keys::CLUSTER_UID;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::{Condition, Time};
use windlass_member::properties::usage::Usage;
use windlass_member::properties::{
    Custom, HostingState, NODE_COUNT, VERSION, collected, set_value,
};
use windlass_plan::cluster::MEMBER_AGENT;
use windlass_plan::works::agent::AgentKind;
use windlass_status::conditions::{NewCondition, find, set};

use crate::connection::CredentialValidity;

/// The documented conditions that say what the agent can do, with their messages.
const ABILITIES: [(&str, &str); 3] = [
    (
        condition_types::RUNS_HOOKS,
        "The agent runs hooks, and keeps generated values",
    ),
    (
        condition_types::READS_PACKS,
        "The agent reads compressed Works",
    ),
    (
        condition_types::RESTARTS_WORKLOADS,
        "The agent restarts workloads for changed ConfigMaps and Secrets, and follows references to their values",
    ),
];

/// What the agent knows about its cluster. What it does not know stays as it was last reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct AgentClusterFacts {
    /// The UID of namespace `kube-system`.
    pub uid: Option<String>,
    pub usage: Option<Usage>,
    /// Why Nodes or Pods can't be listed.
    pub refusal: Option<String>,
    pub custom: Option<Custom>,
    pub hosting: HostingState,
    pub validity: CredentialValidity,
    /// Whether the watch of Nodes fails.
    pub is_failing: bool,
    /// The value of the property that lists the apps without a Work.
    pub orphans: String,
    pub left_data: Option<Vec<LeftData>>,
}

impl AgentClusterFacts {
    /// Whether a difference should not wait for the next heartbeat. The requests of Pods change too often for that.
    pub(crate) fn has_urgent_change(&self, other: &Self) -> bool {
        let nodes = |facts: &Self| {
            let mut usage = facts.usage.clone()?;
            usage.requested.clear();
            Some(usage)
        };
        nodes(self) != nodes(other)
            || self.uid != other.uid
            || self.orphans != other.orphans
            || self.left_data != other.left_data
            || self.is_failing != other.is_failing
            || self.refusal != other.refusal
            || self.custom.is_some() && self.custom != other.custom
            || self.hosting != other.hosting
            || self.validity != other.validity
    }
}

/// The status of an agent that has joined, with a new heartbeat. `version` is that of Kubernetes, or why the API
/// server does not answer.
pub(crate) fn joined_status(
    object: &InternalMemberCluster,
    facts: &AgentClusterFacts,
    version: &Result<String, String>,
    now: Timestamp,
) -> InternalMemberClusterStatus {
    let mut status = object.status.clone().unwrap_or_default();
    if AgentKind::of(status.agent_status.as_deref()) == Some(AgentKind::KubeFleet) {
        // Nobody would update what its property provider has reported.
        (status.conditions, status.namespaces) = (None, None);
        if let Some(properties) = &mut status.properties {
            properties.retain(|name, _| name == NODE_COUNT);
        }
    }
    let put = condition_setter(object, now);
    let agent = member_agent_entry(&mut status);
    agent.last_received_heartbeat = Some(Time(now));
    let list = agent.conditions.get_or_insert_default();
    let (reason, message) = (
        reasons::INTERNAL_MEMBER_CLUSTER_JOINED,
        with_agent_signature("has joined"),
    );
    put(
        list,
        condition_types::JOINED,
        Status::True,
        reason,
        &message,
    );
    let (healthy, reason, message) = match version {
        Ok(_) => (
            Status::True,
            reasons::WINDLASS_AGENT_HEALTHY,
            "The cluster answers",
        ),
        Err(why) => (
            Status::False,
            reasons::WINDLASS_AGENT_UNHEALTHY,
            why.as_str(),
        ),
    };
    put(list, condition_types::HEALTHY, healthy, reason, message);
    for (ability, message) in ABILITIES {
        put(list, ability, Status::True, ability, message);
    }

    let list = status.conditions.get_or_insert_default();
    let (reason, message) = facts.validity.reason_and_message(&object.name_any());
    put(
        list,
        condition_types::CREDENTIALS_VALID,
        Status::True,
        reason,
        &message,
    );
    let refusal = facts.refusal.as_deref().filter(|_| facts.usage.is_none());
    if facts.usage.is_some() || refusal.is_some() {
        let (is_collected, reason, message) = collected(refusal);
        put(
            list,
            condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
            is_collected,
            reason,
            message,
        );
    }
    if let Some(custom) = &facts.custom {
        custom.apply(
            &mut status.properties,
            list,
            object.metadata.generation,
            now,
        );
    }
    facts.hosting.write_to_status(
        list,
        &mut status.namespaces,
        object.metadata.generation,
        now,
    );
    let nodes = facts.usage.as_ref().map(|usage| usage.nodes.to_string());
    let life = facts.validity.lifetime.map(|it| it.to_string());
    if let Some(properties) = status.properties.as_mut().filter(|_| life.is_none()) {
        properties.remove(keys::TOKEN_LIFETIME);
    }
    let orphans = Some(&facts.orphans).filter(|it| !it.is_empty());
    if let Some(properties) = status.properties.as_mut().filter(|_| orphans.is_none()) {
        properties.remove(keys::ORPHANS);
    }
    for (name, value) in [
        (keys::ORPHANS, orphans),
        (keys::TOKEN_LIFETIME, life.as_ref()),
        (NODE_COUNT, nodes.as_ref()),
        (VERSION, version.as_ref().ok()),
        (CLUSTER_UID, facts.uid.as_ref()),
    ] {
        if let Some(value) = value {
            set_value(&mut status.properties, name, value, now);
        }
    }
    if let Some(left) = &facts.left_data {
        status.left_data.clone_from(left);
    }
    if let Some(usage) = &facts.usage {
        status.resource_usage = Some(usage.observed(now));
    }
    status
}

/// The status with the refusal of an agent on the wrong cluster. It says nothing about the right one.
pub(crate) fn wrong_cluster_status(
    object: &InternalMemberCluster,
    why: &str,
    now: Timestamp,
) -> InternalMemberClusterStatus {
    let mut status = object.status.clone().unwrap_or_default();
    let list = status.conditions.get_or_insert_default();
    condition_setter(object, now)(
        list,
        condition_types::CREDENTIALS_VALID,
        Status::False,
        reasons::CREDENTIALS_INVALID,
        why,
    );
    status
}

/// Whether the agent's report is missing, as after a restore of the hub, or was overwritten with
/// [`wrong_cluster_status`].
pub(crate) fn is_report_missing(object: &InternalMemberCluster) -> bool {
    let Some(status) = &object.status else {
        return true;
    };
    let credentials = find(
        status.conditions.as_deref().unwrap_or_default(),
        condition_types::CREDENTIALS_VALID,
    );
    AgentKind::of(status.agent_status.as_deref()).is_none()
        || credentials.is_some_and(|it| it.reason == reasons::CREDENTIALS_INVALID)
}

/// The status of an agent that has left. Its last heartbeat and health stay.
pub(crate) fn left_status(
    object: &InternalMemberCluster,
    now: Timestamp,
) -> InternalMemberClusterStatus {
    let mut status = object.status.clone().unwrap_or_default();
    let list = member_agent_entry(&mut status)
        .conditions
        .get_or_insert_default();
    let (reason, message) = (
        reasons::INTERNAL_MEMBER_CLUSTER_LEFT,
        with_agent_signature("has left"),
    );
    condition_setter(object, now)(
        list,
        condition_types::JOINED,
        Status::False,
        reason,
        &message,
    );
    status
}

fn with_agent_signature(what: &str) -> String {
    format!("Windlass agent {} {what}", env!("CARGO_PKG_VERSION"))
}

fn condition_setter(
    object: &InternalMemberCluster,
    now: Timestamp,
) -> impl Fn(&mut Vec<Condition>, &str, Status, &str, &str) {
    move |list, type_, status, reason, message| {
        let new = NewCondition {
            type_,
            status,
            reason,
            message: message.to_owned(),
            observed_generation: object.metadata.generation,
        };
        set(list, new, now);
    }
}

/// The member agent's entry, with this agent's protocol. Other agents, such as those for networking, have their own.
fn member_agent_entry(status: &mut InternalMemberClusterStatus) -> &mut AgentStatus {
    let agents = status.agent_status.get_or_insert_default();
    let found = agents.iter().position(|agent| agent.type_ == MEMBER_AGENT);
    let position = found.unwrap_or_else(|| {
        agents.push(AgentStatus {
            type_: MEMBER_AGENT.to_owned(),
            ..AgentStatus::default()
        });
        agents.len() - 1
    });
    agents[position].protocol = Some(AGENT_PROTOCOL);
    &mut agents[position]
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn object(status: &Value) -> InternalMemberCluster {
        let object = json!({"metadata": {"name": "east", "generation": 3}, "spec": {"state": "Join"}, "status": status});
        serde_json::from_value(object).unwrap()
    }

    fn facts(nodes: usize, requested: i128) -> AgentClusterFacts {
        let requested = [("cpu".to_owned(), requested)].into();
        AgentClusterFacts {
            usage: Some(Usage {
                nodes,
                requested,
                ..Usage::default()
            }),
            ..AgentClusterFacts::default()
        }
    }

    fn summary(list: Option<&Vec<Condition>>) -> Vec<String> {
        let line = |it: &Condition| {
            format!(
                "{} {} {} {:?}",
                it.type_, it.status, it.reason, it.observed_generation
            )
        };
        list.into_iter().flatten().map(line).collect()
    }

    #[test]
    fn report_replaces_that_of_kubefleets_agent_and_keeps_other_agents() {
        let time = "1970-01-01T00:00:00Z";
        let condition = |type_| json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": time});
        let before = object(&json!({
            "agentStatus": [{"type": "ServiceExportImportAgent"}, {"type": "MemberAgent", "conditions": [condition("Joined")]}],
            "conditions": [condition("NamespaceCollectionSucceeded")],
            "properties": {"cost": {"value": "1", "observationTime": time}},
            "namespaces": {"web": ""},
        }));
        let status = joined_status(&before, &facts(2, 0), &Ok("v1.34.0".to_owned()), NOW);
        let agents = status.agent_status.as_deref().unwrap();
        assert_eq!(agents[0].type_, "ServiceExportImportAgent");
        assert_eq!(AgentKind::of(Some(agents)), Some(AgentKind::Windlass));
        assert_eq!(
            summary(agents[1].conditions.as_ref()),
            [
                "Joined True InternalMemberClusterJoined Some(3)",
                "Healthy True WindlassAgentHealthy Some(3)",
                "RunsHooks True RunsHooks Some(3)",
                "ReadsPacks True ReadsPacks Some(3)",
                "RestartsWorkloads True RestartsWorkloads Some(3)"
            ]
        );
        assert_eq!(
            summary(status.conditions.as_ref()),
            [
                "CredentialsValid True CredentialsValid Some(3)",
                "ClusterPropertyCollectionSucceeded True PropertiesCollected Some(3)"
            ]
        );
        assert_eq!(
            Vec::from_iter(status.properties.unwrap().into_keys()),
            [VERSION, NODE_COUNT]
        );
        assert_eq!(status.namespaces, None);
    }

    #[test]
    fn unknown_facts_stay_as_reported_and_leaving_changes_only_joined() {
        let first = joined_status(
            &object(&json!({})),
            &facts(2, 0),
            &Ok("v1.34.0".to_owned()),
            NOW,
        );
        let silent = joined_status(
            &object(&json!(first)),
            &AgentClusterFacts::default(),
            &Err("no answer".to_owned()),
            NOW,
        );
        assert_eq!(
            (&silent.properties, &silent.resource_usage),
            (&first.properties, &first.resource_usage)
        );
        let agents = left_status(&object(&json!(silent)), NOW)
            .agent_status
            .unwrap();
        assert_eq!(AgentKind::of(Some(&agents)), Some(AgentKind::Windlass));
        assert_eq!(
            summary(agents[0].conditions.as_ref()),
            [
                "Joined False InternalMemberClusterLeft Some(3)",
                "Healthy False WindlassAgentUnhealthy Some(3)",
                "RunsHooks True RunsHooks Some(3)",
                "ReadsPacks True ReadsPacks Some(3)",
                "RestartsWorkloads True RestartsWorkloads Some(3)"
            ]
        );
    }

    #[test]
    fn protocol_is_known_even_if_the_hubs_crd_drops_the_field() {
        let mut status = joined_status(&object(&json!({})), &facts(2, 0), &Ok(String::new()), NOW);
        let sent = status.agent_status.as_mut().unwrap()[0].protocol.take();
        let mut stored = object(&json!(status));
        windlass_migrate::upgrade(&mut stored);
        assert_eq!(sent, Some(AGENT_PROTOCOL));
        assert_eq!(
            stored.status.unwrap().agent_status.unwrap()[0].protocol,
            sent
        );
    }

    #[test]
    fn new_nodes_are_news_and_new_pods_are_not() {
        assert!(facts(3, 0).has_urgent_change(&facts(2, 0)));
        assert!(!facts(2, 500).has_urgent_change(&facts(2, 0)));
    }
}

//! The status of a MemberCluster, as a pure function of the known facts.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use kube::config::Kubeconfig;
use windlass_api::conditions::Status;
use windlass_api::member::{AgentStatus, Leaving, MemberCluster, MemberClusterStatus};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, Time};
use windlass_member::properties::usage::{self, Usage};
use windlass_member::properties::{
    CA_DATA, Custom, ENTRYPOINT, NODE_COUNT, VERSION, collected, set_value,
};
use windlass_plan::cluster::MEMBER_AGENT;
use windlass_status::conditions::{NewCondition, find, set};

/// How long a hub can be off, or how old its backup can be, and still reach its members.
const MONTH: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Condition of a cluster that is leaving, and its reason.
const NOT_READY: (&str, &str) = (
    condition_types::READY_TO_JOIN,
    reasons::MEMBER_CLUSTER_NOT_READY_TO_JOIN,
);

/// Where the hub's credentials for a cluster come from.
#[derive(Clone)]
pub(super) enum MemberCredentialSource<'a> {
    Token,
    /// With the reason why the hub can't replace it, if there is one.
    UnlimitedToken(Option<String>),
    Provider(&'a str),
    UntestedProvider(&'a str),
}

/// The state of a cluster's credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Credentials {
    /// The credentials work. Holds their expiry time, if any.
    Valid(Option<Timestamp>),
    /// The credentials don't work. The text says why, and what to do.
    Invalid(String),
}

/// The address of a cluster's API server, as the hub uses it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// The URL of the API server.
    pub server: String,
    /// Certificates of its CA, in PEM.
    pub ca: Option<String>,
}

impl Endpoint {
    /// The endpoint in the stored kubeconfig, which has only one cluster.
    #[must_use]
    pub fn of(kubeconfig: &Kubeconfig) -> Option<Self> {
        let cluster = kubeconfig.clusters.first()?.cluster.as_ref()?;
        let pem = |base64: &String| -> Option<String> {
            let bytes: ByteString = serde_json::from_value(base64.as_str().into()).ok()?;
            String::from_utf8(bytes.0).ok()
        };
        Some(Self {
            server: cluster.server.clone()?,
            ca: cluster.certificate_authority_data.as_ref().and_then(pem),
        })
    }
}

/// Whether the properties and the usage could be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Collection {
    /// The first read is in progress.
    Pending,
    /// The read succeeded.
    Done,
    /// The read failed, for this reason.
    Failed(String),
}

/// The known facts about a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    /// Whether the cluster answered within the threshold; none while that is unknown.
    pub healthy: Option<bool>,
    /// Why the cluster did not answer.
    pub problem: String,
    /// The time of the last contact with the cluster.
    pub last_contact: Option<Timestamp>,
    /// The state of the hub's credentials for the cluster.
    pub credentials: Credentials,
    /// The address of its API server.
    pub endpoint: Option<Endpoint>,
    /// Whether the version, properties and usage could be read.
    pub collection: Collection,
    /// Kubernetes version.
    pub version: Option<String>,
    /// Nodes and pods; none until they are known.
    pub usage: Option<Usage>,
    /// Minimum time between two heartbeat writes.
    pub heartbeat_every: Duration,
    /// Whether this process has known the cluster long enough to write a heartbeat without other changes. Right after
    /// a restart, many would be due at once.
    pub is_settled: bool,
}

/// A status, unless the cluster has it already.
pub(super) fn status_if_changed(
    cluster: &MemberCluster,
    next: MemberClusterStatus,
) -> Option<MemberClusterStatus> {
    (cluster.status.as_ref() != Some(&next)).then_some(next)
}

/// The status that the cluster should have.
pub(super) fn desired_status(
    cluster: &MemberCluster,
    facts: &Facts,
    source: MemberCredentialSource<'_>,
    now: Timestamp,
) -> MemberClusterStatus {
    let mut next = cluster.status.clone().unwrap_or_default();
    let generation = cluster.metadata.generation;
    set_cluster_conditions(&mut next, facts, source, generation, now);
    set_agent_conditions(&mut next, facts, generation, now);
    set_properties(&mut next, facts, now);
    set_resource_usage(&mut next, facts, now);
    // The heartbeat has its own interval, and is also written with any other change.
    let stale = member_agent_status(cluster)
        .and_then(|agent| agent.last_received_heartbeat.as_ref())
        .is_none_or(|last| {
            let age =
                SignedDuration::try_from(facts.heartbeat_every).unwrap_or(SignedDuration::MAX);
            facts.is_settled
                && facts
                    .last_contact
                    .is_some_and(|contact| contact.duration_since(last.0) >= age)
        });
    if (stale || cluster.status.as_ref() != Some(&next))
        && let (Some(contact), Some(agent)) =
            (facts.last_contact, member_agent_status_mut(&mut next))
    {
        agent.last_received_heartbeat = Some(Time(contact));
    }
    next
}

/// Adds the custom properties to a status.
pub(super) fn add_custom_properties(
    cluster: &MemberCluster,
    next: &mut MemberClusterStatus,
    custom: &Custom,
    now: Timestamp,
) {
    let conditions = next.conditions.get_or_insert_default();
    custom.apply(
        &mut next.properties,
        conditions,
        cluster.metadata.generation,
        now,
    );
}

/// Returns a function that sets conditions in the given list.
pub fn condition_setter(
    list: &mut Vec<Condition>,
    observed_generation: Option<i64>,
    now: Timestamp,
) -> impl FnMut(&str, Status, &str, &str) {
    move |type_, status, reason, message| {
        let new = NewCondition {
            type_,
            status,
            reason,
            message: message.to_owned(),
            observed_generation,
        };
        set(list, new, now);
    }
}

fn set_cluster_conditions(
    next: &mut MemberClusterStatus,
    facts: &Facts,
    source: MemberCredentialSource<'_>,
    generation: Option<i64>,
    now: Timestamp,
) {
    let list = next.conditions.get_or_insert_default();
    let was_reached = find(list, condition_types::JOINED).is_some();
    let mut put = condition_setter(list, generation, now);
    put(
        condition_types::READY_TO_JOIN,
        Status::True,
        reasons::MEMBER_CLUSTER_READY_TO_JOIN,
        "The hub is ready for the cluster",
    );
    let (status, reason, message) = credentials_condition(&facts.credentials, source, now);
    put(condition_types::CREDENTIALS_VALID, status, reason, &message);
    let collection = match &facts.collection {
        Collection::Pending => None,
        Collection::Done => Some(collected(None)),
        Collection::Failed(why) => Some(collected(Some(why))),
    };
    if let Some((status, reason, message)) = collection {
        put(
            condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
            status,
            reason,
            message,
        );
    }
    match facts.healthy {
        Some(true) => {
            put(
                condition_types::JOINED,
                Status::True,
                reasons::MEMBER_CLUSTER_JOINED,
                "The cluster has joined",
            );
            put(
                condition_types::HEALTHY,
                Status::True,
                reasons::MEMBER_CLUSTER_HEALTHY,
                "The cluster answers",
            );
        }
        Some(false) => {
            put(
                condition_types::HEALTHY,
                Status::False,
                reasons::MEMBER_CLUSTER_UNREACHABLE,
                &facts.problem,
            );
            if !was_reached {
                put(
                    condition_types::JOINED,
                    Status::Unknown,
                    reasons::MEMBER_CLUSTER_JOIN_STATE_UNKNOWN,
                    &format!("The cluster has not been reached yet: {}", facts.problem),
                );
            }
        }
        None => {}
    }
}

/// The status, reason and message of `CredentialsValid`.
fn credentials_condition(
    credentials: &Credentials,
    source: MemberCredentialSource<'_>,
    now: Timestamp,
) -> (Status, &'static str, String) {
    let expiry = match (credentials, source) {
        (Credentials::Invalid(why), _) => {
            return (Status::False, reasons::CREDENTIALS_INVALID, why.clone());
        }
        (_, MemberCredentialSource::Provider(name)) => {
            let message = format!("The cluster accepts the tokens of credential provider {name}");
            return (Status::True, reasons::PROVIDER_TOKEN_ACCEPTED, message);
        }
        (_, MemberCredentialSource::UntestedProvider(name)) => {
            let message =
                format!("The cluster has not yet seen a token of credential provider {name}");
            return (Status::Unknown, reasons::PROVIDER_TOKEN_UNTESTED, message);
        }
        (_, MemberCredentialSource::UnlimitedToken(Some(why))) => {
            let message = format!("The token never expires, and the hub can't replace it: {why}");
            return (Status::True, reasons::RENEWAL_FAILED, message);
        }
        (_, MemberCredentialSource::UnlimitedToken(None)) => {
            "the token never expires, so the hub replaces it every 45 days".to_owned()
        }
        (Credentials::Valid(None), _) => "their expiry date is unknown".to_owned(),
        (Credentials::Valid(Some(until)), _) => {
            format!(
                "the token expires at {until}{}",
                expiry_warning(*until, now)
            )
        }
    };
    let message = format!("The cluster accepts the credentials; {expiry}");
    (Status::True, condition_types::CREDENTIALS_VALID, message)
}

/// A warning for a token that expires within a month. The hub renews it in time, but only while it runs.
fn expiry_warning(until: Timestamp, now: Timestamp) -> &'static str {
    if until.duration_since(now) >= MONTH {
        return "";
    }
    "; if the hub does not run until then, the cluster must join again"
}

pub(super) fn find_member_agent(agents: Option<&[AgentStatus]>) -> Option<&AgentStatus> {
    agents?.iter().find(|agent| agent.type_ == MEMBER_AGENT)
}

/// The entry of the member agent, which has the cluster's health and last heartbeat.
pub fn member_agent_status(cluster: &MemberCluster) -> Option<&AgentStatus> {
    find_member_agent(cluster.status.as_ref()?.agent_status.as_deref())
}

pub fn member_agent_status_mut(status: &mut MemberClusterStatus) -> Option<&mut AgentStatus> {
    let mut agents = status.agent_status.iter_mut().flatten();
    agents.find(|agent| agent.type_ == MEMBER_AGENT)
}

pub fn conditions_of(cluster: &MemberCluster) -> &[Condition] {
    let status = cluster.status.as_ref();
    status
        .and_then(|s| s.conditions.as_deref())
        .unwrap_or_default()
}

/// The conditions that the scheduler reads, in the form in which an agent would report them.
fn set_agent_conditions(
    next: &mut MemberClusterStatus,
    facts: &Facts,
    generation: Option<i64>,
    now: Timestamp,
) {
    if facts.healthy.is_none() && find_member_agent(next.agent_status.as_deref()).is_none() {
        return;
    }
    let agents = next.agent_status.get_or_insert_default();
    let position = agents
        .iter()
        .position(|agent| agent.type_ == MEMBER_AGENT)
        .unwrap_or_else(|| {
            agents.push(AgentStatus {
                type_: MEMBER_AGENT.to_owned(),
                ..Default::default()
            });
            agents.len() - 1
        });
    let agent = &mut agents[position];
    // The entry may be from before a change to push mode.
    agent.protocol = None;
    if let Some(list) = &mut next.conditions {
        windlass_status::conditions::remove(list, condition_types::AGENT_COMPATIBLE);
    }
    let list = agent.conditions.get_or_insert_default();
    let mut put = condition_setter(list, generation, now);
    match facts.healthy {
        Some(true) => {
            put(
                condition_types::JOINED,
                Status::True,
                reasons::INTERNAL_MEMBER_CLUSTER_JOINED,
                "The cluster has joined",
            );
            put(
                condition_types::HEALTHY,
                Status::True,
                reasons::INTERNAL_MEMBER_CLUSTER_HEALTHY,
                "The cluster answers",
            );
        }
        Some(false) => {
            put(
                condition_types::HEALTHY,
                Status::False,
                reasons::INTERNAL_MEMBER_CLUSTER_UNHEALTHY,
                &facts.problem,
            );
        }
        None => {}
    }
}

fn set_properties(next: &mut MemberClusterStatus, facts: &Facts, now: Timestamp) {
    let mut put = |name: &str, value: &str| set_value(&mut next.properties, name, value, now);
    if let Some(version) = &facts.version {
        put(VERSION, version);
    }
    if let Some(usage) = &facts.usage {
        put(NODE_COUNT, &usage.nodes.to_string());
    }
    if let Some(endpoint) = &facts.endpoint {
        put(ENTRYPOINT, &endpoint.server);
        if let Some(ca) = &endpoint.ca {
            put(CA_DATA, ca);
        }
    }
}

fn set_resource_usage(next: &mut MemberClusterStatus, facts: &Facts, now: Timestamp) {
    let Some(usage) = &facts.usage else { return };
    let fresh = usage.observed(now);
    let moved = match &next.resource_usage {
        None => true,
        Some(old) => {
            old.capacity != fresh.capacity
                || old.allocatable != fresh.allocatable
                || usage::moved(old.available.as_ref(), &usage.available())
        }
    };
    if moved {
        next.resource_usage = Some(fresh);
    }
}

/// The status of a cluster that is leaving.
#[must_use]
pub(crate) fn leaving(
    cluster: &MemberCluster,
    how: Leaving,
    message: &str,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let previous = cluster.status.clone().unwrap_or_default();
    let mut next = previous.clone();
    for (type_, reason) in [NOT_READY, (condition_types::JOINED, how.as_str())] {
        let list = next.conditions.get_or_insert_default();
        let mut put = condition_setter(list, cluster.metadata.generation, now);
        put(type_, Status::False, reason, message);
    }
    (next != previous).then_some(next)
}

/// The status that reports what a leaving cluster waits for. It keeps an existing report about leftovers.
#[must_use]
pub(crate) fn leaving_waits(
    cluster: &MemberCluster,
    message: &str,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let mut next = leaving(cluster, Leaving::Left, message, now)?;
    if is_leaving(cluster) == Some(Leaving::LeftBehind) {
        let previous = find(conditions_of(cluster), condition_types::JOINED);
        for condition in next.conditions.iter_mut().flatten() {
            if let Some(previous) = previous.filter(|previous| previous.type_ == condition.type_) {
                condition.clone_from(previous);
            }
        }
    }
    (cluster.status.as_ref() != Some(&next)).then_some(next)
}

/// How a cluster leaves, according to its status.
#[must_use]
pub(crate) fn is_leaving(cluster: &MemberCluster) -> Option<Leaving> {
    Leaving::of(&find(conditions_of(cluster), condition_types::JOINED)?.reason)
}

#[cfg(test)]
mod tests;

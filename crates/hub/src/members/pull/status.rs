//! The status of a MemberCluster with an agent, as a pure function of the agent's reports.
//!
//! | what changes | when it is written |
//! |---|---|
//! | a condition, a property's value, capacity, allocatable resources, namespaces | at once |
//! | available resources | if they change by more than 5 % |
//! | the heartbeat, and times of observations | with any other change, otherwise at their own interval, which starts again after a restart |
//!
//! The time of a heartbeat is when it arrived, by the hub's clock. So an agent with a wrong clock is neither given up
//! nor trusted too long.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use windlass_api::conditions::Status;
use windlass_api::decisions::Pause;
use windlass_api::member::LeftData;
use windlass_api::member::{AgentStatus, MemberCluster, MemberClusterStatus, ResourceUsage};
use windlass_api::pull::InternalMemberClusterStatus;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::{Condition, Time};
use windlass_member::lifetime::TokenLifetime;
use windlass_member::properties::Properties;
use windlass_member::properties::usage::{moved, thousandths};
use windlass_plan::works::agent::AgentKind;
use windlass_status::conditions::{NewCondition, find, remove, set, status};

use crate::members::status::{
    condition_setter, conditions_of, find_member_agent, member_agent_status_mut,
};

/// Types of the cluster's own conditions. An agent's report does not replace these, except that the Windlass
/// agent knows about its credentials.
const OWN: [&str; 10] = [
    condition_types::AGENT_COMPATIBLE,
    condition_types::READY_TO_JOIN,
    condition_types::JOINED,
    condition_types::HEALTHY,
    condition_types::CREDENTIALS_VALID,
    condition_types::MIGRATING,
    condition_types::CLAIMED,
    condition_types::DISCOVERED,
    condition_types::FAILOVER_ALLOWED,
    condition_types::SERVING,
];

/// Conditions of the Windlass agent. KubeFleet's agent leaves them in the report when it takes over.
const OF_WINDLASS: [&str; 3] = [
    condition_types::CREDENTIALS_VALID,
    condition_types::CUSTOM_PROPERTIES_VALID,
    condition_types::NODES_READY,
];

/// The known facts about a cluster with an agent.
#[derive(Clone, Debug)]
pub(crate) struct Facts<'a> {
    /// The agent's report.
    pub report: Option<&'a InternalMemberClusterStatus>,
    /// Generation of the InternalMemberCluster.
    pub wanted_generation: Option<i64>,
    /// Why the agent can't join, if the hub could not prepare for it.
    pub not_ready: Option<String>,
    /// The agent's last heartbeat since this process started.
    pub last_heartbeat: Option<Timestamp>,
    /// The minimum length of the agent's silence, if that exceeds the limit.
    pub silent: Option<Duration>,
    /// Minimum time between two heartbeat writes.
    pub heartbeat_every: Duration,
    /// Whether this process has known the cluster long enough to write a heartbeat without other changes. Right after
    /// a restart, many would be due at once.
    pub is_settled: bool,
    /// The left data in the hub's own record. KubeFleet's agent reports none.
    pub recorded_left_data: Vec<LeftData>,
}

/// The status to write; none if the existing one is up to date.
#[must_use]
pub(crate) fn desired(
    cluster: &MemberCluster,
    facts: &Facts<'_>,
    now: Timestamp,
) -> Option<MemberClusterStatus> {
    let previous = cluster.status.clone().unwrap_or_default();
    let mut next = previous.clone();
    let generation = cluster.metadata.generation;
    set_hub_conditions(&mut next, facts, generation, now);
    if let Some(report) = facts.report {
        set_agent_statuses(&mut next, report, generation, now);
        report_other_protocol(&mut next, cluster, now);
        set_provider_conditions(&mut next, report, generation, now);
        copy_observations(&mut next, report);
        next.left_data
            .clone_from(match AgentKind::of(report.agent_status.as_deref()) {
                Some(AgentKind::Windlass) => &report.left_data,
                _ => &facts.recorded_left_data,
            });
        report_token_expiry(&mut next, cluster, report, now);
    }
    let due = is_heartbeat_due(&previous, facts);
    if next == previous && !due {
        return None;
    }
    if let Some(report) = facts.report {
        next.properties = reported_properties(report);
        next.resource_usage.clone_from(&report.resource_usage);
    }
    if let (Some(last_heartbeat), Some(agent)) =
        (facts.last_heartbeat, member_agent_status_mut(&mut next))
    {
        agent.last_received_heartbeat = Some(Time(last_heartbeat));
    }
    (next != previous).then_some(next)
}

/// Whether the heartbeat must be written even without other changes.
fn is_heartbeat_due(previous: &MemberClusterStatus, facts: &Facts<'_>) -> bool {
    let Some(last_heartbeat) = facts.last_heartbeat else {
        return false;
    };
    let every = SignedDuration::try_from(facts.heartbeat_every).unwrap_or(SignedDuration::MAX);
    find_member_agent(previous.agent_status.as_deref())
        .and_then(|agent| agent.last_received_heartbeat.as_ref())
        .is_none_or(|last| facts.is_settled && last_heartbeat.duration_since(last.0) >= every)
}

/// Whether the agent reports that it has joined; none if it reports neither. A report that it has left counts only if
/// it is the answer to the current instructions: the agent may have left earlier, and been asked to join again.
#[must_use]
pub(crate) fn has_joined(
    report: Option<&InternalMemberClusterStatus>,
    generation: Option<i64>,
) -> Option<bool> {
    let agent = find_member_agent(report?.agent_status.as_deref())?;
    let joined = find(agent.conditions.as_deref()?, condition_types::JOINED)?;
    match status(joined) {
        Status::True => Some(true),
        Status::False if joined.observed_generation == generation => Some(false),
        Status::False | Status::Unknown => None,
    }
}

fn set_hub_conditions(
    next: &mut MemberClusterStatus,
    facts: &Facts<'_>,
    generation: Option<i64>,
    now: Timestamp,
) {
    let list = next.conditions.get_or_insert_default();
    let healthy = find(list, condition_types::HEALTHY);
    let had_reported = healthy.is_some();
    // Right after a restart, an agent that was silent before still has no heartbeat.
    let still_silent = facts.last_heartbeat.is_none()
        && facts.silent.is_none()
        && healthy.is_some_and(|healthy| healthy.reason == reasons::MEMBER_CLUSTER_UNREACHABLE);
    let mut put = condition_setter(list, generation, now);
    match &facts.not_ready {
        None => put(
            condition_types::READY_TO_JOIN,
            Status::True,
            reasons::MEMBER_CLUSTER_READY_TO_JOIN,
            "The hub is ready for the cluster's agent",
        ),
        Some(why) => put(
            condition_types::READY_TO_JOIN,
            Status::False,
            reasons::MEMBER_CLUSTER_NOT_READY_TO_JOIN,
            why,
        ),
    }
    let (joined, reason, message) = match has_joined(facts.report, facts.wanted_generation) {
        Some(true) => (
            Status::True,
            reasons::MEMBER_CLUSTER_JOINED,
            "The agent has joined",
        ),
        Some(false) => (
            Status::False,
            reasons::MEMBER_CLUSTER_LEFT,
            "The agent has left",
        ),
        None => (
            Status::Unknown,
            reasons::MEMBER_CLUSTER_JOIN_STATE_UNKNOWN,
            "The agent has not reported that it has joined",
        ),
    };
    put(condition_types::JOINED, joined, reason, message);
    let agent = facts
        .report
        .and_then(|report| find_member_agent(report.agent_status.as_deref()))
        .and_then(|agent| agent.conditions.as_deref())
        .and_then(|list| find(list, condition_types::HEALTHY));
    match (
        agent.map(|condition| (status(condition), &condition.message)),
        facts.silent,
    ) {
        _ if still_silent => {}
        (agent, Some(silent)) if agent.is_some() || had_reported => put(
            condition_types::HEALTHY,
            Status::False,
            reasons::MEMBER_CLUSTER_UNREACHABLE,
            &format!(
                "The agent has not sent a heartbeat for more than {} s",
                silent.as_secs()
            ),
        ),
        (Some((Status::True, _)), None) => put(
            condition_types::HEALTHY,
            Status::True,
            reasons::MEMBER_CLUSTER_HEALTHY,
            "The agent reports that the cluster is healthy",
        ),
        (Some((Status::False, message)), None) => put(
            condition_types::HEALTHY,
            Status::False,
            reasons::MEMBER_CLUSTER_UNHEALTHY,
            &format!("The agent reports: {message}"),
        ),
        (agent, None) if agent.is_some() || had_reported => put(
            condition_types::HEALTHY,
            Status::Unknown,
            reasons::MEMBER_CLUSTER_HEALTH_UNKNOWN,
            "The agent does not report the cluster's health",
        ),
        _ => {}
    }
}

/// The agents' entries, with conditions for the cluster's generation. Times change only together with the condition's
/// status.
fn set_agent_statuses(
    next: &mut MemberClusterStatus,
    report: &InternalMemberClusterStatus,
    generation: Option<i64>,
    now: Timestamp,
) {
    let Some(reported) = &report.agent_status else {
        return;
    };
    let previous = next.agent_status.take().unwrap_or_default();
    let entry = |agent: &AgentStatus| {
        let old = previous.iter().find(|old| old.type_ == agent.type_);
        let before = old
            .and_then(|old| old.conditions.as_deref())
            .unwrap_or_default();
        let conditions = agent.conditions.iter().flatten().map(|condition| {
            let since = condition.last_transition_time.0;
            condition_with_generation(condition, generation).build_since(before, since, now)
        });
        AgentStatus {
            type_: agent.type_.clone(),
            conditions: agent.conditions.as_ref().map(|_| conditions.collect()),
            // The heartbeat time comes from the hub's clock, not from the agent's report.
            last_received_heartbeat: old.and_then(|old| old.last_received_heartbeat.clone()),
            protocol: agent.protocol,
        }
    };
    let entries = reported.iter().map(entry).collect();
    next.agent_status = Some(entries);
}

fn report_other_protocol(next: &mut MemberClusterStatus, cluster: &MemberCluster, now: Timestamp) {
    let agents = next.agent_status.as_deref().unwrap_or_default();
    let pause = AgentStatus::other_protocol(agents).map(|it| Pause::for_protocol(cluster, it));
    let list = next.conditions.get_or_insert_default();
    let Some(pause) = pause else {
        remove(list, condition_types::AGENT_COMPATIBLE);
        return;
    };
    let advice = pause.advice(cluster.metadata.name.as_deref().unwrap_or_default());
    condition_setter(list, cluster.metadata.generation, now)(
        condition_types::AGENT_COMPATIBLE,
        Status::False,
        reasons::OTHER_PROTOCOL,
        &format!("The cluster is {pause}, and keeps its apps; {advice}"),
    );
}

fn set_provider_conditions(
    next: &mut MemberClusterStatus,
    report: &InternalMemberClusterStatus,
    generation: Option<i64>,
    now: Timestamp,
) {
    let list = next.conditions.get_or_insert_default();
    let reported = report.conditions.as_deref().unwrap_or_default();
    list.retain(|old| OWN.contains(&old.type_.as_str()) || find(reported, &old.type_).is_some());
    let is_kubefleets = AgentKind::of(report.agent_status.as_deref()) == Some(AgentKind::KubeFleet);
    for condition in reported {
        let type_ = condition.type_.as_str();
        let is_of_windlass = OF_WINDLASS.contains(&type_);
        // KubeFleet's agent would leave that list of namespaces as it is.
        if (is_of_windlass || condition.reason == reasons::NAMESPACES_WATCHED) && is_kubefleets {
            remove(list, type_);
        } else if is_of_windlass || !OWN.contains(&type_) {
            set(list, condition_with_generation(condition, generation), now);
        }
    }
}

/// An agent on the wrong cluster sends no heartbeat, so its refusal is shown even if the rest of the report doesn't count.
pub(super) fn copy_refusal(
    next: &mut MemberClusterStatus,
    cluster: &MemberCluster,
    report: &InternalMemberClusterStatus,
    now: Timestamp,
) {
    let reported = report.conditions.as_deref().unwrap_or_default();
    if let Some(refusal) = find(reported, condition_types::CREDENTIALS_VALID)
        && refusal.reason == reasons::CREDENTIALS_INVALID
    {
        let refusal = condition_with_generation(refusal, cluster.metadata.generation);
        set(next.conditions.get_or_insert_default(), refusal, now);
    }
}

/// The lifetime of the Windlass agent's token, if it has reported one.
pub(super) fn token_lifetime(report: &InternalMemberClusterStatus) -> Option<TokenLifetime> {
    let is_ours = AgentKind::of(report.agent_status.as_deref()) == Some(AgentKind::Windlass);
    let properties = report.properties.as_ref().filter(|_| is_ours)?;
    TokenLifetime::parse(&properties.get(keys::TOKEN_LIFETIME)?.value)
}

/// An agent can't report that its token has expired. That explains its silence if it has said that it can't renew the
/// token, or if the hub itself was down until the token expired. The agent of a lost cluster falls silent long before.
fn report_token_expiry(
    next: &mut MemberClusterStatus,
    cluster: &MemberCluster,
    report: &InternalMemberClusterStatus,
    now: Timestamp,
) {
    let reported = find(
        report.conditions.as_deref().unwrap_or_default(),
        condition_types::CREDENTIALS_VALID,
    );
    let is_unrenewed = reported.is_some_and(|it| it.reason == reasons::RENEWAL_FAILED);
    let list = next.conditions.get_or_insert_default();
    let silent = find(list, condition_types::HEALTHY)
        .filter(|it| it.reason == reasons::MEMBER_CLUSTER_UNREACHABLE);
    let silent_since = silent.map(|it| it.last_transition_time.0);
    let explains = |expiry: &Timestamp| {
        silent_since.is_some_and(|since| *expiry <= if is_unrenewed { now } else { since })
    };
    let Some(expiry) = token_lifetime(report)
        .and_then(TokenLifetime::expiry)
        .filter(explains)
    else {
        return;
    };
    // The report has just replaced the stored condition, whose time must stay.
    let stored = find(conditions_of(cluster), condition_types::CREDENTIALS_VALID);
    for (condition, stored) in list
        .iter_mut()
        .filter(|it| it.type_ == condition_types::CREDENTIALS_VALID)
        .zip(stored)
    {
        condition.clone_from(stored);
    }
    let message = format!(
        "The agent's token has expired at {expiry}; run windlass join {} --pull \
         --member-context CONTEXT",
        cluster.metadata.name.as_deref().unwrap_or_default()
    );
    let mut put = condition_setter(list, cluster.metadata.generation, now);
    put(
        condition_types::CREDENTIALS_VALID,
        Status::False,
        reasons::TOKEN_EXPIRED,
        &message,
    );
}

/// The reported properties, without those that only the hub needs.
fn reported_properties(report: &InternalMemberClusterStatus) -> Properties {
    let mut properties = report.properties.clone()?;
    properties.remove(keys::CLUSTER_UID);
    properties.remove(keys::TOKEN_LIFETIME);
    properties.remove(keys::ORPHANS);
    Some(properties)
}

/// A reported condition, with the MemberCluster's generation.
fn condition_with_generation(condition: &Condition, generation: Option<i64>) -> NewCondition<'_> {
    NewCondition {
        type_: &condition.type_,
        status: status(condition),
        reason: &condition.reason,
        message: condition.message.clone(),
        observed_generation: generation,
    }
}

/// Copies the agent's observations into the status if they have changed enough to justify a write.
fn copy_observations(next: &mut MemberClusterStatus, report: &InternalMemberClusterStatus) {
    let values = |status: &Properties| {
        let properties = status.clone().unwrap_or_default();
        properties
            .into_iter()
            .map(|(name, property)| (name, property.value))
            .collect::<BTreeMap<_, _>>()
    };
    let reported = reported_properties(report);
    if values(&next.properties) != values(&reported) {
        next.properties = reported;
    }
    if has_usage_changed_enough(next.resource_usage.as_ref(), report.resource_usage.as_ref()) {
        next.resource_usage.clone_from(&report.resource_usage);
    }
    next.namespaces.clone_from(&report.namespaces);
}

fn has_usage_changed_enough(old: Option<&ResourceUsage>, new: Option<&ResourceUsage>) -> bool {
    let (Some(old), Some(new)) = (old, new) else {
        return old.is_some() != new.is_some();
    };
    let amounts = |quantities: Option<&BTreeMap<String, Quantity>>| -> BTreeMap<String, i128> {
        quantities
            .into_iter()
            .flatten()
            .filter_map(|(name, quantity)| Some((name.clone(), thousandths(quantity)?)))
            .collect()
    };
    let now = amounts(new.available.as_ref());
    old.capacity != new.capacity
        || old.allocatable != new.allocatable
        || amounts(old.available.as_ref()).keys().ne(now.keys())
        || moved(old.available.as_ref(), &now)
}

/// Whether an agent has ever reported the cluster's health, according to the written status.
#[must_use]
pub(crate) fn has_reported(cluster: &MemberCluster) -> bool {
    find(conditions_of(cluster), condition_types::HEALTHY).is_some()
}

#[cfg(test)]
mod tests;

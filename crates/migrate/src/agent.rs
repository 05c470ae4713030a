//! What our agent and the hub told each other in earlier protocols.
//!
//! | release | its agent reports | protocol |
//! |---|---|---|
//! | 087f31fc | `Joined` with a message that starts with "Windlass agent" | 0: it lacks hooks and packs |
//! | 4e4f1c5a | also a reason of its own in `Healthy` | 0: it restarts no workloads, and overwrites a chart's CRDs |
//! | d42ee3e8 | also the condition `RestartsWorkloads` | 1: it can't follow references to the values of Secrets |
//!
//! Agents are upgraded first, so today's agent reads the orders of all these hubs. They know it by the three signs
//! above, and their CRDs drop its number. So it must report those signs. Its number is also missing in the first report
//! that a later hub finds, so the message of `RestartsWorkloads` shows protocol 2. A new condition could not: an earlier
//! agent that replaces ours would leave it in place.

use serde_json::Value;
use windlass_api::member::{AGENT_PROTOCOL, AgentStatus};
use windlass_api::registry::{condition_types, reasons};
use windlass_status::conditions::{find, is_true};

/// The first protocol that has a number.
const FIRST_NUMBERED: i32 = 1;

/// Gives the report of our agent its protocol.
pub(crate) fn upgrade_reports(agents: &mut Option<Vec<AgentStatus>>) {
    for agent in agents.iter_mut().flatten() {
        if agent.type_ == "MemberAgent" && agent.protocol.is_none() {
            agent.protocol = implied_protocol(agent);
        }
    }
}

fn implied_protocol(agent: &AgentStatus) -> Option<i32> {
    let conditions = agent.conditions.as_deref()?;
    let own_reasons = [
        reasons::WINDLASS_AGENT_HEALTHY,
        reasons::WINDLASS_AGENT_UNHEALTHY,
    ];
    let has_own_reason = find(conditions, condition_types::HEALTHY)
        .is_some_and(|it| own_reasons.contains(&&*it.reason));
    // An agent leaves the conditions of the one before it in place, but overwrites the reason.
    if has_own_reason && is_true(conditions, condition_types::RESTARTS_WORKLOADS) {
        let restarts = find(conditions, condition_types::RESTARTS_WORKLOADS)?;
        return Some(FIRST_NUMBERED + i32::from(restarts.message.contains("follows references")));
    }
    let joined = find(conditions, condition_types::JOINED)?;
    (has_own_reason || joined.message.starts_with("Windlass agent")).then_some(0)
}

/// Converts the JSON of an order, from a Work or from an agent's copy. Its text stays, because reports name it.
pub fn upgrade_order(order: &mut Value) {
    let Some(order) = order
        .as_object_mut()
        .filter(|it| it.get("protocol").is_none_or(|it| *it == FIRST_NUMBERED))
    else {
        return;
    };
    order.insert("protocol".to_owned(), AGENT_PROTOCOL.into());
    // These names kept a version from agents that would have misread it.
    if let Some(Value::Object(task)) = order.get_mut("task")
        && let Some(version) = task
            .remove("DeliverWithHooks")
            .or_else(|| task.remove("DeliverPacks"))
    {
        task.insert("Deliver".to_owned(), version);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::member::MemberCluster;
    use windlass_api::pull::InternalMemberCluster;

    use super::*;

    #[test]
    fn report_without_a_number_gets_that_of_its_release() {
        let (ours, plain) = ("WindlassAgentHealthy", "InternalMemberClusterHealthy");
        let signed = "Windlass agent 0.1.0 has joined";
        let (packs, restarts) = ("ReadsPacks", "RestartsWorkloads");
        for (about, joined, healthy, other, number, expected) in [
            ("KubeFleet", "", plain, "Other", None, None),
            ("KubeFleet after ours", "", plain, restarts, None, None),
            ("087f31fc", signed, plain, "Other", None, Some(0)),
            (
                "087f31fc after d42ee3e8",
                signed,
                plain,
                restarts,
                None,
                Some(0),
            ),
            ("4e4f1c5a", signed, ours, packs, None, Some(0)),
            ("d42ee3e8", signed, ours, restarts, None, Some(1)),
            (
                "unhealthy",
                signed,
                "WindlassAgentUnhealthy",
                restarts,
                None,
                Some(1),
            ),
            (
                "ours under an earlier hub",
                signed,
                ours,
                "RestartsWorkloads follows references",
                None,
                Some(2),
            ),
            ("numbered", signed, ours, restarts, Some(7), Some(7)),
        ] {
            let condition = |type_: &str, reason: &str, message: &str| {
                json!({"type": type_, "status": "True", "reason": reason, "message": message,
                       "lastTransitionTime": "2026-01-01T00:00:00Z"})
            };
            let (type_, message) = other.split_once(' ').unwrap_or((other, ""));
            let conditions = [
                condition("Joined", "R", joined),
                condition("Healthy", healthy, ""),
                condition(type_, type_, message),
            ];
            let status = json!({"agentStatus": [{"type": "MemberAgent", "conditions": conditions, "protocol": number}]});
            let mut cluster = MemberCluster {
                status: serde_json::from_value(status.clone()).unwrap(),
                ..MemberCluster::default()
            };
            let internal = json!({"metadata": {}, "spec": {"state": "Join"}, "status": status});
            let mut internal: InternalMemberCluster = serde_json::from_value(internal).unwrap();
            crate::upgrade(&mut cluster);
            crate::upgrade(&mut internal);
            for agents in [
                cluster.status.unwrap().agent_status,
                internal.status.unwrap().agent_status,
            ] {
                assert_eq!(agents.unwrap()[0].protocol, expected, "{about}");
            }
        }
    }

    #[test]
    fn earlier_order_gets_todays_number_and_the_plain_task() {
        let deliver = json!({"protocol": AGENT_PROTOCOL, "task": {"Deliver": "v"}});
        let numbered = json!({"protocol": 7, "task": {"DeliverPacks": "v"}});
        for (mut stored, expected) in [
            (json!({"task": {"Deliver": "v"}}), &deliver),
            (json!({"protocol": 1, "task": {"Deliver": "v"}}), &deliver),
            (json!({"task": {"DeliverWithHooks": "v"}}), &deliver),
            (json!({"task": {"DeliverPacks": "v"}}), &deliver),
            (
                json!({"task": {"Remove": "r"}}),
                &json!({"protocol": AGENT_PROTOCOL, "task": {"Remove": "r"}}),
            ),
            (numbered.clone(), &numbered),
            (json!([]), &json!([])),
        ] {
            upgrade_order(&mut stored);
            assert_eq!(stored, *expected);
        }
    }
}

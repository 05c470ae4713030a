//! What a placement's status said about scheduling only in messages.

use windlass_api::conditions::Reason;
use windlass_api::labels::CORDON_KEY;
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::condition_types;

pub(crate) fn upgrade(status: &mut PlacementStatus) {
    if status.scheduling_notes.is_none() {
        status.scheduling_notes = notes_in_message(status).map(str::to_owned);
    }
    for entry in status.placement_statuses.iter_mut().flatten() {
        if entry.cluster_name.is_none() && entry.not_picked.is_none() {
            let scheduled = entry.conditions.iter().flatten().next();
            entry.not_picked = scheduled.map(|it| in_our_words(&it.message));
        }
    }
}

/// The notes follow the first semicolon, except in the messages that may have one of their own.
fn notes_in_message(status: &PlacementStatus) -> Option<&str> {
    let mut conditions = status.conditions.iter().flatten();
    let scheduled = conditions.find(|it| it.type_.ends_with(condition_types::SCHEDULED))?;
    let is_undecided = [Reason::InvalidResourceSelectors, Reason::SchedulePending]
        .iter()
        .any(|it| it.as_str() == scheduled.reason);
    let message = scheduled.message.as_str();
    if is_undecided && !message.starts_with("spec.policy.clusterNames does not name") {
        return None;
    }
    let message =
        message.trim_start_matches("the policy PickN has no valid numberOfClusters, so set one; ");
    Some(message.split_once("; ")?.1)
}

fn in_our_words(reason: &str) -> String {
    let reason = reason.trim_start_matches("ClusterUnschedulable, ");
    let reason = reason.trim_start_matches("cluster ");
    if reason.contains("does not score high enough") {
        return "the policy prefers other clusters".to_owned();
    }
    let taint = reason.strip_prefix("taint {key: \"");
    match taint.and_then(|it| it.split_once('"')) {
        Some((CORDON_KEY, _)) => "cordoned".to_owned(),
        Some((key, _)) => format!("the policy does not tolerate the taint {key}"),
        None => reason.replace("any required affinity term", "the selector"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::scoped::Placement;

    use super::*;
    use crate::testing::{condition, upgraded};

    fn status(stored: Value) -> Value {
        let mut placement = json!(Placement::default());
        placement["status"] = stored;
        upgraded::<Placement>(placement)["status"].take()
    }

    #[test]
    fn notes_in_the_message_of_scheduled_become_a_field() {
        let no_number = "the policy PickN has no valid numberOfClusters, so set one; the 1 cluster selected so far is kept";
        for (reason, message, expected) in [
            ("SchedulingPolicyFulfilled", "found 2; a; b", Some("a; b")),
            ("SchedulingPolicyFulfilled", "found 2", None),
            ("SchedulingPolicyUnfulfilled", no_number, None),
            (
                Reason::InvalidResourceSelectors.as_str(),
                "no such kind; add it",
                None,
            ),
            (
                Reason::SchedulePending.as_str(),
                "spec.policy.clusterNames does not name a cluster yet; a",
                Some("a"),
            ),
        ] {
            let scheduled = condition("ClusterResourcePlacementScheduled", reason, message);
            let found = status(json!({"conditions": [scheduled]}));
            assert_eq!(found["schedulingNotes"].as_str(), expected, "{message}");
        }
    }

    #[test]
    fn message_of_an_entry_without_a_cluster_becomes_a_field() {
        let taint = |key| {
            format!(
                "ClusterUnschedulable, taint {{key: {key:?}, value: \"v\", effect: \"NoSchedule\"}} is not tolerated"
            )
        };
        for (message, expected) in [
            (
                "cluster \"east\" does not score high enough (affinity score: 0, topology spread score: 0)",
                "the policy prefers other clusters",
            ),
            (&taint(CORDON_KEY), "cordoned"),
            (&taint("gpu"), "the policy does not tolerate the taint gpu"),
            (
                "ClusterUnschedulable, cluster does not match any required affinity term",
                "does not match the selector",
            ),
            (
                "cluster \"east\" is named by the policy but is not in the fleet",
                "\"east\" is named by the policy but is not in the fleet",
            ),
        ] {
            let entry = json!({"conditions": [condition("Scheduled", "ScheduleFailed", message)]});
            let found = status(json!({"placementStatuses": [entry]}));
            assert_eq!(found["placementStatuses"][0]["notPicked"], expected);
        }
    }
}

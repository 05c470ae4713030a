//! Facts that a placement's status had only in reasons and messages.

use windlass_api::class::{GateCondition, GateReason};
use windlass_api::placement::{OmittedEntries, PlacementStatus};
use windlass_api::registry::{condition_types, reasons};
use windlass_status::conditions::find;

pub(crate) fn upgrade(status: &mut PlacementStatus) {
    crate::scheduling::upgrade(status);
    for condition in status.conditions.iter_mut().flatten() {
        if condition.type_ == condition_types::STATUS_TRUNCATED && condition.reason.contains(':') {
            status.omitted = Some(omitted_in_reason(&condition.reason));
            reasons::SIZE_LIMIT.clone_into(&mut condition.reason);
        } else if condition.type_ == condition_types::VERSION_NOT_ROLLED_OUT
            && let Some(index) = condition.reason.strip_prefix("Index:")
        {
            status.failed_resource_index = index.parse().ok();
            GateReason::VersionNotRolledOut
                .as_str()
                .clone_into(&mut condition.reason);
        }
    }
    status.omitted = status.omitted.or_else(|| omitted_in_notes(status));
    status.failed_resource_index = status
        .failed_resource_index
        .or_else(|| failed_index_in_message(status));
}

/// Parses `Clusters:40,Available:38,Resources:0`.
fn omitted_in_reason(reason: &str) -> OmittedEntries {
    let number = |name: &str| {
        reason
            .split(',')
            .find_map(|it| it.strip_prefix(name)?.parse().ok())
    };
    OmittedEntries {
        clusters: number("Clusters:").unwrap_or(0),
        available: number("Available:"),
        resources: number("Resources:").unwrap_or(0),
    }
}

/// Before there was `StatusTruncated`, only the message of the first condition had the numbers.
fn omitted_in_notes(status: &PlacementStatus) -> Option<OmittedEntries> {
    let notes = status.conditions.as_ref()?.first()?.message.rsplit("; ");
    let count = |singular: &str| {
        notes.clone().find_map(|note| {
            let (number, noun) = note
                .strip_suffix(" omitted to limit the size of the status")?
                .split_once(' ')?;
            noun.starts_with(singular).then(|| number.parse().ok())?
        })
    };
    let omitted = OmittedEntries {
        clusters: count("cluster").unwrap_or(0),
        available: notes.clone().find_map(|it| {
            it.strip_suffix(" of the omitted clusters available")?
                .parse()
                .ok()
        }),
        resources: count("resource").unwrap_or(0),
    };
    (omitted != OmittedEntries::default()).then_some(omitted)
}

/// Before there was the condition `VersionNotRolledOut`, the message of `AutoRun` began with the index.
fn failed_index_in_message(status: &PlacementStatus) -> Option<u64> {
    let auto_run = find(
        status.conditions.as_deref()?,
        GateCondition::AutoRun.as_str(),
    )?;
    let (index, _) = auto_run.message.strip_prefix("Index ")?.split_once(' ')?;
    index
        .parse()
        .ok()
        .filter(|_| auto_run.reason == GateReason::VersionNotRolledOut.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::scoped::Placement;

    use crate::testing::{condition, upgraded};

    fn status(condition: Value) -> Value {
        let mut placement = json!(Placement::default());
        placement["status"]["conditions"] = Value::Array(vec![condition]);
        upgraded::<Placement>(placement)["status"].take()
    }

    #[test]
    fn omissions_in_a_reason_or_a_message_become_a_field() {
        let all = json!({"clusters": 40, "available": 38, "resources": 2});
        let notes = "Done; 40 cluster(s) omitted to limit the size of the status; 38 of the omitted clusters available; \
                     2 resources omitted to limit the size of the status";
        for (stored, reason, expected) in [
            (
                condition(
                    "StatusTruncated",
                    "Clusters:40,Available:38,Resources:2",
                    "",
                ),
                "SizeLimit",
                &all,
            ),
            (
                condition("StatusTruncated", "Clusters:0,Resources:7", ""),
                "SizeLimit",
                &json!({"clusters": 0, "resources": 7}),
            ),
            (condition("Scheduled", "R", notes), "R", &all),
            (condition("Scheduled", "R", "Done"), "R", &Value::Null),
        ] {
            let found = status(stored);
            assert_eq!(found["omitted"], *expected);
            assert_eq!(found["conditions"][0]["reason"], reason);
        }
    }

    #[test]
    fn failed_version_in_a_reason_or_a_message_becomes_a_field() {
        let failed = "VersionNotRolledOut";
        for (stored, reason, expected) in [
            (condition(failed, "Index:3", ""), failed, Some(3)),
            (
                condition("AutoRun", failed, "Index 3 was not rolled out"),
                failed,
                Some(3),
            ),
            (
                condition("AutoRun", "RunInProgress", "Index 3 rolls out"),
                "RunInProgress",
                None,
            ),
        ] {
            let found = status(stored);
            assert_eq!(found["failedResourceIndex"].as_u64(), expected);
            assert_eq!(found["conditions"][0]["reason"], reason);
        }
    }
}

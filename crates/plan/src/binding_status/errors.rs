//! The condition `DeliveryFailing`. An error that is only retried says nothing about the version, so the other
//! conditions stay as they are, and no rollout or run counts the cluster as failed.

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::binding::BindingStatus;
use windlass_api::cause::Cause;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::condition_types::DELIVERY_FAILING;
use windlass_api::registry::reasons::REMOVAL_IN_PROGRESS;
use windlass_api::scoped::Binding;
use windlass_status::conditions::{self, NewCondition, find};
use windlass_status::ready::is_failure;

use crate::conditions::conditions_in;

/// Whether a binding's status has an error that lasts.
#[must_use]
pub fn has_lasting_error(binding: &Binding) -> bool {
    find(binding.conditions(), DELIVERY_FAILING).is_some()
}

/// Keeps the condition in a rebuilt status. Only [`with_lasting_error`] changes it.
pub fn keep_lasting_error(binding: &Binding, next: &mut BindingStatus) {
    if let Some(stored) = find(binding.conditions(), DELIVERY_FAILING) {
        let list = next.conditions.get_or_insert_default();
        conditions::remove(list, DELIVERY_FAILING);
        list.push(stored.clone());
    }
}

/// The binding's status with this error, or without any. None if the status already says so.
#[must_use]
pub fn with_lasting_error(
    binding: &Binding,
    error: Option<&str>,
    now: Timestamp,
) -> Option<BindingStatus> {
    let cluster = &binding.spec.target_cluster;
    let message = error
        .map(|it| format!("Delivery to cluster {cluster} keeps failing, and is retried: {it}"));
    let stored = find(binding.conditions(), DELIVERY_FAILING).map(|it| &*it.message);
    if is_same_error(stored, message.as_deref()) {
        return None;
    }
    let mut status = binding.status.clone().unwrap_or_default();
    let list = status.conditions.get_or_insert_default();
    conditions::remove(list, DELIVERY_FAILING);
    list.extend(message.map(|message| {
        let new = NewCondition {
            type_: DELIVERY_FAILING,
            status: Status::True,
            reason: Cause::SyncFailed.as_str(),
            message,
            // A generation would make the rest of the status look current.
            observed_generation: None,
        };
        new.build(binding.conditions(), now)
    }));
    status.conditions.take_if(|it| it.is_empty());
    Some(status)
}

/// Ports, durations and the IDs of requests differ with each attempt, and must not cause a write each time.
fn is_same_error(one: Option<&str>, other: Option<&str>) -> bool {
    fn words(text: &str) -> Vec<&str> {
        let all = text.split_whitespace();
        all.filter(|it| !it.contains(char::is_numeric)).collect()
    }
    one.map(words) == other.map(words)
}

/// Why a version can't be sent or applied, if the next status says so and the stored one doesn't.
#[must_use]
pub fn new_refusal<'a>(binding: &Binding, next: &'a BindingStatus) -> Option<&'a str> {
    fn refusal(all: &[Condition]) -> Option<&str> {
        [Stage::WorkSynchronized, Stage::Applied]
            .into_iter()
            .find_map(|stage| {
                let found = find(all, stage.as_str())?;
                (is_failure(stage, found) && found.reason != REMOVAL_IN_PROGRESS)
                    .then_some(&*found.message)
            })
    }
    let next = refusal(conditions_in(next));
    next.filter(|_| !is_same_error(refusal(binding.conditions()), next))
}

#[cfg(test)]
mod tests {
    use windlass_status::freshness::is_unreported;

    use super::*;

    #[test]
    fn status_changes_only_with_the_cause_of_the_error() {
        let mut binding = Binding::default();
        binding.spec.resource_snapshot_name = "web-0-snapshot".to_owned();
        for (error, changes) in [
            (None, false),
            (Some("read tcp 10.0.0.1:40001: connection reset"), true),
            (Some("read tcp 10.0.0.1:40002: connection reset"), false),
            (Some("database space exceeded"), true),
            (None, true),
        ] {
            let next = with_lasting_error(&binding, error, Timestamp::UNIX_EPOCH);
            assert_eq!(next.is_some(), changes, "{error:?}");
            binding.status = next.or(binding.status);
            assert_eq!(has_lasting_error(&binding), error.is_some());
            assert!(is_unreported(&binding), "{error:?}");
            let mut rebuilt = BindingStatus::default();
            keep_lasting_error(&binding, &mut rebuilt);
            assert_eq!(conditions_in(&rebuilt), binding.conditions());
        }
    }
}

//! The events for a change of a Runtime's status. See [`windlass_status::transitions`] for the general rules.
//!
//! A condition causes an event if it is new, or if its status or reason changes. A new message alone causes none. The
//! events have this order:
//!
//! | condition | severity, reason | action |
//! |---|---|---|
//! | ConfigurationValid is False | Warning, ConfigurationInvalid | ValidateConfiguration |
//! | Degraded is True | Warning, RuntimeDegraded | ObserveRuntime |
//! | Degraded is False, after True | Normal, RuntimeRecovered | ObserveRuntime |
//! | Progressing is True | Normal, RuntimeProgressing | ReconcileRuntime |
//! | Ready is True, for another reason than ScaledToZero | Normal, RuntimeReady | ObserveRuntime |
//! | Ready is True, ScaledToZero | Normal, RuntimeScaledToZero | ObserveRuntime |
//!
//! The `index` of an event is the condition's reason. It distinguishes events that share a reason but are not repeats.
//!
//! Each failed reconcile also causes a [`failure`] event. The sender combines repeats into a series.

use windlass_api::Condition;
use windlass_api::conditions::Status;
use windlass_api::registry::reasons;
use windlass_api::runtime::RuntimeStatus;
use windlass_status::conditions::{find, status};
use windlass_status::transitions::Transition;

use crate::reasons::{Reason, Type};

const VALIDATE: &str = "ValidateConfiguration";
const OBSERVE: &str = "ObserveRuntime";
const RECONCILE: &str = "ReconcileRuntime";

/// Returns the events for a status change. Without an old status, every condition counts as new.
#[must_use]
pub(crate) fn transitions(old: Option<&RuntimeStatus>, new: &RuntimeStatus) -> Vec<Transition> {
    let before = old.and_then(|status| status.conditions.as_deref());
    let changed = ConditionChanges {
        before: before.unwrap_or_default(),
        after: new.conditions.as_deref().unwrap_or_default(),
    };
    let invalid = changed.changed_to(Type::ConfigurationValid, Status::False);
    let degraded = changed.changed_to(Type::Degraded, Status::True);
    let recovered = changed.recovery_condition();
    let progressing = changed.changed_to(Type::Progressing, Status::True);
    let ready = changed.changed_to(Type::Ready, Status::True);
    let ready_reason = match ready {
        Some(one) if one.reason == Reason::ScaledToZero.as_str() => reasons::RUNTIME_SCALED_TO_ZERO,
        _ => reasons::RUNTIME_READY,
    };
    let events = [
        invalid.map(|one| event(one, true, reasons::CONFIGURATION_INVALID, VALIDATE)),
        degraded.map(|one| event(one, true, reasons::RUNTIME_DEGRADED, OBSERVE)),
        recovered.map(|one| event(one, false, reasons::RUNTIME_RECOVERED, OBSERVE)),
        progressing.map(|one| event(one, false, reasons::RUNTIME_PROGRESSING, RECONCILE)),
        ready.map(|one| event(one, false, ready_reason, OBSERVE)),
    ];
    events.into_iter().flatten().collect()
}

/// The event for each failed reconcile.
#[must_use]
pub(crate) fn failure(why: &str) -> Transition {
    Transition {
        is_warning: true,
        reason: Reason::ReconciliationFailed.as_str().to_owned(),
        action: RECONCILE,
        note: why.to_owned(),
        cluster: None,
        index: why.to_owned(),
    }
}

struct ConditionChanges<'a> {
    before: &'a [Condition],
    after: &'a [Condition],
}

impl<'a> ConditionChanges<'a> {
    /// The condition, if it has this status and has changed.
    fn changed_to(&self, type_: Type, wanted: Status) -> Option<&'a Condition> {
        let now = find(self.after, type_.as_str()).filter(|now| status(now) == wanted)?;
        let same = find(self.before, type_.as_str())
            .is_some_and(|was| status(was) == wanted && was.reason == now.reason);
        (!same).then_some(now)
    }

    /// The Degraded condition, if it has changed from True to False.
    fn recovery_condition(&self) -> Option<&'a Condition> {
        let was = find(self.before, Type::Degraded.as_str())?;
        let now = find(self.after, Type::Degraded.as_str())?;
        (status(was) == Status::True && status(now) == Status::False).then_some(now)
    }
}

fn event(
    condition: &Condition,
    is_warning: bool,
    reason: &str,
    action: &'static str,
) -> Transition {
    Transition {
        is_warning,
        reason: reason.to_owned(),
        action,
        note: condition.message.clone(),
        cluster: None,
        index: condition.reason.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The status and reason of ConfigurationValid, Progressing, Ready and Degraded.
    type Set = [(&'static str, &'static str); 4];

    fn status_of(set: Set) -> RuntimeStatus {
        let types = [
            Type::ConfigurationValid,
            Type::Progressing,
            Type::Ready,
            Type::Degraded,
        ];
        let conditions = types
            .iter()
            .zip(set)
            .map(|(type_, (status, reason))| Condition {
                type_: type_.as_str().to_owned(),
                status: status.to_owned(),
                reason: reason.to_owned(),
                message: "words".to_owned(),
                observed_generation: None,
                last_transition_time: windlass_status::conditions::time(
                    jiff::Timestamp::UNIX_EPOCH,
                ),
            });
        RuntimeStatus {
            conditions: Some(conditions.collect()),
            ..RuntimeStatus::default()
        }
    }

    const MISSING: Set = [
        ("False", "SecretNotFound"),
        ("False", "ConfigurationInvalid"),
        ("False", "ConfigurationInvalid"),
        ("True", "ConfigurationInvalid"),
    ];
    const UNTOLD: Set = [
        ("Unknown", "ReferenceCheckFailed"),
        ("False", "ReconciliationFailed"),
        ("False", "ReconciliationFailed"),
        ("True", "ReconciliationFailed"),
    ];
    const GOING: Set = [
        ("True", "ReferencesResolved"),
        ("True", "DeploymentProgressing"),
        ("False", "RuntimeNotReady"),
        ("False", "AsExpected"),
    ];
    const PENDING: Set = [
        ("True", "ReferencesResolved"),
        ("True", "DeploymentGenerationPending"),
        ("False", "RuntimeNotReady"),
        ("False", "AsExpected"),
    ];
    const READY: Set = [
        ("True", "ReferencesResolved"),
        ("False", "ReconciliationComplete"),
        ("True", "RuntimeReady"),
        ("False", "AsExpected"),
    ];
    const ZERO: Set = [
        ("True", "ReferencesResolved"),
        ("False", "ScaledToZero"),
        ("True", "ScaledToZero"),
        ("False", "AsExpected"),
    ];
    const LATE: Set = [
        ("True", "ReferencesResolved"),
        ("False", "DeploymentFailed"),
        ("False", "DeploymentFailed"),
        ("True", "ProgressDeadlineExceeded"),
    ];
    const NO_PODS: Set = [
        ("True", "ReferencesResolved"),
        ("False", "DeploymentFailed"),
        ("False", "DeploymentFailed"),
        ("True", "ReplicaFailure"),
    ];

    #[test]
    fn only_changed_conditions_cause_events() {
        let rows: &[(Option<Set>, Set, &[&str])] = &[
            (None, GOING, &["RuntimeProgressing"]),
            (None, READY, &["RuntimeReady"]),
            (
                None,
                MISSING,
                &["!ConfigurationInvalid", "!RuntimeDegraded"],
            ),
            (Some(MISSING), MISSING, &[]),
            (
                Some(MISSING),
                GOING,
                &["RuntimeRecovered", "RuntimeProgressing"],
            ),
            (Some(MISSING), READY, &["RuntimeRecovered", "RuntimeReady"]),
            (Some(MISSING), UNTOLD, &["!RuntimeDegraded"]),
            (
                Some(UNTOLD),
                MISSING,
                &["!ConfigurationInvalid", "!RuntimeDegraded"],
            ),
            (Some(GOING), GOING, &[]),
            (Some(GOING), PENDING, &["RuntimeProgressing"]),
            (Some(GOING), READY, &["RuntimeReady"]),
            (Some(READY), GOING, &["RuntimeProgressing"]),
            (Some(READY), ZERO, &["RuntimeScaledToZero"]),
            (Some(ZERO), ZERO, &[]),
            (Some(ZERO), READY, &["RuntimeReady"]),
            (Some(GOING), LATE, &["!RuntimeDegraded"]),
            (Some(LATE), NO_PODS, &["!RuntimeDegraded"]),
            (
                Some(NO_PODS),
                GOING,
                &["RuntimeRecovered", "RuntimeProgressing"],
            ),
            (
                Some(LATE),
                ZERO,
                &["RuntimeRecovered", "RuntimeScaledToZero"],
            ),
        ];
        for (old, new, expected) in rows {
            let old = old.map(status_of);
            let news: Vec<String> = transitions(old.as_ref(), &status_of(*new))
                .into_iter()
                .map(|news| format!("{}{}", if news.is_warning { "!" } else { "" }, news.reason))
                .collect();
            assert_eq!(news, *expected, "{old:?} -> {new:?}");
        }
    }

    #[test]
    fn changed_message_alone_causes_no_event() {
        let old = status_of(LATE);
        let mut new = old.clone();
        for condition in new.conditions.iter_mut().flatten() {
            condition.message = "other words".to_owned();
        }
        assert_eq!(transitions(Some(&old), &new), []);
    }

    #[test]
    fn failed_reconcile_causes_a_warning_with_its_error() {
        let told = failure("the server is down");
        assert!(told.is_warning);
        assert_eq!(
            (told.reason.as_str(), told.note.as_str()),
            ("ReconciliationFailed", "the server is down")
        );
        assert_eq!(told.action, "ReconcileRuntime");
    }
}

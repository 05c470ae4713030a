//! Computes the four conditions of an AddonRepository. For each, the first case that applies wins.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED, SYNCED};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::text;
use windlass_status::NewCondition;

use super::{Attempt, Credentials, Inputs, Internal, has_status};
use crate::failure::Failure;
use crate::schedule::MAX_FAILURES;

const NOT_READ: &str = "The repository is not read while spec.suspend is true.";

#[derive(Clone, Debug)]
struct ReasonAndMessage {
    reason: String,
    message: String,
}

impl ReasonAndMessage {
    fn new(reason: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            message: message.into(),
        }
    }
}

/// Returns the conditions that apply, in the order Ready, Synced, Reconciling, Stalled.
pub(super) fn build_conditions(inputs: &Inputs<'_>, failures: i32) -> Vec<Condition> {
    let previous = inputs.current.conditions.as_deref().unwrap_or_default();
    let build = |type_: &str, status: Status, why: ReasonAndMessage| {
        NewCondition {
            type_,
            status,
            reason: &why.reason,
            message: why.message,
            observed_generation: Some(inputs.generation),
        }
        .build(previous, inputs.now)
    };
    let synced = match synced_status(inputs) {
        Some((status, why)) => Some(build(SYNCED, status, why)),
        None => inputs.stored_condition(SYNCED).cloned(),
    };
    let stalled = stalled_reason(inputs, failures);
    let (ready, mut why_ready) = ready_status(inputs, stalled.as_ref(), synced.as_ref());
    let reconciling = if stalled.is_some() {
        None
    } else {
        reconciling_reason(inputs, failures, ready, &why_ready, synced.as_ref())
    };
    if inputs.suspended && ready == Status::False {
        why_ready.message += &format!(" ({NOT_READ})");
    }
    let mut all = vec![build(READY, ready, why_ready)];
    all.extend(synced);
    all.extend(reconciling.map(|why| build(RECONCILING, Status::True, why)));
    all.extend(stalled.map(|why| build(STALLED, Status::True, why)));
    all
}

fn stalled_reason(inputs: &Inputs<'_>, failures: i32) -> Option<ReasonAndMessage> {
    if let Some((fault, message)) = &inputs.config {
        return Some(ReasonAndMessage::new(fault.reason(), message));
    }
    if let Internal::NotReady {
        reason,
        message,
        stalled: true,
    } = &inputs.internal
    {
        return Some(ReasonAndMessage::new(reason, message));
    }
    match &inputs.attempt {
        Attempt::None => {
            // Keep Stalled until the next attempt. Drop it while suspended, because no attempt would ever clear it.
            let stood = inputs.stored_condition(STALLED).filter(|stored| {
                !inputs.suspended
                    && has_status(Some(stored), Status::True)
                    && stored.observed_generation == Some(inputs.generation)
                    && !inputs.is_changed()
            });
            stood.map(|stored| ReasonAndMessage::new(&stored.reason, &stored.message))
        }
        Attempt::Failed(Failure::Terminal { fault, message }) => {
            Some(ReasonAndMessage::new(fault.reason(), message))
        }
        Attempt::Failed(Failure::Transient { message, .. } | Failure::Mismatch(message))
            if failures >= MAX_FAILURES =>
        {
            // The message has no count: the counter stops at five, and a terminal failure sets it to five.
            let message = format!("Attempts keep failing. Last error: {message}");
            Some(ReasonAndMessage::new(reasons::RETRIES_EXCEEDED, message))
        }
        Attempt::Failed(_) | Attempt::Read { .. } => None,
    }
}

fn ready_status(
    inputs: &Inputs<'_>,
    stalled: Option<&ReasonAndMessage>,
    synced: Option<&Condition>,
) -> (Status, ReasonAndMessage) {
    if let Credentials::NotReady(message) = &inputs.credentials {
        return (
            Status::False,
            ReasonAndMessage::new(reasons::AUXILIARY_RESOURCES_FAILED, message),
        );
    }
    if let Internal::NotReady {
        reason, message, ..
    } = &inputs.internal
    {
        return (Status::False, ReasonAndMessage::new(reason, message));
    }
    if let Some(why) = stalled {
        return (Status::False, why.clone());
    }
    let read_now = matches!(inputs.attempt, Attempt::Read { .. });
    if read_now || inputs.was_read() {
        let why = if inputs.suspended {
            ReasonAndMessage::new(reasons::SUSPENDED, NOT_READ)
        } else if synced.is_some_and(|synced| synced.reason == reasons::SYNC_FAILED) {
            ReasonAndMessage::new(
                reasons::SUCCESS,
                "The repository was read successfully before; see Synced for the last attempt.",
            )
        } else {
            ReasonAndMessage::new(reasons::SUCCESS, "The repository can be read.")
        };
        return (Status::True, why);
    }
    let failed = synced.filter(|synced| has_status(Some(synced), Status::False));
    let message = match failed {
        _ if inputs.suspended => {
            "The repository has not been read yet, and will not be while spec.suspend is true."
                .to_owned()
        }
        Some(failed) => format!("The repository has not been read yet: {}", failed.message),
        None => "The repository has not been read yet.".to_owned(),
    };
    (
        Status::Unknown,
        ReasonAndMessage::new(reasons::AWAITING_INITIAL_SYNC, message),
    )
}

fn reconciling_reason(
    inputs: &Inputs<'_>,
    failures: i32,
    ready: Status,
    why_ready: &ReasonAndMessage,
    synced: Option<&Condition>,
) -> Option<ReasonAndMessage> {
    if matches!(inputs.internal, Internal::NotReady { .. }) {
        return Some(ReasonAndMessage::new(
            condition_types::RECONCILING,
            &why_ready.message,
        ));
    }
    if let Credentials::NotReady(message) = &inputs.credentials {
        return Some(ReasonAndMessage::new(
            reasons::PROGRESSING_WITH_RETRY,
            message,
        ));
    }
    if ready == Status::True && has_status(synced, Status::True) {
        return None;
    }
    // The catalogue is out of sync. Reuse the message of Synced, which stays the same between attempts, so that the
    // status isn't written again.
    let not_synced = synced.filter(|synced| !has_status(Some(synced), Status::True));
    let cause = not_synced.map_or(&why_ready.message, |synced| &synced.message);
    if inputs.suspended {
        return Some(ReasonAndMessage::new(reasons::SUSPENDED, cause));
    }
    if failures > 0 {
        let message = format!("{failures} of {MAX_FAILURES} attempts failed. Last error: {cause}");
        return Some(ReasonAndMessage::new(
            reasons::PROGRESSING_WITH_RETRY,
            message,
        ));
    }
    let reason = not_synced.map_or(reasons::AWAITING_INITIAL_SYNC, |_| {
        reasons::PROGRESSING_WITH_RETRY
    });
    Some(ReasonAndMessage::new(reason, cause))
}

fn synced_status(inputs: &Inputs<'_>) -> Option<(Status, ReasonAndMessage)> {
    match &inputs.attempt {
        Attempt::None => None,
        Attempt::Failed(failure) => Some((
            Status::False,
            ReasonAndMessage::new(reasons::SYNC_FAILED, failure.to_string()),
        )),
        Attempt::Read {
            catalogue: Err(message),
            ..
        } => Some((
            Status::False,
            ReasonAndMessage::new(reasons::CATALOG_UPDATE_FAILED, message),
        )),
        Attempt::Read { found, .. } => {
            let mut message = "The AddonCharts match the repository.".to_owned();
            let pending = found.as_ref().map(|found| &found.pending);
            if let Some(pending) = pending.filter(|pending| pending.number > 0) {
                message += &format!(
                    " {} not read yet; the hub continues next time",
                    text::count_are(pending.number, "version")
                );
                message += &match &pending.cause {
                    Some(cause) => format!(". Last error: {cause}"),
                    None => ".".to_owned(),
                };
            }
            Some((
                Status::True,
                ReasonAndMessage::new(reasons::SUCCESS, message),
            ))
        }
    }
}

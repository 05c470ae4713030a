//! The processing clock of an Addon (see `windlass_status::clock`), which implements `spec.timeout`.
//!
//! The clock starts when the desired state changes, or when the Addon stops being ready. After the timeout, Ready gets
//! the reason `Timeout`, and the original reason moves into the message. The hub keeps reconciling, and the timeout
//! clears once the Addon is ready. An Addon that is being deleted never times out.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use windlass_api::addon::placed::AddonSpec;
use windlass_api::addon::{Addon, AddonStatus};
use windlass_api::class::GateReason;
use windlass_api::conditions::{BindingReason, RunCondition, Status};
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED};
use windlass_api::registry::reasons::CLUSTER_UNREACHABLE;
use windlass_api::{Condition, Time};
use windlass_status::clock::{Stored, deadline, is_over};
use windlass_status::conditions::{find, is_true};
use windlass_status::{Digest, NewCondition, duration};

/// The inputs of an Addon's processing clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// The digest of the desired state. The clock restarts when it changes.
    pub digest: Digest,
    /// The time that the Addon may take to become ready, or `None` for no limit.
    pub timeout: Option<SignedDuration>,
}

impl Terms {
    /// Computes the terms of an Addon. The digest covers the spec without its timeout, and the chosen render. `known`
    /// is the status with the results of this reconcile.
    #[must_use]
    pub fn of(addon: &Addon, known: &AddonStatus) -> Self {
        let text = addon.spec.timeout.as_deref();
        let spec = AddonSpec {
            timeout: None,
            ..addon.spec.clone()
        };
        // Serializing a struct of plain fields can't fail.
        let spec = serde_json::to_value(spec).unwrap_or(Value::Null);
        Self {
            digest: Digest::of_json(&json!({"spec": spec, "render": known.render_digest})),
            timeout: text.and_then(duration::parse),
        }
    }
}

/// Applies the timeout to an otherwise complete status. Returns the deadline, unless it has passed. `previous`
/// holds the earlier conditions.
pub(crate) fn apply_timeout(
    status: &mut AddonStatus,
    previous: &[Condition],
    generation: i64,
    terms: Terms,
    now: Timestamp,
) -> Option<Timestamp> {
    let conditions = status.conditions.as_deref().unwrap_or_default();
    // As for placements, time spent waiting for an unreachable or paused cluster or for a window doesn't count.
    // After a rollback, nothing is on its way.
    let pauses = [
        CLUSTER_UNREACHABLE,
        GateReason::WindowClosed.as_str(),
        GateReason::ClusterPaused.as_str(),
        RunCondition::RolledBack.as_str(),
    ];
    let is_done = is_true(conditions, READY)
        || find(conditions, READY).is_some_and(|ready| pauses.contains(&&*ready.reason));
    let stored = Stored {
        since: status.processing_since.as_ref().map(|since| since.0),
        digest: status.processing_digest.as_deref(),
    };
    let since = (!is_done).then(|| stored.since(terms.digest, now));
    status.processing_since = since.map(Time);
    status.processing_digest = Some(terms.digest.to_string());
    let ends = deadline(since?, terms.timeout)?;
    if !is_over(Some(ends), now) {
        return Some(ends);
    }
    set_timeout_conditions(status, previous, generation, terms.timeout?, now);
    None
}

/// Applies the timeout to a stored status, between two attempts. Returns the status, and the deadline unless it has
/// passed.
#[must_use]
pub fn again(
    known: &AddonStatus,
    generation: i64,
    terms: Terms,
    now: Timestamp,
) -> (AddonStatus, Option<Timestamp>) {
    let mut status = known.clone();
    let previous = known.conditions.as_deref().unwrap_or_default();
    let ends = apply_timeout(&mut status, previous, generation, terms, now);
    (status, ends)
}

fn set_timeout_conditions(
    status: &mut AddonStatus,
    previous: &[Condition],
    generation: i64,
    timeout: SignedDuration,
    now: Timestamp,
) {
    let reason = BindingReason::Timeout.as_str();
    let list = status.conditions.get_or_insert_default();
    let detail = match find(list, READY) {
        Some(ready) if ready.reason == reason => return,
        Some(ready) => format!("{}: {}", ready.reason, ready.message),
        None => "its state is not known yet".to_owned(),
    };
    let limit = format!(
        "Not ready within {} (spec.timeout)",
        duration::show(timeout)
    );
    let summary = status.summary.as_ref().unwrap_or(&detail);
    status.summary = Some(format!("{limit}: {summary}"));
    let message = format!("{limit}: {detail}");
    let build = |type_, status| {
        NewCondition {
            type_,
            status,
            reason,
            message: message.clone(),
            observed_generation: Some(generation),
        }
        .build(previous, now)
    };
    list.retain(|condition| ![READY, RECONCILING, STALLED].contains(&condition.type_.as_str()));
    list.insert(0, build(READY, Status::False));
    list.push(build(STALLED, Status::True));
}

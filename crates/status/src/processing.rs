//! The processing clock of a binding: measures how long a cluster has been in progress with its current content, and
//! whether that is too long. It is stored in the binding's status, so that it survives a restart.
//!
//! Time during which a cluster was unreachable does not count: the clock starts at `processingSince`, or when the
//! cluster came back if that is later. There is also no timeout for a cluster that may have stopped answering in the
//! meantime: it must report again after the time has passed.
//!
//! The first matching row applies, for a binding and its new progress:
//!
//! | condition | clock | too long | check again |
//! |---|---|---|---|
//! | nothing is in progress: the binding waits for its turn, was left unchanged, or is being deleted | stops | no | on an event |
//! | every stage of the chain is passed | stops | no | on an event |
//! | the clock is stopped, or is about another digest | starts now | then as below | |
//! | there is no limit | continues | no | on an event |
//! | the cluster is unreachable | continues | as reported before | on an event |
//! | the time has not passed | continues | no | when it has |
//! | the cluster has reported since, or the timeout was already reported | continues | yes | on an event |
//! | otherwise | continues | no | when the cluster reports |

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::{BindingStatus, Progress};
use windlass_api::conditions::{BindingReason, Stage, Status};
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types;
use windlass_api::{Condition, Time};

use crate::clock::{self, Stored};
use crate::conditions::{self, NewCondition};
use crate::digest::Digest;
use crate::duration;

/// The state of the connection to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contact {
    /// Since when the cluster has been reachable; none while it is unreachable.
    pub reachable_since: Option<Timestamp>,
    /// When the cluster last reported; none if it never did.
    pub heard: Option<Timestamp>,
}

/// Since when a cluster has been reachable: when its condition Healthy became True. None while it is unreachable.
#[must_use]
pub fn reachable_since(cluster: &MemberCluster) -> Option<Timestamp> {
    let list = cluster.status.as_ref()?.conditions.as_deref()?;
    let healthy = conditions::find(list, condition_types::HEALTHY)?;
    (conditions::status(healthy) == Status::True).then_some(healthy.last_transition_time.0)
}

/// The inputs for computing a binding's processing clock.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The last written status.
    pub previous: &'a BindingStatus,
    /// Digest of the content that the cluster received; none if nothing is in progress there.
    pub digest: Option<Digest>,
    /// The stages that the cluster must pass, in order.
    pub chain: &'a [Stage],
    /// How long that may take; `None` means no limit.
    pub timeout: Option<SignedDuration>,
    /// The state of the connection.
    pub contact: Contact,
    /// Generation of the binding, which new conditions get.
    pub generation: Option<i64>,
    /// The current time.
    pub now: Timestamp,
}

/// When to check a clock again if nothing changes before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wake {
    /// Check again only when an event arrives.
    Event,
    /// Check again at the given time.
    At(Timestamp),
    /// Check again when the cluster reports. The deadline has passed, but the cluster may be unreachable.
    WhenHeard,
}

/// The state of a clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// When the clock started, in whole seconds; none while it is stopped.
    pub since: Option<Timestamp>,
    /// The digest that the clock measures; none while it is stopped.
    pub digest: Option<String>,
    /// The first stage that is not passed, if it has exceeded the timeout.
    pub timed_out: Option<Stage>,
    /// When to check again.
    pub wake: Wake,
}

/// Computes the state of a binding's processing clock.
#[must_use]
pub(crate) fn clock(facts: &Facts<'_>, progress: Progress) -> Clock {
    let open = facts
        .chain
        .iter()
        .copied()
        .find(|it| !progress.has_passed(*it));
    let (Some(digest), Some(open)) = (facts.digest, open) else {
        return Clock {
            since: None,
            digest: None,
            timed_out: None,
            wake: Wake::Event,
        };
    };
    let running = running_since(facts.previous, digest);
    let since = stored(facts.previous).since(digest, facts.now);
    let was = running.is_some() && has_reported_timeout(facts, digest);
    let (is_over, wake) = match (facts.timeout, facts.contact.reachable_since) {
        (None, _) => (false, Wake::Event),
        (Some(_), None) => (was, Wake::Event),
        (timeout, Some(reachable)) => match clock::deadline(since.max(reachable), timeout) {
            None => (false, Wake::Event),
            Some(deadline) if !clock::is_over(Some(deadline), facts.now) => {
                (false, Wake::At(deadline))
            }
            Some(deadline) if was || facts.contact.heard >= Some(deadline) => (true, Wake::Event),
            Some(_) => (false, Wake::WhenHeard),
        },
    };
    Clock {
        since: Some(since),
        digest: Some(digest.to_string()),
        timed_out: is_over.then_some(open),
        wake,
    }
}

/// Adds the clock to an otherwise complete status. After a timeout, the first condition that is not True reports it,
/// together with its own message.
pub fn apply_timeout(status: &mut BindingStatus, facts: &Facts<'_>) -> Wake {
    let clock = clock(facts, status.state.progress);
    let list = status.conditions.get_or_insert_default();
    if let (Some(stage), Some(timeout)) = (clock.timed_out, facts.timeout) {
        status.state.timed_out = true;
        status.state.observed_generation = facts.generation;
        let position = list.iter().position(|c| c.type_ == stage.as_str());
        let reported = position.and_then(|position| list.get(position));
        let built = timeout_condition(facts, stage, timeout, reported);
        match position.and_then(|position| list.get_mut(position)) {
            Some(place) => *place = built,
            None => list.push(built),
        }
    }
    status.processing_since = clock.since.map(Time);
    status.processing_digest = clock.digest;
    clock.wake
}

/// The clock in a written status.
#[must_use]
pub(crate) fn stored(status: &BindingStatus) -> Stored<'_> {
    Stored {
        since: status.processing_since.as_ref().map(|since| since.0),
        digest: status.processing_digest.as_deref(),
    }
}

/// Since when the clock of a status has been running for this digest.
#[must_use]
pub fn running_since(status: &BindingStatus, digest: Digest) -> Option<Timestamp> {
    stored(status).running_about(digest)
}

/// Whether a condition reports a timeout.
#[must_use]
pub fn is_timeout(condition: &Condition) -> bool {
    conditions::status(condition) == Status::False
        && BindingReason::parse(&condition.reason) == Some(BindingReason::Timeout)
}

/// Whether a timeout was reported for exactly this digest. A clock may run for a digest that has no other report yet.
fn has_reported_timeout(facts: &Facts<'_>, digest: Digest) -> bool {
    let previous = facts.previous;
    previous.state.timed_out
        && match &previous.observed_digest {
            Some(observed) => digest.is(observed),
            None => previous.state.observed_generation == facts.generation,
        }
}

fn timeout_condition(
    facts: &Facts<'_>,
    stage: Stage,
    timeout: SignedDuration,
    reported: Option<&Condition>,
) -> Condition {
    let reported_text = reported.map_or("nothing was reported", |reported| &reported.message);
    let message = format!(
        "Not ready within {} (the placement's spec.strategy.timeout): {reported_text}",
        duration::show(timeout)
    );
    let is_false = |condition: &&Condition| conditions::status(condition) == Status::False;
    // The condition may have been False for another reason before.
    let before = reported.filter(is_false).or_else(|| {
        let list = facts.previous.conditions.as_deref().unwrap_or_default();
        conditions::find(list, stage.as_str())
    });
    let new = NewCondition {
        type_: stage.as_str(),
        status: Status::False,
        reason: BindingReason::Timeout.as_str(),
        message,
        observed_generation: facts.generation,
    };
    new.build(before.map_or(&[], std::slice::from_ref), facts.now)
}

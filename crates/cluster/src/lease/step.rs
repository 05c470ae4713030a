//! Decides what a contender for the lease does next. Pure: times are parameters.
//!
//! Three rules prevent two leaders at the same time, however late answers are and whatever the wall clocks show:
//!
//! 1. Every write is a compare-and-swap: a create if there is no lease, or a replace of the version that was read.
//! 2. The holder counts from *before* it sent its last successful write, and is the leader only for the renew
//!    deadline.
//! 3. The others count from *after* they saw the holder's record change, by their own monotonic clocks, for the
//!    duration in the record. The time in the record is only checked for changes.
//!
//! The renew deadline is shorter than the duration. This is safe for clocks whose speeds differ by less than that
//! ratio. The rules do not protect against an administrator who deletes or empties a lease in use: that means "take
//! it now".

use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::core::ObjectMeta;

use crate::clock::Instant;
pub use crate::timing::Timing;

/// How long after its renew deadline a leader keeps trying to renew. Then its process ends.
const LONGEST_OUTAGE: Duration = Duration::from_secs(60);

/// A contender, and its lease.
#[derive(Clone, Debug)]
pub struct Contender {
    /// Namespace of the lease.
    pub namespace: String,
    /// Name of the lease.
    pub name: String,
    /// A unique name. Even the same process has another one after a restart.
    pub identity: String,
    /// The lease duration, renew deadline and retry period.
    pub timing: Timing,
}

/// Identifies a state of the lease.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LeaseRecord {
    holder: String,
    renewed: Option<Timestamp>,
    transitions: i32,
    version: String,
}

impl LeaseRecord {
    fn of(lease: &Lease) -> Self {
        let spec = lease.spec.clone().unwrap_or_default();
        Self {
            holder: spec.holder_identity.unwrap_or_default(),
            renewed: spec.renew_time.map(|time| time.0),
            transitions: spec.lease_transitions.unwrap_or_default(),
            version: lease.metadata.resource_version.clone().unwrap_or_default(),
        }
    }
}

/// A record, and since when it is known to be unchanged.
#[derive(Clone, Debug)]
struct UnchangedLease {
    record: LeaseRecord,
    since: Instant,
    promised: Duration,
}

/// What a contender knows about the lease.
#[derive(Clone, Debug)]
pub(crate) struct LeaseState {
    contender: Contender,
    /// The last read lease; none if there was none.
    lease: Option<Lease>,
    /// When the lease was read; none if it may have changed since.
    observed_at: Option<Instant>,
    /// The last record. It is kept after the lease is deleted, because the holder may still be the leader.
    seen: Option<UnchangedLease>,
    /// When our last successful write was sent.
    led: Option<Instant>,
    /// The renew time in our last successful write.
    renewed: Option<Timestamp>,
    /// After a failure, the earliest time for the next attempt.
    pause: Option<Instant>,
    /// The last attempts got no answer. The server may have been restored in the meantime.
    is_away: bool,
}

/// How an attempt failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failed {
    /// Another process was faster. The lease must be read again.
    Raced,
    /// The server did not respond, or rejected the request.
    Outage,
}

/// Why a process has lost leadership.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Loss {
    /// Another process holds the lease, or none does.
    #[error("{0:?} has taken the lease")]
    Taken(String),
    /// The lease was not renewed for too long. A new process reads credentials and certificates again, and knows what
    /// its clocks have missed.
    #[error("the lease could not be renewed for {} s", .0.as_secs())]
    Outage(Duration),
    /// The lease was deleted in the meantime, so another process may have been the leader.
    #[error("the lease was deleted while it could not be renewed")]
    Deleted,
    /// The lease has the state from before the last renewal, so the state that this process knows may be wrong.
    #[error("the API server was restored to an earlier state")]
    Restored,
}

/// What to do next.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    /// Wait until this time, or until the lease changes.
    Wait(Instant),
    /// Read the lease, then call [`LeaseState::observe`] or [`LeaseState::failed`].
    Look,
    /// Write this lease: create it if it has no resourceVersion, otherwise replace that version. Then call
    /// [`LeaseState::wrote`] or [`LeaseState::failed`].
    Write(Box<Lease>),
    /// Stop working at once. This is final.
    Resign(Loss),
}

impl LeaseState {
    /// The initial state.
    #[must_use]
    pub(crate) fn new(contender: Contender) -> Self {
        Self {
            contender,
            lease: None,
            observed_at: None,
            seen: None,
            led: None,
            renewed: None,
            pause: None,
            is_away: false,
        }
    }

    /// Records the lease that was read. `at` is when the answer arrived, not when the request was sent.
    pub(crate) fn observe(&mut self, lease: Option<Lease>, at: Instant) {
        if let Some(lease) = &lease {
            self.observe_record(lease, at);
        }
        self.lease = lease;
        self.observed_at = Some(at);
        self.pause = None;
    }

    /// Records a successful write of ours, which returned `lease`. `sent` is a time before the request was sent.
    pub(crate) fn wrote(&mut self, lease: Lease, sent: Instant) {
        self.observe_record(&lease, sent);
        self.renewed = self.seen.as_ref().and_then(|seen| seen.record.renewed);
        self.lease = Some(lease);
        self.observed_at = Some(sent);
        self.led = Some(sent);
        self.pause = None;
        self.is_away = false;
    }

    /// An attempt that started at `began` has failed, or its result is unknown.
    pub(crate) fn failed(&mut self, failed: Failed, began: Instant) {
        let retry = self.contender.timing.retry();
        self.observed_at = None;
        // A leader writes nothing until it has an answer, so it retries soon after the first failure.
        let is_first = self.led.is_some() && !self.is_away;
        self.pause = Some(match failed {
            Failed::Outage if !is_first => began + retry,
            Failed::Raced | Failed::Outage => began + retry / 10,
        });
        self.is_away |= failed == Failed::Outage;
    }

    /// The lease has changed, so the last read may be outdated.
    pub(crate) fn invalidate(&mut self) {
        self.observed_at = None;
    }

    /// Until when this process can act as the leader, unless the lease is renewed; none if it never was the leader.
    /// If the time has passed, it can act again after a successful renewal.
    #[must_use]
    pub(crate) fn leads_until(&self) -> Option<Instant> {
        self.led
            .map(|led| led + self.contender.timing.renew_deadline())
    }

    /// As [`Self::leads_until`], but only if that time has not passed; none if this process can't act now.
    #[must_use]
    pub(crate) fn acts_until(&self, now: Instant) -> Option<Instant> {
        self.leads_until().filter(|until| now < *until)
    }

    /// The last known holder of the lease; none if there was none.
    #[must_use]
    pub(crate) fn holder(&self) -> Option<&str> {
        let seen = self.seen.as_ref()?;
        Some(seen.record.holder.as_str()).filter(|holder| !holder.is_empty())
    }

    /// The lease to write so that another process can take it at once; none if this process does not hold it. Use
    /// this only after all work that depends on the lease has ended.
    #[must_use]
    pub(crate) fn released(&self, wall: Timestamp) -> Option<Lease> {
        if self.holder() != Some(&self.contender.identity) {
            return None;
        }
        let mut lease = self.lease.clone()?;
        let spec = lease.spec.get_or_insert_default();
        spec.holder_identity = Some(String::new());
        spec.lease_duration_seconds = Some(1);
        spec.acquire_time = Some(MicroTime(wall));
        spec.renew_time = Some(MicroTime(wall));
        Some(lease)
    }

    fn observe_record(&mut self, lease: &Lease, at: Instant) {
        let record = LeaseRecord::of(lease);
        if self.seen.as_ref().is_some_and(|seen| seen.record == record) {
            return;
        }
        let promised = lease
            .spec
            .as_ref()
            .and_then(|spec| spec.lease_duration_seconds)
            .and_then(|seconds| u64::try_from(seconds).ok())
            .filter(|seconds| *seconds > 0)
            .map_or(self.contender.timing.lease(), Duration::from_secs);
        self.seen = Some(UnchangedLease {
            record,
            since: at,
            promised,
        });
    }

    /// Why this process has lost leadership, if it has.
    fn loss_reason(&self, now: Instant) -> Option<Loss> {
        let deadline = self.leads_until()?;
        if self.holder() != Some(&self.contender.identity) {
            return Some(Loss::Taken(self.holder().unwrap_or_default().to_owned()));
        }
        if self.observed_at.is_some() && self.lease.is_none() && (self.is_away || now >= deadline) {
            return Some(Loss::Deleted);
        }
        if now >= deadline + LONGEST_OUTAGE {
            return Some(Loss::Outage(LONGEST_OUTAGE));
        }
        let renewed = self.seen.as_ref().and_then(|seen| seen.record.renewed);
        (renewed < self.renewed).then_some(Loss::Restored)
    }

    /// When the lease is free; none if it is free now. It is free if there never was one, if it was released, if this
    /// process holds it (after a lost answer), or if the holder's time has passed.
    fn free_at(&self) -> Option<Instant> {
        let seen = self.seen.as_ref()?;
        let holder = &seen.record.holder;
        (!holder.is_empty() && *holder != self.contender.identity)
            .then(|| seen.since + seen.promised)
    }

    /// The lease with this process as the holder.
    fn lease_held_by_us(&self, wall: Timestamp) -> Box<Lease> {
        let Contender {
            namespace,
            name,
            identity,
            timing,
        } = &self.contender;
        let mut lease = self.lease.clone().unwrap_or_else(|| Lease {
            metadata: ObjectMeta {
                name: Some(name.clone()),
                namespace: Some(namespace.clone()),
                ..Default::default()
            },
            spec: None,
        });
        let is_new = lease.spec.is_none();
        let spec = lease.spec.get_or_insert_default();
        let is_ours = spec.holder_identity.as_ref() == Some(identity);
        let renew = MicroTime(next_renew_time(wall, spec, is_ours));
        if !is_ours {
            spec.holder_identity = Some(identity.clone());
            spec.acquire_time = Some(renew.clone());
            let transitions = spec.lease_transitions.unwrap_or_default();
            spec.lease_transitions = Some(transitions.saturating_add(i32::from(!is_new)));
        }
        spec.renew_time = Some(renew);
        spec.lease_duration_seconds = i32::try_from(timing.lease().as_secs()).ok();
        Box::new(lease)
    }
}

/// A time that differs from the one in the record. A write that changes nothing gets no new version, so nobody would
/// see the renewal. The times of one holder always increase, even if its clock is set back.
fn next_renew_time(wall: Timestamp, spec: &LeaseSpec, is_ours: bool) -> Timestamp {
    let Some(MicroTime(last)) = &spec.renew_time else {
        return wall;
    };
    let (last, now) = (last.as_microsecond(), wall.as_microsecond());
    if now == last || is_ours && now < last {
        return Timestamp::from_microsecond(last + 1).unwrap_or(wall);
    }
    wall
}

/// Decides the next step. The first matching row applies:
///
/// | state | step |
/// |---|---|
/// | this process is the leader, but the lease has another holder or none | step down |
/// | the same, and the lease was deleted after the renew deadline or while the server was away | step down |
/// | this process could not renew the lease for a minute | step down |
/// | this process is the leader, but the lease has the state from before the last renewal: the server was restored | step down |
/// | an attempt has just failed | wait for the retry period; after a leader's first failure, for a tenth of it |
/// | the state of the lease is unknown | look |
/// | this process is the leader, and the retry period has passed | renew |
/// | this process is the leader | wait for that |
/// | there is no lease and never was one; or it was released, belongs to this process, or its holder's time has passed | acquire |
/// | the retry period has passed | look |
/// | otherwise | wait for that, or for the end of the holder's time |
///
/// If a leader could not renew before the renew deadline, it does nothing ([`LeaseState::leads_until`]) except trying
/// to renew. If the lease still names it, no other process was the leader in between, because names are unique.
#[must_use]
pub(crate) fn step(state: &LeaseState, now: Instant, wall: Timestamp) -> Step {
    let timing = &state.contender.timing;
    if let Some(loss) = state.loss_reason(now) {
        return Step::Resign(loss);
    }
    if let Some(pause) = state.pause.filter(|pause| now < *pause) {
        let deadline = state.acts_until(now);
        return Step::Wait(deadline.map_or(pause, |deadline| deadline.min(pause)));
    }
    let Some(observed_at) = state.observed_at else {
        return Step::Look;
    };
    if let Some(led) = state.led {
        let due = led + timing.retry();
        return if now < due {
            Step::Wait(due)
        } else {
            Step::Write(state.lease_held_by_us(wall))
        };
    }
    let Some(free) = state.free_at().filter(|free| now < *free) else {
        return Step::Write(state.lease_held_by_us(wall));
    };
    let due = observed_at + timing.retry();
    if now < due {
        Step::Wait(due.min(free))
    } else {
        Step::Look
    }
}

#[cfg(test)]
mod tests;

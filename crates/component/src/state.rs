//! The state machine of a component. Pure.
//!
//! A reconcile calls [`open`] before it applies anything, and [`close`] with the outcome. The first matching row
//! applies. *Late* means that the clock ([`windlass_status::clock`]) had reached the timeout when the reconcile began.
//! *Poll* means a delay from [`crate::backoff`].
//!
//! | # | event | `processingDigest` | `processingSince` | state, reason | requeue |
//! |---|---|---|---|---|---|
//! | 1 | first seen | – | – | Pending, FirstSeen | now |
//! | 2 | transient error in a reference | – | starts¹ | Pending, Retrying; late: Timeout | missing: 10 s; else as 7 |
//! | 3 | the digest changed | new | now | Pending, Restarting; unchanged for the first digest | now² |
//! | 4 | the finalizer was added | – | – | – | now |
//! | 5 | some objects are not ready | – | starts | Processing, Processing | poll |
//! | 6 | the same, late | – | – | Error, Timeout | poll |
//! | 7 | transient error | – | starts | Pending, Retrying | the error's delay, or the retry interval³ |
//! | 8 | the same, late | – | – | Pending, Timeout | the same |
//! | 9 | any other error | – | starts | Error, Error | the queue's backoff |
//! | 10 | the same, late | – | – | Error, Timeout | the queue's backoff |
//! | 11 | all are ready, and the clock was running | – | cleared | Ready, Ready | now, once |
//! | 12 | all are ready, and the clock was stopped | – | – | Ready, Ready | requeue interval |
//! | 13 | some objects are no longer ready | as rows 5 to 10 | | | |
//! | 14 | it is being deleted | cleared | cleared | Deleting or DeletionPending; never Timeout | see [`Deletion`] |
//!
//! ¹ *starts*: a running clock continues, and a stopped clock starts now. In row 2 it does not start before the first
//! digest.
//!
//! ² This resets the polling backoff. If the previous reconcile also restarted, the controller polls instead.
//!
//! ³ An outage uses the queue's backoff.
//!
//! While the clock runs, the controller reconciles at the deadline at the latest, so it reports a timeout on time.
//!
//! A component that is no longer ready can time out, too (row 13).

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use windlass_api::Time;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::{READY, RECONCILING, STALLED};
use windlass_api::registry::reasons;
use windlass_status::clock::{self, Stored};
use windlass_status::{Digest, NewCondition, conditions, duration};

use crate::error::Error;
use crate::status::{ComponentStatus, Reason, State};

/// Retry delay for a missing reference, unless a watch reports it sooner.
pub const MISSING_AGAIN: Duration = Duration::from_secs(10);
/// How long a status may go without a new `lastObservedAt`.
pub const OBSERVED_EVERY: SignedDuration = SignedDuration::from_mins(5);

/// The timeout and the requeue intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Time allowed to become ready after the digest changes.
    pub timeout: Duration,
    /// Interval between reconciles of a ready component.
    pub requeue: Duration,
    /// Retry delay after a transient error.
    pub retry: Duration,
}

/// The input of a reconcile.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The status as it was last written.
    pub previous: &'a ComponentStatus,
    /// Generation of the component.
    pub generation: i64,
    /// The timeout and the requeue intervals.
    pub timing: Timing,
    /// When the reconcile began.
    pub now: Timestamp,
}

/// The outcome of a reconcile.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The finalizer was added.
    FinalizerAdded,
    /// Not all objects are ready.
    NotReady {
        /// The wait reason.
        waits_for: String,
        /// Whether the inventory has changed.
        progress: bool,
    },
    /// All objects are ready, and nothing had to be done.
    Ready,
    /// The reconcile failed.
    Failed(Error),
    /// The component is suspended.
    Suspended,
    /// The component is being deleted.
    Deletion(Deletion),
}

/// The state of a deletion.
#[derive(Clone, Debug, PartialEq)]
pub enum Deletion {
    /// Objects are being deleted.
    Processing {
        /// The objects that the deletion waits for.
        waits_for: String,
        /// Whether the inventory has changed.
        progress: bool,
    },
    /// Somebody else blocks the deletion.
    Blocked(String),
    /// The deletion failed.
    Failed(Error),
}

/// When to reconcile again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Immediately.
    Now,
    /// After this delay, plus 1 to 5% of jitter.
    After(Duration),
    /// After the next polling delay ([`crate::backoff`]) for this activity.
    Ladder {
        /// A different activity resets the backoff.
        activity: Reason,
        /// Resets the backoff, because the inventory has changed.
        restart: bool,
    },
    /// After the queue's backoff, but no sooner than this delay.
    Backoff(Option<Duration>),
}

/// The status and the requeue that result from a reconcile.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// The status to write. It equals the previous status if nothing has changed.
    pub status: ComponentStatus,
    /// When to reconcile again.
    pub next: Next,
}

/// Evaluates rows 1 to 3 of the module's table. Returns a decision if the reconcile ends before it applies anything.
/// `loaded` is the component's digest, or the error from loading its references.
#[must_use]
pub fn open(view: &View<'_>, loaded: &Result<Digest, Error>) -> Option<Decision> {
    if view.previous.observed_generation.unwrap_or(0) <= 0 {
        let summary = StateSummary::new(
            State::Pending,
            Reason::FirstSeen,
            "Found for the first time",
        );
        return Some(view.build_decision(
            &summary,
            ProcessingClockFields::of(view.previous),
            Next::Now,
        ));
    }
    match loaded {
        Err(error) => Some(view.decide_failed(error)),
        Ok(digest) if has_digest(view.previous, *digest) => None,
        Ok(digest) => {
            let message = "The desired state has changed; processing starts again";
            let summary = StateSummary::new(State::Pending, Reason::Restarting, message);
            let clock = ProcessingClockFields {
                digest: Some(digest.to_string()),
                since: Some(conditions::time(view.now).0),
            };
            // A component whose spec or references differ on every read must not keep a worker busy.
            let was = view.previous.ready().map(|ready| ready.reason.as_str());
            let next = match was == Some(Reason::Restarting.as_str()) {
                true => Next::Ladder {
                    activity: Reason::Restarting,
                    restart: false,
                },
                false => Next::Now,
            };
            let mut decision = view.build_decision(&summary, clock, next);
            if view.previous.processing_digest.is_none() && view.previous.ready().is_some() {
                // The first digest is not a restart, so keep the previous state and conditions.
                decision.status.state = view.previous.state;
                decision
                    .status
                    .conditions
                    .clone_from(&view.previous.conditions);
            }
            decision.status.revision = Some(view.previous.revision.unwrap_or(0).saturating_add(1));
            Some(decision)
        }
    }
}

/// Evaluates rows 4 to 14 of the module's table. Call it with a `view` for which [`open`] returned `None`.
#[must_use]
pub fn close(view: &View<'_>, outcome: &Outcome) -> Decision {
    match outcome {
        Outcome::FinalizerAdded => Decision {
            status: view.previous.clone(),
            next: Next::Now,
        },
        Outcome::NotReady {
            waits_for,
            progress,
        } => {
            let next = Next::Ladder {
                activity: Reason::Processing,
                restart: *progress,
            };
            view.decide_not_ready(State::Processing, Reason::Processing, waits_for, next)
        }
        Outcome::Ready => view.decide_ready(),
        Outcome::Failed(error) => view.decide_failed(error),
        Outcome::Suspended => {
            let summary =
                StateSummary::new(State::Pending, Reason::Suspended, "Suspended by its spec");
            view.build_decision(
                &summary,
                ProcessingClockFields::stopped(view.previous),
                Next::After(view.timing.requeue),
            )
        }
        Outcome::Deletion(deletion) => view.decide_deleting(deletion),
    }
}

/// Whether a status refers to this digest.
fn has_digest(status: &ComponentStatus, digest: Digest) -> bool {
    let about = status.processing_digest.as_deref();
    about.is_some_and(|about| digest.is(about))
}

/// The state, reason and message to report.
struct StateSummary {
    state: State,
    reason: Reason,
    message: String,
}

impl StateSummary {
    fn new(state: State, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            state,
            reason,
            message: message.into(),
        }
    }
}

/// The clock fields of the new status.
#[derive(Clone)]
struct ProcessingClockFields {
    digest: Option<String>,
    since: Option<Timestamp>,
}

impl ProcessingClockFields {
    fn of(status: &ComponentStatus) -> Self {
        Self {
            digest: status.processing_digest.clone(),
            since: status.processing_since.as_ref().map(|since| since.0),
        }
    }

    fn stopped(status: &ComponentStatus) -> Self {
        Self {
            since: None,
            ..Self::of(status)
        }
    }

    /// Continues or starts the clock. It does not start before the first digest.
    fn running(status: &ComponentStatus, now: Timestamp) -> Self {
        let clock = Self::of(status);
        let about: Option<Digest> = clock.digest.as_deref().and_then(|text| text.parse().ok());
        let stored = Stored {
            since: clock.since,
            digest: clock.digest.as_deref(),
        };
        let since = about.map(|digest| stored.since(digest, now));
        Self { since, ..clock }
    }
}

impl View<'_> {
    /// Runs the clock for a component that is not ready. Reports the given state, or a timeout after the deadline.
    fn decide_not_ready(
        &self,
        state: State,
        reason: Reason,
        message: &str,
        next: Next,
    ) -> Decision {
        let clock = ProcessingClockFields::running(self.previous, self.now);
        let summary = if clock::is_over(self.deadline(&clock), self.now) {
            let state = match state {
                State::Pending => State::Pending,
                _ => State::Error,
            };
            let limit =
                SignedDuration::try_from(self.timing.timeout).unwrap_or(SignedDuration::MAX);
            let message = format!("Not ready within {}: {message}", duration::show(limit));
            StateSummary::new(state, Reason::Timeout, message)
        } else {
            StateSummary::new(state, reason, message)
        };
        self.build_decision(&summary, clock, next)
    }

    fn decide_failed(&self, error: &Error) -> Decision {
        let (state, reason) = if error.is_transient() {
            (State::Pending, Reason::Retrying)
        } else {
            (State::Error, Reason::Error)
        };
        self.decide_not_ready(
            state,
            reason,
            &error.to_string(),
            self.retry_after_error(error),
        )
    }

    /// When to retry after an error.
    fn retry_after_error(&self, error: &Error) -> Next {
        match error {
            Error::Retriable { after, .. } => Next::After(after.unwrap_or(self.timing.retry)),
            Error::Missing(_) => Next::After(MISSING_AGAIN),
            Error::Outage { after, .. } => Next::Backoff(*after),
            Error::Failed(_) => Next::Backoff(None),
        }
    }

    fn decide_ready(&self) -> Decision {
        let summary = StateSummary::new(
            State::Ready,
            Reason::Ready,
            "All objects exist and are ready",
        );
        let ran = self.previous.processing_since.is_some();
        let next = if ran {
            Next::Now
        } else {
            Next::After(self.timing.requeue)
        };
        let mut decision = self.build_decision(
            &summary,
            ProcessingClockFields::stopped(self.previous),
            next,
        );
        let was_ready = self.previous.state == Some(State::Ready);
        decision.status.applied_generation = Some(self.generation);
        if !was_ready || self.previous.applied_generation != Some(self.generation) {
            decision.status.last_applied_at = Some(conditions::time(self.now));
        }
        decision.status = settled(self.previous, decision.status, self.now);
        decision
    }

    fn decide_deleting(&self, deletion: &Deletion) -> Decision {
        let (state, reason, message, next) = match deletion {
            Deletion::Processing {
                waits_for,
                progress,
            } => {
                let next = Next::Ladder {
                    activity: Reason::DeletionProcessing,
                    restart: *progress,
                };
                (
                    State::Deleting,
                    Reason::DeletionProcessing,
                    waits_for.clone(),
                    next,
                )
            }
            Deletion::Blocked(by) => {
                let next = Next::Ladder {
                    activity: Reason::DeletionBlocked,
                    restart: false,
                };
                (State::Deleting, Reason::DeletionBlocked, by.clone(), next)
            }
            Deletion::Failed(error) => {
                let (state, reason) = if error.is_transient() {
                    (State::DeletionPending, Reason::DeletionRetrying)
                } else {
                    (State::Error, Reason::Error)
                };
                (
                    state,
                    reason,
                    error.to_string(),
                    self.retry_after_error(error),
                )
            }
        };
        let clock = ProcessingClockFields {
            digest: None,
            since: None,
        };
        self.build_decision(&StateSummary::new(state, reason, message), clock, next)
    }

    fn deadline(&self, clock: &ProcessingClockFields) -> Option<Timestamp> {
        // A timeout that overflows means no deadline.
        let timeout = SignedDuration::try_from(self.timing.timeout).ok();
        clock::deadline(clock.since?, timeout)
    }

    fn build_decision(
        &self,
        summary: &StateSummary,
        clock: ProcessingClockFields,
        next: Next,
    ) -> Decision {
        let deadline = self.deadline(&clock);
        let status = ComponentStatus {
            observed_generation: Some(self.generation),
            processing_digest: clock.digest,
            processing_since: clock.since.map(Time),
            processing_deadline: deadline.map(Time),
            conditions: Some(self.conditions(summary)),
            state: Some(summary.state),
            ..self.previous.clone()
        };
        Decision {
            status: settled(self.previous, status, self.now),
            next,
        }
    }

    /// The Ready condition, and the conditions that kstatus needs.
    fn conditions(&self, summary: &StateSummary) -> Vec<windlass_api::Condition> {
        let ready = match summary.state {
            State::Ready => Status::True,
            State::Error => Status::False,
            State::Processing | State::Pending | State::Deleting | State::DeletionPending => {
                Status::Unknown
            }
        };
        let mut all = vec![(READY, ready, summary.reason.as_str())];
        match summary.reason {
            Reason::Timeout => all.push((STALLED, Status::True, Reason::Timeout.as_str())),
            Reason::Error => all.push((RECONCILING, Status::True, reasons::PROGRESSING_WITH_RETRY)),
            Reason::FirstSeen | Reason::Processing | Reason::Restarting | Reason::Retrying => {
                all.push((RECONCILING, Status::True, summary.reason.as_str()));
            }
            Reason::Ready
            | Reason::Suspended
            | Reason::DeletionProcessing
            | Reason::DeletionBlocked
            | Reason::DeletionRetrying => {}
        }
        let previous = self.previous.conditions.as_deref().unwrap_or_default();
        all.into_iter()
            .map(|(type_, status, reason)| {
                let new = NewCondition {
                    type_,
                    status,
                    reason,
                    message: summary.message.clone(),
                    observed_generation: Some(self.generation),
                };
                new.build(previous, self.now)
            })
            .collect()
    }
}

/// Updates `lastObservedAt` if anything else in the status has changed, and otherwise every five minutes.
#[must_use]
pub fn settled(
    previous: &ComponentStatus,
    mut status: ComponentStatus,
    now: Timestamp,
) -> ComponentStatus {
    status
        .last_observed_at
        .clone_from(&previous.last_observed_at);
    let is_fresh = previous
        .last_observed_at
        .as_ref()
        .is_some_and(|at| now.duration_since(at.0) < OBSERVED_EVERY);
    if status != *previous || !is_fresh {
        status.last_observed_at = Some(conditions::time(now));
    }
    status
}

//! Computes the status of an AddonRepository with a pure function. `docs/reference/addon-diagnostics.md` explains the
//! status to users.
//!
//! | condition | first case that applies | status, reason |
//! |---|---|---|
//! | Stalled | the spec is invalid | True, the fault |
//! | | the internal repository is stalled | True, its reason |
//! | | no attempt in this reconcile, not suspended, and already stalled for this spec | unchanged |
//! | | a terminal failure | True, the fault |
//! | | five consecutive failures | True, `RetriesExceeded` |
//! | | otherwise | absent |
//! | Ready | the credentials are unusable | False, `AuxiliaryResourcesFailed` |
//! | | the internal repository is not ready | False, its reason |
//! | | stalled | False, the same reason |
//! | | read now, or earlier with the same spec and credentials (the latch) | True, `Success` or `Suspended` |
//! | | otherwise | Unknown, `AwaitingInitialSync` |
//! | Reconciling | stalled | absent |
//! | | the internal repository is not ready | True, `Reconciling` |
//! | | the credentials are unusable | True, `ProgressingWithRetry` |
//! | | writing the AddonCharts failed, now or earlier | True, `ProgressingWithRetry` |
//! | | the last read failed | True, `ProgressingWithRetry` |
//! | | suspended while the catalogue is out of sync | True, `Suspended` |
//! | | Ready is Unknown | True, `AwaitingInitialSync` |
//! | | otherwise | absent |
//! | Synced, only after an attempt | the read failed | False, `SyncFailed` |
//! | | writing the AddonCharts failed | False, `CatalogUpdateFailed` |
//! | | otherwise | True, `Success` |
//!
//! Reconciling and Stalled are the abnormal conditions. There are three invariants:
//!
//! * A status with Ready=True and Synced=True has no abnormal condition.
//! * Every other status has exactly one.
//! * All conditions refer to the current generation, except Synced, which refers to the last attempt.
//!
//! The only inputs that persist are the previous status, the spec and the Secrets, so a restart changes nothing.

mod conditions;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use windlass_api::addon::RepositoryStatus;
use windlass_api::conditions::Status;
use windlass_status::{Digest, conditions as list};

use crate::catalogue::{Pending, Skipped};
use crate::failure::{Failure, Fault};
use crate::schedule::{self, MAX_FAILURES, SHORTEST_INTERVAL};

/// The inputs of [`evaluate`].
#[derive(Clone, Debug)]
pub struct Inputs<'a> {
    /// The repository's generation.
    pub generation: i64,
    /// The current time.
    pub now: Timestamp,
    /// A random number from −1 to 1.
    pub jitter: f64,
    /// How often the repository is read.
    pub interval: SignedDuration,
    /// The stored status.
    pub current: &'a RepositoryStatus,
    /// The digest of the location and credentials, or `None` if it can't be computed.
    pub spec_digest: Option<Digest>,
    /// The error, if the spec is invalid.
    pub config: Option<(Fault, String)>,
    /// The state of the referenced Secrets.
    pub credentials: Credentials,
    /// The state of an object through which another controller reads the repository. The hub has no such object and
    /// passes [`Internal::None`], so Ready stays True during an outage.
    pub internal: Internal,
    /// Whether `spec.suspend` is set.
    pub suspended: bool,
    /// The value of the annotation that requests a sync.
    pub sync_request: Option<&'a str>,
    /// The result of this reconcile's attempt to read the repository.
    pub attempt: Attempt,
}

/// The state of a repository's credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// The spec references no credentials.
    None,
    /// The credentials are usable.
    Ready,
    /// The credentials are unusable, for the given reason.
    NotReady(String),
}

/// The state of the object through which another controller reads the repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Internal {
    /// There is no such object.
    None,
    /// The object is ready.
    Ready,
    /// The object is not ready.
    NotReady {
        /// The reason that the object reports.
        reason: String,
        /// The message that the object reports.
        message: String,
        /// Whether its controller has stopped retrying.
        stalled: bool,
    },
}

/// The result of an attempt to read the repository.
#[derive(Clone, Debug, PartialEq)]
pub enum Attempt {
    /// No attempt was made.
    None,
    /// The read failed.
    Failed(Failure),
    /// The read succeeded.
    Read {
        /// A summary of the contents, or `None` if they are unchanged since the last read.
        found: Option<Found>,
        /// The result of writing the AddonCharts.
        catalogue: Result<(), String>,
    },
}

/// A summary of a successful read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of charts.
    pub charts: usize,
    /// Invalid entries that were skipped.
    pub skipped: Skipped,
    /// Versions whose details have not been fetched yet.
    pub pending: Pending,
}

const NAMED: usize = 5;

/// The result of [`evaluate`].
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// The complete new status.
    pub status: RepositoryStatus,
    /// The delay until the next reconcile, or `None` to wait for a change.
    pub requeue_after: Option<SignedDuration>,
}

impl Inputs<'_> {
    /// Whether this reconcile should read the repository: a read is possible, and it was requested, is due, or the spec
    /// or credentials have changed.
    #[must_use]
    pub fn should_attempt(&self) -> bool {
        self.can_attempt()
            && (self.is_forced()
                || self.is_changed()
                || schedule::is_due(self.now, next_sync(self.current), self.interval))
    }

    fn can_attempt(&self) -> bool {
        !self.suspended
            && self.config.is_none()
            && self.spec_digest.is_some()
            && !self.is_unusable()
    }

    fn is_unusable(&self) -> bool {
        matches!(self.credentials, Credentials::NotReady(_))
    }

    fn is_forced(&self) -> bool {
        let request = self.sync_request;
        request.is_some() && request != self.current.last_handled_sync_request.as_deref()
    }

    /// Whether the spec has changed since the last status, or the credentials since the last attempt.
    fn is_changed(&self) -> bool {
        self.current.observed_generation != Some(self.generation) || self.has_new_settings()
    }

    fn has_new_settings(&self) -> bool {
        let last = self.current.attempted_spec_digest.as_deref();
        self.spec_digest
            .is_some_and(|digest| last.is_none_or(|last| !digest.is(last)))
    }

    /// Whether an earlier read succeeded with the current location and credentials.
    fn was_read(&self) -> bool {
        let last = self.current.fetched_spec_digest.as_deref();
        matches!((&self.spec_digest, last), (Some(digest), Some(last)) if digest.is(last))
    }

    fn stored_condition(&self, type_: &str) -> Option<&Condition> {
        list::find(
            self.current.conditions.as_deref().unwrap_or_default(),
            type_,
        )
    }
}

/// Computes a repository's status and the delay until its next reconcile.
#[must_use]
pub fn evaluate(inputs: &Inputs<'_>) -> Decision {
    let failures = count_consecutive_failures(inputs);
    let conditions = conditions::build_conditions(inputs, failures);
    let mut status = inputs.current.clone();
    status.conditions = Some(conditions);
    status.observed_generation = Some(inputs.generation);
    status.consecutive_fetch_failures = (failures > 0).then_some(failures);
    record_attempt(inputs, failures, &mut status);
    let requeue_after = requeue_after(inputs, &status);
    Decision {
        status,
        requeue_after,
    }
}

fn next_sync(status: &RepositoryStatus) -> Option<Timestamp> {
    status.next_sync_time.as_ref().map(|time| time.0)
}

/// Counts consecutive failed reads. A change of the spec or credentials resets the count. Errors from writing
/// AddonCharts don't count, because the repository didn't cause them.
fn count_consecutive_failures(inputs: &Inputs<'_>) -> i32 {
    let before = if inputs.is_changed() {
        0
    } else {
        let stored = inputs.current.consecutive_fetch_failures;
        stored.unwrap_or(0).clamp(0, MAX_FAILURES)
    };
    match &inputs.attempt {
        Attempt::None => before,
        Attempt::Read { .. } => 0,
        Attempt::Failed(Failure::Terminal { .. }) => MAX_FAILURES,
        Attempt::Failed(Failure::Transient { .. } | Failure::Mismatch(_)) => {
            (before + 1).min(MAX_FAILURES)
        }
    }
}

fn record_attempt(inputs: &Inputs<'_>, failures: i32, status: &mut RepositoryStatus) {
    let now = list::time(inputs.now);
    if inputs.attempt == Attempt::None {
        let is_beyond = |next| schedule::is_too_far_ahead(inputs.now, next, inputs.interval);
        // Drop the scheduled time if it was set for an older spec, or is too far ahead because the clock changed.
        if inputs.is_changed() || next_sync(status).is_some_and(is_beyond) {
            status.next_sync_time = None;
        }
        return;
    }
    let digest = inputs.spec_digest.map(|digest| digest.to_string());
    status.attempted_spec_digest.clone_from(&digest);
    status.last_handled_sync_request = inputs.sync_request.map(str::to_owned);
    let mut retry_after = None;
    let mut interval = inputs.interval;
    match &inputs.attempt {
        Attempt::None => {}
        Attempt::Failed(failure) => {
            retry_after = failure.retry_after();
        }
        Attempt::Read { found, catalogue } => {
            status.last_successful_fetch_time = Some(now.clone());
            status.fetched_spec_digest = digest;
            if let Some(found) = found {
                status.chart_count = Some(saturating_i32(found.charts));
                let skipped = &found.skipped;
                status.skipped_entries =
                    (skipped.number > 0).then(|| saturating_i32(skipped.number));
                let first = &skipped.first[..skipped.first.len().min(NAMED)];
                status.first_skipped_entries = (!first.is_empty()).then(|| first.to_vec());
                let cause = found.pending.cause.as_ref();
                retry_after = cause.and_then(Failure::retry_after);
            }
            match catalogue {
                Ok(()) => status.last_successful_sync_time = Some(now.clone()),
                // Retry soon, but not immediately: the status update itself triggers a reconcile, and each attempt
                // reads the whole repository.
                Err(_) => interval = SHORTEST_INTERVAL,
            }
        }
    }
    let retry_after = retry_after.map(|asked| asked.try_into().unwrap_or(SignedDuration::MAX));
    let next = schedule::next(inputs.now, interval, failures, retry_after, inputs.jitter);
    status.next_sync_time = Some(Time(next));
}

fn saturating_i32(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn requeue_after(inputs: &Inputs<'_>, status: &RepositoryStatus) -> Option<SignedDuration> {
    // If no attempt is possible, wait for a change of the spec or a Secret. Both are watched.
    let next = inputs.can_attempt().then(|| next_sync(status))?;
    Some(next.map_or(SignedDuration::ZERO, |next| {
        schedule::until(inputs.now, next)
    }))
}

fn has_status(condition: Option<&Condition>, status: Status) -> bool {
    condition.is_some_and(|condition| list::status(condition) == status)
}

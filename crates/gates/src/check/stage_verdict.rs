//! Whether a check releases its stage.

use jiff::{SignedDuration, Timestamp};
use windlass_api::class::CheckPhase;
use windlass_api::scoped::MetricCheck;
use windlass_status::duration::saturating_add;

use super::{Check, StageCoverage};

/// A pass still counts this long after the next measurement is due, because that measurement takes time.
const GRACE: SignedDuration = SignedDuration::from_secs(5);
/// A check without a conclusive measurement for this long is reported as stuck.
pub const STUCK_AFTER: SignedDuration = SignedDuration::from_mins(5);

/// What a check means for its update run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The check has passed recently, or a user has skipped it.
    Released,
    /// The run waits.
    Waits {
        /// Why no measurement is conclusive, if none is. It doesn't change with each measurement.
        why: Option<String>,
        /// From this time, the run reports that it is stuck, unless a measurement is conclusive.
        stuck_at: Timestamp,
    },
    /// The check has failed, for this reason.
    Failed(String),
}

impl Check {
    /// What the check means for a stage, which may have unfinished clusters.
    #[must_use]
    pub fn standing(
        &self,
        object: Option<&MetricCheck>,
        coverage: StageCoverage,
        now: Timestamp,
    ) -> Standing {
        let available = coverage.since();
        let stored = object.and_then(|object| object.status.as_ref());
        let is_skipped = object.is_some_and(|object| object.spec.skipped_by.is_some());
        let status = self.prepared(stored, coverage);
        let due = status.next_measurement_time.map_or(available, |due| due.0);
        let since = status.inconclusive_since.map(|since| since.0);
        match status.phase {
            CheckPhase::Failed => Standing::Failed(status.message),
            _ if is_skipped => Standing::Released,
            CheckPhase::Passed if now <= saturating_add(due, GRACE) => Standing::Released,
            _ => {
                // A measurement is also overdue after an outage of the hub or a change of the class. It follows at
                // once, so a newer version must not replace the run.
                let stuck_at =
                    since.map_or(Timestamp::MAX, |since| saturating_add(since, STUCK_AFTER));
                let is_overdue = saturating_add(due, STUCK_AFTER) <= now;
                let overdue = is_overdue.then(|| format!("no measurement since {due}"));
                let why = since.map(|_| status.message).or(overdue);
                Standing::Waits { why, stuck_at }
            }
        }
    }
}

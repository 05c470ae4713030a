//! Paces the reverts of changes by others, and knows when they are a fight.
//!
//! | a change arrives | it is |
//! |---|---|
//! | after a pause that the last revert has started | reverted at once |
//! | during that pause | reverted at its end |
//! | during the pause after the third revert, or after the sixth revert in a row | a fight |
//! | during the pause after a deletion, and is another one | a fight |
//!
//! A fight lasts until the other side has let a revert stand for a while. So its report doesn't come and go with the
//! rounds.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_api::backoff;
use windlass_cluster::clock::Instant;
use windlass_render::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::rules::disputes::Dispute;

const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The count starts again if no change arrives for this long after a pause.
const RESET: Duration = Duration::from_secs(120);
/// After this many reverts in a row, a change that must wait is a fight.
const PATIENT_FOR: u32 = 3;
/// After this many, a writer that is slower than the pauses is one, too.
const PATIENT_WITH_SLOW_WRITER: u32 = 6;
/// How long a revert must stand to end a fight, unless the other side has been slower than half of that.
const QUIET: Duration = Duration::from_secs(30);

/// What is reported about a fight. It stays the same from round to round.
pub(crate) struct Fight {
    pub work: String,
    pub dispute: Dispute,
    /// The digests of the desired content and of its ignore rules alone, when the fight began.
    pub content: Digest,
    pub rules: Digest,
    /// The object's generation at that time.
    pub generation: i64,
}

/// A fight that has not ended.
#[derive(Clone)]
pub(crate) struct OngoingFight {
    pub fight: Arc<Fight>,
    /// When it ends if nothing changes.
    pub ends_in: Duration,
}

/// How to answer a change.
pub(crate) struct RevertTurn {
    /// How long the revert must wait.
    pub pause: Option<Duration>,
    pub is_fight: bool,
}

/// What somebody has done to an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interference {
    Edit,
    Deletion,
}

struct RevertSeries {
    count: u32,
    last: Instant,
    /// What the last revert has undone, and what has happened since.
    reverted: Option<Interference>,
    pending: Option<Interference>,
    /// The longest time for which a revert has stood, except the first: that may have been about something else.
    slowest_answer: Duration,
    /// From when on the object is as desired.
    calm_from: Instant,
    fight: Option<Arc<Fight>>,
}

impl RevertSeries {
    const fn new(now: Instant) -> Self {
        Self {
            count: 0,
            last: now,
            reverted: None,
            pending: None,
            slowest_answer: Duration::ZERO,
            calm_from: now,
            fight: None,
        }
    }

    fn pause_end(&self) -> Instant {
        let pause = |earlier| backoff::delay(FIRST_PAUSE, earlier, LONGEST_PAUSE);
        self.last + self.count.checked_sub(1).map_or(Duration::ZERO, pause)
    }

    fn pause(&self, now: Instant) -> Option<Duration> {
        (self.pause_end() > now).then(|| self.pause_end() - now)
    }

    fn ongoing(&self, now: Instant) -> Option<OngoingFight> {
        let end = self.calm_from + QUIET.max(2 * self.slowest_answer);
        let fight = self.fight.clone().filter(|_| end > now)?;
        let ends_in = end - now;
        Some(OngoingFight { fight, ends_in })
    }

    fn is_over(&self, now: Instant) -> bool {
        now > self.pause_end() + RESET && self.ongoing(now).is_none()
    }
}

/// The latest reverts of each object, regardless of its API version.
#[derive(Default)]
pub(crate) struct Reverts(Mutex<HashMap<ManifestId, RevertSeries>>);

impl Reverts {
    fn with_series<T>(
        &self,
        id: &ManifestId,
        now: Instant,
        visit: impl FnOnce(&mut RevertSeries) -> T,
    ) -> Option<T> {
        let mut all = self.0.lock();
        // Every sync asks for every object, and usually nothing was reverted.
        if all.is_empty() {
            return None;
        }
        let series = all.get_mut(&id.any_version())?;
        if series.is_over(now) {
            all.remove(&id.any_version());
            return None;
        }
        Some(visit(series))
    }

    fn with_new_or_known_series<T>(
        &self,
        id: &ManifestId,
        now: Instant,
        visit: impl FnOnce(&mut RevertSeries) -> T,
    ) -> T {
        let mut all = self.0.lock();
        let series = all
            .entry(id.any_version())
            .or_insert(RevertSeries::new(now));
        if series.is_over(now) {
            *series = RevertSeries::new(now);
        }
        visit(series)
    }

    /// Records an apply that has undone somebody's change.
    pub fn record_revert(&self, id: &ManifestId, now: Instant) {
        self.with_new_or_known_series(id, now, |series| {
            (series.count, series.last, series.calm_from) = (series.count + 1, now, now);
            series.reverted = series.pending.take();
        });
    }

    /// Records any other apply.
    pub fn record_apply(&self, id: &ManifestId, now: Instant) {
        self.with_series(id, now, |series| {
            if series.ongoing(now).is_some() {
                series.calm_from = now;
            }
        });
    }

    /// The rest of the pause, and the number of reverts in a row; none if there is no pause.
    pub fn pause(&self, id: &ManifestId, now: Instant) -> Option<(Duration, u32)> {
        self.with_series(id, now, |it| Some((it.pause(now)?, it.count)))?
    }

    /// Whether the next change of an object may be a fight.
    pub fn is_tense(&self, id: &ManifestId, now: Instant) -> bool {
        let is_tense = |it: &mut RevertSeries| it.count >= PATIENT_FOR || it.fight.is_some();
        self.with_series(id, now, is_tense).unwrap_or_default()
    }

    /// Records that an object needs a revert, and applies the module's table.
    pub fn take_turn(&self, id: &ManifestId, what: Interference, now: Instant) -> RevertTurn {
        self.with_new_or_known_series(id, now, |series| {
            let (pause, is_ongoing) = (series.pause(now), series.ongoing(now).is_some());
            if series.pending.replace(what).is_none() && series.count > 1 {
                series.slowest_answer = series.slowest_answer.max(now - series.last);
            }
            series.fight.take_if(|_| !is_ongoing);
            series.calm_from = series.pause_end().max(now);
            let is_deleted_again = what == Interference::Deletion && series.reverted == Some(what);
            let is_fight = is_ongoing
                || pause.is_some() && (series.count >= PATIENT_FOR || is_deleted_again)
                || series.count >= PATIENT_WITH_SLOW_WRITER;
            RevertTurn { pause, is_fight }
        })
    }

    /// Sets what is reported, after [`Self::take_turn`] has found a fight. An earlier report stays while it is true.
    pub fn report(&self, id: &ManifestId, fight: Fight, now: Instant) -> Option<OngoingFight> {
        self.with_series(id, now, |series| {
            let stays = |it: &Arc<Fight>| {
                it.work == fight.work
                    && it.rules == fight.rules
                    && it.dispute.explains(&fight.dispute)
            };
            if !series.fight.as_ref().is_some_and(stays) {
                series.fight = Some(Arc::new(fight));
            }
            series.ongoing(now)
        })?
    }

    pub fn ongoing(&self, id: &ManifestId, now: Instant) -> Option<OngoingFight> {
        self.with_series(id, now, |series| series.ongoing(now))?
    }

    /// Forgets the reverts of an object, and ends its fight.
    pub fn forget(&self, id: &ManifestId) {
        self.0.lock().remove(&id.any_version());
    }
}

#[cfg(test)]
#[path = "reverts_test.rs"]
mod tests;

//! Paces the reverts of changes by others, and knows when they are a fight.
//!
//! | a change arrives | it is |
//! |---|---|
//! | after a pause that the last revert has started | reverted at once |
//! | during that pause | reverted at its end |
//! | during the pause after the third revert, or after the sixth revert in a row | a fight |
//! | during the pause after a deletion, and is another one | a fight |
//! | from a controller, after six reverts with up to half an hour between them | a fight |
//! | within two minutes after a fight about the same thing, or half an hour if a controller makes it | a fight |
//!
//! A fight lasts until the other side has let a revert stand for a while. So its report doesn't come and go with the
//! rounds.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use windlass_api::backoff;
use windlass_cluster::clock::Instant;
use windlass_objects::manifest::ManifestId;
use windlass_status::digest::Digest;

use crate::rules::disputes::Dispute;

const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The pauses start again if no change arrives for this long after a pause.
const RESET: Duration = Duration::from_secs(120);
/// How long a series of reverts is remembered after its last pause.
const MEMORY: Duration = Duration::from_mins(30);
/// After this many reverts in a row, a change that must wait is a fight.
const PATIENT_FOR: u32 = 3;
/// After this many, a writer that is slower than the pauses is one, too.
const PATIENT_WITH_SLOW_WRITER: u32 = 6;
/// How long a revert must stand to end a fight, at least.
const QUIET: Duration = Duration::from_secs(30);

/// What is reported about a fight. It stays the same from round to round.
#[derive(Clone, Serialize, Deserialize)]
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
    slowest_answer: Duration,
}

impl OngoingFight {
    pub(crate) fn record(&self, id: &ManifestId) -> FightRecord {
        FightRecord {
            object: id.clone(),
            fight: Fight::clone(&self.fight),
            // Faster answers don't change when a fight ends, so they must not cost a write.
            answer_seconds: self.slowest_answer.max(QUIET / 2).as_secs(),
        }
    }
}

/// What another process needs to continue a fight.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FightRecord {
    object: ManifestId,
    fight: Fight,
    answer_seconds: u64,
}

/// How to answer a change.
pub(crate) struct RevertTurn {
    /// How long the revert must wait.
    pub pause: Option<Duration>,
    pub fight: Option<OngoingFight>,
}

/// What somebody has done to an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interference {
    Edit,
    Deletion,
}

struct RevertSeries {
    /// The reverts since the pauses have started again, and all of them.
    count: u32,
    total: u32,
    last: Instant,
    /// What the last revert has undone, and what has happened since.
    reverted: Option<Interference>,
    pending: Option<Interference>,
    /// The longest time for which a revert has stood, except the first: that may have been about something else.
    slowest_answer: Duration,
    /// When the fight ends if nothing changes.
    fight_end: Instant,
    /// The latest fight, which may have ended.
    fight: Option<Arc<Fight>>,
}

impl RevertSeries {
    const fn new(now: Instant) -> Self {
        Self {
            count: 0,
            total: 0,
            last: now,
            reverted: None,
            pending: None,
            slowest_answer: Duration::ZERO,
            fight_end: now,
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
        let fight = self.fight.clone().filter(|_| self.fight_end > now)?;
        Some(OngoingFight {
            fight,
            ends_in: self.fight_end - now,
            slowest_answer: self.slowest_answer,
        })
    }

    /// Lets the fight end if the object is as desired from `calm` on.
    fn end_fight_after(&mut self, calm: Instant) {
        self.fight_end = calm + QUIET.max(self.slowest_answer + self.slowest_answer.min(RESET));
    }

    fn record_apply(&mut self, now: Instant) {
        if self.ongoing(now).is_some() {
            self.end_fight_after(now);
        }
    }

    /// Whether a change may be a fight, although it need not wait.
    const fn is_tense(&self) -> bool {
        self.total >= PATIENT_FOR || self.fight.is_some()
    }

    /// Applies the module's table. An earlier report stays while it is true.
    fn judge(
        &self,
        what: Interference,
        now: Instant,
        describe: impl FnOnce() -> Fight,
    ) -> Option<Arc<Fight>> {
        let is_deleted_again = what == Interference::Deletion && self.reverted == Some(what);
        let is_certain = self.ongoing(now).is_some()
            || self.pause(now).is_some() && (self.count >= PATIENT_FOR || is_deleted_again)
            || self.count >= PATIENT_WITH_SLOW_WRITER;
        let next = (is_certain || self.is_tense()).then(describe)?;
        let may_return = is_certain || self.count > 0 || next.dispute.is_with_controller();
        let mut earlier = self.fight.clone().filter(|it| {
            may_return
                && it.work == next.work
                && it.rules == next.rules
                && it.dispute.explains(&next.dispute)
        });
        if let Some(earlier) = &mut earlier {
            Arc::make_mut(earlier).dispute.complete_from(&next.dispute);
        }
        let is_persistent =
            self.total >= PATIENT_WITH_SLOW_WRITER && next.dispute.is_with_controller();
        earlier.or_else(|| (is_certain || is_persistent).then(|| Arc::new(next)))
    }

    fn is_over(&self, now: Instant) -> bool {
        now > self.pause_end() + MEMORY && self.ongoing(now).is_none()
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
        } else if series.count > 0 && now > series.pause_end() + RESET {
            (series.count, series.slowest_answer) = (0, Duration::ZERO);
        }
        visit(series)
    }

    /// Continues a fight of an earlier process, unless this one knows more about the object.
    pub(crate) fn resume(&self, record: FightRecord, now: Instant) {
        let mut all = self.0.lock();
        all.entry(record.object.any_version()).or_insert_with(|| {
            let mut series = RevertSeries {
                slowest_answer: Duration::from_secs(record.answer_seconds).min(MEMORY),
                fight: Some(Arc::new(record.fight)),
                ..RevertSeries::new(now)
            };
            series.end_fight_after(now);
            series
        });
    }

    /// Records an apply that has undone somebody's change.
    pub(crate) fn record_revert(&self, id: &ManifestId, now: Instant) {
        self.with_new_or_known_series(id, now, |series| {
            (series.count, series.total, series.last) = (series.count + 1, series.total + 1, now);
            series.record_apply(now);
            series.reverted = series.pending.take();
        });
    }

    /// Records any apply. A fight lasts until that has stood, too.
    pub(crate) fn record_apply(&self, id: &ManifestId, now: Instant) {
        self.with_series(id, now, |series| series.record_apply(now));
    }

    /// The rest of the pause, and the number of reverts in a row; none if there is no pause.
    pub(crate) fn pause(&self, id: &ManifestId, now: Instant) -> Option<(Duration, u32)> {
        self.with_series(id, now, |it| Some((it.pause(now)?, it.count)))?
    }

    /// Whether the next change of an object may be a fight.
    pub(crate) fn is_tense(&self, id: &ManifestId, now: Instant) -> bool {
        self.with_series(id, now, |it| it.is_tense())
            .unwrap_or_default()
    }

    /// Records that an object needs a revert. Calls `describe` only if that may be a fight.
    pub(crate) fn take_turn(
        &self,
        id: &ManifestId,
        what: Interference,
        now: Instant,
        describe: impl FnOnce() -> Fight,
    ) -> RevertTurn {
        self.with_new_or_known_series(id, now, |series| {
            let fight = series.judge(what, now, describe);
            if series.pending.replace(what).is_none() && (series.count > 1 || fight.is_some()) {
                series.slowest_answer = series.slowest_answer.max(now - series.last);
            }
            if fight.is_some() {
                series.fight = fight;
                series.end_fight_after(series.pause_end().max(now));
            }
            RevertTurn {
                pause: series.pause(now),
                fight: series.ongoing(now),
            }
        })
    }

    pub(crate) fn ongoing(&self, id: &ManifestId, now: Instant) -> Option<OngoingFight> {
        self.with_series(id, now, |series| series.ongoing(now))?
    }

    /// Forgets the reverts of an object, and ends its fight.
    pub(crate) fn forget(&self, id: &ManifestId) {
        self.0.lock().remove(&id.any_version());
    }
}

#[cfg(test)]
mod tests;

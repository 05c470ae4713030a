//! Limits how often a placement makes snapshots. A single change gets a snapshot at once. Frequent changes are
//! collected for longer and longer, and the last state always gets a snapshot.
//!
//! Each snapshot doubles the pause before the next one, and every [`LONGEST`] that passes halves it. So in a time of
//! T there are at most 7 + T / [`LONGEST`] snapshots, whatever the timing of the changes: first a few in quick
//! succession, then one every ten seconds.
//!
//! A change by Argo CD or Flux is part of a sync, so even the first one waits (`SyncWait`).

use std::time::Duration;

use windlass_api::gitops::{GitOpsTool, SYNC_PAUSE};
use windlass_cluster::clock::Instant;

/// Shortest time between two snapshots.
const SHORTEST: Duration = Duration::from_millis(200);
/// Longest time for which changes are collected.
pub(crate) const LONGEST: Duration = Duration::from_secs(10);
/// Longest time for which a placement waits for the end of a sync.
const LONGEST_SYNC: Duration = Duration::from_secs(60);

/// What the hub remembers about the last snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Debounce {
    last: Instant,
    pause: Duration,
}

impl Debounce {
    /// The state after the first snapshot.
    #[must_use]
    pub(crate) fn begin(now: Instant) -> Self {
        Self {
            last: now,
            pause: SHORTEST,
        }
    }

    /// How long a snapshot must wait; none if it can be made now.
    #[must_use]
    pub(crate) fn wait(&self, now: Instant) -> Option<Duration> {
        let elapsed = now.saturating_duration_since(self.last);
        self.pause
            .checked_sub(elapsed)
            .filter(|left| !left.is_zero())
    }

    /// The state after another snapshot.
    #[must_use]
    pub(crate) fn next(&self, now: Instant) -> Self {
        let elapsed = now.saturating_duration_since(self.last);
        let halvings = elapsed.as_secs_f64() / LONGEST.as_secs_f64();
        let pause = self.pause.as_secs_f64() * 2.0 * (-halvings).exp2();
        Self {
            last: now,
            pause: Duration::from_secs_f64(pause).clamp(SHORTEST, LONGEST),
        }
    }
}

/// The writes of a tool that have followed each other without a pause.
#[derive(Clone, Copy, Debug)]
pub(super) struct SyncWait {
    pub tool: GitOpsTool,
    first: Instant,
    last: Instant,
}

impl SyncWait {
    /// `earlier` is none once a reconcile has seen a pause. A gap between two reconciles proves none.
    pub(crate) fn after_write(earlier: Option<Self>, tool: GitOpsTool, now: Instant) -> Self {
        Self {
            tool,
            first: earlier.map_or(now, |it| it.first),
            last: now,
        }
    }

    pub(crate) fn has_paused(&self, now: Instant) -> bool {
        now >= self.pause_end()
    }

    pub(crate) fn pause_end(&self) -> Instant {
        self.last + SYNC_PAUSE
    }

    /// From then on, only [`Debounce`] applies. Otherwise, a tool that never pauses would stop rollouts and failovers.
    pub(crate) fn is_overdue(&self, now: Instant) -> bool {
        now >= self.first + LONGEST_SYNC
    }

    /// When the wait ends, unless the tool writes again.
    pub(super) fn end(&self) -> Instant {
        self.pause_end().min(self.first + LONGEST_SYNC)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use windlass_cluster::clock;

    use super::*;

    /// The times of snapshots if the content changes at these times (milliseconds).
    fn snapshots(changes: &[u64]) -> Vec<u64> {
        let start = clock::monotonic();
        let at = |moment: u64| start + Duration::from_millis(moment);
        let mut made: Vec<u64> = Vec::new();
        let mut debounce: Option<Debounce> = None;
        for change in changes {
            // A waiting snapshot contains all changes up to its time.
            if made.last().is_some_and(|last| last >= change) {
                continue;
            }
            let wait = debounce.and_then(|debounce| debounce.wait(at(*change)));
            let moment = change + wait.map_or(0, |wait| wait.as_micros().div_ceil(1000) as u64);
            debounce = Some(debounce.map_or_else(
                || Debounce::begin(at(moment)),
                |debounce| debounce.next(at(moment)),
            ));
            made.push(moment);
        }
        made
    }

    fn stream(every: u64, seconds: u64) -> Vec<u64> {
        (0..seconds * 1000).step_by(every as usize).collect()
    }

    #[test]
    fn frequent_changes_are_batched_into_few_snapshots() {
        for (what, changes, bound) in [
            ("50 changes a second for a minute", stream(20, 60), 13),
            ("one a second for a minute", stream(1000, 60), 13),
            (
                "one every two seconds for ten minutes",
                stream(2000, 600),
                67,
            ),
            ("one every ten seconds for a minute", stream(10_000, 60), 6),
        ] {
            let made = snapshots(&changes);
            assert!(made.len() <= bound, "{what}: {made:?}");
        }
        assert_eq!(snapshots(&[0, 30_000, 60_000]), [0, 30_000, 60_000]);
        assert_eq!(snapshots(&[0, 100]), [0, 200], "the last state gets one");
    }

    #[test]
    fn sync_ends_after_a_pause_or_at_its_limit() {
        let start = clock::monotonic();
        let at = |moment: u64| start + Duration::from_millis(moment);
        for (writes, end) in [
            (vec![0], 5000),
            (vec![0, 2000, 6900], 11_900),
            (stream(2000, 100), 60_000),
            (stream(6000, 100), 60_000),
        ] {
            let mut wait = None;
            for moment in &writes {
                wait = Some(SyncWait::after_write(wait, GitOpsTool::Flux, at(*moment)));
            }
            assert_eq!(wait.unwrap().end(), at(end), "{writes:?}");
        }
    }

    proptest! {
        /// Any interval of length T has at most 7 + T / `LONGEST` snapshots, and no change waits longer than `LONGEST`.
        #[test]
        fn snapshot_rate_and_delay_are_bounded_for_any_changes(gaps in proptest::collection::vec(1u64..15_000, 1..200)) {
            let changes: Vec<u64> = gaps
                .iter()
                .scan(0, |moment, gap| { *moment += gap; Some(*moment) })
                .collect();
            let made = snapshots(&changes);
            for (first, from) in made.iter().enumerate() {
                for (count, to) in made[first..].iter().enumerate() {
                    let bound = 7.0 + (to - from) as f64 / LONGEST.as_millis() as f64;
                    prop_assert!((count + 1) as f64 <= bound, "{} in {} ms", count + 1, to - from);
                }
            }
            for change in &changes {
                let taken = made.iter().find(|moment| *moment >= change);
                prop_assert!(taken.is_some_and(|moment| moment - change <= 10_001), "{change}: {made:?}");
            }
        }
    }
}

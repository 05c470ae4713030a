//! Spaces the writes of a placement's status (docs/development/design.md#size-of-a-status). Pure: time is a parameter.
//!
//! A large status costs the API server as much as hundreds of bindings. While the clusters' reports stream in, it would
//! be outdated at once, and only delay them.

use std::time::Duration;

use windlass_cluster::clock::Instant;
use windlass_plan::planner::status::pause_after;

/// While reports stream in, the pause is this multiple of the time that the last write took.
const SLOWER: u32 = 10;
/// Longest pause between two status writes.
const LONGEST: Duration = Duration::from_secs(30);
/// Bounds on the quiet time after which a stream of reports counts as ended. It is half the duration of a write.
const QUIET: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(3));
/// After a stream of at least this many reports, the final status is written without delay.
const MANY: usize = 64;

/// The last status write of a placement, and the cluster reports since then.
#[derive(Clone, Copy)]
pub(super) struct StatusPacing {
    written: Instant,
    size: usize,
    took: Duration,
    unreported: usize,
    /// The highest number of unreported clusters since the write.
    most_unreported: usize,
    progressed: Instant,
}

impl StatusPacing {
    /// Starts pacing after a write of `size` bytes that took `took`.
    pub(super) const fn after_write(size: usize, took: Duration, now: Instant) -> Self {
        Self {
            written: now,
            size,
            took,
            unreported: 0,
            most_unreported: 0,
            progressed: now,
        }
    }

    /// Records how many clusters are about to report; 0 if the written status does not say that some are.
    pub(super) fn expect_reports(&mut self, unreported: usize, now: Instant) {
        self.most_unreported = self.most_unreported.max(unreported);
        if std::mem::replace(&mut self.unreported, unreported) != unreported {
            self.progressed = now;
        }
    }

    /// How long the next status must wait.
    pub(super) fn next_write_delay(&self, now: Instant) -> Option<Duration> {
        if self.unreported == 0 && self.most_unreported >= MANY {
            return None;
        }
        let mut from = self.written + pause_after(self.size);
        if self.unreported > 0 {
            let quiet = self.progressed + (self.took / 2).clamp(QUIET.0, QUIET.1);
            from = from.max(quiet.min(self.written + (self.took * SLOWER).min(LONGEST)));
        }
        Some(from.saturating_duration_since(now)).filter(|wait| !wait.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use windlass_cluster::clock;

    use super::*;

    /// Returns when the second status is written if a cluster reports every 10 ms. All times are in milliseconds.
    fn second_write(took: u64, clusters: usize, hanging: usize) -> u64 {
        let (start, millis) = (clock::monotonic(), Duration::from_millis);
        let mut pacing = StatusPacing::after_write(0, millis(took), start);
        let is_due = |moment: &u64| {
            let left = clusters.saturating_sub(*moment as usize / 10);
            pacing.expect_reports(left + hanging, start + millis(*moment));
            pacing.next_write_delay(start + millis(*moment)).is_none()
        };
        (0..).find(is_due).unwrap()
    }

    #[test]
    fn final_status_after_many_reports_is_written_without_delay() {
        let now = clock::monotonic();
        for (reports, wait) in [(1, Some(Duration::from_secs(4))), (MANY, None)] {
            let mut pacing = StatusPacing::after_write(1 << 20, Duration::ZERO, now);
            pacing.expect_reports(reports, now);
            pacing.expect_reports(0, now);
            assert_eq!(pacing.next_write_delay(now), wait, "{reports}");
        }
    }

    #[test]
    fn status_write_is_delayed_only_while_clusters_keep_reporting() {
        for (about, took, clusters, hanging, expected) in [
            ("nobody is about to report", 400, 0, 0, 0),
            ("the last report", 400, 100, 0, 1_000),
            ("some clusters hang", 400, 100, 10, 1_200),
            ("a long rollout", 400, 1_000, 0, 4_000),
            ("a quick API server", 5, 1_000, 0, 50),
            ("a slow API server", 8_000, 5_000, 0, 30_000),
        ] {
            assert_eq!(second_write(took, clusters, hanging), expected, "{about}");
        }
    }
}

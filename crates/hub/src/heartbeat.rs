//! Determines by the hub's clock when a member last wrote a timestamp by its own clock.
//!
//! A member's clock may be wrong by hours, so its timestamps do not show when they were written. But a *changed*
//! timestamp was written since the hub last looked. This type stores when the hub saw the last change. Deadlines
//! count from there, with the monotonic clock.
//!
//! | the hub has seen the timestamp | conclusion | silent |
//! |---|---|---|
//! | never | none | no |
//! | once, for less than the threshold | it may have been written long ago, or just now | no |
//! | once, for the threshold or longer | nobody writes it | yes |
//! | change, less than the threshold ago | somebody writes it | no |
//! | change, the threshold ago or longer | nobody writes it any more | yes |
//!
//! So after a restart, no cluster is silent before a full threshold has passed, and none is alive because of an old
//! timestamp (docs/development/design.md#heartbeats).

use std::time::Duration;

use jiff::Timestamp;
use windlass_cluster::clock;
use windlass_cluster::clock::Instant;
use windlass_scheduler::HEARTBEAT_TOLERANCE;

/// A moment by both of the hub's clocks: one for deadlines, the other to show to people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// By the monotonic clock.
    pub instant: Instant,
    /// By the wall clock.
    pub time: Timestamp,
}

impl Moment {
    pub(crate) fn now() -> Self {
        Self {
            instant: clock::monotonic(),
            time: clock::now(),
        }
    }
}

/// Tracks when the hub last saw a member change a value. `T` is that value: `lastReceivedHeartbeat`, or the status of a
/// condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat<T> {
    seen: Option<ObservedHeartbeat<T>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ObservedHeartbeat<T> {
    value: T,
    first: Moment,
    changed: Option<Moment>,
}

impl<T> Default for Heartbeat<T> {
    fn default() -> Self {
        Self { seen: None }
    }
}

impl<T: PartialEq> Heartbeat<T> {
    /// Records the current value. Returns whether it has changed. The first value is never a change, because its
    /// writer may have stopped since then.
    pub fn observe(&mut self, value: T, now: Moment) -> bool {
        match &mut self.seen {
            None => {
                self.expect(value, now);
                false
            }
            Some(seen) if seen.value == value => false,
            Some(seen) => {
                seen.value = value;
                seen.changed = Some(now);
                true
            }
        }
    }

    /// Starts counting silence at `since`, even if the value was never seen.
    pub fn expect(&mut self, value: T, since: Moment) {
        self.seen.get_or_insert(ObservedHeartbeat {
            value,
            first: since,
            changed: None,
        });
    }

    /// When the value was last seen to change; none if it never did.
    #[must_use]
    pub fn at(&self) -> Option<Moment> {
        self.seen.as_ref()?.changed
    }

    /// Whether the value has stayed the same for `threshold` or longer.
    #[must_use]
    pub fn is_silent(&self, now: Instant, threshold: Duration) -> bool {
        self.seen.is_some() && self.until_silent(now, threshold).is_none()
    }

    /// How long until the writer is silent if the value does not change, so when to check again. None if it is
    /// already silent, or if the value was never seen.
    #[must_use]
    pub(crate) fn until_silent(&self, now: Instant, threshold: Duration) -> Option<Duration> {
        let seen = self.seen.as_ref()?;
        let since = seen.changed.unwrap_or(seen.first).instant;
        let silent = now.saturating_duration_since(since);
        threshold.checked_sub(silent).filter(|left| !left.is_zero())
    }
}

impl<T: PartialEq> Heartbeat<Option<T>> {
    /// Records a report that may be empty. An empty report is no sign of life, because the hub itself creates one if
    /// the previous report was deleted.
    pub(crate) fn observe_report(&mut self, value: Option<T>, now: Moment) -> bool {
        (value.is_some() || self.seen.is_none()) && self.observe(value, now)
    }
}

/// The time of a member's last heartbeat for decisions: when the hub saw it change. Before the first change, it is
/// the time that the member wrote, unless that is in the future by the hub's clock. So a fast clock never makes a
/// silent member look alive, and a slow clock costs at most one heartbeat period after a restart of the hub.
#[must_use]
pub(crate) fn heartbeat(
    last_heartbeat: Option<Timestamp>,
    reported: Option<Timestamp>,
    now: Timestamp,
) -> Option<Timestamp> {
    last_heartbeat.or_else(|| reported.map(|reported| reported.min(now)))
}

/// Whether the report of a cluster at `now` makes it eligible for new placements again. Eligibility depends on the
/// last sign of life, which was at `before`. A cluster that has never reported becomes eligible with its first
/// status.
#[must_use]
pub(crate) fn ends_silence(before: Option<Timestamp>, now: Timestamp) -> bool {
    before.is_some_and(|before| now.duration_since(before) > HEARTBEAT_TOLERANCE)
}

/// When this process first saw a cluster. After a restart, the heartbeat writes of a whole fleet may be due, so each
/// cluster waits a different time, between half a period and a whole one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownSince {
    /// When the cluster was first seen.
    pub moment: Moment,
    /// The fraction of a period that the first heartbeat write waits.
    periods: f64,
}

impl KnownSince {
    /// Starts counting for a cluster that the hub sees for the first time.
    #[must_use]
    pub(crate) fn now() -> Self {
        Self {
            moment: Moment::now(),
            periods: clock::jitter(Duration::from_millis(750), 1.0 / 3.0).as_secs_f64(),
        }
    }

    /// Whether a heartbeat may be written without other changes, given the minimum time between such writes.
    #[must_use]
    pub(crate) fn is_settled(&self, now: Instant, heartbeat_every: Duration) -> bool {
        let known = now.saturating_duration_since(self.moment.instant);
        known >= heartbeat_every.mul_f64(self.periods)
    }
}

/// Shortens a long wait for a probe so that it ends when the uptime is a multiple of two seconds. Waking the process
/// costs more than a probe, so the probes of a large fleet are sent in batches.
pub(crate) fn align_probe_delay(wait: Duration, uptime: Duration) -> Duration {
    const BATCH: u64 = 2;
    if wait.as_secs() < 5 * BATCH {
        return wait;
    }
    Duration::from_secs((uptime + wait).as_secs() / BATCH * BATCH).saturating_sub(uptime)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use windlass_api::member::MemberCluster;
    use windlass_cluster::clock;
    use windlass_plan::cluster_change::ClusterChange;

    use super::*;

    const THRESHOLD: Duration = Duration::from_secs(60);

    fn at(start: Instant, seconds: u64) -> Moment {
        Moment {
            instant: start + Duration::from_secs(seconds),
            time: Timestamp::from_second(i64::try_from(seconds).unwrap()).unwrap(),
        }
    }

    #[test]
    fn verdict_depends_on_time_since_the_last_observed_change() {
        let start = clock::monotonic();
        // Columns: the observed values by second, whether it is silent by second, the second of the last change.
        type Row = (
            &'static [(u64, &'static str)],
            &'static [(u64, bool)],
            Option<u64>,
        );
        let rows: [Row; 5] = [
            (&[], &[(0, false), (999, false)], None),
            (
                &[(0, "a"), (30, "a")],
                &[(0, false), (59, false), (60, true)],
                None,
            ),
            (
                &[(0, "a"), (30, "b")],
                &[(30, false), (89, false), (90, true)],
                Some(30),
            ),
            // The member's clock was set back. An earlier timestamp is a sign of life, too.
            (&[(0, "b"), (70, "a")], &[(70, false)], Some(70)),
            (
                &[(0, "a"), (10, "b"), (20, "b")],
                &[(69, false), (70, true)],
                Some(10),
            ),
        ];
        for (seen, verdicts, changed) in rows {
            let mut last_heartbeat = Heartbeat::default();
            for (second, value) in seen {
                last_heartbeat.observe(*value, at(start, *second));
            }
            for (second, verdict) in verdicts {
                let now = at(start, *second).instant;
                assert_eq!(
                    last_heartbeat.is_silent(now, THRESHOLD),
                    *verdict,
                    "{seen:?} at {second}"
                );
            }
            let changed = changed.map(|second| at(start, second));
            assert_eq!(last_heartbeat.at(), changed, "{seen:?}");
        }
    }

    #[test]
    fn until_silent_returns_the_time_left_before_the_threshold() {
        let start = clock::monotonic();
        let mut last_heartbeat = Heartbeat::default();
        let left = |last_heartbeat: &Heartbeat<u8>, second| {
            last_heartbeat
                .until_silent(at(start, second).instant, THRESHOLD)
                .map(|left| left.as_secs())
        };
        assert_eq!(left(&last_heartbeat, 0), None);
        last_heartbeat.observe(1, at(start, 0));
        assert_eq!(left(&last_heartbeat, 20), Some(40));
        assert_eq!(left(&last_heartbeat, 60), None);
        assert!(last_heartbeat.observe(2, at(start, 70)));
        assert_eq!(left(&last_heartbeat, 70), Some(60));
    }

    #[test]
    fn deleted_or_empty_report_is_not_a_heartbeat() {
        let start = clock::monotonic();
        let is_silent = |last_heartbeat: &Heartbeat<Option<u8>>, second| {
            last_heartbeat.is_silent(at(start, second).instant, THRESHOLD)
        };
        // The report was deleted, and the hub has created an empty one.
        let mut last_heartbeat = Heartbeat::default();
        last_heartbeat.observe_report(Some(1), at(start, 0));
        last_heartbeat.observe_report(Some(2), at(start, 10));
        assert!(!last_heartbeat.observe_report(None, at(start, 60)));
        last_heartbeat.expect(None, at(start, 60));
        assert!(!is_silent(&last_heartbeat, 69));
        assert!(is_silent(&last_heartbeat, 70));
        assert!(last_heartbeat.observe_report(Some(3), at(start, 80)));
        assert!(!is_silent(&last_heartbeat, 80));
        // The report was deleted before the hub started.
        let mut last_heartbeat = Heartbeat::default();
        last_heartbeat.expect(None, at(start, 5));
        assert!(!is_silent(&last_heartbeat, 64));
        assert!(is_silent(&last_heartbeat, 65));
        assert!(last_heartbeat.observe_report(Some(3), at(start, 70)));
        assert!(!is_silent(&last_heartbeat, 70));
        // For a new, empty report, silence counts from its creation.
        let mut last_heartbeat = Heartbeat::default();
        last_heartbeat.observe_report(None, at(start, 5));
        assert!(!is_silent(&last_heartbeat, 64));
        assert!(is_silent(&last_heartbeat, 65));
    }

    #[test]
    fn heartbeat_time_comes_from_the_hubs_clock() {
        let time = |second| Timestamp::from_second(second).unwrap();
        let hour = 3600;
        let now = 100 * hour;
        for (about, last_heartbeat, reported, expected) in [
            ("never heard of", None, None, None),
            (
                "heard, whatever it says",
                Some(now - 5),
                Some(now + 9 * hour),
                Some(now - 5),
            ),
            (
                "heard, though it says long ago",
                Some(now - 5),
                Some(now - 9 * hour),
                Some(now - 5),
            ),
            ("not heard yet", None, Some(now - 30), Some(now - 30)),
            (
                "not heard yet, and ahead",
                None,
                Some(now + 9 * hour),
                Some(now),
            ),
        ] {
            let last_heartbeat = heartbeat(last_heartbeat.map(time), reported.map(time), time(now));
            assert_eq!(last_heartbeat, expected.map(time), "{about}");
        }
    }

    #[test]
    fn only_the_first_heartbeat_after_an_outage_ends_the_silence() {
        let time = |second| Timestamp::from_second(second).unwrap();
        for (about, before, now, expected) in [
            ("never heard of", None, 0, false),
            ("in time", Some(0), 60, false),
            ("just in time", Some(0), 300, false),
            ("after a silence", Some(0), 301, true),
            ("heard of already", Some(301), 301, false),
        ] {
            assert_eq!(
                ends_silence(before.map(time), time(now)),
                expected,
                "{about}"
            );
        }
    }

    proptest! {
        /// However rarely the heartbeats of a large fleet are written, neither the written nor the received ones wake
        /// placements.
        #[test]
        fn timely_heartbeats_wake_no_placement(
            beats in proptest::collection::vec(1i64..=300, 1..60),
            fleet in 1usize..10_000,
        ) {
            let every = crate::members::facts::heartbeat_every(&MemberCluster::default(), fleet);
            let written = |second: i64| {
                let time = Timestamp::from_second(second).unwrap().to_string();
                let status = serde_json::json!({ "status": { "agentStatus": [
                    { "type": "MemberAgent", "lastReceivedHeartbeat": time, "conditions": [] }] },
                    "metadata": { "name": "a" }, "spec": { "identity": { "kind": "User", "name": "u" } } });
                serde_json::from_value::<MemberCluster>(status).unwrap()
            };
            let (mut second, mut last) = (0, 0);
            for pause in beats {
                let last_heartbeat = |second| Timestamp::from_second(second).unwrap();
                prop_assert!(!ends_silence(Some(last_heartbeat(second)), last_heartbeat(second + pause)));
                second += pause;
                if second - last >= i64::try_from(every.as_secs()).unwrap() {
                    let matters = ClusterChange::of(Some(&written(last)), Some(&written(second)));
                    prop_assert!(matters.to_none(), "written after {} s", second - last);
                    last = second;
                }
            }
        }

        #[test]
        fn member_clock_skew_does_not_change_the_verdict(
            beats in proptest::collection::vec(1u64..200, 1..20),
            skew in -1_000_000i64..1_000_000,
        ) {
            let start = clock::monotonic();
            let (mut right, mut wrong) = (Heartbeat::default(), Heartbeat::default());
            let mut second = 0;
            for pause in beats {
                let (before, silent) = (at(start, second + pause - 1).instant, pause > 60);
                if right.at().is_some() {
                    prop_assert_eq!(right.is_silent(before, THRESHOLD), silent);
                }
                prop_assert_eq!(right.is_silent(before, THRESHOLD), wrong.is_silent(before, THRESHOLD));
                second += pause;
                let written = i64::try_from(second).unwrap();
                right.observe(written, at(start, second));
                wrong.observe(written + skew, at(start, second));
                prop_assert_eq!(right.at(), wrong.at());
            }
        }
    }

    #[test]
    fn long_probe_delays_are_aligned_into_batches() {
        let millis = Duration::from_millis;
        for (wait, uptime, expected) in [
            (20_000, 100, 19_900),
            (21_500, 400, 19_600),
            (18_100, 1_950, 18_050),
            (900, 500, 900),
        ] {
            assert_eq!(
                align_probe_delay(millis(wait), millis(uptime)),
                millis(expected)
            );
        }
    }
}

//! The processing clock: measures how long something has been in progress with its current content, and whether that
//! is too long. Bindings, Addons and components store it in their statuses, as `processingDigest` and
//! `processingSince`, so that it survives a restart. All of them use these functions.
//!
//! | event | the clock |
//! |---|---|
//! | the digest changes | starts again |
//! | it was stopped, and what was ready no longer is | starts again |
//! | the same digest, still not ready | continues |
//! | ready | stops |
//! | deletion | stops, and there is no timeout any more |
//!
//! The time has passed at the deadline itself, not only after it. Statuses contain whole seconds, so a clock starts
//! at the beginning of the current second.

use jiff::{SignedDuration, Timestamp};

use crate::conditions;
use crate::digest::Digest;

/// A processing clock as stored in a status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stored<'a> {
    /// `processingSince`; none while the clock is stopped.
    pub since: Option<Timestamp>,
    /// `processingDigest`: the digest that the clock measures, or last measured.
    pub digest: Option<&'a str>,
}

impl Stored<'_> {
    /// When the clock started for this digest; none if it is stopped or runs for another digest.
    #[must_use]
    pub(crate) fn running_about(&self, digest: Digest) -> Option<Timestamp> {
        self.since
            .filter(|_| self.digest.is_some_and(|about| digest.is(about)))
    }

    /// The start time for a digest that is not ready: the stored time if the clock runs for it, and otherwise `now`.
    #[must_use]
    pub fn since(&self, digest: Digest, now: Timestamp) -> Timestamp {
        self.running_about(digest)
            .unwrap_or_else(|| conditions::time(now).0)
    }
}

/// When the timeout expires; none if there is no limit, or if the deadline is beyond the latest possible time.
#[must_use]
pub fn deadline(since: Timestamp, timeout: Option<SignedDuration>) -> Option<Timestamp> {
    since.checked_add(timeout?).ok()
}

/// Whether the deadline has passed.
#[must_use]
pub fn is_over(deadline: Option<Timestamp>, now: Timestamp) -> bool {
    deadline.is_some_and(|deadline| deadline <= now)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn processing_clock_restarts_unless_running_for_the_same_digest() {
        let (one, other) = (Digest::of_bytes(b"1"), Digest::of_bytes(b"2"));
        let about = one.to_string();
        let rows = [
            ("runs about it", Some(100), Some(&about), one, 100),
            (
                "runs about something else",
                Some(100),
                Some(&about),
                other,
                200,
            ),
            ("stands", None, Some(&about), one, 200),
            ("never ran", None, None, one, 200),
            ("is about nothing", Some(100), None, one, 200),
        ];
        for (what, since, digest, asked, expected) in rows {
            let stored = Stored {
                since: since.map(at),
                digest: digest.map(String::as_str),
            };
            assert_eq!(stored.since(asked, at(200)), at(expected), "{what}");
        }
        let late = Timestamp::from_millisecond(200_900).unwrap();
        assert_eq!(Stored::default().since(one, late), at(200), "whole seconds");
    }

    #[test]
    fn missing_or_overflowing_timeout_never_expires() {
        let now = Timestamp::MAX;
        assert!(!is_over(deadline(at(0), None), now));
        assert!(!is_over(deadline(now, Some(SignedDuration::MAX)), now));
    }

    proptest! {
        #[test]
        fn deadline_passes_exactly_at_the_timeout(since in 0_i64..1_000_000, timeout in 0_i64..100_000, passed in 0_i64..200_000) {
            let deadline = deadline(at(since), Some(SignedDuration::from_secs(timeout)));
            prop_assert_eq!(is_over(deadline, at(since + passed)), passed >= timeout);
        }
    }
}

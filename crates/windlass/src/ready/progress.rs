//! Decides when a wait prints what it waits for. Pure: time is a parameter.
//!
//! Messages that differ only in their numbers have the same cause.
//!
//! | the message | is printed |
//! |---|---|
//! | was printed last | never again |
//! | has a cause that was printed within [`REPEAT`], or follows [`BURST`] lines within that time | after that time |
//! | is about a problem | at once |
//! | otherwise | when its cause has lasted for [`SETTLE`], or after [`SILENCE`] |

use std::time::Duration;

use windlass_aggregator::readiness::Readiness;
use windlass_cluster::clock::Instant;

/// The steps of a quick rollout are over before anybody could read about them.
const SETTLE: Duration = Duration::from_secs(1);
/// In a large rollout, no message lasts.
const SILENCE: Duration = Duration::from_secs(10);
const REPEAT: Duration = Duration::from_secs(30);
/// How many lines with the same reason are printed within [`REPEAT`].
const BURST: usize = 6;

#[derive(Clone, Copy)]
pub(crate) enum Urgency {
    Routine,
    Problem,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PrintTime {
    Now,
    After(Duration),
    Never,
}

struct PrintedLine {
    at: Instant,
    reason: String,
    cause: String,
}

pub(crate) struct ProgressLog {
    recent: Vec<PrintedLine>,
    last_message: String,
    last_at: Instant,
    cause: String,
    cause_since: Instant,
}

impl ProgressLog {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            recent: Vec::new(),
            last_message: String::new(),
            last_at: now,
            cause: String::new(),
            cause_since: now,
        }
    }

    /// When to print the state. If that is now, it counts as printed.
    pub(crate) fn offer(&mut self, found: &Readiness, urgency: Urgency, now: Instant) -> PrintTime {
        let cause = found.message.replace(|it: char| it.is_ascii_digit(), "");
        if cause != self.cause {
            (self.cause, self.cause_since) = (cause, now);
        }
        if found.message == self.last_message {
            return PrintTime::Never;
        }
        self.recent.retain(|it| it.at + REPEAT > now);
        let due = self.due_time(&found.reason, urgency);
        if due > now {
            return PrintTime::After(due - now);
        }
        self.recent.push(PrintedLine {
            at: now,
            reason: found.reason.clone(),
            cause: self.cause.clone(),
        });
        self.last_message.clone_from(&found.message);
        self.last_at = now;
        PrintTime::Now
    }

    fn due_time(&self, reason: &str, urgency: Urgency) -> Instant {
        let repeated = self.recent.iter().find(|it| it.cause == self.cause);
        let alike = self.recent.iter().filter(|it| it.reason == reason);
        match (repeated.or(alike.rev().nth(BURST - 1)), urgency) {
            (Some(earlier), _) => earlier.at + REPEAT,
            (None, Urgency::Problem) => self.cause_since,
            (None, Urgency::Routine) => (self.cause_since + SETTLE).min(self.last_at + SILENCE),
        }
    }
}

#[cfg(test)]
mod tests {
    use windlass_aggregator::readiness::State;
    use windlass_cluster::clock;

    use super::*;

    /// The seconds at which lines are printed, if each second has one of these messages. `!` marks a problem.
    fn printed<'a>(messages: impl IntoIterator<Item = &'a str>) -> Vec<u64> {
        let start = clock::monotonic();
        let mut log = ProgressLog::new(start);
        let is_printed = |(second, message): &(u64, &str)| {
            let (reason, urgency) = match message.starts_with('!') {
                true => ("ImagePull", Urgency::Problem),
                false => ("Progressing", Urgency::Routine),
            };
            let found = Readiness::new(State::Reconciling, reason, message);
            log.offer(&found, urgency, start + Duration::from_secs(*second)) == PrintTime::Now
        };
        Vec::from_iter((0..).zip(messages).filter(is_printed).map(|it| it.0))
    }

    #[test]
    fn each_cause_is_printed_once() {
        for (about, messages, expected) in [
            ("a quick rollout", "a b c", &[][..]),
            ("a wait", "a a a a a", &[1]),
            ("a problem", "a !b !b", &[1]),
            ("another cause", "a a b b !c", &[1, 3, 4]),
            ("only the counts change", "a1 a2 a3 a10", &[1]),
            ("a cause comes back", "!a !b !a !b", &[0, 1]),
            ("no message lasts", "a b c d e f g h i j k l", &[10]),
        ] {
            assert_eq!(printed(messages.split(' ')), expected, "{about}");
        }
    }

    #[test]
    fn a_long_rollout_does_not_flood_the_log() {
        let counts = Vec::from_iter((0..100).map(|it| format!("{it} updated")));
        assert_eq!(printed(counts.iter().map(String::as_str)), [1, 31, 61, 91]);
        let names = Vec::from_iter((1..=60).map(|it| "!".repeat(it)));
        assert_eq!(printed(names.iter().map(String::as_str)).len(), 2 * BURST);
    }
}

//! How long a server has been down, and when to retry.

use std::time::Duration;

use crate::clock::{self, Instant};
use crate::exchange::LONGEST_HINT;

/// The pause before another attempt is this fraction of the outage so far. So after an outage of any length, the
/// remaining pause is short in comparison.
const PART: u32 = 4;
const SHORTEST: Duration = Duration::from_millis(500);
const LONGEST: Duration = Duration::from_secs(30);
/// Fraction by which a pause varies randomly.
const JITTER: f64 = 0.3;
/// A shorter outage can't be a restore, because restarting an API server takes longer.
const RESTORED: Duration = Duration::from_secs(1);

/// Tracks the length of an outage, which determines the delay before the next attempt.
#[derive(Default)]
pub(super) struct Outage {
    since: Option<Instant>,
}

impl Outage {
    /// Waits before another attempt, at least for as long as the server requested.
    pub(super) async fn wait_before_retry(&mut self, hint: Option<Duration>) {
        let so_far = self.elapsed();
        self.since.get_or_insert_with(clock::monotonic);
        clock::sleep(
            clock::jitter(retry_delay(so_far), JITTER)
                .max(hint.unwrap_or_default().min(LONGEST_HINT)),
        )
        .await;
    }

    /// Whether the server may have been restored in the meantime. Its versions may then have exceeded the known ones,
    /// so comparing them proves nothing.
    pub(super) fn is_long(&self) -> bool {
        self.elapsed() >= RESTORED
    }

    pub(super) fn reset(&mut self) {
        self.since = None;
    }

    fn elapsed(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| {
            clock::monotonic().saturating_duration_since(since)
        })
    }
}

fn retry_delay(so_far: Duration) -> Duration {
    (so_far / PART).clamp(SHORTEST, LONGEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delay_grows_with_the_outage() {
        for (so_far, expected) in [
            (0, 500),
            (1, 500),
            (4, 1000),
            (12, 3000),
            (60, 15_000),
            (3600, 30_000),
        ] {
            assert_eq!(
                retry_delay(Duration::from_secs(so_far)).as_millis(),
                expected,
                "{so_far}"
            );
        }
    }
}

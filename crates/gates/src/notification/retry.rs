//! When the hub sends a notification again.

use std::time::Duration;

use windlass_api::backoff;

/// No retry starts later than this after the event. The time in the queue counts, so that a receiver that was down
/// for long doesn't keep new events waiting behind old ones.
const PERIOD: Duration = Duration::from_secs(600);
const FIRST_DELAY: Duration = Duration::from_secs(1);
/// The longest delay, unless the receiver asks for more.
const LONGEST_DELAY: Duration = Duration::from_secs(60);

/// Whether a request that has failed with this HTTP status can succeed later.
#[must_use]
pub const fn is_temporary(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..=599)
}

/// The delay before the next attempt; none if it is too late for one. `asked` is the receiver's Retry-After, and `age`
/// is the time since the event.
#[must_use]
pub fn delay(earlier_retries: u32, asked: Option<Duration>, age: Duration) -> Option<Duration> {
    let own = backoff::delay(FIRST_DELAY, earlier_retries, LONGEST_DELAY);
    let delay = own.max(asked.unwrap_or_default());
    (age.saturating_add(delay) <= PERIOD).then_some(delay)
}

/// How long a receiver gets no other request after one was given up. `asked` is its Retry-After.
#[must_use]
pub fn receiver_cooldown(asked: Option<Duration>) -> Duration {
    asked.unwrap_or_default().min(PERIOD)
}

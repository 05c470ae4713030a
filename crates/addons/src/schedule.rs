//! Computes when to read a repository next.
//!
//! After a success, the delay is the interval. After n consecutive failures, it is `min(interval · 2^(n−1), cap)`,
//! where `cap = max(1 h, interval)`. Jitter is a number from −1 to 1 that changes the delay by up to 10 %. It is
//! applied after the cap, so that repositories that failed together don't keep retrying together.

use jiff::{SignedDuration, Timestamp};
use windlass_api::backoff;
use windlass_status::{conditions, duration};

/// The interval between reads if the spec sets none.
pub const DEFAULT_INTERVAL: SignedDuration = SignedDuration::from_mins(5);
/// The minimum interval between reads.
pub const SHORTEST_INTERVAL: SignedDuration = SignedDuration::from_secs(30);
/// The maximum interval that a spec can set.
pub const LONGEST_INTERVAL: SignedDuration = SignedDuration::from_hours(24);
/// The number of consecutive failures after which a repository is Stalled. The count stops there.
pub const MAX_FAILURES: i32 = 5;
/// The maximum retry delay, unless the interval is longer.
const CAP: SignedDuration = SignedDuration::from_hours(1);
/// The maximum fraction by which jitter changes a delay.
const JITTER: f64 = 0.1;
/// The minimum delay until the next reconcile.
const FLOOR: SignedDuration = SignedDuration::from_secs(1);

/// Parses a spec's interval and clamps it to the allowed range. Returns the default if it is absent or invalid.
#[must_use]
pub fn interval(text: Option<&str>) -> SignedDuration {
    text.and_then(duration::parse)
        .map_or(DEFAULT_INTERVAL, |given| {
            given.clamp(SHORTEST_INTERVAL, LONGEST_INTERVAL)
        })
}

/// Returns the maximum delay between two attempts, without jitter.
#[must_use]
pub fn cap(interval: SignedDuration) -> SignedDuration {
    interval.max(CAP)
}

/// Returns the delay after `failures` consecutive failures, without jitter.
#[must_use]
pub fn delay(interval: SignedDuration, failures: i32) -> SignedDuration {
    backoff_delay(interval, failures.min(MAX_FAILURES), cap(interval))
}

/// Wraps [`backoff::delay`] for the duration and counter types of a status.
pub(crate) fn backoff_delay(
    first: SignedDuration,
    failures: i32,
    longest: SignedDuration,
) -> SignedDuration {
    let retries = failures.max(1).unsigned_abs() - 1;
    let delay = backoff::delay(first.unsigned_abs(), retries, longest.unsigned_abs());
    SignedDuration::try_from(delay).unwrap_or(longest)
}

/// Returns the cap plus the maximum jitter. [`next`] never schedules an attempt further ahead.
fn max_delay(interval: SignedDuration) -> SignedDuration {
    let cap = cap(interval);
    cap.saturating_add(cap / 10)
}

/// Returns the time of the next attempt, in whole seconds as the status stores it. A server's `retry_after` is honoured
/// up to the cap, and jitter can only lengthen it.
#[must_use]
pub fn next(
    now: Timestamp,
    interval: SignedDuration,
    failures: i32,
    retry_after: Option<SignedDuration>,
    jitter: f64,
) -> Timestamp {
    let own = saturating_add(now, apply_jitter(delay(interval, failures), jitter));
    let latest = truncate_to_seconds(saturating_add(now, max_delay(interval)));
    let Some(asked) = retry_after else {
        return truncate_to_seconds(own).min(latest);
    };
    let asked = saturating_add(now, apply_jitter(asked.min(cap(interval)), jitter.abs()));
    // Round up, because the server would reject a request that is slightly early.
    let asked = truncate_to_seconds(saturating_add(
        asked,
        SignedDuration::from_nanos(999_999_999),
    ));
    truncate_to_seconds(own).max(asked).min(latest)
}

/// Applies up to ±10 % of jitter to a delay, and rounds it to milliseconds.
pub(crate) fn apply_jitter(duration: SignedDuration, jitter: f64) -> SignedDuration {
    let jitter = if jitter.is_nan() { 0.0 } else { jitter };
    let seconds = duration.as_secs_f64() * (1.0 + JITTER * jitter.clamp(-1.0, 1.0));
    SignedDuration::from_millis((seconds * 1e3).round() as i64)
}

fn saturating_add(now: Timestamp, duration: SignedDuration) -> Timestamp {
    let bound = if duration.is_negative() {
        Timestamp::MIN
    } else {
        Timestamp::MAX
    };
    now.checked_add(duration).unwrap_or(bound)
}

fn truncate_to_seconds(at: Timestamp) -> Timestamp {
    conditions::time(at).0
}

/// Whether the next attempt is due. A time that is further ahead than [`next`] can return also counts as due, because
/// the clock or the interval must have changed.
#[must_use]
pub fn is_due(now: Timestamp, next: Option<Timestamp>, interval: SignedDuration) -> bool {
    next.is_none_or(|next| next <= now || is_too_far_ahead(now, next, interval))
}

/// Whether the time is further ahead than [`next`] can return.
pub(crate) fn is_too_far_ahead(now: Timestamp, next: Timestamp, interval: SignedDuration) -> bool {
    next.duration_since(now) > max_delay(interval)
}

/// Returns the delay until `next`, but at least one second.
#[must_use]
pub fn until(now: Timestamp, next: Timestamp) -> SignedDuration {
    next.duration_since(now).max(FLOOR)
}

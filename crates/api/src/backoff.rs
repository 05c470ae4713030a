//! Exponential backoff.

use std::time::Duration;

/// Returns `first`, doubled once for each earlier retry, and at most `longest`. Callers add their own jitter.
#[must_use]
pub fn delay(first: Duration, earlier_retries: u32, longest: Duration) -> Duration {
    first
        .saturating_mul(2_u32.saturating_pow(earlier_retries))
        .min(longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_the_limit_and_never_overflows() {
        let seconds = Duration::from_secs;
        let cases = [
            (seconds(5), 0, seconds(60), seconds(5)),
            (seconds(5), 3, seconds(60), seconds(40)),
            (seconds(5), 4, seconds(60), seconds(60)),
            (seconds(5), u32::MAX, seconds(60), seconds(60)),
            (seconds(90), 0, seconds(60), seconds(60)),
            (Duration::ZERO, 9, seconds(60), Duration::ZERO),
            (Duration::MAX, 9, Duration::MAX, Duration::MAX),
        ];
        for (first, retries, longest, expected) in cases {
            assert_eq!(delay(first, retries, longest), expected, "{retries}");
        }
    }
}

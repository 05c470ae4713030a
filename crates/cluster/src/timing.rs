//! The durations of the leader election.

use std::time::Duration;

/// The durations. With the defaults, another process takes over within 15 s of a crash: 10 s lease, 7 s renew
/// deadline, 2 s retry period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    lease: Duration,
    renew_deadline: Duration,
    retry: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            lease: Duration::from_secs(10),
            renew_deadline: Duration::from_secs(7),
            retry: Duration::from_secs(2),
        }
    }
}

impl Timing {
    /// The duration of a lease is in whole seconds. The difference to the renew deadline, at least a tenth, is a
    /// margin for current requests and for clocks with different speeds. The deadline is longer than the retry
    /// period, so that one renewal can fail without harm.
    ///
    /// # Errors
    /// The times don't match. The text says which ones, with the names of the hub's flags.
    pub fn new(
        lease: Duration,
        renew_deadline: Duration,
        retry: Duration,
    ) -> Result<Self, &'static str> {
        if lease.as_secs() == 0
            || lease.subsec_nanos() != 0
            || i32::try_from(lease.as_secs()).is_err()
        {
            return Err("the lease duration must be a whole number of seconds, at least 1");
        }
        if renew_deadline > lease.mul_f64(0.9) {
            return Err("the renew deadline must be at most nine tenths of the lease duration");
        }
        if retry.is_zero() || renew_deadline < retry.mul_f64(1.2) {
            return Err(
                "the renew deadline must be at least 1.2 times the retry period, and the retry period above 0",
            );
        }
        Ok(Self {
            lease,
            renew_deadline,
            retry,
        })
    }

    /// How long the holder keeps the lease without a renewal.
    #[must_use]
    pub fn lease(&self) -> Duration {
        self.lease
    }

    /// How long the holder is the leader without a renewal.
    #[must_use]
    pub(crate) fn renew_deadline(&self) -> Duration {
        self.renew_deadline
    }

    /// Time between renewals, and between reads by the other processes.
    #[must_use]
    pub fn retry(&self) -> Duration {
        self.retry
    }
}

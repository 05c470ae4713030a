//! Polling backoff for work in progress. Watches report most changes sooner; polling catches the rest.

use std::time::Duration;

use windlass_api::backoff;

use crate::status::Reason;

/// The backoff state of one component.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backoff {
    activity: Option<Reason>,
    calls: u32,
}

impl Backoff {
    /// Returns the next delay. A different `activity` resets the backoff, and so does `restart`.
    ///
    /// | call | delay | total elapsed |
    /// |---|---|---|
    /// | 1 to 5 | 50, 100, 200, 400, 800 ms | 1.55 s |
    /// | 6 to 20 | 1 s | 16.55 s |
    /// | 21 to 50 | 2 s | 76.55 s |
    /// | later | 10 s | |
    pub fn next(&mut self, activity: Reason, restart: bool) -> Duration {
        if restart || self.activity != Some(activity) {
            *self = Self {
                activity: Some(activity),
                calls: 0,
            };
        }
        self.calls = self.calls.saturating_add(1);
        match self.calls {
            call @ 1..=20 => {
                backoff::delay(Duration::from_millis(50), call - 1, Duration::from_secs(1))
            }
            21..=50 => Duration::from_secs(2),
            _ => Duration::from_secs(10),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_delay_grows_in_steps_and_resets_on_a_new_activity() {
        let mut backoff = Backoff::default();
        let waits: Vec<u128> = (0..60)
            .map(|_| backoff.next(Reason::Processing, false).as_millis())
            .collect();
        assert_eq!(waits[..6], [50, 100, 200, 400, 800, 1000]);
        for (calls, passed) in [(5, 1_550), (20, 16_550), (50, 76_550), (60, 176_550)] {
            assert_eq!(waits[..calls].iter().sum::<u128>(), passed, "{calls} calls");
        }
        assert_eq!(backoff.next(Reason::Processing, true).as_millis(), 50);
        assert_eq!(backoff.next(Reason::DeletionBlocked, false).as_millis(), 50);
        assert_eq!(
            backoff.next(Reason::DeletionBlocked, false).as_millis(),
            100
        );
    }
}

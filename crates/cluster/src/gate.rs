//! The gate that every write must pass. It is open only while this process certainly holds the lease.
//!
//! It closes if a renewal fails. It also closes at the renew deadline, by the clock, so even a process that was
//! paused can't write afterwards. Requests that have already passed are cancelled at the end of the lease, which
//! moves when the lease is renewed.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use futures::future::poll_fn;
use tokio::sync::Notify;

use crate::clock::{self, Instant};
use crate::error::ApiError;
use crate::exchange::ExchangeFailure;
use crate::timing::Timing;

/// The error of a write while the gate is closed.
pub const NOT_LEADER: &str = "not the leader";

/// Lets writes pass only while this process holds the lease. Clones share the gate. The default gate is always open,
/// for processes that need no lease.
#[derive(Clone, Default)]
pub struct Gate {
    inner: Option<Arc<WriteGateState>>,
}

struct WriteGateState {
    timing: Timing,
    base: Instant,
    /// When the last successful renewal was sent, in nanoseconds since `base`, plus 1; 0 before the first.
    renewed: AtomicU64,
    shut: AtomicBool,
    /// The last renewal got no answer.
    doubted: AtomicBool,
    /// Number of requests that have passed and are still in progress.
    running: AtomicUsize,
    idle: Notify,
}

impl Gate {
    /// A gate that is closed until this process holds the lease.
    #[must_use]
    pub fn closed(timing: Timing) -> Self {
        let inner = WriteGateState {
            timing,
            base: clock::monotonic(),
            renewed: AtomicU64::new(0),
            shut: AtomicBool::new(false),
            doubted: AtomicBool::new(false),
            running: AtomicUsize::new(0),
            idle: Notify::new(),
        };
        Self {
            inner: Some(Arc::new(inner)),
        }
    }

    /// Whether a write can start.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.inner.as_ref().is_none_or(|inner| {
            !inner.shut.load(Ordering::SeqCst)
                && !inner.doubted.load(Ordering::SeqCst)
                && inner.is_renewed_within(inner.timing.renew_deadline())
        })
    }

    /// Closes the gate permanently. Requests that have already passed continue.
    pub fn close(&self) {
        if let Some(inner) = &self.inner {
            inner.shut.store(true, Ordering::SeqCst);
        }
    }

    /// Call this after [`Self::close`]. Waits until all requests that have passed are finished. Returns whether they
    /// finished in time.
    pub async fn drained(&self, limit: Duration) -> bool {
        let Some(inner) = &self.inner else {
            return true;
        };
        let idle = async {
            while inner.running.load(Ordering::SeqCst) > 0 {
                inner.idle.notified().await;
            }
        };
        tokio::time::timeout(limit, idle).await.is_ok()
    }

    /// Closes the gate until the next renewal, because the last one got no answer. When the server is back, it may
    /// have been restored, and the state that this process knows may be wrong.
    pub(crate) fn close_until_renewal(&self) {
        if let Some(inner) = &self.inner {
            inner.doubted.store(true, Ordering::SeqCst);
        }
    }

    /// Opens the gate or keeps it open, because a renewal that was sent at that moment has succeeded.
    pub(crate) fn record_renewal(&self, sent: Instant) {
        if let Some(inner) = &self.inner {
            let since = sent.saturating_duration_since(inner.base).as_nanos();
            let since = u64::try_from(since).unwrap_or(u64::MAX - 1);
            inner.renewed.fetch_max(since + 1, Ordering::SeqCst);
            inner.doubted.store(false, Ordering::SeqCst);
        }
    }

    /// Lets a request pass or rejects it. Cancels it if the lease ends before the answer.
    pub(crate) async fn run_if_open<T>(
        &self,
        request: impl Future<Output = Result<T, ExchangeFailure>>,
    ) -> Result<T, ExchangeFailure> {
        let Some(inner) = &self.inner else {
            return request.await;
        };
        // The request is counted before the check, so that `drained` misses none.
        let _running = InFlightWriteGuard::begin(inner);
        if !self.is_open() {
            return Err(ExchangeFailure::Unsent(ApiError::transient(NOT_LEADER)));
        }
        let mut request = pin!(request);
        let mut alarm = pin!(clock::sleep_until(inner.lease_expiry()));
        poll_fn(|context| {
            loop {
                // The clock is checked first, because a process that was paused must not continue its requests.
                if !inner.is_renewed_within(inner.timing.lease()) {
                    let cut =
                        format!("{NOT_LEADER} any more: the lease ended before the answer arrived");
                    return Poll::Ready(Err(ExchangeFailure::Lost(ApiError::transient(cut))));
                }
                if let Poll::Ready(answer) = request.poll_unpin(context) {
                    return Poll::Ready(answer);
                }
                if alarm.poll_unpin(context).is_pending() {
                    return Poll::Pending;
                }
                // The lease was renewed in the meantime.
                alarm.set(clock::sleep_until(inner.lease_expiry()));
            }
        })
        .await
    }
}

impl WriteGateState {
    fn last_renewal(&self) -> Option<Instant> {
        let renewed = self.renewed.load(Ordering::SeqCst).checked_sub(1)?;
        Some(self.base + Duration::from_nanos(renewed))
    }

    fn is_renewed_within(&self, time: Duration) -> bool {
        self.last_renewal()
            .is_some_and(|since| clock::monotonic() < since + time)
    }

    fn lease_expiry(&self) -> Instant {
        self.last_renewal().unwrap_or(self.base) + self.timing.lease()
    }
}

/// Counts a request for as long as this exists, however the request ends.
struct InFlightWriteGuard<'a>(&'a WriteGateState);

impl<'a> InFlightWriteGuard<'a> {
    fn begin(inner: &'a WriteGateState) -> Self {
        inner.running.fetch_add(1, Ordering::SeqCst);
        Self(inner)
    }
}

impl Drop for InFlightWriteGuard<'_> {
    fn drop(&mut self) {
        if self.0.running.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.idle.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lease 10 s, renew deadline 7 s.
    fn gate() -> Gate {
        Gate::closed(Timing::default())
    }

    fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// A request that is answered after that many seconds.
    async fn request(seconds: u64) -> Result<u64, ExchangeFailure> {
        clock::sleep(secs(seconds)).await;
        Ok(seconds)
    }

    fn refused(result: &Result<u64, ExchangeFailure>) -> bool {
        matches!(result, Err(ExchangeFailure::Unsent(error)) if error.is_outage() && error.message() == NOT_LEADER)
    }

    #[tokio::test(start_paused = true)]
    async fn gate_is_open_from_a_renewal_until_the_deadline() {
        assert!(
            Gate::default().is_open(),
            "who needs no lease is let through"
        );
        assert_eq!(Gate::default().run_if_open(request(99)).await.unwrap(), 99);
        let gate = gate();
        assert!(refused(&gate.run_if_open(request(0)).await), "not led yet");
        gate.record_renewal(clock::monotonic());
        assert_eq!(gate.run_if_open(request(6)).await.unwrap(), 6);
        clock::sleep(secs(1)).await;
        assert!(refused(&gate.run_if_open(request(0)).await), "7 s are over");
        gate.record_renewal(clock::monotonic());
        assert!(gate.is_open());
        gate.record_renewal(clock::monotonic() - secs(7));
        assert!(
            gate.is_open(),
            "an older answer that is late changes nothing"
        );
        gate.close();
        gate.record_renewal(clock::monotonic());
        assert!(
            refused(&gate.run_if_open(request(0)).await),
            "closed is closed"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn running_request_is_cancelled_when_the_lease_expires() {
        let gate = gate();
        let began = clock::monotonic();
        gate.record_renewal(began);
        clock::sleep(secs(6)).await;
        let cut = gate.run_if_open(request(60)).await;
        assert!(
            matches!(&cut, Err(ExchangeFailure::Lost(error)) if error.message().contains(NOT_LEADER))
        );
        assert_eq!(clock::monotonic() - began, secs(10));

        gate.record_renewal(clock::monotonic());
        let renewals = async {
            for _ in 0..10 {
                clock::sleep(secs(2)).await;
                gate.record_renewal(clock::monotonic());
            }
        };
        let (slow, ()) = futures::join!(gate.run_if_open(request(25)), renewals);
        assert_eq!(slow.unwrap(), 25);
    }

    #[tokio::test(start_paused = true)]
    async fn closed_gate_is_drained_when_running_requests_finish() {
        let gate = gate();
        gate.record_renewal(clock::monotonic());
        let closing = async {
            clock::sleep(secs(1)).await;
            gate.close();
            (gate.drained(secs(1)).await, gate.drained(secs(5)).await)
        };
        let (answer, drained) = futures::join!(gate.run_if_open(request(4)), closing);
        assert_eq!(answer.unwrap(), 4, "it was let through before");
        assert_eq!(drained, (false, true));
    }
}

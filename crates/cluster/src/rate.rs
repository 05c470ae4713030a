//! An optional limit for the number of requests per second to an API server.
//!
//! It is a token bucket: a burst of requests can be sent at once, and a fixed number per second after that. Further
//! requests wait in order of arrival, before they get a concurrency permit.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Request;
use tower::{Layer, Service};

use crate::clock::{self, Instant};

/// A request rate and a burst size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// Time until one more request can be sent.
    period: Duration,
    /// Number of requests that can be sent at once after a pause.
    burst: u32,
}

impl Rate {
    /// A limit of `qps` requests per second on average, and `burst` at once.
    ///
    /// # Errors
    /// One of them is not above 0, or `burst` is lower than `qps`.
    pub fn new(qps: f64, burst: u32) -> Result<Self, &'static str> {
        if !qps.is_finite() || qps <= 0.0 || qps > 1e6 {
            return Err(
                "the number of requests per second must be above 0 and at most one million",
            );
        }
        if f64::from(burst) < qps || burst == 0 {
            return Err("the burst must be at least the number of requests per second");
        }
        Ok(Self {
            period: Duration::from_secs_f64(1.0 / qps),
            burst,
        })
    }
}

/// The state of the bucket, which is full again at `full`.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    rate: Rate,
    full: Instant,
}

impl Bucket {
    fn new(rate: Rate, now: Instant) -> Self {
        Self { rate, full: now }
    }

    /// Takes a token. Returns how long its owner must wait.
    fn take(&mut self, now: Instant) -> Duration {
        self.full = self.full.max(now) + self.rate.period;
        let room = self.rate.period * self.rate.burst;
        self.full.saturating_duration_since(now + room)
    }
}

/// Limits the requests per second. Without a rate, there is no limit.
#[derive(Clone, Copy)]
pub(crate) struct RateLayer(pub(crate) Option<Rate>);

impl<S> Layer<S> for RateLayer {
    type Service = RateLimitedService<S>;

    fn layer(&self, inner: S) -> RateLimitedService<S> {
        let bucket = self.0.map(|rate| Bucket::new(rate, clock::monotonic()));
        RateLimitedService {
            inner,
            bucket,
            permit: PermitState::Idle,
        }
    }
}

/// The service of a [`RateLayer`]. A client has one, which admits requests one at a time.
pub(crate) struct RateLimitedService<S> {
    inner: S,
    bucket: Option<Bucket>,
    permit: PermitState,
}

/// The state of the current request.
enum PermitState {
    /// There is no request.
    Idle,
    /// The request waits for its token.
    Waits(Pin<Box<dyn Future<Output = ()> + Send>>),
    /// The request can be sent.
    May,
}

impl<S, A> Service<Request<A>> for RateLimitedService<S>
where
    S: Service<Request<A>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        if let Some(bucket) = &mut self.bucket {
            if matches!(self.permit, PermitState::Idle) {
                let wait = bucket.take(clock::monotonic());
                self.permit = match wait.is_zero() {
                    true => PermitState::May,
                    false => PermitState::Waits(Box::pin(clock::sleep(wait))),
                };
            }
            if let PermitState::Waits(wait) = &mut self.permit {
                std::task::ready!(wait.as_mut().poll(context));
                self.permit = PermitState::May;
            }
        }
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<A>) -> S::Future {
        self.permit = PermitState::Idle;
        self.inner.call(request)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn invalid_qps_and_burst_values_are_rejected() {
        for (qps, burst) in [(1.0, 1), (250.0, 1000), (0.5, 1)] {
            assert!(Rate::new(qps, burst).is_ok(), "{qps} {burst}");
        }
        for (qps, burst) in [
            (0.0, 1),
            (-1.0, 1),
            (f64::NAN, 1),
            (10.0, 9),
            (0.5, 0),
            (1e9, u32::MAX),
        ] {
            assert!(Rate::new(qps, burst).is_err(), "{qps} {burst}");
        }
    }

    #[test]
    fn requests_beyond_the_burst_are_delayed() {
        let start = clock::monotonic();
        let mut bucket = Bucket::new(Rate::new(10.0, 20).unwrap(), start);
        let waits: Vec<u128> = (0..22).map(|_| bucket.take(start).as_millis()).collect();
        assert_eq!(waits[..20], [0; 20]);
        assert_eq!(waits[20..], [100, 200]);
        // After a pause, another burst is possible.
        let later = start + Duration::from_secs(60);
        assert_eq!(
            (0..20)
                .map(|_| bucket.take(later).as_millis())
                .sum::<u128>(),
            0
        );
    }

    proptest! {
        /// In any period, there are at most as many requests as the burst plus the rate for that period.
        #[test]
        fn requests_never_exceed_the_rate_plus_the_burst(pauses in proptest::collection::vec(0u64..400, 1..60), burst in 10u32..20) {
            let start = clock::monotonic();
            let mut bucket = Bucket::new(Rate::new(10.0, burst).unwrap(), start);
            let mut now = start;
            let mut went = Vec::new();
            for pause in pauses {
                now += Duration::from_millis(pause);
                went.push(now + bucket.take(now));
            }
            prop_assert!(went.is_sorted(), "in order of arrival");
            for (first, from) in went.iter().enumerate() {
                for (last, until) in went.iter().enumerate().skip(first) {
                    let span = until.duration_since(*from).as_secs_f64();
                    prop_assert!((last - first + 1) as f64 <= f64::from(burst) + 1.0 + span * 10.0 + 1e-6);
                }
            }
        }
    }
}

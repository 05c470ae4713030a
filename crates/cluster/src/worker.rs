//! The loop of every worker: take a key, reconcile, and schedule the next reconcile.

use std::future::Future;
use std::hash::Hash;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;
use tracing::{Instrument, Span};

use crate::clock;
use crate::error::ApiError;
use crate::queue::Queue;

/// When a key is reconciled again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// Reconcile again only after a change.
    Event,
    /// After a delay, or after a change.
    After(Duration),
    /// After the key's backoff, and at least after the hint, or after a change.
    Backoff(Option<Duration>),
}

impl Next {
    /// The earlier of `self` and `other`. A backoff is unchanged.
    #[must_use]
    pub fn sooner(self, other: Option<Duration>) -> Self {
        match (self, other) {
            (Self::Event, Some(other)) => Self::After(other),
            (Self::After(delay), Some(other)) => Self::After(delay.min(other)),
            (next, _) => next,
        }
    }
}

/// Processes a queue until it is closed. `span_of` creates the span for the log lines about a key. `on_reconciled` gets the
/// duration of each reconcile, and whether it failed.
pub async fn work<K, F>(
    queue: Queue<K>,
    span_of: impl Fn(&K) -> Span,
    on_reconciled: impl Fn(Duration, bool),
    process: impl Fn(K) -> F,
) where
    K: Clone + Eq + Hash,
    F: Future<Output = Result<Next, ApiError>>,
{
    while let Some(key) = queue.next().await {
        let span = span_of(&key);
        let begun = clock::monotonic();
        // Box the future, because it is large and idle workers should not reserve memory for it.
        let reconcile = Box::pin(async { process(key.clone()).await });
        let reconcile = AssertUnwindSafe(reconcile.instrument(span.clone())).catch_unwind();
        // A bug that affects one key must not stop all others.
        let result = reconcile.await.unwrap_or_else(|_| {
            tracing::error!(parent: &span, "a reconcile has panicked; will retry");
            Err(ApiError::transient("a reconcile has panicked"))
        });
        on_reconciled(clock::monotonic() - begun, result.is_err());
        match result {
            Ok(Next::Event) => queue.forget(&key),
            Ok(Next::After(delay)) => {
                queue.forget(&key);
                queue.add_after(key.clone(), delay);
            }
            Ok(Next::Backoff(hint)) => {
                queue.retry(key.clone(), hint);
            }
            Err(error) => {
                let delay = queue.retry(key.clone(), error.retry_after());
                tracing::debug!(parent: &span, %error, ?delay, "tried again");
            }
        }
        queue.done(&key);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// The worker continues with the other keys.
    #[tokio::test(start_paused = true)]
    async fn panic_fails_and_retries_only_its_own_key() {
        let queue = Queue::new();
        queue.add("bad");
        queue.add("good");
        let (ended, looks) = (queue.clone(), Mutex::new(Vec::new()));
        let reconcile = |key: &'static str| {
            let count = {
                let mut looks = looks.lock().unwrap();
                looks.push(key);
                looks.len()
            };
            if count == 3 {
                ended.shutdown();
            }
            async move {
                if count == 1 {
                    // Unlike `panic!`, this prints nothing.
                    std::panic::resume_unwind(Box::new("a bug"));
                }
                Ok(Next::Event)
            }
        };
        let failures = Mutex::new(Vec::new());
        let on_reconciled = |_, has_failed| failures.lock().unwrap().push(has_failed);
        work(queue, |_| Span::none(), on_reconciled, reconcile).await;
        assert_eq!(*looks.lock().unwrap(), ["bad", "good", "bad"]);
        assert_eq!(*failures.lock().unwrap(), [true, false, false]);
    }

    #[test]
    fn sooner_picks_the_earlier_delay_but_keeps_a_backoff() {
        let (short, long) = (Duration::from_secs(1), Duration::from_secs(2));
        for (next, other, expected) in [
            (Next::Event, None, Next::Event),
            (Next::Event, Some(long), Next::After(long)),
            (Next::After(short), Some(long), Next::After(short)),
            (Next::After(long), Some(short), Next::After(short)),
            (Next::Backoff(None), Some(short), Next::Backoff(None)),
        ] {
            assert_eq!(next.sooner(other), expected, "{next:?} {other:?}");
        }
    }
}

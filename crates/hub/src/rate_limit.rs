//! Limits how often a placement is reconciled if only the statuses of its bindings change. The cost of a reconcile
//! grows with the number of bindings, and a rollout changes each binding a few times. With a reconcile for each
//! change, the total cost would grow with the square of their number.
//!
//! So there is a pause between the starts of two such reconciles. It grows with the number of bindings
//! ([`PER_BINDING`]), so that reconciles take the same share of the time for any size; a small placement has no
//! pause. A single change is processed at once, and so is always the last one after its pause.
//!
//! While many deliveries are due, more changes are about to follow, so the pause is longer. The change that ends such a
//! backlog has the usual pause.

use std::sync::Arc;
use std::time::Duration;

use dashmap::DashMap;
use windlass_api::ObjectKey;
use windlass_cluster::clock::Instant;
use windlass_cluster::{Queue, clock};

/// A placement with up to this many bindings is not rate-limited.
const SMALL: usize = 64;
/// Pause per binding for larger placements.
const PER_BINDING: Duration = Duration::from_micros(50);
/// Longest pause between two reconciles of a placement.
const LONGEST: Duration = Duration::from_secs(1);

/// With more deliveries due than this, the pause is [`BACKLOG_FACTOR`] times as long.
const BACKLOG: usize = 16;
const BACKLOG_FACTOR: usize = 20;

/// When each placement can be reconciled again. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct RateLimit {
    latest: Arc<DashMap<ObjectKey, LastReconcile>>,
}

#[derive(Clone, Copy)]
struct LastReconcile {
    began: Instant,
    bindings: usize,
}

impl RateLimit {
    /// Records that a reconcile starts for a placement with that many bindings.
    pub(crate) fn record_reconcile_start(&self, placement: &ObjectKey, bindings: usize) {
        if bindings <= SMALL {
            return self.forget(placement);
        }
        let began = clock::monotonic();
        self.latest
            .insert(placement.clone(), LastReconcile { began, bindings });
    }

    /// Forgets a deleted placement.
    pub(crate) fn forget(&self, placement: &ObjectKey) {
        self.latest.remove(placement);
    }

    /// Enqueues a placement because only the status of one of its bindings has changed, while that many deliveries are
    /// due or in progress.
    pub(crate) fn enqueue(
        &self,
        queue: &Queue<ObjectKey>,
        placement: ObjectKey,
        deliveries: usize,
    ) {
        let factor = if deliveries > BACKLOG {
            BACKLOG_FACTOR
        } else {
            1
        };
        let from = self
            .latest
            .get(&placement)
            .map(|it| it.began + min_reconcile_interval(it.bindings * factor));
        let wait = from.map(|from| from.saturating_duration_since(clock::monotonic()));
        match wait.filter(|wait| !wait.is_zero()) {
            None => queue.add(placement),
            Some(wait) => queue.add_after(placement, wait),
        }
    }
}

fn min_reconcile_interval(bindings: usize) -> Duration {
    if bindings <= SMALL {
        return Duration::ZERO;
    }
    let bindings = u32::try_from(bindings).unwrap_or(u32::MAX);
    PER_BINDING.saturating_mul(bindings).min(LONGEST)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    use super::*;

    /// The number of reconciles during a rollout, and how long after the last change the last one started. Each
    /// binding reports twice, at intervals of `every`. A reconcile takes 5 µs per binding.
    async fn rollout(bindings: usize, every: Duration, backlog: usize) -> (usize, Duration) {
        let (rate_limit, queue) = (RateLimit::default(), Queue::<ObjectKey>::new());
        let (looks, dirty) = (
            Arc::new(AtomicUsize::new(0)),
            Arc::new(AtomicBool::new(false)),
        );
        let key = ObjectKey::cluster("web");
        let worker = {
            let (rate_limit, queue) = (rate_limit.clone(), queue.clone());
            let (looks, dirty) = (Arc::clone(&looks), Arc::clone(&dirty));
            clock::spawn("worker", async move {
                while let Some(key) = queue.next().await {
                    rate_limit.record_reconcile_start(&key, bindings);
                    looks.fetch_add(1, Ordering::SeqCst);
                    dirty.store(false, Ordering::SeqCst);
                    clock::sleep(Duration::from_micros(5) * bindings as u32).await;
                    queue.done(&key);
                }
            })
        };
        for left in (0..2 * bindings).rev() {
            dirty.store(true, Ordering::SeqCst);
            rate_limit.enqueue(&queue, key.clone(), backlog.min(left));
            clock::sleep(every).await;
        }
        let end = clock::monotonic();
        while dirty.load(Ordering::SeqCst) {
            clock::sleep(Duration::from_millis(1)).await;
        }
        let late = clock::monotonic() - end;
        queue.shutdown();
        worker.await.unwrap();
        (looks.load(Ordering::SeqCst), late)
    }

    #[tokio::test(start_paused = true)]
    async fn reconciles_per_rollout_do_not_grow_with_the_fleet() {
        let every = Duration::from_millis(1);
        // Twice as many clusters report for twice as long, and each reconcile costs twice as much.
        for (bindings, bound) in [(375, 45), (750, 45), (1500, 45), (3000, 45), (5000, 45)] {
            let (looks, late) = rollout(bindings, every, 0).await;
            assert!(looks <= bound, "{bindings} bindings: {looks} looks");
            assert!(looks >= 10, "{bindings} bindings: {looks} looks");
            assert!(
                late <= min_reconcile_interval(bindings),
                "{bindings} bindings: {late:?}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn small_placements_and_isolated_changes_are_not_delayed() {
        for (about, bindings, every, looks) in [
            ("a small placement", 40, Duration::from_millis(1), 80),
            (
                "one cluster at a time",
                1500,
                Duration::from_millis(100),
                3000,
            ),
        ] {
            let (found, late) = rollout(bindings, every, 0).await;
            assert_eq!(found, looks, "{about}");
            assert_eq!(late, Duration::ZERO, "{about}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_backlog_of_deliveries_saves_reconciles_and_does_not_delay_the_last() {
        let (bindings, every) = (100, Duration::from_millis(1));
        let (usual, _) = rollout(bindings, every, BACKLOG).await;
        let (looks, late) = rollout(bindings, every, bindings).await;
        assert!(5 * looks <= usual, "{looks} and {usual} looks");
        assert!(late <= min_reconcile_interval(bindings), "{late:?}");
    }

    #[test]
    fn reconcile_delay_grows_with_the_number_of_bindings() {
        for (bindings, millis) in [
            (0, 0.0),
            (SMALL, 0.0),
            (100, 5.0),
            (1500, 75.0),
            (5000, 250.0),
            (100_000, 1000.0),
            (usize::MAX, 1000.0),
        ] {
            let found = min_reconcile_interval(bindings).as_secs_f64() * 1000.0;
            assert!((found - millis).abs() < 0.001, "{bindings}: {found}");
        }
    }
}

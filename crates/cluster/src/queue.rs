//! A work queue. It contains each key at most once, and only one worker at a time processes a key.
//!
//! A key that is added while it waits is not added again. A key that is added while it is processed is processed
//! again afterwards. Changes take precedence over keys from the start of the process, even for the same key. Each
//! failing key has its own backoff. After the first second, the backoff is a fraction of the time for which the key
//! has been failing, so the end of an outage of any length is noticed soon.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use crate::clock::{self, Instant};

/// First backoff after a failure.
const BASE_DELAY: Duration = Duration::from_millis(5);
/// Up to this value, the backoff doubles with each failure.
const DOUBLES_UNTIL: Duration = Duration::from_secs(1);
/// After [`DOUBLES_UNTIL`], the backoff is the time since the first failure divided by this number.
const PART: u32 = 4;
/// Maximum backoff, apart from the jitter.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// Maximum delay that a caller can request.
pub(crate) const LONGEST_DELAY: Duration = Duration::from_secs(365 * 24 * 3600);
/// Fraction by which a backoff varies randomly.
const JITTER: f64 = 0.2;

/// Number of keys by state, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Depth {
    /// Keys that wait because of a change.
    pub live: usize,
    /// Keys that wait because the process has just started.
    pub initial: usize,
    /// Keys that are being processed.
    pub working: usize,
    /// Delayed keys.
    pub delayed: usize,
}

/// A work queue with delays and a backoff per key. Clones share the queue.
pub struct Queue<T> {
    shared: Arc<WorkQueueInner<T>>,
}

struct WorkQueueInner<T> {
    state: Mutex<WorkQueueState<T>>,
    wake: Notify,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    Live,
    Initial,
}

struct WorkQueueState<T> {
    live: VecDeque<T>,
    /// This may contain keys that have moved to the other lane since. `waiting` is authoritative.
    initial: VecDeque<T>,
    waiting: HashMap<T, Lane>,
    working: HashSet<T>,
    again: HashSet<T>,
    /// Delayed keys by time. The number distinguishes keys with the same time.
    delayed: BTreeMap<(Instant, u64), T>,
    delay_of: HashMap<T, (Instant, u64)>,
    /// A time at which one idle worker wakes up. The others have no timer, or all would wake up for each delayed key.
    alarm: Option<Instant>,
    failures: HashMap<T, Failures>,
    sequence: u64,
    closed: bool,
}

/// The timer of the worker that waits for the next delayed key.
struct WakeupTimer<'a, T> {
    shared: &'a WorkQueueInner<T>,
    at: Instant,
    /// Whether the worker has stopped waiting for keys, so that another one must take over.
    is_abandoned: bool,
}

impl<T> Drop for WakeupTimer<'_, T> {
    fn drop(&mut self) {
        self.shared.state.lock().alarm.take_if(|at| *at == self.at);
        if self.is_abandoned {
            self.shared.wake.notify_one();
        }
    }
}

/// The failures of a key since its last success.
struct Failures {
    count: u32,
    since: Instant,
}

impl Failures {
    fn backoff(&self, now: Instant) -> Duration {
        let part = now.saturating_duration_since(self.since) / PART;
        windlass_api::backoff::delay(BASE_DELAY, self.count, part.clamp(DOUBLES_UNTIL, MAX_DELAY))
    }
}

impl<T> Clone for Queue<T> {
    fn clone(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
        }
    }
}

impl<T: Clone + Eq + Hash> Default for Queue<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Clone + Eq + Hash> Queue<T> {
    /// An empty queue.
    #[must_use]
    pub fn new() -> Self {
        let state = WorkQueueState {
            live: VecDeque::new(),
            initial: VecDeque::new(),
            waiting: HashMap::new(),
            working: HashSet::new(),
            again: HashSet::new(),
            delayed: BTreeMap::new(),
            delay_of: HashMap::new(),
            alarm: None,
            failures: HashMap::new(),
            sequence: 0,
            closed: false,
        };
        Self {
            shared: Arc::new(WorkQueueInner {
                state: Mutex::new(state),
                wake: Notify::new(),
            }),
        }
    }

    /// Adds a key because of a change.
    pub fn add(&self, key: T) {
        self.lock().enqueue(key, Lane::Live);
        self.shared.wake.notify_one();
    }

    /// Adds a key because the process has just started. Changes take precedence.
    pub fn add_initial(&self, key: T) {
        self.lock().enqueue(key, Lane::Initial);
        self.shared.wake.notify_one();
    }

    /// Adds a key after a delay, at most [`LONGEST_DELAY`]. If a key has several delays, the earliest one counts.
    /// Without a delay, the key is added at once.
    pub fn add_after(&self, key: T, delay: Duration) {
        if delay.is_zero() {
            return self.add(key);
        }
        let at = clock::monotonic() + delay.min(LONGEST_DELAY);
        self.lock().enqueue_at(key, at);
        self.shared.wake.notify_one();
    }

    /// Adds a key after its next backoff, and at least after `hint`. Returns the delay.
    pub fn retry(&self, key: T, hint: Option<Duration>) -> Duration {
        let now = clock::monotonic();
        let mut state = self.lock();
        let known = state.failures.entry(key.clone());
        let failures = known.or_insert(Failures {
            count: 0,
            since: now,
        });
        let backoff = failures.backoff(now);
        failures.count = failures.count.saturating_add(1);
        let delay = clock::jitter(backoff, JITTER).max(hint.unwrap_or_default().min(LONGEST_DELAY));
        state.enqueue_at(key, now + delay);
        drop(state);
        self.shared.wake.notify_one();
        delay
    }

    /// Forgets the failures of a key, so that its next backoff is short. Call this when a key has succeeded, and when
    /// its object was deleted.
    pub fn forget(&self, key: &T) {
        self.lock().failures.remove(key);
    }

    /// The next key to process; none after the queue is shut down. Call [`Self::done`] for every key. This future can
    /// be dropped while it waits without losing a key.
    pub async fn next(&self) -> Option<T> {
        loop {
            let notified = self.shared.wake.notified();
            let deadline = {
                let mut state = self.lock();
                if state.closed {
                    drop(state);
                    // Each worker wakes the next one.
                    self.shared.wake.notify_one();
                    return None;
                }
                state.enqueue_due_keys(clock::monotonic());
                if let Some(key) = state.take() {
                    let more =
                        !state.waiting.is_empty() || state.next_unscheduled_wakeup().is_some();
                    drop(state);
                    if more {
                        self.shared.wake.notify_one();
                    }
                    return Some(key);
                }
                let deadline = state.next_unscheduled_wakeup();
                state.alarm = deadline.or(state.alarm);
                deadline
            };
            match deadline {
                Some(at) => {
                    let mut alarm = WakeupTimer {
                        shared: &self.shared,
                        at,
                        is_abandoned: true,
                    };
                    tokio::select! {
                        biased;
                        () = notified => {}
                        () = clock::sleep_until(at) => {}
                    }
                    alarm.is_abandoned = false;
                }
                None => notified.await,
            }
        }
    }

    /// Ends the processing of a key.
    pub fn done(&self, key: &T) {
        let mut state = self.lock();
        state.working.remove(key);
        if state.again.remove(key) {
            state.enqueue(key.clone(), Lane::Live);
        }
        drop(state);
        self.shared.wake.notify_one();
    }

    /// Number of keys that wait for a worker, without delayed ones.
    #[must_use]
    pub fn len(&self) -> usize {
        self.lock().waiting.len()
    }

    /// Whether a key waits for a worker, or was added again while it is processed. Delayed keys don't count.
    #[must_use]
    pub fn is_due(&self, key: &T) -> bool {
        let state = self.lock();
        state.waiting.contains_key(key) || state.again.contains(key)
    }

    /// Whether no key waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Number of keys by state.
    #[must_use]
    pub fn depth(&self) -> Depth {
        let state = self.lock();
        Depth {
            live: state.live.len(),
            initial: state.waiting.len() - state.live.len(),
            working: state.working.len(),
            delayed: state.delayed.len(),
        }
    }

    /// Shuts the queue down: workers get no more keys.
    pub fn shutdown(&self) {
        self.lock().closed = true;
        self.shared.wake.notify_waiters();
        self.shared.wake.notify_one();
    }

    fn lock(&self) -> MutexGuard<'_, WorkQueueState<T>> {
        self.shared.state.lock()
    }
}

impl<T: Clone + Eq + Hash> WorkQueueState<T> {
    /// When the next delayed key is due, unless a worker wakes up by then.
    fn next_unscheduled_wakeup(&self) -> Option<Instant> {
        let ((due, _), _) = self.delayed.first_key_value()?;
        self.alarm.is_none_or(|alarm| alarm > *due).then_some(*due)
    }

    fn enqueue(&mut self, key: T, lane: Lane) {
        if self.working.contains(&key) {
            self.again.insert(key);
            return;
        }
        match (self.waiting.get(&key), lane) {
            (Some(Lane::Live), _) | (Some(Lane::Initial), Lane::Initial) => {}
            (_, Lane::Live) => {
                self.waiting.insert(key.clone(), Lane::Live);
                self.live.push_back(key);
            }
            (None, Lane::Initial) => {
                self.waiting.insert(key.clone(), Lane::Initial);
                self.initial.push_back(key);
            }
        }
    }

    fn enqueue_at(&mut self, key: T, at: Instant) {
        if let Some(known) = self.delay_of.get(&key).copied() {
            if known.0 <= at {
                return;
            }
            self.delayed.remove(&known);
        }
        self.sequence += 1;
        let slot = (at, self.sequence);
        self.delay_of.insert(key.clone(), slot);
        self.delayed.insert(slot, key);
    }

    fn enqueue_due_keys(&mut self, now: Instant) {
        while let Some(entry) = self.delayed.first_entry() {
            if entry.key().0 > now {
                return;
            }
            let key = entry.remove();
            self.delay_of.remove(&key);
            self.enqueue(key, Lane::Live);
        }
    }

    fn take(&mut self) -> Option<T> {
        let key = self.live.pop_front().or_else(|| self.take_initial())?;
        self.waiting.remove(&key);
        self.working.insert(key.clone());
        Some(key)
    }

    fn take_initial(&mut self) -> Option<T> {
        while let Some(key) = self.initial.pop_front() {
            if self.waiting.get(&key) == Some(&Lane::Initial) {
                return Some(key);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn key_is_deduplicated_and_given_to_one_worker_at_a_time() {
        let queue = Queue::new();
        queue.add("a");
        queue.add("a");
        assert_eq!(queue.len(), 1);
        assert_eq!(queue.next().await, Some("a"));
        queue.add("a");
        queue.add_after("a", Duration::ZERO);
        let other = tokio::time::timeout(Duration::from_secs(1), queue.next()).await;
        assert!(other.is_err(), "not handed out twice at once");
        queue.done(&"a");
        assert_eq!(
            queue.next().await,
            Some("a"),
            "what changed meanwhile is looked at again, once"
        );
        queue.done(&"a");
        assert_eq!(queue.depth(), Depth::default());
    }

    #[tokio::test(start_paused = true)]
    async fn changed_keys_are_processed_before_initial_keys() {
        let queue = Queue::new();
        for key in [1, 2, 3] {
            queue.add_initial(key);
        }
        queue.add(4);
        queue.add(2);
        queue.add_initial(4);
        assert_eq!(
            queue.depth(),
            Depth {
                live: 2,
                initial: 2,
                ..Depth::default()
            }
        );
        let mut order = Vec::new();
        while !queue.is_empty() {
            order.extend(queue.next().await);
        }
        assert_eq!(order, [4, 2, 1, 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn key_with_several_delays_is_queued_at_the_earliest() {
        let queue = Queue::new();
        let began = clock::monotonic();
        queue.add_after("a", Duration::from_secs(60));
        queue.add_after("a", Duration::from_secs(5));
        queue.add_after("a", Duration::from_secs(30));
        assert_eq!(queue.next().await, Some("a"));
        assert_eq!((clock::monotonic() - began).as_secs(), 5);
        queue.done(&"a");
        assert_eq!(queue.depth(), Depth::default());
    }

    #[tokio::test(start_paused = true)]
    async fn earlier_delay_wakes_a_waiting_worker_in_time() {
        let queue = Queue::new();
        queue.add_after("late", Duration::from_secs(60));
        let worker = clock::spawn("test", {
            let queue = queue.clone();
            async move { (queue.next().await, clock::monotonic()) }
        });
        tokio::task::yield_now().await;
        let began = clock::monotonic();
        queue.add_after("soon", Duration::from_secs(1));
        let (key, at) = worker.await.unwrap();
        assert_eq!((key, (at - began).as_secs()), (Some("soon"), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn retries_back_off_per_key_and_respect_the_minimum_delay() {
        let queue = Queue::new();
        let began = clock::monotonic();
        for failure in 0..200 {
            let so_far = clock::monotonic() - began;
            let delay = queue.retry("a", None);
            let exact = match failure {
                0..8 => BASE_DELAY * (1 << failure),
                _ => (so_far / 4).clamp(Duration::from_secs(1), Duration::from_secs(60)),
            };
            assert!(
                delay >= exact.mul_f64(0.79) && delay <= exact.mul_f64(1.21),
                "{failure}, {so_far:?}: {delay:?}"
            );
            clock::sleep(delay).await;
        }
        assert!(queue.retry("a", None) > Duration::from_secs(45));
        assert!(
            queue.retry("b", None) < Duration::from_millis(7),
            "on its own"
        );
        assert!(queue.retry("b", Some(Duration::from_secs(7))) >= Duration::from_secs(7));
        queue.forget(&"a");
        assert!(queue.retry("a", None) < Duration::from_millis(7));
    }

    #[tokio::test(start_paused = true)]
    async fn huge_delay_is_capped_without_a_panic() {
        let queue = Queue::new();
        queue.add_after("a", Duration::MAX);
        let delay = queue.retry("b", Some(Duration::MAX));
        assert_eq!(delay, LONGEST_DELAY);
    }

    #[tokio::test(start_paused = true)]
    async fn shutting_down_ends_every_worker() {
        let queue: Queue<u8> = Queue::new();
        let workers: Vec<_> = (0..3)
            .map(|_| {
                let queue = queue.clone();
                clock::spawn("test", async move { queue.next().await })
            })
            .collect();
        tokio::task::yield_now().await;
        queue.shutdown();
        for worker in workers {
            assert_eq!(worker.await.unwrap(), None);
        }
        queue.add(1);
        assert_eq!(queue.next().await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn no_wake_up_is_lost_among_workers() {
        let queue: Queue<u32> = Queue::new();
        let (told, mut heard) = tokio::sync::mpsc::unbounded_channel();
        for _ in 0..4 {
            let (queue, told) = (queue.clone(), told.clone());
            clock::spawn("test", async move {
                while let Some(key) = queue.next().await {
                    tokio::task::yield_now().await;
                    told.send(key).unwrap();
                    queue.done(&key);
                }
            });
        }
        tokio::task::yield_now().await;
        for key in 0..100 {
            if key % 3 == 0 {
                queue.add_after(key, Duration::from_millis(key.into()));
            } else {
                queue.add(key);
            }
        }
        let mut keys = Vec::new();
        for _ in 0..100 {
            keys.extend(heard.recv().await);
        }
        keys.sort_unstable();
        assert_eq!(keys, (0..100).collect::<Vec<_>>());
        queue.shutdown();
    }

    #[tokio::test(start_paused = true)]
    async fn a_delayed_key_wakes_few_of_the_idle_workers() {
        use std::sync::atomic::{AtomicUsize, Ordering};

        let (queue, polls) = (Queue::new(), Arc::new(AtomicUsize::new(0)));
        let (sender, mut received) = tokio::sync::mpsc::unbounded_channel();
        for key in 1..=10 {
            queue.add_after(key, Duration::from_secs(key));
        }
        for _ in 0..100 {
            let (queue, polls, sender) = (queue.clone(), Arc::clone(&polls), sender.clone());
            // Each worker keeps its key, so the next key needs another worker's timer.
            let mut worker = Box::pin(async move { sender.send(queue.next().await).unwrap() });
            let counted = std::future::poll_fn(move |context| {
                polls.fetch_add(1, Ordering::SeqCst);
                worker.as_mut().poll(context)
            });
            clock::spawn("worker", counted);
        }
        let began = clock::monotonic();
        for key in 1..=10 {
            assert_eq!(received.recv().await, Some(Some(key)));
            assert_eq!(began.elapsed().as_secs(), key);
        }
        let wakes = polls.load(Ordering::SeqCst) - 100;
        assert!(wakes <= 30, "{wakes}");
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_key_is_delivered_after_a_waiting_worker_stops() {
        let queue = Queue::new();
        queue.add_after("key", Duration::from_secs(10));
        let impatient = tokio::time::timeout(Duration::from_secs(1), queue.next());
        let other = queue.clone();
        let patient = clock::spawn("worker", async move { other.next().await });
        assert!(impatient.await.is_err());
        let found = tokio::time::timeout(Duration::from_secs(10), patient).await;
        assert_eq!(found.unwrap().unwrap(), Some("key"));
    }
}

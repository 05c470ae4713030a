//! Limits how many bytes of large apps are delivered at the same time. A delivery holds many times its app's size in
//! memory, so without a limit the hub's memory would grow with that size times the clusters.
//!
//! A binding that does not fit waits without a worker, so small apps pass it.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_cluster::clock;

/// The bytes of JSON in all deliveries that count.
const CAPACITY: usize = 16 << 20;
/// A delivery up to this size does not count. The number of workers limits these.
const SMALL: usize = 32 << 10;
/// A delivery counts only for this long, so that clusters that hang don't block the others.
const PATIENCE: Duration = Duration::from_secs(3);

/// The bytes in use, and the bindings that wait.
pub(super) struct Budget {
    state: Mutex<State>,
    /// Called with a waiting binding when its bytes are reserved.
    resume: Box<dyn Fn(ObjectKey) + Send + Sync>,
}

#[derive(Default)]
struct State {
    used: usize,
    line: VecDeque<ObjectKey>,
    /// The bytes that the bindings in the line need.
    needed: HashMap<ObjectKey, usize>,
    /// The bytes of bindings that were resumed, and whose reconciles have not started.
    reserved: HashMap<ObjectKey, usize>,
}

/// The bytes of one reconcile. Dropping it resumes the next bindings.
pub(super) struct Share {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Budget {
    pub fn new(resume: impl Fn(ObjectKey) + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::default(),
            resume: Box::new(resume),
        })
    }

    /// What is reserved for a binding, which is usually nothing. Call it first in every reconcile.
    pub fn share(self: &Arc<Self>, key: &ObjectKey) -> Share {
        Share {
            budget: Arc::clone(self),
            bytes: self.state.lock().reserved.remove(key).unwrap_or_default(),
        }
    }
}

impl Share {
    /// Runs a delivery of this size. If it does not fit, returns `None` and resumes the binding later.
    pub async fn spend<T>(
        mut self,
        key: &ObjectKey,
        bytes: usize,
        delivery: impl Future<Output = T>,
    ) -> Option<T> {
        if bytes > SMALL && !self.take(key, bytes.min(CAPACITY)) {
            return None;
        }
        let mut delivery = pin!(delivery);
        if self.bytes > 0 {
            tokio::select! {
                biased;
                done = &mut delivery => return Some(done),
                () = clock::sleep(PATIENCE) => drop(self),
            }
        }
        Some(delivery.await)
    }

    fn take(&mut self, key: &ObjectKey, bytes: usize) -> bool {
        let state = &mut *self.budget.state.lock();
        let is_its_turn = self.bytes > 0;
        if is_its_turn || state.line.is_empty() && state.used + bytes <= CAPACITY {
            state.used = state.used - self.bytes + bytes;
            self.bytes = bytes;
            return true;
        }
        if !state.reserved.contains_key(key) && state.needed.insert(key.clone(), bytes).is_none() {
            state.line.push_back(key.clone());
        }
        false
    }
}

impl State {
    /// Reserves the bytes of the first binding in the line, if they fit.
    fn admit(&mut self) -> Option<ObjectKey> {
        let bytes = *self.needed.get(self.line.front()?)?;
        let key = self.line.pop_front_if(|_| self.used + bytes <= CAPACITY)?;
        self.needed.remove(&key);
        self.used += bytes;
        self.reserved.insert(key.clone(), bytes);
        Some(key)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        if self.bytes == 0 {
            return;
        }
        let mut state = self.budget.state.lock();
        state.used -= self.bytes;
        let admitted = Vec::from_iter(std::iter::from_fn(|| state.admit()));
        drop(state);
        admitted.into_iter().for_each(&self.budget.resume);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures::FutureExt;
    use futures::future::BoxFuture;

    use super::*;

    type Resumed = Arc<Mutex<Vec<String>>>;

    fn budget() -> (Arc<Budget>, Resumed) {
        let resumed = Resumed::default();
        let log = Arc::clone(&resumed);
        (Budget::new(move |key| log.lock().push(key.name)), resumed)
    }

    /// Starts a delivery that never ends; none if it must wait.
    fn start(
        budget: &Arc<Budget>,
        name: &str,
        bytes: usize,
    ) -> Option<BoxFuture<'static, Option<()>>> {
        let key = ObjectKey::cluster(name);
        let share = budget.share(&key);
        let mut delivery = async move { share.spend(&key, bytes, pending()).await }.boxed();
        (&mut delivery).now_or_never().is_none().then_some(delivery)
    }

    #[tokio::test(start_paused = true)]
    async fn large_deliveries_wait_in_order_and_small_ones_pass() {
        let (budget, resumed) = budget();
        let first = start(&budget, "first", 2 * CAPACITY).unwrap();
        for name in ["a", "b", "a", "c"] {
            assert!(start(&budget, name, CAPACITY / 2).is_none());
        }
        assert!(start(&budget, "small", SMALL).is_some());
        drop(first);
        assert_eq!(*resumed.lock(), ["a", "b"]);
        assert!(start(&budget, "late", SMALL + 1).is_none());
        assert!(start(&budget, "b", CAPACITY / 2).is_some());
        assert_eq!(*resumed.lock(), ["a", "b", "c"]);
    }

    #[tokio::test(start_paused = true)]
    async fn binding_that_needs_its_turn_no_longer_passes_it_on() {
        let (budget, resumed) = budget();
        let [first, ..] = ["first", "deleted", "last"].map(|it| start(&budget, it, CAPACITY));
        drop(first);
        drop(budget.share(&ObjectKey::cluster("deleted")));
        assert_eq!(*resumed.lock(), ["deleted", "last"]);
    }

    #[tokio::test(start_paused = true)]
    async fn delivery_that_hangs_stops_counting() {
        let (budget, resumed) = budget();
        let mut hanging = start(&budget, "hanging", CAPACITY).unwrap();
        assert!(start(&budget, "next", CAPACITY).is_none());
        assert!(
            tokio::time::timeout(2 * PATIENCE, &mut hanging)
                .await
                .is_err()
        );
        assert_eq!(*resumed.lock(), ["next"]);
    }
}

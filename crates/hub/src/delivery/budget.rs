//! Limits how many bytes of large apps are delivered at the same time. A delivery holds many times its app's size in
//! memory, so without a limit the hub's memory would grow with that size times the clusters.
//!
//! A binding that does not fit waits without a worker. The smallest delivery is next, so that the rollout of a large app
//! does not delay the repairs and reports of the others.
//!
//! | a delivery | counts |
//! |---|---|
//! | in its first [`PERIOD`] | in full |
//! | in its second, third, and later ones | as a half, a third, and so on. Slow clusters then make room for others, but still limit how many start |
//! | after a period without any progress | no longer, so that clusters that hang don't block the others |

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::future::poll_fn;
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
/// A larger delivery counts as this much, so that one slow cluster does not keep it from starting.
const LARGEST: usize = CAPACITY / 4 * 3;
/// How often the share of a delivery shrinks.
const PERIOD: Duration = Duration::from_secs(3);

/// The bytes in use, and the bindings that wait.
pub(super) struct DeliveryByteBudget {
    state: Mutex<ByteBudgetState>,
    /// Called with a waiting binding when its bytes are reserved.
    resume: Box<dyn Fn(ObjectKey) + Send + Sync>,
}

#[derive(Default)]
struct ByteBudgetState {
    used: usize,
    /// The waiting bindings, by the bytes that they need, in the order of their arrival.
    lines: BTreeMap<usize, VecDeque<ObjectKey>>,
    waiting: HashSet<ObjectKey>,
    /// The bytes of bindings that were resumed, and whose reconciles have not started.
    reserved: HashMap<ObjectKey, usize>,
}

/// The bytes of one reconcile. Dropping it resumes the next bindings.
pub(super) struct ByteReservation {
    budget: Arc<DeliveryByteBudget>,
    bytes: usize,
}

impl DeliveryByteBudget {
    pub(super) fn new(resume: impl Fn(ObjectKey) + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self {
            state: Mutex::default(),
            resume: Box::new(resume),
        })
    }

    /// What is reserved for a binding, which is usually nothing. Call it first in every reconcile.
    pub(crate) fn take_reservation(self: &Arc<Self>, key: &ObjectKey) -> ByteReservation {
        ByteReservation {
            budget: Arc::clone(self),
            bytes: self.state.lock().reserved.remove(key).unwrap_or_default(),
        }
    }
}

impl ByteReservation {
    /// Runs a delivery of this size. If it does not fit, returns `None` and resumes the binding later.
    pub(crate) async fn run_within_budget<T>(
        mut self,
        key: &ObjectKey,
        bytes: usize,
        delivery: impl Future<Output = T>,
    ) -> Option<T> {
        if bytes > SMALL && !self.try_reserve(key, bytes.min(LARGEST)) {
            return None;
        }
        let mut delivery = pin!(delivery);
        let (full, mut periods) = (self.bytes, 1);
        while self.bytes > 0 {
            let mut polls = 0;
            let counted = poll_fn(|context| {
                polls += 1;
                delivery.as_mut().poll(context)
            });
            tokio::select! {
                biased;
                () = clock::sleep(PERIOD) => periods += 1,
                done = counted => return Some(done),
            }
            // Every poll after the first follows an answer or a timer.
            self.shrink_to(if polls > 1 { full / periods } else { 0 });
        }
        Some(delivery.await)
    }

    /// Reduces the share to `bytes`, and resumes the bindings that now fit.
    fn shrink_to(&mut self, bytes: usize) {
        if self.bytes == bytes {
            return;
        }
        let mut state = self.budget.state.lock();
        state.used -= std::mem::replace(&mut self.bytes, bytes) - bytes;
        let admitted = Vec::from_iter(std::iter::from_fn(|| state.admit_next()));
        drop(state);
        admitted.into_iter().for_each(&self.budget.resume);
    }

    fn try_reserve(&mut self, key: &ObjectKey, bytes: usize) -> bool {
        let state = &mut *self.budget.state.lock();
        let is_its_turn = self.bytes > 0;
        let is_next = state.lines.range(..=bytes).next().is_none();
        if is_its_turn || is_next && state.used + bytes <= CAPACITY {
            state.used = state.used - self.bytes + bytes;
            self.bytes = bytes;
            return true;
        }
        if !state.reserved.contains_key(key) && state.waiting.insert(key.clone()) {
            state.lines.entry(bytes).or_default().push_back(key.clone());
        }
        false
    }
}

impl ByteBudgetState {
    /// Reserves the bytes of the next binding, if they fit.
    fn admit_next(&mut self) -> Option<ObjectKey> {
        let mut line = self.lines.first_entry()?;
        let bytes = *line.key();
        let key = line
            .get_mut()
            .pop_front_if(|_| self.used + bytes <= CAPACITY)?;
        if line.get().is_empty() {
            line.remove();
        }
        self.waiting.remove(&key);
        self.used += bytes;
        self.reserved.insert(key.clone(), bytes);
        Some(key)
    }
}

impl Drop for ByteReservation {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures::FutureExt;
    use futures::future::BoxFuture;
    use tokio::time::timeout;

    use super::*;

    type Resumed = Arc<Mutex<Vec<String>>>;

    fn budget() -> (Arc<DeliveryByteBudget>, Resumed) {
        let resumed = Resumed::default();
        let log = Arc::clone(&resumed);
        (
            DeliveryByteBudget::new(move |key| log.lock().push(key.name)),
            resumed,
        )
    }

    /// Starts a delivery that never ends; none if it must wait.
    fn start(
        budget: &Arc<DeliveryByteBudget>,
        name: &str,
        bytes: usize,
    ) -> Option<BoxFuture<'static, Option<()>>> {
        let key = ObjectKey::cluster(name);
        let share = budget.take_reservation(&key);
        let mut delivery =
            async move { share.run_within_budget(&key, bytes, pending()).await }.boxed();
        (&mut delivery).now_or_never().is_none().then_some(delivery)
    }

    #[tokio::test(start_paused = true)]
    async fn deliveries_of_one_size_wait_in_order_and_smaller_ones_pass() {
        let (budget, resumed) = budget();
        let first = start(&budget, "first", 2 * CAPACITY).unwrap();
        for name in ["a", "b", "a", "c"] {
            assert!(start(&budget, name, CAPACITY / 2).is_none());
        }
        assert!(start(&budget, "fits", CAPACITY / 4).is_some());
        drop(first);
        assert_eq!(*resumed.lock(), ["a", "b"]);
        assert!(start(&budget, "small", SMALL).is_some());
        assert!(start(&budget, "late", SMALL + 1).is_none());
        assert!(start(&budget, "b", CAPACITY / 2).is_some());
        assert_eq!(*resumed.lock(), ["a", "b", "late"]);
        assert!(start(&budget, "late", SMALL + 1).is_some());
        assert_eq!(*resumed.lock(), ["a", "b", "late", "c"]);
    }

    #[tokio::test(start_paused = true)]
    async fn binding_that_needs_its_turn_no_longer_passes_it_on() {
        let (budget, resumed) = budget();
        let [first, ..] = ["first", "deleted", "last"].map(|it| start(&budget, it, CAPACITY));
        drop(first);
        drop(budget.take_reservation(&ObjectKey::cluster("deleted")));
        assert_eq!(*resumed.lock(), ["deleted", "last"]);
    }

    #[tokio::test(start_paused = true)]
    async fn share_of_a_slow_delivery_shrinks_with_each_period() {
        let (budget, resumed) = budget();
        let key = ObjectKey::cluster("slow");
        let answers = async {
            loop {
                clock::sleep(PERIOD / 7).await;
            }
        };
        let mut slow = pin!(
            budget
                .take_reservation(&key)
                .run_within_budget::<()>(&key, LARGEST, answers)
        );
        assert!(timeout(PERIOD / 2, &mut slow).await.is_err());
        assert!(start(&budget, "next", LARGEST).is_none());
        assert!(timeout(PERIOD, &mut slow).await.is_err());
        assert_eq!(budget.state.lock().used, LARGEST / 2);
        assert!(resumed.lock().is_empty());
        assert!(timeout(PERIOD, &mut slow).await.is_err());
        assert_eq!(*resumed.lock(), ["next"]);
    }

    #[tokio::test(start_paused = true)]
    async fn delivery_that_hangs_stops_counting() {
        let (budget, resumed) = budget();
        let mut hanging = start(&budget, "hanging", CAPACITY).unwrap();
        assert!(start(&budget, "next", CAPACITY).is_none());
        assert!(timeout(PERIOD * 5 / 2, &mut hanging).await.is_err());
        assert_eq!(*resumed.lock(), ["next"]);
    }
}

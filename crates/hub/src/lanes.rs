//! Limits how many bindings of one cluster are processed at the same time, so that a cluster that hangs does not
//! block the others.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;

/// Maximum number of bindings of one cluster in progress. If a lane is full, the worker queues the key and moves on.
const WIDTH: usize = 4;
/// While this many bindings are in progress, each cluster is limited to one. This keeps hanging clusters from taking
/// more than their share of the workers.
const CROWDED: usize = 256;

/// One lane per cluster, with a queue of the bindings that wait for a place. Clones share their state.
#[derive(Clone)]
pub(crate) struct PerClusterLimiter {
    inner: Arc<PerClusterLimiterInner>,
}

struct PerClusterLimiterInner {
    state: Mutex<PerClusterLimiterState>,
    /// Called with a waiting key when its lane has room.
    resume: Box<dyn Fn(ObjectKey) + Send + Sync>,
}

#[derive(Default)]
struct PerClusterLimiterState {
    lanes: HashMap<String, ClusterLane>,
    running: usize,
    /// The cluster of each key that was resumed but has not entered its lane yet.
    resumed: HashMap<ObjectKey, String>,
}

impl PerClusterLimiterState {
    /// Takes the next waiting key from a cluster's lane.
    fn pop_waiter(&mut self, cluster: &str) -> Option<ObjectKey> {
        let lane = self.lanes.get_mut(cluster)?;
        let next = lane.waiting.pop_front();
        if lane.running == 0 && lane.waiting.is_empty() {
            self.lanes.remove(cluster);
        }
        next.inspect(|key| drop(self.resumed.insert(key.clone(), cluster.to_owned())))
    }
}

#[derive(Default)]
struct ClusterLane {
    running: usize,
    waiting: VecDeque<ObjectKey>,
}

/// A permit to process a binding in its cluster's lane. Dropping it admits the next key.
pub(crate) struct DeliveryPermit {
    inner: Arc<PerClusterLimiterInner>,
    cluster: String,
}

impl PerClusterLimiter {
    /// Creates empty lanes. `resume` is called with a waiting key when it is its turn.
    #[must_use]
    pub(crate) fn new(resume: impl Fn(ObjectKey) + Send + Sync + 'static) -> Self {
        let inner = PerClusterLimiterInner {
            state: Mutex::default(),
            resume: Box::new(resume),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Takes a permit for a key. If the lane is full, returns `None` and calls `resume` with the key later.
    #[must_use]
    pub(crate) fn try_acquire(&self, cluster: &str, key: &ObjectKey) -> Option<DeliveryPermit> {
        let state = &mut *self.inner.state.lock();
        state.resumed.remove(key);
        let width = if state.running < CROWDED { WIDTH } else { 1 };
        let lane = state.lanes.entry(cluster.to_owned()).or_default();
        if lane.running >= width {
            if !lane.waiting.iter().any(|waiting| waiting == key) {
                lane.waiting.push_back(key.clone());
            }
            return None;
        }
        lane.running += 1;
        state.running += 1;
        Some(DeliveryPermit {
            inner: Arc::clone(&self.inner),
            cluster: cluster.to_owned(),
        })
    }

    /// Withdraws a key that no longer needs a place. If it was its turn, the turn passes to the next key.
    pub(crate) fn cancel_wait(&self, key: &ObjectKey) {
        let mut state = self.inner.state.lock();
        let next = state
            .resumed
            .remove(key)
            .and_then(|lane| state.pop_waiter(&lane));
        drop(state);
        next.into_iter().for_each(&self.inner.resume);
    }
}

impl Drop for DeliveryPermit {
    fn drop(&mut self) {
        let mut state = self.inner.state.lock();
        state.running -= 1;
        if let Some(lane) = state.lanes.get_mut(&self.cluster) {
            lane.running -= 1;
        }
        let next = state.pop_waiter(&self.cluster);
        drop(state);
        next.into_iter().for_each(&self.inner.resume);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_hub_admits_one_binding_per_cluster_and_skips_deleted_ones() {
        let resumed: Arc<Mutex<Vec<String>>> = Arc::default();
        let reported = Arc::clone(&resumed);
        let lanes = PerClusterLimiter::new(move |key| reported.lock().push(key.name));
        let enter = |cluster: &str, key: &str| lanes.try_acquire(cluster, &ObjectKey::cluster(key));
        let crowd: Vec<_> = (0..CROWDED).map(|n| enter(&n.to_string(), "a")).collect();
        assert!(crowd.iter().all(Option::is_some));
        let first = enter("slow", "first");
        assert!(first.is_some());
        assert!(enter("slow", "deleted").is_none() && enter("slow", "last").is_none());
        drop(first);
        assert_eq!(*resumed.lock(), ["deleted"]);
        lanes.cancel_wait(&ObjectKey::cluster("deleted"));
        assert_eq!(*resumed.lock(), ["deleted", "last"]);
    }

    #[test]
    fn full_lane_queues_its_keys_without_blocking_other_clusters() {
        let key = |name: &str| ObjectKey::cluster(name);
        let resumed: Arc<Mutex<Vec<ObjectKey>>> = Arc::default();
        let reported = Arc::clone(&resumed);
        let lanes = PerClusterLimiter::new(move |key| reported.lock().push(key));
        let mut places: Vec<_> = (0..WIDTH)
            .map(|n| lanes.try_acquire("slow", &key(&n.to_string())).unwrap())
            .collect();
        for name in ["x", "y", "x"] {
            assert!(lanes.try_acquire("slow", &key(name)).is_none());
        }
        assert!(lanes.try_acquire("other", &key("z")).is_some());
        assert!(resumed.lock().is_empty());
        places.truncate(WIDTH - 2);
        assert_eq!(*resumed.lock(), ["x", "y"].map(key), "each once, in order");
        assert!(lanes.try_acquire("slow", &key("x")).is_some());
        drop(places);
        assert!(
            lanes.inner.state.lock().lanes.is_empty(),
            "nothing is kept of clusters at rest"
        );
    }
}

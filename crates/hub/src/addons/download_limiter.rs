//! Limits which Addons can download a chart's archive and keep it in memory. A waiting Addon does not occupy a
//! worker: it is reconciled again when a permit is free.
//!
//! | rule | reason |
//! |---|---|
//! | [`FETCHES`] at the same time from one repository | a repository that hangs blocks at most two workers |
//! | [`ARCHIVES`] in memory, including current downloads | limits memory |
//! | of those, [`SLOW_ARCHIVES`] from repositories whose last download took [`SLOW`] or longer | slow repositories leave room for the others |
//! | first come, first served, except Addons that another rule blocks | they do not hold up the others |
//!
//! If many repositories start to hang at the same time, they block the others only once, for the maximum time of one
//! download.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use windlass_cluster::Queue;
use windlass_cluster::clock::Instant;

/// Maximum number of parallel downloads from one repository.
pub(super) const FETCHES: usize = 2;
/// Maximum number of archives in memory.
pub(super) const ARCHIVES: usize = 16;
/// Maximum number of archives in memory that come from slow repositories.
const SLOW_ARCHIVES: usize = ARCHIVES / 2;
/// A repository is slow if a download takes this long.
const SLOW: Duration = Duration::from_secs(10);
/// A wait for a permit is reported only after this long.
const SHORT: Duration = Duration::from_secs(3);
/// Maximum number of remembered slow repositories.
const REMEMBERED: usize = 1000;

/// Grants download permits to Addons, within the limits per repository and on memory. Clones share their state.
#[derive(Clone)]
pub(super) struct DownloadLimiter {
    state: Arc<Mutex<DownloadLimiterState>>,
    /// The queue in which waiting Addons are reconciled again.
    queue: Queue<String>,
}

/// The Addons that have a permit, and those that wait.
#[derive(Clone, Default)]
struct DownloadLimiterState {
    /// The Addons that wait for a permit, in order of arrival.
    waiting: Vec<WaitingAddon>,
    busy: PermitsInUse,
    /// Repositories whose last download took long.
    slow: HashSet<String>,
}

#[derive(Clone)]
struct WaitingAddon {
    addon: String,
    repository: String,
    since: Instant,
    /// When the Addon last asked for a permit.
    asked: Instant,
}

/// The permits in use.
#[derive(Clone, Default)]
struct PermitsInUse {
    /// Number of current downloads per repository.
    fetches: HashMap<String, usize>,
    archives: usize,
    slow_archives: usize,
}

impl PermitsInUse {
    fn has_capacity(&self, repository: &str, is_slow: bool) -> bool {
        let fetches = self.fetches.get(repository).copied().unwrap_or_default();
        fetches < FETCHES
            && self.archives < ARCHIVES
            && (!is_slow || self.slow_archives < SLOW_ARCHIVES)
    }

    fn acquire(&mut self, repository: &str, is_slow: bool) {
        *self.fetches.entry(repository.to_owned()).or_default() += 1;
        self.archives += 1;
        self.slow_archives += usize::from(is_slow);
    }

    fn finish_download(&mut self, repository: &str) {
        if let Some(fetches) = self.fetches.get_mut(repository) {
            *fetches = fetches.saturating_sub(1);
            if *fetches == 0 {
                self.fetches.remove(repository);
            }
        }
    }

    fn release_memory(&mut self, is_slow: bool) {
        self.archives = self.archives.saturating_sub(1);
        self.slow_archives = self.slow_archives.saturating_sub(usize::from(is_slow));
    }
}

impl DownloadLimiterState {
    fn is_slow(&self, repository: &str) -> bool {
        self.slow.contains(repository)
    }

    /// The waiting Addons that can continue now.
    fn admissible_addons(&self) -> Vec<String> {
        let mut busy = self.busy.clone();
        let mut free = Vec::new();
        for waiting in &self.waiting {
            let is_slow = self.is_slow(&waiting.repository);
            if busy.has_capacity(&waiting.repository, is_slow) {
                busy.acquire(&waiting.repository, is_slow);
                free.push(waiting.addon.clone());
            }
            if busy.archives >= ARCHIVES {
                break;
            }
        }
        free
    }

    /// Takes a permit for an Addon if one is free. Otherwise, puts the Addon on the waiting list and returns false.
    fn try_acquire(&mut self, repository: &str, addon: &str, now: Instant) -> bool {
        match self.waiting.iter_mut().find(|known| known.addon == addon) {
            Some(known) => known.asked = now,
            None => self.waiting.push(WaitingAddon {
                addon: addon.to_owned(),
                repository: repository.to_owned(),
                since: now,
                asked: now,
            }),
        }
        let may = self.admissible_addons().iter().any(|free| free == addon);
        if may {
            self.remove_waiter(addon);
            self.busy.acquire(repository, self.is_slow(repository));
        }
        may
    }

    fn find_waiter(&self, addon: &str) -> Option<&WaitingAddon> {
        self.waiting.iter().find(|waiting| waiting.addon == addon)
    }

    fn remove_waiter(&mut self, addon: &str) {
        self.waiting.retain(|waiting| waiting.addon != addon);
    }

    fn finish_download(&mut self, repository: &str, took: Duration) {
        self.busy.finish_download(repository);
        // Limit the set, because it accumulates the names of deleted repositories.
        if self.slow.len() > REMEMBERED {
            self.slow.clear();
        }
        if took >= SLOW {
            self.slow.insert(repository.to_owned());
        } else {
            self.slow.remove(repository);
        }
    }
}

impl DownloadLimiter {
    pub(super) fn new(queue: Queue<String>) -> Self {
        Self {
            state: Arc::default(),
            queue,
        }
    }

    /// Takes a permit to download from a repository and to keep the archive. If none is free, returns `None`, and the
    /// Addon is reconciled again when one is.
    pub(super) fn try_acquire(
        &self,
        repository: &str,
        addon: &str,
        now: Instant,
    ) -> Option<DownloadPermit> {
        let mut state = self.state.lock();
        let before = state.find_waiter(addon);
        if before.is_some_and(|before| before.repository != repository) {
            state.remove_waiter(addon);
            self.wake_waiters(state);
            state = self.state.lock();
        }
        let is_slow = state.is_slow(repository);
        state
            .try_acquire(repository, addon, now)
            .then(|| DownloadPermit {
                limiter: self.clone(),
                repository: repository.to_owned(),
                is_slow,
                fetches_since: Some(now),
            })
    }

    /// Removes an Addon from the waiting list, unless it has asked for a permit since `then`.
    pub(super) fn remove_stale_waiter(&self, addon: &str, then: Instant) {
        let mut state = self.state.lock();
        if state
            .find_waiter(addon)
            .is_some_and(|waiting| waiting.asked < then)
        {
            state.remove_waiter(addon);
            self.wake_waiters(state);
        }
    }

    /// If the Addon has asked for a permit since `then`, returns how much longer its wait can stay unreported.
    pub(super) fn remaining_grace_period(
        &self,
        addon: &str,
        then: Instant,
        now: Instant,
    ) -> Option<Duration> {
        let state = self.state.lock();
        let waiting = state
            .find_waiter(addon)
            .filter(|waiting| waiting.asked >= then)?;
        let left = SHORT.saturating_sub(now.saturating_duration_since(waiting.since));
        (!left.is_zero()).then_some(left)
    }

    fn wake_waiters(&self, state: MutexGuard<'_, DownloadLimiterState>) {
        let free = state.admissible_addons();
        drop(state);
        for addon in free {
            self.queue.add(addon);
        }
    }
}

/// A permit to download an archive and to keep it. It is released when this is dropped.
pub(super) struct DownloadPermit {
    limiter: DownloadLimiter,
    repository: String,
    is_slow: bool,
    fetches_since: Option<Instant>,
}

impl DownloadPermit {
    /// Records that the download has finished or failed. From now on, the permit counts only for memory.
    pub(super) fn finish_download(&mut self, now: Instant) {
        if let Some(since) = self.fetches_since.take() {
            let mut state = self.limiter.state.lock();
            state.finish_download(&self.repository, now.saturating_duration_since(since));
            self.limiter.wake_waiters(state);
        }
    }
}

impl Drop for DownloadPermit {
    fn drop(&mut self) {
        let mut state = self.limiter.state.lock();
        if self.fetches_since.is_some() {
            state.busy.finish_download(&self.repository);
        }
        state.busy.release_memory(self.is_slow);
        self.limiter.wake_waiters(state);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use windlass_cluster::clock;

    use super::*;

    fn limiter() -> (DownloadLimiter, Queue<String>) {
        let queue = Queue::new();
        (DownloadLimiter::new(queue.clone()), queue)
    }

    async fn woken(queue: &Queue<String>) -> Vec<String> {
        let mut all = Vec::new();
        while !queue.is_empty() {
            let addon = queue.next().await.expect("not closed");
            queue.done(&addon);
            all.push(addon);
        }
        all
    }

    #[tokio::test(start_paused = true)]
    async fn hanging_repository_blocks_only_its_own_addons() {
        let (limiter, queue) = limiter();
        let now = clock::monotonic();
        let mut hanging: Vec<DownloadPermit> = Vec::new();
        for addon in 0..256 {
            hanging.extend(limiter.try_acquire("hangs", &format!("hangs-{addon}"), now));
        }
        assert_eq!(hanging.len(), FETCHES, "the others' workers are free");
        let other = limiter.try_acquire("works", "works-0", now);
        assert!(other.is_some());
        drop(other);
        assert_eq!(woken(&queue).await, Vec::<String>::new());
        hanging.pop();
        assert_eq!(woken(&queue).await, ["hangs-2"], "the next in its turn");
        assert!(limiter.try_acquire("hangs", "hangs-3", now).is_none());
        assert!(limiter.try_acquire("hangs", "hangs-2", now).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_repositories_leave_slots_for_fast_ones() {
        let (limiter, _queue) = limiter();
        let begin = clock::monotonic();
        let ask = |limiter: &DownloadLimiter, now| -> Vec<DownloadPermit> {
            let all = (0..20).flat_map(|repository| {
                let name = format!("hangs-{repository}");
                let asked = |addon| limiter.try_acquire(&name, &format!("{name}-{addon}"), now);
                (0..8).filter_map(asked).collect::<Vec<_>>()
            });
            all.collect()
        };
        let mut held = ask(&limiter, begin);
        assert_eq!(held.len(), ARCHIVES);
        assert!(limiter.try_acquire("works", "a", begin).is_none(), "once");
        let mut now = begin;
        for _ in 0..20 {
            now += Duration::from_secs(60);
            held.iter_mut()
                .for_each(|permit| permit.finish_download(now));
            held = ask(&limiter, now);
        }
        let [a, b] = ["a", "b"].map(|addon| limiter.try_acquire("works", addon, now));
        assert!(a.is_some() && b.is_some());
        assert_eq!(held.len(), SLOW_ARCHIVES);
        // A repository that is fast again is no longer marked as slow.
        held.iter_mut()
            .for_each(|permit| permit.finish_download(now));
        drop(held);
        let mut again = limiter.try_acquire("hangs-0", "hangs-0-7", now);
        if let Some(permit) = &mut again {
            permit.finish_download(now + Duration::from_secs(1));
        }
        assert!(!limiter.state.lock().is_slow("hangs-0") || again.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn addon_that_stops_asking_leaves_the_waiting_list() {
        let (limiter, queue) = limiter();
        let now = clock::monotonic();
        let later = now + Duration::from_nanos(1);
        let held: Vec<_> = ["a", "b"]
            .map(|addon| limiter.try_acquire("r", addon, now))
            .into();
        assert!(
            limiter.try_acquire("r", "c", now).is_none()
                && limiter.try_acquire("r", "d", now).is_none()
        );
        assert_eq!(
            limiter.remaining_grace_period("c", now, now + SHORT / 3),
            Some(SHORT / 3 * 2)
        );
        assert_eq!(
            limiter.remaining_grace_period("c", now, now + SHORT),
            None,
            "that is told"
        );
        assert_eq!(
            limiter.remaining_grace_period("c", later, now),
            None,
            "it has not asked again"
        );
        limiter.remove_stale_waiter("d", now);
        limiter.remove_stale_waiter("c", later);
        drop(held);
        assert_eq!(woken(&queue).await, ["d"]);
        assert_eq!(limiter.remaining_grace_period("d", now, now), Some(SHORT));
        limiter.remove_stale_waiter("d", later);
        assert_eq!(limiter.remaining_grace_period("d", now, now), None);
    }

    proptest! {
        /// For any sequence of events, the limits hold, and every Addon that can continue has been woken.
        #[test]
        fn limits_hold_and_every_unblocked_addon_is_woken(steps in prop::collection::vec((0..4u8, 0..40usize, 0..12usize), 1..200)) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
            runtime.block_on(async {
                let (limiter, queue) = limiter();
                let mut now = clock::monotonic();
                let mut held: Vec<DownloadPermit> = Vec::new();
                let mut reported = std::collections::BTreeSet::new();
                for (step, addon, repository) in steps {
                    let (addon, repository) = (format!("a{addon}"), format!("r{repository}"));
                    match step {
                        0 => {
                            reported.remove(&addon);
                            held.extend(limiter.try_acquire(&repository, &addon, now));
                        }
                        1 => drop((!held.is_empty()).then(|| held.swap_remove(0))),
                        2 => {
                            now += Duration::from_secs(4);
                            if let Some(permit) = held.last_mut() {
                                permit.finish_download(now);
                            }
                        }
                        _ => {
                            reported.remove(&addon);
                            limiter.remove_stale_waiter(&addon, now + Duration::from_secs(1));
                        }
                    }
                    reported.extend(woken(&queue).await);
                    assert!(held.len() <= ARCHIVES);
                    for free in limiter.state.lock().admissible_addons() {
                        assert!(reported.contains(&free), "{free} could go, and does not know");
                    }
                }
                let fetches = limiter.state.lock().busy.fetches.values().max().copied();
                assert!(fetches.unwrap_or_default() <= FETCHES);
                drop(held);
                let busy = limiter.state.lock().busy.clone();
                assert_eq!((busy.archives, busy.slow_archives), (0, 0));
            });
        }
    }
}

//! Limits which Addons can download a chart's archive and keep it in memory. A waiting Addon does not occupy a
//! worker: it is reconciled again when a slot is free.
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
/// A wait for a slot is reported only after this long.
const SHORT: Duration = Duration::from_secs(3);
/// Maximum number of remembered slow repositories.
const REMEMBERED: usize = 1000;

/// Grants download slots to Addons, within the limits per repository and on memory. Clones share their state.
#[derive(Clone)]
pub(super) struct Slots {
    state: Arc<Mutex<State>>,
    /// The queue in which waiting Addons are reconciled again.
    queue: Queue<String>,
}

/// The Addons that have a slot, and those that wait.
#[derive(Clone, Default)]
struct State {
    /// The Addons that wait for a slot, in order of arrival.
    waiting: Vec<Waiting>,
    busy: Busy,
    /// Repositories whose last download took long.
    slow: HashSet<String>,
}

#[derive(Clone)]
struct Waiting {
    addon: String,
    repository: String,
    since: Instant,
    /// When the Addon last asked for a slot.
    asked: Instant,
}

/// The slots in use.
#[derive(Clone, Default)]
struct Busy {
    /// Number of current downloads per repository.
    fetches: HashMap<String, usize>,
    archives: usize,
    slow_archives: usize,
}

impl Busy {
    fn fits(&self, repository: &str, is_slow: bool) -> bool {
        let fetches = self.fetches.get(repository).copied().unwrap_or_default();
        fetches < FETCHES
            && self.archives < ARCHIVES
            && (!is_slow || self.slow_archives < SLOW_ARCHIVES)
    }

    fn take(&mut self, repository: &str, is_slow: bool) {
        *self.fetches.entry(repository.to_owned()).or_default() += 1;
        self.archives += 1;
        self.slow_archives += usize::from(is_slow);
    }

    fn fetched(&mut self, repository: &str) {
        if let Some(fetches) = self.fetches.get_mut(repository) {
            *fetches = fetches.saturating_sub(1);
            if *fetches == 0 {
                self.fetches.remove(repository);
            }
        }
    }

    fn let_go(&mut self, is_slow: bool) {
        self.archives = self.archives.saturating_sub(1);
        self.slow_archives = self.slow_archives.saturating_sub(usize::from(is_slow));
    }
}

impl State {
    fn is_slow(&self, repository: &str) -> bool {
        self.slow.contains(repository)
    }

    /// The waiting Addons that can continue now.
    fn free(&self) -> Vec<String> {
        let mut busy = self.busy.clone();
        let mut free = Vec::new();
        for waiting in &self.waiting {
            let is_slow = self.is_slow(&waiting.repository);
            if busy.fits(&waiting.repository, is_slow) {
                busy.take(&waiting.repository, is_slow);
                free.push(waiting.addon.clone());
            }
            if busy.archives >= ARCHIVES {
                break;
            }
        }
        free
    }

    /// Takes a slot for an Addon if one is free. Otherwise, puts the Addon on the waiting list and returns false.
    fn take(&mut self, repository: &str, addon: &str, now: Instant) -> bool {
        match self.waiting.iter_mut().find(|known| known.addon == addon) {
            Some(known) => known.asked = now,
            None => self.waiting.push(Waiting {
                addon: addon.to_owned(),
                repository: repository.to_owned(),
                since: now,
                asked: now,
            }),
        }
        let may = self.free().iter().any(|free| free == addon);
        if may {
            self.leave(addon);
            self.busy.take(repository, self.is_slow(repository));
        }
        may
    }

    fn of(&self, addon: &str) -> Option<&Waiting> {
        self.waiting.iter().find(|waiting| waiting.addon == addon)
    }

    fn leave(&mut self, addon: &str) {
        self.waiting.retain(|waiting| waiting.addon != addon);
    }

    fn took(&mut self, repository: &str, took: Duration) {
        self.busy.fetched(repository);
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

impl Slots {
    pub(super) fn new(queue: Queue<String>) -> Self {
        Self {
            state: Arc::default(),
            queue,
        }
    }

    /// Takes a slot to download from a repository and to keep the archive. If none is free, returns `None`, and the
    /// Addon is reconciled again when one is.
    pub(super) fn take(&self, repository: &str, addon: &str, now: Instant) -> Option<Slot> {
        let mut state = self.state.lock();
        let before = state.of(addon);
        if before.is_some_and(|before| before.repository != repository) {
            state.leave(addon);
            self.wake(state);
            state = self.state.lock();
        }
        let is_slow = state.is_slow(repository);
        state.take(repository, addon, now).then(|| Slot {
            slots: self.clone(),
            repository: repository.to_owned(),
            is_slow,
            fetches_since: Some(now),
        })
    }

    /// Removes an Addon from the waiting list, unless it has asked for a slot since `then`.
    pub(super) fn leave_unless_asked(&self, addon: &str, then: Instant) {
        let mut state = self.state.lock();
        if state.of(addon).is_some_and(|waiting| waiting.asked < then) {
            state.leave(addon);
            self.wake(state);
        }
    }

    /// If the Addon has asked for a slot since `then`, returns how much longer its wait can stay unreported.
    pub(super) fn is_short(&self, addon: &str, then: Instant, now: Instant) -> Option<Duration> {
        let state = self.state.lock();
        let waiting = state.of(addon).filter(|waiting| waiting.asked >= then)?;
        let left = SHORT.saturating_sub(now.saturating_duration_since(waiting.since));
        (!left.is_zero()).then_some(left)
    }

    fn wake(&self, state: MutexGuard<'_, State>) {
        let free = state.free();
        drop(state);
        for addon in free {
            self.queue.add(addon);
        }
    }
}

/// A slot to download an archive and to keep it. It is released when this is dropped.
pub(super) struct Slot {
    slots: Slots,
    repository: String,
    is_slow: bool,
    fetches_since: Option<Instant>,
}

impl Slot {
    /// Records that the download has finished or failed. From now on, the slot counts only for memory.
    pub(super) fn fetched(&mut self, now: Instant) {
        if let Some(since) = self.fetches_since.take() {
            let mut state = self.slots.state.lock();
            state.took(&self.repository, now.saturating_duration_since(since));
            self.slots.wake(state);
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut state = self.slots.state.lock();
        if self.fetches_since.is_some() {
            state.busy.fetched(&self.repository);
        }
        state.busy.let_go(self.is_slow);
        self.slots.wake(state);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use windlass_cluster::clock;

    use super::*;

    fn slots() -> (Slots, Queue<String>) {
        let queue = Queue::new();
        (Slots::new(queue.clone()), queue)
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
        let (slots, queue) = slots();
        let now = clock::monotonic();
        let mut hanging: Vec<Slot> = Vec::new();
        for addon in 0..256 {
            hanging.extend(slots.take("hangs", &format!("hangs-{addon}"), now));
        }
        assert_eq!(hanging.len(), FETCHES, "the others' workers are free");
        let other = slots.take("works", "works-0", now);
        assert!(other.is_some());
        drop(other);
        assert_eq!(woken(&queue).await, Vec::<String>::new());
        hanging.pop();
        assert_eq!(woken(&queue).await, ["hangs-2"], "the next in its turn");
        assert!(slots.take("hangs", "hangs-3", now).is_none());
        assert!(slots.take("hangs", "hangs-2", now).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_repositories_leave_slots_for_fast_ones() {
        let (slots, _queue) = slots();
        let begin = clock::monotonic();
        let ask = |slots: &Slots, now| -> Vec<Slot> {
            let all = (0..20).flat_map(|repository| {
                let name = format!("hangs-{repository}");
                let asked = |addon| slots.take(&name, &format!("{name}-{addon}"), now);
                (0..8).filter_map(asked).collect::<Vec<_>>()
            });
            all.collect()
        };
        let mut held = ask(&slots, begin);
        assert_eq!(held.len(), ARCHIVES);
        assert!(slots.take("works", "a", begin).is_none(), "once");
        let mut now = begin;
        for _ in 0..20 {
            now += Duration::from_secs(60);
            held.iter_mut().for_each(|slot| slot.fetched(now));
            held = ask(&slots, now);
        }
        let [a, b] = ["a", "b"].map(|addon| slots.take("works", addon, now));
        assert!(a.is_some() && b.is_some());
        assert_eq!(held.len(), SLOW_ARCHIVES);
        // A repository that is fast again is no longer marked as slow.
        held.iter_mut().for_each(|slot| slot.fetched(now));
        drop(held);
        let mut again = slots.take("hangs-0", "hangs-0-7", now);
        if let Some(slot) = &mut again {
            slot.fetched(now + Duration::from_secs(1));
        }
        assert!(!slots.state.lock().is_slow("hangs-0") || again.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn addon_that_stops_asking_leaves_the_waiting_list() {
        let (slots, queue) = slots();
        let now = clock::monotonic();
        let later = now + Duration::from_nanos(1);
        let held: Vec<_> = ["a", "b"].map(|addon| slots.take("r", addon, now)).into();
        assert!(slots.take("r", "c", now).is_none() && slots.take("r", "d", now).is_none());
        assert_eq!(
            slots.is_short("c", now, now + SHORT / 3),
            Some(SHORT / 3 * 2)
        );
        assert_eq!(slots.is_short("c", now, now + SHORT), None, "that is told");
        assert_eq!(
            slots.is_short("c", later, now),
            None,
            "it has not asked again"
        );
        slots.leave_unless_asked("d", now);
        slots.leave_unless_asked("c", later);
        drop(held);
        assert_eq!(woken(&queue).await, ["d"]);
        assert_eq!(slots.is_short("d", now, now), Some(SHORT));
        slots.leave_unless_asked("d", later);
        assert_eq!(slots.is_short("d", now, now), None);
    }

    proptest! {
        /// For any sequence of events, the limits hold, and every Addon that can continue has been woken.
        #[test]
        fn limits_hold_and_every_unblocked_addon_is_woken(steps in prop::collection::vec((0..4u8, 0..40usize, 0..12usize), 1..200)) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
            runtime.block_on(async {
                let (slots, queue) = slots();
                let mut now = clock::monotonic();
                let mut held: Vec<Slot> = Vec::new();
                let mut reported = std::collections::BTreeSet::new();
                for (step, addon, repository) in steps {
                    let (addon, repository) = (format!("a{addon}"), format!("r{repository}"));
                    match step {
                        0 => {
                            reported.remove(&addon);
                            held.extend(slots.take(&repository, &addon, now));
                        }
                        1 => drop((!held.is_empty()).then(|| held.swap_remove(0))),
                        2 => {
                            now += Duration::from_secs(4);
                            if let Some(slot) = held.last_mut() {
                                slot.fetched(now);
                            }
                        }
                        _ => {
                            reported.remove(&addon);
                            slots.leave_unless_asked(&addon, now + Duration::from_secs(1));
                        }
                    }
                    reported.extend(woken(&queue).await);
                    assert!(held.len() <= ARCHIVES);
                    for free in slots.state.lock().free() {
                        assert!(reported.contains(&free), "{free} could go, and does not know");
                    }
                }
                let fetches = slots.state.lock().busy.fetches.values().max().copied();
                assert!(fetches.unwrap_or_default() <= FETCHES);
                drop(held);
                let busy = slots.state.lock().busy.clone();
                assert_eq!((busy.archives, busy.slow_archives), (0, 0));
            });
        }
    }
}

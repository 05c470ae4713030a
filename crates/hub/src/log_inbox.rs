//! Collects facts for the logs of placements as the watches report them. The caches only have the last state, so a
//! pause that is resumed at once, or a run that is deleted, would otherwise leave no entry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use dashmap::DashMap;
use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::{Change, Queue, clock};
use windlass_plan::log::{Fact, MOST_ENTRIES, Sighting, placement, renamed};
use windlass_plan::move_plan::Step;
use windlass_plan::planner::left_data::{self, LeftOnCluster};

/// How long moves and left data are collected for one entry, because many clusters report them together.
const BATCH_DELAY: Duration = Duration::from_secs(2);

#[derive(Default)]
struct UnwrittenFacts {
    facts: Vec<Fact>,
    /// The steps of moves.
    moves: Vec<Step>,
    /// The data that clusters have left, by cluster.
    left: BTreeMap<String, LeftOnCluster>,
    /// When the first of these steps and clusters came.
    first: Option<(Timestamp, clock::Instant)>,
}

impl UnwrittenFacts {
    /// If a log can't be written for long, its oldest facts are lost, unless their objects still state them.
    fn extend(&mut self, facts: Vec<Fact>) {
        self.facts.extend(facts);
        let excess = self.facts.len().saturating_sub(MOST_ENTRIES);
        self.facts.drain(..excess);
    }
}

/// Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct LogInbox {
    /// The placements whose logs may lack an entry.
    pub queue: Queue<ObjectKey>,
    unwritten: Arc<DashMap<ObjectKey, UnwrittenFacts>>,
    /// The placements whose logs each log must continue.
    predecessors: Arc<DashMap<ObjectKey, BTreeSet<ObjectKey>>>,
    is_open: Arc<AtomicBool>,
}

impl LogInbox {
    /// Starts to collect. A process that doesn't lead would never write the facts.
    pub(crate) fn open(&self) {
        self.is_open.store(true, Ordering::Relaxed);
    }

    /// Collects the facts that a change has added to an object of a placement.
    pub(crate) fn observe<K>(
        &self,
        change: &Change<K>,
        placement: &ObjectKey,
        facts_of: impl Fn(&K, Sighting) -> Vec<Fact>,
    ) {
        let Some(new) = change
            .new
            .as_ref()
            .filter(|_| self.is_open.load(Ordering::Relaxed))
        else {
            return;
        };
        let seen = match change.initial {
            true => Sighting::Late(clock::now()),
            false => Sighting::Live(clock::now()),
        };
        let old = change.old.as_ref().map(|it| facts_of(it, seen));
        self.add_new(placement, &old.unwrap_or_default(), facts_of(new, seen));
    }

    /// Lets the actor compare a log with the caches.
    pub(crate) fn enqueue(&self, placement: &ObjectKey) {
        if self.is_open.load(Ordering::Relaxed) {
            self.queue.add(placement.clone());
        }
    }

    /// Collects the facts that are not among the old ones.
    pub(crate) fn add_new(&self, placement: &ObjectKey, old: &[Fact], mut new: Vec<Fact>) {
        new.retain(|fact| !old.iter().any(|it| it.is_like(fact)));
        if !new.is_empty() && self.is_open.load(Ordering::Relaxed) {
            self.unwritten
                .entry(placement.clone())
                .or_default()
                .extend(new);
            self.queue.add(placement.clone());
        }
    }

    /// Collects the step of a move, after its binding was written.
    pub(crate) fn add_move(&self, placement: &ObjectKey, step: &Step) {
        self.add_to_batch(placement, |it| it.moves.push(step.clone()));
    }

    /// Collects the data that a cluster has begun to report as left.
    pub(crate) fn add_left_data(&self, left: LeftOnCluster) {
        if self.is_open.load(Ordering::Relaxed) {
            self.add_to_batch(&left.data.placement_key(), |it| {
                it.left.insert(left.cluster.clone(), left);
            });
        }
    }

    /// Records that a placement is another one's new name.
    pub(crate) fn add_rename(&self, old: &Placement, new: &ObjectKey) {
        if self.is_open.load(Ordering::Relaxed) {
            self.add_predecessors(new, [ObjectKey::of(old)].into());
            let fact = renamed::of_hand_over(&old.metadata, clock::now());
            self.add_new(new, &[], vec![fact]);
        }
    }

    pub(crate) fn add_predecessors(&self, placement: &ObjectKey, all: BTreeSet<ObjectKey>) {
        if !all.is_empty() {
            self.predecessors
                .entry(placement.clone())
                .or_default()
                .extend(all);
        }
    }

    pub(crate) fn take_predecessors(&self, placement: &ObjectKey) -> BTreeSet<ObjectKey> {
        let taken = self.predecessors.remove(placement);
        taken.map(|(_, all)| all).unwrap_or_default()
    }

    fn add_to_batch(&self, placement: &ObjectKey, add: impl FnOnce(&mut UnwrittenFacts)) {
        let mut unwritten = self.unwritten.entry(placement.clone()).or_default();
        unwritten
            .first
            .get_or_insert_with(|| (clock::precise_now(), clock::monotonic()));
        add(&mut unwritten);
        drop(unwritten);
        self.queue.add_after(placement.clone(), BATCH_DELAY);
    }

    /// Removes the facts of a placement. Also returns how long further ones still wait.
    pub(crate) fn take(&self, placement: &ObjectKey) -> (Vec<Fact>, Option<Duration>) {
        let Some(mut unwritten) = self.unwritten.get_mut(placement) else {
            return (Vec::new(), None);
        };
        let now = clock::monotonic();
        let mut facts = std::mem::take(&mut unwritten.facts);
        if let Some((time, _)) = unwritten.first.take_if(|it| it.1 + BATCH_DELAY <= now) {
            facts.extend(placement::of_moves(
                &std::mem::take(&mut unwritten.moves),
                time,
            ));
            let left = Some(std::mem::take(&mut unwritten.left)).filter(|it| !it.is_empty());
            facts.extend(left.map(|it| placement::of_left_data(&left_data::describe(&it), time)));
        }
        let due = unwritten.first.map(|it| it.1 + BATCH_DELAY);
        drop(unwritten);
        self.unwritten
            .remove_if(placement, |_, it| it.facts.is_empty() && it.first.is_none());
        (facts, due.map(|it| it.saturating_duration_since(now)))
    }

    /// Returns facts that could not be written.
    pub(crate) fn put_back(&self, placement: &ObjectKey, facts: Vec<Fact>) {
        let mut unwritten = self.unwritten.entry(placement.clone()).or_default();
        let newer = std::mem::replace(&mut unwritten.facts, facts);
        unwritten.extend(newer);
    }
}

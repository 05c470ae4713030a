//! Counters for the fleet. Each change of an object changes them by the difference. Pure: time is a parameter.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use windlass_api::Condition;
use windlass_api::class::{GateCondition, GateReason};
use windlass_api::conditions::{Stage, Status, placement_scheduled};
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::clock::Instant;
use windlass_status::conditions::{is_true, status};
use windlass_status::decisions::paused_condition;

use super::summary::Summary;

/// The reasons of the gate conditions that are False.
pub(super) fn blocking_gate_reasons(conditions: &[Condition]) -> impl Iterator<Item = GateReason> {
    let is_closed_gate =
        |it: &&Condition| GateCondition::parse(&it.type_).is_some() && status(it) == Status::False;
    let closed = conditions.iter().filter(is_closed_gate);
    closed.filter_map(|condition| GateReason::parse(&condition.reason))
}

/// The facts about a placement that metrics need, besides its bindings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlacementFacts {
    /// The snapshot index that the placement's status describes.
    pub index: Option<u64>,
    /// Index that every cluster should have; none with update runs, where each can have its own, and while clusters wait
    /// for a window or for the end of a pause.
    pub latest: Option<u64>,
    /// Whether the scheduler found all required clusters.
    pub is_scheduled: bool,
    /// Whether the rollout is complete: every cluster is available or has reported its differences.
    pub is_complete: bool,
}

impl PlacementFacts {
    /// Reads the facts from a placement.
    #[must_use]
    pub(crate) fn of(placement: &Placement) -> Self {
        let Some(stated) = &placement.status else {
            return Self::default();
        };
        let index = stated
            .observed_resource_index
            .as_deref()
            .and_then(|index| index.parse().ok());
        let scope = Scope::of(placement);
        let conditions = placement.conditions();
        let is_true = |type_: &str| is_true(conditions, type_);
        let is_closed = blocking_gate_reasons(conditions)
            .any(|reason| reason == GateReason::WindowClosed)
            || paused_condition(placement).is_some();
        Self {
            index,
            latest: index.filter(|_| !placement.uses_runs() && !is_closed),
            is_scheduled: is_true(placement_scheduled(scope)),
            is_complete: is_true(Stage::Available.placement_type(scope))
                || is_true(Stage::DiffReported.placement_type(scope)),
        }
    }
}

/// Counters of one placement.
#[derive(Default)]
pub(crate) struct PlacementTally {
    /// The placement's facts, or `None` if it was deleted or is not known yet.
    pub facts: Option<PlacementFacts>,
    /// Clusters by stage and status.
    pub by_stage: BTreeMap<(Stage, Status), usize>,
    /// Clusters by the index that they last reported.
    pub by_index: BTreeMap<Option<u64>, usize>,
    bindings: HashMap<Arc<str>, Summary>,
    /// When the current, unfinished rollout started.
    began: Option<Instant>,
}

/// Counters of one cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClusterTally {
    /// Whether a member cluster of that name exists.
    pub is_known: bool,
    /// Number of placements that have failed on the cluster.
    pub failed: usize,
    /// Placements whose desired index or digest the cluster has not reported.
    pub lagging: usize,
}

/// A placement that has failed on a cluster, and at which stage.
pub(crate) type Failing = (Arc<str>, Arc<str>, Stage);

/// The counters of all placements and clusters.
#[derive(Default)]
pub(crate) struct Tally {
    placements: BTreeMap<Arc<str>, PlacementTally>,
    clusters: BTreeMap<Arc<str>, ClusterTally>,
    failing: BTreeMap<Failing, usize>,
    /// Placement of each counted binding.
    owners: HashMap<Arc<str>, Arc<str>>,
    paused_clusters: BTreeSet<String>,
}

impl Tally {
    /// Records the current state of a binding; none if it was deleted.
    pub(crate) fn binding(&mut self, name: &str, new: Option<Summary>) {
        if let Some((name, owner)) = self.owners.remove_entry(name) {
            let tally = self.placements.entry(Arc::clone(&owner)).or_default();
            if let Some(old) = tally.bindings.remove(&name) {
                self.adjust_counts(&old, CountDelta::Out);
            }
            self.drop_unused(&owner);
        }
        let Some(new) = new else { return };
        self.adjust_counts(&new, CountDelta::In);
        let (name, owner): (Arc<str>, _) = (name.into(), Arc::clone(&new.placement));
        self.owners.insert(Arc::clone(&name), Arc::clone(&owner));
        let tally = self.placements.entry(owner).or_default();
        tally.bindings.insert(name, new);
    }

    /// Records the current state of a placement. Returns the duration of its rollout if that has just finished. For a
    /// placement that existed before this process (`initial`), the start of its rollout is unknown.
    pub(crate) fn placement(
        &mut self,
        name: &str,
        new: &PlacementFacts,
        initial: bool,
        now: Instant,
    ) -> Option<Duration> {
        let key: Arc<str> = name.into();
        let tally = self.placements.entry(Arc::clone(&key)).or_default();
        let old = tally.facts.replace(new.clone());
        let known = old.unwrap_or_else(|| {
            tally.began = (!initial).then_some(now);
            PlacementFacts {
                index: new.index,
                ..PlacementFacts::default()
            }
        });
        // Under External there is no index while clusters use different ones. The rollout started when they began to
        // differ.
        let goes_on = known.index.is_none() && tally.began.is_some();
        if known.index != new.index && !goes_on {
            tally.began = Some(now);
        }
        let done = new.is_complete && new.index.is_some();
        let took = tally.began.take_if(|_| done);
        if known.latest != new.latest {
            self.update_desired_index(&key, known.latest, new.latest);
        }
        took.map(|began| now.saturating_duration_since(began))
    }

    /// Records that a placement was deleted.
    pub(crate) fn placement_gone(&mut self, name: &str) {
        let Some(tally) = self.placements.get_mut(name) else {
            return;
        };
        let latest = tally.facts.take().and_then(|facts| facts.latest);
        tally.began = None;
        self.update_desired_index(name, latest, None);
        self.drop_unused(name);
    }

    /// Records whether a member cluster exists.
    pub(crate) fn cluster(&mut self, name: &str, is_known: bool) {
        let tally = self.clusters.entry(name.into()).or_default();
        tally.is_known = is_known;
        if *tally == ClusterTally::default() {
            self.clusters.remove(name);
        }
    }

    /// Records whether a member cluster is paused.
    pub(super) fn set_cluster_paused(&mut self, name: &str, is_paused: bool) {
        match is_paused {
            true => self.paused_clusters.insert(name.to_owned()),
            false => self.paused_clusters.remove(name),
        };
    }

    pub(super) fn is_cluster_paused(&self, name: &str) -> bool {
        self.paused_clusters.contains(name)
    }

    /// Placements that exist, by name.
    pub(crate) fn placements(
        &self,
    ) -> impl Iterator<Item = (&str, &PlacementFacts, &PlacementTally)> {
        self.placements
            .iter()
            .filter_map(|(name, tally)| Some((&**name, tally.facts.as_ref()?, tally)))
    }

    /// Member clusters that exist, by name.
    pub(crate) fn clusters(&self) -> impl Iterator<Item = (&str, &ClusterTally)> {
        let known = self.clusters.iter().filter(|(_, tally)| tally.is_known);
        known.map(|(name, tally)| (&**name, tally))
    }

    /// The failing (placement, cluster) pairs in sorted order, and their number.
    pub(crate) fn failing(&self) -> (impl Iterator<Item = &Failing>, usize) {
        (self.failing.keys(), self.failing.len())
    }

    /// Whether there are no counters.
    #[must_use]
    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.placements.is_empty()
            && self.clusters.is_empty()
            && self.failing.is_empty()
            && self.owners.is_empty()
    }

    fn adjust_counts(&mut self, summary: &Summary, count: CountDelta) {
        let tally = self
            .placements
            .entry(Arc::clone(&summary.placement))
            .or_default();
        for stage_state in &summary.stages {
            count.apply_to_key(&mut tally.by_stage, stage_state);
        }
        count.apply_to_key(&mut tally.by_index, &summary.index);
        let latest = tally.facts.as_ref().and_then(|facts| facts.latest);
        let cluster = self
            .clusters
            .entry(Arc::clone(&summary.cluster))
            .or_default();
        if is_lagging(summary, latest) {
            count.apply_to_number(&mut cluster.lagging);
        }
        if let Some(stage) = summary.failing {
            count.apply_to_number(&mut cluster.failed);
            let pair = (
                Arc::clone(&summary.placement),
                Arc::clone(&summary.cluster),
                stage,
            );
            count.apply_to_key(&mut self.failing, &pair);
        }
        if *cluster == ClusterTally::default() {
            self.clusters.remove(&summary.cluster);
        }
    }

    /// Recounts the lagging clusters when the desired index changes. This visits all clusters, but only once per
    /// snapshot.
    fn update_desired_index(&mut self, placement: &str, old: Option<u64>, new: Option<u64>) {
        let Some(tally) = self.placements.get(placement) else {
            return;
        };
        for summary in tally.bindings.values() {
            let (was, is) = (is_lagging(summary, old), is_lagging(summary, new));
            if was != is {
                let cluster = self
                    .clusters
                    .entry(Arc::clone(&summary.cluster))
                    .or_default();
                CountDelta::of(is).apply_to_number(&mut cluster.lagging);
            }
        }
    }

    fn drop_unused(&mut self, placement: &str) {
        let is_unused = |tally: &PlacementTally| tally.facts.is_none() && tally.bindings.is_empty();
        if self.placements.get(placement).is_some_and(is_unused) {
            self.placements.remove(placement);
        }
    }
}

fn is_lagging(summary: &Summary, latest: Option<u64>) -> bool {
    summary.is_behind || latest.is_some_and(|latest| summary.index != Some(latest))
}

#[derive(Clone, Copy)]
enum CountDelta {
    In,
    Out,
}

impl CountDelta {
    fn of(is_in: bool) -> Self {
        if is_in { Self::In } else { Self::Out }
    }

    fn apply_to_number(self, number: &mut usize) {
        *number = match self {
            Self::In => *number + 1,
            Self::Out => number.saturating_sub(1),
        };
    }

    /// Adds to the count of a key. A key whose count is zero is removed.
    fn apply_to_key<K: Ord + Clone>(self, counts: &mut BTreeMap<K, usize>, key: &K) {
        let number = counts.entry(key.clone()).or_default();
        self.apply_to_number(number);
        if *number == 0 {
            counts.remove(key);
        }
    }
}

//! Which overrides clusters ran with which resource snapshot, according to a placement's update runs.
//!
//! A rollback names a run in [`keys::OVERRIDES_BEFORE`], and the hub looks up the overrides here. It can't name
//! override
//! snapshots itself. So a user who may create runs can only restore what a cluster has run for the same placement. For
//! a ResourcePlacement, only ResourceOverrides count. Otherwise a tenant could undo an administrator's
//! ClusterResourceOverride, or the labels by which it selects clusters.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::collections::{CollectMap, StableSort};
use windlass_api::conditions::{RunCondition, RunReason};
use windlass_api::registry::keys;
use windlass_api::registry::keys::OVERRIDES_BEFORE;
use windlass_api::run::ClusterVersion;
use windlass_api::scoped::{Binding, Placement, Scope, UpdateRun};
use windlass_api::{ObjectKey, names};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::runs::{self, clusters, index_used};

use super::bindings::on;
use super::gates::automatic::is_catch_up;
use super::gates::runs::write_order;
use super::ledger::Ledger;
use super::observed_state::ObservedState;
use super::runs::{grace, named_index};
use crate::overrides::pinned;
use crate::overrides::resolved::{Lists, Resolved};
use crate::overrides::version::Version;
use crate::owner::placement_of_run;
use crate::record::{Labels, UPDATE_RUN};
use crate::removal::is_selected;

/// A version that a cluster has run.
#[derive(Clone, Debug)]
pub struct Ran {
    index: u64,
    lists: Lists,
    /// The labels that the version's overrides used, if they are recorded.
    labels: Option<Labels>,
    /// Position of the first run after this version.
    until: usize,
}

impl Ran {
    /// Keys of the version's override snapshots.
    #[must_use]
    pub fn snapshots(&self) -> Vec<ObjectKey> {
        self.lists.keys()
    }

    /// The part of the version that a placement of this scope may restore.
    fn restrict_to_scope(mut self, scope: Scope) -> Self {
        if scope == Scope::Namespaced {
            (self.lists.cluster, self.labels) = (None, None);
        }
        self
    }

    fn is_same_version(&self, other: &Self) -> bool {
        self.index == other.index && self.lists == other.lists
    }
}

/// The versions of one cluster.
#[derive(Default)]
struct ClusterVersionHistory {
    /// The cluster's versions, oldest first, except those that a run started but did not finish.
    good: Vec<Ran>,
    /// The last version that a run started on the cluster.
    last: Option<Ran>,
}

impl ClusterVersionHistory {
    /// Adds a version that was found on the cluster, unless it is the one that the last run left there.
    fn add_observed_version(&mut self, mut found: Ran) {
        let is_same = |known: &&Ran| known.is_same_version(&found);
        if self.last.iter().any(|last| is_same(&last)) {
            return;
        }
        let earlier = self.good.iter().rfind(is_same);
        found.labels = found.labels.or_else(|| earlier?.labels.clone());
        self.good.push(found);
    }

    fn good_version_before(&self, index: u64, position: usize) -> Option<&Ran> {
        let mut all = self.good.iter();
        all.rfind(|ran| ran.index == index && ran.until <= position)
    }
}

/// The versions that each cluster of a placement has run, reconstructed from its update runs and bindings.
pub struct History<'a> {
    placement: String,
    scope: Scope,
    /// The update runs in the order in which they started. Runs that have not started come last.
    runs: Vec<&'a UpdateRun>,
    clusters: BTreeMap<&'a str, ClusterVersionHistory>,
    /// The version that each cluster's binding currently asks for.
    now: BTreeMap<&'a str, Ran>,
}

impl<'a> History<'a> {
    /// Reads the runs and bindings of a placement. Runs of an earlier placement of the same name don't count.
    #[must_use]
    pub fn of(
        placement: &Placement,
        mut runs: Vec<&'a UpdateRun>,
        bindings: &[&'a Binding],
    ) -> Self {
        let key = ObjectKey::of(placement);
        runs.retain(|run| is_run_of(placement, run));
        runs.stable_sort_by_key(|run| run_sort_key(run));
        let selected = bindings.iter().filter(|binding| is_selected(binding));
        let bindings: BTreeMap<&str, &Binding> = selected
            .map(|binding| (binding.spec.target_cluster.as_str(), *binding))
            .collect_map();
        let mut history = Self {
            placement: key.name,
            scope: Scope::of(placement),
            runs,
            clusters: BTreeMap::new(),
            now: BTreeMap::new(),
        };
        for (position, run) in history.runs.clone().into_iter().enumerate() {
            history.add_run(position, run, &bindings);
        }
        for (cluster, binding) in bindings {
            let Some(index) = history.index_of(&binding.spec.resource_snapshot_name) else {
                continue;
            };
            let now = Ran {
                index,
                lists: Lists::of(&binding.spec),
                labels: pinned::binding_pinned_labels(binding).map(|record| record.labels),
                until: history.runs.len(),
            }
            .restrict_to_scope(history.scope);
            history
                .clusters
                .entry(cluster)
                .or_default()
                .add_observed_version(now.clone());
            history.now.insert(cluster, now);
        }
        history
    }

    fn index_of(&self, snapshot: &str) -> Option<u64> {
        names::master_snapshot_index(&self.placement, snapshot)
    }

    fn previous_index(&self, previous: &ClusterVersion) -> Option<u64> {
        self.index_of(previous.resource_snapshot_name.as_deref()?)
    }

    fn add_run(
        &mut self,
        position: usize,
        run: &'a UpdateRun,
        bindings: &BTreeMap<&str, &Binding>,
    ) {
        let Some(index) = index_used(run) else { return };
        let mut recorded = pinned::run_pinned_labels(run);
        for cluster in
            clusters(run).filter(|cluster| runs::is(&cluster.conditions, RunCondition::Started))
        {
            let name = cluster.cluster_name.as_str();
            let moved = bindings
                .get(name)
                .filter(|binding| UPDATE_RUN.get(binding) == run.metadata.uid);
            let previous = cluster.previous.as_ref().and_then(|previous| {
                Some(Ran {
                    index: self.previous_index(previous)?,
                    lists: OverrideSnapshots::from(previous).into(),
                    labels: moved
                        .and_then(|binding| pinned::binding_pinned_labels(binding)?.before),
                    until: position,
                })
            });
            let given = Ran {
                index,
                lists: OverrideSnapshots::from(cluster).into(),
                labels: recorded.remove(name),
                until: position + 1,
            }
            .restrict_to_scope(self.scope);
            let timeline = self.clusters.entry(name).or_default();
            if let Some(previous) = previous {
                timeline.add_observed_version(previous.restrict_to_scope(self.scope));
            }
            if runs::is(&cluster.conditions, RunCondition::Succeeded) && !has_rolled_back(run) {
                timeline.good.push(given.clone());
            }
            timeline.last = Some(given);
        }
    }

    fn run_position(&self, run: &str) -> Option<usize> {
        let mut runs = self.runs.iter();
        runs.position(|known| known.metadata.name.as_deref() == Some(run))
    }

    fn good_versions(&self, index: u64) -> impl Iterator<Item = &Ran> {
        let all = self.clusters.values().flat_map(|timeline| &timeline.good);
        all.filter(move |ran| ran.index == index)
    }

    /// The run that came after clusters last got an index; none if no run did.
    #[must_use]
    pub fn run_after(&self, index: u64) -> Option<&'a str> {
        let until = self.good_versions(index).map(|ran| ran.until).max()?;
        self.runs.get(until)?.metadata.name.as_deref()
    }

    /// The run to undo, if the last change of the clusters kept this index and changed only overrides or labels. What
    /// an earlier rollback has undone does not count, so that each rollback goes further back.
    #[must_use]
    pub fn override_change(&self, index: u64) -> Option<&'a str> {
        let mut end = self.runs.len();
        while let Some(position) = end.checked_sub(1) {
            end = position;
            let run = self.runs.get(position)?;
            if let Some(undone) = run.annotations().get(keys::OVERRIDES_BEFORE) {
                if clusters(run).all(|it| {
                    runs::is(&it.conditions, RunCondition::Started)
                        || runs::is(&it.conditions, RunCondition::Skipped)
                }) && clusters(run).next().is_some()
                {
                    end = self.run_position(undone)?.min(position);
                }
                continue;
            }
            let had =
                clusters(run).filter_map(|cluster| self.previous_index(cluster.previous.as_ref()?));
            let had: BTreeSet<u64> = had.collect();
            // A catch-up run only completes an earlier change. To undo it alone would leave the other clusters.
            if had.is_empty() || has_rolled_back(run) || is_catch_up(run) {
                continue;
            }
            if index_used(run) != Some(index) || had != BTreeSet::from([index]) {
                return None;
            }
            if self.has_changed_overrides(index, position, run) {
                return run.metadata.name.as_deref();
            }
        }
        None
    }

    /// Whether a cluster that the run changed now has different overrides than before the run.
    fn has_changed_overrides(&self, index: u64, position: usize, run: &UpdateRun) -> bool {
        let moved = clusters(run).filter(|cluster| cluster.previous.is_some());
        moved
            .map(|cluster| cluster.cluster_name.as_str())
            .any(|cluster| {
                let then = self
                    .clusters
                    .get(cluster)
                    .and_then(|timeline| timeline.good_version_before(index, position));
                then.zip(self.now.get(cluster)).is_some_and(|(then, now)| {
                    let labels = then.labels.as_ref().zip(now.labels.as_ref());
                    then.lists != now.lists || labels.is_some_and(|(then, now)| then != now)
                })
            })
    }

    /// What each cluster last ran with an index before a run, or else first ran with it later. Without a run, what it
    /// last ran with the index. Clusters that never ran it are missing. None if the run does not exist.
    #[must_use]
    pub fn before(&self, index: u64, run: Option<&str>) -> Option<BTreeMap<&'a str, &Ran>> {
        let position = run.map_or(Some(self.runs.len()), |run| self.run_position(run))?;
        let each = self.clusters.iter().filter_map(|(cluster, timeline)| {
            let later = || timeline.good.iter().find(|ran| ran.index == index);
            Some((
                *cluster,
                timeline
                    .good_version_before(index, position)
                    .or_else(later)?,
            ))
        });
        Some(each.collect_map())
    }

    /// Whether any cluster has had an override.
    #[must_use]
    pub fn has_overrides(&self) -> bool {
        let all = self
            .clusters
            .values()
            .flat_map(|timeline| timeline.good.iter().chain(&timeline.last));
        all.chain(self.now.values())
            .any(|ran| ran.lists != Lists::default())
    }
}

/// The overrides for a new run: the current ones, unless it is a retry or has the annotation
/// [`keys::OVERRIDES_BEFORE`]. `runs` are all runs of its placement, and `find` looks up a snapshot.
#[must_use]
pub fn overrides_for(
    observed: &ObservedState,
    run: &UpdateRun,
    runs: Vec<&UpdateRun>,
    current: Resolved,
    find: &dyn Fn(&ObjectKey) -> Option<Version>,
) -> Resolved {
    let index = named_index(run).and_then(|index| index.parse().ok());
    let retried = run.annotations().get(keys::RETRY_OF);
    let is_retried =
        |it: &&&UpdateRun| it.metadata.name.as_ref() == retried && index_used(it) == index;
    if let Some(first) = runs.iter().find(is_retried).filter(|_| retried.is_some()) {
        return overrides_of_retry(observed, first, current, find);
    }
    let Some((before, index)) = run.annotations().get(keys::OVERRIDES_BEFORE).zip(index) else {
        return current;
    };
    let mut overrides =
        current.with_placement_and_clusters(observed.key(), observed.clusters.clone());
    let bindings: Vec<_> = observed.bindings.iter().map(|binding| &**binding).collect();
    let history = History::of(&observed.placement, runs, &bindings);
    let Some(earlier) = history.before(index, Some(before)) else {
        overrides.set_restore_error(format!(
            "the annotation {OVERRIDES_BEFORE} names {before}, which is not an update run of this placement"
        ));
        return overrides;
    };
    let position = history.run_position(before).unwrap_or_default();
    let staying = bindings
        .iter()
        .map(|it| &it.spec)
        .filter(|it| it.state != BindingState::Unscheduled);
    let (mut own, shared) = (BTreeMap::new(), recorded_overrides(observed, index, find));
    for spec in staying.clone() {
        let cluster = spec.target_cluster.as_str();
        let was_there = history
            .clusters
            .get(cluster)
            .is_some_and(|it| it.good_version_before(index, position).is_some());
        // A cluster that has come since may know nothing but the change that is undone.
        let current = overrides.lists(spec);
        let is_earlier = |ran: &&&Ran| {
            was_there
                || shared.is_none()
                    && (ran.lists.namespaced != current.namespaced
                        || history.scope != Scope::Namespaced
                            && ran.lists.cluster != current.cluster)
        };
        own.extend(
            earlier
                .get(cluster)
                .filter(is_earlier)
                .map(|ran| (cluster, *ran)),
        );
    }
    for spec in staying {
        let cluster = spec.target_cluster.as_str();
        let mut lists = match (own.get(cluster), &shared) {
            (Some(ran), _) => ran.lists.clone(),
            (None, Some(all)) => overrides.snapshot_lists_for(all, cluster),
            (None, None) => continue,
        };
        if history.scope == Scope::Namespaced {
            lists.cluster = overrides.lists(spec).cluster;
        }
        let labels = earlier.get(cluster).and_then(|it| it.labels.clone());
        overrides.restore_cluster_overrides(cluster, lists, labels, find);
    }
    overrides
}

/// The overrides for clusters that no run names: those of the version in the ledger. None if a snapshot is gone.
fn recorded_overrides(
    observed: &ObservedState,
    index: u64,
    find: &dyn Fn(&ObjectKey) -> Option<Version>,
) -> Option<Vec<Version>> {
    let (ledger, hash) = (
        Ledger::of(&observed.placement),
        observed.groups.get(index)?.hash()?,
    );
    let previous = ledger
        .previous()
        .filter(|it| it.version.has_resources(hash));
    let entry = previous.or_else(|| ledger.with_resources(hash))?;
    entry
        .version
        .override_keys()
        .map(|key| find(&key))
        .collect()
}

/// The overrides with which a run has tried its version. A tenant gets the current ones of administrators.
fn overrides_of_retry(
    observed: &ObservedState,
    first: &UpdateRun,
    current: Resolved,
    find: &dyn Fn(&ObjectKey) -> Option<Version>,
) -> Resolved {
    let mut overrides =
        current.with_placement_and_clusters(observed.key(), observed.clusters.clone());
    for entry in clusters(first) {
        let mut lists = Lists::from(OverrideSnapshots::from(entry));
        if Scope::of(first) == Scope::Namespaced {
            lists.cluster = overrides.lists(&on(&entry.cluster_name)).cluster;
        }
        overrides.restore_cluster_overrides(&entry.cluster_name, lists, None, find);
    }
    overrides
}

/// Whether a run belongs to a placement, and not to an earlier one of the same name.
#[must_use]
pub fn is_run_of(placement: &Placement, run: &UpdateRun) -> bool {
    placement_of_run(run) == ObjectKey::of(placement)
        && grace(run) >= placement.creation_timestamp().map(|time| time.0)
}

/// Sort key for runs. Times have whole seconds, so within one second the run that was written last sorts last.
fn run_sort_key(run: &UpdateRun) -> impl Ord + use<> {
    let starts =
        clusters(run).filter_map(|cluster| runs::find(&cluster.conditions, RunCondition::Started));
    let start = starts.map(|started| started.last_transition_time.0).min();
    let written = write_order(run);
    (
        start.is_none(),
        start,
        run.creation_timestamp().map(|time| time.0),
        written,
    )
}

fn has_rolled_back(run: &UpdateRun) -> bool {
    let status = run.status.as_ref();
    let back = status.and_then(|status| runs::find(&status.conditions, RunCondition::RolledBack));
    // Clusters that had no other version keep the failed one.
    back.is_some_and(|it| it.status == "True" || it.reason == RunReason::NothingToGoBackTo.as_str())
}

#[cfg(test)]
mod tests;

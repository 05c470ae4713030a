//! The one reader of gates, for the hub and for previews.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::SignedDuration;
use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::class::{AutoRun, dependencies_of};
use windlass_api::registry::keys::{LEDGER, REBALANCE};
use windlass_api::scoped::{Binding, Placement, UpdateStrategy};
use windlass_gates::Problem;
use windlass_gates::dependencies::resolve;
use windlass_status::assignment::{Assignment, OverrideSnapshots};
use windlass_status::freshness::lag;
use windlass_status::ready::{Facts, Readiness, awaits_status, classify};

use super::runs::is_rollback;
use super::source::{GateSource, PreviousPlan};
use crate::cluster::is_cordoned;
use crate::overrides::plan::HISTORY;
use crate::overrides::version::Version;
use crate::owner::{named_by, snapshots_before};
use crate::planner::ledger::Ledger;
use crate::planner::observed_state::decided::Decided;
use crate::planner::observed_state::{Dependency, ObservedState};
use crate::planner::scheduled_copies;
use crate::record::{EVICTING, LAST_AVAILABLE, LOST_VERSION, MOVES_TO, PREVIOUS_VERSION, REPLACES};
use crate::removal::selected;

impl ObservedState {
    /// Reads the class, the dependencies and what they refer to. It asks only for the objects that the placement needs,
    /// because each costs a preview a request.
    pub fn read_gates(&mut self, source: &dyn GateSource) {
        self.decided = Decided::of(self);
        self.ledger = Ledger::read(self.decided.get(LEDGER), &self.placement);
        self.is_latest_rejected = self.has_rejected_version();
        self.has_dependents = source.has_dependents();
        self.dependencies = read_dependencies(self, source);
        self.read_class(source);
        self.read_history(source);
        let evictions = source.open_evictions(self);
        let evicting = evictions
            .iter()
            .filter_map(|it| it.status.as_ref()?.evicting.clone());
        let checked = self.runs.iter().filter(|_| self.class.is_some());
        self.checks = checked.flat_map(|open| source.checks(&open.run)).collect();
        let auto_run = self.class().and_then(|it| it.spec().auto_run.as_ref());
        self.auto_run_strategy =
            auto_run.and_then(|it| find_update_strategy(it, &self.key(), source));
        self.dependents = dependents_by_cluster(self, source);
        self.image_sets = source.image_sets();
        self.orphans = clusters_with_orphan(self, source);
        self.skips_delay = source.skips_delay();
        self.workloads = source.workloads();
        self.brake = source.failover_limit(self);
        self.confirmed_failovers = source.confirmed_failovers();
        self.omits_evictions = self.evictions.all.is_empty() && !evictions.is_empty();
        self.evicting = evicting.collect();
        // The previous plan may have had a class that is now removed.
        let previous = match self.has_gates() {
            true => source.previous_plan(),
            false => PreviousPlan::default(),
        };
        (self.due, self.gate_write_error) = (previous.due, previous.write_error);
    }

    /// Reads the runs that have ended and the earlier override snapshots, as far as a plan may need them.
    fn read_history(&mut self, source: &dyn GateSource) {
        let has_auto_runs = self.auto_run_settings().is_some();
        let has_failover = self.class().is_some_and(|it| it.failover().is_some());
        let mut open = self.runs.iter();
        let goes_back = open.any(|it| is_rollback(&it.run, &self.bindings));
        let needs_runs = self.uses_runs()
            && (self.has_dependents
                || goes_back
                || has_rolled_back(self)
                || has_auto_runs
                || has_failover
                || is_moving(self));
        self.all_runs = match needs_runs {
            true => source.runs(&self.key()),
            false => Vec::new(),
        };
        let mut earlier = rollback_override_keys(self);
        if has_failover
            || self.fills_vacancies()
            || self.bindings.iter().any(|it| EVICTING.is_set(it))
        {
            earlier.extend(failover_override_keys(self));
        }
        if self.fills_vacancies() {
            earlier.extend(replacement_override_keys(self));
        }
        self.earlier_overrides = existing_override_snapshots(earlier, source);
    }
}

/// Whether the last run that has ended may have taken clusters back.
fn has_rolled_back(observed: &ObservedState) -> bool {
    observed
        .bindings
        .iter()
        .any(|it| crate::record::ROLLED_BACK.is_set(it))
        || observed.placement.rollback().is_some()
}

fn clusters_with_orphan(observed: &ObservedState, source: &dyn GateSource) -> BTreeSet<String> {
    let bound = selected(&observed.bindings).count();
    let may_add = match observed.number_of_clusters() {
        Some(wanted) => bound < wanted,
        // PickAll takes the other clusters anyway.
        None => observed.clusters.iter().any(|it| is_cordoned(it)),
    };
    match may_add && bound < observed.clusters.len() {
        true => source.clusters_with_orphan(),
        false => BTreeSet::new(),
    }
}

fn read_dependencies(
    observed: &ObservedState,
    source: &dyn GateSource,
) -> Option<Result<Vec<Dependency>, Problem>> {
    dependencies_of(&*observed.placement).next()?;
    let read = |found: &Arc<Placement>| Dependency::read(observed, found, source);
    Some(resolve(&observed.placement, source).map(|all| all.iter().map(read).collect()))
}

fn find_update_strategy(
    auto_run: &AutoRun,
    placement: &ObjectKey,
    source: &dyn GateSource,
) -> Option<Arc<UpdateStrategy>> {
    let find = |namespace: &str| {
        source.strategy(&ObjectKey::namespaced(namespace, &auto_run.strategy_name))
    };
    find("").or_else(|| find(&placement.namespace))
}

fn is_moving(observed: &ObservedState) -> bool {
    observed.placement.annotations().contains_key(REBALANCE)
        || observed
            .bindings
            .iter()
            .any(|it| REPLACES.is_set(it) || EVICTING.is_set(it))
}

/// The override snapshots that the open runs and the ledger name.
fn rollback_override_keys(observed: &ObservedState) -> BTreeSet<ObjectKey> {
    let mut keys = BTreeSet::new();
    let runs = observed.runs.iter();
    for entry in runs.flat_map(|open| windlass_status::runs::clusters(&open.run)) {
        let previous = entry.previous.iter().map(OverrideSnapshots::from);
        let both = previous.chain([entry.into()]);
        keys.extend(both.flat_map(OverrideSnapshots::keys));
    }
    let recorded = observed.ledger.versions.iter();
    keys.extend(recorded.flat_map(|it| it.version.override_keys()));
    if observed.decided.get(LEDGER).is_none() {
        let before = observed
            .bindings
            .iter()
            .filter_map(|it| LAST_AVAILABLE.get(it));
        for version in before {
            keys.extend(OverrideSnapshots::from(&version).keys());
        }
    }
    keys.retain(|key| observed.overrides.version(key.clone()).is_err());
    keys
}

/// The override snapshots of the earlier versions that a replacement may get.
fn failover_override_keys(observed: &ObservedState) -> BTreeSet<ObjectKey> {
    let mut keys = BTreeSet::new();
    if scheduled_copies::is_pick_n(observed) {
        let versions = |it: &Arc<Binding>| [LAST_AVAILABLE.get(it), PREVIOUS_VERSION.get(it)];
        for version in observed.bindings.iter().flat_map(versions).flatten() {
            keys.extend(OverrideSnapshots::from(&version).keys());
        }
    }
    keys
}

/// The override snapshots that a replacement may get instead of current ones that no cluster has.
fn replacement_override_keys(observed: &ObservedState) -> BTreeSet<ObjectKey> {
    let (mut keys, current) = (BTreeSet::new(), observed.overrides.current_versions());
    let empty = observed
        .bindings
        .iter()
        .filter(|it| it.spec.resource_snapshot_name.is_empty());
    for version in empty.filter_map(|it| LOST_VERSION.get(it)) {
        keys.extend(OverrideSnapshots::from(&version).keys());
    }
    if scheduled_copies::is_pick_n(observed) && !current.is_empty() {
        let bound = BTreeSet::from_iter(observed.bindings.iter().flat_map(|it| named_by(&it.spec)));
        for key in current
            .iter()
            .map(Version::key)
            .filter(|it| !bound.contains(it))
        {
            keys.extend(snapshots_before(&key).take(HISTORY - 1));
        }
    }
    keys
}

/// The override snapshots with these keys, as far as they exist.
fn existing_override_snapshots(
    keys: impl IntoIterator<Item = ObjectKey>,
    source: &dyn GateSource,
) -> BTreeMap<ObjectKey, Version> {
    let read = |key: ObjectKey| source.override_snapshot(&key).map(|it| (key, it));
    keys.into_iter().filter_map(read).collect()
}

impl Dependency {
    fn read(observed: &ObservedState, placement: &Placement, source: &dyn GateSource) -> Self {
        let key = ObjectKey::of(placement);
        let mut bindings = source.bindings(&key);
        if placement.metadata.deletion_timestamp.is_some() {
            bindings.clear();
        }
        let cluster = |binding: &Arc<Binding>| binding.spec.target_cluster.clone();
        // A move is about to remove such a copy.
        let ready = selected(&bindings).filter(|it| is_ready(observed, it) && !MOVES_TO.is_set(it));
        Self {
            lag: source.lag(&key),
            key,
            placed: selected(&bindings).map(cluster).collect(),
            ready: ready.map(cluster).collect(),
        }
    }
}

/// For each cluster, a placement that depends on this one, and has a version there.
fn dependents_by_cluster(
    observed: &ObservedState,
    source: &dyn GateSource,
) -> BTreeMap<String, ObjectKey> {
    let mut found = BTreeMap::new();
    // This reads all placements, so it waits for the end of an outage. No move removes an unreachable copy.
    let answers = |it: &&&Arc<Binding>| !observed.unreachable.contains(&it.spec.target_cluster);
    let may_remove = observed.placement.annotations().contains_key(REBALANCE)
        || scheduled_copies::multi_copy_groups(observed)
            .values()
            .any(|it| it.iter().filter(answers).count() > 1);
    if !may_remove {
        return found;
    }
    for dependent in source.dependents() {
        for cluster in clusters_with_a_version(&source.bindings(&dependent)).cloned() {
            found.entry(cluster).or_insert_with(|| dependent.clone());
        }
    }
    found
}

/// The clusters on which the placement with these bindings has a version, and so needs its dependencies.
pub fn clusters_with_a_version(bindings: &[Arc<Binding>]) -> impl Iterator<Item = &String> {
    let has_version = |it: &&Arc<Binding>| !it.spec.resource_snapshot_name.is_empty();
    bindings
        .iter()
        .filter(has_version)
        .map(|it| &it.spec.target_cluster)
}

/// Whether another placement's binding reports that what its current spec asks for is available.
fn is_ready(observed: &ObservedState, binding: &Binding) -> bool {
    let reported = binding.status.as_ref();
    let reported = reported.and_then(|status| status.observed_digest.as_ref());
    let facts = Facts {
        binding,
        desired_digest: reported.and_then(|digest| digest.parse().ok()),
        unreachable: observed.is_unknown(&binding.spec.target_cluster),
        unavailable_period: SignedDuration::ZERO,
    };
    binding.spec.state == BindingState::Bound
        && lag(binding) == 0
        && !awaits_status(binding)
        && !Assignment::of(&binding.spec).apply.reports_diff()
        && matches!(
            classify(&facts, observed.now),
            Readiness::Ready | Readiness::ReadyAt(_)
        )
}

//! What a placement's class and dependencies add to its picture and to its plan (docs/reference/classes.md).

pub(super) mod auto_run_record;
pub(super) mod decided;
pub(super) mod division_report;
pub(super) mod hold;
#[doc(hidden)]
pub mod lag;
pub(super) mod move_report;
pub(super) mod report;
pub(super) mod runs;
pub(crate) mod source;
pub(super) mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::class::{AutoRun, GateReason, class_of, dependencies_of};
use windlass_api::moves::{MoveCondition, REBALANCE};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::resolve;
use windlass_gates::{Class, Problem};
use windlass_render::data::only_retains;
use windlass_status::assignment::{Assignment, OverrideSnapshots};
use windlass_status::freshness::lag;
use windlass_status::ready::{Facts, Readiness, classify};

use self::auto_run_record::{AutoRunRecord, RecordedVersion, key_of};
use self::decided::Decided;
use self::hold::{Change, Hold, Upgrade};
use self::lag::Lag;
use self::report::Report;
pub use self::runs::{check_name, dry_check_name, has_verdict, is_rollback};
pub(crate) use self::source::Source;
use super::picture::Picture;
use super::slots;
use crate::brake::Brake;
use crate::move_plan::MovePlan;
use crate::overrides::version::Version;
use crate::record::{LAST_AVAILABLE, MOVES_TO, PREVIOUS_VERSION, REPLACES};
use crate::removal::selected;
use crate::workloads::Workloads;

/// The part of a placement's picture that its class and dependencies need. By default it has neither.
#[derive(Clone, Debug, Default)]
pub struct Gates {
    pub(super) class: Option<Result<Arc<Class>, Problem>>,
    /// The last valid form of the class, while it is invalid.
    pub(super) last_valid: Option<Arc<Class>>,
    pub(super) decided: Decided,
    /// Whether the placement has a class, and strategy External.
    pub(super) is_external: bool,
    /// Whether other placements depend on this one.
    pub(super) has_dependents: bool,
    /// By cluster, a placement that runs there and depends on this one. It is read only while a copy may be removed.
    pub(super) dependents: BTreeMap<String, ObjectKey>,
    /// The override snapshots that the record, the open runs, a rollback and a failover may name, as far as they exist.
    pub(super) earlier_overrides: BTreeMap<ObjectKey, Version>,
    pub(super) dependencies: Option<Result<Vec<Dependency>, Problem>>,
    pub(super) checks: Vec<Arc<MetricCheck>>,
    /// With automatic runs, dependents or moves, all runs of the placement.
    pub(super) runs: Vec<Arc<UpdateRun>>,
    /// The strategy of automatic runs.
    pub(super) strategy: Option<Arc<UpdateStrategy>>,
    /// The override snapshots of the last version that succeeded, as far as they exist.
    pub(super) succeeded_overrides: BTreeMap<ObjectKey, Version>,
    /// [`GatePlan::due`] of the previous plan.
    pub due: Option<Due>,
    /// Plans an automatic run without waiting for further changes. A preview sets this.
    pub skips_delay: bool,
    /// Why the writes of the previous plan have failed, if they have.
    pub write_error: Option<String>,
    /// The workloads that ask for division; none if that is unknown, so that all counts stay.
    pub workloads: Option<Arc<Workloads>>,
    /// The fleet's brake on failovers.
    pub brake: Brake,
    /// The clusters whose permission to fail over counts although it is from before [`Brake::since`].
    #[doc(hidden)]
    pub confirmed: BTreeSet<String>,
    /// The placement has unfinished evictions that the picture leaves out, because they can't be decided now.
    pub omits_evictions: bool,
    /// The UIDs of the bindings that unfinished evictions have begun to delete.
    #[doc(hidden)]
    pub evicting: BTreeSet<String>,
}

/// A placement that another one depends on.
#[derive(Clone, Debug)]
pub(super) struct Dependency {
    key: ObjectKey,
    /// The clusters that it selects.
    placed: BTreeSet<String>,
    /// The clusters on which its assigned version is available.
    ready: BTreeSet<String>,
    lag: Arc<Lag>,
}

/// An automatic run or a rolling update that is needed, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Due {
    digest: String,
    since: Timestamp,
}

impl Due {
    /// The state after a plan that needs what this digest stands for.
    pub(super) fn after(known: Option<&Self>, digest: String, now: Timestamp) -> Self {
        let known = known.filter(|known| known.digest == digest);
        let since = known.map_or(now, |known| known.since.min(now));
        Self { digest, since }
    }

    pub(super) fn end(&self, settle_time: SignedDuration) -> Option<Timestamp> {
        self.since.checked_add(settle_time).ok()
    }
}

/// The writes for a placement's class, in order. They follow those of its update runs.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct GatePlan {
    /// A new value of the placement's annotation [`windlass_api::class::AUTO_RUN_RECORD`].
    pub record: Option<String>,
    /// Other annotations of the placement to set, for the decisions of users.
    #[doc(hidden)]
    pub annotations: Vec<(&'static str, String)>,
    /// For the placements that depend on this one, if there are any.
    #[doc(hidden)]
    pub lag: Option<Lag>,
    /// An automatic run to create. It starts after a later plan has added it to the record.
    pub run: Option<UpdateRun>,
    /// Metric checks to create.
    pub checks: Vec<MetricCheck>,
    /// Automatic runs that have ended, and are beyond the limit of the history.
    pub expired: Vec<Arc<UpdateRun>>,
    /// The automatic run that is needed, for [`Gates::due`] of the next plan. It is safe to lose.
    pub due: Option<Due>,
    /// When to plan again even if nothing changes.
    pub wake_at: Option<Timestamp>,
    /// Failovers and other moves.
    pub moves: MovePlan,
    pub(super) report: Report,
}

impl Gates {
    /// Reads what the annotations of a placement refer to. Without such annotations, it reads nothing.
    #[must_use]
    pub fn read(picture: &Picture, source: &dyn Source) -> Self {
        let (placement, key) = (&*picture.placement, picture.key());
        let mut gates = Self {
            workloads: source.workloads(),
            decided: Decided::of(picture),
            has_dependents: source.has_dependents(),
            ..Self::default()
        };
        if dependencies_of(placement).next().is_some() {
            let read = |found: &Arc<Placement>| Dependency::read(picture, found, source);
            let found = resolve(placement, source);
            gates.dependencies = Some(found.map(|all| all.iter().map(read).collect()));
        }
        if let Some(name) = class_of(placement) {
            gates.read_class(picture, name, source);
        }
        let is_moving = placement.annotations().contains_key(REBALANCE)
            || picture.bindings.iter().any(|it| REPLACES.is_set(it));
        // This reads all placements, so it waits for the end of an outage. No move removes an unreachable copy.
        let answers = |it: &&&Arc<Binding>| !picture.unreachable.contains(&it.spec.target_cluster);
        let may_remove = || {
            slots::shared(picture)
                .values()
                .any(|it| it.iter().filter(answers).count() > 1)
        };
        if placement.annotations().contains_key(REBALANCE) || may_remove() {
            gates.dependents = dependents_by_cluster(source);
        }
        let needs_runs =
            gates.has_dependents || gates.auto_run().is_some() || is_moving || gates.has_failover();
        if picture.is_external() && needs_runs {
            gates.runs = source.runs(&key);
        }
        gates.read_overrides(picture, source);
        gates
    }

    fn read_class(&mut self, picture: &Picture, name: &str, source: &dyn Source) {
        let (key, class) = (picture.key(), source.class(name));
        if class
            .as_ref()
            .is_err_and(|it| it.reason == GateReason::ClassInvalid)
        {
            self.last_valid = source
                .last_valid_class(name)
                .filter(|it| it.admits(&key).is_ok());
        }
        self.class = Some(class.and_then(|class| class.admits(&key).map(|()| class)));
        let checks = picture.runs.iter().map(|open| source.checks(&open.run));
        self.checks = checks.flatten().collect();
        let auto_run = self
            .class()
            .and_then(|class| class.spec().auto_run.as_ref());
        self.strategy = auto_run.and_then(|auto_run| {
            let strategy = |namespace: &str| {
                source.strategy(&ObjectKey::namespaced(namespace, &auto_run.strategy_name))
            };
            strategy("").or_else(|| strategy(&key.namespace))
        });
        self.is_external = picture.is_external();
    }

    /// Reads the override snapshots that are no longer current, and that no binding may name.
    fn read_overrides(&mut self, picture: &Picture, source: &dyn Source) {
        let read = |key: ObjectKey| source.override_snapshot(&key).map(|it| (key, it));
        let target = self.decided.rollback_target().unwrap_or_default();
        let mut keys = BTreeSet::from_iter(target.overrides.iter().map(|text| key_of(text)));
        let entries = picture
            .runs
            .iter()
            .flat_map(|open| windlass_status::runs::clusters(&open.run));
        for entry in entries {
            let previous = entry.previous.iter().map(OverrideSnapshots::from);
            keys.extend(
                previous
                    .chain([entry.into()])
                    .flat_map(OverrideSnapshots::keys),
            );
        }
        if self.has_failover() && slots::is_pick_n(picture) {
            let earlier = picture
                .bindings
                .iter()
                .flat_map(|it| [LAST_AVAILABLE.get(it), PREVIOUS_VERSION.get(it)]);
            for version in earlier.flatten() {
                keys.extend(OverrideSnapshots::from(&version).keys());
            }
        }
        if self.auto_run().is_some() {
            let record = AutoRunRecord::of(&picture.placement);
            let succeeded = record
                .succeeded()
                .into_iter()
                .flat_map(RecordedVersion::override_keys);
            self.succeeded_overrides.extend(succeeded.filter_map(read));
            keys.extend(
                record
                    .preceding
                    .iter()
                    .flat_map(RecordedVersion::override_keys),
            );
        }
        self.earlier_overrides.clone_from(&self.succeeded_overrides);
        self.earlier_overrides
            .extend(keys.into_iter().filter_map(read));
    }

    /// The placement's class, if it has one that it can use. An invalid class starts no rollout, but everything else
    /// goes on with its last valid form.
    #[must_use]
    pub fn class(&self) -> Option<&Class> {
        let current = self.class.as_ref()?.as_deref().ok();
        current.or(self.last_valid.as_deref())
    }

    /// The settings of automatic runs, if the placement has such runs.
    pub(super) fn auto_run(&self) -> Option<&AutoRun> {
        self.class()?
            .spec()
            .auto_run
            .as_ref()
            .filter(|_| self.is_external)
    }

    /// Whether the placement has neither a class nor dependencies, and is not paused.
    #[doc(hidden)]
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.class.is_none() && self.dependencies.is_none() && self.holds().next().is_none()
    }

    fn has_failover(&self) -> bool {
        self.class().is_some_and(|it| it.failover().is_some())
    }

    pub(super) fn has_windows(&self) -> bool {
        self.class()
            .is_some_and(|class| !class.windows().is_empty())
    }

    pub(super) fn class_problem(&self) -> Option<&Problem> {
        self.class.as_ref()?.as_ref().err()
    }

    pub(super) fn dependency_problem(&self) -> Option<&Problem> {
        self.dependencies.as_ref()?.as_ref().err()
    }

    /// Why nothing can fail over or rebalance.
    pub(super) fn obstacle_to_moves(&self) -> Option<&Problem> {
        let class = self.class_problem().filter(|_| self.last_valid.is_none());
        class.or(self.dependency_problem())
    }

    /// The first dependency that a cluster waits for. It completes a sentence that ends with "waits".
    pub(super) fn dependency(&self, cluster: &str) -> Option<String> {
        let all = self.dependencies.as_ref()?.as_ref().ok()?;
        let first = all.iter().find(|it| !it.ready.contains(cluster))?;
        let state = match first.placed.contains(cluster) {
            true => "ready",
            false => "placed",
        };
        Some(format!("for dependency {} to be {state}", first.key))
    }

    /// The dependency whose latest version a cluster lacks. One whose version has failed comes first.
    fn upgrade(&self, cluster: &str) -> Option<Upgrade> {
        let all = self.dependencies.as_ref()?.as_ref().ok()?;
        let behind = all
            .iter()
            .filter(|it| it.placed.contains(cluster) && it.lag.includes(cluster));
        let first = behind.min_by_key(|it| !it.lag.has_failed)?;
        Some(Upgrade {
            dependency: first.key.to_string(),
            has_failed: first.lag.has_failed,
        })
    }

    /// The gates that are closed for the whole placement.
    fn holds(&self) -> impl Iterator<Item = Hold> {
        let holds = [
            self.class_problem().map(|_| Hold::ClassProblem),
            self.dependency_problem().map(|_| Hold::DependencyProblem),
            self.decided.is_paused().then_some(Hold::Paused),
        ];
        holds.into_iter().flatten()
    }

    /// Whether no hold on the whole placement stops a change.
    pub(super) fn may(&self, change: Change) -> bool {
        !self.holds().any(|hold| hold.stops(change))
    }

    /// The gates that are closed for a cluster, given the state of its windows. A problem of the class hides the others.
    pub(super) fn holds_on(
        &self,
        cluster: &str,
        has_version: bool,
        window: Option<Hold>,
    ) -> Vec<Hold> {
        if self.class_problem().is_some() {
            return vec![Hold::ClassProblem];
        }
        let holds = [
            window,
            self.upgrade(cluster)
                .filter(|_| has_version)
                .map(Hold::Upgrade),
            self.dependency(cluster).map(Hold::Dependency),
        ];
        self.holds().chain(holds.into_iter().flatten()).collect()
    }
}

impl Dependency {
    fn read(picture: &Picture, placement: &Placement, source: &dyn Source) -> Self {
        let key = ObjectKey::of(placement);
        let mut bindings = source.bindings(&key);
        if placement.metadata.deletion_timestamp.is_some() {
            bindings.clear();
        }
        let cluster = |binding: &Arc<Binding>| binding.spec.target_cluster.clone();
        // A move is about to remove such a copy.
        let ready = selected(&bindings).filter(|it| is_ready(picture, it) && !MOVES_TO.is_set(it));
        Self {
            lag: source.lag(&key),
            key,
            placed: selected(&bindings).map(cluster).collect(),
            ready: ready.map(cluster).collect(),
        }
    }
}

/// For each cluster, a placement that depends on the one of `source`, and has a version there.
fn dependents_by_cluster(source: &dyn Source) -> BTreeMap<String, ObjectKey> {
    let mut found = BTreeMap::new();
    for dependent in source.dependents() {
        for binding in source
            .bindings(&dependent)
            .iter()
            .filter(|it| !only_retains(it) && !it.spec.resource_snapshot_name.is_empty())
        {
            let cluster = binding.spec.target_cluster.clone();
            found.entry(cluster).or_insert_with(|| dependent.clone());
        }
    }
    found
}

/// The earlier resource snapshots that a failover would give a replacement. They must not expire.
pub(super) fn fallbacks(picture: &Picture) -> impl Iterator<Item = String> {
    let mut conditions = picture
        .placement
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    let fails_over = slots::is_pick_n(picture)
        && conditions.any(|it| it.type_ == MoveCondition::Failover.as_str());
    let bindings = selected(&picture.bindings).filter(move |_| fails_over);
    bindings.filter_map(|it| LAST_AVAILABLE.get(it)?.resource_snapshot_name)
}

/// Whether another placement's binding reports that what its current spec asks for is available.
fn is_ready(picture: &Picture, binding: &Binding) -> bool {
    let observed = binding.status.as_ref();
    let observed = observed.and_then(|status| status.observed_digest.as_ref());
    let facts = Facts {
        binding,
        desired_digest: observed.and_then(|digest| digest.parse().ok()),
        unreachable: picture.is_unknown(&binding.spec.target_cluster),
        unavailable_period: SignedDuration::ZERO,
    };
    binding.spec.state == BindingState::Bound
        && lag(binding) == 0
        && !Assignment::of(&binding.spec).apply.reports_diff()
        && matches!(
            classify(&facts, picture.now),
            Readiness::Ready | Readiness::ReadyAt(_)
        )
}

/// The resource snapshot that newly selected clusters get, or that a rolling update goes back to. It must not expire.
pub(super) fn pinned(picture: &Picture) -> Option<String> {
    if !picture.is_external() {
        return decided::snapshot_of(picture, &Decided::of(picture).rollback_target()?);
    }
    class_of(&*picture.placement)?;
    AutoRunRecord::of(&picture.placement)
        .succeeded()?
        .snapshot(picture)
}

//! What a placement's class and dependencies add to its picture and to its plan (docs/reference/classes.md).

pub(super) mod auto_run_record;
pub(super) mod division_report;
pub(super) mod hold;
pub(super) mod move_report;
pub(super) mod report;
pub(super) mod runs;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::class::{class_of, dependencies_of};
use windlass_api::scoped::{Binding, MetricCheck, Placement, UpdateRun, UpdateStrategy};
use windlass_gates::dependencies::{Placements, resolve};
use windlass_gates::windows::Closed;
use windlass_gates::{Class, Problem};
use windlass_status::assignment::Assignment;
use windlass_status::freshness::lag;
use windlass_status::ready::{Facts, Readiness, classify};

use self::auto_run_record::AutoRunRecord;
use self::hold::Hold;
use self::report::Report;
pub use self::runs::{check_name, is_rollback};
use super::picture::Picture;
use crate::brake::Brake;
use crate::move_plan::MovePlan;
use crate::overrides::version::Version;
use crate::removal::selected;
use crate::workloads::Workloads;

/// The objects that gates depend on.
pub trait Source: Placements {
    /// The class with this name.
    ///
    /// # Errors
    /// It is missing or invalid, or can't be read.
    fn class(&self, name: &str) -> Result<Arc<Class>, Problem>;
    /// The bindings of a placement.
    fn bindings(&self, placement: &ObjectKey) -> Vec<Arc<Binding>>;
    /// All update runs of a placement, including those that have ended.
    fn runs(&self, placement: &ObjectKey) -> Vec<Arc<UpdateRun>>;
    /// The metric checks of an update run.
    fn checks(&self, run: &UpdateRun) -> Vec<Arc<MetricCheck>>;
    /// The update strategy with this key.
    fn strategy(&self, key: &ObjectKey) -> Option<Arc<UpdateStrategy>>;
    /// The override snapshot with this key.
    fn override_snapshot(&self, key: &ObjectKey) -> Option<Version>;

    /// The value of [`Gates::workloads`].
    fn workloads(&self) -> Option<Arc<Workloads>> {
        None
    }
}

/// The part of a placement's picture that its class and dependencies need. By default it has neither.
#[derive(Clone, Debug, Default)]
pub struct Gates {
    pub(super) class: Option<Result<Arc<Class>, Problem>>,
    pub(super) dependencies: Option<Result<Vec<Dependency>, Problem>>,
    pub(super) checks: Vec<Arc<MetricCheck>>,
    /// With automatic runs, all runs of the placement.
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
    /// The placement has unfinished evictions that the picture leaves out, because they can't be decided now.
    pub omits_evictions: bool,
}

/// A placement that another one depends on.
#[derive(Clone, Debug)]
pub(super) struct Dependency {
    key: ObjectKey,
    /// The clusters that it selects.
    placed: BTreeSet<String>,
    /// The clusters on which its assigned version is available.
    ready: BTreeSet<String>,
}

/// An automatic run that is needed, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Due {
    pub(super) digest: String,
    pub(super) since: Timestamp,
}

/// The writes for a placement's class, in order. They follow those of its update runs.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct GatePlan {
    /// A new value of the placement's annotation [`windlass_api::class::AUTO_RUN_RECORD`].
    pub record: Option<String>,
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
            ..Self::default()
        };
        if dependencies_of(placement).next().is_some() {
            let read = |found: &Arc<Placement>| Dependency::read(picture, found, source);
            let found = resolve(placement, source);
            gates.dependencies = Some(found.map(|all| all.iter().map(read).collect()));
        }
        let Some(name) = class_of(placement) else {
            return gates;
        };
        let class = source.class(name);
        let class = class.and_then(|class| class.admits(&key).map(|()| class));
        let checks = picture.runs.iter().map(|open| source.checks(&open.run));
        gates.checks = checks.flatten().collect();
        let auto_run = class
            .iter()
            .find_map(|class| class.spec().auto_run.as_ref());
        if let Some(auto_run) = auto_run.filter(|_| picture.is_external()) {
            let strategy = |namespace: &str| {
                source.strategy(&ObjectKey::namespaced(namespace, &auto_run.strategy_name))
            };
            gates.strategy = strategy("").or_else(|| strategy(&key.namespace));
            gates.runs = source.runs(&key);
            let record = AutoRunRecord::of(placement);
            for key in record.succeeded().iter().flat_map(|it| it.override_keys()) {
                let found = source.override_snapshot(&key);
                gates.succeeded_overrides.extend(found.map(|it| (key, it)));
            }
        }
        gates.class = Some(class);
        gates
    }

    /// The placement's class, if it has one that it can use.
    #[must_use]
    pub fn class(&self) -> Option<&Class> {
        self.class.as_ref()?.as_deref().ok()
    }

    /// Whether the placement has neither a class nor dependencies.
    pub(super) const fn is_empty(&self) -> bool {
        self.class.is_none() && self.dependencies.is_none()
    }

    pub(super) fn has_windows(&self) -> bool {
        self.class()
            .is_some_and(|class| !class.windows().is_empty())
    }

    /// The state of the windows, if they allow no update at that time.
    pub(super) fn closed(&self, now: Timestamp) -> Option<Closed> {
        self.class()?.windows().closed(now)
    }

    pub(super) fn class_problem(&self) -> Option<&Problem> {
        self.class.as_ref()?.as_ref().err()
    }

    pub(super) fn dependency_problem(&self) -> Option<&Problem> {
        self.dependencies.as_ref()?.as_ref().err()
    }

    /// Why no rollout starts on any cluster.
    pub(super) fn problem(&self) -> Option<&Problem> {
        self.class_problem().or(self.dependency_problem())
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

    /// The gates that are closed for a cluster. A problem of the class hides the others.
    pub(super) fn holds_on(&self, cluster: &str, closed: Option<Closed>) -> Vec<Hold> {
        if self.class_problem().is_some() {
            return vec![Hold::ClassProblem];
        }
        let holds = [
            self.dependency_problem().map(|_| Hold::DependencyProblem),
            closed.map(|_| Hold::Window),
            self.dependency(cluster).map(Hold::Dependency),
        ];
        holds.into_iter().flatten().collect()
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
        let ready = selected(&bindings).filter(|binding| is_ready(picture, binding));
        Self {
            key,
            placed: selected(&bindings).map(cluster).collect(),
            ready: ready.map(cluster).collect(),
        }
    }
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

/// The resource snapshot that newly selected clusters get. It must not expire.
pub(super) fn pinned(picture: &Picture) -> Option<String> {
    class_of(&*picture.placement)?;
    AutoRunRecord::of(&picture.placement)
        .succeeded()?
        .snapshot(picture)
}

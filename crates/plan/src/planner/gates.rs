//! What a placement's class and dependencies add to its observed state and to its plan (docs/reference/classes.md).

pub(crate) mod auto_run_record;
pub(super) mod decided;
pub(super) mod division_report;
pub(super) mod hold;
pub mod lag;
pub(super) mod move_report;
mod read;
pub(super) mod report;
pub(super) mod runs;
mod source;
mod unused;
pub(super) mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use windlass_api::ObjectKey;
use windlass_api::class::{AutoRun, class_of};
use windlass_api::moves::MoveCondition;
use windlass_api::placement::ImageSet;
use windlass_api::scoped::{MetricCheck, UpdateRun, UpdateStrategy};
pub use windlass_gates::dependencies::check_names as check_dependency_names;
use windlass_gates::{Class, Problem};

use self::auto_run_record::AutoRunRecord;
use self::decided::Decided;
use self::hold::{DependencyUpgrade, RolloutChange, RolloutHold};
use self::lag::RolloutLag;
pub use self::read::clusters_with_a_version;
use self::report::Report;
pub use self::runs::{check_name, has_verdict, is_rollback, metric_check_name};
pub use self::source::{GateSource, PreviousPlan};
pub use self::unused::parts_that_need_runs;
use super::observed_state::ObservedState;
use super::scheduled_copies;
use crate::brake::Brake;
use crate::move_plan::MovePlan;
use crate::overrides::version::Version;
use crate::record::LAST_AVAILABLE;
use crate::removal::selected;
use crate::workloads::Workloads;

/// The part of a placement's observed state that its class and dependencies need. By default it has neither.
#[derive(Clone, Debug, Default)]
pub struct Gates {
    pub(super) class: Option<Result<Arc<Class>, Problem>>,
    /// The last valid form of the class, while it is invalid.
    pub(super) last_valid: Option<Arc<Class>>,
    pub(super) decided: Decided,

    /// [`GateSource::image_sets`].
    pub(super) image_sets: Vec<Arc<ImageSet>>,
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
    /// With automatic runs, dependents, moves or a rollback, all runs of the placement.
    pub(super) runs: Vec<Arc<UpdateRun>>,
    /// The strategy of automatic runs.
    pub(super) strategy: Option<Arc<UpdateStrategy>>,
    /// The override snapshots of the last version that succeeded, as far as they exist.
    pub(super) succeeded_overrides: BTreeMap<ObjectKey, Version>,
    /// Whether the selection counts as unknown because an edit is held ([`crate::selection::emptied`]).
    pub(super) is_edit_held: bool,
    /// [`GateSource::clusters_with_orphan`]. It is read only while the policy could add such a cluster.
    pub(super) orphans: BTreeSet<String>,
    /// [`GatePlan::due`] of the previous plan.
    pub due: Option<Due>,
    /// Plans an automatic run without waiting for further changes. A preview sets this.
    pub skips_delay: bool,
    /// Why the writes of the previous plan have failed, if they have.
    pub write_error: Option<String>,
    /// The workloads that ask for division; none if that is unknown, so that all counts stay.
    pub workloads: Option<Arc<Workloads>>,
    /// The fleet's failover rate limit.
    pub brake: Brake,
    /// The clusters whose permission to fail over counts although it is from before [`Brake::since`].
    pub confirmed: BTreeSet<String>,
    /// The placement has unfinished evictions that the observed state leaves out, because they can't be decided now.
    pub omits_evictions: bool,
    /// The UIDs of the bindings that unfinished evictions have begun to delete.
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
    lag: Arc<RolloutLag>,
}

/// An automatic run or a rolling update that is needed, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Due {
    digest: String,
    since: Timestamp,
}

impl Due {
    /// The state after a plan that needs what this digest stands for.
    pub(super) fn for_digest(known: Option<&Self>, digest: String, now: Timestamp) -> Self {
        let known = known.filter(|known| known.digest == digest);
        let since = known.map_or(now, |known| known.since.min(now));
        Self { digest, since }
    }

    pub(super) fn settle_deadline(&self, settle_time: SignedDuration) -> Option<Timestamp> {
        self.since.checked_add(settle_time).ok()
    }
}

/// The writes for a placement's class, in order. They follow those of its update runs.
#[derive(Debug, Default)]
pub struct GatePlan {
    /// A new value of the placement's annotation [`windlass_api::class::AUTO_RUN_RECORD`].
    pub record: Option<String>,
    /// Other annotations of the placement to set, for the decisions of users.
    pub annotations: Vec<(&'static str, String)>,
    /// For the placements that depend on this one, if there are any.
    pub lag: Option<RolloutLag>,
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

impl GatePlan {
    /// Whether clusters wait for the bake time of a rolling update.
    #[must_use]
    pub const fn is_baking(&self) -> bool {
        self.report.baking.is_some()
    }
}

impl Gates {
    /// The placement's class, if it has one that it can use. An invalid class starts no rollout, but everything else
    /// goes on with its last valid form.
    #[must_use]
    pub fn class(&self) -> Option<&Class> {
        let current = self.class.as_ref()?.as_deref().ok();
        current.or(self.last_valid.as_deref())
    }

    /// The settings of automatic runs, if the placement has such runs.
    pub(super) fn auto_run_settings(&self) -> Option<&AutoRun> {
        self.class()?
            .spec()
            .auto_run
            .as_ref()
            .filter(|_| self.is_external)
    }

    /// Whether the placement has neither a class nor dependencies, and is not paused.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.class.is_none()
            && self.dependencies.is_none()
            && self.placement_holds().next().is_none()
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
    pub(super) fn problem_blocking_moves(&self) -> Option<&Problem> {
        let class = self.class_problem().filter(|_| self.last_valid.is_none());
        class.or(self.dependency_problem())
    }

    /// The first dependency that a cluster waits for. It completes a sentence that ends with "waits".
    pub(super) fn dependency_wait_message(&self, cluster: &str) -> Option<String> {
        let all = self.dependencies.as_ref()?.as_ref().ok()?;
        let first = all.iter().find(|it| !it.ready.contains(cluster))?;
        let state = match first.placed.contains(cluster) {
            true => "ready",
            false => "placed",
        };
        Some(format!("for dependency {} to be {state}", first.key))
    }

    /// The dependency whose latest version a cluster lacks. One whose version has failed comes first.
    fn pending_dependency_upgrade(&self, cluster: &str) -> Option<DependencyUpgrade> {
        let all = self.dependencies.as_ref()?.as_ref().ok()?;
        let behind = all
            .iter()
            .filter(|it| it.placed.contains(cluster) && it.lag.includes(cluster));
        let first = behind.min_by_key(|it| !it.lag.has_failed)?;
        Some(DependencyUpgrade {
            dependency: first.key.to_string(),
            has_failed: first.lag.has_failed,
        })
    }

    /// The gates that are closed for the whole placement.
    pub(super) fn placement_holds(&self) -> impl Iterator<Item = RolloutHold> {
        let holds = [
            self.class_problem().map(|_| RolloutHold::ClassProblem),
            self.dependency_problem()
                .map(|_| RolloutHold::DependencyProblem),
            self.decided.is_paused().then_some(RolloutHold::Paused),
        ];
        holds.into_iter().flatten()
    }

    /// Whether no hold on the whole placement stops a change.
    pub(super) fn allows_change(&self, change: RolloutChange) -> bool {
        !self
            .placement_holds()
            .any(|hold| hold.blocks_change(change))
    }

    /// The gates that are closed for a cluster, given the state of its windows. A problem of the class hides the
    /// others.
    pub(super) fn cluster_holds(
        &self,
        cluster: &str,
        has_version: bool,
        window: Option<RolloutHold>,
    ) -> Vec<RolloutHold> {
        if self.class_problem().is_some() {
            return vec![RolloutHold::ClassProblem];
        }
        let holds = [
            window,
            self.pending_dependency_upgrade(cluster)
                .filter(|_| has_version)
                .map(RolloutHold::Upgrade),
            self.dependency_wait_message(cluster)
                .map(RolloutHold::Dependency),
        ];
        self.placement_holds()
            .chain(holds.into_iter().flatten())
            .collect()
    }
}

/// The earlier resource snapshots that a failover would give a replacement. They must not expire.
pub(super) fn failover_fallback_snapshots(
    observed: &ObservedState,
) -> impl Iterator<Item = String> {
    let mut conditions = observed
        .placement
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    let fails_over = scheduled_copies::is_pick_n(observed)
        && conditions.any(|it| it.type_ == MoveCondition::Failover.as_str());
    let bindings = selected(&observed.bindings).filter(move |_| fails_over);
    bindings.filter_map(|it| LAST_AVAILABLE.get(it)?.resource_snapshot_name)
}

/// The resource snapshot that newly selected clusters get, or that a rolling update goes back to. It must not expire.
pub(super) fn pinned_snapshot(observed: &ObservedState) -> Option<String> {
    if !observed.is_external() {
        return decided::rollback_snapshot_name(
            observed,
            &Decided::of(observed).rollback_target()?,
        );
    }
    class_of(&*observed.placement)?;
    AutoRunRecord::of(&observed.placement)
        .last_succeeded_version()?
        .snapshot(observed)
}

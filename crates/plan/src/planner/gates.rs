//! What a placement's class and dependencies allow (docs/reference/classes.md).

pub(crate) mod automatic;
mod class;
pub(super) mod division_report;
pub(super) mod hold;
pub(super) mod move_report;
mod read;
pub(super) mod report;
pub(super) mod runs;
mod source;
mod unused;
pub(super) mod windows;

use windlass_api::class::class_of;
use windlass_api::moves::MoveCondition;
use windlass_api::registry::keys;
use windlass_gates::Problem;

use self::hold::{DependencyUpgrade, RolloutChange, RolloutHold};
pub use self::read::clusters_with_a_version;
pub use self::runs::{is_rollback, metric_check_name};
pub use self::source::{GateSource, PreviousPlan};
use super::ledger::{Ledger, digest};
use super::observed_state::ObservedState;
use super::observed_state::decided::{self, Decided};
use super::scheduled_copies;
use crate::record::LAST_AVAILABLE;
use crate::removal::selected;

impl ObservedState {
    /// Stands for the target of a rollback in a skip.
    pub(crate) fn rollback_digest(&self) -> Option<String> {
        self.rollback_target()
            .map(|it| digest(&serde_json::json!(it)))
    }

    /// Whether the placement has a class or dependencies, or is paused.
    #[must_use]
    pub(crate) fn has_gates(&self) -> bool {
        self.class.is_some()
            || self.dependencies.is_some()
            || self.placement_holds().next().is_some()
    }

    pub(super) fn has_windows(&self) -> bool {
        self.class()
            .is_some_and(|class| !class.windows().is_empty())
    }

    /// Whether the replacement of a lost binding may get another version than the latest.
    pub(super) fn fills_vacancies(&self) -> bool {
        match self.uses_runs() {
            true => self.auto_run_settings().is_some(),
            false => self.has_windows() || !self.allows_change(RolloutChange::NewTarget),
        }
    }

    pub(super) fn class_problem(&self) -> Option<&Problem> {
        self.class.as_ref()?.as_ref().err()
    }

    pub(super) fn dependency_problem(&self) -> Option<&Problem> {
        self.dependencies.as_ref()?.as_ref().err()
    }

    /// Why nothing can fail over or rebalance.
    pub(super) fn problem_blocking_moves(&self) -> Option<&Problem> {
        let class = self
            .class_problem()
            .filter(|_| self.last_valid_class.is_none());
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
            // With runs, the hub creates none for such a version.
            (self.is_latest_rejected && !self.uses_runs()).then_some(RolloutHold::Rejected),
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
    let decided = Decided::of(observed);
    let ledger = Ledger::read(decided.get(keys::LEDGER), &observed.placement);
    if !observed.uses_runs() {
        let target = decided.requested_rollback().or(ledger.rollback)?;
        return decided::rollback_snapshot_name(observed, &target);
    }
    class_of(&*observed.placement)?;
    observed.snapshot_of(&ledger.last_success()?.version)
}

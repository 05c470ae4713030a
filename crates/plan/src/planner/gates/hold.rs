//! What can hold back a change on a cluster.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_api::decisions::{Pause, SkippableGate};
use windlass_gates::Problem;
use windlass_gates::windows::Closed;
use windlass_rollout::run::Wait;

use crate::planner::observed_state::ObservedState;

/// A change on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RolloutChange {
    /// The version on the hub becomes its target, as for all other clusters: an automatic run is created for that
    /// version, or the rolling update heads for it. See [`ObservedState::allows_change`].
    NewTarget,
    /// It gets a new version.
    Update,
    /// It gets a version that has succeeded on other clusters.
    CatchUp,
    /// It has failed over, and gets the version of the copy that does its work.
    Follow,
    /// It replaces a binding that the placement has lost, and gets no new version.
    Replacement,
    /// It returns to the version that it had before.
    Revert,
    /// A user has rolled it back.
    Rollback,
    /// A run has failed or was aborted, and takes its change back.
    Undo,
    /// A move has added it, and it gets the version of the copy that it replaces.
    NewCopy,
    /// Its binding gets the version that it already has from an earlier binding.
    Adopt,
    /// Its binding changes, but none of its objects.
    Settings,
    /// It loses the placement.
    Removal,
}

/// Something that holds changes back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RolloutHold {
    /// The class can't be used.
    ClassProblem,
    /// The dependencies can't be resolved.
    DependencyProblem,
    /// A user has paused the placement.
    Paused,
    /// A person has taken the version on the hub off the clusters of a rolling update.
    Rejected,
    /// The cluster is paused. No gate is stricter: it also stops rollbacks, and removals unless its labels are the cause.
    ClusterPaused(Pause),
    /// The cluster's windows are closed.
    Window(Closed),
    /// A window needs the cluster's time zone. The text completes a sentence that ends with "waits for".
    TimeZone(String),
    /// A dependency is not ready on the cluster. The text completes a sentence that ends with "waits".
    Dependency(String),
    /// The cluster lacks the latest version of a dependency.
    Upgrade(DependencyUpgrade),
    /// The version is so new that a change of a dependency may still follow, or a fix may have preceded a resume.
    Settling,
    /// An override that would change the cluster has no snapshot yet. New content must not come with its old version.
    Overrides,
    /// A move relies on the version that the cluster has.
    Move,
    /// A new copy tries the version that it started with. A broken one would leave it without Pods that serve.
    FirstTry,
    /// The rolling update has not reached the cluster.
    Turn,
    /// Only an update run can take the version through the gates of the cluster's stage.
    Stage,
    /// The version divides a workload, and no count can be computed. The cluster would run the total.
    Count,
}

/// How much of an update run waits for a hold on one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HoldScope {
    /// Only that cluster. The run goes on with the others of its stage.
    Cluster,
    /// The whole run, unless it has started that cluster.
    Run,
    /// The whole run, in any case.
    Placement,
}

/// The upgrade of a dependency that a cluster waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DependencyUpgrade {
    pub dependency: String,
    pub has_failed: bool,
}

impl DependencyUpgrade {
    fn wait_message(&self) -> String {
        let failed = if self.has_failed {
            ", whose newer version has failed,"
        } else {
            ""
        };
        format!("for dependency {}{failed} to be upgraded", self.dependency)
    }
}

impl RolloutHold {
    pub(crate) const fn blocks_change(&self, change: RolloutChange) -> bool {
        use RolloutChange::{
            Adopt, CatchUp, Follow, NewCopy, NewTarget, Removal, Replacement, Rollback, Settings,
            Undo, Update,
        };
        let is_forward = matches!(change, Update | CatchUp | Follow);
        match self {
            Self::ClusterPaused(pause) if matches!(change, Removal) => !pause.is_for_labels(),
            Self::ClusterPaused(_) => !matches!(change, NewTarget | Adopt | Settings),
            _ if matches!(change, Undo | NewCopy | Adopt) => false,
            Self::ClassProblem => !matches!(change, NewTarget | Rollback | Settings),
            Self::DependencyProblem => is_forward || matches!(change, Replacement | Removal),
            Self::Paused | Self::Rejected => matches!(change, NewTarget | Update),
            Self::Settling => matches!(change, Update),
            Self::Window(_) | Self::TimeZone(_) => is_forward || matches!(change, Removal),
            Self::Dependency(_) => is_forward || matches!(change, Replacement),
            Self::Upgrade(_) => matches!(change, Update | CatchUp),
            Self::Overrides
            | Self::Move
            | Self::FirstTry
            | Self::Turn
            | Self::Stage
            | Self::Count => !matches!(change, NewTarget | Removal),
        }
    }

    /// The gate that a user can skip to end the hold.
    pub(crate) const fn skippable_gate(&self) -> Option<SkippableGate> {
        match self {
            Self::Window(_) | Self::TimeZone(_) => Some(SkippableGate::Windows),
            Self::DependencyProblem | Self::Dependency(_) | Self::Upgrade(_) | Self::Settling => {
                Some(SkippableGate::Dependencies)
            }
            Self::ClassProblem
            | Self::Paused
            | Self::Rejected
            | Self::ClusterPaused(_)
            | Self::Overrides
            | Self::Move
            | Self::FirstTry
            | Self::Turn
            | Self::Stage
            | Self::Count => None,
        }
    }

    pub(crate) fn is_window(&self) -> bool {
        self.skippable_gate() == Some(SkippableGate::Windows)
    }

    pub(crate) fn is_skipped(&self, skipped: &[SkippableGate]) -> bool {
        self.skippable_gate()
            .is_some_and(|gate| skipped.contains(&gate))
    }

    pub(crate) const fn scope(&self) -> HoldScope {
        match self {
            Self::ClassProblem | Self::DependencyProblem | Self::Paused | Self::Rejected => {
                HoldScope::Placement
            }
            // The run must not pass the new copy over, because the next cluster may be the last one that serves.
            Self::FirstTry => HoldScope::Run,
            Self::ClusterPaused(_)
            | Self::Window(_)
            | Self::TimeZone(_)
            | Self::Dependency(_)
            | Self::Upgrade(_)
            | Self::Settling
            | Self::Overrides
            | Self::Move
            | Self::Turn
            | Self::Stage
            | Self::Count => HoldScope::Cluster,
        }
    }

    /// What an update run reports while it waits for this hold on a cluster; none if runs don't wait for it.
    #[allow(clippy::match_same_arms, reason = "the reasons differ")]
    pub(crate) fn to_run_wait(&self, observed: &ObservedState, cluster: &str) -> Option<Wait> {
        let stuck = |problem: Option<&Problem>| {
            let why = problem.map_or("its gates are unknown", |it| &it.message);
            Wait::stuck(format!("because {why}"))
        };
        Some(match self {
            Self::ClassProblem => stuck(observed.class_problem()),
            Self::DependencyProblem => stuck(observed.dependency_problem()),
            Self::Paused => Wait::expected(format!(
                "because the placement is {}",
                observed.decided.pause_description()
            )),
            Self::Window(closed) => Wait::on_cluster(&format!("{},", closed.awaited()), cluster),
            Self::TimeZone(what) => Wait::on_cluster(&format!("for {what}"), cluster),
            Self::Dependency(what) => Wait::on_cluster(what, cluster),
            Self::Upgrade(upgrade) => Wait::on_cluster(&upgrade.wait_message(), cluster),
            Self::FirstTry => Wait::expected(format!(
                "for the new copy on cluster {cluster} to become available"
            )),
            // The run passes over the cluster.
            Self::ClusterPaused(_) => return None,
            // A move waits for the end of a run before it removes a copy that has served.
            Self::Move => return None,
            // These arise only in a rolling update, or after the run's step.
            Self::Rejected
            | Self::Settling
            | Self::Overrides
            | Self::Turn
            | Self::Stage
            | Self::Count => {
                return None;
            }
        })
    }
}

/// The gates that clusters wait for.
#[derive(Clone, Debug, Default)]
pub(crate) struct BlockingGates {
    pub by_problem: bool,
    pub by_pause: bool,
    pub by_rejection: bool,
    /// The paused clusters that the rollout would change.
    pub by_cluster_pause: BTreeMap<String, Pause>,
    /// The closed windows that open first.
    pub by_window: Option<Closed>,
    /// What the first cluster without a time zone waits for, as a sentence.
    pub by_time_zone: Option<String>,
    /// What clusters wait for from a dependency. The texts complete a sentence that ends with "waits".
    pub by_dependency: BTreeMap<String, String>,
    /// One of those clusters waits for a version that has failed.
    pub by_failed_dependency: bool,
}

impl BlockingGates {
    pub(crate) fn add(&mut self, cluster: &str, hold: &RolloutHold) {
        match hold {
            RolloutHold::ClassProblem | RolloutHold::DependencyProblem => self.by_problem = true,
            RolloutHold::Paused => self.by_pause = true,
            RolloutHold::Rejected => self.by_rejection = true,
            RolloutHold::ClusterPaused(pause) => {
                self.by_cluster_pause
                    .insert(cluster.to_owned(), pause.clone());
            }
            RolloutHold::Window(closed) => {
                let all = self.by_window.into_iter().chain([*closed]);
                self.by_window = all.min_by_key(|it| it.opens_at.unwrap_or(Timestamp::MAX));
            }
            RolloutHold::TimeZone(what) => {
                let sentence = || {
                    format!("Cluster {cluster} waits for its {what}, because a window uses that")
                };
                self.by_time_zone.get_or_insert_with(sentence);
            }
            RolloutHold::Dependency(what) => {
                self.by_dependency
                    .entry(cluster.to_owned())
                    .or_insert_with(|| what.clone());
            }
            RolloutHold::Upgrade(upgrade) => {
                self.by_dependency
                    .entry(cluster.to_owned())
                    .or_insert_with(|| upgrade.wait_message());
                self.by_failed_dependency |= upgrade.has_failed;
            }
            RolloutHold::Settling
            | RolloutHold::Overrides
            | RolloutHold::Move
            | RolloutHold::FirstTry
            | RolloutHold::Turn
            | RolloutHold::Stage
            | RolloutHold::Count => {}
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        !(self.by_problem || self.by_pause || self.by_rejection)
            && self.by_cluster_pause.is_empty()
            && self.by_window.is_none()
            && self.by_time_zone.is_none()
            && self.by_dependency.is_empty()
    }
}

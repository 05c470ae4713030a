//! What can hold back a change on a cluster.

use std::collections::BTreeMap;

/// A change on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It gets a new version.
    Update,
    /// It replaces a binding that the placement has lost, and gets no new version.
    Replacement,
    /// It returns to the version that it had before.
    Revert,
    /// Its binding changes, but none of its objects.
    Settings,
    /// It loses the placement.
    Removal,
}

/// Something that holds changes back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hold {
    /// The class can't be used.
    ClassProblem,
    /// The dependencies can't be resolved.
    DependencyProblem,
    /// The windows are closed.
    Window,
    /// A dependency is not ready on the cluster. The text completes a sentence that ends with "waits".
    Dependency(String),
    /// An override that would change the cluster has no snapshot yet. New content must not come with its old version.
    Overrides,
    /// A move relies on the version that the cluster has.
    Move,
    /// The rolling update has not reached the cluster.
    Turn,
    /// The version divides a workload, and no count can be computed. The cluster would run the total.
    Count,
}

impl Hold {
    pub const fn stops(&self, change: Change) -> bool {
        use Change::{Removal, Replacement, Revert, Settings, Update};
        match self {
            Self::ClassProblem => matches!(change, Update | Replacement | Revert | Removal),
            Self::DependencyProblem => matches!(change, Update | Replacement | Removal),
            Self::Window => matches!(change, Update | Removal),
            Self::Dependency(_) => matches!(change, Update | Replacement),
            Self::Overrides | Self::Move | Self::Turn | Self::Count => {
                matches!(change, Update | Replacement | Revert | Settings)
            }
        }
    }

    /// What an update run waits for before it changes the cluster. The text completes a sentence that ends with "waits".
    #[allow(clippy::match_same_arms, reason = "the reasons differ")]
    pub fn awaited(&self) -> Option<&str> {
        match self {
            Self::Dependency(what) => Some(what),
            // These hold the whole run, with its checks and removals (`GatedRun::gates`).
            Self::ClassProblem | Self::DependencyProblem | Self::Window => None,
            // These arise only in a rolling update, or after the run's step.
            Self::Overrides | Self::Move | Self::Turn | Self::Count => None,
        }
    }
}

/// The gates that clusters wait for.
#[derive(Clone, Debug, Default)]
pub struct Held {
    pub by_problem: bool,
    pub by_window: bool,
    /// The text of [`Hold::Dependency`], by cluster.
    pub by_dependency: BTreeMap<String, String>,
}

impl Held {
    pub fn add(&mut self, cluster: &str, hold: &Hold) {
        match hold {
            Hold::ClassProblem | Hold::DependencyProblem => self.by_problem = true,
            Hold::Window => self.by_window = true,
            Hold::Dependency(what) => {
                self.by_dependency.insert(cluster.to_owned(), what.clone());
            }
            Hold::Overrides | Hold::Move | Hold::Turn | Hold::Count => {}
        }
    }
}

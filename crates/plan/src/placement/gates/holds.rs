//! What keeps the update of a cluster from starting now.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::scoped::Binding;
use windlass_gates::Problem;
use windlass_gates::windows::Closed;

use super::Gates;
use super::record::Record;
use crate::placement::picture::Picture;

/// Annotation on a binding that replaces a lost one: the resource snapshot that the lost one had.
pub const REPLACES: &str = "windlass.dev/replaces-snapshot";

/// The gates of a placement at the time of its picture.
pub struct Holds<'a> {
    pub picture: &'a Picture,
    /// The picture with the bindings that only retain objects. Their names, and those that they refer to, are taken.
    pub whole: &'a Picture,
    pub gates: &'a Gates,
    pub record: Record,
    /// The state of the windows, if they allow no update now.
    pub closed: Option<Closed>,
}

/// The gates that hold something back.
#[derive(Debug, Default)]
pub struct Held {
    pub by_problem: bool,
    pub by_window: bool,
    /// The clusters that wait for a dependency.
    pub by_dependency: BTreeSet<String>,
}

/// Why a cluster gets a version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Update,
    /// The cluster returns to the version that it had before.
    Revert,
    /// The cluster replaces one that the placement has lost, and gets no new version.
    Replacement,
}

impl Change {
    /// The kind of change by which a binding gets its first snapshot.
    pub fn first(binding: &Binding) -> Self {
        match binding.annotations().contains_key(REPLACES) {
            true => Self::Replacement,
            false => Self::Update,
        }
    }
}

impl<'a> Holds<'a> {
    pub fn of(picture: &'a Picture, gates: &'a Gates) -> Self {
        let windows = gates.class().map(windlass_gates::Class::windows);
        Self {
            picture,
            whole: picture,
            gates,
            record: Record::of(&picture.placement),
            closed: windows.and_then(|windows| windows.closed(picture.now)),
        }
    }

    /// Adds the picture from which [`crate::placement::retention::active`] has made this one.
    pub fn within(self, whole: &'a Picture) -> Self {
        Self { whole, ..self }
    }

    /// Whether the placement has neither a class nor dependencies.
    pub const fn is_empty(&self) -> bool {
        self.gates.class.is_none() && self.gates.dependencies.is_none()
    }

    pub fn has_windows(&self) -> bool {
        let class = self.gates.class();
        class.is_some_and(|class| !class.windows().is_empty())
    }

    pub fn class_problem(&self) -> Option<&'a Problem> {
        self.gates.class.as_ref()?.as_ref().err()
    }

    /// Why no rollout starts on any cluster.
    pub fn problem(&self) -> Option<&'a Problem> {
        let dependencies = || self.gates.dependencies.as_ref()?.as_ref().err();
        self.class_problem().or_else(dependencies)
    }

    /// The first dependency that a cluster waits for. It completes a sentence that ends with "waits".
    pub fn dependency(&self, cluster: &str) -> Option<String> {
        let all = self.gates.dependencies.as_ref()?.as_ref().ok()?;
        let first = all.iter().find(|it| !it.ready.contains(cluster))?;
        let state = match first.placed.contains(cluster) {
            true => "ready",
            false => "placed",
        };
        Some(format!("for dependency {} to be {state}", first.key))
    }

    /// Whether a cluster must wait for a version. If so, records why.
    pub fn holds(&self, cluster: &str, change: Change, held: &mut Held) -> bool {
        let problem = match change {
            Change::Revert => self.class_problem(),
            _ => self.problem(),
        };
        if problem.is_some() {
            held.by_problem = true;
            return true;
        }
        let by_window = change == Change::Update && self.closed.is_some();
        let by_dependency = change != Change::Revert && self.dependency(cluster).is_some();
        held.by_window |= by_window;
        if by_dependency {
            held.by_dependency.insert(cluster.to_owned());
        }
        by_window || by_dependency
    }

    /// Whether a deselected cluster must keep its resources for now. If so, records why.
    pub fn holds_removal(&self, held: &mut Held) -> bool {
        held.by_problem |= self.problem().is_some();
        held.by_window |= self.closed.is_some();
        self.problem().is_some() || self.closed.is_some()
    }
}

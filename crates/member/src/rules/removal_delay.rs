//! What an object that is not removed yet means for the other objects of its removal.

/// Which objects that are removed later must stay while an object still exists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DependencyNeed {
    #[default]
    Nothing,
    /// All but the objects that restrict.
    Workloads,
    Everything,
}

/// What a blocked removal waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RemovalWaitReason {
    /// The removal of another placement's objects.
    Placement,
    Other,
}

/// What the blocked removal of an object means for the others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RemovalDelay {
    pub need: DependencyNeed,
    pub waits_for: RemovalWaitReason,
    /// The object has a controller's finalizer, so it goes before the workloads.
    pub is_finalized: bool,
}

impl RemovalDelay {
    pub(crate) const fn of(need: DependencyNeed) -> Self {
        Self {
            need,
            waits_for: RemovalWaitReason::Other,
            is_finalized: false,
        }
    }
}

//! A first delivery usually creates its Namespace, so it tries that without a read.
//!
//! The apply carries a resourceVersion that no object has. The API server ignores it for a new object, and refuses to
//! change an existing one. If the apply fails, the sync writes nothing into the Namespace. It starts again, and reads
//! the objects first. Until then, the inventory may list objects of others. Such an entry has no UID, so it proves no
//! ownership.

use windlass_api::placement::WhenToTakeOver;
use windlass_cluster::ApiError;

use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::planner::SyncPlanner;
use crate::watch::memory::Memory;

/// The last revision that etcd could reach.
pub(crate) const UNUSED_VERSION: &str = "9223372036854775807";

/// Treats the unread Namespaces of a first delivery as missing, unless something suggests that they exist.
pub(crate) fn assume_namespaces_missing(planner: &SyncPlanner<'_>, items: &mut [SyncItem<'_>]) {
    let expects_objects = planner.facts.work.status.is_some()
        || planner.facts.apply.when_to_take_over != WhenToTakeOver::Always
        || planner.memory.has_refused_namespace()
        || items.iter().any(|item| item.live.is_some());
    // An entry for an object that the hub may not read would block the placement's removal.
    if expects_objects || items.iter().any(|item| item.is_unwatched(planner.watches)) {
        return;
    }
    for item in items {
        if item.is_namespace() && matches!(item.todo, ItemAction::Read) {
            planner.decide_after_read(item, Ok(None));
            if let ItemAction::Apply(basis) = &mut item.todo {
                basis.is_presumed = true;
            }
        }
    }
}

/// Why an attempt to deliver has ended early.
pub(crate) enum SyncInterruption {
    /// The cluster did not create a Namespace that was presumed to be new.
    NamespaceRefused(String),
    Failed(ApiError),
}

impl From<ApiError> for SyncInterruption {
    fn from(error: ApiError) -> Self {
        Self::Failed(error)
    }
}

impl SyncInterruption {
    /// The error to report if no attempt is left.
    pub(crate) fn into_error(self) -> ApiError {
        match self {
            Self::NamespaceRefused(id) => ApiError::Conflict(format!("{id} may exist already")),
            Self::Failed(error) => error,
        }
    }
}

/// Restarts a sync whose Namespace was not created. That costs more than a read, and some clusters get all their
/// Namespaces from another tool. So later deliveries to this cluster read first. Any error counts, because a server
/// that doesn't accept [`UNUSED_VERSION`] may answer with 500.
pub(crate) fn retract_namespace_assumption(
    memory: &Memory,
    item: &SyncItem<'_>,
) -> SyncInterruption {
    memory.record_refused_namespace();
    SyncInterruption::NamespaceRefused(item.id().to_string())
}

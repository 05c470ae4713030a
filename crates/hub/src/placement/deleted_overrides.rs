//! The in-memory state of a placement's deleted overrides. After a restart, their clusters just wait again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::clock::{self, Instant};
use windlass_objects::manifest::Manifest;

/// Minimum time until the next check, because a reconcile that can't select anything leaves a due check undone.
const SHORTEST: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(super) struct DeletedOverrides {
    /// The objects that the last selection has held. Their overrides stay with them.
    pub(super) held: Vec<Arc<Manifest>>,
    /// The other deleted overrides that bindings still name.
    pub(super) states: BTreeMap<ObjectKey, OverrideDeletion>,
}

/// Whether an override was deleted alone or together with other objects.
#[derive(Clone, Copy)]
pub(super) enum OverrideDeletion {
    /// The override was just deleted. Related deletions may follow until this time.
    Recent(Instant),
    /// The override's Namespace is deleted, too. The hub checks again at this time.
    WithNamespace(Instant),
    /// Only the override was deleted.
    Alone,
    /// The deletion rolls out at once. The API server has confirmed that the placement has no protection or Abandon.
    Unguarded,
}

impl OverrideDeletion {
    pub(super) const fn deadline(self) -> Option<Instant> {
        match self {
            Self::Recent(until) | Self::WithNamespace(until) => Some(until),
            Self::Alone | Self::Unguarded => None,
        }
    }
}

impl DeletedOverrides {
    /// How long until the next check.
    pub(super) fn next_check_delay(&self) -> Option<Duration> {
        let next = self
            .states
            .values()
            .filter_map(|state| state.deadline())
            .min()?;
        Some(
            next.saturating_duration_since(clock::monotonic())
                .max(SHORTEST),
        )
    }
}

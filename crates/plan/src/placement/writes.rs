//! The result of planning a placement: everything to write.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::Binding;
use windlass_rollout::EvictionPlan;
use windlass_scheduler::Schedule;

use super::bindings::BindingPlan;
use super::policy::PolicyPlan;
use super::runs::RunsPlan;
use super::versions::SnapshotPlan;
use crate::snapshots::LatestSnapshot;

/// The writes for a placement, in order. Each prefix of the writes is a valid state.
#[derive(Debug)]
pub struct PlacementPlan {
    /// Resource snapshots; none while a new one must wait.
    pub snapshots: Option<SnapshotPlan>,
    /// The resource snapshot that is the latest after these writes.
    pub latest: LatestSnapshot,
    /// Policy snapshots.
    pub policy: PolicyPlan,
    /// Which clusters are selected, and why the others are not.
    pub schedule: Schedule,
    /// Update runs. A run records each step before its bindings change.
    pub runs: RunsPlan,
    /// Bindings, with the changes of update runs.
    pub bindings: BindingPlan,
    /// The status after these writes; none while it must wait.
    pub status: Option<PlacementStatus>,
    /// The decisions about the placement's evictions.
    pub evictions: EvictionPlan,
    /// A fact that the picture lacks. The hub executes the plan only if this is `None`.
    pub missing: Option<Missing>,
}

/// A fact that a plan depends on. It costs a request, so the hub reads it only when a plan asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Missing {
    /// The content of the snapshot with this name, for [`Picture::contents`].
    Content(String),
    /// Whether the selection is up to date, for [`Picture::is_current`].
    Current,
}

impl PlacementPlan {
    /// Sets an annotation on the bindings with these names, or removes it where the value is none. A binding that the
    /// plan writes anyway needs no further write.
    pub(super) fn annotate(
        &mut self,
        live: &[Arc<Binding>],
        key: &str,
        mut values: HashMap<String, Option<String>>,
    ) {
        if values.is_empty() {
            return;
        }
        let set = |binding: &mut Binding, value| match value {
            Some(value) => binding.annotations_mut().insert(key.to_owned(), value),
            None => binding.annotations_mut().remove(key),
        };
        let writes = &mut self.bindings;
        for binding in writes.create.iter_mut().chain(&mut writes.replace) {
            if let Some(value) = values.remove(&binding.name_any()) {
                set(binding, value);
            }
        }
        for binding in &writes.delete {
            values.remove(&binding.name_any());
        }
        for binding in live {
            if let Some(value) = values.remove(&binding.name_any()) {
                let mut next = Binding::clone(binding);
                set(&mut next, value);
                writes.replace.push(next);
            }
        }
    }

    /// Whether the plan creates a resource snapshot.
    #[must_use]
    pub fn creates_snapshot(&self) -> bool {
        self.snapshots
            .as_ref()
            .is_some_and(|snapshots| !snapshots.create.is_empty())
    }

    /// When to plan again even if nothing changes.
    #[must_use]
    pub fn wake_at(&self) -> Option<Timestamp> {
        let all = [
            self.bindings.wake_at,
            self.schedule.wake_at,
            self.runs.wake_at,
            self.evictions.wake_at,
        ];
        all.into_iter().flatten().min()
    }
}

//! The statuses of bindings whose agents have not answered yet.
//!
//! Such a status would be replaced as soon as the agent answers, so it is not written. Placements see it as if it was.
//! After a restart, delivery builds it again from the Works, and its timeout starts again.

use std::sync::Arc;

use dashmap::DashMap;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::scoped::Binding;

/// The UID and the unwritten status of each binding. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct UnwrittenStatuses(Arc<DashMap<ObjectKey, AwaitedStatus>>);

#[derive(Clone, PartialEq)]
struct AwaitedStatus {
    uid: Option<String>,
    status: BindingStatus,
}

impl UnwrittenStatuses {
    /// Records the unwritten status of a binding. Returns whether it has changed.
    pub(crate) fn set(&self, binding: &Binding, status: &BindingStatus) -> bool {
        let new = AwaitedStatus {
            uid: binding.metadata.uid.clone(),
            status: status.clone(),
        };
        self.0.insert(ObjectKey::of(binding), new.clone()) != Some(new)
    }

    /// Drops the unwritten status, so that the stored one applies again. Returns whether there was one.
    pub(crate) fn forget(&self, binding: &ObjectKey) -> bool {
        self.0.remove(binding).is_some()
    }

    /// A copy of the binding with its unwritten status, or `None` if there is no such status.
    pub(crate) fn with_unwritten_status(&self, binding: &Binding) -> Option<Binding> {
        let known = self.0.get(&ObjectKey::of(binding))?;
        (known.uid == binding.metadata.uid).then(|| Binding {
            status: Some(known.status.clone()),
            ..binding.clone()
        })
    }

    /// Replaces the stored statuses of these bindings with their unwritten ones, if any.
    pub(crate) fn overlay_statuses(&self, bindings: &mut [Arc<Binding>]) {
        if self.0.is_empty() {
            return;
        }
        for binding in bindings {
            if let Some(awaited) = self.with_unwritten_status(binding) {
                *binding = Arc::new(awaited);
            }
        }
    }
}

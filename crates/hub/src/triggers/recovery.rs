//! After `windlass recover --accept hub`, a delivery waits for the update runs of other snapshots. Such a run may end
//! without a change of the binding.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::scoped::{ApprovalRequest, Binding, UpdateRun};
use windlass_cluster::cache::OnChange;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::owner::placement_of_run;
use windlass_plan::record::REPLACE_VERSION;
use windlass_rollout::run::is_over;
use windlass_status::runs::index_used;

use super::Triggers;
use crate::caches::scoped::ScopedCache;
use crate::caches::{BY_PLACEMENT, runs};

/// The handlers of update runs, which also enqueue those deliveries.
pub(crate) struct RecoveryTriggers<'a> {
    pub triggers: &'a Triggers,
    pub bindings: &'a ScopedCache<Binding>,
}

impl runs::Triggers for RecoveryTriggers<'_> {
    fn run(&self) -> OnChange<UpdateRun> {
        let (inner, bindings) = (runs::Triggers::run(self.triggers), self.bindings.clone());
        let queue = self.triggers.queues.bindings.clone();
        let course = |run: &UpdateRun| (run.spec.state, index_used(run), is_over(run));
        Arc::new(move |change| {
            inner(change);
            let new = change.new.as_deref().map(course);
            let Some(old) = change.old.as_deref().filter(|it| Some(course(it)) != new) else {
                return;
            };
            for binding in bindings.under(BY_PLACEMENT, &placement_of_run(old)) {
                if REPLACE_VERSION.is_set(&binding) && kept_record(&binding).is_some() {
                    queue.add(ObjectKey::of(&*binding));
                }
            }
        })
    }

    fn approval_request(&self, runs: &ScopedCache<UpdateRun>) -> OnChange<ApprovalRequest> {
        runs::Triggers::approval_request(self.triggers, runs)
    }
}

//! After `windlass recover --accept hub`, a delivery waits for the update runs of other snapshots. Such a run may end
//! without a change of the binding.

use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_cluster::Change;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::owner::placement_of_run;
use windlass_plan::record::REPLACE_VERSION;
use windlass_rollout::run::is_over;
use windlass_status::runs::index_used;

use super::Triggers;
use crate::caches::BY_PLACEMENT;
use crate::caches::scoped::ScopedCache;

impl Triggers {
    /// Enqueues the deliveries that wait for a run whose course has changed.
    pub(super) fn enqueue_recoveries(
        &self,
        change: &Change<UpdateRun>,
        bindings: &ScopedCache<Binding>,
    ) {
        let course = |run: &UpdateRun| (run.spec.state, index_used(run), is_over(run));
        let new = change.new.as_deref().map(course);
        let Some(old) = change.old.as_deref().filter(|it| Some(course(it)) != new) else {
            return;
        };
        for binding in bindings.under(BY_PLACEMENT, &placement_of_run(old)) {
            if REPLACE_VERSION.is_set(&binding) && kept_record(&binding).is_some() {
                self.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
    }
}

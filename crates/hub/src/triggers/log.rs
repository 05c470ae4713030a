//! Passes changes to the logs of placements.

use kube::ResourceExt;
use windlass_api::scoped::{ApprovalRequest, MetricCheck, Placement, SnapshotMeta, UpdateRun};
use windlass_cluster::cache::OnChange;
use windlass_cluster::{Change, clock};
use windlass_plan::log::{placement, run};
use windlass_plan::owner::{placement_of, placement_of_run};
use windlass_plan::planner::rollback::rollback_in_force;

use super::{Triggers, enqueue_parents};
use crate::log_inbox::LogInbox;

impl Triggers {
    /// Handles changes of resource snapshots.
    pub(crate) fn snapshot(&self) -> OnChange<SnapshotMeta> {
        let (inbox, queue) = (self.queues.log.clone(), self.queues.placements.clone());
        std::sync::Arc::new(move |change| {
            enqueue_parents(&queue, change);
            if let Some(key) = change.new.as_deref().and_then(placement_of) {
                inbox.observe(change, &key, |it, _| {
                    Vec::from_iter(placement::of_snapshot(it))
                });
            }
        })
    }
}

pub(super) fn placement_changed(inbox: &LogInbox, change: &Change<Placement>) {
    // The hub writes a status only for the annotations that it has read.
    let is_status_new = || {
        let [old, new] = [&change.old, &change.new].map(|it| it.as_ref().map(|it| &it.status));
        old.is_some() && old != new
    };
    inbox.observe(change, &change.key, |it, seen| {
        let target = rollback_in_force(it).filter(|_| is_status_new());
        placement::facts(it, target.map(|it| it.index), seen)
    });
    // The time for which a log is kept starts or ends.
    let [old, new] = [&change.old, &change.new].map(|it| it.as_ref().and_then(|it| it.uid()));
    if old != new && !change.initial {
        inbox.enqueue(&change.key);
    }
}

pub(super) fn run_changed(inbox: &LogInbox, change: &Change<UpdateRun>) {
    let uid = change.new.as_ref().and_then(|it| it.uid());
    if let Some(gone) = change.old.as_ref().filter(|it| it.uid() != uid) {
        let facts = Vec::from_iter(run::deletion(gone, clock::now()));
        inbox.add_new(&placement_of_run(gone), &[], facts);
    }
    if let Some(new) = &change.new {
        let facts = |it: &UpdateRun, seen| run::facts(it, Vec::new(), seen);
        inbox.observe(change, &placement_of_run(new), facts);
    }
}

pub(super) fn request_changed(inbox: &LogInbox, change: &Change<ApprovalRequest>, of: &UpdateRun) {
    let facts = |it: &ApprovalRequest, seen| Vec::from_iter(run::of_request(of, it, seen));
    inbox.observe(change, &placement_of_run(of), facts);
}

pub(super) fn check_changed(inbox: &LogInbox, change: &Change<MetricCheck>, of: &UpdateRun) {
    match change.initial {
        // The log has the old checks of runs that have ended, and no marks for them.
        true => inbox.enqueue(&placement_of_run(of)),
        false => inbox.observe(change, &placement_of_run(of), |it, seen| {
            run::of_check(of, it, seen)
        }),
    }
}

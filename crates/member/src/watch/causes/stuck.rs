//! What has happened to the stuck Pods of one generation of a StatefulSet. Pure.

use std::collections::BTreeMap;

use windlass_objects::cause::Finding;
use windlass_objects::cause::stuck::{DeletionObstacle, StuckPod};

/// The cluster's answer to the deletion of a Pod.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PodDeletion<'a> {
    Accepted,
    Refused(&'a str),
}

#[derive(Default)]
pub(super) struct StuckPods {
    /// The Pod that the next sync deletes.
    pub due: Option<StuckPod>,
    /// Why a Pod stays. One that is deleted is not reported, because that would make a working rollback look failed.
    pub obstacle: Option<Finding>,
    /// The UIDs by name. No name is deleted twice.
    deleted: BTreeMap<String, String>,
}

impl StuckPods {
    /// Records the result of a check. Returns whether the Work needs a sync.
    pub(crate) fn record_check(&mut self, found: Option<StuckPod>) -> bool {
        let before = self.obstacle.clone();
        self.due = None;
        match found {
            None => self.obstacle = None,
            Some(pod) if pod.is_on_delete => {
                self.obstacle = Some(pod.finding(DeletionObstacle::OnDelete));
            }
            Some(pod)
                if self
                    .deleted
                    .get(&pod.name)
                    .is_some_and(|uid| *uid != pod.uid) =>
            {
                self.obstacle = Some(pod.finding(DeletionObstacle::Recreated));
            }
            Some(pod) => self.due = Some(pod),
        }
        self.due.is_some() || self.obstacle != before
    }

    pub(crate) fn record_deletion(&mut self, pod: StuckPod, answer: PodDeletion<'_>) {
        match answer {
            PodDeletion::Accepted => {
                self.obstacle = None;
                self.deleted.insert(pod.name, pod.uid);
            }
            PodDeletion::Refused(why) => {
                self.obstacle = Some(pod.finding(DeletionObstacle::Refused(why)));
            }
        }
    }
}

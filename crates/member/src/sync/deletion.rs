//! Gathers the facts for a deletion that a sync judges without asking the hub: of an object that it replaces, of a
//! hook that has ended, or in a preview.

use crate::removal::wants::Assessment;
use kube::core::DynamicObject;
use windlass_objects::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts,
};
use windlass_objects::deletion::{Cause, Rollout, Verdict, decide_deletion};
use windlass_objects::manifest::ManifestId;

use crate::rules::marks::as_json;
use crate::sync::facts::SyncContext;

/// The facts that differ between those deletions.
pub(crate) struct SyncDeletion<'a> {
    pub id: &'a ManifestId,
    pub live: &'a DynamicObject,
    pub cause: Cause,
    /// The manifest that replaces the object has a keep annotation.
    pub is_kept_on_hub: bool,
    pub owners: OwnerFacts,
    /// The object is a Job or a hook that has not finished.
    pub is_running: bool,
}

impl SyncDeletion<'_> {
    pub(super) fn verdict(&self, sync: &SyncContext, survey: SurveyFacts) -> Verdict {
        decide_deletion(&DeletionFacts {
            object: ObjectFacts::of(self.id, &as_json(self.live)),
            placement: sync.wants.placement(),
            protection: sync.wants.protection(),
            // The rules for replacements and hooks don't depend on other placements or the rollout.
            hub: HubFacts {
                is_kept: self.is_kept_on_hub,
                ..Assessment::new(self.cause).facts
            },
            owners: self.owners.clone(),
            survey,
            rollout: Rollout::Available,
            may_go_first: false,
            has_dependents: self.is_running,
            serves_left: false,
        })
    }
}

//! Gathers the facts for the deletion of an object that a placement no longer places. This only reads.

use kube::core::DynamicObject;
use windlass_api::labels;
use windlass_api::work::{AppliedResourceMeta, Origin};
use windlass_cluster::{ApiError, clock};
use windlass_render::data::DataRetention;
use windlass_render::deletion::facts::{
    DeletionFacts, ObjectFacts, OwnerFacts, SurveyFacts, SurveyedFact,
};
use windlass_render::deletion::{
    Rollout, Verdict, decide_deletion, is_container, is_kept, is_pod_dependency,
};
use windlass_render::manifest::{ManifestId, is_own};
use windlass_render::revision::Record;

use crate::client::survey::DeletionSurvey;
use crate::removal::demand::{Assessment, Demand};
use crate::removal::ownership_transfer::InventoryObject;
use crate::removal::task::{RemovalIntent, RemovalTask};
use crate::rules::inventory::{HANDED_OVER, id_of};
use crate::rules::marks::{as_json, co_owner};

/// An object on the cluster that belongs to the AppliedWork.
pub(super) struct RemovalCandidate<'a> {
    pub object: InventoryObject<'a>,
    pub id: ManifestId,
    pub has_dependents: bool,
    pub serves_retained: bool,
}

impl<'a> RemovalCandidate<'a> {
    /// The object as it is once the objects that go before it are gone.
    pub fn after_earlier_stages(object: InventoryObject<'a>) -> Self {
        Self {
            id: id_of(object.entry),
            object,
            has_dependents: false,
            serves_retained: false,
        }
    }
}

/// Who owns the object of an entry in the AppliedWork with this UID.
pub(crate) fn owner_facts(
    entry: &AppliedResourceMeta,
    live: &DynamicObject,
    work_uid: &str,
) -> OwnerFacts {
    OwnerFacts {
        is_adopted: entry.origin == Some(Origin::Adopted),
        is_inherited: entry.ordinal == HANDED_OVER,
        co_owner: co_owner(live, |uid| uid == work_uid),
    }
}

/// Gathers the facts for one step of a removal.
#[derive(Clone, Copy)]
pub(super) struct DeletionExaminer<'a> {
    pub survey: &'a DeletionSurvey<'a>,
    pub task: RemovalTask<'a>,
}

impl DeletionExaminer<'_> {
    /// Asks the cluster for every fact except the contents of a Namespace or CRD, which cost far more.
    pub async fn survey(&self, found: &RemovalCandidate<'_>) -> Result<SurveyFacts, ApiError> {
        let SurveyFacts {
            volumes,
            claims,
            used_by: _,
            contents,
        } = self
            .survey
            .volumes_deleted_with(&found.id, &found.object.live)
            .await?;
        // Only configuration waits for Pods, and only while its placement stays on the cluster.
        let is_pruned = matches!(self.task.intent, RemovalIntent::Pruned(..));
        let used_by = SurveyedFact::Known(match is_pruned && is_pod_dependency(&found.id) {
            true => self.survey.find_pod_using(&found.id).await?,
            false => None,
        });
        Ok(SurveyFacts {
            volumes,
            claims,
            used_by,
            contents,
        })
    }

    pub fn deletion_facts<'f>(
        &self,
        found: &'f RemovalCandidate<'_>,
        references: &'f dyn Demand,
        assessment: &Assessment,
        survey: &SurveyFacts,
    ) -> DeletionFacts<'f> {
        let InventoryObject { entry, live, .. } = &found.object;
        let successor = match self.task.intent {
            RemovalIntent::Pruned(_, successor) => Some(successor),
            RemovalIntent::Removed(_) | RemovalIntent::Orphaned | RemovalIntent::Left => None,
        };
        DeletionFacts {
            object: ObjectFacts::of(&found.id, &as_json(live)),
            placement: references.placement(),
            protection: references.protection(),
            hub: assessment.to_hub_facts(references.placement()),
            owners: owner_facts(entry, live, self.task.work_uid()),
            survey: survey.clone(),
            rollout: successor.map_or(Rollout::Available, |it| it.rollout),
            may_go_first: successor.is_some_and(|it| it.first.contains(&found.id)),
            has_dependents: found.has_dependents,
            serves_retained: found.serves_retained,
            now: clock::now(),
        }
    }

    /// Decides about an object. It is orphaned if nobody has asked for its deletion.
    pub fn verdict(
        &self,
        found: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
        survey: &SurveyFacts,
    ) -> Verdict {
        match self.task.intent.references().zip(assessment) {
            Some((references, assessment)) => {
                decide_deletion(&self.deletion_facts(found, references, assessment, survey))
            }
            None => Verdict::Release,
        }
    }

    /// The annotations of an orphaned object: that it is kept, which also keeps its Namespace, and the placement that
    /// created it. That placement may take it over later.
    pub fn orphan_annotations(
        &self,
        found: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
    ) -> Vec<(String, String)> {
        let is_marked = is_kept(&as_json(&found.object.live));
        let must_be_marked = !is_marked && assessment.is_some_and(|assessment| assessment.is_kept);
        let is_moved = assessment.is_some_and(|it| it.retention == DataRetention::Unlimited);
        let may_return = match self.task.intent {
            RemovalIntent::Left => true,
            RemovalIntent::Orphaned => false,
            RemovalIntent::Removed(_) | RemovalIntent::Pruned(..) => {
                is_marked || must_be_marked || is_moved || is_container(&found.id)
            }
        };
        let record = Record::read(self.task.work);
        let is_created = found.object.entry.origin != Some(Origin::Adopted) && !record.is_taking;
        let creator = record
            .revision
            .filter(|_| may_return && is_created && !is_own(&found.id));
        let creator = creator.map(|it| (labels::CREATED_BY.to_owned(), it.placement_uid));
        let kept = must_be_marked.then(|| (labels::KEEP.to_owned(), "true".to_owned()));
        creator.into_iter().chain(kept).collect()
    }
}

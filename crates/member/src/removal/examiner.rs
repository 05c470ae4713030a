//! Gathers the facts for the deletion of an object that a placement no longer places. This only reads.

use kube::core::DynamicObject;
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, Origin};
use windlass_cluster::ApiError;
use windlass_objects::chart_crds::is_minimum;
use windlass_objects::data::AffectedVolumes;
use windlass_objects::deletion::facts::{
    DeletionFacts, ObjectFacts, OwnerFacts, SurveyFacts, SurveyedFact,
};
use windlass_objects::deletion::{
    Cause, Contents, Rollout, Verdict, decide_deletion, is_container, is_kept, is_pod_dependency,
};
use windlass_objects::manifest::{ManifestId, is_own};
use windlass_objects::revision::{Record, text_of};
use windlass_objects::volumes::VolumeOrClaim;

use crate::client::survey::DeletionSurvey;
use crate::removal::ownership_transfer::InventoryObject;
use crate::removal::task::{RemovalIntent, RemovalTask};
use crate::removal::wants::{Assessment, Wants};
use crate::rules::inventory::{HANDED_OVER, id_of};
use crate::rules::marks::{as_json, co_owner};
use crate::rules::reclaim::ReleaseMarks;
use crate::rules::released::ReleasedKind;

/// An object on the cluster that belongs to the AppliedWork.
pub(super) struct RemovalCandidate<'a> {
    pub object: InventoryObject<'a>,
    pub id: ManifestId,
    pub has_dependents: bool,
    pub serves_left: bool,
}

impl<'a> RemovalCandidate<'a> {
    /// The object as it is once the objects that go before it are gone.
    pub(crate) fn after_earlier_stages(object: InventoryObject<'a>) -> Self {
        Self {
            id: id_of(object.entry),
            object,
            has_dependents: false,
            serves_left: false,
        }
    }
}

/// A claim that a StatefulSet has created. No inventory lists it.
pub(super) struct SetClaim {
    pub id: ManifestId,
    pub uid: String,
    pub verdict: Verdict,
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
    pub(super) async fn survey(
        &self,
        found: &RemovalCandidate<'_>,
    ) -> Result<SurveyFacts, ApiError> {
        let facts = self
            .survey
            .volumes_deleted_with(&found.id, &found.object.live)
            .await?;
        // Only configuration waits for Pods, and only while its placement stays on the cluster.
        let is_pruned = matches!(self.task.intent, RemovalIntent::Pruned(..));
        let used_by = SurveyedFact::Known(match is_pruned && is_pod_dependency(&found.id) {
            true => self.survey.find_pod_using(&found.id).await?,
            false => None,
        });
        Ok(SurveyFacts { used_by, ..facts })
    }

    pub(super) fn deletion_facts<'f>(
        &self,
        found: &'f RemovalCandidate<'_>,
        wants: &'f dyn Wants,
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
            placement: wants.placement(),
            protection: wants.protection(),
            hub: assessment.to_hub_facts(wants.placement()),
            owners: owner_facts(entry, live, self.task.work_uid()),
            survey: survey.clone(),
            rollout: successor.map_or(Rollout::Available, |it| it.rollout),
            may_go_first: successor.is_some_and(|it| it.first.contains(&found.id)),
            has_dependents: found.has_dependents,
            serves_left: found.serves_left,
        }
    }

    /// Decides about an object. It is orphaned if nobody has asked for its deletion.
    pub(super) fn verdict(
        &self,
        found: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
        survey: &SurveyFacts,
    ) -> Verdict {
        match self.task.intent.wants().zip(assessment) {
            Some((wants, assessment)) => {
                decide_deletion(&self.deletion_facts(found, wants, assessment, survey))
            }
            None => Verdict::Release,
        }
    }

    /// Decides about the claims that a StatefulSet has created, and that Kubernetes would keep. `assessment` is that of
    /// the StatefulSet, which is about to be deleted.
    pub(super) async fn claims_of_set(
        &self,
        set: &RemovalCandidate<'_>,
        wants: &dyn Wants,
        assessment: &Assessment,
    ) -> Result<Vec<SetClaim>, ApiError> {
        let claims = self.survey.claims_of_set(&set.id, &set.object.live).await?;
        let decide = |(claim, live): (VolumeOrClaim, DynamicObject)| {
            let volumes = match claim.is_bound {
                true => AffectedVolumes::Bound,
                false => AffectedVolumes::Unbound,
            };
            let survey = SurveyFacts::without_survey(volumes, Contents::Nothing);
            let verdict = decide_deletion(&DeletionFacts {
                object: ObjectFacts::of(&claim.id, &as_json(&live)),
                owners: OwnerFacts::ASSUMED,
                rollout: Rollout::Available,
                ..self.deletion_facts(set, wants, assessment, &survey)
            });
            let (id, uid) = (claim.id, claim.uid);
            SetClaim { id, uid, verdict }
        };
        Ok(claims.into_iter().map(decide).collect())
    }

    /// The marks of an orphaned object: that it is kept, which also keeps its Namespace, and what its placement needs
    /// to take it back.
    pub(crate) fn release_marks(
        &self,
        found: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
        verdict: &Verdict,
    ) -> ReleaseMarks {
        let (work, intent) = (self.task.work, self.task.intent);
        let mut marks = ReleaseMarks {
            is_created: found.object.entry.origin != Some(Origin::Adopted),
            ..ReleaseMarks::default()
        };
        let live = as_json(&found.object.live);
        let is_marked = is_kept(&live);
        // A CRD that a later version takes back is deleted with its Addon again.
        let is_dropped_crd = matches!(intent, RemovalIntent::Pruned(..)) && is_minimum(&live);
        let must_be_marked = !is_marked
            && !is_dropped_crd
            && assessment.is_some_and(|assessment| assessment.facts.is_kept);
        if must_be_marked {
            marks
                .annotations
                .push((keys::KEEP.to_owned(), "true".to_owned()));
        }
        let record = Record::read(work);
        let may_return =
            !matches!(intent, RemovalIntent::Orphaned) && !record.is_taking && !is_own(&found.id);
        let Some(revision) = record.revision.filter(|_| may_return) else {
            return marks;
        };
        // A placement of any name may go on with the object.
        let is_listed = *verdict == Verdict::Leave;
        let is_left = is_listed || matches!(intent, RemovalIntent::Left);
        let is_creator = found.object.entry.origin != Some(Origin::Adopted)
            && (is_left
                || is_marked
                || must_be_marked
                || is_dropped_crd
                || is_container(&found.id));
        if is_creator {
            marks
                .annotations
                .push((keys::CREATED_BY.to_owned(), revision.placement_uid.clone()));
        }
        if !is_listed
            && assessment
                .is_some_and(|it| matches!(it.facts.cause, Cause::PlacementDeleted | Cause::Purged))
        {
            return marks;
        }
        marks.version = text_of(work).map(str::to_owned);
        marks.work = work.metadata.name.clone().unwrap_or_default();
        if is_left {
            let entries = work
                .status
                .iter()
                .flat_map(|it| it.applied_resources.iter().flatten());
            marks
                .kinds
                .extend(entries.map(|it| ReleasedKind::of(&id_of(it))));
            // An earlier step of the removal may have released the claims.
            marks
                .kinds
                .extend(is_listed.then(ReleasedKind::volume_claim));
            marks.released_by = is_creator.then_some(revision.placement_uid);
        }
        marks
    }
}

//! Decides about objects that were just read, and carries the verdicts out. [`DeletionExaminer`] gathers the facts.

use std::collections::BTreeMap;

use futures::FutureExt;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::work::Origin;
use windlass_cluster::{ApiError, Propagation};
use windlass_objects::deletion::facts::SurveyFacts;
use windlass_objects::deletion::{Cause, Hold, Permit, Verdict, is_container, is_crd};
use windlass_objects::manifest::ManifestId;
use windlass_objects::volumes::CLAIM;

use crate::client::left_objects::LeftObjects;
use crate::removal::contents::{ContainedObjects, DeletingWork, DryRunChanges, contents_of};
use crate::removal::examiner::{DeletionExaminer, RemovalCandidate};
use crate::removal::order::{RemovalBarrier, RemovalStage, has_controller_finalizer};
use crate::removal::ownership_transfer::{InventoryObject, OwnershipTransferrer};
use crate::removal::task::{ObjectRemovalState, ObjectRemovalStates};
use crate::removal::wants::{Assessment, Freshness};
use crate::rules::inventory::{Inventory, id_of};
use crate::rules::marks::finalizers;
use crate::rules::reclaim::ReleaseMarks;
use crate::rules::removal_delay::{DependencyNeed, RemovalDelay, RemovalWaitReason};
use crate::watch::claims::core_kind;

/// Settles the objects of one stage.
pub(super) struct StageRemover<'a> {
    pub hand_over: OwnershipTransferrer<'a>,
    pub examiner: DeletionExaminer<'a>,
    pub barrier: &'a RemovalBarrier,
}

/// What is left to do for an object after its verdict.
enum RemovalFollowUp {
    Done(ObjectRemovalState),
    /// The placement with this key must get the object.
    Transferred(ObjectKey),
    /// A CRD without resources may go, unless its controller must stay: that may not start without it. There is no
    /// permit if the hub must confirm it first.
    Unused(Option<Permit>),
}

impl StageRemover<'_> {
    /// The placements are asked after the cluster, because a cluster that hangs may have delayed the reads for a long
    /// time. `states` has the objects of the stage that were not read.
    pub(crate) async fn process_all(
        &self,
        mut found: Vec<RemovalCandidate<'_>>,
        mut states: ObjectRemovalStates,
    ) -> ObjectRemovalStates {
        let connection = self.hand_over.connection;
        let ids: Vec<ManifestId> = found.iter().map(|found| found.id.clone()).collect();
        let mut assessments = self.assess(&ids).await;
        let surveys = found.iter_mut().enumerate();
        let surveys =
            surveys.map(|(at, it)| self.survey_if_needed(it, assessments.get(at)).boxed());
        let evidence = connection.send_concurrently(surveys.collect()).await;
        if evidence.iter().any(|it| matches!(it, Ok(Some(_)))) {
            assessments = self.assess(&ids).await;
        }
        let steps = found.iter().zip(evidence).enumerate();
        let steps = steps.map(|(at, (found, evidence))| {
            let assessment = assessments.get(at);
            async move { self.process_object(found, assessment, evidence?).await }.boxed()
        });
        let steps = connection.send_concurrently(steps.collect()).await;
        let mut unused = Vec::new();
        let mut transfers: BTreeMap<ObjectKey, Vec<InventoryObject<'_>>> = BTreeMap::new();
        for (found, step) in found.into_iter().zip(steps) {
            match step {
                Ok(RemovalFollowUp::Transferred(new_owner)) => {
                    transfers.entry(new_owner).or_default().push(found.object);
                }
                Ok(RemovalFollowUp::Unused(permit)) => unused.push((found, permit)),
                Ok(RemovalFollowUp::Done(state)) => states.push((found.id, Ok(state))),
                Err(error) => states.push((found.id, Err(error))),
            }
        }
        self.process_unused_crds(&unused, &mut states).await;
        self.transfer_ownership(&transfers, &mut states).await;
        states
    }

    async fn process_unused_crds(
        &self,
        unused: &[(RemovalCandidate<'_>, Option<Permit>)],
        states: &mut ObjectRemovalStates,
    ) {
        let needs = states.iter().map(|(_, state)| {
            state
                .as_ref()
                .map_or(DependencyNeed::Workloads, ObjectRemovalState::need)
        });
        let need = self
            .barrier
            .effective_need(RemovalStage::Definitions, needs.max().unwrap_or_default());
        let is_operated = |state: &_| {
            matches!(
                state,
                Ok(ObjectRemovalState::Left {
                    needs_operator: true
                })
            )
        };
        let operator_stays =
            self.barrier.may_have_operator() && states.iter().any(|(_, it)| is_operated(it));
        let steps = unused.iter().map(|(found, permit)| {
            async move {
                let state = match (need, permit) {
                    _ if operator_stays => Ok(ObjectRemovalState::Left {
                        needs_operator: false,
                    }),
                    (DependencyNeed::Nothing, Some(permit)) => {
                        self.delete(&found.object, permit).await
                    }
                    (DependencyNeed::Nothing, None) => Ok(self.schedule_reassessment()),
                    _ => Ok(ObjectRemovalState::Skipped),
                };
                (found.id.clone(), state)
            }
            .boxed()
        });
        states.extend(
            self.hand_over
                .connection
                .send_concurrently(steps.collect())
                .await,
        );
    }

    fn schedule_reassessment(&self) -> ObjectRemovalState {
        self.examiner
            .task
            .intent
            .wants()
            .inspect(|wants| wants.ask_again());
        ObjectRemovalState::Unassessed
    }

    async fn transfer_ownership(
        &self,
        transfers: &BTreeMap<ObjectKey, Vec<InventoryObject<'_>>>,
        states: &mut ObjectRemovalStates,
    ) {
        let wants = self.examiner.task.intent.wants();
        for ((new_owner, objects), wants) in transfers.iter().zip(wants.iter().cycle()) {
            let handed = self
                .hand_over
                .run(self.examiner.task.work, new_owner, *wants, objects);
            let results = Box::pin(handed).await;
            let results = results.unwrap_or_else(|error| vec![Err(error); objects.len()]);
            for (object, result) in objects.iter().zip(results) {
                let id = id_of(object.entry);
                let what = format!("{id} to be handed over to placement {new_owner}");
                let state = result.map(|is_done| match is_done {
                    true => ObjectRemovalState::Gone,
                    false => ObjectRemovalState::Busy(what),
                });
                states.push((id, state));
            }
        }
    }

    async fn assess(&self, ids: &[ManifestId]) -> Vec<Assessment> {
        match self.examiner.task.intent.wants() {
            Some(wants) if !ids.is_empty() => wants.assess(ids).await,
            _ => Vec::new(),
        }
    }

    /// Asks the cluster about an object, unless the object stays whatever the answer is.
    async fn survey_if_needed(
        &self,
        found: &mut RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
    ) -> Result<Option<SurveyFacts>, ApiError> {
        let is_assessed = assessment.is_some_and(|it| it.freshness != Freshness::Missing);
        let unknown = &SurveyFacts::UNKNOWN;
        if !is_assessed || self.examiner.verdict(found, assessment, unknown) != Verdict::Inspect {
            return Ok(None);
        }
        // Git can't bring a generated password back, and the data may be useless without it.
        let live = &found.object.live;
        found.serves_left |= live.annotations().contains_key(keys::GENERATED)
            && assessment.is_some_and(|it| !it.facts.deletes_data)
            && self.examiner.survey.has_data_beside(live).await?;
        self.examiner.survey(found).await.map(Some)
    }

    async fn process_object(
        &self,
        found: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
        evidence: Option<SurveyFacts>,
    ) -> Result<RemovalFollowUp, ApiError> {
        let (id, live) = (&found.id, &found.object.live);
        let freshness = assessment.map_or(Freshness::Current, |it| it.freshness);
        if freshness == Freshness::Missing {
            return Ok(RemovalFollowUp::Done(ObjectRemovalState::Unassessed));
        }
        let (is_examined, mut evidence) =
            (evidence.is_some(), evidence.unwrap_or(SurveyFacts::UNKNOWN));
        let mut verdict = self.examiner.verdict(found, assessment, &evidence);
        if !is_examined && verdict == Verdict::Inspect {
            return Ok(RemovalFollowUp::Done(ObjectRemovalState::Busy(format!(
                "a decision about {id}"
            ))));
        }
        let mut is_current = freshness == Freshness::Current;
        let mut inside = ContainedObjects::default();
        if verdict == Verdict::Inspect {
            let changes = DryRunChanges::default();
            let asking = DeletingWork::new(self.examiner.task, self.hand_over.works, &evidence);
            inside = contents_of(self.hand_over.connection, id, live, &asking, &changes).await?;
            evidence.contents = inside.contents.clone();
            let is_unused = is_crd(id) && inside.is_empty;
            // The garbage collector can't tell that an owner is gone once its kind is.
            if let Some((claim, _)) = evidence.claims.first().filter(|_| is_unused) {
                let what = format!(
                    "{id}, which stays until the cluster has deleted {claim}, whose owner is gone"
                );
                return Ok(RemovalFollowUp::Done(ObjectRemovalState::Blocked(
                    what,
                    RemovalDelay::of(DependencyNeed::Nothing),
                )));
            }
            let again = self.assess(std::slice::from_ref(id)).await;
            is_current = again.iter().all(|it| it.freshness == Freshness::Current);
            verdict = self.examiner.verdict(found, again.first(), &evidence);
        }
        Ok(RemovalFollowUp::Done(match verdict {
            Verdict::Delete(permit) if is_crd(id) && inside.is_empty => {
                return Ok(RemovalFollowUp::Unused(is_current.then_some(permit)));
            }
            Verdict::Hold(hold) => hold_deletion(found, hold, &inside)?,
            // An outdated answer does no harm: a placement that wants the object takes it back.
            Verdict::Leave => ObjectRemovalState::Left {
                needs_operator: match is_crd(id) {
                    // The placement's own resources have answered for themselves.
                    true => {
                        !found.serves_left && evidence.has_bound_volumes()
                            || inside.needs_controller
                    }
                    false => evidence.has_bound_volumes() && has_controller_finalizer(live),
                },
            },
            // `delete-data` names only the placement's own data. The resources of others still need their operator.
            Verdict::Release
                if inside.needs_controller
                    && assessment.is_some_and(|it| it.facts.cause == Cause::PlacementDeleted) =>
            {
                ObjectRemovalState::Left {
                    needs_operator: true,
                }
            }
            _ if !is_current => self.schedule_reassessment(),
            Verdict::HandOver(new_owner) => return Ok(RemovalFollowUp::Transferred(new_owner)),
            Verdict::Delete(permit) => {
                self.settle_claims_of_set(found, assessment).await?;
                self.delete(&found.object, &permit).await?
            }
            Verdict::Release => {
                let marks = self
                    .examiner
                    .release_marks(found, assessment, &Verdict::Release);
                self.orphan_object(&found.object.kind, live, marks).await?
            }
            Verdict::Inspect => ObjectRemovalState::Busy(format!("a decision about {id}")),
        }))
    }

    /// Deletes or lists the claims of a StatefulSet. That precedes its deletion, after which nothing leads to them.
    async fn settle_claims_of_set(
        &self,
        set: &RemovalCandidate<'_>,
        assessment: Option<&Assessment>,
    ) -> Result<(), ApiError> {
        let task = self.examiner.task;
        let Some((wants, assessment)) = task.intent.wants().zip(assessment) else {
            return Ok(());
        };
        let (writer, works) = (&self.hand_over.connection.writer, self.hand_over.works);
        let (kind, mut left) = (core_kind(CLAIM), Inventory::default());
        for claim in self.examiner.claims_of_set(set, wants, assessment).await? {
            if let Verdict::Delete(permit) = &claim.verdict {
                writer
                    .delete(&kind, permit, Propagation::Background)
                    .await?;
                wants.deleted(permit);
            } else if claim.verdict == Verdict::Leave {
                left.record(0, &claim.id, &kind.plural, Origin::Created);
                if let Some(entry) = left.get_mut(&claim.id) {
                    entry.uid = Some(claim.uid);
                }
            }
        }
        match left.into_status() {
            Some(left) => {
                LeftObjects { writer, works }
                    .add(task.work, wants.placement(), left)
                    .await
            }
            None => Ok(()),
        }
    }

    async fn delete(
        &self,
        object: &InventoryObject<'_>,
        permit: &Permit,
    ) -> Result<ObjectRemovalState, ApiError> {
        let (id, kind, live) = (permit.id(), &object.kind, &object.live);
        let writer = &self.hand_over.connection.writer;
        writer.delete(kind, permit, Propagation::Background).await?;
        self.examiner
            .task
            .intent
            .wants()
            .inspect(|it| it.deleted(permit));
        // An object without finalizers or content is deleted when the server answers.
        let lingers = !live.finalizers().is_empty() || is_container(id) || id.kind == "Pod";
        if lingers && writer.get_dyn(kind, id).await?.is_some() {
            return Ok(deleting_state(live));
        }
        Ok(ObjectRemovalState::Gone)
    }

    async fn orphan_object(
        &self,
        kind: &ApiResource,
        before: &DynamicObject,
        marks: ReleaseMarks,
    ) -> Result<ObjectRemovalState, ApiError> {
        let live = marks.released(before, self.examiner.task.work_uid());
        let uid = live.uid().unwrap_or_default();
        if live == *before {
            // The object was orphaned before, but the orphaning was not recorded.
            let changed = false;
            return Ok(ObjectRemovalState::Kept { uid, changed });
        }
        match self
            .hand_over
            .connection
            .writer
            .replace_dyn(kind, &live)
            .await
        {
            Ok(_) => Ok(ObjectRemovalState::Kept { uid, changed: true }),
            Err(ApiError::NotFound(_)) => Ok(ObjectRemovalState::Gone),
            // Somebody else has changed the object. The next step reads it again.
            Err(ApiError::Conflict(_)) => {
                let what = format!("{} {} to be released", kind.kind, live.name_any());
                Ok(ObjectRemovalState::Busy(what))
            }
            Err(error) => Err(error),
        }
    }
}

fn deleting_state(live: &DynamicObject) -> ObjectRemovalState {
    let need = match has_controller_finalizer(live) {
        true => DependencyNeed::Everything,
        false => DependencyNeed::Nothing,
    };
    ObjectRemovalState::Deleting(finalizers(live), need)
}

fn hold_deletion(
    found: &RemovalCandidate<'_>,
    hold: Hold,
    inside: &ContainedObjects,
) -> Result<ObjectRemovalState, ApiError> {
    let (id, live) = (&found.id, &found.object.live);
    let blocked = |need, waits_for| {
        let mut delay = RemovalDelay::of(need);
        (delay.waits_for, delay.is_finalized) = (waits_for, has_controller_finalizer(live));
        ObjectRemovalState::Blocked(hold.explain(id), delay)
    };
    let of_contents = match inside.needs_controller {
        true => DependencyNeed::Everything,
        false => DependencyNeed::Nothing,
    };
    Ok(match hold {
        Hold::Terminating => deleting_state(live),
        Hold::CoOwned(owner) => {
            return Err(ApiError::Rejected(format!("it is also owned by {owner}")));
        }
        Hold::Contents(_) => blocked(of_contents, RemovalWaitReason::Other),
        Hold::Placed(_) => blocked(of_contents, RemovalWaitReason::Placement),
        Hold::Undecided(_) => blocked(DependencyNeed::Everything, RemovalWaitReason::Other),
        Hold::InUse(_) => blocked(DependencyNeed::Nothing, RemovalWaitReason::Other),
        _ => ObjectRemovalState::Held(hold),
    })
}

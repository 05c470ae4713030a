//! Decides about objects that were just read, and carries the verdicts out. [`Examiner`] gathers the facts.

use std::collections::BTreeMap;

use futures::FutureExt;
use jiff::Timestamp;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_render::data::Retained;
use windlass_render::deletion::facts::SurveyFacts;
use windlass_render::deletion::{Hold, Permit, Verdict, is_container, is_definition};
use windlass_render::manifest::ManifestId;

use crate::removal::contents::{Asking, DryRunChanges, Inside, contents_of};
use crate::removal::demand::{Assessment, Freshness};
use crate::removal::examiner::{Examiner, OwnedObject};
use crate::removal::hand_over::{Bequest, HandOver};
use crate::removal::order::{Barrier, Stage, needs_controller};
use crate::removal::task::{ObjectState, States};
use crate::rules::inventory::id_of;
use crate::rules::marks::{finalizers, release, with_retention};
use crate::rules::removal_delay::{Delay, Need, Wait};

/// Settles the objects of one stage.
pub(super) struct Settler<'a> {
    pub hand_over: HandOver<'a>,
    pub examiner: Examiner<'a>,
    /// The objects of earlier stages that wait only for the end of a retention.
    pub lingering: &'a [ManifestId],
    pub barrier: &'a Barrier,
}

/// What is left to do for an object after its verdict.
enum Settled {
    Done(ObjectState),
    /// The placement with this key must get the object.
    Bequeathed(ObjectKey),
    /// A CRD without resources may go, unless its controller must stay: that may not start without it. There is no
    /// permit if the hub must confirm it first.
    Unused(Option<Permit>),
}

impl Settler<'_> {
    /// The placements are asked after the cluster, because a cluster that hangs may have delayed the reads for a long
    /// time. `states` has the objects of the stage that were not read.
    pub async fn settle_all(&self, found: Vec<OwnedObject<'_>>, mut states: States) -> States {
        let connection = self.hand_over.connection;
        let ids: Vec<ManifestId> = found.iter().map(|found| found.id.clone()).collect();
        let mut assessments = self.assess(&ids).await;
        let surveys = found.iter().enumerate();
        let surveys = surveys.map(|(at, it)| self.examine(it, assessments.get(at)).boxed());
        let evidence = connection.all(surveys.collect()).await;
        if evidence.iter().any(|it| matches!(it, Ok(Some(_)))) {
            assessments = self.assess(&ids).await;
        }
        let steps = found.iter().zip(evidence).enumerate();
        let steps = steps.map(|(at, (found, evidence))| {
            let assessment = assessments.get(at);
            async move { self.settle_one(found, assessment, evidence?).await }.boxed()
        });
        let steps = connection.all(steps.collect()).await;
        let mut unused = Vec::new();
        let mut bequests: BTreeMap<ObjectKey, Vec<Bequest<'_>>> = BTreeMap::new();
        for (found, step) in found.into_iter().zip(steps) {
            match step {
                Ok(Settled::Bequeathed(heir)) => {
                    bequests.entry(heir).or_default().push(found.object);
                }
                Ok(Settled::Unused(permit)) => unused.push((found, permit)),
                Ok(Settled::Done(state)) => states.push((found.id, Ok(state))),
                Err(error) => states.push((found.id, Err(error))),
            }
        }
        self.settle_unused(&unused, &mut states).await;
        self.bequeath(&bequests, &mut states).await;
        states
    }

    async fn settle_unused(
        &self,
        unused: &[(OwnedObject<'_>, Option<Permit>)],
        states: &mut States,
    ) {
        let needs = states
            .iter()
            .map(|(_, state)| state.as_ref().map_or(Need::Workloads, ObjectState::need));
        let need = self
            .barrier
            .effect(Stage::Definitions, needs.max().unwrap_or_default());
        let steps = unused.iter().map(|(found, permit)| {
            async move {
                let state = match (need, permit) {
                    (Need::Nothing, Some(permit)) => self.delete(&found.object, permit).await,
                    (Need::Nothing, None) => Ok(self.ask_again()),
                    _ => Ok(ObjectState::Skipped),
                };
                (found.id.clone(), state)
            }
            .boxed()
        });
        states.extend(self.hand_over.connection.all(steps.collect()).await);
    }

    fn ask_again(&self) -> ObjectState {
        self.examiner
            .task
            .fate
            .demand()
            .inspect(|demand| demand.ask_again());
        ObjectState::Unassessed
    }

    async fn bequeath(
        &self,
        bequests: &BTreeMap<ObjectKey, Vec<Bequest<'_>>>,
        states: &mut States,
    ) {
        let demand = self.examiner.task.fate.demand();
        for ((heir, objects), demand) in bequests.iter().zip(demand.iter().cycle()) {
            let handed = self
                .hand_over
                .run(self.examiner.task.work, heir, *demand, objects);
            let results = Box::pin(handed).await;
            let results = results.unwrap_or_else(|error| vec![Err(error); objects.len()]);
            for (object, result) in objects.iter().zip(results) {
                let id = id_of(object.entry);
                let what = format!("{id} to be handed over to placement {heir}");
                let state = result.map(|is_done| match is_done {
                    true => ObjectState::Gone,
                    false => ObjectState::Busy(what),
                });
                states.push((id, state));
            }
        }
    }

    async fn assess(&self, ids: &[ManifestId]) -> Vec<Assessment> {
        match self.examiner.task.fate.demand() {
            Some(demand) if !ids.is_empty() => demand.assess(ids).await,
            _ => Vec::new(),
        }
    }

    /// Asks the cluster about an object, unless the object stays whatever the answer is.
    async fn examine(
        &self,
        found: &OwnedObject<'_>,
        assessment: Option<&Assessment>,
    ) -> Result<Option<SurveyFacts>, ApiError> {
        let is_assessed = assessment.is_some_and(|it| it.freshness != Freshness::Missing);
        let unknown = &SurveyFacts::UNKNOWN;
        if !is_assessed || self.examiner.verdict(found, assessment, unknown) != Verdict::Inspect {
            return Ok(None);
        }
        self.examiner.survey(found).await.map(Some)
    }

    async fn settle_one(
        &self,
        found: &OwnedObject<'_>,
        assessment: Option<&Assessment>,
        evidence: Option<SurveyFacts>,
    ) -> Result<Settled, ApiError> {
        let (id, live) = (&found.id, &found.object.live);
        let freshness = assessment.map_or(Freshness::Current, |it| it.freshness);
        if freshness == Freshness::Missing {
            return Ok(Settled::Done(ObjectState::Unassessed));
        }
        let (is_examined, mut evidence) =
            (evidence.is_some(), evidence.unwrap_or(SurveyFacts::UNKNOWN));
        let mut verdict = self.examiner.verdict(found, assessment, &evidence);
        if !is_examined && verdict == Verdict::Inspect {
            return Ok(Settled::Done(ObjectState::Busy(format!(
                "a decision about {id}"
            ))));
        }
        let mut is_current = freshness == Freshness::Current;
        let mut inside = Inside::default();
        if verdict == Verdict::Inspect {
            let changes = DryRunChanges::default();
            let asking = Asking::new(self.examiner.task, self.lingering);
            inside = contents_of(self.hand_over.connection, id, live, asking, &changes).await?;
            evidence.contents = inside.contents.clone();
            let is_unused = is_definition(id) && inside.is_empty;
            // The garbage collector can't tell that an owner is gone once its kind is.
            if let Some((claim, _)) = evidence.claims.first().filter(|_| is_unused) {
                let what = format!(
                    "{id}, which stays until the cluster has deleted {claim}, whose owner is gone"
                );
                return Ok(Settled::Done(ObjectState::Blocked(
                    what,
                    Delay::of(Need::Nothing),
                )));
            }
            let again = self.assess(std::slice::from_ref(id)).await;
            is_current = again.iter().all(|it| it.freshness == Freshness::Current);
            verdict = self.examiner.verdict(found, again.first(), &evidence);
        }
        Ok(Settled::Done(match verdict {
            Verdict::Delete(permit) if is_definition(id) && inside.is_empty => {
                return Ok(Settled::Unused(is_current.then_some(permit)));
            }
            Verdict::Hold(hold) => self.hold(found, hold, &inside).await?,
            _ if !is_current => self.ask_again(),
            Verdict::HandOver(heir) => return Ok(Settled::Bequeathed(heir)),
            Verdict::Delete(permit) => self.delete(&found.object, &permit).await?,
            Verdict::Release => {
                let marks = self.examiner.marks_of(found, assessment);
                self.release(&found.object.kind, live.clone(), marks)
                    .await?
            }
            Verdict::Retain { since, until } => {
                self.set_retention(found, Some(since)).await?;
                tracing::info!(object = %id, "retained {id} until {until}, because it holds data");
                retained(found, since, until)
            }
            _ => ObjectState::Busy(format!("a decision about {id}")),
        }))
    }

    async fn hold(
        &self,
        found: &OwnedObject<'_>,
        hold: Hold,
        inside: &Inside,
    ) -> Result<ObjectState, ApiError> {
        let (id, live) = (&found.id, &found.object.live);
        let blocked = |need, waits_for| {
            let mut delay = Delay::of(need);
            (delay.waits_for, delay.is_finalized) = (waits_for, needs_controller(live));
            ObjectState::Blocked(hold.explain(id), delay)
        };
        let of_contents = match inside.needs_controller {
            true => Need::Everything,
            false => Need::Nothing,
        };
        Ok(match hold {
            Hold::Terminating => deleting(live),
            Hold::CoOwned(owner) => {
                return Err(ApiError::Rejected(format!("it is also owned by {owner}")));
            }
            Hold::Retained { since, until } => retained(found, since, until),
            Hold::Contents(_) => blocked(of_contents, Wait::Other),
            Hold::Placed(_) => blocked(of_contents, Wait::Placement),
            Hold::RetainedInside(_) => blocked(Need::Later, Wait::Retention),
            Hold::Undecided(_) => blocked(Need::Everything, Wait::Other),
            Hold::InUse(_) => blocked(Need::Nothing, Wait::Other),
            Hold::Wanted | Hold::RolledBack => {
                if live.annotations().contains_key(keys::RETAINED_SINCE) {
                    self.set_retention(found, None).await?;
                }
                ObjectState::Held(hold)
            }
            _ => ObjectState::Held(hold),
        })
    }

    async fn set_retention(
        &self,
        found: &OwnedObject<'_>,
        since: Option<Timestamp>,
    ) -> Result<(), ApiError> {
        let Bequest { kind, live, .. } = &found.object;
        let (writer, patch) = (
            &self.hand_over.connection.writer,
            with_retention(live, since),
        );
        writer
            .json_patch_dyn(kind, &found.id, &patch)
            .await
            .map(drop)
    }

    async fn delete(&self, object: &Bequest<'_>, permit: &Permit) -> Result<ObjectState, ApiError> {
        let (id, kind, live) = (permit.id(), &object.kind, &object.live);
        let writer = &self.hand_over.connection.writer;
        writer.delete(kind, permit).await?;
        self.examiner
            .task
            .fate
            .demand()
            .inspect(|it| it.deleted(permit));
        // An object without finalizers or content is deleted when the server answers.
        let lingers = !live.finalizers().is_empty() || is_container(id) || id.kind == "Pod";
        if lingers && writer.get_dyn(kind, id).await?.is_some() {
            return Ok(deleting(live));
        }
        Ok(ObjectState::Gone)
    }

    async fn release(
        &self,
        kind: &ApiResource,
        mut live: DynamicObject,
        marks: Vec<(String, String)>,
    ) -> Result<ObjectState, ApiError> {
        let before = live.clone();
        release(&mut live, self.examiner.task.work_uid());
        if !marks.is_empty() {
            live.annotations_mut().extend(marks);
        }
        let uid = live.uid().unwrap_or_default();
        if live == before {
            // The object was released before, but the release was not recorded.
            let changed = false;
            return Ok(ObjectState::Kept { uid, changed });
        }
        match self
            .hand_over
            .connection
            .writer
            .replace_dyn(kind, &live)
            .await
        {
            Ok(_) => Ok(ObjectState::Kept { uid, changed: true }),
            Err(ApiError::NotFound(_)) => Ok(ObjectState::Gone),
            // Somebody else has changed the object. The next step reads it again.
            Err(ApiError::Conflict(_)) => {
                let what = format!("{} {} to be released", kind.kind, live.name_any());
                Ok(ObjectState::Busy(what))
            }
            Err(error) => Err(error),
        }
    }
}

fn deleting(live: &DynamicObject) -> ObjectState {
    let need = match needs_controller(live) {
        true => Need::Everything,
        false => Need::Nothing,
    };
    ObjectState::Deleting(finalizers(live), need)
}

fn retained(found: &OwnedObject<'_>, since: Timestamp, until: Timestamp) -> ObjectState {
    let need = match is_definition(&found.id) || needs_controller(&found.object.live) {
        true => Need::Later,
        false => Need::Nothing,
    };
    let id = found.id.clone();
    ObjectState::Retained(Retained { id, since, until }, need)
}

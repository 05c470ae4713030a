//! A dry run of a placement's removal. It gathers the facts with the removal's own code, and records each change in
//! memory, because the verdict about a Namespace or CRD depends on what is left in it.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::names::member_namespace;
use windlass_api::work::AppliedResourceMeta;
use windlass_cluster::ApiError;
use windlass_objects::deletion::facts::{DeletionFacts, SurveyFacts};
use windlass_objects::deletion::{Contents, Hold, Verdict, decide_deletion, has_contents};
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::Record;

use crate::client::survey::DeletionSurvey;
use crate::client::works::other_cluster_conflict;
use crate::removal::contents::{DeletingWork, DryRunChanges, contents_of};
use crate::removal::examiner::{DeletionExaminer, RemovalCandidate};
use crate::removal::ownership_transfer::InventoryObject;
use crate::removal::remover::Remover;
use crate::removal::task::{RemovalIntent, RemovalTask};
use crate::removal::wants::{Assessment, Wants};
use crate::rules::inventory::{id_of, inventory_of, is_creation_intent};
use crate::rules::marks::{OWNER_KIND, release};

/// What a removal would do with one object.
#[derive(Clone, Debug)]
pub struct RemovalPreview {
    pub id: ManifestId,
    pub action: RemovalAction,
}

/// The effect of a removal on an object.
#[derive(Clone, Debug)]
pub enum RemovalAction {
    Delete {
        holds_data: bool,
    },
    /// The object is deleted once nothing holds it. `what` names it, and says why it stays.
    Wait {
        what: String,
        holds_data: bool,
    },
    HandOver(ObjectKey),
    /// The object stays without this owner, for the given reason.
    Orphan(&'static str),
    /// The object is not touched, for the given reason.
    Skip(&'static str),
    /// The object no longer exists.
    Gone,
}

/// Previews the removal of an AppliedWork, in the order of its inventory.
pub(crate) async fn preview_removal(
    remover: &Remover<'_>,
    name: &str,
    wants: &dyn Wants,
) -> Result<Vec<RemovalPreview>, ApiError> {
    let Some(work) = remover.works.find(name).await? else {
        return Ok(Vec::new());
    };
    let is_taking = Record::read(&work).is_taking;
    let namespace = member_namespace(&remover.connection.cluster);
    if let Some(message) = other_cluster_conflict(&work, &namespace).filter(|_| !is_taking) {
        return Err(ApiError::Rejected(message));
    }
    let (survey, inventory) = (DeletionSurvey::new(remover.connection), inventory_of(&work));
    let mut previewer = RemovalPreviewer {
        remover,
        examiner: DeletionExaminer {
            survey: &survey,
            task: RemovalTask::for_all_objects(&work, RemovalIntent::Removed(wants)),
        },
        wants,
        is_taking,
        changes: DryRunChanges::default(),
    };
    let ids = Vec::from_iter(inventory.entries().iter().map(id_of));
    let assessed = inventory.entries().iter().zip(wants.assess(&ids).await);
    let mut assessed = Vec::from_iter(assessed.enumerate());
    // Volumes, CRDs and then Namespaces come after what may be in them.
    assessed.sort_by_cached_key(|(at, _)| (has_contents(&ids[*at]), ids[*at].kind == "Namespace"));
    let mut all = BTreeMap::new();
    for (at, (entry, assessment)) in assessed {
        let (id, mut claims) = (id_of(entry), Vec::new());
        let action = previewer
            .preview_entry(entry, &assessment, &mut claims)
            .await?;
        claims.insert(0, RemovalPreview { id, action });
        all.insert(at, claims);
    }
    let mut seen = BTreeSet::new();
    let all = all.into_values().flatten();
    Ok(all.filter(|it| seen.insert(it.id.any_version())).collect())
}

struct RemovalPreviewer<'a> {
    remover: &'a Remover<'a>,
    examiner: DeletionExaminer<'a>,
    wants: &'a dyn Wants,
    /// A take-over is not complete, so the inventory contains objects that existed before.
    is_taking: bool,
    changes: DryRunChanges,
}

impl RemovalPreviewer<'_> {
    /// Adds the claims that are deleted with the object, and have no entry, to `claims`.
    async fn preview_entry(
        &mut self,
        entry: &AppliedResourceMeta,
        assessment: &Assessment,
        claims: &mut Vec<RemovalPreview>,
    ) -> Result<RemovalAction, ApiError> {
        let Some((kind, live)) = self.remover.connection.read_entry_object(entry).await? else {
            return Ok(RemovalAction::Gone);
        };
        if !self
            .remover
            .is_placed_object(entry, &live, self.examiner.task)
        {
            return Ok(RemovalAction::Skip(match is_creation_intent(entry) {
                true => "it was never placed",
                false => "it was replaced, or belongs to another placement",
            }));
        }
        if self.is_taking {
            return Ok(RemovalAction::Orphan("its take-over is not complete"));
        }
        let found = RemovalCandidate::after_earlier_stages(InventoryObject { entry, kind, live });
        let mut facts =
            self.examiner
                .deletion_facts(&found, self.wants, assessment, &SurveyFacts::UNKNOWN);
        let action = match self.gather_facts(&found, &mut facts).await {
            Ok(()) => self.action_for(&facts),
            Err(error) if error.is_outage() => return Err(error),
            // The removal goes on with the other objects. What this one holds is unknown.
            Err(error) => RemovalAction::Wait {
                what: format!("{} can't be deleted: {}", found.id, error.message()),
                holds_data: true,
            },
        };
        if matches!(action, RemovalAction::Delete { .. }) {
            let mut going = facts.survey.claims.clone();
            for claim in self
                .examiner
                .claims_of_set(&found, self.wants, assessment)
                .await?
            {
                if let Verdict::Delete(permit) = claim.verdict {
                    going.push((claim.id, permit.uid().unwrap_or_default().to_owned()));
                }
            }
            for (id, uid) in going {
                if self.changes.0.insert(uid, None).is_none() {
                    let action = RemovalAction::Delete { holds_data: true };
                    claims.push(RemovalPreview { id, action });
                }
            }
        }
        self.record_simulated_change(found, assessment, &action);
        Ok(action)
    }

    /// Reads the facts that the verdict needs.
    async fn gather_facts(
        &self,
        found: &RemovalCandidate<'_>,
        facts: &mut DeletionFacts<'_>,
    ) -> Result<(), ApiError> {
        // A terminating object needs no survey for its verdict, but for the warning about its data.
        if matches!(
            decide_deletion(facts),
            Verdict::Inspect | Verdict::Hold(Hold::Terminating)
        ) {
            facts.survey = self.examiner.survey(found).await?;
        }
        if decide_deletion(facts) == Verdict::Inspect {
            let (connection, live) = (self.remover.connection, &found.object.live);
            let mut asking =
                DeletingWork::new(self.examiner.task, self.remover.works, &facts.survey);
            let is_deleted = |uid| self.changes.0.get(uid).is_some_and(Option::is_none);
            asking.holds_data &= facts.survey.claims.iter().any(|(_, uid)| !is_deleted(uid));
            let inside = contents_of(connection, &found.id, live, &asking, &self.changes).await?;
            facts.survey.contents = inside.contents;
        }
        Ok(())
    }

    fn action_for(&self, facts: &DeletionFacts<'_>) -> RemovalAction {
        let (id, holds_data) = (facts.object.id, facts.has_data());
        let wait = |what| RemovalAction::Wait { what, holds_data };
        let has_traces = facts.survey.contents == Contents::Staying
            && self.examiner.task.may_leave_unowned_objects();
        match decide_deletion(facts) {
            Verdict::Delete(_) | Verdict::Hold(Hold::Terminating) => {
                RemovalAction::Delete { holds_data }
            }
            Verdict::HandOver(new_owner) => RemovalAction::HandOver(new_owner),
            Verdict::Release if has_traces => {
                RemovalAction::Orphan("it contains other objects, and stays")
            }
            Verdict::Release => RemovalAction::Orphan(facts.why_orphaned()),
            Verdict::Hold(hold) => wait(hold.explain(id)),
            _ => wait(id.to_string()),
        }
    }

    /// Records what the removal would write.
    fn record_simulated_change(
        &mut self,
        found: RemovalCandidate<'_>,
        assessment: &Assessment,
        action: &RemovalAction,
    ) {
        let marks = self
            .examiner
            .release_marks(&found, Some(assessment), &Verdict::Release);
        let mut live = found.object.live;
        release(&mut live, self.examiner.task.work_uid());
        let uid = live.uid().unwrap_or_default();
        let metadata = match action {
            RemovalAction::Wait { .. } | RemovalAction::Skip(_) | RemovalAction::Gone => return,
            RemovalAction::Delete { .. } => None,
            RemovalAction::Orphan(_) => {
                live.annotations_mut().extend(marks.annotations);
                Some(live.metadata)
            }
            RemovalAction::HandOver(_) => {
                live.owner_references_mut().push(OwnerReference {
                    kind: OWNER_KIND.to_owned(),
                    ..OwnerReference::default()
                });
                Some(live.metadata)
            }
        };
        self.changes.0.insert(uid, metadata);
    }
}

//! Previews a cluster's differences, or the effect of a delivery. This sends only reads and dry runs.

use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ComparisonOption;
use windlass_api::work::{AppliedResourceMeta, Origin};
use windlass_cluster::ApiError;
use windlass_objects::data::AffectedVolumes;
use windlass_objects::deletion::facts::SurveyFacts;
use windlass_objects::deletion::{Cause, Contents, Protection, Verdict};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::revision::Record;

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::removal::examiner::owner_facts;
use crate::removal::wants::SolePlacement;
use crate::rules::changed_fields::{between, comparable};
use crate::rules::inventory::id_of;
use crate::rules::marks::{OWNER_KIND, as_json, lacks_work};
use crate::sync::apply::explain_apply_error;
use crate::sync::deletion::SyncDeletion;
use crate::sync::dry_run::{ComparisonBaseline, DriftComparer};
use crate::sync::facts::SyncContext;
use crate::sync::generated::fill_generated_values;
use crate::sync::inspect::{Inspector, rule_out_outage};
use crate::sync::item::{ItemAction, SyncItem, build_sync_items};
use crate::sync::order::Desired;
use crate::sync::report_only::read_all;
use crate::sync::resolve::resolve_scopes;
use crate::watch::watchers::Watchers;

/// The type of a preview.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// How objects differ from their manifests. Of the apply strategy, only the comparisonOption counts.
    Differences,
    /// What a delivery with the apply strategy would do.
    Delivery,
}

/// What a delivery does with an existing object that is not the placement's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    /// It takes the object over.
    Allowed,
    /// It leaves the object to the cluster.
    Refused,
    /// It leaves the object to another placement.
    Contested,
}

/// One object of a preview. Both versions are in [`comparable`] form, and contain the values of Secrets.
#[derive(Clone, Default)]
pub struct ObjectPreview {
    /// The object.
    pub id: ManifestId,
    /// The cluster's version; none if it is missing.
    pub member: Option<Value>,
    /// The hub's version; none if the object would be deleted.
    pub hub: Option<Value>,
    /// What a delivery would do, if the object exists and is not the placement's.
    pub takeover: Option<Takeover>,
    /// Why the object can't be compared, or why a delivery would not apply it.
    pub problem: Option<String>,
    /// Says that the result is an estimate, or that drift would remain after the apply.
    pub warning: Option<String>,
}

/// Computes a preview for one placement.
pub(crate) struct Previewer<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watchers: &'a Watchers,
    pub desired: &'a Desired,
    pub protection: Protection,
    pub question: Question,
}

impl Previewer<'_> {
    pub(crate) async fn all_objects(&self) -> Result<Vec<ObjectPreview>, ApiError> {
        let facts = self.preview_context().await?;
        let manifests = resolve_scopes(&self.connection.discovery, self.desired).await?;
        let mut objects = self.preview_items(&manifests, &facts).await?;
        let record = Record::read(&facts.work);
        if record
            .revision
            .is_some_and(|known| known.placement_uid != self.desired.known.wanted.placement_uid)
        {
            let is_delivery = self.question == Question::Delivery;
            objects.extend(is_delivery.then(|| earlier_placement_preview(self.desired)));
        } else if !record.is_taking {
            let listed = manifests.iter().map(|manifest| &manifest.id);
            for entry in facts.inventory.surplus(listed) {
                objects.extend(self.preview_obsolete_entry(&entry, &facts).await?);
            }
        }
        Ok(objects)
    }

    pub(crate) async fn listed_objects(&self) -> Result<Vec<ObjectPreview>, ApiError> {
        let facts = self.preview_context().await?;
        let manifests = resolve_scopes(&self.connection.discovery, self.desired).await?;
        self.preview_items(&manifests, &facts).await
    }

    async fn preview_context(&self) -> Result<SyncContext, ApiError> {
        let revision = self.desired.known.wanted.clone();
        let wants = SolePlacement::wants(&self.desired.parent.placement, self.protection);
        let work = self.works.find_or_empty(&self.desired.work_name).await?;
        Ok(SyncContext::new(self.desired, Some(revision), work, wants))
    }

    async fn preview_items(
        &self,
        manifests: &Arc<[Arc<Manifest>]>,
        facts: &SyncContext,
    ) -> Result<Vec<ObjectPreview>, ApiError> {
        let inspector = Inspector {
            connection: self.connection,
            works: self.works,
            watchers: self.watchers,
            facts,
        };
        let manifests = match fill_generated_values(
            self.connection,
            &self.watchers.placed,
            &facts.work,
            manifests,
        )
        .await?
        {
            Ok(adapted) => adapted,
            Err(why) if self.question == Question::Delivery => {
                return Ok(vec![refusal_preview(self.desired, why)]);
            }
            Err(_) => Arc::clone(manifests),
        };
        let mut items = build_sync_items(self.desired, &manifests);
        match self.question {
            Question::Differences => {
                read_all(&inspector, &mut items).await?;
                // With ReportDiff, nothing would ever give such a webhook its real policy.
                for item in items.iter_mut().filter(|_| !facts.apply.reports_diff()) {
                    if let Some(live) = item.live.clone() {
                        item.update_fail_open(&live, facts);
                    }
                }
            }
            Question::Delivery => {
                inspector.resolve_kinds(&mut items).await?;
                inspector.inspect(&mut items).await?;
            }
        }
        rule_out_outage(self.connection, &mut items).await?;
        let comparer = inspector.comparer();
        let requests = items
            .iter()
            .map(|item| preview_item(&comparer, item, self.question).boxed());
        Ok(self.connection.send_concurrently(requests.collect()).await)
    }

    /// Previews the deletion of an object that the placement has dropped. Adopted, shared and kept objects stay.
    async fn preview_obsolete_entry(
        &self,
        entry: &AppliedResourceMeta,
        facts: &SyncContext,
    ) -> Result<Option<ObjectPreview>, ApiError> {
        let id = id_of(entry);
        let kind = self.connection.discovery.kind(&id.gvk()).await?;
        let Some(kind) = kind.filter(|_| entry.origin != Some(Origin::Adopted)) else {
            return Ok(None);
        };
        let live = self.connection.writer.get_dyn(&kind.resource, &id);
        let live = live
            .await?
            .filter(|live| facts.owns(&id, live) && would_be_pruned(entry, live, facts));
        let live = live.map(|live| Manifest::of_snapshot(as_json(&live)));
        Ok(live.map(|live| ObjectPreview {
            id,
            member: Some(comparable(&live, &live.object)),
            ..ObjectPreview::default()
        }))
    }
}

async fn preview_item(
    comparer: &DriftComparer<'_>,
    item: &SyncItem<'_>,
    question: Question,
) -> ObjectPreview {
    let (facts, problem) = (comparer.facts, item.outcome().problem);
    let waits = problem
        .as_ref()
        .is_some_and(|problem| problem.reason == ManifestReason::PreparingToProcess);
    let mut object = ObjectPreview {
        id: item.id().clone(),
        takeover: takeover_of(item, facts).filter(|_| question == Question::Delivery),
        // An object that waits for its kind is created after the CustomResourceDefinition.
        problem: problem
            .filter(|_| !waits || item.kind.is_some())
            .map(|problem| problem.message),
        ..ObjectPreview::default()
    };
    object.problem.take_if(|_| item.is_transient_hook());
    if object.problem.is_some() || item.deleted_job.is_some() || item.is_transient_hook() {
        return object;
    }
    let Some(live) = &item.live else {
        object.hub = Some(comparable(item.manifest, &item.manifest.object));
        return object;
    };
    let against = match (question, &item.todo) {
        (Question::Differences, _) => facts.apply.comparison.into(),
        (Question::Delivery, ItemAction::Apply(_)) => comparer.real_apply(live),
        (Question::Delivery, _) => return object,
    };
    let error = match comparer.comparison_sides(item, live, against).await {
        Ok(sides) => {
            let sides = match question {
                Question::Differences => sides.without_checksums(),
                Question::Delivery => sides,
            };
            (object.member, object.hub) = (Some(sides.member), Some(sides.hub));
            object.warning = match &sides.rejection {
                Some(error) => Some(format!(
                    "the result is an estimate, because the cluster rejects the dry run: {}",
                    explain_apply_error(item.id(), error)
                )),
                None if question == Question::Delivery => {
                    remaining_drift_warning(comparer, item, live).await
                }
                None => None,
            };
            sides.rejection.filter(|_| question == Question::Delivery)
        }
        Err(error) => Some(error),
    };
    object.problem = error.map(|error| explain_apply_error(item.id(), &error));
    object
}

fn takeover_of(item: &SyncItem<'_>, facts: &SyncContext) -> Option<Takeover> {
    use ManifestReason::{FailedToTakeOver, NotTakenOver};
    let live = item.live.as_deref();
    let live = live.filter(|it| !facts.owns(item.id(), it) && !item.is_transient_hook())?;
    match (&item.todo, item.problem.as_ref().map(|it| it.reason)) {
        (ItemAction::Apply(_), _) => Some(Takeover::Allowed),
        (_, Some(FailedToTakeOver | NotTakenOver)) => {
            Some(match lacks_work(live) || item.is_unmarked {
                true => Takeover::Refused,
                false => Takeover::Contested,
            })
        }
        _ => None,
    }
}

/// Warns about fields that would remain after an apply, and would keep the object from counting as applied.
async fn remaining_drift_warning(
    comparer: &DriftComparer<'_>,
    item: &SyncItem<'_>,
    live: &DynamicObject,
) -> Option<String> {
    let apply = comparer.facts.apply;
    if !apply.keeps_drift() || apply.comparison != ComparisonOption::FullComparison {
        return None;
    }
    let sides = comparer
        .comparison_sides(item, live, ComparisonBaseline::Manifest)
        .await
        .ok()?;
    let mut fields = between(item.id(), &sides.hub, &sides.member);
    fields.listed.retain(|field| field.value_in_hub.is_none());
    (!fields.is_empty())
        .then(|| format!("FullComparison then reports drift at {}", fields.summary()))
}

/// Whether the hub would delete an object that has left the placement, unless another placement wants it.
fn would_be_pruned(entry: &AppliedResourceMeta, live: &DynamicObject, facts: &SyncContext) -> bool {
    let deletion = SyncDeletion {
        id: &id_of(entry),
        live,
        cause: Cause::Removed,
        is_kept_on_hub: false,
        owners: owner_facts(entry, live, &facts.work_uid),
        is_running: false,
    };
    // A survey could only save or delay the object, and listing too many deletions does less harm.
    let survey = SurveyFacts::without_survey(AffectedVolumes::None, Contents::Nothing);
    matches!(deletion.verdict(facts, survey), Verdict::Delete(_))
}

fn earlier_placement_preview(desired: &Desired) -> ObjectPreview {
    let problem = "it belongs to an earlier placement of this name; if its content differs, the hub changes nothing \
                   on this cluster until you run windlass recover";
    refusal_preview(desired, problem.to_owned())
}

/// Says why a delivery would change nothing at all.
fn refusal_preview(desired: &Desired, problem: String) -> ObjectPreview {
    ObjectPreview {
        id: ManifestId {
            kind: OWNER_KIND.to_owned(),
            name: desired.work_name.clone(),
            ..ManifestId::default()
        },
        problem: Some(problem),
        ..ObjectPreview::default()
    }
}

//! An agent's report on a desired state. It is the apply engine's [`Report`], abridged to what a status can show, so
//! the hub computes the same status as in push mode.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::{DynamicObject, ObjectMeta};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::placement::EnvelopeIdentifier;
use windlass_objects::availability::Availability;
use windlass_objects::cause::Diagnosis;
use windlass_objects::deletion::{Cause, Permit};
use windlass_objects::differences::{DiffKind, FieldDiffs, ObjectDiff};
use windlass_objects::manifest::{Manifest, ManifestId, Problem};
use windlass_objects::report::ManifestOutcome;
use windlass_objects::revision::Revision;
use windlass_objects::sync::{Findings, Report, State, SyncedObjects};
use windlass_status::digest::Digest;

use super::question::Question;
use super::{run_length_decode, run_length_encode};
use crate::lists::LIMIT;

/// An agent's report on a placement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AgentReport {
    /// Digest of the text of the desired state that the report is about.
    pub order: Digest,
    /// The result of the last attempt.
    pub state: State<Results>,
    /// What the agent must know to continue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub question: Option<Question>,
    /// The last PersistentVolumeClaims that the agent has deleted for this desired state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted_claims: Vec<Deleted>,
    /// The version that is applied completely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running: Option<Revision>,
    /// In a report with hooks: the version whose delivery has begun and not ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partial: Option<Revision>,
    /// The agent can't read values that the desired state refers to, so the hub must write them again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_values: bool,
    #[serde(flatten)]
    pub findings: Findings,
}

impl AgentReport {
    /// Creates a report.
    #[must_use]
    pub fn new(order: Digest, state: State<Results>) -> Self {
        Self {
            order,
            state,
            question: None,
            deleted_claims: Vec::new(),
            running: None,
            partial: None,
            lacks_values: false,
            findings: Findings::default(),
        }
    }

    /// The engine's report, from the manifests that the agent of a cluster was sent.
    #[must_use]
    pub fn into_report(mut self, cluster: &str, sent: &[Arc<Manifest>]) -> Report {
        let unfit = || State::Unsupported(unreadable_report_message(cluster));
        let expand = |results: Results| results.expand(sent).map_or_else(unfit, State::Delivered);
        self.findings
            .retain_placed(|id| sent.iter().any(|it| it.id == *id));
        Report {
            state: self.state.and_then(expand),
            findings: self.findings,
            retry: None,
        }
    }

    /// The value of `status.report`.
    #[must_use]
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// What a binding says about a report that is damaged, or that doesn't fit its desired state.
#[must_use]
pub fn unreadable_report_message(cluster: &str) -> String {
    format!(
        "the hub can't read the report of the agent of cluster {cluster}; run the same release on both"
    )
}

/// An object that an agent has deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deleted {
    /// The object.
    pub id: ManifestId,
    /// The object's UID.
    pub uid: String,
    /// Why the object was deleted.
    pub cause: Cause,
}

impl Deleted {
    /// The records of all claims that a deletion takes with it.
    pub fn for_volume_claims(permit: &Permit) -> impl Iterator<Item = Self> {
        permit.deleted_volume_claims().map(|(id, uid)| Self {
            id: id.clone(),
            uid: uid.to_owned(),
            cause: permit.cause(),
        })
    }
}

/// The results for the objects of a version. A status lists at most [`LIMIT`] objects and counts the others, so only
/// that many of each sort have details.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Results {
    /// One result per manifest, as series of equal entries.
    objects: Vec<(usize, AgentObjectResult)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    differences: Vec<AgentObjectDiff>,
    /// Objects that are no longer desired but still exist, with the reason; sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    leftovers: Vec<String>,
    /// The leftovers that are stuck.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    stuck: Vec<(ManifestId, String)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    diagnoses: Vec<(ManifestId, Diagnosis)>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct AgentObjectResult {
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<Problem>,
    #[serde(skip_serializing_if = "Option::is_none")]
    available: Option<Availability>,
    /// Only for an object that has failed, or whose status is copied.
    #[serde(skip_serializing_if = "Option::is_none")]
    generation: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<Value>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct AgentObjectDiff {
    id: ManifestId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    envelope: Option<EnvelopeIdentifier>,
    kind: DiffKind,
    generation: Option<i64>,
    fields: FieldDiffs,
}

impl AgentObjectResult {
    fn of(outcome: &ManifestOutcome, with_status: bool) -> Self {
        let live = outcome.live.as_ref().filter(|_| with_status);
        let status = live.and_then(|live| live.data.get("status").cloned());
        let mut object = Self {
            problem: outcome.problem.clone(),
            available: outcome.available.clone(),
            generation: None,
            status,
        };
        if object.failure_message_mut().is_some() || object.status.is_some() {
            object.generation = Some(outcome.generation).filter(|it| *it != 0);
        }
        object
    }

    /// The message of a failure, and a number for its sort.
    fn failure_message_mut(&mut self) -> Option<(&mut String, usize)> {
        match (&mut self.problem, &mut self.available) {
            (Some(problem), _) => Some((&mut problem.message, 0)),
            (_, Some(Availability::NotYet(why))) => Some((why, 1)),
            (_, Some(Availability::Failed(why))) => Some((why, 2)),
            _ => None,
        }
    }
}

impl Results {
    /// Summarizes what the apply engine has returned. `with_statuses`: the hub copies the objects' statuses.
    #[must_use]
    pub fn new(objects: &SyncedObjects, with_statuses: bool) -> Self {
        let (mut leftovers, mut stuck) = (objects.leftovers.clone(), objects.stuck.clone());
        let messages = stuck.iter_mut().map(|(_, why)| why).skip(LIMIT);
        let others = leftovers.iter_mut().skip(LIMIT);
        messages.chain(others).for_each(String::clear);
        Self {
            objects: run_length_encode(object_results(&objects.manifests, with_statuses)),
            differences: abridge_differences(&objects.differences),
            leftovers,
            stuck,
            diagnoses: objects.diagnoses.clone().into_iter().collect(),
        }
    }

    /// Reverses [`Self::new`]; none if the desired state has another number of manifests.
    pub(super) fn expand(self, ordered: &[Arc<Manifest>]) -> Option<SyncedObjects> {
        Some(SyncedObjects {
            manifests: self.manifests(ordered)?,
            differences: self.differences(ordered),
            leftovers: self.leftovers,
            stuck: self.stuck,
            diagnoses: self.diagnoses.into_iter().collect(),
        })
    }

    fn manifests(&self, ordered: &[Arc<Manifest>]) -> Option<Vec<ManifestOutcome>> {
        let outcome = |(manifest, object): (&Arc<Manifest>, &AgentObjectResult)| {
            let live = object.status.as_ref().map(|status| DynamicObject {
                types: None,
                metadata: ObjectMeta {
                    generation: object.generation,
                    ..ObjectMeta::default()
                },
                data: json!({ "status": status }),
            });
            ManifestOutcome {
                id: manifest.id.clone(),
                envelope: manifest.envelope.clone(),
                problem: object.problem.clone(),
                available: object.available.clone(),
                generation: object.generation.unwrap_or_default(),
                live: live.map(Arc::new),
            }
        };
        let objects = run_length_decode(&self.objects, ordered.len())?;
        Some(ordered.iter().zip(objects).map(outcome).collect())
    }

    /// The objects that have drifted or differ. An agent can write anything, so only those of the desired state count.
    fn differences(&self, ordered: &[Arc<Manifest>]) -> Vec<ObjectDiff> {
        if self.differences.is_empty() {
            return Vec::new();
        }
        // Of two manifests for one object, the first counts. A pack does not tell the agent its envelopes.
        let placed = ordered.iter().rev().map(|it| (&it.id, &it.envelope));
        let envelopes: BTreeMap<&ManifestId, _> = placed.collect();
        let diff = |it: &AgentObjectDiff| {
            Some(ObjectDiff {
                id: it.id.clone(),
                envelope: Option::clone(envelopes.get(&it.id)?),
                kind: it.kind,
                generation: it.generation,
                fields: Arc::new(it.fields.clone()),
            })
        };
        self.differences.iter().filter_map(diff).collect()
    }
}

/// The results of manifests, with messages only for the failures that a status can list.
fn object_results(manifests: &[ManifestOutcome], with_statuses: bool) -> Vec<AgentObjectResult> {
    let object = |outcome| AgentObjectResult::of(outcome, with_statuses);
    let mut objects: Vec<AgentObjectResult> = manifests.iter().map(object).collect();
    let mut sorted: Vec<_> = manifests.iter().zip(&mut objects).collect();
    sorted.sort_by(|a, b| a.0.id.cmp(&b.0.id));
    let mut listed = [0; 3];
    for (_, object) in sorted {
        if let Some((message, sort)) = object.failure_message_mut() {
            listed[sort] += 1;
            if listed[sort] > LIMIT {
                message.clear();
                object.generation = object.generation.filter(|_| object.status.is_some());
            }
        }
    }
    objects
}

/// The differences, with all their fields only for the objects that a status can list.
fn abridge_differences(differences: &[ObjectDiff]) -> Vec<AgentObjectDiff> {
    let mut sorted: Vec<&ObjectDiff> = differences.iter().collect();
    sorted.sort_by(|a, b| a.id.cmp(&b.id));
    let (mut drifts, mut diffs) = (0, 0);
    let abridge = |it: &ObjectDiff| {
        let listed = match it.kind {
            DiffKind::Drift => &mut drifts,
            DiffKind::Diff => &mut diffs,
        };
        *listed += 1;
        let mut fields = (*it.fields).clone();
        if *listed > LIMIT {
            // One path keeps the object among those that differ.
            fields.listed.truncate(1);
            for field in &mut fields.listed {
                (field.value_in_hub, field.value_in_member) = (None, None);
            }
        }
        AgentObjectDiff {
            id: it.id.clone(),
            envelope: it.envelope.as_deref().cloned(),
            kind: it.kind,
            generation: it.generation,
            fields,
        }
    };
    sorted.into_iter().map(abridge).collect()
}

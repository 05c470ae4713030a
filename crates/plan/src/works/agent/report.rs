//! An agent's report on a desired state. It has everything that the apply engine returns in push mode, so the hub
//! computes the same status from it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::{DynamicObject, ObjectMeta};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::collections::StableSort;
use windlass_api::placement::EnvelopeIdentifier;
use windlass_render::availability::Availability;
use windlass_render::cause::{Diagnoses, Diagnosis};
use windlass_render::chart_crds::KeptCrd;
use windlass_render::data::DataReport;
use windlass_render::deletion::{Cause, Permit};
use windlass_render::differences::{DiffKind, FieldDiffs, ObjectDiff};
use windlass_render::found::FoundCopy;
use windlass_render::hooks::HookReport;
use windlass_render::manifest::{Manifest, ManifestId, Problem};
use windlass_render::outdated_pods::OutdatedPods;
use windlass_render::replicas::ReplicaReport;
use windlass_render::report::ManifestOutcome;
use windlass_render::revision::{Kept, Revision};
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
    pub state: State,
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
    /// What the attempt has learned about the placement's data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataReport>,
    /// What the cluster runs, if replicas are divided or a workload is not available.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<ReplicaReport>,
    /// The state of the version's hooks, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooks: Option<HookReport>,
    /// The related objects of the desired state that the cluster lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<ManifestId>,
    /// The workloads whose Pods keep an old value of a ConfigMap or Secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub old_values: Vec<ManifestId>,
    /// The available workloads that keep Pods of an earlier version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated_pods: Vec<OutdatedPods>,
    /// The placed objects that the cluster's own Argo CD or Flux tracks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tracked: Vec<ManifestId>,
    /// The CRDs that stay although the chart's have more.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_crds: Vec<KeptCrd>,
    /// The first custom resource that has no status although its kind has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_status: Option<ManifestId>,
    /// The copy that the desired state may not replace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found: Option<FoundCopy>,
}

impl AgentReport {
    /// Creates a report.
    #[must_use]
    pub const fn new(order: Digest, state: State) -> Self {
        Self {
            order,
            state,
            question: None,
            deleted_claims: Vec::new(),
            running: None,
            partial: None,
            data: None,
            replicas: None,
            hooks: None,
            missing: Vec::new(),
            old_values: Vec::new(),
            outdated_pods: Vec::new(),
            tracked: Vec::new(),
            kept_crds: Vec::new(),
            without_status: None,
            found: None,
        }
    }

    /// The value of `status.report`.
    #[must_use]
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// The result of an agent's attempt to carry out a desired state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum State {
    /// The agent has applied or compared the objects.
    Delivered(Results),
    /// The cluster keeps a version that the hub does not know.
    Kept(Kept),
    /// Why the agent has changed nothing.
    Unsupported(String),
    /// The member has rejected a request, with this message.
    Rejected(String),
    /// The member did not answer, with this message.
    Unreachable(String),
    /// The removal makes progress, and waits for these objects.
    Removing(Vec<String>),
    /// The removal is blocked by these objects.
    Blocked(Vec<String>),
    /// No placed object is left.
    Removed,
    /// The objects belong to another placement of the same name, so they stay.
    OtherPlacement,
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
    /// The record of a deletion, if its object is a PersistentVolumeClaim.
    #[must_use]
    pub fn claim(permit: &Permit) -> Option<Self> {
        (permit.id().kind == "PersistentVolumeClaim").then(|| Self {
            id: permit.id().clone(),
            uid: permit.uid().unwrap_or_default().to_owned(),
            cause: permit.cause(),
        })
    }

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
    pub leftovers: Vec<String>,
    /// The leftovers that are stuck.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stuck: Vec<(ManifestId, String)>,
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
    pub fn new(
        manifests: &[ManifestOutcome],
        differences: &[ObjectDiff],
        diagnoses: &Diagnoses,
        with_statuses: bool,
    ) -> Self {
        let diagnoses = diagnoses.iter().map(|(id, it)| (id.clone(), it.clone()));
        Self {
            objects: run_length_encode(object_results(manifests, with_statuses)),
            differences: abridge_differences(differences),
            diagnoses: diagnoses.collect(),
            ..Self::default()
        }
    }

    /// Sets the objects that are no longer desired but still exist.
    #[must_use]
    pub fn with_leftovers(mut self, all: &[String], stuck: &[(ManifestId, String)]) -> Self {
        (self.leftovers, self.stuck) = (all.to_vec(), stuck.to_vec());
        let messages = self.stuck.iter_mut().map(|(_, why)| why).skip(LIMIT);
        let others = self.leftovers.iter_mut().skip(LIMIT);
        messages.chain(others).for_each(String::clear);
        self
    }

    /// The result for each manifest of the desired state; none if their numbers differ.
    #[must_use]
    pub fn manifests(&self, ordered: &[Arc<Manifest>]) -> Option<Vec<ManifestOutcome>> {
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
    #[must_use]
    pub fn differences(&self, ordered: &[Arc<Manifest>]) -> Vec<ObjectDiff> {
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

    /// Why workloads are not available.
    #[must_use]
    pub fn diagnoses(&self) -> Diagnoses {
        self.diagnoses.iter().cloned().collect()
    }
}

/// The results of manifests, with messages only for the failures that a status can list.
fn object_results(manifests: &[ManifestOutcome], with_statuses: bool) -> Vec<AgentObjectResult> {
    let object = |outcome| AgentObjectResult::of(outcome, with_statuses);
    let mut objects: Vec<AgentObjectResult> = manifests.iter().map(object).collect();
    let mut sorted: Vec<_> = manifests.iter().zip(&mut objects).collect();
    sorted.stable_sort_by(|a, b| a.0.id.cmp(&b.0.id));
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
    sorted.stable_sort_by(|a, b| a.id.cmp(&b.id));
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

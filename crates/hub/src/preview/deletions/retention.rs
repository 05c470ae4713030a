//! What a cluster's report about data means for the objects that a change drops. Pure.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::registry::keys::{DELETE_RETAINED, KEEP};
use windlass_api::scoped::{Binding, Placement};
use windlass_plan::catalog::Listed;
use windlass_plan::content::Content;
use windlass_plan::removal::{self, causes};
use windlass_plan::works::agent::DeliveryKind;
use windlass_plan::works::retain::{contains, may_own_unseen_claims};
use windlass_render::data::{
    AffectedVolumes, DEFAULT_RETENTION, DataRecord, DataRetention, RetainedObject, deadline_text,
    retention_advice,
};
use windlass_render::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts, SurveyedFact,
};
use windlass_render::deletion::{Cause, Hold, Protection, Rollout, Verdict, is_container};
use windlass_render::generated::GeneratedFields;
use windlass_render::manifest::{Manifest, ManifestId};

use super::versionless_id;

/// What the hub knows about the data on one cluster.
pub(super) struct ClusterDataState {
    pub delivery: DeliveryKind,
    record: DataRecord,
    placement: Arc<Placement>,
    binding: Arc<Binding>,
    now: Timestamp,
}

impl ClusterDataState {
    pub(super) fn of(
        placement: &Arc<Placement>,
        binding: &Arc<Binding>,
        delivery: DeliveryKind,
        now: Timestamp,
    ) -> Self {
        Self {
            delivery,
            record: DataRecord::of(binding),
            placement: Arc::clone(placement),
            binding: Arc::clone(binding),
            now,
        }
    }

    /// The objects that the cluster retains already.
    pub(super) fn retained(&self) -> &[RetainedObject] {
        &self.record.retained
    }

    fn find_retained(&self, id: &ManifestId) -> Option<&RetainedObject> {
        let id = id.any_version();
        self.retained().iter().find(|it| it.id.any_version() == id)
    }

    pub(super) fn retention(&self, id: &ManifestId, cause: Cause) -> DataRetention {
        let begun = self
            .find_retained(id)
            .map(|it| it.until.duration_since(it.since).unsigned_abs());
        let length = begun.or(self.record.retention_seconds.map(Duration::from_secs));
        let length = length.unwrap_or(DEFAULT_RETENTION);
        removal::data_retention(cause, Some(&self.placement), &self.binding, length)
    }

    /// The objects on the hub whose deletion would keep a retention from beginning. `versions` are the placement's, the
    /// newest first.
    pub(crate) fn hub_source_objects(
        &self,
        id: &ManifestId,
        cause: Cause,
        versions: &[&Content],
    ) -> Vec<ManifestId> {
        if self.record.volumes_of(id) != AffectedVolumes::Bound || self.find_retained(id).is_some()
        {
            return Vec::new();
        }
        let mut origins = causes::hub_source_objects(id, cause, self.retention(id, cause));
        origins.retain(|origin| {
            let mut all = versions.iter().flat_map(|it| it.manifests.iter());
            let last = all.find(|it| versionless_id(&it.id) == versionless_id(origin));
            last.is_some_and(|it| Listed::of(it).was_on_hub())
        });
        origins
    }

    /// What would be deleted with an object. `staying` are the dropped objects that are not deleted before it.
    pub(crate) fn volumes(&self, manifest: &Manifest, staying: &[&ManifestId]) -> AffectedVolumes {
        let of = |id: &ManifestId| {
            self.find_retained(id)
                .map_or_else(|| self.record.volumes_of(id), |_| AffectedVolumes::Bound)
        };
        let own = of(&manifest.id);
        // Only the apply engine reports what a Namespace holds.
        if self.delivery != DeliveryKind::KubeFleetAgent || !is_container(&manifest.id) {
            return own;
        }
        let inside = staying.iter().copied().filter(|id| contains(manifest, id));
        inside.map(of).fold(own, AffectedVolumes::max)
    }

    /// Whether an object has generated values, and its namespace has a bound claim.
    fn is_generated_beside_data(&self, manifest: &Manifest) -> bool {
        let mut bound = self
            .record
            .holders
            .iter()
            .filter(|it| it.volumes == AffectedVolumes::Bound);
        GeneratedFields::of(&manifest.object).is_some()
            && manifest.id.namespace.as_deref().is_some_and(|name| {
                bound.any(|it| {
                    it.id.namespace == manifest.id.namespace
                        || it.id == ManifestId::of_namespace(name)
                })
            })
    }

    /// The facts that the cluster is expected to find at the end of the rollout.
    pub(crate) fn deletion_facts<'a>(
        &self,
        placement: &'a ObjectKey,
        manifest: &'a Manifest,
        hub: HubFacts,
        mut survey: SurveyFacts,
    ) -> DeletionFacts<'a> {
        let has_engine = self.delivery != DeliveryKind::KubeFleetAgent;
        if has_engine && hub.spares_generated_values() && self.is_generated_beside_data(manifest) {
            survey.volumes = SurveyedFact::Known(AffectedVolumes::Bound);
        }
        let (id, retained) = (&manifest.id, self.find_retained(&manifest.id));
        let mut object = ObjectFacts::of(id, &manifest.object);
        // The annotation is on the live object, not in the manifest.
        object.retained_since = retained.map(|it| it.since);
        DeletionFacts {
            object,
            placement,
            protection: Protection::of(&self.placement),
            serves_retained: !has_engine && hub.is_deleted_by_tool() && may_own_unseen_claims(id),
            hub,
            // A plan reads no cluster.
            owners: OwnerFacts::ASSUMED,
            survey,
            // These only delay a deletion, and a plan shows the result.
            rollout: Rollout::Available,
            may_go_first: false,
            has_dependents: false,
            now: self.now,
        }
    }
}

/// The retention of an object on one or more clusters.
#[derive(Clone, Copy)]
pub(super) struct RetentionSpan {
    /// The latest start; none if the retention has not begun.
    since: Option<Timestamp>,
    /// The first deadline.
    pub until: Timestamp,
}

impl RetentionSpan {
    pub(super) const fn of(verdict: &Verdict) -> Option<Self> {
        match *verdict {
            Verdict::Retain { until, .. } => Some(Self { since: None, until }),
            Verdict::Hold(Hold::Retained { since, until }) => Some(Self {
                since: Some(since),
                until,
            }),
            _ => None,
        }
    }

    pub(super) fn merge(self, other: Self) -> Self {
        Self {
            since: self.since.max(other.since),
            until: self.until.min(other.until),
        }
    }

    /// The deadline, how to keep the object, and how to delete it sooner. Completes "it is retained".
    pub(super) fn explain(self) -> String {
        let until = deadline_text(self.until);
        match self.since {
            Some(since) => format!("until {until}; {}", retention_advice(since)),
            // The time that confirms a deletion is not known before the retention begins.
            None => format!(
                "until {until} at the earliest; to keep it, place it there again by then, or annotate it on the \
                 cluster with {KEEP}=true; to delete it sooner, with its data, annotate the placement with \
                 {DELETE_RETAINED}=TIME, as its condition DataRetained will say"
            ),
        }
    }
}

//! What a cluster's report about data means for the objects that a change drops. Pure.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::labels::{DELETE_RETAINED, KEEP};
use windlass_api::scoped::{Binding, Placement};
use windlass_plan::removal;
use windlass_render::data::{DEFAULT_RETENTION, DataRecord, Retained, Retention, Volumes, advice};
use windlass_render::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts,
};
use windlass_render::deletion::{Cause, Contents, Hold, Protection, Rollout, Verdict};
use windlass_render::manifest::{Manifest, ManifestId};

/// What the hub knows about the data on one cluster.
pub(super) struct Data {
    record: DataRecord,
    placement: Arc<Placement>,
    binding: Arc<Binding>,
    now: Timestamp,
}

impl Data {
    pub fn of(placement: &Arc<Placement>, binding: &Arc<Binding>, now: Timestamp) -> Self {
        Self {
            record: DataRecord::of(binding),
            placement: Arc::clone(placement),
            binding: Arc::clone(binding),
            now,
        }
    }

    /// The objects that the cluster retains already.
    pub fn retained(&self) -> &[Retained] {
        &self.record.retained
    }

    fn find(&self, id: &ManifestId) -> Option<&Retained> {
        let id = id.any_version();
        self.retained().iter().find(|it| it.id.any_version() == id)
    }

    pub fn retention(&self, id: &ManifestId, cause: Cause) -> Retention {
        let begun = self
            .find(id)
            .map(|it| it.until.duration_since(it.since).unsigned_abs());
        let length = begun.or(self.record.retention_seconds.map(Duration::from_secs));
        let length = length.unwrap_or(DEFAULT_RETENTION);
        removal::retention(cause, Some(&self.placement), &self.binding, length)
    }

    /// Whether a retention would begin for an object, but not if a person has deleted it on the hub.
    pub fn depends_on_hub(&self, id: &ManifestId, cause: Cause) -> bool {
        cause == Cause::Removed
            && self.record.volumes_of(id) == Volumes::Bound
            && self.find(id).is_none()
            && matches!(self.retention(id, cause), Retention::Limited { .. })
    }

    /// The facts that the cluster is expected to find at the end of the rollout.
    pub fn facts<'a>(
        &self,
        placement: &'a ObjectKey,
        manifest: &'a Manifest,
        hub: HubFacts,
        contents: Contents,
    ) -> DeletionFacts<'a> {
        let (id, retained) = (&manifest.id, self.find(&manifest.id));
        let volumes = retained.map_or_else(|| self.record.volumes_of(id), |_| Volumes::Bound);
        let mut object = ObjectFacts::of(id, &manifest.object);
        // The annotation is on the live object, not in the manifest.
        object.retained_since = retained.map(|it| it.since);
        DeletionFacts {
            object,
            placement,
            protection: Protection::of(&self.placement),
            hub,
            // A plan reads no cluster.
            owners: OwnerFacts::ASSUMED,
            survey: SurveyFacts::assumed(volumes, contents),
            // These only delay a deletion, and a plan shows the result.
            rollout: Rollout::Available,
            may_go_first: false,
            has_dependents: false,
            serves_retained: false,
            now: self.now,
        }
    }
}

/// The objects on the hub whose deletion by a person skips the retention of a manifest: the object itself, unless it is
/// in an envelope, and its Namespace. The namespace of an object in a cluster-wide envelope may never have existed there.
pub(super) fn origins(manifest: &Manifest) -> Vec<ManifestId> {
    let (id, envelope) = (&manifest.id, manifest.envelope.as_ref());
    let is_on_hub = |name: &&String| envelope.is_none_or(|it| it.namespace.as_ref() == Some(name));
    let namespace = id
        .namespace
        .iter()
        .filter(is_on_hub)
        .map(|name| ManifestId::of_namespace(name));
    namespace
        .chain(envelope.is_none().then(|| id.clone()))
        .collect()
}

/// The retention of an object on one or more clusters.
#[derive(Clone, Copy)]
pub(super) struct Span {
    /// The latest start; none if the retention has not begun.
    since: Option<Timestamp>,
    /// The first deadline.
    pub until: Timestamp,
}

impl Span {
    pub const fn of(verdict: &Verdict) -> Option<Self> {
        match *verdict {
            Verdict::Retain { until, .. } => Some(Self { since: None, until }),
            Verdict::Hold(Hold::Retained { since, until }) => Some(Self {
                since: Some(since),
                until,
            }),
            _ => None,
        }
    }

    pub fn with(self, other: Self) -> Self {
        Self {
            since: self.since.max(other.since),
            until: self.until.min(other.until),
        }
    }

    /// The deadline, how to keep the object, and how to delete it sooner. Completes "it is retained".
    pub fn explain(self) -> String {
        let until = self.until;
        match self.since {
            Some(since) => format!("until {until}; {}", advice(since)),
            // The time that confirms a deletion is not known before the retention begins.
            None => format!(
                "until {until} at the earliest; to keep it, place it there again by then, or annotate it on the \
                 cluster with {KEEP}=true; to delete it sooner, with its data, annotate the placement with \
                 {DELETE_RETAINED}=TIME, as its condition DataRetained will say"
            ),
        }
    }
}

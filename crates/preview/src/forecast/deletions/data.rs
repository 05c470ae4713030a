//! What a cluster's report about data means for the objects that a change drops. Pure.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_objects::data::{AffectedVolumes, DataRecord};
use windlass_objects::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts,
};
use windlass_objects::deletion::{Cause, Protection, Rollout, is_container};
use windlass_objects::generated::GeneratedFields;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::volumes::is_claim_of;
use windlass_plan::removal;
use windlass_plan::works::agent::DeliveryKind;
use windlass_plan::works::retain::{contains, declared_data, may_own_unseen_claims};

/// Whether an object is the StatefulSet of a claim. With KubeFleet's agent, the claim has a name such as `data-db-*`.
pub(super) fn has_created(set: &Manifest, claim: &ManifestId) -> bool {
    is_claim_of(&set.id, &set.object, claim) || declared_data(set).contains(claim)
}

/// What the hub knows about the data on one cluster.
pub(super) struct ClusterDataState {
    pub delivery: DeliveryKind,
    record: DataRecord,
    placement: Arc<Placement>,
    binding: Arc<Binding>,
    /// The cluster, if it leaves the fleet.
    cluster: Option<MemberCluster>,
}

impl ClusterDataState {
    pub(super) fn of(
        placement: &Arc<Placement>,
        binding: &Arc<Binding>,
        cluster: &MemberCluster,
    ) -> Self {
        Self {
            delivery: DeliveryKind::of(cluster),
            record: DataRecord::of(binding),
            placement: Arc::clone(placement),
            binding: Arc::clone(binding),
            cluster: cluster
                .metadata
                .deletion_timestamp
                .is_some()
                .then(|| cluster.clone()),
        }
    }

    pub(super) fn claims(&self) -> &[ManifestId] {
        &self.record.claims
    }

    pub(super) fn deletes_data(&self, cause: Cause) -> bool {
        removal::deletes_data(cause, &self.placement, &self.binding, self.cluster.as_ref())
    }

    /// What would be deleted with an object. `staying` are the dropped objects that are not deleted before it.
    pub(crate) fn volumes(&self, manifest: &Manifest, staying: &[&ManifestId]) -> AffectedVolumes {
        let own = self.record.volumes_of(&manifest.id);
        // Only the apply engine reports what a Namespace holds.
        if self.delivery != DeliveryKind::KubeFleetAgent || !is_container(&manifest.id) {
            return own;
        }
        let inside = staying.iter().filter(|id| contains(manifest, id));
        inside
            .map(|id| self.record.volumes_of(id))
            .fold(own, AffectedVolumes::max)
    }

    /// Whether an object has generated values, and its namespace has a bound claim.
    fn is_generated_beside_data(&self, manifest: &Manifest) -> bool {
        let Some(name) = manifest.id.namespace.as_deref() else {
            return false;
        };
        let mut claims = self.record.claims.iter();
        GeneratedFields::of(&manifest.object).is_some()
            && (claims.any(|it| it.namespace == manifest.id.namespace)
                || self.record.volumes_of(&ManifestId::of_namespace(name))
                    == AffectedVolumes::Bound)
    }

    /// The facts that the cluster is expected to find at the end of the rollout.
    pub(crate) fn deletion_facts<'a>(
        &self,
        placement: &'a ObjectKey,
        manifest: &'a Manifest,
        hub: HubFacts,
        survey: SurveyFacts,
    ) -> DeletionFacts<'a> {
        let is_blind = self.delivery == DeliveryKind::KubeFleetAgent;
        DeletionFacts {
            object: ObjectFacts::of(&manifest.id, &manifest.object),
            placement,
            protection: Protection::of(&self.placement),
            serves_left: is_blind && may_own_unseen_claims(&manifest.id, &hub)
                || !hub.deletes_data && self.is_generated_beside_data(manifest),
            hub,
            // A plan reads no cluster.
            owners: OwnerFacts::ASSUMED,
            survey,
            // These only delay a deletion, and a plan shows the result.
            rollout: Rollout::Available,
            may_go_first: false,
            has_dependents: false,
        }
    }
}

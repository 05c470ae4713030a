//! Handles what stays on a cluster because the hub has no proof that a user wants it changed or removed: a version that
//! this hub does not know (see `windlass_objects::revision`), and the objects of a binding that was deleted by mistake.

use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::names::member_namespace;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_objects::revision::{Kept, Known, Revision, Unknown};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::kept::{explain, kept_record, reason_of};
use windlass_plan::binding_status::report::desired_digest;
use windlass_plan::content::Content;
use windlass_plan::record::{FAILED_OVER, REPLACE_VERSION};
use windlass_plan::removal::Unproven;
use windlass_status::digest::Digest;

use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;

impl Delivery {
    /// The hub's records of a placement, for deciding whether the hub knows the version that a cluster runs.
    pub(super) fn known_versions(&self, sending: &PreparedDelivery<'_>) -> Known {
        let (binding, placement, content) = (sending.binding, sending.placement, &sending.content);
        let observed = binding.status.as_ref();
        let observed = observed.and_then(|status| status.observed_digest.as_deref());
        // If the status already reports this digest, the version is known. Otherwise, the cluster may have recorded the
        // same content under a hash in another format.
        let equal = if observed.is_some_and(|observed| sending.digest.is(observed)) {
            Vec::new()
        } else {
            content
                .hashes
                .all()
                .map(|hash| desired_digest(binding, &hash.to_string(), sending.effect))
                .to_vec()
        };
        let groups = self.world.groups_of(&content.placement);
        Known {
            wanted: Revision {
                placement_uid: placement.uid().unwrap_or_default(),
                index: content.index,
                hash: content.hash.clone(),
                binding: binding.uid().unwrap_or_default(),
                generation: binding.metadata.generation.unwrap_or_default(),
            },
            equal,
            snapshots: groups.hashes(),
            created: placement.creation_timestamp().map(|time| time.0),
            reported: binding.state().reported_since,
            accepted: self.replaceable_version(binding, placement, content),
            kept: kept_record(binding).map(str::to_owned),
        }
    }

    /// The version on the cluster that a user allows the hub to replace. None until the current rollout or update run
    /// has reached the binding: until then it may ask for an older version, for example after a restore, and that
    /// must not reach the cluster.
    pub(super) fn replaceable_version(
        &self,
        binding: &Binding,
        placement: &Placement,
        content: &Content,
    ) -> Option<String> {
        let accepted = REPLACE_VERSION.get(binding)?;
        let stays = match placement.uses_runs() {
            false => {
                let latest = self.world.groups_of(&content.placement).newest();
                latest.is_none_or(|latest| latest.index == content.index)
            }
            true => self
                .world
                .runs
                .all_open_runs_use_snapshot(&content.placement, content.index),
        };
        stays.then_some(accepted)
    }

    /// Reports that the cluster keeps its version. The hub checks again when that version, the placement or the
    /// binding changes.
    pub(super) async fn report_kept_version(
        &self,
        binding: &Binding,
        content: &Content,
        digest: Digest,
        kept: &Kept,
    ) -> Result<Next, ApiError> {
        let is_new = kept_record(binding) != Some(&*kept.record);
        let message = explain(binding, &content.placement, kept);
        if is_new {
            self.world
                .observer
                .kept(binding, reason_of(kept.why), &message);
        }
        let about = About::Refused(digest, content);
        self.write_status(binding, about, |report| report.version_kept(kept, message))
            .await?;
        Ok(Next::Event)
    }

    /// Whether somebody has deleted the Namespace of a binding. The objects in it are deleted in any order, so a
    /// binding may be deleted before its placement.
    pub(super) async fn is_namespace_deleted(&self, binding: &Binding) -> Result<bool, ApiError> {
        let Some(name) = &binding.metadata.namespace else {
            return Ok(false);
        };
        let namespace: Option<Namespace> = self.writer.get(None, name).await?;
        Ok(namespace.is_some_and(|namespace| namespace.metadata.deletion_timestamp.is_some()))
    }

    /// Removes the finalizer of a deleted binding, and leaves the objects that it placed unchanged.
    pub(super) async fn finalize_keeping_objects(
        &self,
        binding: &Binding,
        placement: &ObjectKey,
        why: Unproven,
    ) -> Result<Next, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let known = self.world.cluster(cluster);
        let kind = known.map(|known| self.members.delivery_kind(&known));
        let list =
            "to list the remaining objects, or to delete them and their data: windlass orphans";
        let orphans = match kind {
            None | Some(DeliveryKind::Push) => list.to_owned(),
            Some(DeliveryKind::WindlassAgent) => {
                format!("{list} --cluster {cluster} --member-context CONTEXT")
            }
            Some(DeliveryKind::KubeFleetAgent) => format!(
                "to delete the remaining objects and their data, delete the Works of {placement} in namespace {}",
                member_namespace(cluster)
            ),
        };
        let (reason, note) = match why {
            Unproven::Selected
                if FAILED_OVER.is_set(binding) && !self.has_successor(binding, placement) =>
            {
                (
                    reasons::STILL_SELECTED,
                    format!(
                        "The binding was deleted while cluster {cluster} was failed over; the resources of placement \
                     {placement} stay there, and get no updates unless it selects the cluster again; {orphans}"
                    ),
                )
            }
            Unproven::Selected => (
                reasons::STILL_SELECTED,
                format!(
                    "The binding was deleted, but placement {placement} still selects cluster {cluster}; the placed \
                     resources stay, and the next binding for the cluster takes them over"
                ),
            ),
            Unproven::NoPlacement => (
                reasons::NO_PLACEMENT,
                format!(
                    "The binding was deleted, but placement {placement} does not exist, and the hub has no record \
                     that somebody deleted it; the resources placed on cluster {cluster} stay; {orphans}"
                ),
            ),
            Unproven::OtherPlacement => (
                reason_of(Unknown::Placement),
                format!(
                    "The objects on cluster {cluster} belong to an earlier placement {placement} or to another hub, and this \
                     placement never replaced them; they stay; {orphans}"
                ),
            ),
        };
        if kind == Some(DeliveryKind::WindlassAgent) && why != Unproven::Selected {
            self.withdraw_desired_state(cluster, placement).await?;
        }
        let next = self.remove_finalizers(binding).await?;
        self.world.observer.kept(binding, reason, &note);
        Ok(next)
    }

    /// Deletes the Works of a placement, so that the Windlass agent leaves its objects alone, as the hub does in push
    /// mode. Works without a desired state stay: they are the only record of what KubeFleet's agent has applied.
    pub(super) async fn withdraw_desired_state(
        &self,
        cluster: &str,
        placement: &ObjectKey,
    ) -> Result<(), ApiError> {
        let mut works = self.world.pull.works_of(cluster, placement);
        let Some(head) = works.iter().position(|work| work.order().is_some()) else {
            return Ok(());
        };
        works.swap(0, head);
        self.pull.withdraw(&works).await
    }
}

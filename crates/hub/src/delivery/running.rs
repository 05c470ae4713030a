//! Finds the version that a cluster runs, and its images. While nothing new is sent to it, the source is its AppliedWork
//! or its Works, so this costs no request.

use kube::ResourceExt;
use windlass_api::binding::{BindingStatus, RunningVersion};
use windlass_api::conditions::{Stage, Status};
use windlass_api::labels;
use windlass_api::names::master_snapshot;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_objects::revision::Revision;
use windlass_plan::binding_status::running::{RecordedIndex, correct};
use windlass_plan::works::meta::{WorkMeta, is_untouched};
use windlass_status::conditions::{find, status};
use windlass_status::defaults::EffectiveApply;

use super::{Delivery, PreparedDelivery, placement_key_of};
use crate::image_sets::RenderedVersion;
use crate::members::DeliveryKind;

impl Delivery {
    /// The version that is sent, with the ID of its images.
    pub(super) fn record_images(&self, sending: &PreparedDelivery<'_>) -> RunningVersion {
        let (world, content) = (&self.world, &sending.content);
        let recorded = world.image_sets.record(RenderedVersion {
            placement: &content.placement,
            cluster: &sending.binding.spec.target_cluster,
            stored: &content.manifests,
            sent: &sending.manifests,
        });
        let version = RunningVersion {
            index: content.index,
            image_set: Some(recorded.id),
        };
        // After a crash between the two statuses, no change of the binding tells the placement about its images.
        let is_unlisted = || {
            let running = sending
                .binding
                .status
                .as_ref()
                .and_then(|it| it.running.as_ref());
            let listed = sending.placement.versions();
            let mut sets = listed.iter().flat_map(|it| &it.image_sets);
            running.is_some_and(|it| it.version == version)
                && sets.all(|it| Some(&it.id) != version.image_set.as_ref())
        };
        if recorded.is_new && is_unlisted() {
            world
                .queues
                .enqueue_for_binding_status(content.placement.clone());
        }
        version
    }

    /// Sets the version that the cluster still runs in a status, if the desired one was not sent or waits for a hook.
    pub(super) fn set_running_version(&self, binding: &Binding, status: &mut BindingStatus) {
        let is_sent = status.state.progress.has_passed(Stage::WorkSynchronized);
        let is_left_alone = (!is_sent || status.state.is_blocked_by_pre_hook())
            && status.kept_version.is_none()
            && binding.metadata.deletion_timestamp.is_none()
            && !EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff();
        if !is_left_alone {
            return;
        }
        let complete = self.recorded_index(binding);
        if let Some(recorded) = complete.filter(|_| !is_sent) {
            correct(binding, status, recorded);
        }
        if let Some(recorded) = self.applied_work_index(binding, complete) {
            let placement = placement_key_of(binding);
            recorded.write_to(
                status,
                &placement.name,
                &self.world.groups_of(&placement).hashes(),
            );
        }
    }

    /// What the cluster's AppliedWork records, if the hub knows. `complete` is from [`Self::recorded_index`].
    fn applied_work_index(
        &self,
        binding: &Binding,
        complete: Option<u64>,
    ) -> Option<RecordedIndex> {
        let (placement, cluster) = (placement_key_of(binding), &binding.spec.target_cluster);
        let partial = match self.members.delivery_kind(&*self.world.cluster(cluster)?) {
            DeliveryKind::KubeFleetAgent => return None,
            _ if complete.is_some() => return complete.map(RecordedIndex::Complete),
            DeliveryKind::Push => {
                let uid = self.world.placements.get(&placement)?.uid()?;
                let (member, parent) = (
                    self.members.get(cluster)?,
                    self.parent_of(cluster, placement.clone()),
                );
                if member.lacks_placement(&parent, &uid) {
                    return Some(RecordedIndex::Nothing);
                }
                member.partial_revision(&parent, &uid)?
            }
            DeliveryKind::WindlassAgent => {
                let works = self.world.pull.works_of(cluster, &placement);
                works.iter().find_map(|work| work.report()?.ok()?.partial)?
            }
        };
        // The record of an earlier binding may be what its removal has left.
        let is_own = binding.uid()?.starts_with(&partial.binding);
        let hashes = self.world.groups_of(&placement).hashes();
        let is_known = hashes.get(&partial.index)?.starts_with(&partial.hash);
        (is_own && is_known).then_some(RecordedIndex::Partial(partial.index))
    }

    /// Names the version on the cluster of a binding that has none yet. It may be there from a binding that was
    /// deleted, or that a restore has undone.
    pub(super) async fn report_running_version(&self, binding: &Binding) -> Result<(), ApiError> {
        let mut status = binding.status.clone().unwrap_or_default();
        let cluster = self.world.cluster(&binding.spec.target_cluster);
        let is_silent = cluster.is_none_or(|it| self.members.is_cluster_unreachable(&it));
        let name = self
            .recorded_index(binding)
            .map(|it| master_snapshot(&placement_key_of(binding).name, it));
        if is_silent || name == status.observed_resource_snapshot_name {
            return Ok(());
        }
        status.observed_resource_snapshot_name = name;

        self.put_status(binding, status, false).await
    }

    /// The snapshot index that the cluster has recorded, if the hub has that snapshot. New snapshots get higher indexes
    /// than those in statuses, so an unknown version would otherwise look like an old one.
    fn recorded_index(&self, binding: &Binding) -> Option<u64> {
        let (placement, cluster) = (placement_key_of(binding), &binding.spec.target_cluster);
        let uid = self.world.placements.get(&placement)?.uid()?;
        let hashes = self.world.groups_of(&placement).hashes();
        let known_index = |revision: Revision| {
            let is_known = hashes.get(&revision.index)?.starts_with(&revision.hash);
            (is_known && revision.placement_uid == uid).then_some(revision.index)
        };
        let works = || self.world.pull.works_of(cluster, &placement);
        match self.members.delivery_kind(&*self.world.cluster(cluster)?) {
            DeliveryKind::Push => {
                let parent = self.parent_of(cluster, placement.clone());
                known_index(self.members.get(cluster)?.applied_revision(&parent, &uid)?)
            }
            DeliveryKind::WindlassAgent => known_index(
                works()
                    .iter()
                    .find_map(|work| work.report()?.ok()?.running)?,
            ),
            DeliveryKind::KubeFleetAgent => {
                let indexes: Option<Vec<u64>> = works()
                    .iter()
                    .map(|work| applied_index(work, &uid))
                    .collect();
                indexes?
                    .into_iter()
                    .max()
                    .filter(|index| hashes.contains_key(index))
            }
        }
    }
}

/// The snapshot index of a Work, if it was written for the placement with `uid` and its agent has applied it.
fn applied_index(work: &WorkMeta, uid: &str) -> Option<u64> {
    let applied = find(&work.status.as_ref()?.conditions, Stage::Applied.as_str())?;
    let is_applied = status(applied) == Status::True
        && applied.observed_generation == work.metadata.generation
        // A removal shrinks a Work, and leaves its index.
        && is_untouched(work)
        && work.mark(keys::PLACEMENT_UID) == Some(uid);
    let index = work.mark(labels::PARENT_SNAPSHOT_INDEX)?.parse().ok();
    index.filter(|_| is_applied)
}

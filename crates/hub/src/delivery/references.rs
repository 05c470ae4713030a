//! Finds out which placements want an object on a cluster before it is deleted ([`windlass_objects::deletion`]).
//!
//! A user who renames a placement applies the new one and deletes the old one at once. So the caches are not enough:
//!
//! 1. Once per change of the asking placement, the hub checks that it has seen all placements that the API server has.
//! 2. It waits until each placement whose selectors can match the object has decided ([`crate::decisions`]).
//! 3. It compares the object with that placement's selection and binding ([`windlass_plan::demand::Stake`]).
//!
//! Whatever fails on the way counts as "undecided", and the object stays for now.

mod placements;
mod successors;
mod watched;

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_cluster::ApiError;
use windlass_member::wants::{Assessment, Wants};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Permit, Protection, Want};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::parent::Parent;
use windlass_plan::catalog::Listed;
use windlass_plan::content::Content;
use windlass_plan::planner::protection::level;
use windlass_plan::removal::{
    causes, deleted_placement, deletes_data, is_data_deletion_requested, skips_delete_hooks,
};

pub(super) use self::watched::LastPlacementCacheCheck;
use super::{Delivery, PreparedDelivery, placement_key_of};

/// The longest delay before the placements are asked again, while one has not decided.
const UNDECIDED_RETRY: Duration = Duration::from_secs(30);

/// Why a binding drops objects from its cluster.
enum DropTrigger {
    /// The binding delivers this content, which lacks the objects.
    Version(Arc<Content>),
    /// The binding is being deleted.
    Removal(Cause),
}

/// Finds out which placements want an object on one cluster, before the object is deleted.
pub(super) struct HubWants {
    delivery: Arc<Delivery>,
    binding: Arc<Binding>,
    placement: ObjectKey,
    occasion: DropTrigger,
    /// The placement, if it is deleted. The cache may lack it: a tool that replaces it drops its finalizer, and its
    /// deletion doesn't wait for an unreachable cluster.
    deleted: Option<Arc<Placement>>,
}

impl Delivery {
    /// Answers for the objects that a deleted binding has placed.
    pub(super) fn wants_for_removal(
        self: &Arc<Self>,
        binding: &Binding,
        placement: Option<&Placement>,
        mode: RemovalMode,
    ) -> Arc<HubWants> {
        Arc::new(HubWants {
            delivery: Arc::clone(self),
            binding: Arc::new(binding.clone()),
            placement: placement_key_of(binding),
            occasion: DropTrigger::Removal(causes::cause(mode, placement, binding)),
            deleted: placement
                .filter(|it| it.metadata.deletion_timestamp.is_some())
                .cloned()
                .map(Arc::new),
        })
    }

    /// Answers for the objects that a version drops.
    pub(super) fn wants_for_version(
        self: &Arc<Self>,
        sending: &PreparedDelivery<'_>,
    ) -> Arc<HubWants> {
        Arc::new(HubWants {
            delivery: Arc::clone(self),
            binding: Arc::clone(sending.binding),
            placement: placement_key_of(sending.binding),
            occasion: DropTrigger::Version(Arc::clone(&sending.content)),
            deleted: None,
        })
    }
}

impl HubWants {
    pub(super) fn skips_delete_hooks(&self) -> bool {
        self.own_placement()
            .is_some_and(|it| skips_delete_hooks(&it))
    }

    /// An earlier app of the same name may have left data, so only a command that has listed that deletes it.
    pub(super) fn removal_deletes_data(&self) -> bool {
        let (DropTrigger::Removal(cause), Some(placement)) = (&self.occasion, self.own_placement())
        else {
            return false;
        };
        let cluster = self.delivery.world.cluster(self.cluster());
        is_data_deletion_requested(*cause, &placement, &self.binding, cluster.as_deref())
    }

    fn deletes_data(&self, cause: Cause) -> bool {
        let cluster = self.delivery.world.cluster(self.cluster());
        let placement = self.own_placement();
        placement.is_some_and(|it| deletes_data(cause, &it, &self.binding, cluster.as_deref()))
    }

    fn own_placement(&self) -> Option<Arc<Placement>> {
        let cached = || self.delivery.world.placements.get(&self.placement);
        self.deleted.clone().or_else(cached)
    }

    fn cluster(&self) -> &str {
        &self.binding.spec.target_cluster
    }

    /// The binding of a placement for this cluster that is not being deleted.
    fn binding_of(&self, placement: &ObjectKey) -> Option<Arc<Binding>> {
        let mut all = self
            .delivery
            .world
            .bindings_to(placement, self.cluster())
            .into_iter();
        all.find(|binding| binding.metadata.deletion_timestamp.is_none())
    }

    fn deletion_cause(&self, id: &ManifestId) -> Cause {
        match &self.occasion {
            DropTrigger::Removal(cause) => *cause,
            DropTrigger::Version(content) => {
                causes::pruning_cause(find_manifest(content, id).map(Arc::as_ref))
            }
        }
    }

    /// What is known without a request. [`Self::complete_assessments`] adds the rest; if that fails, the object counts
    /// as undecided.
    fn cached_assessment(&self, id: &ManifestId) -> HubFacts {
        let cause = self.deletion_cause(id);
        HubFacts {
            cause,
            wants: Vec::new(),
            is_kept: false,
            keeps_inherited: false,
            deletes_data: self.deletes_data(cause),
        }
    }

    async fn complete_assessments(
        &self,
        ids: &[ManifestId],
        all: &mut [HubFacts],
    ) -> Result<(), ApiError> {
        for (id, assessment) in ids.iter().zip(&mut *all) {
            assessment.is_kept = self.has_keep_annotation(id).await?;
        }
        // Every placement leaves a cluster that is purged.
        if matches!(self.occasion, DropTrigger::Removal(Cause::Purged)) {
            return Ok(());
        }
        self.delivery
            .ensure_placements_cached(&self.placement)
            .await?;
        self.add_all_references(ids, all).await?;
        self.add_successor(ids, all).await?;
        for (id, assessment) in ids.iter().zip(all).filter(|(_, it)| it.wants.is_empty()) {
            assessment.keeps_inherited |= self.is_dropped_by_later_version(id).await?;
        }
        Ok(())
    }

    /// Whether the cluster has yet to get the version that drops an object. It has such an object only by an ownership
    /// transfer, and that version may bring its successor.
    async fn is_dropped_by_later_version(&self, id: &ManifestId) -> Result<bool, ApiError> {
        let DropTrigger::Version(content) = &self.occasion else {
            return Ok(false);
        };
        let newest = self.delivery.world.groups_of(&self.placement).newest();
        if newest.is_none_or(|it| it.index <= content.index) || find_manifest(content, id).is_some()
        {
            return Ok(false);
        }
        let contents = &self.delivery.contents;
        let later = contents.last_version(&self.placement, id, |index, _| index > content.index);
        Ok(later.await?.is_some())
    }

    /// Whether the last version of an object on the hub has an annotation that keeps it.
    async fn has_keep_annotation(&self, id: &ManifestId) -> Result<bool, ApiError> {
        let Delivery {
            world,
            contents,
            writer,
            ..
        } = &*self.delivery;
        if self
            .deleted
            .as_ref()
            .is_some_and(|it| deleted_placement::was_kept(it, id))
        {
            return Ok(true);
        }
        // The version that has moved a CRD to a folder `crds/` may never have reached the cluster.
        let is_kept = |listed: &Listed| {
            listed.is_kept || listed.may_be_minimum && self.deletion_cause(id).is_pruning()
        };
        let decision = world.decisions.last(&self.placement);
        let selected =
            decision.and_then(|decision| contents.selected_objects(&self.placement, &decision));
        if let Some(listed) = selected.as_ref().and_then(|catalog| catalog.get(id)) {
            return Ok(is_kept(listed));
        }
        let Some(last) = contents
            .last_version(&self.placement, id, |_, _| true)
            .await?
        else {
            return Ok(false);
        };
        let is_precious = last.listed.holds_data || id.kind == "Secret";
        if !last.listed.is_kept && is_precious && self.deletion_cause(id) == Cause::PlacementDeleted
        {
            return world
                .history
                .is_kept_on_hub(writer, &self.placement, id)
                .await;
        }
        Ok(is_kept(&last.listed))
    }

    /// Whether the object on the hub has other content than the one with this UID had.
    async fn has_other_content(&self, id: &ManifestId, source_uid: &str) -> Option<bool> {
        let (contents, DropTrigger::Version(content)) = (&self.delivery.contents, &self.occasion)
        else {
            return None;
        };
        let former = contents.last_version(&self.placement, id, |_, listed| {
            listed.source_uid.as_deref() == Some(source_uid)
        });
        let former = contents
            .get_without_caching(&former.await.ok()??.snapshot)
            .await
            .ok()??;
        let (old, new) = (
            &find_manifest(&former, id)?.object,
            &find_manifest(content, id)?.object,
        );
        Some(causes::differs_in_content(old, new))
    }
}

fn find_manifest<'a>(content: &'a Content, id: &ManifestId) -> Option<&'a Arc<Manifest>> {
    content
        .manifests
        .iter()
        .find(|manifest| is_manifest_of(manifest, id))
}

/// Whether a manifest is for an object on a cluster, in any API version.
fn is_manifest_of(manifest: &Manifest, id: &ManifestId) -> bool {
    let own = &manifest.id;
    own.name == id.name
        && own.kind == id.kind
        && own.group == id.group
        && (own.namespace == id.namespace
            || id.namespace.is_none() && manifest.id_if_cluster_scoped().is_some())
}

impl Wants for HubWants {
    fn placement(&self) -> &ObjectKey {
        &self.placement
    }

    fn protection(&self) -> Protection {
        self.own_placement()
            .map_or(Protection::Off, |it| level(&it))
    }

    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>> {
        async move {
            let mut all = Vec::from_iter(ids.iter().map(|id| self.cached_assessment(id)));
            if let Err(error) = self.complete_assessments(ids, &mut all).await {
                tracing::debug!(%error, "can't check what the placements want");
                for assessment in &mut all {
                    assessment
                        .wants
                        .push(Want::Undecided(self.placement.clone()));
                }
            }
            // Failed requests and timers also leave a placement undecided, so no event is sure to follow. Without this
            // retry, the object could stay for good.
            let mut wants = all.iter().flat_map(|it| &it.wants);
            if wants.any(|it| matches!(it, Want::Undecided(_))) {
                let queue = &self.delivery.world.queues.bindings;
                queue.add_after(ObjectKey::of(&*self.binding), UNDECIDED_RETRY);
            }
            all.into_iter().map(Assessment::from).collect()
        }
        .boxed()
    }

    fn is_replaced<'a>(&'a self, id: &'a ManifestId, source_uid: &'a str) -> BoxFuture<'a, bool> {
        self.has_other_content(id, source_uid)
            .map(Option::unwrap_or_default)
            .boxed()
    }

    fn heir(&self, placement: &ObjectKey) -> Option<Parent> {
        self.binding_of(placement)?;
        Some(self.delivery.parent_of(self.cluster(), placement.clone()))
    }

    fn deleted(&self, permit: &Permit) {
        let world = &self.delivery.world;
        let placement = world.placements.get(&self.placement);
        for (id, uid) in permit.deleted_volume_claims() {
            let observer = &world.observer;
            observer.report_pvc_deleted(
                placement.as_deref(),
                &self.binding,
                id,
                uid,
                permit.cause(),
            );
        }
    }
}

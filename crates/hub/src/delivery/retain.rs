//! Deletions on a cluster with an agent. The same function decides as in push mode; the hub then drops the manifest
//! from its Work, or keeps it there ([`windlass_plan::works::retain`]).
//!
//! An agent can't hand an object over. But it lets a Work take over what belongs to a Work that no longer exists, so
//! that happens when a placement leaves the cluster ([`crate::pull::end`]).

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_member::wants::Wants;
use windlass_objects::config::is_optional_for;
use windlass_objects::data::{AffectedVolumes, DataRecord, DataReport, VolumeInventory};
use windlass_objects::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts,
};
use windlass_objects::deletion::{
    Cause, Contents, Hold, Permit, Rollout, Verdict, decide_deletion, is_container,
};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::planner::status::selected_before;
use windlass_plan::works::plan::DesiredWorks;
use windlass_plan::works::retain::{self, Carried};

use super::references::HubWants;
use super::{Delivery, placement_key_of};
use crate::caches::BY_CLUSTER;
use crate::pull::deliver::is_report_diff;
use crate::pull::end::WorkTeardown;
use crate::pull::left::LeftoverRecord;

/// When to decide again about an object that another placement wants, or may want.
const AGAIN: Duration = Duration::from_secs(60);
/// Delay before deciding again about an object while another placement has not decided yet.
const SOON: Duration = Duration::from_secs(5);

/// The verdicts about dropped manifests.
#[derive(Default)]
pub(super) struct DeletionVerdicts {
    pub permits: Vec<Permit>,
    /// The manifests that must not be dropped.
    pub staying: Vec<Arc<Manifest>>,
    /// The objects in `staying` that stay permanently, without a placement.
    pub kept: Vec<ManifestId>,
    /// The data that stays without a placement.
    left_data: Vec<ManifestId>,
    deleted_data: Vec<ManifestId>,
    /// The objects whose deletion is only postponed, with the reason.
    pub holds: Vec<(ManifestId, Hold)>,
    /// The manifests that stay permanently or for a long time, with the reason.
    pub leftovers: Vec<(ManifestId, String)>,
    /// When to decide again even if nothing changes.
    pub retry: Option<Duration>,
}

impl Delivery {
    /// Decides whether each dropped manifest may be deleted. `desired` are those that the placement still places.
    /// `unseen` may be on the cluster, although no Work has them.
    async fn decide_deletions(
        &self,
        cluster: &str,
        wants: &HubWants,
        dropped: &[Arc<Manifest>],
        desired: &[Arc<Manifest>],
        unseen: &[Arc<Manifest>],
        rollout: Rollout,
    ) -> DeletionVerdicts {
        let mut verdicts = DeletionVerdicts::default();
        if dropped.is_empty() {
            return verdicts;
        }
        let ids: Vec<ManifestId> = dropped.iter().map(|manifest| manifest.id.clone()).collect();
        let assessed = dropped.iter().zip(wants.assess(&ids).await);
        let (containers, others): (Vec<_>, Vec<_>) =
            assessed.partition(|(manifest, _)| is_container(&manifest.id));
        let ending = [dropped, unseen].concat();
        let all = [dropped, desired].concat();
        for (manifest, assessment) in others.into_iter().chain(containers) {
            let (id, hub) = (&manifest.id, assessment.facts);
            let mut contents = verdicts.contents_of(manifest, &ending, desired, &hub);
            if id.kind == "Namespace" && contents == Contents::Nothing {
                contents = self.other_placements_objects(&id.name, cluster, wants.placement());
            }
            let (volumes, deletes_data) = (verdicts.volumes_of(manifest, unseen), hub.deletes_data);
            let must_be_marked = contents == Contents::Staying && volumes == AffectedVolumes::None;
            let serves_left = retain::may_own_unseen_claims(id, &hub)
                || !deletes_data && retain::is_generated_beside_data(manifest, &all);
            let verdict = decide_deletion(&DeletionFacts {
                object: ObjectFacts::of(id, &manifest.object),
                placement: wants.placement(),
                protection: wants.protection(),
                hub,
                // This agent reports no owners, claims or Pods. Waiting for them would block every deletion.
                owners: OwnerFacts::ASSUMED,
                survey: SurveyFacts::without_survey(volumes, contents),
                rollout,
                may_go_first: rollout == Rollout::Applied
                    && (retain::may_block_desired_workload(manifest, desired)
                        || desired.iter().any(|it| is_optional_for(it, id))),
                has_dependents: is_container(id) && !verdicts.holds.is_empty(),
                serves_left,
            });
            let stays = matches!(verdict, Verdict::Release | Verdict::Leave);
            let is_deleted = matches!(verdict, Verdict::Delete(_));
            if is_deleted && deletes_data {
                verdicts
                    .deleted_data
                    .extend(retain::declared_data(manifest));
            } else if is_deleted || stays {
                verdicts.left_data.extend(retain::declared_data(manifest));
            }
            match stays && (must_be_marked || serves_left && id.kind == "Secret") {
                true => verdicts.add(retain::marked(manifest), verdict),
                false => verdicts.add(Arc::clone(manifest), verdict),
            }
        }
        verdicts
    }

    /// The objects that other placements have placed or left behind in a namespace.
    fn other_placements_objects(
        &self,
        namespace: &str,
        cluster: &str,
        placement: &ObjectKey,
    ) -> Contents {
        let caches = &self.world.pull;
        if LeftoverRecord::read_for_cluster(caches, cluster).has_namespace(namespace) {
            return Contents::Staying;
        }
        let works = caches.works.in_namespace(&names::member_namespace(cluster));
        let work = retain::inhabitant(&works, placement, namespace);
        work.map_or(Contents::Nothing, |work| {
            Contents::Placed(format!("objects of Work {}", work.name_any()))
        })
    }
}

/// What the manifests in a binding's Works declare about data.
pub(super) fn declared_data_report(works: &DesiredWorks, binding: &Binding) -> DataReport {
    let holdings = VolumeInventory {
        // Moves decide by this, and only a cluster can report it.
        has_volumes: DataRecord::of(binding).has_volumes,
        ..retain::holdings(works)
    };
    DataReport {
        holdings: Some(holdings),
        waits_for_placement: Some(false),
    }
}

impl DeletionVerdicts {
    /// The volumes that the agent may delete with an object.
    fn volumes_of(&self, manifest: &Manifest, unseen: &[Arc<Manifest>]) -> AffectedVolumes {
        match retain::volumes_deleted_with(manifest, &self.staying) {
            AffectedVolumes::None if is_container(&manifest.id) => {
                retain::volumes_deleted_with(manifest, unseen)
            }
            known => known,
        }
    }

    /// What the placement's own manifests leave in a Namespace or CRD.
    fn contents_of(
        &self,
        container: &Manifest,
        dropped: &[Arc<Manifest>],
        desired: &[Arc<Manifest>],
        hub: &HubFacts,
    ) -> Contents {
        if !is_container(&container.id) {
            return Contents::Nothing;
        }
        let staying = self.staying.iter().chain(desired).map(Arc::as_ref);
        retain::expected_contents(container, staying, dropped.iter().map(Arc::as_ref), hub)
    }

    fn add(&mut self, manifest: Arc<Manifest>, verdict: Verdict) {
        let id = manifest.id.clone();
        let (why, retry) = match verdict {
            Verdict::Delete(permit) => return self.permits.push(permit),
            Verdict::HandOver(new_owner) => {
                let why = format!(
                    "{id}, which placement {new_owner} wants; the agent hands it over only when this placement is \
                     deleted or leaves the cluster"
                );
                (Some(why), Some(AGAIN))
            }
            Verdict::Hold(hold) => {
                let is_routine = matches!(
                    hold,
                    Hold::NotApplied | Hold::NotAvailable | Hold::Dependents
                );
                let retry = match hold {
                    Hold::Undecided(_) => Some(SOON),
                    Hold::Wanted | Hold::Placed(_) => Some(AGAIN),
                    _ => None,
                };
                let why = (!is_routine).then(|| hold.explain(&id));
                self.holds.push((id.clone(), hold));
                (why, retry)
            }
            _ => {
                self.kept.push(id.clone());
                (
                    Some(format!(
                        "{id}, which is kept; it stays in its Work, or the agent would delete it"
                    )),
                    None,
                )
            }
        };
        self.leftovers.extend(why.map(|why| (id, why)));
        self.retry = self.retry.into_iter().chain(retry).min();
        self.staying.push(manifest);
    }
}

impl Delivery {
    /// The Works to write: the desired ones, with every object that must not be deleted yet.
    pub(super) async fn add_undeletable_objects(
        &self,
        cluster: &str,
        mut desired: DesiredWorks,
        wants: &HubWants,
    ) -> Result<(DesiredWorks, DeletionVerdicts), ApiError> {
        let caches = &self.world.pull;
        let own = caches.works_of(cluster, &desired.placement);
        let namespace = desired.namespace.clone();
        let all = || caches.works.in_namespace(&namespace);
        let selects = |placement: &ObjectKey, name: &str| {
            self.world
                .placements
                .get(placement)
                .is_some_and(|placement| {
                    let mut selected = selected_before(&placement).iter();
                    selected.any(|object| object.kind == "Namespace" && object.name == name)
                })
        };
        let shared = match is_report_diff(&desired) {
            true => Vec::new(),
            false => retain::leave_shared(&mut desired, &own, all, selects),
        };
        let plan = self.pull.plan(cluster, &desired);
        let carried = match plan.kept {
            None => {
                self.pull
                    .read_work_manifests(&retain::losing(&desired, &plan))
                    .await?
            }
            Some(_) => Vec::new(),
        };
        let mut verdicts = DeletionVerdicts::default();
        let manifests = desired.groups.iter().flat_map(|it| &it.manifests);
        let mut placed_data = Vec::from_iter(manifests.flat_map(|it| retain::declared_data(it)));
        placed_data.retain(|_| !is_report_diff(&desired));
        if !carried.is_empty() {
            let mut dropped = retain::dropped(&desired, &carried);
            dropped.retain(|manifest| !shared.contains(&manifest.id.any_version()));
            let whole = retain::with(&desired, &plan, &carried, &dropped);
            let current = self.pull.current(cluster, &whole);
            let rollout = match is_report_diff(&desired) {
                true => Rollout::Available,
                false => retain::rollout(
                    (current.len() == whole.groups.len()).then_some(&current),
                    &dropped,
                ),
            };
            let placed: Vec<_> = desired
                .groups
                .iter()
                .flat_map(|group| group.manifests.clone())
                .collect();
            verdicts = self
                .decide_deletions(cluster, wants, &dropped, &placed, &[], rollout)
                .await;
            desired = retain::with(&desired, &plan, &carried, &verdicts.staying);
        }
        placed_data.append(&mut verdicts.deleted_data);
        self.record_left_data(cluster, wants, &verdicts.left_data, &placed_data)
            .await?;
        if !shared.is_empty() {
            verdicts.retry = verdicts.retry.or(Some(AGAIN));
        }
        Ok((desired, verdicts))
    }

    /// The objects that the latest version adds to the Works of a cluster that is behind. The cluster may have them
    /// from before a restore, and the agent would delete them with their Namespace.
    async fn unseen_objects(
        &self,
        binding: &Binding,
        carried: &[Arc<Manifest>],
    ) -> Result<Vec<Arc<Manifest>>, ApiError> {
        let placement = placement_key_of(binding);
        let newest = self.world.groups_of(&placement).newest();
        let Some(newest) = newest.filter(|it| {
            it.name != binding.spec.resource_snapshot_name
                && carried.iter().any(|it| is_container(&it.id))
        }) else {
            return Ok(Vec::new());
        };
        let master = ObjectKey::namespaced(&placement.namespace, &newest.name);
        let content = self.contents.get_without_caching(&master).await?;
        let known: HashSet<&ManifestId> = carried.iter().map(|it| &it.id).collect();
        let latest = content.iter().flat_map(|it| it.manifests.iter());
        Ok(latest
            .filter(|it| !known.contains(&it.id))
            .cloned()
            .collect())
    }

    /// Deletes the Works of a leaving placement, with those objects that may be deleted. Returns the verdicts.
    pub(super) async fn remove_works(
        &self,
        binding: &Binding,
        cause: Cause,
        carried: &[Carried],
        wants: &HubWants,
    ) -> Result<DeletionVerdicts, ApiError> {
        let cluster = binding.spec.target_cluster.as_str();
        let manifests = carried.iter().flat_map(|work| &work.manifests);
        let all: Vec<_> = manifests
            .filter(|manifest| manifest.problem.is_none())
            .cloned()
            .collect();
        let unseen = Box::pin(self.unseen_objects(binding, &all)).await?;
        let verdicts = self
            .decide_deletions(cluster, wants, &all, &[], &unseen, Rollout::Available)
            .await;
        // Delete the objects even while their Namespace must wait. Otherwise two placements could deadlock.
        let waits_for_others = |hold: &Hold| matches!(hold, Hold::Placed(_) | Hold::Dependents);
        if verdicts
            .holds
            .iter()
            .all(|(_, hold)| waits_for_others(hold))
        {
            self.record_left_data(cluster, wants, &verdicts.left_data, &verdicts.deleted_data)
                .await?;
            let ending = WorkTeardown {
                cluster,
                cause,
                permits: &verdicts.permits,
                staying: &verdicts.staying,
                kept: &verdicts.kept,
                held: verdicts.holds.iter().map(|(id, _)| id).collect(),
            };
            ending.run_next_step(&self.pull, carried).await?;
            report_deletions(wants, &verdicts.permits);
        }
        Ok(verdicts)
    }

    /// Keeps the list of left data in the cluster's status up to date, because this agent reports none.
    async fn record_left_data(
        &self,
        cluster: &str,
        wants: &HubWants,
        left: &[ManifestId],
        no_longer_left: &[ManifestId],
    ) -> Result<(), ApiError> {
        let change =
            |record: &mut LeftoverRecord| record.set_data(wants.placement(), left, no_longer_left);
        if LeftoverRecord::update(&self.pull, cluster, change).await? {
            self.world.queues.clusters.add(cluster.to_owned());
        }
        Ok(())
    }

    /// Wakes the other placements' bindings on a cluster, because they may share a Namespace with the leaving one.
    pub(super) fn wake_other_bindings(&self, cluster: &str, leaving: &ObjectKey) {
        for binding in self.world.bindings.by_index(BY_CLUSTER, cluster) {
            if binding.metadata.deletion_timestamp.is_none()
                && placement_key_of(&binding) != *leaving
            {
                self.world.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
    }
}

/// Logs the objects that the agent is about to delete.
pub(super) fn report_deletions(wants: &HubWants, permits: &[Permit]) {
    for permit in permits {
        let (id, cause) = (permit.id(), permit.cause());
        tracing::info!(object = %id, ?cause, "asked the agent to delete {id}: {cause}");
        wants.deleted(permit);
    }
}

//! Deletions on a cluster with an agent. The same function decides as in push mode; the hub then drops the manifest
//! from its Work, or keeps it there ([`windlass_plan::works::retain`]).
//!
//! An agent can't hand an object over. But it lets a Work take over what belongs to a Work that no longer exists, so
//! that happens when a placement leaves the cluster ([`crate::pull::end`]).

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, names};
use windlass_cluster::{ApiError, clock};
use windlass_member::wants::Wants;
use windlass_plan::planner::status::selected_before;
use windlass_plan::works::plan::DesiredWorks;
use windlass_plan::works::retain::{self, Carried};
use windlass_render::config::is_optional_for;
use windlass_render::data::{
    AffectedVolumes, DataRecord, DataReport, DroppedObjects, RemainingObjectsState, RetainedObject,
    VolumeInventory,
};
use windlass_render::deletion::facts::{DeletionFacts, ObjectFacts, OwnerFacts, SurveyFacts};
use windlass_render::deletion::{
    Cause, Contents, Hold, Permit, Rollout, Verdict, Want, decide_deletion, is_container,
};
use windlass_render::manifest::{Manifest, ManifestId};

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
    /// The objects in `staying` that hold data, and stay until a deadline.
    pub retained: Vec<RetainedObject>,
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
        for (manifest, assessment) in others.into_iter().chain(containers) {
            let id = &manifest.id;
            let mut contents = verdicts.contents_of(manifest, &ending, desired);
            if id.kind == "Namespace" && contents == Contents::Nothing {
                contents = self.other_placements_objects(&id.name, cluster, wants.placement());
            }
            let mut hub = assessment.facts;
            if hub.is_rolled_back() && is_container(id) {
                // This agent can't show that it is empty.
                hub.wants.push(Want::Wanted(wants.placement().clone()));
            }
            let has_staying = contents == Contents::Staying;
            let (mut holds, mut retained) = (verdicts.holds.iter(), verdicts.retained.iter());
            let serves_retained = hub.is_deleted_by_tool() && retain::may_own_unseen_claims(id)
                || is_container(id) && retained.any(|it| retain::contains(manifest, &it.id));
            let verdict = decide_deletion(&DeletionFacts {
                object: ObjectFacts::of(id, &manifest.object),
                placement: wants.placement(),
                protection: wants.protection(),
                hub,
                // This agent reports no owners, claims or Pods. Waiting for them would block every deletion.
                owners: OwnerFacts::ASSUMED,
                survey: SurveyFacts::without_survey(
                    verdicts.volumes_of(manifest, unseen),
                    contents,
                ),
                rollout,
                may_go_first: rollout == Rollout::Applied
                    && (retain::may_block_desired_workload(manifest, desired)
                        || wants.restarts_on_config_change()
                            && desired.iter().any(|it| is_optional_for(it, id))),
                has_dependents: is_container(id) && holds.any(|(_, hold)| !is_retention(hold)),
                serves_retained,
                now: clock::now(),
            });
            let must_be_marked =
                matches!(verdict, Verdict::Release | Verdict::Leave) && has_staying;
            verdicts.add(
                if must_be_marked {
                    retain::marked(manifest)
                } else {
                    Arc::clone(manifest)
                },
                verdict,
            );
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

/// Whether an object waits only for the end of a retention.
pub(super) const fn is_retention(hold: &Hold) -> bool {
    matches!(hold, Hold::Retained { .. } | Hold::ForRetained)
}

impl DeletionVerdicts {
    /// What is retained. `remains` is what is left of a removal.
    pub(crate) fn data_report(&self, remains: Option<RemainingObjectsState>) -> DataReport {
        DataReport {
            holdings: None,
            dropped: Some(DroppedObjects::new(self.retained.clone(), remains)),
        }
    }

    /// What is retained, and what would be. Without that record, a preview can't know whether the hub retains at all.
    pub(crate) fn report_with_holders(
        &self,
        works: &DesiredWorks,
        binding: &Binding,
    ) -> DataReport {
        let holdings = VolumeInventory {
            holders: retain::holders(works),
            // Moves decide by this, and only a cluster can report it.
            has_volumes: DataRecord::of(binding).has_volumes,
        };
        DataReport {
            holdings: Some(holdings),
            ..self.data_report(None)
        }
    }

    /// The volumes that the agent may delete with an object.
    fn volumes_of(&self, manifest: &Manifest, unseen: &[Arc<Manifest>]) -> AffectedVolumes {
        match retain::volumes_deleted_with(manifest, &self.staying) {
            AffectedVolumes::None if is_container(&manifest.id) => {
                retain::volumes_deleted_with(manifest, unseen)
            }
            known => known,
        }
    }

    /// What the placement's own manifests leave in a Namespace or CRD, except the retained ones.
    fn contents_of(
        &self,
        container: &Manifest,
        dropped: &[Arc<Manifest>],
        desired: &[Arc<Manifest>],
    ) -> Contents {
        if !is_container(&container.id) {
            return Contents::Unknown;
        }
        let is_retained = |id: &ManifestId| self.retained.iter().any(|it| it.id == *id);
        let staying = self.staying.iter().filter(|it| !is_retained(&it.id));
        retain::contents(container, staying.chain(desired), dropped)
    }

    fn add(&mut self, mut manifest: Arc<Manifest>, verdict: Verdict) {
        let id = manifest.id.clone();
        let is_wanted = matches!(
            verdict,
            Verdict::HandOver(_) | Verdict::Hold(Hold::Wanted | Hold::RolledBack)
        );
        if is_wanted && manifest.object["metadata"]["annotations"][keys::RETAINED_SINCE].is_string()
        {
            manifest = retain::with_annotation(&manifest, keys::RETAINED_SINCE, None);
        }
        let (why, retry) = match verdict {
            Verdict::Delete(permit) => return self.permits.push(permit),
            // The Work is the record of the time.
            Verdict::Retain { since, until } => {
                let marked = retain::with_annotation(
                    &manifest,
                    keys::RETAINED_SINCE,
                    Some(&since.to_string()),
                );
                return self.add(marked, Verdict::Hold(Hold::Retained { since, until }));
            }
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
                    Hold::Retained { since, until } => {
                        let id = id.clone();
                        self.retained.push(RetainedObject { id, since, until });
                        let left = Duration::try_from(until.duration_since(clock::now()));
                        Some(left.unwrap_or_default() + Duration::from_secs(1))
                    }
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
        let waits_for_others =
            |hold: &Hold| is_retention(hold) || matches!(hold, Hold::Placed(_) | Hold::Dependents);
        if verdicts
            .holds
            .iter()
            .all(|(_, hold)| waits_for_others(hold))
        {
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

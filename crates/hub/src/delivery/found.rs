//! Tells the planner about a copy that runs although its binding is new, or is being deleted by mistake.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::conditions::Stage;
use windlass_api::names::master_snapshot;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, clock};
use windlass_objects::deletion::is_workload;
use windlass_objects::found::{FoundCopy, shows_running_app};
use windlass_objects::revision::{Record, Revision};
use windlass_objects::services::is_service;
use windlass_plan::binding_status::found::{is_provisional, status_with_copy};
use windlass_plan::demand::Selected;
use windlass_plan::works::meta::WorkMeta;
use windlass_plan::works::plan::DesiredWorks;
use windlass_status::conditions::is_true;
use windlass_status::defaults::EffectiveApply;

use super::{Delivery, PreparedDelivery, placement_key_of};
use crate::caches::BY_CLUSTER;
use crate::members::DeliveryKind;

/// How long a deleted binding stays for a successor that is late. None can be created while the CRD is being deleted.
const SUCCESSOR_WAIT: Duration = Duration::from_secs(10);
/// How long a worker waits for the plan that creates the successor.
const PLAN_WAIT: Duration = Duration::from_secs(1);

/// The copy for which the Windlass agent has declined the desired state on a Work.
pub(super) fn reported_copy(head: &WorkMeta) -> Option<FoundCopy> {
    let (desired_state, report) = (head.order()?.text, head.report()?.ok()?);
    report
        .findings
        .found
        .filter(|_| report.order == desired_state)
}

fn are_available(works: &[Arc<WorkMeta>]) -> bool {
    let mut statuses = works.iter().filter_map(|it| it.status.as_ref());
    !works.is_empty() && statuses.all(|it| is_true(&it.conditions, Stage::Available.as_str()))
}

impl Delivery {
    /// Keeps the availability of a waiting copy up to date. The last one stays while the cluster doesn't answer.
    pub(super) async fn follow_found_copy(
        &self,
        binding: &Binding,
        mut copy: FoundCopy,
    ) -> Result<Next, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let works = self
            .world
            .pull
            .works_of(cluster, &placement_key_of(binding));
        let mut next = Next::Event;
        // The planner is about to replace a version that the cluster has declined.
        let has_no_version = binding.spec.resource_snapshot_name.is_empty();
        match self.delivery_kind_of(binding).filter(|_| has_no_version) {
            Some(DeliveryKind::Push) => {
                let observed = self.observe_pushed_copy(binding, &mut copy).await;
                next = observed.unwrap_or_else(|error| {
                    tracing::debug!(%error, "can't read the copy that waits for its turn");
                    Next::Backoff(error.retry_after().or(Some(Duration::from_secs(1))))
                });
            }
            Some(DeliveryKind::WindlassAgent) => {
                if let Some(reported) = works.iter().find_map(|it| reported_copy(it)) {
                    copy.is_available = reported.is_available;
                }
            }
            // The copy of another app has no Works of this one.
            Some(DeliveryKind::KubeFleetAgent) if !works.is_empty() => {
                copy.is_available = are_available(&works);
            }
            Some(DeliveryKind::KubeFleetAgent) | None => {}
        }
        self.report_found_copy(binding, &copy).await.map(|_| next)
    }

    /// Looks for the objects of the latest snapshot, and for those of earlier ones if its workloads are not there.
    async fn observe_pushed_copy(
        &self,
        binding: &Binding,
        copy: &mut FoundCopy,
    ) -> Result<Next, ApiError> {
        let (cluster, placement) = (&binding.spec.target_cluster, placement_key_of(binding));
        let Some(member) = self.members.get(cluster) else {
            return Ok(Next::Event);
        };
        let parent = self.parent_of(cluster, placement.clone());
        let work = member.work_name(&parent).await?;
        let groups = self.world.groups_of(&placement);
        let snapshots = Vec::from_iter(groups.iter().filter_map(|(_, it)| it.name()));
        let (mut ids, mut last) = (BTreeSet::new(), None);
        for name in snapshots.iter().rev() {
            let key = ObjectKey::namespaced(&placement.namespace, name);
            let content = self.contents.get(&key).await?;
            let Some(Ok(manifests)) =
                content.map(|it| self.apply_overrides(binding, &it).manifests)
            else {
                continue;
            };
            ids.extend(manifests.iter().map(|it| it.id.clone()));
            let observed = member.observe_copy(&work, ids.clone()).await?;
            last = Some(observed);
            if observed.is_available.is_some() {
                break;
            }
        }
        if let Some(observed) = last {
            copy.is_available = observed.is_available == Some(true);
        }
        Ok(Next::Event.sooner(last.and_then(|it| it.retry)))
    }

    /// Reports that the cluster keeps its copy. Nothing is sent to it until the planner changes the binding.
    pub(super) async fn report_found_copy(
        &self,
        binding: &Binding,
        copy: &FoundCopy,
    ) -> Result<Next, ApiError> {
        let placement = placement_key_of(binding);
        let hashes = self.world.groups_of(&placement).hashes();
        let revision = copy.applied_revision();
        let known = revision.filter(|it| {
            hashes
                .get(&it.index)
                .is_some_and(|hash| hash.starts_with(&it.hash))
        });
        let mut status = status_with_copy(binding, copy, clock::now());
        status.observed_resource_snapshot_name =
            known.map(|it| master_snapshot(&placement.name, it.index));
        self.put_status(binding, status, true).await?;
        Ok(Next::Event)
    }

    /// Pauses a desired state that the Windlass agent has declined, so that it only reports on the copy. The cluster's
    /// turn may have come since.
    pub(super) async fn handle_declined_desired_state(
        &self,
        binding: &Binding,
        copy: &FoundCopy,
    ) -> Result<Next, ApiError> {
        let (cluster, placement) = (&binding.spec.target_cluster, placement_key_of(binding));
        if !is_provisional(binding) {
            self.withdraw_desired_state(cluster, &placement).await?;
            return Ok(Next::Backoff(None));
        }
        self.pause_desired_state(binding).await?;
        self.report_found_copy(binding, copy).await
    }

    /// Stops the Windlass agent from applying what it has been sent for a binding.
    pub(super) async fn pause_desired_state(&self, binding: &Binding) -> Result<(), ApiError> {
        let (cluster, placement) = (&binding.spec.target_cluster, placement_key_of(binding));
        let works = self.world.pull.works_of(cluster, &placement);
        if let Some(head) = works.iter().find(|it| it.order().is_some()) {
            self.pull.set_paused(head, true).await?;
        }
        Ok(())
    }

    /// The copy that a provisional version would change, according to the Works of an earlier binding. They are all
    /// that the hub sees of a cluster with KubeFleet's agent.
    pub(super) async fn find_copy_in_works(
        &self,
        sending: &PreparedDelivery<'_>,
        desired: &DesiredWorks,
    ) -> Result<Option<FoundCopy>, ApiError> {
        let binding = sending.binding;
        if !is_provisional(binding) {
            return Ok(None);
        }
        let cluster = &binding.spec.target_cluster;
        let works = self.world.pull.works_of(cluster, &desired.placement);
        if works.is_empty() {
            return self.find_copy_of_other_app(sending).await;
        }
        let index = works
            .iter()
            .filter(|it| it.metadata.creation_timestamp < binding.metadata.creation_timestamp)
            .filter(|it| it.mark(keys::PLACEMENT_UID) == Some(&desired.placement_uid))
            .find_map(|it| it.mark(labels::PARENT_SNAPSHOT_INDEX)?.parse::<u64>().ok());
        // Other counts of divided replicas are no other version.
        let index = index.filter(|it| *it != desired.index || sending.replica_counts().is_none());
        let Some(index) = index.filter(|_| !self.pull.plan(cluster, desired).is_written()) else {
            return Ok(None);
        };
        let is_sign = shows_running_app(sending.manifests.iter().map(|it| &**it));
        let carried = self.pull.read_work_manifests(&works).await?;
        let runs = carried
            .iter()
            .flat_map(|it| &it.manifests)
            .any(|it| is_sign(it));
        let hash = self
            .world
            .groups_of(&desired.placement)
            .hashes()
            .remove(&index);
        let revision = hash.map(|hash| Revision {
            placement_uid: desired.placement_uid.clone(),
            index,
            hash,
            ..Revision::default()
        });
        Ok(runs.then(|| FoundCopy {
            record: revision
                .map(|it| Record::new(None, &it).to_string())
                .unwrap_or_default(),
            is_available: are_available(&works),
        }))
    }

    /// A workload or a Service that another app has, and that this version would change when all clusters hand it over.
    async fn find_copy_of_other_app(
        &self,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Option<FoundCopy>, ApiError> {
        let (spec, world) = (&sending.binding.spec, &self.world);
        if EffectiveApply::of(spec.apply_strategy.as_ref()).reports_diff() {
            return Ok(None);
        }
        let ids = sending.manifests.iter().map(|it| &it.id);
        let serving = Vec::from_iter(ids.filter(|it| is_workload(it) || is_service(it)));
        for other in world.bindings.by_index(BY_CLUSTER, &spec.target_cluster) {
            let key = placement_key_of(&other);
            let works = world.pull.works_of(&spec.target_cluster, &key);
            let snapshot = &other.spec.resource_snapshot_name;
            if works.is_empty() || snapshot.is_empty() {
                continue;
            }
            let theirs = self.contents.catalog(&key, snapshot).await?;
            if serving.iter().any(|it| theirs.places(it))
                && !self.places_same(&other, sending).await?
            {
                return Ok(Some(FoundCopy {
                    record: String::new(),
                    is_available: are_available(&works),
                }));
            }
        }
        Ok(None)
    }

    /// Whether the planner may still need a binding that was deleted by mistake, to pass its record to a successor.
    pub(super) async fn may_get_successor(&self, binding: &Binding, placement: &Placement) -> bool {
        let (world, key) = (&self.world, ObjectKey::of(placement));
        let is_there = || {
            world
                .placements
                .get(&key)
                .is_some_and(|it| it.uid() == placement.uid())
        };
        let (asked, deadline) = (world.decisions.tick(), clock::monotonic() + PLAN_WAIT);
        let decision = world.decisions.wait_for_current(
            placement,
            &world.queues.placements,
            asked,
            deadline,
            is_there,
        );
        let Some(decision) = decision.await else {
            return true;
        };
        let is_open = decision.selected != Selected::Known
            || decision.later.contains(&binding.spec.target_cluster);
        let deleted = binding.metadata.deletion_timestamp.as_ref();
        let age = deleted.map(|it| clock::now().duration_since(it.0).unsigned_abs());
        // The binding may have been deleted while no hub ran.
        let undecided = clock::monotonic().saturating_duration_since(decision.since);
        is_open && undecided.min(age.unwrap_or_default()) < SUCCESSOR_WAIT
    }
}

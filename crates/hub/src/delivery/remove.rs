//! Deletion of a binding: removes or keeps what it placed, then removes the finalizers.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_member::{Order, Removal, failure_report};
use windlass_objects::sync::{Report, State};
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::kept::has_other_placement;
use windlass_plan::binding_status::report::RemovalWait;
use windlass_plan::removal;
use windlass_plan::removal::deleted_placement::deleted_placement_of;
use windlass_plan::removal::{Fate, Unproven};
use windlass_plan::works::agent::report::unreadable_report_message;

use super::{Delivery, placement_key_of};
use crate::members::DeliveryKind;

/// The finalizers of bindings: the hub's, and one of KubeFleet's scheduler.
const FINALIZERS: [&str; 2] = [labels::WORK_FINALIZER, labels::SCHEDULER_BINDING_FINALIZER];

/// What a removal on an unreachable cluster waits for.
pub(super) fn unreachable_wait_message(cluster: &str, mode: RemovalMode) -> String {
    let what = match mode {
        RemovalMode::Abandon | RemovalMode::Leave => "release",
        RemovalMode::Placement | RemovalMode::Purge => "remove",
    };
    format!("waiting for cluster {cluster} to be reachable, to {what} the placed resources")
}

impl Delivery {
    /// Removes the objects that a deleted binding placed, then removes the binding's finalizer.
    pub(super) async fn remove(self: &Arc<Self>, binding: &Binding) -> Result<Next, ApiError> {
        let mut finalizers = binding.finalizers().iter();
        if !finalizers.any(|finalizer| FINALIZERS.contains(&&**finalizer)) {
            return Ok(Next::Event);
        }
        let cluster = &binding.spec.target_cluster;
        if self.members.detect_hub_cluster(cluster).await?.is_some() {
            return self.remove_finalizers(binding).await;
        }
        let placement = placement_key_of(binding);
        if self.has_successor(binding, &placement) {
            return self.finalize_for_successor(binding, &placement).await;
        }
        let known = self.world.cluster(cluster);
        let Some(known) = known.filter(|_| !self.members.has_given_up(cluster)) else {
            return self.remove_finalizers(binding).await;
        };
        let leaves = known.metadata.deletion_timestamp.is_some();
        let kind = self.delivery_kind_for_removal(&known);
        if leaves
            && kind != DeliveryKind::KubeFleetAgent
            && !self.members.is_asked_to_leave(cluster)
        {
            // The cluster's actor checks whether a user requested the deletion, and then wakes this binding.
            return Ok(Next::Event);
        }
        if kind == DeliveryKind::WindlassAgent
            && let Some(pause) = self.members.protocol_pause(cluster)
        {
            let wait = RemovalWait::Blocked(pause.explain(cluster));
            return self.report_removal_wait(binding, wait).await;
        }
        // A new placement of that name may never select the cluster, so it doesn't end the removal of the deleted one.
        let deleted = deleted_placement_of(binding).map(Arc::new);
        let live = deleted.or_else(|| self.world.placements.get(&placement));
        let mode = match removal::fate(&known, live.as_deref(), binding) {
            Fate::Removed(mode) => mode,
            // The placement is deleted next, and its deletion says what stays.
            Fate::Kept(_) if live.is_some() && self.is_namespace_deleted(binding).await? => {
                let message =
                    "waiting for the placement to be deleted with its Namespace".to_owned();
                self.report_removal_wait(binding, RemovalWait::Routine(message))
                    .await?;
                return Ok(Next::Backoff(None));
            }
            Fate::Kept(why) => {
                if let Some(live) = &live
                    && self.may_get_successor(binding, live).await
                {
                    return Ok(Next::Backoff(None));
                }
                return self
                    .finalize_keeping_objects(binding, &placement, why)
                    .await;
            }
            // The placement's actor decides whether the objects stay, which triggers another reconcile.
            Fate::Undecided => return Ok(Next::Event),
        };
        if mode == RemovalMode::Placement && has_other_placement(binding) {
            let why = Unproven::OtherPlacement;
            return self
                .finalize_keeping_objects(binding, &placement, why)
                .await;
        }
        self.remove_after_dependents(binding, live.as_deref(), kind, mode)
            .await
    }

    async fn finalize_for_successor(
        &self,
        binding: &Binding,
        placement: &ObjectKey,
    ) -> Result<Next, ApiError> {
        match binding.spec.state {
            BindingState::Unscheduled => self.remove_finalizers(binding).await,
            _ => {
                self.finalize_keeping_objects(binding, placement, Unproven::Selected)
                    .await
            }
        }
    }

    /// Removes the objects once the placements that depend on them have left the cluster.
    async fn remove_after_dependents(
        self: &Arc<Self>,
        binding: &Binding,
        placement: Option<&Placement>,
        kind: DeliveryKind,
        mode: RemovalMode,
    ) -> Result<Next, ApiError> {
        if matches!(mode, RemovalMode::Placement | RemovalMode::Purge)
            && let Some(dependent) = self.leaving_dependent(binding)
        {
            let message = format!(
                "removing; waiting for placement {dependent} to leave the cluster first, because it depends on this one"
            );
            self.report_removal_wait(binding, RemovalWait::Routine(message))
                .await?;
            // No event reports that the dependent stays after all.
            return Ok(Next::Backoff(None));
        }
        // A placement that still exists may select the cluster again, and then needs the records that a leave writes.
        let may_return = placement.is_some_and(|it| it.metadata.deletion_timestamp.is_none());
        let engine_mode = match mode {
            RemovalMode::Abandon if may_return => RemovalMode::Leave,
            mode => mode,
        };
        match self.removal_kind_in_migration(binding, kind) {
            Some(DeliveryKind::WindlassAgent) => {
                Box::pin(self.remove_by_agent(binding, placement, engine_mode)).await
            }
            Some(DeliveryKind::KubeFleetAgent) => self.remove_pull(binding, placement, mode).await,
            Some(DeliveryKind::Push) => self.remove_push(binding, placement, engine_mode).await,
            None => {
                let cluster = &binding.spec.target_cluster;
                let message = format!("waiting for cluster {cluster} to change its delivery mode");
                self.report_removal_wait(binding, RemovalWait::Blocked(message))
                    .await
            }
        }
    }

    /// How objects leave a cluster. The Windlass agent takes no desired states once the hub has asked it to leave, and
    /// a leaving cluster's namespace is not recreated. Then only its Works are left to remove.
    fn delivery_kind_for_removal(&self, cluster: &MemberCluster) -> DeliveryKind {
        let (name, leaves) = (
            cluster.name_any(),
            cluster.metadata.deletion_timestamp.is_some(),
        );
        match self.members.delivery_kind(cluster) {
            DeliveryKind::WindlassAgent
                if self.members.is_leave_requested(&name)
                    || leaves && self.members.agent_is_gone(&name) =>
            {
                DeliveryKind::KubeFleetAgent
            }
            kind => kind,
        }
    }

    async fn remove_push(
        self: &Arc<Self>,
        binding: &Binding,
        live: Option<&Placement>,
        mode: RemovalMode,
    ) -> Result<Next, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let Some(member) = self.members.get(cluster) else {
            let message = unreachable_wait_message(cluster, mode);
            return self
                .report_removal_wait(binding, RemovalWait::Blocked(message))
                .await;
        };
        let late_hooks = Box::pin(self.late_hooks(binding, live, mode)).await?;
        let (placement, wants) = (
            placement_key_of(binding),
            self.wants_for_removal(binding, live, mode),
        );
        let parent = self.parent_of(cluster, placement.clone());
        let work_name = match self.merge_applied_works(&member, binding, &parent).await {
            Ok(()) => member.work_name(&parent).await,
            Err(error) => Err(error),
        };
        let report = match work_name {
            Ok(work_name) => {
                let known = self.world.cluster(cluster);
                let removal = Removal {
                    work_name,
                    placement_uid: live.and_then(ResourceExt::uid),
                    mode,
                    is_cluster_leaving: known
                        .is_none_or(|it| it.metadata.deletion_timestamp.is_some()),
                    skips_delete_hooks: wants.skips_delete_hooks(),
                    deletes_data: wants.removal_deletes_data(),
                    late_hooks,
                };
                member.sync(&Order::Remove(Box::new(removal)), wants).await
            }
            Err(error) => failure_report(&error),
        };
        // If a migration is reversed, a desired state that is left would bring the objects back.
        if matches!(report.state, State::Removed) {
            self.withdraw_desired_state(cluster, &placement).await?;
        }
        self.report_removal(binding, report).await
    }

    /// Removes the binding's finalizer if its removal is done, or else reports what the removal waits for.
    pub(super) async fn report_removal(
        &self,
        binding: &Binding,
        report: Report,
    ) -> Result<Next, ApiError> {
        let binding = &*self
            .record_data(binding, report.findings.data.as_ref())
            .await?;
        let (cluster, retry) = (&binding.spec.target_cluster, report.retry);
        let waiting = |waits: Vec<String>| format!("removing; waiting for {}", waits.join(", "));
        let failed = |why: String| {
            let message = format!("removing from cluster {cluster} failed: {why}");
            (RemovalWait::Blocked(message), Next::Backoff(retry))
        };
        let later = retry.map_or(Next::Backoff(None), Next::After);
        let (wait, next) = match report.state {
            State::Removed => return self.remove_finalizers(binding).await,
            State::OtherPlacement => {
                let (placement, why) = (placement_key_of(binding), Unproven::OtherPlacement);
                return self
                    .finalize_keeping_objects(binding, &placement, why)
                    .await;
            }
            State::Removing(waits) => (RemovalWait::Routine(waiting(waits)), later),
            State::Blocked(waits) => (RemovalWait::Blocked(waiting(waits)), later),
            State::Rejected(why) | State::Unreachable(why) | State::Unsupported(why) => failed(why),
            State::Delivered(_) | State::Kept(_) => failed(unreadable_report_message(cluster)),
        };
        self.report_removal_wait(binding, wait).await?;
        Ok(next)
    }

    /// Reports the state of the removal in the binding's status. The next event triggers the next attempt.
    pub(super) async fn report_removal_wait(
        &self,
        binding: &Binding,
        wait: RemovalWait,
    ) -> Result<Next, ApiError> {
        self.write_status(binding, About::Nothing, |report| report.removing(wait))
            .await?;
        Ok(Next::Event)
    }

    /// Whether the placement has another live binding for the same cluster, which then owns the objects.
    pub(super) fn has_successor(&self, binding: &Binding, placement: &ObjectKey) -> bool {
        let cluster = &binding.spec.target_cluster;
        let all = self.world.bindings_to(placement, cluster);
        all.iter().any(|other| {
            other.metadata.deletion_timestamp.is_none()
                && other.metadata.uid != binding.metadata.uid
        })
    }

    /// Removes the finalizers of a binding that is being deleted.
    pub(super) async fn remove_finalizers(&self, binding: &Binding) -> Result<Next, ApiError> {
        self.report_back.forget(&ObjectKey::of(binding));
        if let Some(live) = self.writer.remove_finalizers(binding, &FINALIZERS).await? {
            self.world.bindings.observe_deleted(&live);
        }
        Ok(Next::Event)
    }
}

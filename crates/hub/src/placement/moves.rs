//! Gives a plan what it needs for failovers and other moves, and carries out what it decides besides bindings.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::moves::MoveCondition;
use windlass_api::registry::keys::{REBALANCE, REMOVE_FROM};
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_plan::move_plan::MovePlan;
use windlass_plan::planner::mismatched::is_request_over;
use windlass_plan::planner::observed_state::ObservedState;

use super::actor::Actor;

impl Actor {
    /// Subscribes a placement that can move to what its moves depend on. Call this before reading its observed state.
    pub(super) fn subscribe_to_fleet(&self, placement: &Placement) {
        let class = class_of(placement).and_then(|name| self.world.classes.last_valid_class(name));
        let key = ObjectKey::of(placement);
        // The removal of an unhealthy copy outlasts the request for a rebalance.
        let mut conditions = placement.conditions().iter();
        let can_move = placement.annotations().contains_key(REBALANCE)
            || conditions.any(|it| MoveCondition::parse(&it.type_).is_some())
            || class.is_some_and(|class| {
                let spec = class.spec();
                spec.failover.is_some()
                    || spec.replicas.is_some() && !self.open_evictions(&key).is_empty()
            });
        if can_move {
            self.world.queues.failovers.subscribe(&key);
        }
    }

    /// Reports the steps whose bindings were written, and asks for what the plan waits for.
    pub(super) fn handle_move_plan(
        &self,
        observed: &ObservedState,
        plan: &MovePlan,
        failed: &BTreeSet<String>,
    ) {
        for step in plan.steps.iter().filter(|it| !failed.contains(&it.binding)) {
            self.world
                .observer
                .report_move_step(&observed.placement, step);
            self.notifier.notify_move_step(&observed.placement, step);
            self.world.queues.log.add_move(&observed.key(), step);
        }
        for cluster in &plan.unhealthy {
            self.members.request_failover(cluster);
        }
        for cluster in &plan.awaits_contact {
            let seen = observed.heartbeats.get(cluster).copied();
            self.members.wake_on_contact(&observed.key(), cluster, seen);
        }
    }

    /// Removes the requests for a rebalance and for removals that are over. The write conflicts if a user has changed
    /// one since the plan.
    pub(super) async fn clear_ended_requests(
        &self,
        observed: &mut ObservedState,
        plan: &MovePlan,
    ) -> Result<(), ApiError> {
        let ended = [
            plan.ends_rebalance.then_some(REBALANCE),
            is_request_over(observed).then_some(REMOVE_FROM),
        ];
        let mut ended = Vec::from_iter(ended.into_iter().flatten());
        ended.retain(|it| observed.placement.annotations().contains_key(*it));
        if !ended.is_empty() {
            let mut changed = Placement::clone(&observed.placement);
            let annotations = changed.annotations_mut();
            annotations.retain(|key, _| !ended.contains(&key.as_str()));
            observed.placement = Arc::new(self.put_placement(&changed).await?);
        }
        Ok(())
    }
}

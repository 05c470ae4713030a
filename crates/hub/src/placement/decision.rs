//! Publishes the decision of a reconcile for deliveries that are about to delete an object ([`crate::decisions`]).

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::clock;
use windlass_plan::demand::Selected;
use windlass_plan::planner::observed_state::Writes;
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::planner::policy::decided_generation;
use windlass_plan::selection::error::SelectError;

use super::actor::Actor;
use super::state::PlacementReconcileState;
use crate::decisions::ReconcileDecision;

impl Actor {
    /// Publishes the decision of a reconcile. Call this after the bindings are written.
    pub(super) fn publish_decision(&self, state: &PlacementReconcileState, plan: &PlacementPlan) {
        let observed = &state.observed;
        let selected = match &observed.unselected {
            None => Selected::Known,
            Some(_) if observed.awaits_sync() => Selected::Pending,
            Some(SelectError::Pending(_)) => Selected::Pending,
            Some(SelectError::User(_)) => Selected::Invalid,
            Some(SelectError::Unwritten(_) | SelectError::Api { .. }) => Selected::Failing,
        };
        let mut later = self.update_candidate_clusters(observed, state.fleet_changes, plan);
        if observed.writes != Writes::Expected {
            let clusters = plan.schedule.selected.iter();
            later.extend(clusters.map(|decision| decision.cluster_name.clone()));
        }
        let selection = state
            .selected
            .as_ref()
            .filter(|_| selected == Selected::Known)
            .map(|selected| &selected.selection);
        let decision = ReconcileDecision {
            selected,
            selection: selection.or(state.awaiting_secret.as_ref()).cloned(),
            is_new: decided_generation(&observed.policies)
                != observed.placement.metadata.generation,
            later,
            held: plan.bindings.held.clone(),
            ..failed_decision(&observed.placement)
        };
        self.world.decisions.publish(&observed.key(), decision);
    }

    /// Publishes that the reconcile failed before it could select anything.
    pub(super) fn publish_failure(&self, placement: &Placement) {
        let key = ObjectKey::of(placement);
        self.world
            .decisions
            .publish(&key, failed_decision(placement));
    }
}

fn failed_decision(placement: &Placement) -> ReconcileDecision {
    ReconcileDecision {
        of: (placement.uid(), placement.metadata.generation),
        selected: Selected::Failing,
        since: clock::monotonic(),
        selection: None,
        catalog: Arc::default(),
        is_new: true,
        later: BTreeSet::new(),
        held: BTreeSet::new(),
    }
}

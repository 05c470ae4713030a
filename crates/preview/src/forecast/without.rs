//! What would happen to a placement if some clusters failed now, and stayed unhealthy.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use serde::Serialize;
use windlass_api::class::{GateCondition, class_of};
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::moves::MoveCondition;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, text};
use windlass_gates::dependencies::resolve;
use windlass_plan::brake::Brake;
use windlass_plan::planner;
use windlass_status::conditions::find;
use windlass_status::defaults::EffectiveApply;

use super::gates::GateState;
use super::moves::{self, Moves};
use super::simulate::{self, Broken, places_resources};
use super::{HubState, dependents, health};

/// The clusters that are assumed to fail.
#[derive(Clone, Debug)]
pub struct Outage {
    failing: BTreeSet<String>,
    /// These clusters, and those that are already unhealthy.
    unhealthy: BTreeSet<String>,
    failover_limit: Brake,
}

/// What an outage does to a placement that is on one of its clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Effect {
    /// Kind of the placement.
    pub kind: String,
    /// Its namespace, if it is namespaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the placement.
    pub name: String,
    /// The reason that its condition Failover would have at the end, or [`reasons::NO_FAILOVER`].
    pub reason: String,
    /// What has happened by then, or why nothing moves.
    pub message: String,
    /// The moves, and the replicas after them.
    #[serde(flatten)]
    pub moves: Moves,
    /// The healthy clusters that run the placement at the end. A cluster with no replica of any divided workload
    /// doesn't count.
    pub copies: Vec<String>,
}

/// A placement at the end of an outage.
#[derive(Clone)]
pub struct OutageEndState {
    /// What has happened to it.
    pub effect: Effect,
    bindings: Vec<Arc<Binding>>,
}

impl OutageEndState {
    /// Lets another placement see this one where it ends up: as its dependency, or as the source of its namespace.
    pub fn expose_to_placement(&self, own: &Placement, live: &mut HubState, gates: &mut GateState) {
        if let Some(known) = gates.bindings.get_mut(&ObjectKey::of(own)) {
            known.clone_from(&self.bindings);
            // The lag describes the bindings before the simulation.
            gates.lags.remove(&ObjectKey::of(own));
        }
        if dependents::may_place_namespace(own, &live.picture.key().namespace) {
            dependents::add_namespace(live, &|name| self.effect.copies.iter().any(|it| it == name));
        }
    }
}

/// The direct dependencies of a placement.
#[must_use]
pub fn dependencies(placement: &Placement, gates: &GateState) -> Vec<Arc<Placement>> {
    resolve(placement, gates).unwrap_or_default()
}

impl Outage {
    /// An outage of these clusters of a fleet.
    #[must_use]
    pub fn of(fleet: &[Arc<MemberCluster>], failing: BTreeSet<String>, now: Timestamp) -> Self {
        let mut fleet = fleet.to_vec();
        health::mark_unhealthy(&mut fleet, &failing, now);
        Self {
            failing,
            unhealthy: fleet
                .iter()
                .filter(|it| unhealthy_state(it).is_some())
                .map(|it| it.name_any())
                .collect(),
            failover_limit: Brake::of(&fleet),
        }
    }

    /// The failover rate limit during the outage.
    #[must_use]
    pub const fn brake(&self) -> Brake {
        self.failover_limit
    }

    /// Whether one of these bindings runs something on a failing cluster.
    #[must_use]
    pub fn hits(&self, bindings: &[Arc<Binding>]) -> bool {
        let mut running = bindings.iter().filter(|binding| has_running_copy(binding));
        running.any(|binding| self.failing.contains(&binding.spec.target_cluster))
    }

    /// The effect on a placement that can't fail over. It needs no plan.
    #[must_use]
    pub fn without_failover(&self, placement: &Placement, bindings: &[Arc<Binding>]) -> Effect {
        let message = match class_of(placement) {
            Some(class) => format!("PlacementClass {class} has no spec.failover"),
            None => "The placement has no class with spec.failover".to_owned(),
        };
        Effect {
            kind: placement.kind_text().to_owned(),
            namespace: placement.namespace(),
            name: placement.name_any(),
            reason: reasons::NO_FAILOVER.to_owned(),
            message,
            moves: Moves {
                moves: Vec::new(),
                replicas: moves::replica_changes(bindings, bindings, &self.unhealthy),
            },
            copies: self.serving_clusters(bindings),
        }
    }

    /// Simulates the outage for a placement; none if it is not on a failing cluster. If it `is_changed`, that change is
    /// rolled out first.
    #[must_use]
    pub fn simulate(
        &self,
        mut live: HubState,
        gates: &GateState,
        is_changed: bool,
    ) -> Option<OutageEndState> {
        let broken = Broken::new();
        if is_changed {
            live.picture.read_gates(gates);
            live.picture = simulate::simulate_gated_rollout(&live.picture, &broken).observed;
        }
        if !self.hits(&live.picture.bindings) {
            return None;
        }
        health::mark_unhealthy(&mut live.picture.clusters, &self.failing, live.picture.now);
        health::mark_unhealthy_unreachable(&mut live.picture);
        live.picture.read_gates(gates);
        let ended = simulate::simulate_until(&live.picture, &broken, None);
        let (before, after) = (&live.picture.bindings, &ended.observed.bindings);
        let mut effect = self.without_failover(&live.picture.placement, after);
        effect.moves = Moves {
            replicas: moves::replica_changes(before, after, &self.unhealthy),
            moves: ended.moves,
        };
        let status = planner::plan(&ended.observed).status;
        let conditions = status.and_then(|it| it.conditions).unwrap_or_default();
        let class = find(&conditions, GateCondition::ClassReady.as_str());
        let problem = class.filter(|_| live.picture.class().is_none());
        if let Some(condition) = find(&conditions, MoveCondition::Failover.as_str()).or(problem) {
            effect.reason.clone_from(&condition.reason);
            effect.message.clone_from(&condition.message);
        }
        let bindings = ended.observed.bindings;
        Some(OutageEndState { effect, bindings })
    }

    fn serving_clusters(&self, bindings: &[Arc<Binding>]) -> Vec<String> {
        let has_replicas = |binding: &Binding| {
            moves::replica_counts(binding)
                .values()
                .any(|count| *count > 0)
        };
        let is_scaled_to_zero = !bindings.iter().any(|binding| has_replicas(binding));
        let serves = |binding: &&Arc<Binding>| {
            has_running_copy(binding)
                && !self.unhealthy.contains(&binding.spec.target_cluster)
                && (is_scaled_to_zero
                    || moves::replica_counts(binding).is_empty()
                    || has_replicas(binding))
        };
        let serving = bindings.iter().filter(serves);
        let mut names: Vec<_> = serving.map(|it| it.spec.target_cluster.clone()).collect();
        names.sort_by(|a, b| text::natural_order(a, b));
        names
    }
}

fn has_running_copy(binding: &Binding) -> bool {
    places_resources(binding)
        && binding.metadata.deletion_timestamp.is_none()
        && !EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
}

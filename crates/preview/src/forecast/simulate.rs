//! Simulates the rollout of a placement: carries out the plan, lets every updated cluster report that it is ready,
//! and plans again until nothing changes.
//!
//! The simulation assumes that each reachable cluster becomes ready with its new content. A cluster that has failed
//! with its current content, or is silent, stays that way. The timers of failovers and returns run out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use serde::Serialize;
use windlass_api::binding::BindingState;
use windlass_api::scoped::Binding;
use windlass_plan::binding_status::app_overrides::report_app_overrides;
use windlass_plan::binding_status::refused;
use windlass_plan::overrides::resolved::Lists;
use windlass_plan::planner::bake::bake_time;
use windlass_plan::planner::bindings::{BindingPlan, Digests};
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::output::{PlacementPlan, sooner};
use windlass_plan::planner::protection::holds_deselected;
use windlass_plan::planner::{self, forecast};
use windlass_plan::render::Refusal;
use windlass_plan::snapshots::LatestSnapshot;
use windlass_status::assignment::Assignment;
use windlass_status::digest::Digest;
use windlass_status::ready::{Facts, Readiness, classify};

use super::health;
use super::moves::{Move, replica_counts};

/// Maximum number of simulated cluster decisions, counted once per cluster and plan. A rollout over thousands of
/// clusters, one at a time, is not simulated to its end.
const MAX_DECISIONS: usize = 3_000_000;

/// Clusters that can't be updated, with the reason.
pub(crate) type Broken = BTreeMap<String, Refusal>;

/// A simulated rollout.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rollout {
    /// Changes that happen at the same time. Each step starts when the clusters of the earlier steps are ready. In
    /// reality the hub does not wait for whole steps: each ready cluster makes room for the next.
    pub steps: Vec<Vec<Change>>,
    /// How the rollout ends.
    pub end: End,
    /// The bake time, if clusters wait for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bake_seconds: Option<i64>,
    /// Why it can't go on without another strategy.
    #[serde(skip)]
    pub endless_wait: Option<String>,
}

/// A change on a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// Name of the cluster.
    pub cluster: String,
    /// Whether the resources are added, updated or removed.
    pub kind: Kind,
}

/// What happens on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    /// The cluster gets the resources.
    Add,
    /// The cluster gets another version of the resources, another apply strategy, or another share of replicas.
    Update,
    /// The cluster loses the resources.
    Remove,
}

/// How a rollout ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase", tag = "state")]
pub enum End {
    /// Every cluster has its desired content.
    #[default]
    Complete,
    /// Update runs or another controller roll out, and nothing changes before that.
    External,
    /// The bounds of the strategy, or the gates, allow no further change.
    Stuck {
        /// Clusters that wait for their turn.
        waiting: Vec<String>,
        /// Clusters that were updated but are silent.
        silent: Vec<String>,
        /// Clusters whose overrides can't be applied.
        failing: Vec<String>,
        /// Clusters on which the resources can't be placed.
        refusing: Vec<String>,
    },
    /// The simulation stopped before the end.
    Unknown,
}

/// The result of a simulation.
pub(crate) struct SimulatedRollout {
    pub rollout: Rollout,
    pub moves: Vec<Move>,
    pub observed: ObservedState,
}

/// Simulates the rollout. It ends where the placement's gates hold clusters back.
pub(crate) fn simulate_gated_rollout(start: &ObservedState, broken: &Broken) -> SimulatedRollout {
    // The steps must not include what waits for a window.
    simulate_until(start, broken, forecast::next_opening(start))
}

/// As [`simulate_gated_rollout`]. It waits only for the timers that end before `limit`.
pub(super) fn simulate_until(
    start: &ObservedState,
    broken: &Broken,
    limit: Option<Timestamp>,
) -> SimulatedRollout {
    let mut simulation = Simulation::of(start);
    let (mut rollout, mut moves) = (Rollout::default(), Vec::new());
    rollout.end = End::Unknown;
    // Each iteration updates or settles a cluster, or passes the end of a waiting period. A move takes several.
    let clusters = start.bindings.len() + start.clusters.len();
    let max_rounds = (4 * clusters + 16) * if simulation.can_move { 3 } else { 1 };
    for _ in 0..max_rounds.min(MAX_DECISIONS / clusters.max(1)) {
        let mut plan = simulation.plan();
        if plan.is_baking() {
            rollout.bake_seconds = bake_time(start).map(|it| it.as_secs());
        }
        let step = planned_changes(&simulation.bindings, &plan);
        if !step.is_empty() {
            rollout.steps.push(step);
        }
        let delay = simulation.observed.now.duration_since(start.now).as_secs();
        moves.extend(plan.moves.steps.drain(..).map(|step| Move::of(step, delay)));
        forecast::add_snapshots(&mut simulation.observed, &plan);
        let moved = simulation.apply_binding_plan(&plan.bindings);
        let settled = simulation.converge_clusters(start, &plan.latest, broken);
        if moved
            || settled
            || health::allow_failovers(&mut simulation.observed, &plan.moves.unhealthy)
        {
            continue;
        }
        let wake_at = sooner(
            plan.bindings.wake_at,
            plan.recheck_at.filter(|_| simulation.can_move),
        );
        match wake_at
            .filter(|at| *at > simulation.observed.now && limit.is_none_or(|limit| *at < limit))
        {
            Some(at) if simulation.can_move => {
                health::advance_time_to(&mut simulation.observed, at);
            }
            Some(at) => simulation.observed.now = at,
            None => {
                rollout.end = simulation.end_reason(start, &plan, broken);
                rollout.endless_wait = plan.endless_wait().map(str::to_owned);
                break;
            }
        }
    }
    let observed = simulation.into_observed_state();
    SimulatedRollout {
        rollout,
        moves,
        observed,
    }
}

/// The changes that a plan makes on clusters, in the order of its writes.
fn planned_changes(bindings: &BindingsByName, plan: &PlacementPlan) -> Vec<Change> {
    let change = |binding: &Binding, kind| Change {
        cluster: binding.spec.target_cluster.clone(),
        kind,
    };
    let mut step: BTreeSet<Change> = BTreeSet::new();
    for new in plan.bindings.create.iter().filter(|b| places_resources(b)) {
        step.insert(change(new, Kind::Add));
    }
    for next in plan.bindings.replace.iter().filter(|b| places_resources(b)) {
        match bindings.get(&next.name_any()) {
            Some(old) if !places_resources(old) => step.insert(change(next, Kind::Add)),
            Some(old) if has_binding_changed(old, next) => step.insert(change(next, Kind::Update)),
            _ => false,
        };
    }
    for gone in plan.bindings.delete.iter().filter(|b| places_resources(b)) {
        step.insert(change(gone, Kind::Remove));
    }
    step.into_iter().collect()
}

/// Bindings by name.
type BindingsByName = BTreeMap<String, Arc<Binding>>;

fn binding_map_entry(binding: &Arc<Binding>) -> (String, Arc<Binding>) {
    (binding.name_any(), Arc::clone(binding))
}

/// Whether the cluster has the resources because of the binding, or will get them.
pub(super) fn places_resources(binding: &Binding) -> bool {
    !binding.spec.resource_snapshot_name.is_empty() && binding.spec.state != BindingState::Scheduled
}

/// Whether the cluster answers, and has not reached or failed the content with this digest yet.
pub(super) fn is_in_progress(
    observed: &ObservedState,
    binding: &Binding,
    digest: Option<Digest>,
) -> bool {
    let facts = Facts {
        binding,
        desired_digest: digest,
        unreachable: observed.unreachable.contains(&binding.spec.target_cluster),
        unavailable_period: jiff::SignedDuration::ZERO,
    };
    classify(&facts, observed.now) == Readiness::InProgress
}

fn has_binding_changed(old: &Binding, next: &Binding) -> bool {
    if replica_counts(old) != replica_counts(next) {
        return true;
    }
    let (old, next) = (&old.spec, &next.spec);
    // Writing out the defaults of a strategy keeps the assignment, but still changes the binding.
    Assignment::of(old) != Assignment::of(next) || old.apply_strategy != next.apply_strategy
}

/// The hub's objects during the simulation.
struct Simulation {
    /// The current observed state. Only its bindings change during the simulation.
    observed: ObservedState,
    bindings: BindingsByName,
    /// Names of the bindings that have changed since the last check whether their clusters are ready.
    moved: BTreeSet<String>,
    digests: Digests,
    can_move: bool,
}

impl Simulation {
    fn of(start: &ObservedState) -> Self {
        let (mut observed, can_move) = (start.clone(), forecast::can_move(start));
        if can_move {
            health::mark_unhealthy_unreachable(&mut observed);
        }
        // The simulation needs no status, and takes no step of an update run.
        observed.status_waits = true;
        for open in &mut observed.runs {
            open.is_stuck = true;
        }
        Self {
            bindings: observed.bindings.iter().map(binding_map_entry).collect(),
            moved: observed.bindings.iter().map(|b| b.name_any()).collect(),
            digests: Digests::default(),
            observed,
            can_move,
        }
    }

    fn plan(&mut self) -> PlacementPlan {
        self.observed.bindings = self.bindings.values().cloned().collect();
        planner::plan(&self.observed)
    }

    /// Carries out the writes of bindings. Returns whether there were any.
    fn apply_binding_plan(&mut self, plan: &BindingPlan) -> bool {
        for next in plan.create.iter().chain(&plan.replace) {
            let mut next = next.clone();
            let generation = next.metadata.generation.unwrap_or_default();
            let old = self.bindings.get(&next.name_any());
            let is_new = old.is_none_or(|old| old.spec != next.spec);
            next.metadata.generation = Some(generation + i64::from(is_new));
            self.moved.insert(next.name_any());
            self.bindings.insert(next.name_any(), Arc::new(next));
        }
        for gone in &plan.delete {
            if let Some(binding) = self.bindings.get_mut(&gone.name_any()) {
                Arc::make_mut(binding).metadata.deletion_timestamp = Some(Time(self.observed.now));
            }
        }
        // A reachable cluster completes a removal at once. A cluster outside the fleet has nothing to remove.
        self.bindings.retain(|_, binding| {
            binding.metadata.deletion_timestamp.is_none()
                || self
                    .observed
                    .unreachable
                    .contains(&binding.spec.target_cluster)
        });
        !plan.create.is_empty() || !plan.replace.is_empty() || !plan.delete.is_empty()
    }

    /// Lets every reachable cluster reach its desired state, unless it rejects the content. Returns whether any did.
    fn converge_clusters(
        &mut self,
        start: &ObservedState,
        latest: &LatestSnapshot,
        broken: &Broken,
    ) -> bool {
        let mut settled = false;
        for name in std::mem::take(&mut self.moved) {
            let Some(binding) = self.bindings.get_mut(&name) else {
                continue;
            };
            let digest = self
                .digests
                .of(binding, &self.observed.groups, latest, &start.overrides);
            // A replacement, or another share of replicas, may come with an earlier version.
            let snapshot = binding.spec.resource_snapshot_name.clone();
            let on_its_way = places_resources(binding)
                && (snapshot == latest.name || self.can_move && digest.is_some())
                && is_in_progress(&self.observed, binding, digest);
            if on_its_way {
                // A cluster that waits for its turn still has its earlier overrides, and reaches that earlier state.
                let has_wanted =
                    || Lists::of(&binding.spec) == start.overrides.lists(&binding.spec);
                let refusal = broken
                    .get(&binding.spec.target_cluster)
                    .filter(|_| snapshot == latest.name);
                let refusal =
                    refusal.filter(|why| matches!(why, Refusal::Content(_)) || has_wanted());
                let mut status = match (refusal, digest) {
                    (Some(refusal), Some(digest)) => {
                        refused::status(binding, digest, &latest.name, refusal, self.observed.now)
                    }
                    _ => {
                        let about = digest.map(|digest| (digest, snapshot.as_str()));
                        refused::arrived(binding, about, self.observed.now)
                    }
                };
                let overrides = &start.overrides;
                let (rules, labels) = (
                    overrides.cluster_rules(&snapshot),
                    overrides.labels(&binding.spec.target_cluster),
                );
                report_app_overrides(&mut status, binding, &start.key(), rules, labels);
                Arc::make_mut(binding).status = Some(status);
                settled = true;
            }
        }
        settled
    }

    fn into_observed_state(mut self) -> ObservedState {
        self.observed.bindings = self.bindings.into_values().collect();
        self.observed.status_waits = false;
        self.observed
    }

    fn end_reason(&self, start: &ObservedState, plan: &PlacementPlan, broken: &Broken) -> End {
        if start.uses_runs() {
            return End::External;
        }
        let clusters = |wanted: &dyn Fn(&Binding) -> bool| -> Vec<String> {
            let found: BTreeSet<String> = self
                .bindings
                .values()
                .filter(|binding| wanted(binding))
                .map(|binding| binding.spec.target_cluster.clone())
                .collect();
            found.into_iter().collect()
        };
        let unscheduled = |b: &Binding| {
            b.spec.state == BindingState::Unscheduled && !holds_deselected(&start.placement, b)
        };
        let waiting = clusters(&|b| plan.bindings.held.contains(&b.name_any()) || unscheduled(b));
        let silent = clusters(&|b| {
            places_resources(b) && self.observed.unreachable.contains(&b.spec.target_cluster)
        });
        let faulty = |b: &Binding| {
            broken
                .get(&b.spec.target_cluster)
                .filter(|_| places_resources(b))
        };
        let failing = clusters(&|b| matches!(faulty(b), Some(Refusal::Override(_))));
        let refusing = clusters(&|b| matches!(faulty(b), Some(Refusal::Content(_))));
        let lists = [&waiting, &silent, &failing, &refusing];
        if lists.iter().all(|list| list.is_empty()) {
            End::Complete
        } else {
            End::Stuck {
                waiting,
                silent,
                failing,
                refusing,
            }
        }
    }
}

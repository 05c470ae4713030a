//! What the scheduler has found about the clusters that a placement did not select.
//!
//! Once every selected cluster has its binding, only a change of the placement, of its set of bindings or of a cluster
//! can change the selection. Until then a plan can reuse this, and its cost does not grow with the fleet.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::class::class_of;
use windlass_api::health::unhealthy_state;
use windlass_api::registry::keys::{REBALANCE, REMOVE_FROM};
use windlass_api::scoped::Binding;
use windlass_rollout::run::is_initialized;
use windlass_scheduler::Schedule;
use windlass_status::runs::stages;

use super::observed_state::{ClusterShortage, ObservedState, OtherClusters};
use super::output::PlacementPlan;
use super::scheduled_copies;
use crate::record::{STAGE_OF, replacement_of};
use crate::removal::is_selected;

impl OtherClusters {
    /// Builds the cache from a plan for the whole fleet and that plan's ineligible clusters. None while the bindings
    /// differ from the selection.
    #[must_use]
    pub fn of(
        observed: &ObservedState,
        plan: &PlacementPlan,
        ineligible: &BTreeSet<String>,
    ) -> Option<Self> {
        let schedule = &plan.schedule;
        let is_current = observed.bindings.iter().all(|binding| {
            is_selected(binding)
                && binding.spec.scheduling_policy_snapshot_name == plan.policy.latest
        });
        let selected = schedule.selected.iter().map(|one| &*one.cluster_name);
        // Whether a second copy may count on its own depends on the topology domains of the whole fleet.
        let needs_domains = !schedule.fulfilled
            && scheduled_copies::has_topology_spread(observed)
            && !scheduled_copies::multi_copy_groups(observed).is_empty();
        let is_settled = observed.unselected.is_none()
            && is_current
            && !needs_domains
            && !may_need_cluster(observed)
            && observed.bindings.len() == schedule.selected.len()
            && bound_clusters(observed).into_iter().eq(selected);
        is_settled.then(|| Self {
            inputs: scheduling_inputs_hash(observed),
            unselected: schedule.shown().to_vec(),
            wake_at: schedule.wake_at,
            trouble: schedule.trouble.clone(),
            ineligible: ineligible.clone(),
            shortage: ClusterShortage::of(observed, schedule),
        })
    }

    /// The clusters that a plan for this observed state needs; none if it needs the whole fleet.
    #[must_use]
    pub fn needed<'a>(&self, observed: &'a ObservedState) -> Option<BTreeSet<&'a str>> {
        if self.inputs != scheduling_inputs_hash(observed)
            || self.wake_at.is_some_and(|at| at <= observed.now)
            || !observed.evictions.all.is_empty()
            || observed.placement.annotations().contains_key(REMOVE_FROM)
        {
            return None;
        }
        let bound = bound_clusters(observed);
        // A run treats a cluster that is missing in the observed state as one that has left the fleet.
        let has_runs_clusters = observed.runs.iter().all(|open| {
            let mut stages = open.run.status.iter().flat_map(stages);
            let is_bound = |name: &String| bound.contains(name.as_str());
            is_initialized(&open.run)
                && stages.all(|stage| stage.clusters.iter().all(|one| is_bound(&one.cluster_name)))
        });
        // A run needs the labels of a cluster that another one has replaced for good.
        let needs_original =
            !observed.runs.is_empty() && observed.bindings.iter().any(|it| STAGE_OF.is_set(it));
        (has_runs_clusters && !needs_original).then_some(bound)
    }

    /// Adds the unselected clusters to a schedule that was computed only for the bound clusters.
    pub(super) fn add_to_schedule(&self, schedule: &mut Schedule) {
        schedule.unselected.clone_from(&self.unselected);
        schedule.wake_at = self.wake_at;
        schedule.trouble.clone_from(&self.trouble);
    }
}

/// Whether a move may have to choose a cluster before anything else changes.
fn may_need_cluster(observed: &ObservedState) -> bool {
    if observed.placement.annotations().contains_key(REBALANCE) {
        return true;
    } else if class_of(&*observed.placement).is_none() || !scheduled_copies::is_pick_n(observed) {
        return false;
    }
    let unhealthy = observed
        .clusters
        .iter()
        .filter(|it| unhealthy_state(it).is_some());
    let unhealthy = BTreeSet::from_iter(unhealthy.map(|it| it.name_any()));
    let may_fail = |copy: &Binding| {
        unhealthy.contains(&copy.spec.target_cluster)
            || replacement_of(copy).is_some_and(|it| !it.was_available)
    };
    scheduled_copies::scheduled_copies(observed)
        .values()
        .any(|copies| copies.iter().all(|it| may_fail(it)))
}

fn bound_clusters(observed: &ObservedState) -> BTreeSet<&str> {
    observed
        .bindings
        .iter()
        .map(|one| &*one.spec.target_cluster)
        .collect()
}

/// Hashes everything that scheduling depends on, except the clusters and the time.
fn scheduling_inputs_hash(observed: &ObservedState) -> u64 {
    let mut hasher = DefaultHasher::new();
    let placement = &observed.placement.metadata;
    (&placement.uid, placement.generation).hash(&mut hasher);
    let request = observed.placement.annotations().get(REBALANCE);
    (class_of(&*observed.placement), request).hash(&mut hasher);
    for policy in &observed.policies {
        (policy.name_any(), &policy.metadata.uid).hash(&mut hasher);
    }
    for binding in &observed.bindings {
        let spec = &binding.spec;
        (&spec.target_cluster, &spec.scheduling_policy_snapshot_name).hash(&mut hasher);
        let is_deleting = binding.metadata.deletion_timestamp.is_some();
        (is_deleting, spec.state == BindingState::Unscheduled).hash(&mut hasher);
    }
    hasher.finish()
}

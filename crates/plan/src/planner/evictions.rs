//! Which evictions of a placement can be carried out now, and what is reported for the others.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::division::REPLICAS_DIVIDED;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::scoped::Binding;
use windlass_rollout::{
    EvictionBinding, EvictionPlan, EvictionTarget, EvictionView, Outcome, Readiness, Verdict, Why,
    plan_evictions,
};
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness;
use windlass_status::freshness::Freshness;

use super::bindings::Digests;
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::Gates;
use super::observed_state::ObservedState;
use super::open::OpenEvictions;
use super::replicas;
use crate::binding_status::found::waiting_copy;
use crate::record::{EVICTING, shares_of};
use crate::removal::is_selected;
use crate::snapshots::LatestSnapshot;

/// Decides the evictions of a placement. An eviction waits until other clusters have the divided replicas of its
/// cluster. Once they have begun to move, it waits for the budget, too, because the move itself makes clusters
/// unavailable for a moment.
#[must_use]
pub fn plan(observed: &ObservedState, gates: &Gates, latest: &LatestSnapshot) -> EvictionPlan {
    let mut plan = verdicts(observed, latest);
    for verdict in &mut plan.verdicts {
        let is_marked =
            |binding: &Arc<Binding>| EVICTING.get(binding).as_ref() == Some(&verdict.eviction);
        if let Some(binding) = binding_to_drain_first(observed, gates, verdict) {
            verdict.outcome = Outcome::Waiting;
            verdict.why = Why {
                message: format!(
                    "Eviction is allowed, and waits until other clusters have the replicas of cluster {}",
                    binding.spec.target_cluster
                ),
                details: format!("see the condition {REPLICAS_DIVIDED} of {}", observed.key()),
            };
        } else if verdict.outcome == Outcome::NotExecuted && observed.bindings.iter().any(is_marked)
        {
            verdict.outcome = Outcome::Waiting;
            verdict.why.details.clear();
        }
    }
    plan
}

/// Marks the clusters whose replicas must move before their eviction, and unmarks those whose eviction is withdrawn.
pub(super) fn mark_evicting_clusters<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let mut records = context.stored.iter().map(|it| &it.record);
    if !records.any(|it| it.replicas.is_some() || it.evicting.is_some()) {
        return;
    }
    let verdicts = verdicts(context.observed, context.latest).verdicts;
    let is_open = |name: &String| {
        let verdict = verdicts.iter().find(|verdict| verdict.eviction == *name);
        verdict.map_or(context.gates.omits_evictions, |it| {
            it.outcome != Outcome::Invalid
        })
    };
    let moving = verdicts.iter().filter_map(|verdict| {
        let binding = binding_to_drain_first(context.observed, context.gates, verdict)?;
        Some((binding.name_any(), &verdict.eviction))
    });
    let moving: HashMap<_, _> = moving.collect();
    for cluster in draft.clusters.iter_mut() {
        let was_selected = cluster.stored.is_some_and(|it| is_selected(it.binding));
        let (mark, next) = (
            &mut cluster.record.evicting,
            moving.get(&cluster.binding_name),
        );
        let is_outdated = mark.is_some() && was_selected || next.is_some();
        if is_outdated && !mark.as_ref().is_some_and(is_open) {
            *mark = next.map(|it| (*it).clone());
            draft.continues = true;
        }
    }
}

/// The binding that a verdict would evict, if it still has replicas that are needed.
fn binding_to_drain_first<'a>(
    observed: &'a ObservedState,
    gates: &Gates,
    verdict: &Verdict,
) -> Option<&'a Binding> {
    let Outcome::Evict(uid) = &verdict.outcome else {
        return None;
    };
    let mut bindings = observed.bindings.iter().map(Arc::as_ref);
    let binding = bindings.find(|binding| binding.metadata.uid.as_ref() == Some(uid))?;
    replicas::are_replicas_still_needed(gates, binding, shares_of(binding).as_ref())
        .then_some(binding)
}

/// Decides the evictions of a placement from its bindings, without regard to divided replicas.
#[must_use]
pub fn verdicts(observed: &ObservedState, latest: &LatestSnapshot) -> EvictionPlan {
    let open = &observed.evictions;
    if open.all.is_empty() {
        return EvictionPlan::default();
    }
    if observed.placement.metadata.deletion_timestamp.is_some() {
        return plan_open_evictions(EvictionTarget::Deleting, &[], open, observed.now);
    }
    let bindings = Vec::from_iter(observed.active_bindings());
    let uids: Vec<String> = bindings
        .iter()
        .map(|binding| binding.uid().unwrap_or_default())
        .collect();
    let mut digests = Digests::default();
    let views: Vec<EvictionBinding<'_>> = bindings
        .iter()
        .zip(&uids)
        .map(|(binding, uid)| eviction_binding_view(observed, latest, &mut digests, binding, uid))
        .collect();
    let target = EvictionTarget::Stays(observed.policy());
    plan_open_evictions(target, &views, open, observed.now)
}

/// Decides the evictions of a placement that does not exist.
#[must_use]
pub fn of_missing(evictions: &[Arc<Eviction>], now: Timestamp) -> EvictionPlan {
    let open = OpenEvictions {
        all: evictions.to_vec(),
        ..OpenEvictions::default()
    };
    plan_open_evictions(EvictionTarget::Missing, &[], &open, now)
}

/// Whether the plan has consequences that can't be undone: a binding is deleted, or an eviction is rejected.
#[must_use]
pub fn is_final(plan: &EvictionPlan) -> bool {
    let mut verdicts = plan.verdicts.iter();
    verdicts.any(|verdict| matches!(verdict.outcome, Outcome::Evict(_) | Outcome::NotExecuted))
}

fn plan_open_evictions(
    placement: EvictionTarget<'_>,
    bindings: &[EvictionBinding<'_>],
    open: &OpenEvictions,
    now: Timestamp,
) -> EvictionPlan {
    let evictions: Vec<&Eviction> = open.all.iter().map(|eviction| &**eviction).collect();
    let view = EvictionView {
        placement,
        bindings,
        budget: open.budget.as_deref().map(|budget| &budget.spec),
        evictions: &evictions,
    };
    plan_evictions(&view, now)
}

/// The state of a binding, relative to the content that it was last given.
fn eviction_binding_view<'a>(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    digests: &mut Digests,
    binding: &'a Binding,
    uid: &'a str,
) -> EvictionBinding<'a> {
    let spec = &binding.spec;
    let digest = digests.of(binding, &observed.groups, latest, &observed.overrides);
    let reports_diff = EffectiveApply::of(spec.apply_strategy.as_ref()).reports_diff();
    let fresh = Freshness::of(binding, digest);
    let reported = freshness::condition(binding, fresh, Stage::DiffReported).is_some();
    let has_found_copy = waiting_copy(binding).is_some();
    EvictionBinding {
        uid,
        cluster: &spec.target_cluster,
        state: match spec.state {
            BindingState::Scheduled if has_found_copy => BindingState::Bound,
            _ => spec.state.clone(),
        },
        previously_bound: spec.state == BindingState::Unscheduled
            && (has_found_copy || !spec.resource_snapshot_name.is_empty()),
        // The watch may not have reported the hub's own deletions yet.
        deleting: binding.metadata.deletion_timestamp.is_some()
            || observed.evictions.evicted.contains(uid),
        readiness: Readiness::of(observed.binding_readiness(binding, digest), reports_diff),
        diff_reported: reports_diff && reported,
    }
}

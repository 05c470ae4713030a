//! Which evictions of a placement can be carried out now, and what is reported for the others.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::division::{EVICTING, REPLICAS_DIVIDED};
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
use super::gates::Gates;
use super::gates::holds::Holds;
use super::open::OpenEvictions;
use super::picture::Picture;
use super::writes::PlacementPlan;
use super::{replicas, retention};
use crate::removal::is_selected;
use crate::snapshots::LatestSnapshot;

/// As [`plan`], but an eviction waits until other clusters have the divided replicas of its cluster. Once they have
/// begun to move, it waits for the budget, too, because the move itself makes clusters unavailable for a moment.
#[must_use]
pub fn plan_gated(picture: &Picture, gates: &Gates, latest: &LatestSnapshot) -> EvictionPlan {
    let mut plan = plan(picture, latest);
    for verdict in &mut plan.verdicts {
        let is_marked = |binding: &Arc<Binding>| mark_of(binding) == Some(&verdict.eviction);
        if let Some(binding) = must_move(picture, gates, verdict) {
            verdict.outcome = Outcome::Waiting;
            verdict.why = Why {
                message: format!(
                    "Eviction is allowed, and waits until other clusters have the replicas of cluster {}",
                    binding.spec.target_cluster
                ),
                details: format!("see the condition {REPLICAS_DIVIDED} of {}", picture.key()),
            };
        } else if verdict.outcome == Outcome::NotExecuted && picture.bindings.iter().any(is_marked)
        {
            verdict.outcome = Outcome::Waiting;
            verdict.why.details.clear();
        }
    }
    plan
}

/// Marks the bindings whose replicas must move before their eviction, and unmarks those whose eviction is withdrawn.
pub(super) fn mark(holds: &Holds<'_>, all: &mut PlacementPlan) {
    let picture = holds.picture;
    let is_concerned = |it: &Arc<Binding>| replicas::has_record(it) || mark_of(it).is_some();
    if !picture.bindings.iter().any(is_concerned) {
        return;
    }
    let verdicts = plan(picture, &all.latest).verdicts;
    let is_open = |name: &String| {
        let verdict = verdicts.iter().find(|verdict| verdict.eviction == *name);
        verdict.map_or(holds.gates.omits_evictions, |verdict| {
            verdict.outcome != Outcome::Invalid
        })
    };
    let mut marks = HashMap::new();
    for binding in &picture.bindings {
        if is_selected(binding) && mark_of(binding).is_some_and(|name| !is_open(name)) {
            marks.insert(binding.name_any(), None);
        }
    }
    for verdict in &verdicts {
        let binding = must_move(picture, holds.gates, verdict);
        if let Some(binding) = binding.filter(|it| !mark_of(it).is_some_and(is_open)) {
            marks.insert(binding.name_any(), Some(verdict.eviction.clone()));
        }
    }
    // A mark changes no cluster, so no status triggers the next step.
    if !marks.is_empty() {
        all.bindings.wake_at = Some(picture.now);
    }
    all.annotate(&picture.bindings, EVICTING, marks);
}

fn mark_of(binding: &Binding) -> Option<&String> {
    binding.annotations().get(EVICTING)
}

/// The binding that a verdict would evict, if it still has replicas that are needed.
fn must_move<'a>(picture: &'a Picture, gates: &Gates, verdict: &Verdict) -> Option<&'a Binding> {
    let Outcome::Evict(uid) = &verdict.outcome else {
        return None;
    };
    let mut bindings = picture.bindings.iter().map(Arc::as_ref);
    let binding = bindings.find(|binding| binding.metadata.uid.as_ref() == Some(uid))?;
    replicas::are_needed(gates, binding).then_some(binding)
}

/// Decides the evictions of a placement, from the bindings in the picture.
#[must_use]
pub fn plan(picture: &Picture, latest: &LatestSnapshot) -> EvictionPlan {
    let open = &picture.evictions;
    if open.all.is_empty() {
        return EvictionPlan::default();
    }
    if picture.placement.metadata.deletion_timestamp.is_some() {
        return decide(EvictionTarget::Deleting, &[], open, picture.now);
    }
    let picture = &*retention::active(picture);
    let uids: Vec<String> = picture
        .bindings
        .iter()
        .map(|binding| binding.uid().unwrap_or_default())
        .collect();
    let mut digests = Digests::default();
    let views: Vec<EvictionBinding<'_>> = picture
        .bindings
        .iter()
        .zip(&uids)
        .map(|(binding, uid)| view(picture, latest, &mut digests, (binding, uid)))
        .collect();
    let target = EvictionTarget::Stays(picture.policy());
    decide(target, &views, open, picture.now)
}

/// Decides the evictions of a placement that does not exist.
#[must_use]
pub fn of_missing(evictions: &[Arc<Eviction>], now: Timestamp) -> EvictionPlan {
    let open = OpenEvictions {
        all: evictions.to_vec(),
        ..OpenEvictions::default()
    };
    decide(EvictionTarget::Missing, &[], &open, now)
}

/// Whether the plan has consequences that can't be undone: a binding is deleted, or an eviction is rejected.
#[must_use]
pub fn is_final(plan: &EvictionPlan) -> bool {
    let mut verdicts = plan.verdicts.iter();
    verdicts.any(|verdict| matches!(verdict.outcome, Outcome::Evict(_) | Outcome::NotExecuted))
}

fn decide(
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
fn view<'a>(
    picture: &Picture,
    latest: &LatestSnapshot,
    digests: &mut Digests,
    (binding, uid): (&'a Binding, &'a str),
) -> EvictionBinding<'a> {
    let spec = &binding.spec;
    let digest = digests.of(binding, &picture.groups, latest, &picture.overrides);
    let reports_diff = EffectiveApply::of(spec.apply_strategy.as_ref()).reports_diff();
    let fresh = Freshness::of(binding, digest);
    let reported = freshness::condition(binding, fresh, Stage::DiffReported).is_some();
    EvictionBinding {
        uid,
        cluster: &spec.target_cluster,
        state: spec.state.clone(),
        previously_bound: spec.state == BindingState::Unscheduled
            && !spec.resource_snapshot_name.is_empty(),
        // The watch may not have reported the hub's own deletions yet.
        deleting: binding.metadata.deletion_timestamp.is_some()
            || picture.evictions.evicted.contains(uid),
        readiness: Readiness::of(picture.classify(binding, digest), reports_diff),
        diff_reported: reports_diff && reported,
    }
}

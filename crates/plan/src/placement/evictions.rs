//! Which evictions of a placement can be carried out now, and what is reported for the others.

use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::scoped::Binding;
use windlass_rollout::{
    EvictionBinding, EvictionPlan, EvictionTarget, EvictionView, Outcome, Readiness, plan_evictions,
};
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness;
use windlass_status::freshness::Freshness;

use super::bindings::Digests;
use super::open::OpenEvictions;
use super::picture::Picture;
use crate::snapshots::LatestSnapshot;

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

//! Which evictions of a placement can be carried out now, and what is reported for the others.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::eviction::ClusterResourcePlacementEviction as Eviction;
use windlass_api::names;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::scoped::Binding;
use windlass_objects::data::DataRecord;
use windlass_rollout::{
    EvictionBinding, EvictionPlan, EvictionTarget, EvictionView, Outcome, Readiness, Verdict, Why,
    plan_evictions, resolve,
};
use windlass_status::defaults::EffectiveApply;
use windlass_status::freshness::Freshness;
use windlass_status::ready;

use super::bindings::Digests;
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::last_copy::LastCopy;
use super::observed_state::ObservedState;
use super::open::OpenEvictions;
use super::stored::StoredBinding;
use super::{moves, policy, replicas, scheduling};
use crate::binding_status::found::waiting_copy;
use crate::record::{EVICTING, shares_of};
use crate::removal::is_selected;
use crate::snapshots::LatestSnapshot;

/// Decides the evictions of a placement. An eviction waits until other clusters have the divided replicas of its
/// cluster. Once they have begun to move, it waits for the budget, too, because the move itself makes clusters
/// unavailable for a moment. The eviction of a drain also waits for the replacement of the last serving copy.
#[must_use]
pub fn plan(observed: &ObservedState, latest: &LatestSnapshot) -> EvictionPlan {
    let mut plan = verdicts(observed, latest);
    let mut waits = HashMap::new();
    if observed.evictions.all.iter().any(|it| is_from_drain(it)) {
        let context = &PlanContext::new(observed, latest, "");
        for held in held_drains(context, &plan.verdicts) {
            waits.insert(held.eviction.clone(), held.message(context));
        }
    }
    for verdict in &mut plan.verdicts {
        let is_marked =
            |binding: &Arc<Binding>| EVICTING.get(binding).as_ref() == Some(&verdict.eviction);
        if let Some(binding) = binding_to_drain_first(observed, verdict) {
            verdict.outcome = Outcome::Waiting;
            verdict.why = Why {
                message: format!(
                    "Eviction is allowed, and waits until other clusters have the replicas of cluster {}",
                    binding.spec.target_cluster
                ),
                details: format!("see the condition {REPLICAS_DIVIDED} of {}", observed.key()),
            };
        } else if let Some(message) = waits.remove(&verdict.eviction) {
            verdict.outcome = Outcome::Waiting;
            verdict.why = Why {
                message,
                details: String::new(),
            };
        } else if verdict.outcome == Outcome::NotExecuted && observed.bindings.iter().any(is_marked)
        {
            verdict.outcome = Outcome::Waiting;
            verdict.why.details.clear();
        }
    }
    plan
}

/// Marks the clusters that must be replaced before their eviction, and unmarks those whose eviction is withdrawn.
pub(super) fn mark_evicting_clusters<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let mut records = context.stored.iter().map(|it| &it.record);
    if !records.any(|it| it.replicas.is_some() || it.evicting.is_some())
        && context.observed.evictions.all.is_empty()
    {
        return;
    }
    let verdicts = verdicts(context.observed, context.latest).verdicts;
    let is_open = |name: &String| {
        let verdict = verdicts.iter().find(|verdict| verdict.eviction == *name);
        verdict.map_or(context.observed.omits_evictions, |it| {
            it.outcome != Outcome::Invalid
        })
    };
    let moving = verdicts.iter().filter_map(|verdict| {
        let binding = binding_to_drain_first(context.observed, verdict)?;
        Some((binding.name_any(), &verdict.eviction))
    });
    let mut moving: HashMap<_, _> = moving.collect();
    let drains = held_drains(context, &verdicts);
    for held in drains.iter().filter(|it| it.is_selected) {
        held.copy.report(held.message(context), draft);
        moving.insert(held.copy.stored.name.to_owned(), &held.eviction);
    }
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

/// The eviction of a drain that waits for the replacement of the last serving copy.
struct HeldDrain<'a> {
    eviction: String,
    copy: LastCopy<'a>,
    /// If not, the policy has chosen the replacement already.
    is_selected: bool,
}

impl HeldDrain<'_> {
    fn message(&self, context: &PlanContext<'_>) -> String {
        format!(
            "{}. To try another cluster, exclude that one in spec.policy; to remove the copy now, create an eviction \
             by hand",
            self.copy.describe(context)
        )
    }
}

/// Whether `windlass drain` has created an eviction. KubeFleet's tool uses such names, too, but can't ask for a wait.
#[must_use]
pub fn is_from_drain(eviction: &Eviction) -> bool {
    let (spec, name) = (&eviction.spec, eviction.name_any());
    let unique = name.rsplit('-').next().unwrap_or_default();
    spec.waits() && name == names::drain_eviction(&spec.placement_name, &spec.cluster_name, unique)
}

/// The drains that wait. None relies on a copy that an earlier one removes, or an eviction by hand.
fn held_drains<'a>(context: &'a PlanContext<'a>, verdicts: &[Verdict]) -> Vec<HeldDrain<'a>> {
    let (mut drains, mut evicted) = (Vec::new(), BTreeSet::new());
    let open = context.observed.evictions.all.iter();
    let open: HashMap<_, _> = open.map(|it| (it.name_any(), it)).collect();
    for verdict in verdicts {
        let Some(eviction) = open.get(&verdict.eviction) else {
            continue;
        };
        let mut live = context.stored.iter().filter(|it| !it.is_deleting());
        let Some(stored) = live.find(|it| it.cluster == eviction.spec.cluster_name) else {
            continue;
        };
        let may_begin = match verdict.outcome {
            Outcome::Evict(_) => true,
            // Its own replacement may use up the disruption budget while it starts.
            Outcome::Waiting => {
                stored.record.evicting.is_some()
                    || can_replacement_satisfy_budget(context.observed, stored)
            }
            Outcome::Invalid | Outcome::Executed | Outcome::NotExecuted => false,
        };
        if is_from_drain(eviction) && !context.are_replicas_still_needed(stored) {
            drains.extend(may_begin.then_some((verdict, stored)));
        } else if matches!(verdict.outcome, Outcome::Evict(_) | Outcome::Executed) {
            evicted.insert(stored.cluster);
        }
    }
    drains.retain(|(_, it)| !evicted.contains(it.cluster));
    if drains.is_empty() {
        return Vec::new();
    }
    // A cluster counts as soon as it is selected, even if its binding could not be written yet.
    let schedule = scheduling::select(context.observed, &policy::plan(context.observed).latest);
    let selected = BTreeSet::from_iter(schedule.selected.iter().map(|it| &*it.cluster_name));
    let mut staying = &selected - &evicted;
    let held = drains.into_iter().filter_map(|(verdict, stored)| {
        let is_selected = selected.contains(stored.cluster);
        staying.remove(stored.cluster);
        let copy = match is_selected {
            true => LastCopy::of_drained(context, stored, &staying),
            false => LastCopy::among_deselected(context, &selected)
                .filter(|it| it.stored.name == stored.name),
        }?;
        Some(HeldDrain {
            eviction: verdict.eviction.clone(),
            copy,
            is_selected,
        })
    });
    held.collect()
}

/// Whether the disruption budget asks for only one copy, so that a replacement lets this one go. With volumes it
/// doesn't: the replacement would lack their data, and the eviction would delete it.
fn can_replacement_satisfy_budget(observed: &ObservedState, stored: &StoredBinding<'_>) -> bool {
    let minimum = observed.evictions.budget.as_ref().and_then(|budget| {
        let wanted = observed.number_of_clusters()?;
        Some(resolve(Some(budget.spec.min_available.as_ref()?), wanted))
    });
    minimum == Some(1)
        && stored.served.readiness == ready::Readiness::Ready
        && !DataRecord::of(stored.binding).has_volumes
        && (observed.unselected.is_none()
            || observed.awaits_sync() && !observed.manifests.is_empty())
        && !moves::manifests_have_volumes(&observed.manifests)
}

/// The binding that a verdict would evict, if it still has replicas that are needed.
fn binding_to_drain_first<'a>(
    observed: &'a ObservedState,
    verdict: &Verdict,
) -> Option<&'a Binding> {
    let Outcome::Evict(uid) = &verdict.outcome else {
        return None;
    };
    let mut bindings = observed.bindings.iter().map(Arc::as_ref);
    let binding = bindings.find(|binding| binding.metadata.uid.as_ref() == Some(uid))?;
    replicas::are_replicas_still_needed(observed, binding, shares_of(binding).as_ref())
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
    let bindings = Vec::from_iter(observed.bindings.iter());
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
    let reported = fresh.state(binding).progress.stage() == Stage::DiffReported;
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

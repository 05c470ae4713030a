//! The step that selects clusters. The scheduler sees one binding of each scheduled copy, and the others follow its
//! result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::labels::CORDON_KEY;
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_scheduler::{
    ClusterView, ExistingBinding, Schedule, SchedulingView, may_become_eligible, schedule,
};

use super::choice::{ChosenUnder, CurrentPolicy};
use super::cluster::{ClusterPlan, ClusterPlans, RoleInPlacement};
use super::context::PlanContext;
use super::draft::PlanDraft;
use super::observed_state::ObservedState;
use super::surplus::{self, Contender};
use super::{data_affinity, mismatched, scheduled_copies, unpaused_first};
use crate::cluster_change::{awaits_properties, uses_properties};
use crate::record::{FAILED_OVER, replacement_of};

/// If it is unknown what the placement selects, its clusters keep what they run. Only the bindings of leaving clusters
/// are deleted. Otherwise anybody who can edit the placement could stop a cluster from leaving.
pub(super) fn assign_roles<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    if context.observed.unselected.is_none() {
        let chosen = choose_clusters(context.observed, &context.policy, &context.observed.orphans);
        draft.plan.schedule = chosen.schedule;
        if let Some(others) = &context.observed.other_clusters {
            others.add_to_schedule(&mut draft.plan.schedule);
        }
        set_roles_from_schedule(context, &draft.plan.schedule.selected, &mut draft.clusters);
        return record_choices(&context.policy, chosen.has_surplus, &mut draft.clusters);
    }
    for cluster in draft.clusters.iter_mut() {
        if cluster.has_binding_after_plan() && context.is_leaving(&cluster.name) {
            cluster.role = RoleInPlacement::Removed;
        }
    }
}

/// Updates the records of the selected clusters. A binding from KubeFleet gets one only with a new decision, so a
/// takeover writes nothing.
fn record_choices(policy: &CurrentPolicy<'_>, has_surplus: bool, clusters: &mut ClusterPlans<'_>) {
    for cluster in clusters.iter_mut().filter(|it| it.role.is_selected()) {
        let choice = &mut cluster.record.chosen_by;
        if choice.is_some() || cluster.decision.is_some() || has_surplus {
            *choice = Some(policy.confirm(choice.take(), has_surplus));
        }
    }
}

/// Gives each cluster the role that the scheduler's decisions imply.
pub(crate) fn set_roles_from_schedule(
    context: &PlanContext<'_>,
    selected: &[ClusterDecision],
    clusters: &mut ClusterPlans<'_>,
) {
    let decisions: BTreeMap<&str, _> = selected.iter().map(|it| (&*it.cluster_name, it)).collect();
    let dismissed = mismatched::dismissed(context.observed);
    for duplicate in clusters.partition_duplicates().1 {
        duplicate.role = RoleInPlacement::Removed;
    }
    for cluster in clusters
        .iter_mut()
        .filter(|it| it.role != RoleInPlacement::Removed)
    {
        let Some(stored) = cluster.stored else {
            continue;
        };
        let (spec, record) = (&stored.binding.spec, &mut cluster.record);
        let was_deselected = spec.state == BindingState::Unscheduled;
        let uid = stored.binding.metadata.uid.as_ref();
        let is_evicting = uid.is_some_and(|uid| context.observed.evicting.contains(uid));
        cluster.role = match decisions.get(stored.cluster) {
            None if stored.is_deleting() && context.are_replicas_still_needed(stored) => {
                RoleInPlacement::Draining
            }
            _ if stored.is_deleting() => RoleInPlacement::Undecided,
            _ if was_deselected && is_evicting && !context.is_leaving(stored.cluster) => {
                RoleInPlacement::Evicting
            }
            Some(&decision) => {
                let is_outdated = spec.scheduling_policy_snapshot_name != context.policy_snapshot;
                cluster.decision = is_outdated.then(|| decision.clone());
                if was_deselected {
                    (record.previous_state, record.evicted) = (None, None);
                    record.chosen_by = Some(context.policy.choice.clone());
                }
                RoleInPlacement::Selected
            }
            None if context.is_leaving(stored.cluster)
                || !stored.has_copy()
                || stored.version.is_none() && context.observed.uses_runs()
                // As with an eviction, a user has asked for this very removal, so it needs no turn and no run.
                || dismissed.contains(stored.cluster)
                    && !context.are_replicas_still_needed(stored) =>
            {
                RoleInPlacement::Removed
            }
            None => {
                record.clear_move_state();
                // An eviction that was not executed must not count as the cause of this removal.
                record.evicted = None;
                if !was_deselected {
                    record.previous_state = Some(spec.state.clone());
                }
                match context.are_replicas_still_needed(stored) {
                    true => RoleInPlacement::Draining,
                    false => RoleInPlacement::Deselected,
                }
            }
        };
    }
    for (name, decision) in decisions {
        if clusters.get_mut(name).is_none()
            && let Some(cluster) = ClusterPlan::new(context, decision.clone())
        {
            clusters.add(cluster);
        }
    }
}

/// The clusters that the scheduler passes over because of a temporary problem. The placement may select them later.
#[must_use]
pub fn ineligible(observed: &ObservedState) -> BTreeSet<String> {
    let is_passed_over = |it: &ClusterView<'_>| {
        scheduled_copies::is_pick_n(observed)
            && !it.deleting
            && it.membership.health.is_some_and(|it| !it.healthy)
    };
    let paused = cluster_views(observed)
        .filter(|it| may_become_eligible(it, observed.now) || is_passed_over(it));
    paused.map(|cluster| cluster.name.to_owned()).collect()
}

/// The clusters of an observed state, with their latest heartbeats.
pub(super) fn cluster_views(observed: &ObservedState) -> impl Iterator<Item = ClusterView<'_>> {
    let needs_properties = observed.policy().is_some_and(uses_properties);
    observed.clusters.iter().map(move |member| {
        let mut cluster = ClusterView::of(member);
        cluster.membership.reported &= !(needs_properties && awaits_properties(member));
        let last_heartbeat = observed.heartbeats.get(cluster.name).copied();
        cluster.membership.last_heartbeat = cluster.membership.last_heartbeat.max(last_heartbeat);
        cluster
    })
}

/// As [`cluster_views`], without the taints of the clusters that have the placement. A taint only keeps a placement
/// from arriving. It counts again once the hub has begun to remove the placement, so a drained cluster stays empty.
pub(super) fn views_for_selection(observed: &ObservedState) -> Vec<ClusterView<'_>> {
    let placed = placed_clusters(observed);
    let mut clusters = Vec::from_iter(cluster_views(observed));
    for cluster in clusters.iter_mut().filter(|it| placed.contains(it.name)) {
        cluster.taints = &[];
    }
    clusters
}

/// The clusters with a binding whose objects are not being removed.
fn placed_clusters(observed: &ObservedState) -> BTreeSet<&str> {
    let stays = |it: &&Arc<Binding>| {
        it.metadata.deletion_timestamp.is_none() || it.spec.state != BindingState::Unscheduled
    };
    let bindings = observed.bindings.iter().filter(stays);
    bindings.map(|it| &*it.spec.target_cluster).collect()
}

/// Keeps the scheduler from choosing a cluster. It still counts for topology domains and property scores.
pub(super) const fn mark_unschedulable(cluster: &mut ClusterView<'_>) {
    cluster.membership.joined = false;
}

/// A cluster that the placement has. With `is_fixed`, the scheduler keeps it; otherwise it only wins ties.
pub(super) const fn existing_binding_for(cluster: &str, is_fixed: bool) -> ExistingBinding<'_> {
    ExistingBinding {
        cluster,
        state: BindingState::Bound,
        deleting: false,
        current_policy: is_fixed,
        score: None,
    }
}

/// Schedules with this policy instead of the placement's.
pub(super) fn schedule_with_policy(
    observed: &ObservedState,
    policy: Option<&PlacementPolicy>,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
) -> Schedule {
    let view = SchedulingView {
        policy,
        namespace: observed.placement.metadata.namespace.as_deref(),
        clusters,
        existing,
    };
    schedule(&view, observed.now)
}

/// Selects the clusters. `policy_snapshot` names the latest policy snapshot.
#[must_use]
pub fn select(observed: &ObservedState, policy_snapshot: &str) -> Schedule {
    let policy = CurrentPolicy::of(observed, policy_snapshot);
    choose_clusters(observed, &policy, &BTreeSet::new()).schedule
}

struct ChosenClusters {
    schedule: Schedule,
    /// Whether more copies stay than the policy asks for.
    has_surplus: bool,
}

fn choose_clusters(
    observed: &ObservedState,
    current: &CurrentPolicy<'_>,
    orphans: &BTreeSet<String>,
) -> ChosenClusters {
    // A cluster that a user has named must pass the filters again.
    let dismissed = mismatched::dismissed(observed);
    let is_current = |binding: &Binding| {
        current.chosen_under(binding) == ChosenUnder::Current
            && !dismissed.contains(&*binding.spec.target_cluster)
    };
    let mut clusters = views_for_selection(observed);
    let followers = follower_copies(observed, &clusters, &is_current);
    // The policy may reject the copies of an app with volumes, but no better cluster displaces them.
    let fixed = followers.iter().filter(|it| it.has_volumes);
    let fixed: BTreeSet<&str> = fixed.map(|it| it.leader).collect();
    let hidden: BTreeSet<&str> = followers.iter().map(FollowerCopy::cluster).collect();
    let mut existing: Vec<ExistingBinding<'_>> = observed
        .bindings
        .iter()
        .map(|binding| ExistingBinding {
            cluster: &binding.spec.target_cluster,
            state: state_for_scheduler(binding),
            deleting: binding.metadata.deletion_timestamp.is_some(),
            current_policy: is_current(binding) || fixed.contains(&*binding.spec.target_cluster),
            score: binding.spec.cluster_decision.cluster_score,
        })
        .chain(lost_bindings(observed, &current.choice.snapshot))
        .collect();
    existing.retain(|binding| !hidden.contains(binding.cluster));
    let is_hidden = |cluster: &&mut ClusterView<'_>| hidden.contains(cluster.name);
    clusters
        .iter_mut()
        .filter(is_hidden)
        .for_each(mark_unschedulable);
    let contenders = contenders(observed, current, &clusters, &existing, &followers);
    let surplus = surplus::resolve(&current.choice, contenders, &mut existing);
    keep_after_filter_edit(observed, current, &clusters, &mut existing);
    existing.extend(pick_orphans(observed, &clusters, &existing, orphans));
    let raised = surplus.as_ref().map(|it| PlacementPolicy {
        number_of_clusters: i32::try_from(it.copies).ok(),
        ..observed.policy().cloned().unwrap_or_default()
    });
    let policy = raised.as_ref().or(observed.policy());
    let left = clusters_with_left_data(observed, &clusters, &existing);
    let mut schedule =
        data_affinity::schedule_with_data_affinity(observed, &left, &existing, |existing| {
            unpaused_first::schedule(observed, &clusters, existing, |clusters, existing| {
                schedule_with_policy(observed, policy, clusters, existing)
            })
        });
    if !followers.is_empty() {
        let unselected = &mut schedule.unselected;
        unselected.retain(|it| !hidden.contains(it.cluster_name.as_str()));
        select_follower_copies(&mut schedule.selected, &followers);
    }
    if let Some(surplus) = &surplus {
        surplus.explain(observed, &mut schedule);
    }
    let has_surplus = surplus.is_some();
    ChosenClusters {
        schedule,
        has_surplus,
    }
}

/// After an edit that leaves the ranking as it is, PickN keeps the clusters that pass the filters, even if others score
/// higher. They compete only with each other, and with those that an earlier edit has given up, so that users can take
/// a mistake back.
fn keep_after_filter_edit<'a>(
    observed: &'a ObservedState,
    current: &CurrentPolicy<'_>,
    clusters: &[ClusterView<'_>],
    existing: &mut Vec<ExistingBinding<'a>>,
) {
    let is_chosen =
        |it: &ExistingBinding<'_>| !it.deleting && it.state != BindingState::Unscheduled;
    let is_edited = existing
        .iter()
        .any(|it| is_chosen(it) && !it.current_policy);
    let Some(number) = current.choice.number.filter(|_| is_edited) else {
        return;
    };
    let edited = observed
        .bindings
        .iter()
        .filter(|it| scheduled_copies::is_copy(it) && current.differs_only_in_filters(it));
    let edited: BTreeSet<&str> = edited.map(|it| &*it.spec.target_cluster).collect();
    if edited.is_empty() {
        return;
    }
    let mut kept = existing.clone();
    kept.retain(|it| is_chosen(it) && (it.current_policy || edited.contains(it.cluster)));
    let given_up = data_affinity::given_up_bindings(observed);
    let given_up = given_up.map(|it| existing_binding_for(&it.spec.target_cluster, false));
    let rivals = Vec::from_iter(kept.iter().cloned().chain(given_up));
    let mut staying = allowed_clusters(observed, clusters, &rivals);
    if staying.len() > number {
        let mut views = clusters.to_vec();
        views
            .iter_mut()
            .filter(|it| !staying.contains(it.name))
            .for_each(mark_unschedulable);
        let best =
            data_affinity::schedule_with_data_affinity(observed, &[], existing, |existing| {
                schedule_with_policy(observed, observed.policy(), &views, existing)
            });
        staying = best
            .selected
            .iter()
            .map(|it| it.cluster_name.clone())
            .collect();
        let chosen: BTreeSet<&str> = kept.iter().map(|it| it.cluster).collect();
        let returning = best
            .selected
            .iter()
            .filter(|it| !chosen.contains(&*it.cluster_name));
        existing.extend(returning.filter_map(|won| {
            let cluster = rivals
                .iter()
                .find(|it| it.cluster == won.cluster_name)?
                .cluster;
            Some(ExistingBinding {
                score: won.cluster_score,
                ..existing_binding_for(cluster, true)
            })
        }));
    }
    for binding in existing.iter_mut().filter(|it| is_chosen(it)) {
        binding.current_policy |=
            edited.contains(binding.cluster) && staying.contains(binding.cluster);
    }
}

/// The clusters on which the placement has left data, as far as it could pick them now.
fn clusters_with_left_data<'a>(
    observed: &'a ObservedState,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
) -> Vec<&'a str> {
    if observed.left_data.is_empty() || !scheduled_copies::is_pick_n(observed) {
        return Vec::new();
    }
    let mut views = clusters.to_vec();
    views.retain(|it| {
        observed.left_data.contains_key(it.name)
            && existing.iter().all(|known| known.cluster != it.name)
    });
    let mut all = observed.policy().cloned().unwrap_or_default();
    all.placement_type = Some(PlacementType::PickAll);
    let allowed = schedule_with_policy(observed, Some(&all), &views, &[]).selected;
    let names = allowed
        .iter()
        .filter_map(|it| observed.left_data.get_key_value(&it.cluster_name));
    names.map(|(name, _)| name.as_str()).collect()
}

/// Adds the clusters that run the app without a binding, as far as the policy allows them.
fn pick_orphans<'a>(
    observed: &ObservedState,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
    orphans: &'a BTreeSet<String>,
) -> Vec<ExistingBinding<'a>> {
    if orphans.is_empty() {
        return Vec::new();
    }
    let known: BTreeSet<&str> = existing.iter().map(|it| it.cluster).collect();
    // Only the cluster says that it runs the app. That must not open a taint which keeps the app's Secrets from it.
    let mut uncordoned = BTreeMap::new();
    for cluster in clusters.iter().filter(|it| orphans.contains(it.name)) {
        let others = cluster.taints.iter().filter(|it| it.key != CORDON_KEY);
        uncordoned.insert(cluster.name, Vec::from_iter(others.cloned()));
    }
    let mut clusters: Vec<ClusterView<'_>> = clusters.to_vec();
    for cluster in clusters.iter_mut().filter(|it| !known.contains(it.name)) {
        match uncordoned.get(cluster.name) {
            Some(taints) => cluster.taints = taints,
            None => mark_unschedulable(cluster),
        }
    }
    let picked = schedule_with_policy(observed, observed.policy(), &clusters, existing).selected;
    let added = picked
        .iter()
        .filter(|it| !known.contains(&*it.cluster_name));
    added
        .filter_map(|it| {
            Some(ExistingBinding {
                score: it.cluster_score,
                ..existing_binding_for(orphans.get(&it.cluster_name)?, true)
            })
        })
        .collect()
}

/// The scheduled copies that the policy allows, if PickN has too many bindings.
fn contenders<'a>(
    observed: &'a ObservedState,
    current: &CurrentPolicy<'_>,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
    followers: &[FollowerCopy<'a>],
) -> Vec<Contender<'a>> {
    if current.choice.number.is_none_or(|it| existing.len() <= it) {
        return Vec::new();
    }
    let mut allowed = allowed_clusters(observed, clusters, existing);
    let contender = |leader: &'a Arc<Binding>| {
        let own = followers
            .iter()
            .filter(|it| it.leader == leader.spec.target_cluster);
        Contender::of(current, leader, &Vec::from_iter(own.map(|it| it.binding)))
    };
    let bindings = observed.bindings.iter();
    bindings
        .filter(|it| scheduled_copies::is_copy(it) && allowed.remove(&it.spec.target_cluster))
        .map(contender)
        .collect()
}

/// The clusters of these bindings that the policy would keep if their number didn't matter.
fn allowed_clusters(
    observed: &ObservedState,
    clusters: &[ClusterView<'_>],
    existing: &[ExistingBinding<'_>],
) -> BTreeSet<String> {
    let names: BTreeSet<&str> = existing.iter().map(|it| it.cluster).collect();
    let own = Vec::from_iter(
        clusters
            .iter()
            .filter(|it| names.contains(it.name))
            .copied(),
    );
    let mut all = observed.policy().cloned().unwrap_or_default();
    all.placement_type = Some(PlacementType::PickAll);
    let allowed = schedule_with_policy(observed, Some(&all), &own, existing).selected;
    allowed.into_iter().map(|it| it.cluster_name).collect()
}

/// The state that the scheduler sees. If N decreases, it drops Scheduled bindings first.
fn state_for_scheduler(binding: &Binding) -> BindingState {
    match &binding.spec.state {
        BindingState::Bound if FAILED_OVER.is_set(binding) => BindingState::Scheduled,
        BindingState::Unscheduled if scheduled_copies::is_copy(binding) => BindingState::Bound,
        other => other.clone(),
    }
}

/// A binding that is selected as long as another binding of its scheduled copy is.
struct FollowerCopy<'a> {
    binding: &'a Binding,
    leader: &'a str,
    has_volumes: bool,
}

impl<'a> FollowerCopy<'a> {
    fn cluster(&self) -> &'a str {
        &self.binding.spec.target_cluster
    }
}

/// All bindings but one of each scheduled copy. A binding that leaves, or that a changed policy rejects, is not among
/// them, so the scheduler drops it.
fn follower_copies<'a>(
    observed: &'a ObservedState,
    clusters: &[ClusterView<'_>],
    is_current: &dyn Fn(&Binding) -> bool,
) -> Vec<FollowerCopy<'a>> {
    let scheduled_copies = scheduled_copies::multi_copy_groups(observed);
    if scheduled_copies.is_empty() {
        return Vec::new();
    }
    let copies = scheduled_copies.values().flatten();
    let copies: Vec<_> = copies
        .map(|it| existing_binding_for(&it.spec.target_cluster, is_current(it)))
        .collect();
    let fitting = allowed_clusters(observed, clusters, &copies);
    let best = match copies.iter().all(|it| it.current_policy) {
        true => Vec::new(),
        false => schedule_with_policy(observed, observed.policy(), clusters, &copies).selected,
    };
    let mut found = Vec::new();
    for mut copies in scheduled_copies.into_values() {
        let has_volumes = copies
            .iter()
            .filter_map(|it| replacement_of(it))
            .any(|it| it.has_volumes);
        copies.retain(|it| fitting.contains(&*it.spec.target_cluster));
        // Under a changed policy, a scheduled copy competes with its best binding.
        let is_best = |copy: &Binding| {
            best.iter()
                .any(|it| it.cluster_name == copy.spec.target_cluster)
        };
        if let Some(leader) = copies
            .iter()
            .min_by_key(|it| (!is_best(it), !scheduled_copies::is_in_service(it)))
        {
            let leader = leader.spec.target_cluster.as_str();
            let others = copies.iter().filter(|it| it.spec.target_cluster != leader);
            found.extend(others.map(|binding| FollowerCopy {
                binding,
                leader,
                has_volumes,
            }));
        }
    }
    found
}

fn select_follower_copies(selected: &mut Vec<ClusterDecision>, followers: &[FollowerCopy<'_>]) {
    let chosen: BTreeSet<String> = selected.iter().map(|it| it.cluster_name.clone()).collect();
    for follower in followers.iter().filter(|it| chosen.contains(it.leader)) {
        selected.push(ClusterDecision {
            cluster_name: follower.cluster().to_owned(),
            selected: true,
            ..follower.binding.spec.cluster_decision.clone()
        });
    }
    selected.sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
}

/// Clusters that the policy has selected but that no longer have a binding, although nobody gave them up: somebody
/// deleted the binding by mistake. The placement still runs there, so the scheduler prefers these clusters to others
/// with the same score.
fn lost_bindings<'a>(
    observed: &'a ObservedState,
    policy_snapshot: &str,
) -> impl Iterator<Item = ExistingBinding<'a>> {
    let counts = |binding: &&Arc<Binding>| {
        binding.metadata.deletion_timestamp.is_none()
            || binding.spec.state == BindingState::Unscheduled
    };
    let bindings = observed.bindings.iter().filter(counts);
    let known: BTreeSet<&str> = bindings.map(|b| &*b.spec.target_cluster).collect();
    let policy = observed.policies.iter();
    let policy = policy.filter(move |policy| policy.name_any() == policy_snapshot);
    let decisions = policy.flat_map(|policy| {
        let status = policy.status.as_ref();
        status.and_then(|status| status.cluster_decisions.as_deref())
    });
    let chosen = decisions.flatten().filter(|decision| decision.selected);
    chosen
        .filter(move |decision| !known.contains(&*decision.cluster_name))
        .map(|decision| existing_binding_for(&decision.cluster_name, false))
}

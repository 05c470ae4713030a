//! The step of a rolling update. [`plan_rolling`] has its budgets.

use std::collections::HashSet;

use windlass_api::binding::BindingState;
use windlass_api::placement::PlacementType;
use windlass_rollout::{
    Readiness, RollingPlan, RollingView, RolloutBinding, plan_rolling, resolve, target_count,
    touches_no_object,
};
use windlass_status::freshness::lag;
use windlass_status::ready;

use super::bake::{BakeCandidate, hold_for_bake_time};
use super::cluster::{ClusterPlan, ClusterPlans, RoleInPlacement, VersionOrigin, VersionUpdate};
use super::context::PlanContext;
use super::desired::{Choice, Turn, VersionRules};
use super::division;
use super::draft::PlanDraft;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::gates::report::TurnWait;
use super::output::sooner;
use super::pending_changes::PendingChanges;
use super::protection::is_kept_if_deselected;
use super::stored::StoredBinding;
use super::turn::TurnCandidate;
use super::version::ResolvedVersion;
use crate::binding_status::found::found_copy_state;
use crate::binding_status::kept;
use crate::binding_status::refused::is_refused;
use crate::record::Provisional;

pub(crate) fn advance_rolling_update<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let observed = context.observed;
    if observed.unselected.is_some() || observed.uses_runs() {
        return;
    }
    let takes_part = |cluster: &&mut ClusterPlan<'_>| match cluster.role {
        RoleInPlacement::Removed | RoleInPlacement::Draining => false,
        // These bindings stay, so they must not use the surge budget of their replacements.
        RoleInPlacement::Deselected => !is_kept(context, cluster),
        _ => true,
    };
    let last_copy = draft.plan.report.last_copy.as_ref();
    let last_copy = last_copy.map(|it| it.cluster.clone());
    let draining = DrainingClusters::of(context, &draft.clusters);
    let clusters = draft.clusters.iter_mut().filter(takes_part);
    let rules = VersionRules::new(context);
    let turns = Vec::from_iter(clusters.map(|it| UpdateCandidate::of(context, &rules, it)));
    let mut plan = plan_within_budget(context, &turns, &draining.bindings);
    if draining.is_stalled && plan.bind.is_empty() {
        // The replicas need more clusters than `maxSurge` allows. They must not stop, so that budget gives way.
        plan.bind = plan_within_budget(context, &turns, &[]).bind;
    }
    let candidates = Vec::from_iter(turns.iter().map(UpdateCandidate::to_bake_candidate));
    let mut bake = hold_for_bake_time(context, &candidates, &mut plan);
    draft.plan.report.baking = bake.message;
    let waiting = turns.iter().map(UpdateCandidate::to_turn_candidate);
    draft.plan.report.turn = TurnWait::of(observed, waiting, &plan);
    draft.wake_at = sooner(draft.wake_at, plan.wake_at);
    let updated: HashSet<&String> = plan.update.iter().chain(&plan.bind).collect();
    let (removed, held): (HashSet<_>, HashSet<_>) =
        (plan.remove.iter().collect(), plan.held.iter().collect());
    for turn in turns {
        let (cluster, name) = (&*turn.cluster, &turn.cluster.binding_name);
        if turn.update.is_some() && updated.contains(name) {
            turn.cluster.record.bake = bake.records.remove(name);
            turn.cluster.update = turn.update;
        } else if held.contains(name)
            || cluster.role.is_set_aside() && turn.gap != VersionDifference::None
        {
            turn.cluster.waits_for.push(RolloutHold::Turn);
        } else if removed.contains(name)
            && last_copy.as_ref() != Some(&cluster.name)
            && turn.cluster.request_change(RolloutChange::Removal)
        {
            turn.cluster.role = RoleInPlacement::Removed;
        }
    }
    draft.request_snapshot_content(bake.missing);
}

/// The clusters that keep the app until others run their replicas.
struct DrainingClusters<'a> {
    /// They count for the budgets, like clusters that can't change.
    bindings: Vec<RolloutBinding<'a>>,
    /// Whether no cluster will make room for a new one.
    is_stalled: bool,
}

impl<'a> DrainingClusters<'a> {
    fn of(context: &PlanContext<'_>, clusters: &ClusterPlans<'a>) -> Self {
        // As with any removal, nothing waits for a cluster that doesn't answer.
        let mut reachable = clusters
            .iter()
            .filter(|it| !context.observed.unreachable.contains(&it.name));
        let counted = |cluster: &ClusterPlan<'a>| {
            let stored = cluster.stored.filter(|_| {
                cluster.role == RoleInPlacement::Draining && cluster.pause().is_none()
            })?;
            Some(RolloutBinding {
                name: stored.name,
                cluster: stored.cluster,
                state: BindingState::Bound,
                deleting: stored.is_deleting(),
                waits: true,
                on_target: false,
                settings_only: false,
                readiness: readiness(cluster),
                is_down: false,
                is_left_alone: false,
                previously_bound: true,
            })
        };
        let bindings = Vec::from_iter(reachable.clone().filter_map(counted));
        let is_leaving = |it: &ClusterPlan<'_>| match it.role {
            RoleInPlacement::Deselected => !is_kept(context, it),
            role => role == RoleInPlacement::Undecided,
        };
        let is_stalled =
            !reachable.any(is_leaving) && division::needs_new_cluster(context, clusters);
        Self {
            bindings,
            is_stalled,
        }
    }
}

/// Whether protection or a pause keeps the binding of a deselected cluster.
fn is_kept(context: &PlanContext<'_>, cluster: &ClusterPlan<'_>) -> bool {
    let placement = &context.observed.placement;
    cluster.pause().is_some()
        || cluster
            .stored
            .is_some_and(|it| is_kept_if_deselected(placement, it.binding))
}

/// A cluster, and what its turn would give it.
struct UpdateCandidate<'a, 'b> {
    cluster: &'b mut ClusterPlan<'a>,
    update: Option<VersionUpdate>,
    gap: VersionDifference,
    waits: UpdateWaitReason,
}

/// How a cluster differs from the latest version.
#[derive(Clone, Copy, PartialEq, Eq)]
enum VersionDifference {
    None,
    /// Only in what affects no object.
    Settings,
    Objects,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum UpdateWaitReason {
    No,
    /// For the hub's own work.
    ForHub,
    ForGate,
}

impl<'a, 'b> UpdateCandidate<'a, 'b> {
    fn of(
        context: &PlanContext<'_>,
        rules: &VersionRules<'_>,
        cluster: &'b mut ClusterPlan<'a>,
    ) -> Self {
        let observed = context.observed;
        let (mut choice, mut gap) = (
            rules.choose(cluster, Turn::Rolling),
            VersionDifference::None,
        );
        if let Some(version) = choice.as_ref().map(Choice::version) {
            gap = version_difference(cluster, version);
            if !observed.allows_change(RolloutChange::NewTarget)
                && *version != context.versions.latest(&cluster.spec())
            {
                // The status must say that the cluster lacks the version on the hub.
                let holds = observed.placement_holds();
                let holds = holds.filter(|it| it.blocks_change(RolloutChange::NewTarget));
                cluster.waits_for.extend(holds.chain([RolloutHold::Turn]));
            }
            // A report of differences changes nothing on a cluster.
            if gap != VersionDifference::Objects || version.apply.reports_diff() {
                choice = choice.map(Choice::without_objects);
            }
        }
        let (update, waits) = if awaits_first_report(context, cluster)
            || !cluster.request_change(RolloutChange::Settings)
        {
            (None, UpdateWaitReason::ForHub)
        } else if !matches!(
            cluster.role,
            RoleInPlacement::Selected | RoleInPlacement::Extra
        ) {
            (None, UpdateWaitReason::No)
        } else if let Some(update) = choice.and_then(|it| rules.admit(cluster, it)) {
            (Some(update), UpdateWaitReason::No)
        } else {
            (None, UpdateWaitReason::ForGate)
        };
        Self {
            cluster,
            update,
            gap,
            waits,
        }
    }

    /// The version that it gets in its turn, unless something holds that back.
    fn next_version(&self) -> Option<&ResolvedVersion> {
        Some(self.update.as_ref()?.permit.version())
    }

    /// A cluster whose only failures are old counts as ready with its version. It gets the next one before ready clusters.
    fn readiness(&self) -> Readiness {
        let stored = self.cluster.stored;
        match readiness(self.cluster) {
            Readiness::Failed | Readiness::InProgress | Readiness::Drifted
                if stored.is_some_and(|it| it.has_only_old_failures_since().is_some()) =>
            {
                match self.gap {
                    VersionDifference::Objects => Readiness::Drifted,
                    VersionDifference::None | VersionDifference::Settings => Readiness::Ready,
                }
            }
            readiness => readiness,
        }
    }

    fn to_bake_candidate(&self) -> BakeCandidate<'_> {
        BakeCandidate {
            cluster: &*self.cluster,
            next: self.next_version(),
            is_updated: self.gap != VersionDifference::Objects,
        }
    }

    fn to_turn_candidate(&self) -> TurnCandidate<'_> {
        let stored = self.cluster.stored;
        TurnCandidate {
            name: &self.cluster.name,
            readiness: self.readiness(),
            is_due: self.update.is_some() && self.gap == VersionDifference::Objects,
            waits_for: &self.cluster.waits_for,
            conditions: stored.map(StoredBinding::conditions).unwrap_or_default(),
        }
    }

    fn to_rollout_binding(&self, changes: &PendingChanges<'_>) -> RolloutBinding<'_> {
        let cluster = &*self.cluster;
        RolloutBinding {
            name: &cluster.binding_name,
            cluster: &cluster.name,
            state: match cluster.state() {
                BindingState::Scheduled if cluster.has_found_copy() => BindingState::Bound,
                state => state,
            },
            deleting: !cluster.has_binding_after_plan()
                || cluster.role == RoleInPlacement::Evicting,
            waits: self.waits != UpdateWaitReason::No,
            on_target: self.gap == VersionDifference::None,
            settings_only: self.gap == VersionDifference::Settings,
            readiness: self.readiness(),
            is_down: cluster.stored.is_some_and(StoredBinding::is_down),
            is_left_alone: !changes.are_tried_by(cluster),
            previously_bound: cluster.has_app(),
        }
    }
}

/// Whether a binding has adopted a running copy, and is about to learn whether that is available.
fn awaits_first_report(context: &PlanContext<'_>, cluster: &ClusterPlan<'_>) -> bool {
    if let Some(update) = &cluster.update {
        return matches!(update.origin, VersionOrigin::Adopted);
    }
    let Some((stored, has)) = cluster.stored.zip(cluster.version_before_plan()) else {
        return false;
    };
    let is_new = match found_copy_state(stored.binding) {
        Some(_) => stored.record.provisional == Some(Provisional::Recover),
        None => stored.record.lost_uid.is_some() && stored.binding.status.is_none(),
    };
    // No report comes while a changed label waits for its turn.
    is_new && has.effect == context.observed.overrides.effect(&stored.binding.spec)
}

fn version_difference(cluster: &ClusterPlan<'_>, latest: &ResolvedVersion) -> VersionDifference {
    let Some(has) = cluster.version_after_plan() else {
        return VersionDifference::Objects;
    };
    // A binding from KubeFleet or from strategy External lacks what a rolling update records.
    let stored = cluster.stored.filter(|_| cluster.update.is_none());
    let is_permitted = stored.is_none_or(|it| it.record.overrides_may == latest.effect);
    let has_apply = stored.is_none_or(|it| it.binding.spec.apply_strategy.is_some());
    let has_objects = has.snapshot == latest.snapshot
        && has.overrides == latest.overrides
        && has.effect == latest.effect
        && is_permitted;
    let is_quiet = || {
        touches_no_object(
            Some(&has.apply.to_strategy()),
            Some(&latest.apply.to_strategy()),
        )
    };
    if has_objects
        && has.apply == latest.apply
        && has_apply
        && !cluster.holds.contains(&RolloutHold::Overrides)
    {
        VersionDifference::None
    } else if has.has_content_of(latest) || has_objects && is_quiet() {
        VersionDifference::Settings
    } else {
        VersionDifference::Objects
    }
}

/// How a cluster counts with the version that it has.
fn readiness(cluster: &ClusterPlan<'_>) -> Readiness {
    let Some(stored) = cluster.stored else {
        return Readiness::InProgress;
    };
    // A binding with an outdated status may still be serving, so its removal counts against the budget.
    if lag(stored.binding) > 1 && cluster.state() == BindingState::Unscheduled {
        return Readiness::Unreachable;
    }
    if stored.found.as_ref().is_some_and(|it| it.is_available)
        && stored.served.readiness != ready::Readiness::Unreachable
    {
        return Readiness::Ready;
    }
    let reported = kept::readiness(stored.binding, stored.served.readiness);
    match Readiness::of(reported, stored.reports_diff()) {
        // That the hub has lost a snapshot says nothing against the copy that runs.
        Readiness::Failed if stored.digest.is_none() && is_refused(stored.binding) => {
            Readiness::InProgress
        }
        // Drift says nothing against the version.
        Readiness::Failed => match ready::only_drifted(stored.binding) {
            Some(0) => Readiness::Drifted,
            Some(_) => Readiness::InProgress,
            None => Readiness::Failed,
        },
        readiness => readiness,
    }
}

fn plan_within_budget(
    context: &PlanContext<'_>,
    turns: &[UpdateCandidate<'_, '_>],
    draining: &[RolloutBinding<'_>],
) -> RollingPlan {
    let count = |counts: &dyn Fn(&UpdateCandidate<'_, '_>) -> bool| {
        turns.iter().filter(|it| counts(it)).count()
    };
    let with_role = |role| count(&|turn| turn.cluster.role == role);
    let counted = turns.iter().filter(|it| !it.cluster.role.is_set_aside());
    let due = turns
        .iter()
        .filter(|it| it.gap == VersionDifference::Objects);
    let changes = PendingChanges::of(
        &context.latest_version().digest,
        due.filter_map(|it| Some((&*it.cluster, it.next_version()?))),
    );
    let mut bindings = Vec::from_iter(counted.clone().map(|it| it.to_rollout_binding(&changes)));
    let policy = context.observed.policy();
    // The target of PickAll is the number of these bindings, which already leaves out the absent ones.
    let absent = match policy.and_then(|it| it.placement_type) {
        None | Some(PlacementType::PickAll) => 0,
        Some(PlacementType::PickN | PlacementType::PickFixed) => with_role(RoleInPlacement::Absent),
    };
    // A cluster whose first version waits for a gate must not use up the budget of the others, unless it replaces one.
    let gated = count(&|turn| turn.waits == UpdateWaitReason::ForGate && !turn.cluster.has_app());
    let uncounted = absent + gated.saturating_sub(with_role(RoleInPlacement::Deselected));
    // PickN may keep more copies than it asks for, and must not update them all at once.
    let wanted = target_count(policy, &bindings).max(with_role(RoleInPlacement::Selected));
    let config = context.observed.rolling_update();
    let target = (wanted + with_role(RoleInPlacement::Extra)).saturating_sub(uncounted);
    let max_unavailable = config.and_then(|config| config.max_unavailable.as_ref());
    // A bad version must not reach the only copy that can serve. But the rollout doesn't wait for a cluster
    // whose labels no longer match, because that may never serve this app again.
    let has_spare = count(&|turn| turn.cluster.pause().is_none() && turn.cluster.has_app()) > 1;
    let paused = bindings.iter_mut().zip(counted).filter(|(_, it)| {
        let pause = it.cluster.pause();
        pause.is_some_and(|it| has_spare || it.is_for_labels())
    });
    leave_room_beside_paused(paused.map(|it| it.0), resolve(max_unavailable, target));
    let view = RollingView {
        bindings: &[&bindings[..], draining].concat(),
        target,
        max_unavailable,
        max_surge: config.and_then(|config| config.max_surge.as_ref()),
    };
    plan_rolling(&view, context.observed.now)
}

/// Paused clusters that are unavailable use the budget, but never its last place: the rollout must go on without them.
/// The others count like clusters that can't get their content.
fn leave_room_beside_paused<'a, 'b: 'a>(
    paused: impl Iterator<Item = &'a mut RolloutBinding<'b>>,
    budget: usize,
) {
    let unavailable = paused.filter(|it| {
        let is_serving = matches!(
            it.readiness,
            Readiness::Ready
                | Readiness::ReadyAt(_)
                | Readiness::DiffReported
                | Readiness::Withheld
        );
        it.state == BindingState::Bound && !is_serving
    });
    for binding in unavailable.skip(budget.saturating_sub(1)) {
        binding.readiness = Readiness::Refused;
    }
}

//! Which bindings a rolling update changes now.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::placement::{ApplyStrategy, PlacementType};
use windlass_rollout::{
    Readiness, RollingPlan, RollingView, RolloutBinding, plan_rolling, target_count,
};
use windlass_status::assignment::Assignment;
use windlass_status::freshness::lag;
use windlass_status::ready;

use super::{Digests, Inputs, Wanted, apply_strategy, gated, retarget, target_of};
use crate::binding_status::kept;
use crate::overrides::permission;
use crate::placement::gates::holds::Held;
use crate::placement::protection::holds_deselected;

pub(super) fn roll(inputs: &Inputs<'_>, wanted: &[Wanted], held: &mut Held) -> RollingPlan {
    let config = inputs
        .picture
        .strategy()
        .and_then(|strategy| strategy.rolling_update.as_ref());
    let apply = apply_strategy(inputs.picture.strategy());
    let edits = inputs.edits;
    let (set_aside, wanted): (Vec<&Wanted>, Vec<&Wanted>) = wanted
        .iter()
        .filter(|binding| !binding.gone)
        // Protection keeps these bindings, so they must not use the surge budget of their replacements.
        .filter(|binding| !holds_deselected(&inputs.picture.placement, &binding.next))
        .filter(|binding| !edits.draining.contains(&binding.next.spec.target_cluster))
        .partition(|binding| edits.set_aside.contains(&binding.next.spec.target_cluster));
    let names: Vec<String> = wanted
        .iter()
        .map(|binding| binding.next.name_any())
        .collect();
    let mut digests = Digests::default();
    let mut bindings: Vec<RolloutBinding<'_>> = wanted
        .iter()
        .zip(&names)
        .map(|(binding, name)| rollout_binding(inputs, &apply, &mut digests, (binding, name)))
        .collect();
    let excluded = gated::hold(inputs, &mut bindings, &wanted, held);
    let policy = inputs.picture.policy();
    // The target of PickAll is the number of these bindings, which already leaves out the absent ones.
    let absent = match policy.and_then(|it| it.placement_type) {
        None | Some(PlacementType::PickAll) => 0,
        Some(PlacementType::PickN | PlacementType::PickFixed) => edits.absent,
    };
    let target = (target_count(policy, &bindings) + edits.extra).saturating_sub(absent);
    let view = RollingView {
        bindings: &bindings,
        target: target.saturating_sub(excluded),
        max_unavailable: config.and_then(|config| config.max_unavailable.as_ref()),
        max_surge: config.and_then(|config| config.max_surge.as_ref()),
    };
    let mut plan = plan_rolling(&view, inputs.picture.now);
    gated::hold_removals(inputs, &bindings, &mut plan.remove, held);
    for binding in set_aside {
        let name = binding.next.name_any();
        if !rollout_binding(inputs, &apply, &mut digests, (binding, &name)).on_target {
            plan.held.push(name);
        }
    }
    plan
}

/// A cluster that has only drifted probably still serves traffic. Unlike a failed one, it must wait for its turn.
fn with_drift(readiness: Readiness, binding: &Wanted) -> Readiness {
    match (
        readiness,
        binding.live.as_deref().and_then(ready::only_drifted),
    ) {
        (Readiness::Failed, Some(0)) => Readiness::Drifted,
        (Readiness::Failed, Some(_)) => Readiness::InProgress,
        _ => readiness,
    }
}

fn rollout_binding<'a>(
    inputs: &Inputs<'_>,
    apply: &ApplyStrategy,
    digests: &mut Digests,
    (binding, name): (&'a Wanted, &'a str),
) -> RolloutBinding<'a> {
    let spec = &binding.next.spec;
    let (picture, latest) = (inputs.picture, inputs.desired.latest);
    let mut digest = |binding| digests.of(binding, &picture.groups, latest, &picture.overrides);
    // The stored binding has the same digest, because the scheduler's decision does not change it.
    let current = digest(&binding.next);
    let target = target_of(inputs, apply, &binding.next);
    let same_content = current.is_some() && current == digest(&target);
    let same_leave = permission::granted(&binding.next) == permission::granted(&target);
    let (has, wanted) = (Assignment::of(spec), Assignment::of(&target.spec));
    let same_objects = has.snapshot == wanted.snapshot && has.overrides == wanted.overrides;
    let quiet = windlass_rollout::touches_no_object(spec.apply_strategy.as_ref(), Some(apply));
    let readiness = match &binding.live {
        // The status describes the spec that the API server has.
        Some(live) => kept::readiness(live, picture.classify(live, current)),
        None => ready::Readiness::InProgress,
    };
    // A binding with an outdated status may still be serving, so its removal counts against the budget.
    let is_behind = binding.live.as_deref().is_some_and(|live| lag(live) > 1);
    let readiness = if is_behind && spec.state == BindingState::Unscheduled {
        ready::Readiness::Unreachable
    } else {
        readiness
    };
    // New content must not be rolled out with an old override once the hub has seen the new override.
    let waits = picture.overrides.waits(spec);
    RolloutBinding {
        name,
        cluster: &spec.target_cluster,
        state: spec.state.clone(),
        deleting: binding.next.metadata.deletion_timestamp.is_some(),
        waits: waits || inputs.edits.pinned.contains(&spec.target_cluster),
        on_target: !waits && has == wanted && same_leave && spec.apply_strategy.is_some(),
        settings_only: same_content || (same_objects && same_leave && quiet),
        readiness: with_drift(Readiness::of(readiness, has.apply.reports_diff()), binding),
        previously_bound: !spec.resource_snapshot_name.is_empty(),
    }
}

pub(super) fn apply_rolling(inputs: &Inputs<'_>, wanted: &mut [Wanted], rolling: &RollingPlan) {
    let apply = apply_strategy(inputs.picture.strategy());
    let moving: BTreeSet<&String> = rolling.update.iter().chain(&rolling.bind).collect();
    let removed: BTreeSet<&String> = rolling.remove.iter().collect();
    let mut digests = Digests::default();
    for binding in wanted {
        let name = binding.next.name_any();
        if moving.contains(&name) {
            gated::note_previous(inputs, &mut digests, binding);
            let lost = gated::lost_snapshot(inputs, &binding.next);
            retarget(
                lost.as_ref().unwrap_or(inputs.desired.latest),
                &inputs.picture.overrides,
                &apply,
                &mut binding.next,
            );
        } else if removed.contains(&name) {
            binding.gone = true;
        }
    }
}

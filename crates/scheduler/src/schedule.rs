//! The scheduler's entry point, and the PickAll and PickFixed policies, which need no scores.

use std::collections::BTreeSet;

use jiff::Timestamp;
use windlass_api::placement::PlacementType;

use crate::context::{FilterResult, SchedulingContext};
use crate::decision::{PolicyFulfilment, Schedule};
use crate::unselected::Unselected;
use crate::view::SchedulingView;
use crate::{pick_n, reason};

/// Selects the clusters of a placement.
#[must_use]
pub fn schedule(view: &SchedulingView<'_>, now: Timestamp) -> Schedule {
    let context = SchedulingContext::new(view, now);
    let mut schedule = match view.policy.and_then(|p| p.placement_type) {
        None | Some(PlacementType::PickAll) => pick_all(&context),
        Some(PlacementType::PickN) => pick_n::pick_n(&context),
        Some(PlacementType::PickFixed) => pick_fixed(&context),
    };
    let required = context.required.errors();
    schedule.trouble.splice(0..0, required);
    schedule
}

/// All clusters that pass the filters, or have passed them earlier under this policy.
fn pick_all(context: &SchedulingContext<'_>) -> Schedule {
    let mut selected = Vec::new();
    let mut unselected = Vec::new();
    for cluster in &context.clusters {
        if let Some(binding) = context
            .selecting_binding(cluster.name)
            .filter(|b| b.current_policy)
        {
            selected.push(reason::picked_decision(
                cluster.name,
                binding.score.unwrap_or_default(),
            ));
            continue;
        }
        match context.run_filters(cluster) {
            FilterResult::Fits(_) => {
                selected.push(reason::picked_decision(cluster.name, reason::score(0, 0)));
            }
            FilterResult::Paused(_) if context.is_placed_on(cluster.name) => {
                selected.push(reason::picked_decision(cluster.name, reason::score(0, 0)));
            }
            FilterResult::Paused(why) | FilterResult::Unfit(why) => {
                unselected.push(Unselected::filtered(cluster.name, why));
            }
        }
    }
    let found = selected.len();
    Schedule::new(selected, unselected, PolicyFulfilment::of(found, found))
}

/// The named clusters that exist and are eligible, or already have the placement. Taints and affinity don't matter.
/// An empty list is fulfilled without any cluster.
fn pick_fixed(context: &SchedulingContext<'_>) -> Schedule {
    let names: BTreeSet<&str> = context
        .policy
        .and_then(|p| p.cluster_names.as_deref())
        .unwrap_or_default()
        .iter()
        .map(String::as_str)
        .collect();
    let mut selected = Vec::new();
    let mut ineligible = Vec::new();
    let mut missing = Vec::new();
    for name in &names {
        let Some(cluster) = context.cluster(name) else {
            let why = "is named by the policy but is not in the fleet";
            missing.push(Unselected::named(name, why.to_owned()));
            continue;
        };
        match context.eligibility(cluster) {
            Ok(_) => selected.push(reason::picked_by_name_decision(name)),
            Err(why) if why.is_passing() && context.is_placed_on(name) => {
                selected.push(reason::picked_by_name_decision(name));
            }
            Err(why) => ineligible.push(Unselected::named(
                name,
                format!("can't take resources yet: {why}"),
            )),
        }
    }
    ineligible.append(&mut missing);
    let fulfilment = PolicyFulfilment::of(selected.len(), names.len());
    Schedule::new(selected, ineligible, fulfilment)
}

//! Chooses the cluster of a replacement, and adds its binding.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::collections::StableSort;
use windlass_api::moves::Replacement;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_scheduler::{ClusterView, Schedule, tolerates};
use windlass_status::processing::reachable_since;

use super::Moves;
use super::slot::{Slot, SlotCopy};
use crate::move_plan::{Phase, Step};
use crate::planner::cluster::{ClusterPlan, Origin};
use crate::planner::context::Context;
use crate::planner::gates::hold::Hold;
use crate::planner::scheduling::{clusters, exclude, holding, schedule_with};
use crate::planner::stand_in::version_for;

/// Maximum number of rejected clusters that a message names.
const NAMED: usize = 3;

/// Why a cluster can't get a new copy, whatever the policy says.
pub(super) fn obstacle(context: &Context<'_>, cluster: &str) -> Option<String> {
    if context.member(cluster).and_then(reachable_since).is_none() {
        return Some("it is not healthy".to_owned());
    }
    let dependency = context.gates.dependency(cluster)?;
    Some(format!("it waits {dependency}"))
}

/// Whether a copy's cluster takes no new placements, for example because somebody has cordoned it during its outage.
pub(super) fn is_tainted(context: &Context<'_>, copy: &SlotCopy<'_, '_>) -> bool {
    let tolerations = context
        .picture
        .policy()
        .and_then(|it| it.tolerations.as_deref());
    let mut taints = copy.member.spec.taints.iter().flatten();
    taints.any(|taint| {
        !tolerations
            .unwrap_or_default()
            .iter()
            .any(|it| tolerates(it, taint))
    })
}

/// The clusters that the policy would add to those that stay.
pub(super) struct Candidates {
    pub found: Vec<ClusterDecision>,
    /// Why there are no more.
    pub why_not: String,
}

/// Asks the scheduler for `count` more clusters. `staying` counts for the topology spread.
pub(super) fn candidates(
    context: &Context<'_>,
    schedule: &Schedule,
    staying: &BTreeSet<&str>,
    count: usize,
) -> Candidates {
    let picture = context.picture;
    let bound = picture.bindings.iter().map(|it| &*it.spec.target_cluster);
    let selected = schedule.selected.iter().map(|it| &*it.cluster_name);
    let taken: BTreeSet<&str> = bound.chain(selected).collect();
    let mut views: Vec<ClusterView<'_>> = clusters(picture).collect();
    let mut obstacles = BTreeMap::new();
    for view in &mut views {
        let obstacle = obstacle(context, view.name);
        if taken.contains(view.name) || obstacle.is_some() {
            exclude(view);
        }
        obstacles.extend(obstacle.map(|why| (view.name, why)));
    }
    let mut policy = picture.policy().cloned().unwrap_or_default();
    policy.number_of_clusters = i32::try_from(staying.len() + count).ok();
    let existing: Vec<_> = staying.iter().map(|it| holding(it, true)).collect();
    let mut result = schedule_with(picture, Some(&policy), &views, &existing);
    let is_new = |decision: &ClusterDecision| !taken.contains(&*decision.cluster_name);
    result.selected.retain(is_new);
    result.unselected.retain(is_new);
    let why = |it: &ClusterDecision| {
        let why = obstacles.get(&*it.cluster_name).unwrap_or(&it.reason);
        format!("{} ({why})", it.cluster_name)
    };
    Candidates {
        why_not: match result.unselected.is_empty() {
            true => "the fleet has no cluster without the placement; add one".to_owned(),
            false => text::some_of(result.unselected.iter().map(why), NAMED),
        },
        found: result.selected,
    }
}

/// A new copy for a slot.
pub(super) struct Addition {
    /// The position of the copy whose version it gets.
    pub source: usize,
    pub decision: ClusterDecision,
    pub record: Replacement,
    /// Why the placement moves.
    pub cause: String,
}

/// Selects the cluster of a new copy. It gets its version at once, so neither `maxSurge` nor a gate limits it.
pub(super) fn add(
    context: &Context<'_>,
    slot: &mut Slot<'_, '_>,
    addition: Addition,
    schedule: &mut Schedule,
    moves: &mut Moves,
) {
    let new = ClusterPlan::new(context, addition.decision.clone());
    let Some((mut new, source)) = new.zip(slot.copies.get(addition.source)) else {
        return;
    };
    let message = format!(
        "Adding a copy on cluster {}, because {}",
        new.name, addition.cause
    );
    moves.take(Step {
        binding: new.binding_name.clone(),
        ..source.step(
            Phase::Started,
            addition.record.reason,
            Some(&new.name),
            message,
        )
    });
    new.record.replaces = Some(slot.home.clone());
    new.record.replacement = Some(addition.record);
    if let Some(version) = version_for(context, source.stored, &new.name, None) {
        new.give(version, Origin::Inherited);
    }
    new.holds.push(Hold::Move);
    schedule.unselected.retain(|it| it.cluster_name != new.name);
    schedule.selected.push(addition.decision);
    let selected = &mut schedule.selected;
    selected.stable_sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
    slot.added = Some(new);
}

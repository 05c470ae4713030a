//! Chooses the cluster of a replacement, and adds its binding.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::collections::StableSort;
use windlass_api::moves::Replacement;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_scheduler::{ClusterView, Schedule, tolerates};
use windlass_status::processing::reachable_since;

use super::Moves;
use super::copy::{Context, Copy};
use crate::move_plan::Phase;
use crate::placement::move_edits::Record;
use crate::placement::scheduling::{clusters, exclude, holding, schedule_with};
use crate::placement::stand_in::Taken;

/// Maximum number of rejected clusters that a message names.
const NAMED: usize = 3;

/// Why a cluster can't get a new copy, whatever the policy says.
pub(super) fn obstacle(context: &Context<'_>, cluster: &str) -> Option<String> {
    let known = context.clusters.get(cluster);
    if known.is_none_or(|known| reachable_since(known).is_none()) {
        return Some("it is not healthy".to_owned());
    }
    let dependency = context.holds.dependency(cluster)?;
    Some(format!("it waits {dependency}"))
}

/// Whether a copy's cluster takes no new placements, for example because somebody has cordoned it during its outage.
pub(super) fn is_tainted(context: &Context<'_>, copy: &Copy<'_>) -> bool {
    let tolerations = context
        .picture
        .policy()
        .and_then(|it| it.tolerations.as_deref());
    let mut taints = copy.cluster.spec.taints.iter().flatten();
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
pub(super) struct Addition<'a, 'b> {
    pub home: &'a str,
    /// The copy whose version it gets.
    pub source: &'b Copy<'a>,
    pub decision: ClusterDecision,
    pub record: Replacement,
    /// Why the placement moves.
    pub cause: String,
}

/// Selects the cluster of a new copy. Its binding is created as Bound, so `maxSurge` doesn't limit it.
pub(super) fn add(
    context: &Context<'_>,
    addition: Addition<'_, '_>,
    schedule: &mut Schedule,
    moves: &mut Moves,
) {
    let (from, to) = (addition.source.name, addition.decision.cluster_name.clone());
    let message = format!("Adding a copy on cluster {to}, because {}", addition.cause);
    let kind = (Phase::Started, addition.record.reason);
    // The name of the binding is not known yet.
    moves.step(kind, (from, Some(&to)), String::new(), message);
    let record = Record {
        replaces: Some((addition.home.to_owned(), addition.record)),
        version: Taken::of(context.holds, &addition.source.binding.spec, &to),
        ..Record::default()
    };
    if record.version.is_some() {
        moves.edits.pinned.insert(to.clone());
    }
    schedule.unselected.retain(|it| it.cluster_name != to);
    schedule.selected.push(addition.decision);
    let selected = &mut schedule.selected;
    selected.stable_sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
    moves.edits.records.insert(to, record);
    moves.added.insert(addition.home.to_owned());
}

//! PickN: selects the best N clusters in one pass.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::BindingState;

use crate::affinity::PreferredAffinity;
use crate::context::{FilterResult, SchedulingContext};
use crate::decision::{PolicyFulfilment, Schedule};
use crate::eligibility::saturating_add_duration;
use crate::pool::{CandidatePool, CandidateRank, SchedulingCandidate};
use crate::reason;
use crate::spread::{TopologyDomains, TopologySpread};
use crate::unselected::{Obstacle, Unselected};
use crate::view::{ClusterView, ExistingBinding};

/// Keeps the clusters that this policy has selected. If N has decreased, drops some of them; otherwise adds the best
/// others.
///
/// Each selected cluster counts for the topology spread of the next one, so a batch never has to be split. The order
/// is: spread score, affinity score, selected under an earlier policy, larger name.
pub(crate) fn pick_n(context: &SchedulingContext<'_>) -> Schedule {
    let number = context
        .policy
        .and_then(|p| p.number_of_clusters)
        .and_then(|n| usize::try_from(n).ok());
    let mut present: Vec<_> = context.current_policy_bindings().collect();
    // If the number is missing, nothing is removed.
    let wanted = number.unwrap_or(present.len());
    drop_excess_bindings(context, &mut present, wanted);
    let mut selected: Vec<_> = present
        .iter()
        .map(|b| reason::picked_decision(b.cluster, b.score.unwrap_or_default()))
        .collect();

    let mut spread = initial_topology_spread(context);
    for cluster in present.iter().filter_map(|b| context.cluster(b.cluster)) {
        let signature = spread.domains_of(cluster);
        spread.add(&signature);
    }
    let taken: BTreeSet<&str> = present.iter().map(|b| b.cluster).collect();
    let preferred = PreferredAffinity::new(context.policy, &context.clusters);
    let (candidates, mut filtered) =
        partition_candidates(context, &spread, &preferred, &taken, wanted);
    let mut pool = CandidatePool::new(candidates, &spread);
    while selected.len() < wanted {
        let Some((candidate, score)) = pool.take_best(&mut spread) else {
            break;
        };
        selected.push(reason::picked_decision(
            candidate.rank.name,
            reason::score(candidate.rank.affinity, score),
        ));
    }

    let (mut unselected, wake_at) = unpicked_decisions(pool, &spread, &mut filtered);
    unselected.append(&mut filtered);
    let fulfilment = match number {
        Some(wanted) => PolicyFulfilment::of(selected.len(), wanted),
        None => PolicyFulfilment {
            is_fulfilled: false,
            message: reason::missing_cluster_count_message(selected.len()),
        },
    };
    Schedule {
        wake_at,
        trouble: preferred.errors,
        ..Schedule::new(selected, unselected, fulfilment)
    }
}

/// The policy's topology spread constraints, before any cluster is counted.
fn initial_topology_spread<'a>(context: &SchedulingContext<'a>) -> TopologySpread<'a> {
    let policy = context.policy;
    let constraints = policy.and_then(|p| p.topology_spread_constraints.as_deref());
    TopologySpread::new(constraints.unwrap_or_default(), &context.clusters)
}

/// Drops bindings until `wanted` are left, one at a time. Scheduled bindings are dropped before Bound ones. Among
/// these, it drops the one whose removal leaves the least skew over the hard constraints, counting first the skew
/// that they do not allow; then the one with the lowest score; then the one with the smaller name. The spread score
/// is from the time of the selection, and counts only if there is no hard constraint.
fn drop_excess_bindings<'a>(
    context: &SchedulingContext<'a>,
    present: &mut Vec<&'a ExistingBinding<'a>>,
    wanted: usize,
) {
    let mut spread = initial_topology_spread(context);
    let hard = spread.has_hard_constraint();
    let order = |b: &ExistingBinding<'a>| {
        let score = b.score.unwrap_or_default();
        let spread = (!hard).then_some(score.topology_spread_score);
        let score = b.score.map(|_| (spread, score.affinity_score));
        (b.state == BindingState::Bound, score, b.cluster)
    };
    present.sort_by_cached_key(|b| order(b));
    let excess = present.len().saturating_sub(wanted);
    if excess == 0 || !hard {
        present.drain(..excess);
        return;
    }
    let signatures: Vec<TopologyDomains> = present
        .iter()
        .map(|b| context.cluster(b.cluster))
        .map(|cluster| cluster.map_or_else(TopologyDomains::new, |c| spread.domains_of(c)))
        .collect();
    for signature in &signatures {
        spread.add(signature);
    }
    // Bindings in a group differ only in their order, so only the first one of each must be checked.
    let mut groups: BTreeMap<(bool, &TopologyDomains), Vec<&'a ExistingBinding<'a>>> =
        BTreeMap::new();
    for (binding, signature) in present.iter().zip(&signatures).rev() {
        let class = binding.state == BindingState::Bound;
        groups.entry((class, signature)).or_default().push(binding);
    }
    for _ in 0..excess {
        let next = groups
            .iter()
            .filter_map(|((class, signature), group)| {
                let first = group.last()?;
                let left = spread.skew_without_cluster(signature);
                Some(((*class, left, order(first)), (*class, *signature)))
            })
            .min();
        let Some((_, key)) = next else { break };
        spread.remove(key.1);
        if let Some(group) = groups.get_mut(&key) {
            group.pop();
        }
    }
    let kept: BTreeSet<&str> = groups.values().flatten().map(|b| b.cluster).collect();
    present.retain(|b| kept.contains(b.cluster));
}

fn run_filters_with_health(
    context: &SchedulingContext<'_>,
    cluster: &ClusterView<'_>,
) -> FilterResult {
    let is_unhealthy = cluster.membership.health.is_some_and(|it| !it.healthy);
    match context.run_filters(cluster) {
        // Another cluster can run the placement now.
        FilterResult::Fits(_) if is_unhealthy => {
            FilterResult::Paused(Obstacle::Other("is unhealthy".to_owned()))
        }
        fit => fit,
    }
}

/// Divides the remaining clusters into candidates and those that a filter rejects.
fn partition_candidates<'a>(
    context: &SchedulingContext<'a>,
    spread: &TopologySpread<'a>,
    preferred: &PreferredAffinity<'_>,
    taken: &BTreeSet<&str>,
    wanted: usize,
) -> (
    Vec<(TopologyDomains, SchedulingCandidate<'a>)>,
    Vec<Unselected>,
) {
    let mut candidates = Vec::new();
    let mut filtered = Vec::new();
    let others = context.clusters.iter().filter(|c| !taken.contains(c.name));
    let others: Vec<_> = others
        .map(|c| (c, run_filters_with_health(context, c)))
        .collect();
    let competing = others.iter().filter(|(cluster, fit)| match fit {
        FilterResult::Fits(_) => true,
        FilterResult::Paused(_) => context.has_obsolete_binding(cluster.name),
        FilterResult::Unfit(_) => false,
    });
    let mut missing = wanted.saturating_sub(taken.len() + competing.count());
    for (cluster, fit) in others {
        let obsolete = context.has_obsolete_binding(cluster.name);
        let (until, ineligible_reason) = match fit {
            FilterResult::Fits(until) => (until, None),
            // It competes as if it were healthy. Only a failover replaces it, because that has rules for data.
            FilterResult::Paused(why) if obsolete => (Timestamp::MAX, Some(why)),
            // It still has the placement, and no other cluster can take its place.
            FilterResult::Paused(why) if missing > 0 && context.is_placed_on(cluster.name) => {
                missing -= 1;
                (Timestamp::MAX, Some(why))
            }
            FilterResult::Paused(why) | FilterResult::Unfit(why) => {
                filtered.push(Unselected::filtered(cluster.name, why));
                continue;
            }
        };
        let rank = CandidateRank {
            affinity: preferred.score(cluster),
            obsolete,
            name: cluster.name,
        };
        candidates.push((
            spread.domains_of(cluster),
            SchedulingCandidate {
                rank,
                until,
                ineligible_reason,
            },
        ));
    }
    (candidates, filtered)
}

/// The remaining candidates, best first, and when the first of them stops being eligible. Clusters that break a
/// constraint or are not eligible are added to `filtered`, which stays sorted by name.
fn unpicked_decisions(
    pool: CandidatePool<'_>,
    spread: &TopologySpread<'_>,
    filtered: &mut Vec<Unselected>,
) -> (Vec<Unselected>, Option<Timestamp>) {
    let mut runners_up = Vec::new();
    let mut wake_at: Option<Timestamp> = None;
    for (signature, group) in pool.into_remaining() {
        let score = spread.score(&signature);
        for candidate in group {
            match (&candidate.ineligible_reason, score) {
                (Some(why), _) => {
                    filtered.push(Unselected::filtered(candidate.rank.name, why.clone()));
                }
                (None, Err(constraint)) => filtered.push(Unselected::filtered(
                    candidate.rank.name,
                    reason::spread_violation(constraint),
                )),
                (None, Ok(score)) => {
                    runners_up.push((score, candidate.rank.affinity, candidate.rank.name));
                    // At exactly that time, the cluster is still eligible.
                    let end =
                        saturating_add_duration(candidate.until, SignedDuration::from_secs(1));
                    wake_at = Some(wake_at.map_or(end, |known| known.min(end)));
                }
            }
        }
    }
    filtered.sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
    runners_up.sort_unstable();
    let decisions = runners_up
        .into_iter()
        .rev()
        .map(|(score, affinity, name)| Unselected::outscored(name, reason::score(affinity, score)))
        .collect();
    (decisions, wake_at)
}

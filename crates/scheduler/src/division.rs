//! Divides the replicas of one workload among clusters.
//!
//! The result is that of handing out replicas one by one:
//!
//! | order | replicas | the next one goes to the cluster with |
//! |---|---|---|
//! | 1 | minimums, in all tiers | the fewest replicas, then the lowest tier, then the largest weight |
//! | 2 | the rest, tier by tier, up to the maximums | the largest weight / (2 × its replicas + 1), then the fewest replicas (Webster's method) |
//!
//! A hash of the workload's and the cluster's names breaks the remaining ties, so that the remainders of different
//! workloads land on different clusters. The order of any two replicas depends on neither the total nor the other
//! clusters. So raising the total or removing a cluster takes replicas from nobody.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

use windlass_api::class::{ReplicaRule, Replicas};

use crate::selector::{Selector, SelectorError};

/// What one cluster is entitled to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    /// Its share, relative to the others in its tier. With 0, it gets only its minimum.
    pub weight: u32,
    /// The replicas that it gets first. The maximum takes precedence.
    pub min: u32,
    /// The most replicas that it gets.
    pub max: u32,
    /// Lower tiers fill first.
    pub tier: u32,
}

impl Quota {
    /// An equal share without limits.
    pub const EQUAL: Self = Self::weighted(1);
    /// The quota of a cluster without a rule.
    pub const NONE: Self = Self::weighted(0);

    /// A share in tier 0 without limits.
    #[must_use]
    pub const fn weighted(weight: u32) -> Self {
        Self {
            weight,
            min: 0,
            max: u32::MAX,
            tier: 0,
        }
    }

    fn of(rule: &ReplicaRule) -> Self {
        // The schema rejects negative numbers.
        let or = |number: Option<i32>, default| {
            number.map_or(default, |number| u32::try_from(number).unwrap_or(0))
        };
        Self {
            weight: or(rule.weight, 1),
            min: or(rule.min, 0),
            max: or(rule.max, u32::MAX),
            tier: or(rule.tier, 0),
        }
    }
}

/// The rules of a class, with validated selectors.
#[derive(Clone, Debug)]
pub struct Rules<'a>(Vec<(Option<Selector<'a>>, Quota)>);

impl<'a> Rules<'a> {
    /// Validates the rules.
    ///
    /// # Errors
    /// The index of the first rule with an invalid selector, and its mistake.
    pub fn new(replicas: &'a Replicas) -> Result<Self, (usize, SelectorError)> {
        let rules = replicas.clusters.iter().enumerate().map(|(at, rule)| {
            let selector = rule.label_selector.as_ref().map(Selector::new).transpose();
            Ok((selector.map_err(|why| (at, why))?, Quota::of(rule)))
        });
        rules.collect::<Result<_, _>>().map(Self)
    }

    /// The quota from the first rule that matches a cluster's labels.
    #[must_use]
    pub fn quota(&self, labels: &BTreeMap<String, String>) -> Option<Quota> {
        let mut rules = self.0.iter();
        let rule =
            rules.find(|(selector, _)| selector.as_ref().is_none_or(|it| it.matches(labels)));
        rule.map(|(_, quota)| *quota)
    }
}

/// The result of [`divide`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Division {
    /// The replicas of each cluster, in the order of the input.
    pub counts: Vec<u32>,
    /// The replicas that no cluster has room for.
    pub unplaced: u32,
}

struct ReplicaAllocation<'a> {
    /// The hash and the name, which break ties.
    lot: (u64, &'a str),
    quota: Quota,
    count: u32,
}

/// Divides `total` among clusters with distinct names. The time grows with the logarithm of the total.
#[must_use]
pub fn divide(workload: &str, total: u32, clusters: &[(&str, Quota)]) -> Division {
    let claims = clusters.iter().map(|(cluster, quota)| ReplicaAllocation {
        lot: (tie_break_hash(workload, cluster), cluster),
        quota: *quota,
        count: 0,
    });
    let mut claims: Vec<ReplicaAllocation<'_>> = claims.collect();
    let mut left = allocate_minimums(total, &mut claims);
    let mut tiers: BTreeMap<u32, Vec<&mut ReplicaAllocation<'_>>> = BTreeMap::new();
    for claim in claims.iter_mut().filter(|claim| claim.quota.weight > 0) {
        tiers.entry(claim.quota.tier).or_default().push(claim);
    }
    for tier in tiers.values_mut() {
        left = allocate_by_weight(left, tier);
    }
    Division {
        counts: claims.iter().map(|claim| claim.count).collect(),
        unplaced: left,
    }
}

fn allocate_minimums(total: u32, claims: &mut [ReplicaAllocation<'_>]) -> u32 {
    let least = |claim: &ReplicaAllocation<'_>| claim.quota.min.min(claim.quota.max);
    let turns = claims.iter().map(least).max().unwrap_or(0);
    let level = |claim: &ReplicaAllocation<'_>, turn: u128| saturating_u32(turn).min(least(claim));
    let order = |a: &ReplicaAllocation<'_>, b: &ReplicaAllocation<'_>| {
        let rank = |claim: &ReplicaAllocation<'_>| (claim.quota.tier, Reverse(claim.quota.weight));
        rank(a).cmp(&rank(b)).then(a.lot.cmp(&b.lot))
    };
    let mut claims: Vec<_> = claims.iter_mut().collect();
    distribute_replicas(&mut claims, total, turns.into(), &level, &order)
}

/// At step `s`, a cluster has every replica whose priority is at least 2^`bits` / `s`. No weight exceeds 2^`bits`, so
/// one step adds at most one replica to each cluster.
fn allocate_by_weight(left: u32, claims: &mut [&mut ReplicaAllocation<'_>]) -> u32 {
    let heaviest = claims.iter().map(|claim| claim.quota.weight).max();
    let bits = u32::BITS - heaviest.unwrap_or(0).leading_zeros();
    let level = |claim: &ReplicaAllocation<'_>, step: u128| {
        let odd = (step * u128::from(claim.quota.weight)) >> bits;
        saturating_u32(odd.div_ceil(2))
            .min(claim.quota.max)
            .max(claim.count)
    };
    let order = |a: &ReplicaAllocation<'_>, b: &ReplicaAllocation<'_>| {
        let cross = |one: &ReplicaAllocation<'_>, other: &ReplicaAllocation<'_>| {
            u128::from(one.quota.weight) * (2 * u128::from(other.count) + 1)
        };
        let by_priority = cross(b, a).cmp(&cross(a, b));
        by_priority
            .then(a.count.cmp(&b.count))
            .then(a.lot.cmp(&b.lot))
    };
    // At this step, even a cluster with weight 1 has room for all that is left.
    let most = claims.iter().map(|claim| claim.count).max().unwrap_or(0);
    let last = (2 * (u128::from(most) + u128::from(left))) << bits;
    distribute_replicas(claims, left, last, &level, &order)
}

/// Hands out up to `left` replicas, and returns how many remain. `level` is a cluster's count at a step from 0 to
/// `last`; it starts at the current count, and rises by at most one per step. A binary search finds the last step that
/// can be completed, and `order` decides within the next one.
fn distribute_replicas(
    claims: &mut [&mut ReplicaAllocation<'_>],
    left: u32,
    last: u128,
    level: &dyn Fn(&ReplicaAllocation<'_>, u128) -> u32,
    order: &dyn Fn(&ReplicaAllocation<'_>, &ReplicaAllocation<'_>) -> Ordering,
) -> u32 {
    if left == 0 {
        return 0;
    }
    let remaining = |claims: &[&mut ReplicaAllocation<'_>], step| {
        let mut claims = claims.iter();
        claims.try_fold(left, |left, claim| {
            left.checked_sub(level(claim, step) - claim.count)
        })
    };
    let (mut step, mut highest, mut rest) = (0, last, left);
    while step < highest {
        let middle = step + (highest - step).div_ceil(2);
        match remaining(claims, middle) {
            Some(left) => (step, rest) = (middle, left),
            None => highest = middle - 1,
        }
    }
    for claim in &mut *claims {
        claim.count = level(claim, step);
    }
    let rises =
        |claim: &&mut &mut ReplicaAllocation<'_>| rest > 0 && level(claim, step + 1) > claim.count;
    let mut next: Vec<_> = claims.iter_mut().filter(rises).collect();
    next.sort_by(|a, b| order(a, b));
    for claim in next {
        let given = rest.min(1);
        claim.count += given;
        rest -= given;
    }
    rest
}

fn saturating_u32(number: u128) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// FNV-1a, with a final mix so that the last byte affects the high bits. Changing it would move replicas in an upgrade.
fn tie_break_hash(workload: &str, cluster: &str) -> u64 {
    let bytes = workload.bytes().chain([0]).chain(cluster.bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let hash = (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    hash ^ (hash >> 29)
}

#[cfg(test)]
mod tests;

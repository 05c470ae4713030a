//! The candidates, organized so that the best one is found without checking each.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::spread::{TopologyDomains, TopologySpread};
use crate::unselected::Obstacle;

/// A cluster that may be selected.
pub(crate) struct SchedulingCandidate<'a> {
    pub(crate) rank: CandidateRank<'a>,
    /// Until when the cluster stays eligible without another heartbeat.
    pub(crate) until: Timestamp,
    /// Why the cluster is not eligible, if it is not.
    pub(crate) ineligible_reason: Option<Obstacle>,
}

/// The order among clusters with the same spread: the last one is the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CandidateRank<'a> {
    /// The affinity score: the sum over the preferred terms.
    pub(crate) affinity: i32,
    /// An earlier policy selected the cluster, so keeping it moves nothing.
    pub(crate) obsolete: bool,
    /// The larger name wins ties, as in KubeFleet. This is the opposite of the order in which clusters are dropped.
    pub(crate) name: &'a str,
}

/// Candidates with the same signature. Their spread is always the same, whatever is selected.
struct CandidateGroup<'a> {
    signature: TopologyDomains,
    /// The group's candidates, with the best one last.
    candidates: Vec<SchedulingCandidate<'a>>,
}

/// How a domain is represented in the key of a bucket.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum BucketKeyPart {
    /// The cluster does not have the label.
    Lacking,
    /// For a constraint with few domains: the domain itself.
    Domain(usize),
    /// For a constraint with many domains: the number of clusters in the domain. Domains with the same number are
    /// equivalent.
    Holds(i32),
}

/// Groups with the same spread score. The key contains what the score depends on. So there are far fewer buckets than
/// clusters, even if a label has a different value on each cluster.
type BucketKey = Vec<BucketKeyPart>;

/// Groups the candidates into buckets with equal spread scores, so that a pick checks only the best of each bucket.
pub(crate) struct CandidatePool<'a> {
    groups: Vec<CandidateGroup<'a>>,
    buckets: BTreeMap<BucketKey, BTreeSet<(CandidateRank<'a>, usize)>>,
    /// For each constraint that is represented by the number of clusters: the groups of each domain.
    by_domain: Vec<Option<Vec<Vec<usize>>>>,
}

impl<'a> CandidatePool<'a> {
    pub(crate) fn new(
        candidates: Vec<(TopologyDomains, SchedulingCandidate<'a>)>,
        spread: &TopologySpread<'_>,
    ) -> Self {
        let sizes = spread.domains_per_constraint();
        let many = constraints_keyed_by_count(&sizes, candidates.len());
        let mut by_signature: BTreeMap<TopologyDomains, Vec<SchedulingCandidate<'a>>> =
            BTreeMap::new();
        for (signature, candidate) in candidates {
            by_signature.entry(signature).or_default().push(candidate);
        }
        let mut pool = CandidatePool {
            groups: Vec::new(),
            buckets: BTreeMap::new(),
            by_domain: many
                .iter()
                .zip(&sizes)
                .map(|(many, size)| many.then(|| vec![Vec::new(); *size]))
                .collect(),
        };
        for (number, (signature, mut candidates)) in by_signature.into_iter().enumerate() {
            candidates.sort_unstable_by_key(|candidate| candidate.rank);
            for (lists, domain) in pool.by_domain.iter_mut().zip(&signature) {
                if let (Some(lists), Some(domain)) = (lists, domain)
                    && let Some(list) = lists.get_mut(*domain)
                {
                    list.push(number);
                }
            }
            pool.groups.push(CandidateGroup {
                signature,
                candidates,
            });
            pool.add_to_bucket(number, spread);
        }
        pool
    }

    /// Takes the best candidate that breaks no hard constraint, and counts it in `spread`. Returns its spread score.
    /// The order is: spread score, affinity score, selected under an earlier policy, larger name.
    pub(crate) fn take_best(
        &mut self,
        spread: &mut TopologySpread<'_>,
    ) -> Option<(SchedulingCandidate<'a>, i32)> {
        let (_, number, score) = self
            .buckets
            .values()
            .filter_map(|bucket| {
                let (rank, number) = *bucket.last()?;
                let score = spread.score(&self.groups.get(number)?.signature).ok()?;
                Some(((score, rank), number, score))
            })
            .max_by_key(|(order, ..)| *order)?;
        let signature = self.groups.get(number)?.signature.clone();
        let moved: BTreeSet<usize> = self
            .by_domain
            .iter()
            .zip(&signature)
            .filter_map(|(lists, domain)| lists.as_ref()?.get((*domain)?))
            .flatten()
            .copied()
            .chain([number])
            .collect();
        for group in &moved {
            self.remove_from_bucket(*group, spread);
        }
        let candidate = self.groups.get_mut(number)?.candidates.pop();
        spread.add(&signature);
        for group in moved {
            self.add_to_bucket(group, spread);
        }
        Some((candidate?, score))
    }

    /// The remaining candidates.
    pub(crate) fn into_remaining(
        self,
    ) -> impl Iterator<Item = (TopologyDomains, Vec<SchedulingCandidate<'a>>)> {
        self.groups
            .into_iter()
            .map(|group| (group.signature, group.candidates))
    }

    fn add_to_bucket(&mut self, number: usize, spread: &TopologySpread<'_>) {
        if let Some((key, entry)) = self.bucket_key_and_entry(number, spread) {
            self.buckets.entry(key).or_default().insert(entry);
        }
    }

    fn remove_from_bucket(&mut self, number: usize, spread: &TopologySpread<'_>) {
        if let Some((key, entry)) = self.bucket_key_and_entry(number, spread)
            && let Some(bucket) = self.buckets.get_mut(&key)
        {
            bucket.remove(&entry);
            if bucket.is_empty() {
                self.buckets.remove(&key);
            }
        }
    }

    /// The bucket of a group, and its entry there; none if the group is empty.
    fn bucket_key_and_entry(
        &self,
        number: usize,
        spread: &TopologySpread<'_>,
    ) -> Option<(BucketKey, (CandidateRank<'a>, usize))> {
        let group = self.groups.get(number)?;
        let best = group.candidates.last()?;
        let cells = group.signature.iter().zip(&self.by_domain).enumerate();
        let key = cells
            .map(|(constraint, (domain, many))| match (domain, many) {
                (None, _) => BucketKeyPart::Lacking,
                (Some(domain), None) => BucketKeyPart::Domain(*domain),
                (Some(domain), Some(_)) => {
                    BucketKeyPart::Holds(spread.clusters_in_domain(constraint, *domain))
                }
            })
            .collect();
        Some((key, (best.rank, number)))
    }
}

/// Which constraints are represented by the number of clusters in their domains: all except the smallest ones, whose
/// domains together make at most about √n buckets. Selecting a cluster changes the bucket of all clusters in its
/// domain. The other constraints have so many domains that this affects only few clusters.
fn constraints_keyed_by_count(sizes: &[usize], candidates: usize) -> Vec<bool> {
    const FEWEST: usize = 16;
    let limit = candidates.isqrt().max(FEWEST);
    let mut order: Vec<usize> = (0..sizes.len()).collect();
    order.sort_by_cached_key(|constraint| sizes.get(*constraint));
    let mut buckets = 1_usize;
    let mut many = vec![false; sizes.len()];
    for constraint in order {
        let size = sizes.get(constraint).copied().unwrap_or_default();
        buckets = buckets.saturating_mul(size.saturating_add(1));
        if let Some(many) = many.get_mut(constraint) {
            *many = buckets > limit;
        }
    }
    many
}

//! Topology spread: distributes the clusters of a placement evenly over the values of a label.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use windlass_api::placement::{TopologySpreadConstraint, UnsatisfiableConstraintAction};

use crate::view::ClusterView;

/// The penalty for breaking a ScheduleAnyway constraint.
const VIOLATION: i32 = -1000;

/// The domain of a cluster for each constraint; `None` if the cluster does not have the label. Clusters with the same
/// signature are equivalent for the spread.
pub(crate) type TopologyDomains = Vec<Option<usize>>;

/// How many clusters of the placement are in each domain. This is updated while clusters are selected.
pub(crate) struct TopologySpread<'a> {
    constraints: Vec<SpreadConstraint<'a>>,
}

struct SpreadConstraint<'a> {
    spec: &'a TopologySpreadConstraint,
    max_skew: i32,
    hard: bool,
    domains: BTreeMap<&'a str, usize>,
    counts: Vec<i32>,
    /// For each cluster count, the number of domains that have it.
    tally: BTreeMap<i32, usize>,
}

/// The counts that determine the skew. With only one domain, `second` is `None`.
#[derive(Clone, Copy)]
struct DomainCountExtremes {
    smallest: i32,
    second: Option<i32>,
    largest: i32,
}

impl<'a> TopologySpread<'a> {
    /// The domains come from all clusters in the fleet that are not leaving, even if a domain contains no cluster of
    /// the placement, or can't get one.
    pub(crate) fn new(
        constraints: &'a [TopologySpreadConstraint],
        clusters: &[&'a ClusterView<'a>],
    ) -> Self {
        let constraints = constraints
            .iter()
            .map(|spec| SpreadConstraint::new(spec, clusters))
            .collect();
        TopologySpread { constraints }
    }

    pub(crate) fn domains_of(&self, cluster: &ClusterView<'_>) -> TopologyDomains {
        self.constraints
            .iter()
            .map(|c| {
                let value = cluster.labels.get(&c.spec.topology_key)?;
                c.domains.get(value.as_str()).copied()
            })
            .collect()
    }

    /// Counts a selected cluster in its domains.
    pub(crate) fn add(&mut self, signature: &TopologyDomains) {
        for (constraint, domain) in self.constraints.iter_mut().zip(signature) {
            if let Some(domain) = *domain {
                constraint.adjust_count(domain, 1);
            }
        }
    }

    /// Removes a dropped cluster from the counts of its domains.
    pub(crate) fn remove(&mut self, signature: &TopologyDomains) {
        for (constraint, domain) in self.constraints.iter_mut().zip(signature) {
            if let Some(domain) = *domain {
                constraint.adjust_count(domain, -1);
            }
        }
    }

    /// Whether there is a hard constraint.
    pub(crate) fn has_hard_constraint(&self) -> bool {
        self.constraints.iter().any(|constraint| constraint.hard)
    }

    /// The unevenness of the hard constraints without one cluster of this signature: first by how much the skews
    /// exceed the allowed ones, then the skews themselves, each as a sum.
    pub(crate) fn skew_without_cluster(&self, signature: &TopologyDomains) -> (i32, i32) {
        let mut sums = (0_i32, 0_i32);
        let pairs = self.constraints.iter().zip(signature);
        for (constraint, domain) in pairs.filter(|(constraint, _)| constraint.hard) {
            let skew = constraint.skew_without(*domain);
            let excess = skew.saturating_sub(constraint.max_skew).max(0);
            sums = (sums.0.saturating_add(excess), sums.1.saturating_add(skew));
        }
        sums
    }

    /// Number of domains of each constraint.
    pub(crate) fn domains_per_constraint(&self) -> Vec<usize> {
        self.constraints.iter().map(|c| c.counts.len()).collect()
    }

    /// Number of clusters in a domain of the constraint with this number.
    pub(crate) fn clusters_in_domain(&self, constraint: usize, domain: usize) -> i32 {
        self.constraints
            .get(constraint)
            .and_then(|c| c.counts.get(domain))
            .copied()
            .unwrap_or_default()
    }

    /// The score of one more cluster with this signature.
    ///
    /// # Errors
    ///
    /// The first DoNotSchedule constraint that it would break.
    pub(crate) fn score(
        &self,
        signature: &TopologyDomains,
    ) -> Result<i32, &'a TopologySpreadConstraint> {
        let mut score = 0_i32;
        for (constraint, domain) in self.constraints.iter().zip(signature) {
            let Some(count) = domain.and_then(|d| constraint.counts.get(d)) else {
                continue;
            };
            let (change, skew) = constraint.extremes().skew_after_adding(*count);
            score = score.saturating_add(match (skew > constraint.max_skew, constraint.hard) {
                (true, true) => return Err(constraint.spec),
                (true, false) => VIOLATION,
                (false, _) => -change,
            });
        }
        Ok(score)
    }
}

impl<'a> SpreadConstraint<'a> {
    fn new(spec: &'a TopologySpreadConstraint, clusters: &[&'a ClusterView<'a>]) -> Self {
        let mut domains = BTreeMap::new();
        for cluster in clusters.iter().filter(|c| !c.deleting) {
            if let Some(value) = cluster.labels.get(&spec.topology_key) {
                let next = domains.len();
                domains.entry(value.as_str()).or_insert(next);
            }
        }
        SpreadConstraint {
            spec,
            max_skew: spec.max_skew.unwrap_or(1),
            hard: spec
                .when_unsatisfiable
                .unwrap_or(UnsatisfiableConstraintAction::DoNotSchedule)
                == UnsatisfiableConstraintAction::DoNotSchedule,
            counts: vec![0; domains.len()],
            tally: BTreeMap::from([(0, domains.len())]),
            domains,
        }
    }

    /// Changes the count of a domain.
    fn adjust_count(&mut self, domain: usize, by: i32) {
        let Some(count) = self.counts.get_mut(domain) else {
            return;
        };
        if let Entry::Occupied(mut same) = self.tally.entry(*count) {
            *same.get_mut() -= 1;
            if *same.get() == 0 {
                same.remove();
            }
        }
        *count = count.saturating_add(by);
        *self.tally.entry(*count).or_default() += 1;
    }

    /// The skew if a domain had one cluster less.
    fn skew_without(&self, domain: Option<usize>) -> i32 {
        let DomainCountExtremes {
            smallest, largest, ..
        } = self.extremes();
        let Some(count) = domain.and_then(|domain| self.counts.get(domain)).copied() else {
            return largest - smallest;
        };
        let less = count.saturating_sub(1);
        let largest = if count == largest && self.tally.get(&count) == Some(&1) {
            let next = self.tally.range(..count).next_back();
            next.map_or(less, |(next, _)| less.max(*next))
        } else {
            largest
        };
        // A single domain is both the smallest and the largest.
        let smallest = match self.counts.len() {
            1 => less,
            _ => smallest.min(less),
        };
        largest - smallest
    }

    fn extremes(&self) -> DomainCountExtremes {
        let mut ascending = self.tally.iter();
        let (smallest, shared) = ascending.next().map_or((0, false), |(c, n)| (*c, *n > 1));
        let next = ascending.next().map(|(count, _)| *count);
        DomainCountExtremes {
            smallest,
            second: if shared { Some(smallest) } else { next },
            largest: self.tally.last_key_value().map_or(0, |(count, _)| *count),
        }
    }
}

impl DomainCountExtremes {
    /// How one more cluster in a domain of `count` changes the skew, and the skew after that.
    ///
    /// | Case | change | skew |
    /// |---|---|---|
    /// | a single domain, or all are equal | +1 | 1 |
    /// | the only smallest | −1 | (largest − smallest) − 1 |
    /// | a largest | +1 | (largest − smallest) + 1 |
    /// | otherwise | 0 | largest − smallest |
    fn skew_after_adding(self, count: i32) -> (i32, i32) {
        let skew = self.largest - self.smallest;
        match self.second {
            None => (1, 1),
            Some(_) if skew == 0 => (1, 1),
            Some(second) if count == self.smallest && second != self.smallest => (-1, skew - 1),
            Some(_) if count == self.largest => (1, skew + 1),
            Some(_) => (0, skew),
        }
    }
}

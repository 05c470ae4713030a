//! Required and preferred cluster affinity.

use windlass_api::placement::{
    ClusterAffinity, ClusterSelectorTerm, PlacementPolicy, PreferredClusterSelector,
    PropertySortOrder,
};
use windlass_api::quantity::Quantity;

use crate::property::{Property, PropertyRequirement, find_contradiction};
use crate::selector::Selector;
use crate::unselected::Obstacle;
use crate::view::ClusterView;

fn cluster_affinity(policy: Option<&PlacementPolicy>) -> Option<&ClusterAffinity> {
    policy?.affinity.as_ref()?.cluster_affinity.as_ref()
}

/// An affinity term with validated selectors.
struct AffinityTerm<'a> {
    labels: Option<Selector<'a>>,
    tests: Vec<PropertyRequirement<'a>>,
}

impl<'a> AffinityTerm<'a> {
    fn new(term: &'a ClusterSelectorTerm) -> Result<Self, String> {
        let labels = term
            .label_selector
            .as_ref()
            .map(Selector::new)
            .transpose()
            .map_err(|error| error.to_string())?;
        let tests: Vec<PropertyRequirement<'_>> = term
            .property_selector
            .iter()
            .flat_map(|selector| &selector.match_expressions)
            .map(PropertyRequirement::new)
            .collect::<Result<_, _>>()?;
        if let Some(why) = find_contradiction(&tests) {
            return Err(why);
        }
        Ok(AffinityTerm { labels, tests })
    }

    /// Whether the cluster matches the term's label selector and all its property tests.
    fn matches(&self, cluster: &ClusterView<'_>) -> Result<bool, String> {
        if !self
            .labels
            .as_ref()
            .is_none_or(|selector| selector.matches(cluster.labels))
        {
            return Ok(false);
        }
        // Before its first report, no policy adds a cluster. None may drop it for the properties that it lacks, either.
        for test in self.tests.iter().filter(|_| cluster.membership.reported) {
            if !test.matches_cluster(cluster)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The terms of which a cluster must match at least one.
pub(crate) struct RequiredAffinity<'a> {
    terms: Vec<Result<AffinityTerm<'a>, String>>,
}

impl<'a> RequiredAffinity<'a> {
    pub(crate) fn new(policy: Option<&'a PlacementPolicy>) -> Self {
        let terms = cluster_affinity(policy)
            .and_then(|a| {
                a.required_during_scheduling_ignored_during_execution
                    .as_ref()
            })
            .map_or(&[][..], |selector| &selector.cluster_selector_terms);
        RequiredAffinity {
            terms: terms.iter().map(AffinityTerm::new).collect(),
        }
    }

    /// Terms that no cluster can match, with the reason.
    pub(crate) fn errors(&self) -> impl Iterator<Item = String> {
        let numbered = self.terms.iter().enumerate();
        numbered.filter_map(|(index, term)| {
            let why = term.as_ref().err()?;
            Some(format!(
                "required affinity term {} matches no cluster: {why}",
                index + 1
            ))
        })
    }

    /// Whether the cluster matches. Without terms, every cluster matches. A term that can't be evaluated does not
    /// match. The reason names the first such term if no other one matches.
    pub(crate) fn check(&self, cluster: &ClusterView<'_>) -> Result<(), Obstacle> {
        if self.terms.is_empty() {
            return Ok(());
        }
        let mut first_error = None;
        for (index, term) in self.terms.iter().enumerate() {
            let matched = match term {
                Ok(term) => term.matches(cluster),
                Err(error) => Err(error.clone()),
            };
            match matched {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) => first_error = first_error.or(Some((index + 1, error))),
            }
        }
        let error = first_error.map(|(number, error)| format!("term {number}: {error}"));
        Err(Obstacle::Affinity(error))
    }
}

/// The weighted preferences, with the facts about the whole fleet that they need.
pub(crate) struct PreferredAffinity<'a> {
    weighted_terms: Vec<WeightedTerm<'a>>,
    /// Preferences that can't be evaluated, with the reason.
    pub(crate) errors: Vec<String>,
}

struct WeightedTerm<'a> {
    weight: i32,
    term: AffinityTerm<'a>,
    sorter: Option<PropertyScorer<'a>>,
}

struct PropertyScorer<'a> {
    property: Property<'a>,
    order: PropertySortOrder,
    /// Smallest and largest value in the fleet.
    range: Option<(Quantity, Quantity)>,
}

impl<'a> PreferredAffinity<'a> {
    pub(crate) fn new(
        policy: Option<&'a PlacementPolicy>,
        clusters: &[&'a ClusterView<'a>],
    ) -> Self {
        let weighted_terms = cluster_affinity(policy)
            .and_then(|a| {
                a.preferred_during_scheduling_ignored_during_execution
                    .as_deref()
            })
            .unwrap_or_default();
        // A preference that can't be evaluated adds nothing for any cluster.
        let mut preferred = PreferredAffinity {
            weighted_terms: Vec::new(),
            errors: Vec::new(),
        };
        for (index, weighted) in weighted_terms.iter().enumerate() {
            match WeightedTerm::new(weighted, clusters) {
                Ok(weighted) => preferred.weighted_terms.push(weighted),
                Err(error) => preferred.errors.push(format!(
                    "preferred affinity term {} is ignored: {error}",
                    index + 1
                )),
            }
        }
        preferred
    }

    /// A cluster's affinity score: the sum over all preferences.
    pub(crate) fn score(&self, cluster: &ClusterView<'_>) -> i32 {
        self.weighted_terms.iter().fold(0, |sum: i32, weighted| {
            sum.saturating_add(weighted.score(cluster))
        })
    }
}

impl<'a> WeightedTerm<'a> {
    fn new(
        weighted: &'a PreferredClusterSelector,
        clusters: &[&'a ClusterView<'a>],
    ) -> Result<Self, String> {
        let sorter = match &weighted.preference.property_sorter {
            None => None,
            Some(sorter) => {
                let property = Property::parse(&sorter.name)?;
                let values = || clusters.iter().filter_map(|c| property_value(property, c));
                Some(PropertyScorer {
                    property,
                    order: sorter.sort_order,
                    range: values().min().zip(values().max()),
                })
            }
        };
        Ok(WeightedTerm {
            weight: weighted.weight,
            term: AffinityTerm::new(&weighted.preference)?,
            sorter,
        })
    }

    fn score(&self, cluster: &ClusterView<'_>) -> i32 {
        if !self.term.matches(cluster).unwrap_or(false) {
            return 0;
        }
        match &self.sorter {
            None => self.weight,
            Some(sorter) => sorter.proportional_weight(cluster, self.weight),
        }
    }
}

impl PropertyScorer<'_> {
    /// The part of `weight` that corresponds to the cluster's position between the smallest and the largest value;
    /// zero if the property is missing, unreadable, or the same everywhere.
    fn proportional_weight(&self, cluster: &ClusterView<'_>, weight: i32) -> i32 {
        let (Some((min, max)), Some(value)) = (self.range, property_value(self.property, cluster))
        else {
            return 0;
        };
        let span = max.nanos().saturating_sub(min.nanos());
        let distance = match self.order {
            PropertySortOrder::Descending => value.nanos().saturating_sub(min.nanos()),
            PropertySortOrder::Ascending => max.nanos().saturating_sub(value.nanos()),
        };
        if span == 0 {
            return 0;
        }
        round_divide(distance.saturating_mul(i128::from(weight)), span)
    }
}

/// A value that can be ranked. An unreadable one counts as missing.
fn property_value(property: Property<'_>, cluster: &ClusterView<'_>) -> Option<Quantity> {
    property.value_for_cluster(cluster).ok().flatten()
}

/// `numerator / denominator` for a positive denominator, with halves rounded away from zero.
fn round_divide(numerator: i128, denominator: i128) -> i32 {
    let quotient = numerator / denominator;
    let remainder = (numerator % denominator).abs();
    let rounded = if remainder >= denominator - remainder {
        quotient + numerator.signum()
    } else {
        quotient
    };
    i32::try_from(rounded).unwrap_or(if rounded < 0 { i32::MIN } else { i32::MAX })
}

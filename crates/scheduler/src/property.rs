//! Finds and tests cluster properties.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Text;
use windlass_api::placement::PropertySelectorRequirement;
use windlass_api::quantity::Quantity;

use crate::view::ClusterView;

const RESOURCE_PREFIX: &str = "resources.kubernetes-fleet.io/";

/// Where the value of a property is found.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Property<'a> {
    Total(&'a str),
    Allocatable(&'a str),
    Available(&'a str),
    Custom(&'a str),
}

impl<'a> Property<'a> {
    /// Parses a property name. The name of a resource property is split only at the first dash, because names of
    /// resources may contain dashes (`allocatable-ephemeral-storage`).
    pub(crate) fn parse(name: &'a str) -> Result<Self, String> {
        let Some(rest) = name.strip_prefix(RESOURCE_PREFIX) else {
            return Ok(Self::Custom(name));
        };
        match rest.split_once('-') {
            Some(("total", resource)) if !resource.is_empty() => Ok(Self::Total(resource)),
            Some(("allocatable", resource)) if !resource.is_empty() => {
                Ok(Self::Allocatable(resource))
            }
            Some(("available", resource)) if !resource.is_empty() => Ok(Self::Available(resource)),
            _ => Err(format!(
                "property name {name:?} is malformed; after the slash, write total-, allocatable- or available- and \
                 a resource"
            )),
        }
    }

    /// The cluster's value; `Ok(None)` if it has none.
    pub(crate) fn value_for_cluster(
        self,
        cluster: &ClusterView<'_>,
    ) -> Result<Option<Quantity>, String> {
        let usage = cluster.usage;
        let text = match self {
            Self::Total(name) => resource_quantity(usage.and_then(|u| u.capacity.as_ref()), name),
            Self::Allocatable(name) => {
                resource_quantity(usage.and_then(|u| u.allocatable.as_ref()), name)
            }
            Self::Available(name) => {
                resource_quantity(usage.and_then(|u| u.available.as_ref()), name)
            }
            Self::Custom(name) => cluster.properties.get(name).map(|p| p.value.as_str()),
        };
        text.map(Quantity::parse)
            .transpose()
            .map_err(|error| format!("its value {:?} {error}", text.unwrap_or_default()))
    }
}

fn resource_quantity<'a>(
    all: Option<&'a BTreeMap<String, Text>>,
    resource: &str,
) -> Option<&'a str> {
    all?.get(resource).map(|Text(text)| text.as_str())
}

/// A comparison with a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ComparisonOperator {
    Gt,
    Ge,
    Eq,
    Ne,
    Lt,
    Le,
}

/// A validated requirement of a property selector.
#[derive(Clone, Debug)]
pub(crate) struct PropertyRequirement<'a> {
    name: &'a str,
    property: Property<'a>,
    comparison: ComparisonOperator,
    value: Quantity,
    /// The operator as written in the policy.
    operator: &'a str,
    text: &'a str,
}

impl<'a> PropertyRequirement<'a> {
    pub(crate) fn new(requirement: &'a PropertySelectorRequirement) -> Result<Self, String> {
        let name = requirement.name.as_str();
        let property = Property::parse(name)?;
        let comparison = match requirement.operator.as_str() {
            "Gt" => ComparisonOperator::Gt,
            "Ge" => ComparisonOperator::Ge,
            "Eq" => ComparisonOperator::Eq,
            "Ne" => ComparisonOperator::Ne,
            "Lt" => ComparisonOperator::Lt,
            "Le" => ComparisonOperator::Le,
            other => {
                return Err(format!(
                    "test of property {name:?} has operator {other:?}; use Gt, Ge, Eq, Ne, Lt or Le"
                ));
            }
        };
        let [text] = requirement.values.as_slice() else {
            return Err(format!("test of property {name:?} needs exactly one value"));
        };
        let value = Quantity::parse(text)
            .map_err(|error| format!("test of property {name:?}: value {text:?} {error}"))?;
        Ok(PropertyRequirement {
            name,
            property,
            comparison,
            value,
            operator: &requirement.operator,
            text,
        })
    }

    /// Whether the cluster passes. A missing property does not pass.
    pub(crate) fn matches_cluster(&self, cluster: &ClusterView<'_>) -> Result<bool, String> {
        let observed = self
            .property
            .value_for_cluster(cluster)
            .map_err(|error| format!("property {:?}: {error}", self.name))?;
        Ok(observed.is_some_and(|observed| self.accepts(observed)))
    }

    fn accepts(&self, observed: Quantity) -> bool {
        match self.comparison {
            ComparisonOperator::Gt => observed > self.value,
            ComparisonOperator::Ge => observed >= self.value,
            ComparisonOperator::Eq => observed == self.value,
            ComparisonOperator::Ne => observed != self.value,
            ComparisonOperator::Lt => observed < self.value,
            ComparisonOperator::Le => observed <= self.value,
        }
    }

    /// Whether some value passes both tests.
    fn is_compatible_with(&self, other: &Self) -> bool {
        use ComparisonOperator::{Eq, Ge, Gt, Le, Lt, Ne};
        match (self.comparison, other.comparison) {
            (Eq, _) => other.accepts(self.value),
            (_, Eq) => self.accepts(other.value),
            (Ne, _) | (_, Ne) | (Gt | Ge, Gt | Ge) | (Lt | Le, Lt | Le) => true,
            // If the bounds differ, some value lies between them.
            (Gt | Ge, Lt | Le) if self.value != other.value => self.value < other.value,
            (Lt | Le, Gt | Ge) if self.value != other.value => self.value > other.value,
            (one, another) => matches!((one, another), (Ge, Le) | (Le, Ge)),
        }
    }

    /// The value that passes both tests, if there is exactly one.
    fn only_common_value(&self, other: &Self) -> Option<Quantity> {
        let ends = (self.comparison, other.comparison);
        let meet = matches!(
            ends,
            (ComparisonOperator::Ge, ComparisonOperator::Le)
                | (ComparisonOperator::Le, ComparisonOperator::Ge)
        );
        (meet && self.value == other.value).then_some(self.value)
    }
}

/// Explains why no value can pass all tests, if they contradict each other. It names only the first contradiction.
pub(crate) fn find_contradiction(tests: &[PropertyRequirement<'_>]) -> Option<String> {
    tests.iter().enumerate().find_map(|(index, one)| {
        let of_it = || tests.iter().filter(|test| test.name == one.name);
        let mut later = tests.iter().skip(index + 1).filter(|t| t.name == one.name);
        let faults: Vec<&PropertyRequirement<'_>> = later.find_map(|other| {
            if !one.is_compatible_with(other) {
                return Some(vec![one, other]);
            }
            let value = one.only_common_value(other)?;
            let hole = of_it().find(|test| !test.accepts(value))?;
            Some(vec![one, other, hole])
        })?;
        let descriptions: Vec<String> = faults
            .iter()
            .map(|test| format!("{} {}", test.operator, test.text))
            .collect();
        let (last, first) = descriptions.split_last()?;
        Some(format!(
            "tests of property {:?} contradict each other: {} and {last}",
            one.name,
            first.join(", ")
        ))
    })
}

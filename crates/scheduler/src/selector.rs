//! Kubernetes label selectors.
//!
//! The scheduler uses them for clusters, and the hub for resources.

pub mod syntax;

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};

/// Why a label selector can't be evaluated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectorError {
    /// The operator is not In, NotIn, Exists or DoesNotExist.
    UnknownOperator {
        /// Key of the requirement.
        key: String,
        /// The operator.
        operator: String,
    },
    /// In or NotIn without a value.
    ValuesMissing {
        /// Key of the requirement.
        key: String,
    },
    /// Exists or DoesNotExist with a value.
    ValuesNotAllowed {
        /// Key of the requirement.
        key: String,
    },
}

impl fmt::Display for SelectorError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownOperator { key, operator } => write!(
                f,
                "label requirement on {key:?} has operator {operator:?}; use In, NotIn, Exists or DoesNotExist"
            ),
            Self::ValuesMissing { key } => {
                write!(
                    f,
                    "label requirement on {key:?} needs at least one value for In or NotIn"
                )
            }
            Self::ValuesNotAllowed { key } => write!(
                f,
                "label requirement on {key:?} takes no values for Exists or DoesNotExist"
            ),
        }
    }
}

impl std::error::Error for SelectorError {}

/// A validated label selector, for use on many objects.
#[derive(Clone, Debug)]
pub struct Selector<'a> {
    labels: Option<&'a BTreeMap<String, String>>,
    requirements: Vec<Requirement<'a>>,
}

#[derive(Clone, Debug)]
enum Requirement<'a> {
    In(&'a str, &'a [String]),
    NotIn(&'a str, &'a [String]),
    Exists(&'a str),
    DoesNotExist(&'a str),
}

impl<'a> Selector<'a> {
    /// Checks a selector. An empty one matches everything.
    ///
    /// # Errors
    ///
    /// The first requirement with an unknown operator, with missing values, or with values that are not allowed.
    pub fn new(selector: &'a LabelSelector) -> Result<Self, SelectorError> {
        let requirements = selector
            .match_expressions
            .as_deref()
            .unwrap_or_default()
            .iter()
            .map(Requirement::new)
            .collect::<Result<_, _>>()?;
        Ok(Selector {
            labels: selector.match_labels.as_ref(),
            requirements,
        })
    }

    /// Whether `labels` match every requirement.
    #[must_use]
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        let label = |key: &str| labels.get(key).map(String::as_str);
        self.labels.is_none_or(|wanted| has_labels(wanted, label))
            && self.requirements.iter().all(|r| r.matches_labels(label))
    }
}

impl<'a> Requirement<'a> {
    fn new(requirement: &'a LabelSelectorRequirement) -> Result<Self, SelectorError> {
        let key = requirement.key.as_str();
        let values = requirement.values.as_deref().unwrap_or_default();
        match (requirement.operator.as_str(), values.is_empty()) {
            ("In", false) => Ok(Self::In(key, values)),
            ("NotIn", false) => Ok(Self::NotIn(key, values)),
            ("Exists", true) => Ok(Self::Exists(key)),
            ("DoesNotExist", true) => Ok(Self::DoesNotExist(key)),
            ("In" | "NotIn", true) => Err(SelectorError::ValuesMissing {
                key: key.to_owned(),
            }),
            ("Exists" | "DoesNotExist", false) => Err(SelectorError::ValuesNotAllowed {
                key: key.to_owned(),
            }),
            (operator, _) => Err(SelectorError::UnknownOperator {
                key: key.to_owned(),
                operator: operator.to_owned(),
            }),
        }
    }

    fn matches_labels<'l>(&self, label: impl Fn(&str) -> Option<&'l str>) -> bool {
        let is_in = |key, values: &[String]| {
            label(key).is_some_and(|value| values.iter().any(|it| it == value))
        };
        match *self {
            Self::In(key, values) => is_in(key, values),
            // A missing label has no value, so it is in no list.
            Self::NotIn(key, values) => !is_in(key, values),
            Self::Exists(key) => label(key).is_some(),
            Self::DoesNotExist(key) => label(key).is_none(),
        }
    }
}

/// Whether `selector` matches `labels`. An empty selector matches everything.
///
/// # Errors
///
/// See [`Selector::new`]. An invalid selector causes an error for all labels.
pub fn matches(
    selector: &LabelSelector,
    labels: &BTreeMap<String, String>,
) -> Result<bool, SelectorError> {
    Ok(Selector::new(selector)?.matches(labels))
}

/// Whether `selector` is valid and matches an object in any form. `label` returns the value of one of its labels.
pub fn selects<'l>(selector: &LabelSelector, label: impl Fn(&str) -> Option<&'l str>) -> bool {
    let mut expressions = selector.match_expressions.iter().flatten();
    selector
        .match_labels
        .iter()
        .all(|wanted| has_labels(wanted, &label))
        && expressions.all(|it| Requirement::new(it).is_ok_and(|it| it.matches_labels(&label)))
}

/// As [`selects`], for `matchLabels` or the selector of a Service.
pub fn has_labels<'l>(
    wanted: &BTreeMap<String, String>,
    label: impl Fn(&str) -> Option<&'l str>,
) -> bool {
    wanted
        .iter()
        .all(|(key, value)| label(key) == Some(value.as_str()))
}

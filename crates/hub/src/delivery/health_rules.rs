//! Chooses the health rules for a delivery. The first matching row applies:
//!
//! | the placement's class | rules |
//! |---|---|
//! | none | none |
//! | the first list of classes is under way | the delivery waits |
//! | classes can't be listed | unknown |
//! | valid, or valid earlier in this process, and allows the placement | those of its last valid version |
//! | any other, and the binding has used rules | unknown |
//! | any other | none |

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::class::{HealthRule, class_of};
use windlass_api::scoped::{Binding, Placement};
use windlass_health_rules::Rules;
use windlass_objects::availability::HealthRules;
use windlass_objects::manifest::Manifest;
use windlass_objects::report::ManifestOutcome;
use windlass_plan::binding_status::health_rules::{has_used_rules, hold};
use windlass_plan::binding_status::report::Report;
use windlass_status::digest::Digest;

use crate::caches::classes::{ClassCaches, LastHealthRules};

/// The health rules for a binding, with the name of their class.
pub(super) enum BindingHealthRules<'a> {
    BuiltIn,
    Known(&'a str, Arc<Rules>),
    Unknown(&'a str),
}

impl<'a> BindingHealthRules<'a> {
    /// The rules for a binding of this placement; none if the delivery must wait.
    pub(super) async fn of(
        classes: &ClassCaches,
        placement: &'a Placement,
        binding: &Binding,
    ) -> Option<Self> {
        let Some(class) = class_of(placement) else {
            return Some(Self::BuiltIn);
        };
        let last = Box::pin(classes.last_health_rules(class, &ObjectKey::of(placement))).await;
        Some(match last {
            LastHealthRules::Listing => return None,
            LastHealthRules::Known(rules) if rules.is_empty() => Self::BuiltIn,
            LastHealthRules::Known(rules) => Self::Known(class, rules),
            LastHealthRules::Unusable if !has_used_rules(binding) => Self::BuiltIn,
            LastHealthRules::Unusable | LastHealthRules::Unlisted => Self::Unknown(class),
        })
    }

    /// The rules that the apply engine evaluates.
    pub(crate) fn engine_rules(&self) -> Option<Arc<dyn HealthRules>> {
        match self {
            Self::Known(_, rules) => Some(Arc::clone(rules) as _),
            Self::BuiltIn | Self::Unknown(_) => None,
        }
    }

    /// The rules that the Windlass agent evaluates.
    pub(crate) fn agent_rules(&self) -> Vec<HealthRule> {
        match self {
            Self::Known(_, rules) => rules.source().to_vec(),
            Self::BuiltIn | Self::Unknown(_) => Vec::new(),
        }
    }

    /// Keeps the built-in rules from deciding in place of unknown ones.
    pub(crate) fn hold_if_rules_unknown(
        &self,
        binding: &Binding,
        digest: Digest,
        manifests: &mut [ManifestOutcome],
    ) {
        if let Self::Unknown(class) = self {
            hold(binding, digest, class, manifests);
        }
    }

    /// Adds the conditions for a cluster in push mode, or with the Windlass agent.
    pub(crate) fn add_push_conditions(
        &self,
        report: &mut Report<'_>,
        manifests: &[ManifestOutcome],
    ) {
        match self {
            Self::BuiltIn => {}
            Self::Known(class, rules) => report.rules_evaluated(class, &**rules, manifests),
            Self::Unknown(class) => report.rules_unknown(class),
        }
    }

    /// Adds the condition for a cluster with KubeFleet's agent.
    pub(crate) fn add_pull_condition(&self, report: &mut Report<'_>, manifests: &[Arc<Manifest>]) {
        if let Self::Known(class, rules) = self {
            report.rules_ignored(class, &**rules, manifests.iter().map(|it| &it.id));
        }
    }
}

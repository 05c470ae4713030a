//! The conditions that report the health rules of a placement's class. They exist only if a rule is for a placed kind.

use windlass_api::Condition;
use windlass_api::conditions::Stage;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;

use crate::conditions::find;
use crate::processing::is_timeout;

/// Condition of a binding: whether the rules decide its availability. A placement has it only if it is False.
pub const APPLIED: &str = condition_types::HEALTH_RULES_APPLIED;
/// Condition of a binding. It is present, and True, only while the expression `failed` of a rule is true.
pub const FAILED: &str = condition_types::HEALTH_RULE_FAILED;

/// Reason of [`APPLIED`], True.
pub const RULES_EVALUATED: &str = reasons::RULES_EVALUATED;
/// Reason of [`APPLIED`], False: the cluster is in pull mode.
pub const AGENT_CANNOT_EVALUATE: &str = reasons::AGENT_CANNOT_EVALUATE_RULES;
/// Reason of [`APPLIED`], Unknown: the hub can't use the class, and does not know its last rules.
pub const RULES_UNKNOWN: &str = reasons::RULES_UNKNOWN;

/// The condition of a binding with this type.
#[must_use]
pub fn condition<'a>(binding: &'a Binding, type_: &str) -> Option<&'a Condition> {
    find(binding.status.as_ref()?.conditions.as_deref()?, type_)
}

/// The condition [`FAILED`] if it is the cause of a binding's `unmet` condition, or else `unmet`.
#[must_use]
pub fn failure_behind<'a>(binding: &'a Binding, unmet: &'a Condition) -> &'a Condition {
    let is_unavailable = unmet.type_ == Stage::Available.as_str() && !is_timeout(unmet);
    condition(binding, FAILED)
        .filter(|_| is_unavailable)
        .unwrap_or(unmet)
}

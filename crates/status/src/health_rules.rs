//! The conditions that report the health rules of a placement's class. They exist only if a rule is for a placed kind.

use windlass_api::Condition;
use windlass_api::conditions::Stage;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Binding;

use crate::conditions::find;
use crate::processing::is_timeout;

/// The condition of a binding with this type.
#[must_use]
pub fn condition<'a>(binding: &'a Binding, type_: &str) -> Option<&'a Condition> {
    find(binding.conditions(), type_)
}

/// The condition [`condition_types::HEALTH_RULE_FAILED`] if it is the cause of a binding's `unmet` condition, or else
/// `unmet`.
#[must_use]
pub fn failure_behind<'a>(binding: &'a Binding, unmet: &'a Condition) -> &'a Condition {
    let is_unavailable = unmet.type_ == Stage::Available.as_str() && !is_timeout(unmet);
    condition(binding, condition_types::HEALTH_RULE_FAILED)
        .filter(|_| is_unavailable)
        .unwrap_or(unmet)
}

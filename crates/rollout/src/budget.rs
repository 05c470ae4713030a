//! Numbers that can also be percentages.

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_status::defaults::Amount;

/// Default of `maxUnavailable` and `maxSurge`.
pub(crate) const DEFAULT_BUDGET_PERCENT: u8 = 25;

/// The value of `maxUnavailable` or `maxSurge` for `total` clusters: the number itself, or the percentage rounded up.
/// If it is missing, or if the schema would reject it, this is [`DEFAULT_BUDGET_PERCENT`]. A negative number means 0.
#[must_use]
pub fn resolve(value: Option<&IntOrString>, total: usize) -> usize {
    if let Some(IntOrString::Int(number)) = value
        && *number < 0
    {
        return 0;
    }
    let amount = value
        .and_then(Amount::read)
        .unwrap_or(Amount::Percent(u32::from(DEFAULT_BUDGET_PERCENT)));
    let total = u32::try_from(total).unwrap_or(u32::MAX);
    usize::try_from(amount.of_total(total)).unwrap_or(usize::MAX)
}

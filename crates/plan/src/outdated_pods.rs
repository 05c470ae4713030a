//! The notice that available workloads keep Pods of an earlier version.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::PODS_OUTDATED;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{Condition, text};
use windlass_status::conditions::{NewCondition, find, remove, set};

/// How many workloads a message names for one cluster, how many different reports, and how many clusters for each.
pub(crate) const NAMED: usize = 3;

/// Sets a placement's condition from those of its bindings.
pub(crate) fn set_outdated_pods_condition<'a>(
    placement: &Placement,
    bindings: impl Iterator<Item = &'a Arc<Binding>>,
    list: &mut Vec<Condition>,
    now: jiff::Timestamp,
) {
    let mut clusters: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for binding in bindings {
        let conditions = binding
            .status
            .as_ref()
            .and_then(|it| it.conditions.as_deref());
        if let Some(report) = find(conditions.unwrap_or_default(), PODS_OUTDATED) {
            let same = clusters.entry(&report.message).or_default();
            same.push(&binding.spec.target_cluster);
        }
    }
    if clusters.is_empty() {
        remove(list, PODS_OUTDATED);
        return;
    }
    let reports = clusters
        .iter()
        .map(|(report, names)| format!("{report} (on {})", text::some_of(names, NAMED)));
    let condition = NewCondition {
        type_: PODS_OUTDATED,
        status: Status::True,
        reason: reasons::UPDATE_STRATEGY_KEEPS_PODS,
        message: text::some_of(reports, NAMED),
        observed_generation: placement.metadata.generation,
    };
    set(list, condition, now);
}

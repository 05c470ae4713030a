//! The notice that available workloads keep Pods of an earlier version.

use std::sync::Arc;

use windlass_api::registry::condition_types::PODS_OUTDATED;
use windlass_api::scoped::Binding;
use windlass_api::text;

use crate::conditions::clusters_by_message;

/// How many workloads a message names for one cluster, how many different reports, and how many clusters for each.
pub(crate) const NAMED: usize = 3;

/// The message of a placement's condition, from those of its bindings.
pub(crate) fn placement_message(bindings: &[&Arc<Binding>]) -> Option<String> {
    let clusters = clusters_by_message(bindings, PODS_OUTDATED);
    let reports = clusters
        .iter()
        .map(|(report, names)| format!("{report} (on {})", text::some_of(names, NAMED)));
    (!clusters.is_empty()).then(|| text::some_of(reports, NAMED))
}

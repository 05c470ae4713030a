//! The warning that a cluster's own Argo CD or Flux may prune placed objects.

use std::sync::Arc;

use windlass_api::registry::condition_types::TRACKED_ON_CLUSTER;
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_status::conditions::find;

/// How many clusters a message names, and how many objects of each.
pub(crate) const NAMED: usize = 3;

/// The message of a placement's condition, from those of its bindings.
pub(crate) fn placement_message(bindings: &[&Arc<Binding>]) -> Option<String> {
    let reports = Vec::from_iter(bindings.iter().filter_map(|binding| {
        let objects = &find(binding.conditions(), TRACKED_ON_CLUSTER)?.message;
        Some(format!("{objects} (on {})", binding.spec.target_cluster))
    }));
    if reports.is_empty() {
        return None;
    }
    Some(format!(
        "a cluster's own Argo CD or Flux still tracks these objects, and may prune them with their data: {}. Turn \
         off its pruning, and only then remove them from its source; the next version removes its marks",
        text::some_of(reports, NAMED)
    ))
}

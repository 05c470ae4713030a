//! Remembers that a binding's version has been available. If a cluster loses its nodes, its last report says that
//! the version is not, and a failover must still tell it from one that has never worked.

use jiff::Timestamp;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Binding;
use windlass_status::conditions::NewCondition;

use super::replicas::Reported;
use crate::record::LAST_AVAILABLE;

/// Whether the version that a binding asks for has been available on its cluster at some time.
pub(crate) fn was_available(binding: &Binding) -> bool {
    let state = binding.state();
    (state.progress.is_available() || state.was_available)
        && state.observed_generation == binding.metadata.generation
}

/// The last resource snapshot that has been available on a binding's cluster.
#[must_use]
pub fn last_available_snapshot(binding: &Binding) -> Option<String> {
    match was_available(binding) {
        true => Some(binding.spec.resource_snapshot_name.clone()),
        false => LAST_AVAILABLE.get(binding)?.resource_snapshot_name,
    }
}

/// Passes the proof on to the next status. Scaling changes the digest but not the generation, and a new policy does the
/// opposite.
pub(super) fn record_past_availability(
    binding: &Binding,
    next: &mut BindingStatus,
    now: Timestamp,
) {
    let Some(before) = &binding.status else {
        return;
    };
    let generation = binding.metadata.generation;
    let is_idle = || Reported::of(binding).is_some_and(|it| it.has_idle_workload());
    let is_same_version = before.state.observed_generation == generation
        || next.observed_digest.is_some() && next.observed_digest == before.observed_digest;
    next.state.was_available = is_same_version
        && !next.state.progress.is_available()
        && (before.state.was_available || before.state.progress.is_available() && !is_idle());
    if next.state.was_available {
        let new = NewCondition {
            type_: condition_types::WAS_AVAILABLE,
            status: Status::True,
            reason: condition_types::WAS_AVAILABLE,
            message: "This version has been available on the cluster".to_owned(),
            observed_generation: generation,
        };
        let built = new.build(binding.conditions(), now);
        next.conditions.get_or_insert_default().push(built);
    }
}

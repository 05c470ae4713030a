//! Remembers that a binding's version has been available. If a cluster loses its nodes, its last report says that
//! the version is not, and a failover must still tell it from one that has never worked.

use jiff::Timestamp;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::condition_types;
use windlass_api::scoped::Binding;
use windlass_status::conditions::{NewCondition, find, is_true, status};

use super::replicas::Reported;
use crate::conditions::conditions_in;
use crate::record::LAST_AVAILABLE;

/// Whether the version that a binding asks for has been available, although it is not now.
pub(crate) fn was_available(binding: &Binding) -> bool {
    let found = find(binding.conditions(), condition_types::WAS_AVAILABLE);
    found.is_some_and(|it| it.observed_generation == binding.metadata.generation)
}

/// The last resource snapshot that has been available on a binding's cluster.
#[must_use]
pub fn last_available_snapshot(binding: &Binding) -> Option<String> {
    let all = binding.conditions();
    let is_available = find(all, Stage::Available.as_str()).is_some_and(|it| {
        status(it) == Status::True && it.observed_generation == binding.metadata.generation
    });
    match is_available || was_available(binding) {
        true => Some(binding.spec.resource_snapshot_name.clone()),
        false => LAST_AVAILABLE.get(binding)?.resource_snapshot_name,
    }
}

/// Adds the condition to the next status. Scaling changes the digest but not the generation, and a new policy does the
/// opposite.
pub(super) fn record_past_availability(
    binding: &Binding,

    next: &mut BindingStatus,
    now: Timestamp,
) {
    let (available, generation) = (Stage::Available.as_str(), binding.metadata.generation);
    let Some(before) = binding
        .status
        .as_ref()
        .filter(|_| !is_true(conditions_in(next), available))
    else {
        return;
    };
    let is_idle = || Reported::of(binding).is_some_and(|it| it.has_idle_workload());
    let proof = find(conditions_in(before), available)
        .filter(|it| status(it) == Status::True && !is_idle());
    let has_digest =
        next.observed_digest.is_some() && next.observed_digest == before.observed_digest;
    let proof = proof.or_else(|| find(conditions_in(before), condition_types::WAS_AVAILABLE));
    if proof.is_some_and(|it| has_digest || it.observed_generation == generation) {
        let new = NewCondition {
            type_: condition_types::WAS_AVAILABLE,
            status: Status::True,
            reason: condition_types::WAS_AVAILABLE,
            message: "This version has been available on the cluster".to_owned(),
            observed_generation: generation,
        };
        let built = new.build(conditions_in(before), now);
        next.conditions.get_or_insert_default().push(built);
    }
}

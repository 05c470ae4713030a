//! A rebuilt hub numbers its snapshots again, so the name in a restored binding may stand for other content, such as half
//! of the app. The apply engine notices that from the cluster's own record. KubeFleet's agent has none, so for its
//! clusters the hash on the binding decides (docs/reference/restores.md#clusters-with-kubefleets-agent).

use windlass_api::scoped::Binding;

use super::observed_state::ObservedState;
use crate::record::snapshot_hash_of;
use crate::snapshots::LatestSnapshot;
use crate::works::agent::DeliveryKind;

fn has_kubefleet_agent(observed: &ObservedState, binding: &Binding) -> bool {
    observed.clusters.iter().any(|it| {
        it.metadata.name.as_ref() == Some(&binding.spec.target_cluster)
            && DeliveryKind::of(it) == DeliveryKind::KubeFleetAgent
    })
}

/// Whether the snapshot that a binding names is not the one that it was given. That one then counts as lost.
pub(super) fn names_other_content(observed: &ObservedState, binding: &Binding) -> bool {
    let differs = || {
        let recorded = snapshot_hash_of(binding)?;
        let name = &binding.spec.resource_snapshot_name;
        Some(!recorded.matches(observed.groups.hash_of(name)?))
    };
    differs() == Some(true) && has_kubefleet_agent(observed, binding)
}

/// Name of the newest snapshot with the content that a binding was given.
pub(super) fn snapshot_with_recorded_content(
    observed: &ObservedState,
    latest: &LatestSnapshot,
    binding: &Binding,
) -> Option<String> {
    let recorded = snapshot_hash_of(binding)?;
    let equal = observed.groups.iter().filter(|(_, group)| {
        group.is_complete() && group.hash().is_some_and(|it| recorded.matches(it))
    });
    // This plan may be about to create the latest one.
    let name = match recorded.matches(&latest.hash) {
        true => latest.name.clone(),
        false => equal.last()?.1.name()?,
    };
    has_kubefleet_agent(observed, binding).then_some(name)
}

//! Reports an app's own overrides, which no binding names.

use std::collections::BTreeMap;

use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::reasons;
use windlass_api::scoped::Binding;
use windlass_objects::Cluster;
use windlass_objects::cluster_rules::ClusterRules;
use windlass_status::conditions;

use crate::overrides::pinned::labels_for;
use crate::overrides::resolved::placement_key;
use crate::owner::named_by;

/// Corrects a successful `Overridden` condition if an override among the `rules` of the binding's snapshot applies to
/// its cluster, which has these `labels` now.
pub fn report_app_overrides(
    status: &mut BindingStatus,
    binding: &Binding,
    placement: &ObjectKey,
    rules: &[ClusterRules],
    labels: &BTreeMap<String, String>,
) {
    let cluster = Cluster {
        name: &binding.spec.target_cluster,
        labels: &labels_for(binding, labels),
    };
    let mut effects = BTreeMap::new();
    for own in rules.iter().filter(|it| it.outline().is_some()) {
        own.add_effect(placement_key(placement), cluster, &mut effects);
    }
    let succeeded = status.conditions.iter_mut().flatten().find(|it| {
        it.type_ == Stage::Overridden.as_str() && conditions::status(it) == Status::True
    });
    if let Some(condition) = succeeded.filter(|_| !effects.is_empty()) {
        reasons::APP_OVERRIDES_APPLIED.clone_into(&mut condition.reason);
        let message = match named_by(&binding.spec).is_empty() {
            true => "The app's own overrides are applied",
            false => "The app's own overrides and those on the hub are applied",
        };
        message.clone_into(&mut condition.message);
    }
}

//! Reports an app's own overrides, which no binding names.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_api::member::MemberCluster;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, SnapshotMeta};
use windlass_api::values::labels_and_values;
use windlass_render::Cluster;
use windlass_status::conditions;

use crate::overrides::pinned::labels_for;
use crate::overrides::resolved::placement_key;
use crate::owner::named_by;
use crate::snapshots::cluster_rules_of;

/// Corrects a successful `Overridden` condition if an override in the binding's snapshot applies to its cluster.
pub fn report_app_overrides(
    status: &mut BindingStatus,
    binding: &Binding,
    placement: &ObjectKey,
    master: &SnapshotMeta,
    member: impl FnOnce() -> Option<Arc<MemberCluster>>,
) {
    let mut rules = cluster_rules_of(master);
    rules.retain(|it| it.outline().is_some());
    let Some(member) = (!rules.is_empty()).then(member).flatten() else {
        return;
    };
    let current = labels_and_values(&member);
    let cluster = Cluster {
        name: &binding.spec.target_cluster,
        labels: &labels_for(binding, &current),
    };
    let mut effects = BTreeMap::new();
    for own in &rules {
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

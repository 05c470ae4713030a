//! Compares the old and the new state of an object for the triggers.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::class::class_of;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::Change;
use windlass_plan::binding_status::clock::{is_under_way, timeout_of};
use windlass_plan::binding_status::first_status::period_of;
use windlass_plan::binding_status::report::ignored;
use windlass_plan::owner::placement_of;
use windlass_plan::planner::protection::level;
use windlass_plan::removal::has_disposable_data;
use windlass_plan::removal::{allows_recreation, is_confirmed, skips_delete_hooks};
use windlass_plan::report_back;
use windlass_status::defaults::allows_overwrite;
use windlass_status::freshness::is_unreported;
use windlass_status::ready::awaits_status;

use crate::caches::BY_PLACEMENT;
use crate::caches::scoped::ScopedCache;

/// The bindings that delivery must reconcile after a change of their placement.
pub(super) fn affected_bindings(
    change: &Change<Placement>,
    bindings: &ScopedCache<Binding>,
) -> Vec<ObjectKey> {
    let of = |counts: &dyn Fn(&Binding) -> bool| {
        let all = bindings.under(BY_PLACEMENT, &change.key);
        let counted = all.iter().filter(|binding| counts(binding));
        counted.map(|binding| ObjectKey::of(&**binding)).collect()
    };
    let (Some(old), Some(new)) = (&change.old, &change.new) else {
        // Bindings that existed before the placement have waited for it.
        return match change.new.is_some() && !change.initial {
            true => of(&|_| true),
            false => Vec::new(),
        };
    };
    // Delivery depends on these parts of a placement: reports of statuses, protection, confirmed deletions, the
    // class, the timeout, and the time for a first status.
    let is_deleted = |placement: &Placement| placement.metadata.deletion_timestamp.is_some();
    let is_freed = is_deleted(new) && is_confirmed(old) != is_confirmed(new);
    if is_freed
        || level(old) != level(new)
        || allows_recreation(old) != allows_recreation(new)
        || allows_overwrite(old.spec.strategy.as_ref())
            != allows_overwrite(new.spec.strategy.as_ref())
        || skips_delete_hooks(old) != skips_delete_hooks(new)
        || has_disposable_data(old) != has_disposable_data(new)
        || report_back::mode_of(old) != report_back::mode_of(new)
        || ignored(old) != ignored(new)
        || class_of(&**old) != class_of(&**new)
    {
        return of(&|_| true);
    }
    match timeout_of(old) == timeout_of(new) && period_of(old) == period_of(new) {
        true => Vec::new(),
        false => of(&|it| may_have_processing_clock(it) || awaits_status(it)),
    }
}

/// Whether a binding may have a running processing clock. The stored status lacks it until the agent answers.
pub(super) fn may_have_processing_clock(binding: &Binding) -> bool {
    is_under_way(binding) || is_unreported(binding)
}

/// The placement of a binding of which only the status has changed. Its reconcile can wait for a moment.
pub(super) fn placement_if_status_only(change: &Change<Binding>) -> Option<ObjectKey> {
    let (old, new) = (change.old.as_deref()?, change.new.as_deref()?);
    let rest = |binding: &Binding| ObjectMeta {
        resource_version: None,
        managed_fields: None,
        ..binding.metadata.clone()
    };
    let is_same = old.spec == new.spec && rest(old) == rest(new);

    placement_of(new).filter(|_| is_same && old.status != new.status)
}

pub(super) fn delivery_differs(old: Option<&MemberCluster>, new: Option<&MemberCluster>) -> bool {
    let (Some(old), Some(new)) = (old, new) else {
        return true;
    };
    old.annotations() != new.annotations()
        || old.metadata.deletion_timestamp != new.metadata.deletion_timestamp
}

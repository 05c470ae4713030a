//! The totals of divided workloads for `--accept cluster`. Each cluster has only its share.

use serde_json::Value;
use windlass_api::registry::keys::DIVIDED_FIELD;
use windlass_api::scoped::Binding;
use windlass_frontend::stdio::print_line;
use windlass_objects::replicas::divided_field;
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::record::{FAILED_OVER, shares_of};
use windlass_plan::shares::key_of;

use crate::restore::RestoredObject;

/// Whether these objects of a cluster include a share.
pub(crate) fn has_divided_workload(objects: &[RestoredObject]) -> bool {
    objects
        .iter()
        .any(|it| divided_field(&it.manifest).is_some())
}

/// Replaces each share with the sum over the clusters. `kept` has the objects of all clusters that keep a version; the
/// other `bindings` run their shares. A workload that the hub does not divide stays as it is.
pub(crate) fn sum_replica_shares(
    objects: &mut [RestoredObject],
    kept: &[Vec<RestoredObject>],
    bindings: &[Binding],
) {
    for RestoredObject { id, manifest } in objects {
        let Some(field) = divided_field(manifest).map(str::to_owned) else {
            continue;
        };
        let share = |binding: &Binding| Some(shares_of(binding)?.workloads.get(&key_of(id))?.count);
        if !bindings.iter().any(|it| share(it).is_some()) {
            continue;
        }
        let known = bindings.iter().filter(|it| {
            kept_record(it).is_none()
                && !FAILED_OVER.is_set(it)
                && it.metadata.deletion_timestamp.is_none()
        });
        let copies = kept.iter().flatten().filter(|it| it.id == *id);
        let counts = copies.filter_map(|it| it.manifest.pointer(&field)?.as_u64());
        let total: u64 = counts.chain(known.filter_map(share).map(u64::from)).sum();
        print_line(&format!(
            "the clusters run {total} replicas of {id}, which becomes its total; if replicas are moving or a cluster \
             is down, that is too many, so scale it afterwards"
        ));
        if let Some(count) = manifest.pointer_mut(&field) {
            *count = total.into();
        }
        if let Some(Value::Object(annotations)) = manifest.pointer_mut("/metadata/annotations") {
            annotations.remove(DIVIDED_FIELD);
        }
    }
}

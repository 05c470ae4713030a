//! Checks that a rollback can restore the earlier overrides. One that was deleted with its snapshots doesn't return.

use std::collections::BTreeSet;

use kube::Api;
use kube::core::{ApiResource, DynamicObject};
use windlass_api::ObjectKey;
use windlass_api::overrides::{ClusterResourceOverrideSnapshot, ResourceOverrideSnapshot};
use windlass_cluster::{ApiError, Writer};
use windlass_plan::owner::{may_choose_snapshot, override_kind, parent_of_named};
use windlass_plan::planner::ledger::Version;

use super::{NeedsIndex, Request};
use crate::{Failure, api_failure};

/// Fails if `target` needs a snapshot that has expired, or if it differs from the version that the clusters have
/// `left` only in what can't come back.
pub(super) async fn require_restorable(
    hub: &Writer,
    request: &Request,
    target: &Version,
    left: &Version,
) -> Result<(), Failure> {
    let [wanted, has] = [target, left].map(|it| BTreeSet::from_iter(it.override_keys()));
    let (mut obstacle, mut changes_something) = (
        None,
        target.hash != left.hash || target.applies_differently(left),
    );
    for key in wanted.symmetric_difference(&has) {
        let parent = parent_of_named(key).unwrap_or_else(|| key.clone());
        if !may_choose_snapshot(&request.placement.namespace, key) {
            obstacle = Some(format!(
                "the last change came from ClusterResourceOverride {parent}, which the rollback of a ResourcePlacement \
                 can't undo; ask an administrator to revert it"
            ));
        } else if has.contains(key) || !is_gone(hub, &snapshot_kind(key), key).await? {
            changes_something = true;
        } else if is_gone(hub, &override_kind(&parent), &parent).await? {
            obstacle = Some(format!(
                "the last change has removed override {parent} from clusters, which a rollback can't undo; apply the \
                 override as it was"
            ));
        } else {
            return Err(format!(
                "the clusters can't get back what they ran with version {}, because override snapshot {key} no longer \
                 exists; nothing was changed; to go back with the current overrides, add --current-overrides",
                target.index
            )
            .into());
        }
    }
    match obstacle.filter(|_| !changes_something && request.to.is_none()) {
        Some(why) => {
            Err(NeedsIndex(format!("{why}, or choose an earlier version with --to")).into())
        }
        None => Ok(()),
    }
}

fn snapshot_kind(key: &ObjectKey) -> ApiResource {
    match key.namespace.is_empty() {
        true => ApiResource::erase::<ClusterResourceOverrideSnapshot>(&()),
        false => ApiResource::erase::<ResourceOverrideSnapshot>(&()),
    }
}

/// If the user can't read an object, the hub checks it before it changes a cluster.
async fn is_gone(hub: &Writer, kind: &ApiResource, key: &ObjectKey) -> Result<bool, Failure> {
    let client = hub.client().clone();
    let api: Api<DynamicObject> = match key.namespace.is_empty() {
        true => Api::all_with(client, kind),
        false => Api::namespaced_with(client, &key.namespace, kind),
    };
    match api.get_opt(&key.name).await.map_err(ApiError::from_kube) {
        Ok(found) => Ok(found.is_none()),
        Err(ApiError::Rejected(_)) => Ok(false),
        Err(error) => Err(api_failure("reading the overrides", &error)),
    }
}

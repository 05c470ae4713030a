//! A workload gets a new checksum ([`windlass_objects::config`]) only when the cluster has those values. Its new Pods
//! would otherwise read the old ones, and nothing would restart them again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::ApiResource;
use windlass_api::conditions::ManifestReason;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::ApiError;
use windlass_objects::availability::Availability;
use windlass_objects::config::{self, ConfigIndex, checksum_in, is_config};
use windlass_objects::manifest::Manifest;

use crate::client::connection::MemberApiConnection;
use crate::removal::remover::RemovalProgress;
use crate::rules::inventory::{id_of, inventory_of};
use crate::rules::marks::as_json;
use crate::sync::item::{ItemAction, SyncItem, WAIT};
use crate::watch::memory::LINGERING;

/// Skips each workload of a wave that would get a new checksum although an object that it uses is not applied.
pub(super) fn hold_restarts(items: &mut [SyncItem<'_>], is_due: impl Fn(&SyncItem<'_>) -> bool) {
    let is_failed = |item: &&SyncItem<'_>| {
        let problem = item.problem.as_ref();
        is_config(item.id()) && problem.is_some_and(|it| it.reason != ManifestReason::Duplicated)
    };
    let failed = BTreeSet::from_iter(items.iter().filter(is_failed).map(|it| it.id().clone()));
    if failed.is_empty() {
        return;
    }
    for item in items
        .iter_mut()
        .filter(|it| is_due(it) && gets_new_checksum(it))
    {
        if let Some(id) = config::used_objects(item.manifest).find(|it| failed.contains(it)) {
            // That object has its own retry.
            let message = format!("waiting for {id}, which it uses");
            item.skip_with_problem(ManifestReason::PreparingToProcess, message, None);
        }
    }
}

fn gets_new_checksum(item: &SyncItem<'_>) -> bool {
    let wanted = checksum_in(&item.manifest.object);
    let running = item.live.as_deref().and_then(|it| checksum_in(&it.data));
    matches!(&item.todo, ItemAction::Apply(basis) if !basis.put_back)
        && wanted.is_some()
        && wanted != running
}

/// Lets the checksums include the optional objects that the version has dropped, until those are pruned.
pub(super) async fn count_dropped_config(
    connection: &MemberApiConnection,
    work: &AppliedWork,
    manifests: Arc<[Arc<Manifest>]>,
) -> Result<Arc<[Arc<Manifest>]>, ApiError> {
    let has_checksum = |it: &Manifest| checksum_in(&it.object).is_some();
    let workloads = manifests.iter().filter(|it| has_checksum(it));
    let mut optional = BTreeSet::from_iter(workloads.flat_map(|it| config::optional_objects(it)));
    optional.retain(|id| manifests.iter().all(|it| it.id != *id));
    if optional.is_empty() {
        return Ok(manifests);
    }
    let (inventory, mut dropped) = (inventory_of(work), BTreeMap::new());
    for id in optional.iter().filter(|id| inventory.get(id).is_some()) {
        let kind = ApiResource::from_gvk(&id.gvk());
        if let Some(live) = connection.writer.get_dyn(&kind, id).await? {
            dropped.insert(id, Arc::new(Manifest::of_snapshot(as_json(&live))));
        }
    }
    let index = ConfigIndex::of(manifests.iter().chain(dropped.values()));
    let counted = manifests.iter().map(|it| {
        match has_checksum(it) && config::optional_objects(it).any(|id| dropped.contains_key(&id)) {
            true => index.with_checksum(it),
            false => Arc::clone(it),
        }
    });
    Ok(counted.collect())
}

/// A workload is not available while the deletion of such an object is about to restart it. `dropped` are the entries
/// that the version lacked before it was pruned.
pub(super) fn await_restarts(
    items: &mut [SyncItem<'_>],
    dropped: &[AppliedResourceMeta],
    pruned: &RemovalProgress,
) {
    let is_waiting = pruned.waits.len() > pruned.stuck.len();
    for id in dropped.iter().map(id_of).filter(is_config) {
        let retry = match pruned.gone.contains(&id) {
            true => WAIT,
            false if is_waiting && pruned.stuck.iter().all(|it| it.0 != id) => LINGERING,
            false => continue,
        };
        let is_affected = |it: &&mut SyncItem<'_>| {
            checksum_in(&it.manifest.object).is_some() && config::is_optional_for(it.manifest, &id)
        };
        for item in items.iter_mut().filter(is_affected) {
            if !item.is_unavailable() {
                let why = format!("its restart waits for the deletion of {id}");
                item.verdict = Some(Availability::NotYet(why));
            }
            item.retry = item.retry.or(Some(retry));
        }
    }
}

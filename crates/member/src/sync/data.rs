//! The steps of a sync that concern data: which left objects it has taken back, and which objects hold any.

use std::collections::HashSet;

use serde_json::Value;
use windlass_objects::data::{AffectedVolumes, MAX_LISTED, VolumeHolder, VolumeInventory};
use windlass_objects::deletion::{is_container, is_crd, is_workload};
use windlass_objects::manifest::ManifestId;
use windlass_objects::volumes::{CLAIM, DeletionCandidate, VolumeOrClaim, is_claim_of, is_volume};

use crate::client::connection::MemberApiConnection;
use crate::client::survey::{OwnerTraceDepth, trace_volume_owners};
use crate::rules::inventory::id_of;
use crate::rules::marks::OWNER_KIND;
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::watch::claims::{VolumeWatchScope, VolumeWatches};

/// Whether the placement has applied a left object, or the StatefulSet that uses it.
pub(crate) fn is_taken_back(id: &ManifestId, items: &[SyncItem<'_>], facts: &SyncContext) -> bool {
    is_applied(id, facts) || is_used_by_set(id, items, facts)
}

fn is_applied(id: &ManifestId, facts: &SyncContext) -> bool {
    facts.inventory.get(id).is_some_and(|it| it.uid.is_some())
}

fn is_used_by_set(id: &ManifestId, items: &[SyncItem<'_>], facts: &SyncContext) -> bool {
    let uses = |it: &SyncItem<'_>| {
        is_claim_of(it.id(), &it.manifest.object, id) && is_applied(it.id(), facts)
    };
    id.kind == CLAIM && items.iter().any(uses)
}

/// The claims and volumes that the placement's objects hold; none if they are unknown now. This sends a request only
/// for an owner that is new, and is not one of the placement's objects.
pub(crate) async fn find_data_holdings(
    connection: &MemberApiConnection,
    claims: &VolumeWatches,
    items: &[SyncItem<'_>],
    facts: &SyncContext,
) -> Option<VolumeInventory> {
    let entries = facts.inventory.entries().iter();
    let placed: Vec<(ManifestId, &str)> = entries
        .filter_map(|entry| Some((id_of(entry), entry.uid.as_deref()?)))
        .collect();
    let interest = volume_watch_scope(&placed);
    let reach = match interest.is_everywhere {
        true => OwnerTraceDepth::Containers,
        false => OwnerTraceDepth::Owners,
    };
    let mut volumes = claims.watch_volumes(facts.work_name(), interest).await?;
    let mut holdings = VolumeInventory::default();
    if volumes.is_empty() {
        return Some(holdings);
    }
    let uids: HashSet<&str> = placed.iter().map(|(_, uid)| *uid).collect();
    let known = connection.known_owners();
    for volume in &mut volumes {
        // The decision about a deletion asks again, so an owner that can't be read now is only missing in the status.
        drop(trace_volume_owners(connection, volume, reach, known, |uid| uids.contains(uid)).await);
        volume.has_unknown_owners = false;
    }
    let is_of_another = |volume: &VolumeOrClaim| {
        let mut owners = volume.owners.iter();
        owners.any(|it| it.id.kind == OWNER_KIND && it.uid != facts.work_uid)
    };
    for (id, uid) in &placed {
        let definition = || items.iter().find(|item| item.id() == id);
        let definition = is_crd(id).then(definition).flatten();
        let object = definition.map_or(&Value::Null, |item| &item.manifest.object);
        let candidate = DeletionCandidate { id, uid, object };
        let own = volumes
            .iter()
            .filter(|volume| !is_container(id) || !is_of_another(volume));
        holdings.has_volumes |=
            !is_crd(id) && candidate.affected_volumes(own) != AffectedVolumes::None;
        let (id, volumes) = (id.clone(), candidate.affected_volumes(&volumes));
        holdings
            .holders
            .extend((volumes != AffectedVolumes::None).then_some(VolumeHolder { id, volumes }));
    }
    let is_own = |volume: &&VolumeOrClaim| {
        uids.contains(&*volume.uid)
            || volume.owners.iter().any(|it| uids.contains(&*it.uid))
            || is_used_by_set(&volume.id, items, facts) && !is_of_another(volume)
    };
    let own = volumes.iter().filter(|it| it.is_bound).filter(is_own);
    holdings.claims = own.map(|it| it.id.clone()).collect();
    holdings.claims.sort_by(ManifestId::cmp);
    holdings.claims.truncate(MAX_LISTED);
    // If there are too many, drop claims and volumes first: their kind already shows that they hold data.
    let rank = |it: &VolumeHolder| (is_volume(&it.id), it.id.clone());
    holdings.holders.sort_by_cached_key(rank);
    holdings.holders.truncate(MAX_LISTED);
    Some(holdings)
}

/// Where the claims of some objects can be. Configuration alone is not worth a watch.
fn volume_watch_scope(placed: &[(ManifestId, &str)]) -> VolumeWatchScope {
    let ids = || placed.iter().map(|(id, _)| id);
    let may_own = |id: &&ManifestId| is_workload(id) || is_volume(id) || is_crd(id);
    if !ids().any(|id| may_own(&id)) {
        return VolumeWatchScope::default();
    }
    let namespace = |id: &ManifestId| match is_container(id) && !is_crd(id) {
        true => Some(id.name.clone()),
        false => id.namespace.clone(),
    };
    VolumeWatchScope {
        namespaces: ids().filter_map(namespace).collect(),
        is_everywhere: ids().filter(may_own).any(|id| id.namespace.is_none()),
    }
}

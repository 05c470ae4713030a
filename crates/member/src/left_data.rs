//! Which data the lists of left objects stand for. The answer comes from the cluster's claims, so one that somebody
//! deletes or takes over is no longer named.

use std::collections::{BTreeMap, BTreeSet};

use kube::ResourceExt;
use windlass_api::registry::keys;
use windlass_objects::deletion::may_hold_data_without_claims;
use windlass_objects::manifest::ManifestId;
use windlass_objects::volumes::{VolumeOrClaim, is_volume};

use crate::client::connection::MemberApiConnection;
use crate::client::survey::{OwnerTraceDepth, trace_volume_owners};
use crate::client::works::{AppliedWorkStore, LEFT_SUFFIX};
use crate::rules::inventory::{id_of, inventory_of};
use crate::rules::marks::OWNER_KIND;
use crate::watch::claims::{VolumeWatchScope, VolumeWatches};

/// An object in the inventory of an AppliedWork.
struct ListedObject {
    id: ManifestId,
    uid: String,
    /// The placement that has left it; none if it is placed.
    left_by: Option<String>,
}

impl ListedObject {
    /// Whether this is the claim, its owner, or a StatefulSet that may have created it.
    fn holds(&self, volume: &VolumeOrClaim) -> bool {
        let set = volume.id.name.rsplit_once('-').map(|(start, _)| start);
        let template = set.and_then(|it| it.strip_suffix(&self.id.name));
        volume.uid == self.uid
            || volume.owners.iter().any(|it| it.uid == self.uid)
            || self.id.kind == "StatefulSet"
                && self.id.namespace == volume.id.namespace
                && template.is_some_and(|it| it.ends_with('-'))
    }

    fn namespace_name(&self) -> Option<&String> {
        (self.id.kind == "Namespace").then_some(&self.id.name)
    }
}

/// The left objects with data, by placement; none if they are unknown now.
pub(crate) async fn find_left_data(
    connection: &MemberApiConnection,
    works: &AppliedWorkStore,
    claims: &VolumeWatches,
) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let mut found = BTreeMap::<String, BTreeSet<String>>::new();
    if works.is_synced() && works.lists_of_left_objects().is_empty() {
        claims.forget_work(LEFT_SUFFIX);
        return Some(found);
    }
    let objects = listed_objects(works)?;
    let mut volumes = claims
        .watch_volumes(LEFT_SUFFIX, scope_of(&objects))
        .await?;
    volumes.retain(|it| it.is_bound);
    // The remembered owners of a left object may still include the AppliedWork that has released it.
    let is_left = |uid: &str| {
        objects
            .iter()
            .any(|it| it.left_by.is_some() && it.uid == uid)
    };
    for volume in &mut volumes {
        let (depth, known) = (OwnerTraceDepth::Owners, connection.known_owners());
        trace_volume_owners(connection, volume, depth, known, is_left)
            .await
            .ok()?;
    }
    let unseen = objects
        .iter()
        .filter(|it| may_hold_data_without_claims(&it.id));
    let held = volumes
        .iter()
        .filter_map(|it| Some((holder_of(it, &objects)?, &it.id)));
    for (holder, id) in unseen.map(|it| (it, &it.id)).chain(held) {
        if let Some(placement) = &holder.left_by {
            found
                .entry(placement.clone())
                .or_default()
                .insert(id.to_string());
        }
    }
    Some(found)
}

fn scope_of(objects: &[ListedObject]) -> VolumeWatchScope {
    let left = || objects.iter().filter(|it| it.left_by.is_some());
    let namespaces = left().filter_map(|it| it.namespace_name().or(it.id.namespace.as_ref()));
    VolumeWatchScope {
        namespaces: namespaces.cloned().collect(),
        is_everywhere: left().any(|it| is_volume(&it.id) && it.id.namespace.is_none()),
    }
}

fn listed_objects(works: &AppliedWorkStore) -> Option<Vec<ListedObject>> {
    let mut all = Vec::new();
    for work in works.all_cached()? {
        all.extend(
            inventory_of(&work)
                .entries()
                .iter()
                .map(|entry| ListedObject {
                    id: id_of(entry),
                    uid: entry.uid.clone().unwrap_or_default(),
                    left_by: work.annotations().get(keys::LEFT_BY).cloned(),
                }),
        );
    }
    Some(all)
}

/// The object that accounts for a claim or volume: one that holds it, or else its left Namespace.
fn holder_of<'a>(volume: &VolumeOrClaim, all: &'a [ListedObject]) -> Option<&'a ListedObject> {
    if volume.owners.iter().any(|it| it.id.kind == OWNER_KIND) {
        return None;
    }
    let holders = all.iter().filter(|it| it.holds(volume));
    let is_its_namespace = |it: &&ListedObject| {
        it.left_by.is_some()
            && it
                .namespace_name()
                .is_some_and(|it| Some(it) == volume.id.namespace.as_ref())
    };
    holders
        .max_by_key(|it| it.left_by.is_some())
        .or_else(|| all.iter().find(is_its_namespace))
}

//! Moves objects between AppliedWorks of one placement. The hub uses one AppliedWork per placement, and an agent one
//! per Work. Nothing else about the objects changes, and none is deleted.
//!
//! In each step of the order, some AppliedWork lists and owns each object, so a crash does no harm: the new
//! AppliedWork lists the object, its owner reference is moved, the old AppliedWork stops listing it. An AppliedWork
//! that lists nothing is deleted.

use std::collections::HashSet;

use futures::FutureExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_api::ObjectKey;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::ApiError;
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;

use crate::client::connection::{MemberApiConnection, ServedObject};
use crate::client::works::{AppliedWorkStore, other_cluster_conflict};
use crate::join::lock_client::OwnershipLockClient;
use crate::removal::release::ensure_work;
use crate::removal::remover::Remover;
use crate::rules::inventory::{id_of, inventory_of, is_creation_intent};
use crate::rules::marks::{OwnerVersion, replace_owner_patch};

/// The objects that one AppliedWork should get.
#[derive(Clone, Debug)]
pub struct Share {
    /// Name of the AppliedWork.
    pub work: String,
    /// The objects to move to the AppliedWork.
    pub objects: Vec<ManifestId>,
}

/// Merges the AppliedWorks that KubeFleet's agent has left into a placement's own, and returns that. After the cluster
/// has left and joined again, no Work on the hub names them.
pub(crate) async fn merge_former_agent_works(
    remover: Remover<'_>,
    lock_client: &OwnershipLockClient,
    placement: &ObjectKey,
    work: AppliedWork,
) -> Result<AppliedWork, ApiError> {
    let others = remover.works.former_agent_works(&work, placement);
    if others.is_empty() {
        return Ok(work);
    }
    let regrouper = AppliedWorkRegrouper {
        connection: remover.connection,
        works: remover.works,
        lock_client,
        remover,
        parent: &Parent {
            placement: placement.clone(),
            rival: None,
        },
        namespace: &work.spec.work_namespace,
    };
    let name = work.name_any();
    Box::pin(regrouper.merge_works(&name, &others)).await?;
    Box::pin(regrouper.adopt_or_create_work(&name)).await
}

/// Moves the objects of one placement between its AppliedWorks.
pub(crate) struct AppliedWorkRegrouper<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub lock_client: &'a OwnershipLockClient,
    pub remover: Remover<'a>,
    pub parent: &'a Parent,
    /// The cluster's namespace on the hub.
    pub namespace: &'a str,
}

impl AppliedWorkRegrouper<'_> {
    pub(crate) async fn split_work(&self, from: &str, shares: &[Share]) -> Result<(), ApiError> {
        let Some(mut source) = self.read_own_work(from).await? else {
            return Ok(());
        };
        self.lock_client.check_write_allowed().await?;
        let version = OwnerVersion::KubeFleet;
        for share in shares.iter().filter(|share| share.work != from) {
            let ids: HashSet<ManifestId> =
                share.objects.iter().map(ManifestId::any_version).collect();
            let entries = matching_entries(&source, |id| ids.contains(&id.any_version()));
            if !entries.is_empty() {
                let target = self.adopt_or_create_work(&share.work).await?;
                source = self.move_entries(source, target, entries, version).await?;
            }
        }
        // The agent must also recognise the objects that stay.
        let staying = matching_entries(&source, |_| true);
        let updates = staying
            .iter()
            .map(|entry| self.set_owner_version(entry, &source, version).boxed());
        self.connection
            .send_concurrently(updates.collect())
            .await
            .into_iter()
            .collect()
    }

    /// Sets the API version in the owner reference of an object that stays with its AppliedWork.
    async fn set_owner_version(
        &self,
        entry: &AppliedResourceMeta,
        work: &AppliedWork,
        version: OwnerVersion,
    ) -> Result<(), ApiError> {
        let found = match self.connection.read_entry_object(entry).await {
            // Waiting for a right would leave the whole placement undelivered. The agent reports that one object.
            Err(error) if !error.is_outage() => None,
            found => found?,
        };
        self.patch(entry, found, |live| {
            owner_reference_to(work, live).filter(|it| it.api_version != version.api_version())?;
            replace_owner_patch(live, work, work, version)
        })
        .await
    }

    pub(crate) async fn merge_works(&self, into: &str, others: &[String]) -> Result<(), ApiError> {
        for name in others.iter().filter(|name| *name != into) {
            let Some(source) = self.read_own_work(name).await? else {
                continue;
            };
            self.lock_client.check_write_allowed().await?;
            let entries = matching_entries(&source, |_| true);
            let target = self.adopt_or_create_work(into).await?;
            let version = OwnerVersion::of(&target);
            let source = self.move_entries(source, target, entries, version).await?;
            // If an object still refers to the AppliedWork, the object stays.
            self.connection.writer.orphan_work(&source).await?;
        }
        Ok(())
    }

    /// The AppliedWork of that name from the server, if it exists and belongs to this cluster.
    async fn read_own_work(&self, name: &str) -> Result<Option<AppliedWork>, ApiError> {
        let work = self.works.read(name).await?;
        match work
            .as_ref()
            .and_then(|work| other_cluster_conflict(work, self.namespace))
        {
            Some(message) => Err(ApiError::Rejected(message)),
            None => Ok(work),
        }
    }

    /// The AppliedWork of that name. It belongs to the placement from now on, regardless of its earlier owner.
    async fn adopt_or_create_work(&self, name: &str) -> Result<AppliedWork, ApiError> {
        match self.read_own_work(name).await? {
            Some(work) => self.works.label_with_placement(work, self.parent).await,
            None => ensure_work(&self.remover, self.parent, name, self.namespace).await,
        }
    }

    /// Moves entries and their objects. Returns the updated source.
    async fn move_entries(
        &self,
        source: AppliedWork,
        target: AppliedWork,
        entries: Vec<AppliedResourceMeta>,
        version: OwnerVersion,
    ) -> Result<AppliedWork, ApiError> {
        let listed = matching_entries(&target, |_| true);
        let all = merge_entries(listed.clone(), &entries);
        let target = if all == listed {
            target
        } else {
            self.write_inventory(&target, all).await?
        };
        self.move_owners(&entries, &source, &target, version)
            .await?;
        let moved = ids_of(&entries);
        let left = matching_entries(&source, |id| !moved.contains(&id.any_version()));
        self.write_inventory(&source, left).await
    }

    /// Records an inventory unless it is unchanged. The complete earlier state no longer counts as applied.
    async fn write_inventory(
        &self,
        work: &AppliedWork,
        entries: Vec<AppliedResourceMeta>,
    ) -> Result<AppliedWork, ApiError> {
        let entries = (!entries.is_empty()).then_some(entries);
        let status = work.status.clone().unwrap_or_default();
        if status.applied_resources == entries && status.digest.is_none() {
            return Ok(work.clone());
        }
        self.works.put_status(work, entries, None).await
    }

    async fn move_owners(
        &self,
        entries: &[AppliedResourceMeta],
        source: &AppliedWork,
        target: &AppliedWork,
        version: OwnerVersion,
    ) -> Result<(), ApiError> {
        let moves = entries
            .iter()
            .map(|entry| self.move_owner(entry, source, target, version).boxed());
        self.connection
            .send_concurrently(moves.collect())
            .await
            .into_iter()
            .collect()
    }

    async fn move_owner(
        &self,
        entry: &AppliedResourceMeta,
        source: &AppliedWork,
        target: &AppliedWork,
        version: OwnerVersion,
    ) -> Result<(), ApiError> {
        let found = self.connection.read_entry_object(entry).await?;
        self.patch(entry, found, |live| {
            owner_transfer_patch(live, source, target, version)
        })
        .await
    }

    /// Patches an object, if it exists and `change` returns a patch.
    async fn patch(
        &self,
        entry: &AppliedResourceMeta,
        found: Option<ServedObject>,
        change: impl FnOnce(&DynamicObject) -> Option<json_patch::Patch>,
    ) -> Result<(), ApiError> {
        let Some((kind, patch)) = found.and_then(|(kind, live)| Some((kind, change(&live)?)))
        else {
            return Ok(());
        };
        let (writer, id) = (&self.connection.writer, id_of(entry));
        writer.json_patch_dyn(&kind, &id, &patch).await.map(drop)
    }
}

fn matching_entries(
    work: &AppliedWork,
    wanted: impl Fn(&ManifestId) -> bool,
) -> Vec<AppliedResourceMeta> {
    let inventory = inventory_of(work);
    let all = inventory.entries().iter();
    all.filter(|entry| wanted(&id_of(entry))).cloned().collect()
}

/// The entries of a target, with those that move to it. The target's entry for an object wins, unless it is only an
/// intent: that would turn an adopted object into a created one.
fn merge_entries(
    mut all: Vec<AppliedResourceMeta>,
    moving: &[AppliedResourceMeta],
) -> Vec<AppliedResourceMeta> {
    let arriving = ids_of(moving);
    all.retain(|entry| {
        !is_creation_intent(entry) || !arriving.contains(&id_of(entry).any_version())
    });
    let listed = ids_of(&all);
    let is_new = |entry: &&AppliedResourceMeta| !listed.contains(&id_of(entry).any_version());
    all.extend(moving.iter().filter(is_new).cloned());
    all
}

fn ids_of(entries: &[AppliedResourceMeta]) -> HashSet<ManifestId> {
    let ids = entries.iter().map(|entry| id_of(entry).any_version());
    ids.collect()
}

/// The patch that moves an object from one AppliedWork to another; none if the first does not own it.
fn owner_transfer_patch(
    live: &DynamicObject,
    source: &AppliedWork,
    target: &AppliedWork,
    version: OwnerVersion,
) -> Option<json_patch::Patch> {
    owner_reference_to(source, live)?;
    replace_owner_patch(live, source, target, version)
}

fn owner_reference_to<'a>(
    work: &AppliedWork,
    live: &'a DynamicObject,
) -> Option<&'a OwnerReference> {
    let mut owners = live.metadata.owner_references.iter().flatten();
    owners.find(|owner| Some(&owner.uid) == work.metadata.uid.as_ref())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn moving_entry_replaces_only_an_intent() {
        use windlass_api::work::Origin::{Adopted, Created};
        let entry = |name: &str, origin, uid: Option<&str>| AppliedResourceMeta {
            name: Some(name.to_owned()),
            origin: Some(origin),
            uid: uid.map(str::to_owned),
            ..AppliedResourceMeta::default()
        };
        let moving = [entry("a", Adopted, Some("live"))];
        for (listed, expected) in [
            (entry("a", Created, None), vec![Adopted]),
            (entry("a", Created, Some("live")), vec![Created]),
            (entry("b", Created, None), vec![Created, Adopted]),
        ] {
            let all = merge_entries(vec![listed.clone()], &moving);
            let origins = Vec::from_iter(all.iter().filter_map(|it| it.origin));
            assert_eq!(origins, expected, "{listed:?}");
        }
    }

    #[test]
    fn move_patch_replaces_only_the_source_owner_reference() {
        let work = |name: &str, uid: &str| {
            let mut work = AppliedWork::new(name, Default::default());
            work.metadata.uid = Some(uid.into());
            work
        };
        let (source, target) = (work("web-0", "s"), work("web-work", "t"));
        let owner = |uid: &str| json!({"apiVersion": "v1", "kind": "X", "name": "n", "uid": uid});
        let live = |owners: serde_json::Value| -> DynamicObject {
            serde_json::from_value(json!({"metadata": {"name": "a", "resourceVersion": "7",
                "ownerReferences": owners}}))
            .unwrap()
        };
        let moved =
            |owners| owner_transfer_patch(&live(owners), &source, &target, OwnerVersion::KubeFleet);
        assert!(moved(json!([owner("x")])).is_none());
        let patch = moved(json!([owner("x"), owner("s")])).unwrap();
        let mut object = json!({"metadata": {"resourceVersion": "7", "ownerReferences": [],
            "labels": {"a": "b"}}});
        json_patch::patch(&mut object, &patch).unwrap();
        let owners = object["metadata"]["ownerReferences"].as_array().unwrap();
        let uids: Vec<_> = owners
            .iter()
            .map(|owner| owner["uid"].as_str().unwrap())
            .collect();
        assert_eq!(uids, ["x", "t"]);
        assert_eq!(object["metadata"]["labels"]["a"], "b");
        // Somebody has changed the object in between, so nothing is overwritten.
        let mut later = json!({"metadata": {"resourceVersion": "8", "ownerReferences": []}});
        assert!(json_patch::patch(&mut later, &patch).is_err());
    }
}

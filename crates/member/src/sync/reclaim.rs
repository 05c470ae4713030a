//! Takes back the objects that a placement has released on the cluster and dropped since. Pruning then treats them like
//! any other dropped object.
//!
//! This precedes the applies, because they remove the records that lead to these objects.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, ResourceExt};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_api::work::Origin;
use windlass_cluster::ApiError;
use windlass_cluster::error::{none_if_refused, none_if_refused_or_missing};
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::{Known, version_of};

use crate::client::connection::MemberApiConnection;
use crate::client::works::AppliedWorkStore;
use crate::rules::marks::owner_reference;
use crate::rules::reclaim::{is_reclaimable, may_hold_data};
use crate::rules::released::{ReleaseRecord, ReleasedKind};
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::record::put_inventory;
use crate::watch::placed::Watches;

struct ReleasedObject {
    id: ManifestId,
    kind: ApiResource,
    record: ReleaseRecord,
}

pub(crate) struct Reclaimer<'a> {
    pub connection: &'a MemberApiConnection,
    pub works: &'a AppliedWorkStore,
    pub watches: &'a Watches,
    pub known: &'a Known,
}

impl Reclaimer<'_> {
    /// Returns whether it has taken an object back.
    pub(super) async fn run(
        &self,
        items: &[SyncItem<'_>],
        facts: &mut SyncContext,
    ) -> Result<bool, ApiError> {
        let writer = &self.connection.writer;
        let mut dropped = Vec::new();
        for ReleasedObject { id, kind, record } in self.find_dropped(items, facts).await? {
            let live = none_if_refused(writer.get_dyn(&kind, &id).await)?.flatten();
            let live = live.filter(|it| it.metadata.uid.as_ref() == Some(&record.uid));
            let live =
                live.filter(|it| facts.lineage.has_released(&record) || !may_hold_data(&id, it));
            if let Some(live) = live.filter(|it| is_reclaimable(it, &record)) {
                facts
                    .inventory
                    .record(items.len(), &id, &kind.plural, Origin::Created);
                if let Some(entry) = facts.inventory.get_mut(&id) {
                    entry.uid = live.uid();
                }
                dropped.push((kind, live));
            }
        }
        if dropped.is_empty() {
            return Ok(false);
        }
        put_inventory(self.works, facts.in_progress_record(), facts).await?;
        for (kind, mut live) in dropped {
            live.metadata.owner_references = serde_json::from_value(owner_reference(&facts.work))
                .ok()
                .map(|it| vec![it]);
            live.labels_mut()
                .insert(keys::PLACED.to_owned(), labels::PLACED_VALUE.to_owned());
            // The UID in the inventory is enough to prune the object, or to report why that fails.
            none_if_refused_or_missing(writer.replace_dyn(&kind, &live).await)?;
        }
        Ok(true)
    }

    async fn find_dropped(
        &self,
        items: &[SyncItem<'_>],
        facts: &SyncContext,
    ) -> Result<Vec<ReleasedObject>, ApiError> {
        let mut due = self.first_kinds(items, facts);
        if due.is_empty() || facts.is_taken {
            return Ok(Vec::new());
        }
        let selector = self.label_selector(items, facts);
        let (mut listed, mut found) = (BTreeSet::new(), BTreeMap::new());
        while let Some(kind) = due.pop_first() {
            let objects = self.list(&kind.to_id(), &selector, facts).await?;
            listed.insert(kind);
            for object in objects {
                due.extend(object.record.kinds.difference(&listed).cloned());
                found.insert(object.id.any_version(), object);
            }
        }
        for id in items.iter().map(SyncItem::id).chain(&facts.hooks) {
            found.remove(&id.any_version());
        }
        // A restored hub has not dropped the objects of a version that it doesn't know.
        found.retain(|_, it| {
            self.known.accepted.as_ref() != Some(&it.record.version)
                && (!facts.lineage.has_released(&it.record)
                    || it
                        .record
                        .revision()
                        .is_some_and(|it| self.known.has_revision(&it)))
        });
        Ok(found.into_values().collect())
    }

    /// Selects what the placement has released, or a predecessor that one of the desired objects names.
    fn label_selector(&self, items: &[SyncItem<'_>], facts: &SyncContext) -> String {
        let revisions = items.iter().filter_map(|it| {
            ReleaseRecord::of(&it.live.as_ref()?.metadata, &facts.lineage)?.revision()
        });
        let mut uids = BTreeSet::new();
        uids.insert(self.known.wanted.placement_uid.clone());
        uids.extend(revisions.map(|it| it.placement_uid));
        format!(
            "{} in ({})",
            keys::RELEASED_BY,
            Vec::from_iter(uids).join(",")
        )
    }

    /// The kinds with which the search begins. There are none for a new placement, or for an update.
    fn first_kinds(&self, items: &[SyncItem<'_>], facts: &SyncContext) -> BTreeSet<ReleasedKind> {
        let wanted = &self.known.wanted;
        let due = || {
            items
                .iter()
                .filter(|it| matches!(it.todo, ItemAction::Apply(_)))
        };
        let records =
            due().filter_map(|it| ReleaseRecord::of(&it.live.as_ref()?.metadata, &facts.lineage));
        let mut kinds = BTreeSet::new();
        kinds.extend(records.flat_map(|it| it.kinds));
        // A later version may have renamed all objects, or their Namespace.
        if wanted.index > 0 && version_of(&facts.work).is_none() {
            let has_new_namespace = due().any(|it| it.is_namespace() && it.live.is_none());
            let renamed = due().filter(|it| {
                (it.is_namespace() || !has_new_namespace) && !it.is_unwatched(self.watches)
            });
            kinds.extend(renamed.map(|it| ReleasedKind::of(it.id())));
        }
        kinds
    }

    /// The objects of a kind that the placement has released. A kind that is gone or forbidden has none.
    async fn list(
        &self,
        of: &ManifestId,
        selector: &str,
        facts: &SyncContext,
    ) -> Result<Vec<ReleasedObject>, ApiError> {
        let Some(kind) = none_if_refused(self.connection.kind_in_any_version(of).await)?.flatten()
        else {
            return Ok(Vec::new());
        };
        let (kind, client) = (kind.resource, self.connection.writer.client().clone());
        let api: Api<DynamicObject> = match facts.wants.placement().namespace.as_str() {
            "" => Api::all_with(client, &kind),
            namespace => Api::namespaced_with(client, namespace, &kind),
        };
        let params = ListParams::default().labels(selector);
        let listed = none_if_refused_or_missing(
            api.list_metadata(&params)
                .await
                .map_err(ApiError::from_kube),
        )?;
        let objects = listed.into_iter().flatten().filter_map(|it| {
            Some(ReleasedObject {
                record: ReleaseRecord::of(&it.metadata, &facts.lineage)?,
                id: ManifestId {
                    version: kind.version.clone(),
                    namespace: it.metadata.namespace,
                    name: it.metadata.name?,
                    ..of.clone()
                },
                kind: kind.clone(),
            })
        });
        Ok(objects.collect())
    }
}

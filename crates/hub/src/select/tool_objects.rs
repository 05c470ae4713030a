//! Reads what [`windlass_plan::selection::tool_objects`] asks for, and remembers its results.

use std::collections::HashMap;
use std::sync::Arc;

use kube::core::{DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::names::is_object_name;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::tool_objects::{ToolLookup, ToolMarks, ToolObjects};

use super::{Resources, ResourcesInner, id_of};

/// It is safe to lose, because the placements record it.
#[derive(Default)]
pub(super) struct ToolObjectMemory {
    marks: Mutex<HashMap<ObjectKey, ToolMarks>>,
    results: Mutex<HashMap<ObjectKey, Arc<ToolObjects>>>,
    /// The UIDs of the tools' objects. They outlast a placement that is renamed or replaced, and so loses its record.
    uids: Mutex<HashMap<ManifestId, String>>,
}

impl ToolObjectMemory {
    pub(super) fn marks(&self, placement: &ObjectKey, selected: &[Arc<Manifest>]) -> ToolMarks {
        let mut marks = self
            .marks
            .lock()
            .get(placement)
            .cloned()
            .unwrap_or_default();
        if marks.has_applier() {
            let uids = self.uids.lock();
            let known = ids_and_uids(selected).filter(|(id, uid)| uids.get(id) == Some(uid));
            marks.recorded.extend(known.map(|(id, _)| id));
        }
        marks
    }

    pub(super) fn store(
        &self,
        placement: &ObjectKey,
        selected: &[Arc<Manifest>],
        found: &ToolObjects,
    ) {
        if !found.own.is_empty() {
            let own = ids_and_uids(selected).filter(|(id, _)| found.own.contains(id));
            self.uids.lock().extend(own);
        }
        self.results
            .lock()
            .insert(placement.clone(), Arc::new(found.clone()));
    }

    /// None before the placement's first selection.
    pub(super) fn last(&self, placement: &ObjectKey) -> Option<Arc<ToolObjects>> {
        self.results.lock().get(placement).cloned()
    }

    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.marks.lock().remove(placement);
        self.results.lock().remove(placement);
    }

    pub(super) fn forget_object(&self, kind: &GroupVersionKind, deleted: &Meta) {
        self.uids.lock().remove(&id_of(kind, deleted).any_version());
    }
}

fn ids_and_uids(all: &[Arc<Manifest>]) -> impl Iterator<Item = (ManifestId, String)> {
    all.iter()
        .filter_map(|it| Some((it.id.any_version(), it.source.as_ref()?.uid.clone())))
}

impl Resources {
    /// Tells the next selection which tool applies the placement.
    pub fn set_tool_marks(&self, key: &ObjectKey, placement: &Placement) {
        let marks = ToolMarks::of(&placement.metadata);
        let before = self
            .inner
            .tool_objects
            .marks
            .lock()
            .insert(key.clone(), marks.clone());
        if before.unwrap_or_default() != marks {
            self.discard_selection(key);
        }
    }

    /// Makes the next selection read the tool's objects again.
    pub(crate) fn discard_selection(&self, key: &ObjectKey) {
        self.inner.kept.invalidate(&[key.clone()].into());
    }

    /// The placement with the record of its last selection; none if it has that already.
    pub(crate) fn with_tool_objects_recorded(&self, placement: &Placement) -> Option<Placement> {
        let key = ObjectKey::of(placement);
        let record = self.inner.tool_objects.last(&key)?.record();
        if placement.annotations().get(keys::TOOL_OBJECTS) == record.as_ref() {
            return None;
        }
        let mut changed = placement.clone();
        let annotations = changed.annotations_mut();
        annotations.remove(keys::TOOL_OBJECTS);
        annotations.extend(record.map(|it| (keys::TOOL_OBJECTS.to_owned(), it)));
        // The selection already reflects the new record, so that needs no other one.
        let marks = ToolMarks::of(&changed.metadata);
        self.inner.tool_objects.marks.lock().insert(key, marks);
        Some(changed)
    }
}

impl ResourcesInner {
    pub(super) async fn read_tool_object(&self, id: &ManifestId) -> Result<ToolLookup, ApiError> {
        let proposed = self
            .filter
            .proposed()
            .objects_of_kind(&id.group, &id.kind)
            .find(|it| it.namespace() == id.namespace && it.name_any() == id.name);
        let found =
            |it: &DynamicObject| ToolLookup::Found(serde_json::to_value(it).unwrap_or_default());
        if let Some(object) = proposed {
            return Ok(found(object));
        }
        let kinds = self.discovery.preferred().await?;
        let kind = kinds
            .iter()
            .find(|it| it.resource.group == id.group && it.resource.kind == id.kind);
        let namespace = id
            .namespace
            .as_deref()
            .filter(|it| is_object_name(it) && is_object_name(&id.name));
        let (Some(kind), Some(namespace)) = (kind, namespace) else {
            return Ok(ToolLookup::Unknown);
        };
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.watches.client().clone(), namespace, &kind.resource);
        let answer = api.get_opt(&id.name).await.map_err(ApiError::from_kube);
        Ok(match none_if_refused(answer)? {
            Some(Some(object)) => found(&object),
            Some(None) => ToolLookup::Missing,
            None => ToolLookup::Unknown,
        })
    }
}

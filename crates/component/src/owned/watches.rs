//! Watches on the objects that an operator has created, for a fixed list of kinds.

use kube::core::{ApiResource, DynamicObject};
use kube::runtime::watcher;
use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_cluster::cache::OnChange;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::{Cache, CacheOptions, CacheSet};

/// Objects per page of a list. They take much memory until they are packed.
const PAGE: u32 = 50;

/// A kind that an operator creates.
#[derive(Clone, Debug)]
pub struct OwnedKind {
    /// The kind's name in logs and on `/readyz`.
    pub name: &'static str,
    /// The kind's API resource.
    pub resource: ApiResource,
    /// Whether the operator reads the status. If not, the cache drops it.
    pub has_status: bool,
}

/// Selects the objects of an operator.
#[derive(Clone, Copy, Debug)]
pub struct Selector<'a> {
    /// The namespace to watch. `None` means all.
    pub namespace: Option<&'a str>,
    /// Key and value of a label that all of the operator's objects have.
    pub label: (&'static str, &'static str),
}

/// Caches of the objects that an operator has created, one per kind. Clones share the caches.
#[derive(Clone)]
pub struct OwnedWatches {
    label: (&'static str, &'static str),
    caches: Vec<(ApiResource, Cache<DynamicObject>)>,
}

impl OwnedWatches {
    /// Starts the watches in `set`. `on_change` can read the metadata of the objects, but not their content.
    #[must_use]
    pub fn start(
        client: &Client,
        set: &CacheSet,
        Selector { namespace, label }: Selector<'_>,
        kinds: &[OwnedKind],
        on_change: &OnChange<DynamicObject>,
    ) -> Self {
        let selector = format!("{}={}", label.0, label.1);
        let start = |kind: &OwnedKind| {
            let api = dynamic_api(client, &kind.resource, namespace.unwrap_or_default());
            let options = CacheOptions {
                trim: Some(if kind.has_status {
                    pack
                } else {
                    pack_without_status
                }),
                on_change: on_change.clone(),
                ..CacheOptions::default()
            };
            let config = watcher::Config::default().labels(&selector).page_size(PAGE);
            (
                kind.resource.clone(),
                set.start(kind.name, api, config, options),
            )
        };
        Self {
            label,
            caches: kinds.iter().map(start).collect(),
        }
    }

    /// An object, if it exists and has the label.
    #[must_use]
    pub fn get(&self, kind: &ApiResource, key: &ObjectKey) -> Option<DynamicObject> {
        unpack(&*self.cache(kind)?.get(key)?)
    }

    /// Adds the answer to a write, unless a webhook has removed the label: the watch would never report its deletion.
    pub(super) fn observe(&self, kind: &ApiResource, object: DynamicObject) {
        let (key, value) = self.label;
        let is_watched = object.labels().get(key).is_some_and(|found| found == value);
        if let Some(cache) = self.cache(kind).filter(|_| is_watched) {
            cache.observe(object);
        }
    }

    fn cache(&self, kind: &ApiResource) -> Option<&Cache<DynamicObject>> {
        let found = self.caches.iter().find(|(known, _)| known == kind);
        found.map(|(_, cache)| cache)
    }
}

/// Stores the content as text. A tree of values takes ten times the memory, and is rarely read.
fn pack(object: &mut DynamicObject) {
    object.data = Value::String(object.data.to_string());
}

fn pack_without_status(object: &mut DynamicObject) {
    if let Some(fields) = object.data.as_object_mut() {
        fields.remove("status");
    }
    pack(object);
}

fn unpack(packed: &DynamicObject) -> Option<DynamicObject> {
    let data = serde_json::from_str(packed.data.as_str()?).ok()?;
    Some(DynamicObject {
        types: packed.types.clone(),
        metadata: packed.metadata.clone(),
        data,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn packing_round_trips_with_or_without_the_status() {
        let whole: DynamicObject = serde_json::from_value(json!({"metadata": {"name": "chat"},
            "spec": {"a": [1, "x", null]}, "status": {"b": true}}))
        .unwrap();
        let mut packed = whole.clone();
        pack(&mut packed);
        assert_eq!(unpack(&packed), Some(whole.clone()));
        let mut packed = whole.clone();
        pack_without_status(&mut packed);
        let mut expected = whole;
        expected.data.as_object_mut().unwrap().remove("status");
        assert_eq!(unpack(&packed), Some(expected));
    }
}

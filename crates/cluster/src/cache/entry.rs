//! One state of an object in a cache.
//!
//! A decoded object takes several KiB. In caches that grow with placements times clusters, only the objects that were
//! used recently stay decoded. The others become a [`DeltaText`], and are decoded again when somebody reads them.

use std::any::{Any, TypeId};
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock, Weak};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use kube::core::DynamicObject;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::delta::DeltaText;
use super::object::{ErasedObject, trim_metadata};
use crate::testing;

/// How many objects that can be delta-encoded stay decoded, in the whole process. A large one counts as several.
static DECODED: LazyLock<usize> = LazyLock::new(|| {
    let given = testing::setting("WINDLASS_DECODED_OBJECTS");
    given
        .and_then(|number| number.parse().ok())
        .unwrap_or(8_192)
});
/// Each multiple of this much memory adds one to an object's weight.
const OBJECT_BYTES: usize = 8 << 10;
/// How many objects in use are passed over in a row. The limit keeps a reader from waiting if all are in use.
const SPARED: usize = 7;

static RECENT: Mutex<DecodedEntryQueue> = Mutex::new(DecodedEntryQueue {
    entries: VecDeque::new(),
    weight: 0,
});

/// The decoded objects that can be delta-encoded, oldest first, each with its weight.
struct DecodedEntryQueue {
    entries: VecDeque<(Weak<CacheEntry>, usize)>,
    weight: usize,
}

impl DecodedEntryQueue {
    fn push(&mut self, entry: &Arc<CacheEntry>) {
        self.entries
            .push_back((Arc::downgrade(entry), entry.weight));
        self.weight += entry.weight;
    }

    fn pop_if_over_limit(&mut self) -> Option<Weak<CacheEntry>> {
        let (oldest, weight) = self.entries.pop_front_if(|_| self.weight > *DECODED)?;
        self.weight -= weight;
        Some(oldest)
    }
}

/// How much a decoded object counts towards the limit. Only the objects of users can be large.
fn weight_of(object: &dyn ErasedObject) -> usize {
    let dynamic = <dyn Any>::downcast_ref::<DynamicObject>(object);
    1 + dynamic.map_or(0, |it| estimate_heap_bytes(&it.data) / OBJECT_BYTES)
}

/// About how many bytes a value has on the heap.
fn estimate_heap_bytes(value: &Value) -> usize {
    // A map allocates room for eleven entries at a time.
    const NODE: usize = 640;
    match value {
        Value::String(text) => text.len(),
        Value::Array(all) => {
            size_of_val(&**all) + all.iter().map(estimate_heap_bytes).sum::<usize>()
        }
        Value::Object(all) => {
            let entries = all
                .iter()
                .map(|(key, value)| key.len() + estimate_heap_bytes(value));
            all.len().div_ceil(8) * NODE + entries.sum::<usize>()
        }
        _ => 0,
    }
}

/// Which objects of a kind are similar, and so share a template.
#[derive(Clone, Copy, Debug)]
pub enum Similar {
    /// Objects with the same namespace and name, in the caches of different clusters.
    ByKey,
    /// Objects with the same namespace and the same value of this label.
    ByLabel(&'static str),
}

/// Encodes and decodes the objects of a cache.
pub(super) struct Codec {
    pub(super) similar: Similar,
    pub(super) type_: TypeId,
    pub(super) encode: fn(&dyn ErasedObject) -> Option<Vec<u8>>,
    pub(super) decode: fn(&str) -> serde_json::Result<Arc<dyn ErasedObject>>,
}

impl Codec {
    pub(super) fn new<K>(similar: Similar) -> Self
    where
        K: Resource + Serialize + DeserializeOwned + Send + Sync + 'static,
    {
        Self {
            similar,
            type_: TypeId::of::<K>(),
            encode: |object| serde_json::to_vec(<dyn Any>::downcast_ref::<K>(object)?).ok(),
            decode: |text| {
                let mut object: K = serde_json::from_str(text)?;
                trim_metadata(object.meta_mut());
                Ok(Arc::new(object))
            },
        }
    }

    fn encode_delta(&self, object: &dyn ErasedObject) -> Option<DeltaText> {
        let metadata = object.metadata();
        let name = match self.similar {
            Similar::ByKey => metadata.name.as_ref(),
            Similar::ByLabel(key) => metadata.labels.as_ref().and_then(|all| all.get(key)),
        };
        let family = (self.type_, &metadata.namespace, name);
        Some(DeltaText::new(&(self.encode)(object)?, family))
    }
}

/// Identifies a state of an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct ObjectRevision<'a> {
    pub(super) uid: Option<&'a str>,
    pub(super) resource_version: Option<&'a str>,
}

impl<'a> ObjectRevision<'a> {
    pub(super) fn of(metadata: &'a ObjectMeta) -> Self {
        Self {
            uid: metadata.uid.as_deref(),
            resource_version: metadata.resource_version.as_deref(),
        }
    }

    /// The resourceVersion as a number.
    pub(super) fn version(self) -> Option<u64> {
        self.resource_version?.parse().ok()
    }
}

/// One state of an object, decoded or delta-encoded. Everything that the store needs is available without decoding.
pub(super) struct CacheEntry {
    uid: Option<Box<str>>,
    resource_version: Option<Box<str>>,
    /// The position of an index, and one of the object's values for it.
    pub(super) indexed: Box<[(usize, Arc<str>)]>,
    codec: Option<Arc<Codec>>,
    weight: usize,
    forms: Mutex<EntryRepresentations>,
}

/// The decoded and the delta-encoded form of an object. At least one of them exists.
struct EntryRepresentations {
    decoded: Option<Arc<dyn ErasedObject>>,
    delta: Option<DeltaText>,
    /// Whether somebody has read the object since it was last considered for encoding.
    is_used: bool,
}

impl CacheEntry {
    pub(super) fn new(
        object: Arc<dyn ErasedObject>,
        indexed: Vec<(usize, Arc<str>)>,
        codec: Option<Arc<Codec>>,
    ) -> Arc<Self> {
        let state = ObjectRevision::of(object.metadata());
        let entry = Arc::new(Self {
            uid: state.uid.map(Box::from),
            resource_version: state.resource_version.map(Box::from),
            indexed: indexed.into(),
            weight: codec.as_ref().map_or(0, |_| weight_of(&*object)),
            codec,
            forms: Mutex::new(EntryRepresentations {
                decoded: Some(object),
                delta: None,
                is_used: false,
            }),
        });
        if entry.codec.is_some() {
            entry.track_decoded_and_evict();
        }
        entry
    }

    pub(super) fn revision(&self) -> ObjectRevision<'_> {
        ObjectRevision {
            uid: self.uid.as_deref(),
            resource_version: self.resource_version.as_deref(),
        }
    }

    pub(super) fn object(self: &Arc<Self>) -> Arc<dyn ErasedObject> {
        let mut forms = self.forms.lock();
        if let Some(object) = forms.decoded.clone() {
            forms.is_used = true;
            return object;
        }
        let delta = self.codec.as_ref().zip(forms.delta.as_ref());
        let object = delta
            .and_then(|(codec, delta)| (codec.decode)(str::from_utf8(&delta.text()).ok()?).ok());
        // Panic instead of returning nothing: a caller could treat a missing object as deleted.
        #[allow(clippy::expect_used, reason = "the text was encoded from this type")]
        let object = object.expect("a delta-encoded object can be decoded");
        forms.decoded = Some(Arc::clone(&object));
        drop(forms);
        self.track_decoded_and_evict();
        object
    }

    /// Makes room by encoding the oldest objects that are not in use.
    fn track_decoded_and_evict(self: &Arc<Self>) {
        RECENT.lock().push(self);
        let surplus = std::iter::from_fn(|| RECENT.lock().pop_if_over_limit());
        let mut spared = 0;
        for oldest in surplus.filter_map(|it| it.upgrade()) {
            let mut forms = oldest.forms.lock();
            if std::mem::take(&mut forms.is_used) && spared < SPARED {
                spared += 1;
                RECENT.lock().push(&oldest);
            } else {
                oldest.encode_delta(&mut forms);
            }
        }
    }

    fn encode_delta(&self, forms: &mut EntryRepresentations) {
        if let (None, Some(codec), Some(object)) = (&forms.delta, &self.codec, &forms.decoded) {
            forms.delta = codec.encode_delta(&**object);
        }
        if forms.delta.is_some() {
            forms.decoded = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::object::downcast_object;
    use super::*;

    #[test]
    fn old_objects_are_delta_encoded_and_read_back_unchanged() {
        let object = |number: usize| -> DynamicObject {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": "a", "uid": number.to_string(), "creationTimestamp": "2026-01-01T00:00:00Z"},
                "data": {"text": "\"ü\" <\n", "none": null, "large": u64::MAX, "part": 0.1}});
            serde_json::from_value(object).unwrap()
        };
        let codec = Arc::new(Codec::new::<DynamicObject>(Similar::ByKey));
        let entry = |number| {
            CacheEntry::new(
                Arc::new(object(number)),
                Vec::new(),
                Some(Arc::clone(&codec)),
            )
        };
        let entries: Vec<_> = (0..*DECODED + 100).map(entry).collect();
        let decoded = entries
            .iter()
            .filter(|entry| entry.forms.lock().decoded.is_some());
        assert_eq!(decoded.count(), *DECODED);
        for (number, entry) in entries.iter().enumerate().take(100) {
            assert_eq!(
                *downcast_object::<DynamicObject>(entry.object()).unwrap(),
                object(number)
            );
        }

        // The process has one list of decoded objects, so this can't be a test of its own.
        let large = || {
            let object = object(0).data(json!({ "text": "x".repeat(*DECODED * OBJECT_BYTES / 4) }));
            CacheEntry::new(Arc::new(object), Vec::new(), Some(Arc::clone(&codec)))
        };
        let entries = [(); 6].map(|()| large());
        let decoded = entries
            .iter()
            .filter(|it| it.forms.lock().decoded.is_some());
        assert_eq!(decoded.count(), 3, "each counts as over a quarter");
    }
}

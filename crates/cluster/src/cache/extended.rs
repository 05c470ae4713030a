//! Caches that also keep the fields of a status that its released type lacks. One entry has an object and its
//! extension, so both are always of the same version.

use std::any::{Any, TypeId};
use std::fmt::Debug;
use std::sync::Arc;

use kube::core::ObjectMeta;
use kube::runtime::watcher;
use kube::{Api, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_api::extension::{Extended, Extensible};

use super::content::SharedStore;
use super::entry::{Codec, Similar};
use super::object::{ErasedObject, ExtendedObject, ObjectCodec, downcast_object};
use super::store::ObjectOrigin;
use super::{Cache, CacheOptions, trim_and_erase_type};
use crate::managed_fields::strip_and_decode;

impl<K> Cache<K>
where
    K: Extensible + Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// As [`Self::start`], or with `similar` as [`Self::start_packed`], and keeps the extensions.
    #[must_use]
    pub fn start_extended(
        name: &'static str,
        api: Api<K>,
        config: watcher::Config,
        options: CacheOptions<K>,
        similar: Option<Similar>,
    ) -> Self
    where
        K: Serialize,
        Extended<K>: Serialize + DeserializeOwned,
    {
        let indexes = options.indexes.iter().map(|it| it.name).collect();
        let codec = similar.map(delta_codec::<K>);
        let cache = Self {
            is_extended: true,
            trim: options.trim,
            content: SharedStore::new(name, Arc::new(ExtendedCodec(options)), indexes, codec),
        };
        cache.watch(name, api, config)
    }

    /// As [`Self::get`], with the extension.
    #[must_use]
    pub fn get_extended(&self, key: &ObjectKey) -> Option<Extended<Arc<K>>> {
        let entry = self.content.store.read().get(key)?;
        from_stored(entry.object())
    }

    /// As [`Self::by_index`], with the extensions.
    #[must_use]
    pub fn extended_by_index(&self, index: &'static str, value: &str) -> Vec<Extended<Arc<K>>> {
        let entries = self
            .content
            .by_index(index, value, |_, entry| Arc::clone(entry));
        entries
            .iter()
            .filter_map(|it| from_stored(it.object()))
            .collect()
    }

    /// The newest extension of an object. It matches an earlier copy of the object only for the writer of its status.
    #[must_use]
    pub fn extension_of(&self, object: &K) -> K::Extension {
        let extension = cached_extension(&self.content, object.meta());
        extension
            .and_then(|it| it.downcast_ref().cloned())
            .unwrap_or_default()
    }

    /// As [`Self::observe`], which keeps the cached extension. Use this after a read, or a write of the status.
    pub fn observe_extended(&self, object: Extended<K>) {
        self.content
            .put(to_stored(object, self.trim), ObjectOrigin::Own);
    }
}

fn cached_extension(
    content: &SharedStore,
    object: &ObjectMeta,
) -> Option<Arc<dyn Any + Send + Sync>> {
    let entry = content.store.read().get(&ObjectKey::of_metadata(object))?;
    let cached = entry.object();
    let extended = ExtendedObject::of(&*cached).filter(|it| it.metadata().uid == object.uid)?;
    Some(Arc::clone(&extended.extension))
}

/// Completes the response to a write of the spec or the metadata. Such a write leaves the status as it is, and the
/// store ignores the watch's event for the same version.
pub(super) fn with_cached_extension(
    content: &SharedStore,
    released: Arc<dyn ErasedObject>,
) -> Arc<dyn ErasedObject> {
    match cached_extension(content, released.metadata()) {
        Some(extension) => Arc::new(ExtendedObject {
            released,
            extension,
        }),
        None => released,
    }
}

fn to_stored<K>(object: Extended<K>, trim: Option<fn(&mut K)>) -> Arc<dyn ErasedObject>
where
    K: Extensible + Resource + Send + Sync + 'static,
{
    let released = trim_and_erase_type(object.released, trim);
    if object.extension == K::Extension::default() {
        return released;
    }
    Arc::new(ExtendedObject {
        released,
        extension: Arc::new(object.extension),
    })
}

fn from_stored<K: Extensible + Send + Sync + 'static>(
    object: Arc<dyn ErasedObject>,
) -> Option<Extended<Arc<K>>> {
    let extension = ExtendedObject::of(&*object)
        .and_then(|it| it.extension.downcast_ref::<K::Extension>().cloned());
    Some(Extended::new(
        downcast_object::<K>(object)?,
        extension.unwrap_or_default(),
    ))
}

fn delta_codec<K>(similar: Similar) -> Codec
where
    K: Extensible + Resource + Clone + Serialize + Send + Sync + 'static,
    Extended<K>: Serialize + DeserializeOwned,
{
    Codec {
        similar,
        type_: TypeId::of::<K>(),
        encode: |object| {
            let Some(both) = ExtendedObject::of(object) else {
                return serde_json::to_vec(<dyn Any>::downcast_ref::<K>(object)?).ok();
            };
            let released = <dyn Any>::downcast_ref::<K>(&*both.released)?;
            let extension = both.extension.downcast_ref::<K::Extension>()?;
            serde_json::to_vec(&Extended::new(released.clone(), extension.clone())).ok()
        },
        decode: |text| Ok(to_stored::<K>(serde_json::from_str(text)?, None)),
    }
}

struct ExtendedCodec<K>(CacheOptions<K>);

impl<K> ObjectCodec for ExtendedCodec<K>
where
    K: Extensible + Resource + DeserializeOwned + Send + Sync + 'static,
    Extended<K>: DeserializeOwned,
{
    fn decode(&self, text: &str) -> serde_json::Result<Arc<dyn ErasedObject>> {
        Ok(to_stored::<K>(strip_and_decode(text)?, self.0.trim))
    }

    fn index_values(&self, position: usize, object: &dyn ErasedObject) -> Vec<String> {
        let released = ExtendedObject::of(object).map_or(object, |it| &*it.released);
        self.0.index_values(position, released)
    }

    fn report(&self, key: ObjectKey, states: [Option<Arc<dyn ErasedObject>>; 2], initial: bool) {
        self.0.report(key, states, initial);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::scoped::Binding;

    use super::*;

    #[test]
    fn extension_survives_the_watch_and_delta_encoding_and_takes_no_room_if_empty() {
        let watch = ExtendedCodec(CacheOptions::<Binding>::default());
        let delta = delta_codec::<Binding>(Similar::ByKey);
        for (status, is_extended) in [
            (json!({}), false),
            (
                json!({"observedReplicas": {"undividedServing": true}}),
                true,
            ),
        ] {
            let mut sent = json!(Binding::default());
            sent["status"] = status;
            let stored = watch.decode(&sent.to_string()).unwrap();
            assert_eq!(ExtendedObject::of(&*stored).is_some(), is_extended);
            let text = String::from_utf8((delta.encode)(&*stored).unwrap()).unwrap();
            let read = from_stored::<Binding>((delta.decode)(&text).unwrap()).unwrap();
            let read: Value = json!(read.map(Arc::unwrap_or_clone));
            assert_eq!(read, sent);
        }
    }
}

//! Objects without their type. The store and the feed work with these, so they are compiled once and not per kind.

use std::any::Any;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use windlass_api::ObjectKey;

/// An object of any kind.
pub(super) trait ErasedObject: Any + Send + Sync {
    fn metadata(&self) -> &ObjectMeta;
}

impl<K: Resource + Send + Sync + 'static> ErasedObject for K {
    fn metadata(&self) -> &ObjectMeta {
        self.meta()
    }
}

/// The operations of a cache that depend on the type of its objects.
pub(super) trait ObjectCodec: Send + Sync {
    /// Decodes and trims an object.
    fn decode(&self, text: &str) -> serde_json::Result<Arc<dyn ErasedObject>>;
    /// The object's values for the index at that position.
    fn index_values(&self, position: usize, object: &dyn ErasedObject) -> Vec<String>;
    /// Reports the old and the new state of an object.
    fn report(&self, key: ObjectKey, states: [Option<Arc<dyn ErasedObject>>; 2], initial: bool);
}

/// The object with its type. This always succeeds for the objects of a `Cache<K>`, because only it adds them.
pub(super) fn downcast_object<K: Send + Sync + 'static>(
    object: Arc<dyn ErasedObject>,
) -> Option<Arc<K>> {
    (object as Arc<dyn Any + Send + Sync>).downcast().ok()
}

/// Removes what no reader of a cache needs.
pub(super) fn trim_metadata(metadata: &mut ObjectMeta) {
    metadata.managed_fields = None;
    // Decoding allocates room for at least four entries, so free the unused capacity.
    if let Some(finalizers) = &mut metadata.finalizers {
        finalizers.shrink_to_fit();
    }
    if let Some(owners) = &mut metadata.owner_references {
        owners.shrink_to_fit();
    }
}

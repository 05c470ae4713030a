//! Adds up the sizes of the objects that a server has sent.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// The bytes of each object's JSON, by the hash of its key.
#[derive(Default)]
pub(super) struct ObjectSizes {
    each: HashMap<u64, usize>,
    total: usize,
}

impl ObjectSizes {
    pub(super) fn set(&mut self, object: &ObjectMeta, bytes: usize) {
        self.total += bytes;
        self.total -= self
            .each
            .insert(key_hash(object), bytes)
            .unwrap_or_default();
    }

    pub(super) fn remove(&mut self, object: &ObjectMeta) {
        self.total -= self.each.remove(&key_hash(object)).unwrap_or_default();
    }

    pub(super) const fn total(&self) -> usize {
        self.total
    }
}

fn key_hash(object: &ObjectMeta) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&object.namespace, &object.name).hash(&mut hasher);
    hasher.finish()
}

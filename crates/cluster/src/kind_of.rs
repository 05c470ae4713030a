//! The stored kind of an object, for types that represent one kind or two.

use kube::Resource;
use windlass_api::scoped::Scope;

/// Derives kube's dynamic type, which the API needs besides the Rust type, from an object.
pub trait KindOf<K> {
    /// The dynamic type of this object.
    fn of(object: &K) -> Self;
}

impl<K> KindOf<K> for () {
    fn of(_: &K) -> Self {}
}

impl<K: Resource> KindOf<K> for Scope {
    fn of(object: &K) -> Self {
        Self::of(object)
    }
}

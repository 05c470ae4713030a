//! Reads and changes the finalizers of an object in memory.

use kube_core::{Resource, ResourceExt};

/// Whether an object has a finalizer.
pub fn has(object: &impl Resource, finalizer: &str) -> bool {
    object.finalizers().iter().any(|known| known == finalizer)
}

/// Adds a finalizer, unless the object has it.
pub fn add(object: &mut impl Resource, finalizer: &str) {
    if !has(object, finalizer) {
        object.finalizers_mut().push(finalizer.to_owned());
    }
}

/// Removes finalizers. All others keep their order.
pub fn remove(object: &mut impl Resource, finalizers: &[&str]) {
    object
        .finalizers_mut()
        .retain(|known| !finalizers.contains(&known.as_str()));
}

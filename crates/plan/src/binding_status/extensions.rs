//! The further fields of the statuses of one placement's bindings. They travel beside released types such as
//! `ObservedState`.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use kube_core::ResourceExt;
use windlass_api::extension::Extended;
use windlass_api::extension::binding::BindingExtension;
use windlass_api::scoped::Binding;

/// The bindings that have further fields, by name. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct BindingExtensions(Arc<BTreeMap<String, Extended<Arc<Binding>>>>);

impl BindingExtensions {
    /// Separates bindings from their extensions.
    pub fn split(
        all: impl IntoIterator<Item = Extended<Arc<Binding>>>,
    ) -> (Vec<Arc<Binding>>, Self) {
        let (mut bindings, mut extended) = (Vec::new(), BTreeMap::new());
        for binding in all {
            bindings.push(Arc::clone(&binding.released));
            if binding.extension != BindingExtension::default() {
                extended.insert(binding.released.name_any(), binding);
            }
        }
        (bindings, Self(Arc::new(extended)))
    }

    /// The extension of a binding. It is empty if the binding has another status by now, such as one that a preview
    /// has simulated.
    #[must_use]
    pub fn of(&self, binding: &Binding) -> &BindingExtension {
        static EMPTY: LazyLock<BindingExtension> = LazyLock::new(BindingExtension::default);
        let has_status =
            |read: &Binding| std::ptr::eq(read, binding) || read.status == binding.status;
        match binding.metadata.name.as_ref().and_then(|it| self.0.get(it)) {
            Some(read) if has_status(&read.released) => &read.extension,
            _ => &EMPTY,
        }
    }
}

//! Copies of ResourceOverride snapshots on the bindings of a protected placement.
//!
//! These snapshots are in the Namespace of the objects that they change, so they are deleted with it, even while the
//! hub is down. A cluster-scoped binding outlives that Namespace. A namespaced one does not, and has no copies.

use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::overrides::ResourceOverrideSnapshot;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;

use super::version::Version;
use crate::record::{self, AnnotationValue, CopiedOverride};

/// Maximum size of the copies: half of what all annotations of an object may have.
const LARGEST: usize = 128 * 1024;

/// A binding's copy of the snapshot with that key.
#[must_use]
pub fn copy_of(binding: &Binding, key: &ObjectKey) -> Option<Version> {
    let copies = record::OVERRIDE_COPIES.get(binding);
    let copies = copies.filter(|_| binding.metadata.namespace.is_none())?;
    let copy = find(&copies, key)?;
    let mut snapshot = ResourceOverrideSnapshot::new(&copy.name, copy.spec.clone());
    snapshot.metadata.namespace = Some(copy.namespace.clone());
    let rules = copy
        .rules
        .clone()
        .map(|it| (keys::SELECTION_RULES.to_owned(), it));
    snapshot.metadata.annotations = rules.map(|it| [it].into());
    Some(Version::Namespaced(Arc::new(snapshot)))
}

pub(crate) fn find<'a>(all: &'a [CopiedOverride], key: &ObjectKey) -> Option<&'a CopiedOverride> {
    all.iter()
        .find(|copy| copy.namespace == key.namespace && copy.name == key.name)
}

/// The copies for a binding. If they are too large, it gets none: if the originals are then deleted, the cluster keeps
/// its current objects and gets no changes.
pub(crate) fn copy_override_snapshots(
    versions: impl Iterator<Item = Version>,
) -> Option<Vec<CopiedOverride>> {
    let copies = Vec::from_iter(versions.filter_map(|version| match version {
        Version::Namespaced(snapshot) => Some(CopiedOverride {
            namespace: snapshot.namespace()?,
            name: snapshot.name_any(),
            spec: snapshot.spec.clone(),
            rules: snapshot.annotations().get(keys::SELECTION_RULES).cloned(),
        }),
        Version::Cluster(_) => None,
    }));
    (!copies.is_empty() && copies.text().len() <= LARGEST).then_some(copies)
}

#[cfg(test)]
mod tests {
    use windlass_api::overrides::ResourceOverride;
    use windlass_migrate::snapshot::Edition;

    use super::*;
    use crate::overrides::kind::Kind;

    #[test]
    fn copy_has_the_rules_of_its_snapshot() {
        let mut of = ResourceOverride::default();
        of.metadata.namespace = Some("web".to_owned());
        let new = of.snapshot("o-0");
        let mut of_kubefleet = new.clone();
        of_kubefleet.metadata.annotations = None;
        for (snapshot, expected) in [(new, Edition::Latest), (of_kubefleet, Edition::First)] {
            let version = Version::Namespaced(Arc::new(snapshot));
            let (key, mut binding) = (version.key(), Binding::default());
            let copies = copy_override_snapshots([version].into_iter()).unwrap();
            binding
                .annotations_mut()
                .insert(record::OVERRIDE_COPIES.annotation.to_owned(), copies.text());
            let Some(Version::Namespaced(copy)) = copy_of(&binding, &key) else {
                panic!("the binding has no copy");
            };
            assert_eq!(Edition::of_metadata(&copy.metadata), expected);
        }
    }
}

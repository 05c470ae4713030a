//! The key that identifies an object in caches, queues and plans.

use std::cmp::Ordering;

use kube_core::{ObjectMeta, Resource};
use serde::{Deserialize, Serialize};

/// Namespace (empty for cluster-scoped objects) and name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectKey {
    /// Empty for cluster-scoped objects.
    pub namespace: String,
    /// Name.
    pub name: String,
}

impl ObjectKey {
    /// Key of a cluster-scoped object.
    #[must_use]
    pub fn cluster(name: impl Into<String>) -> Self {
        Self {
            namespace: String::new(),
            name: name.into(),
        }
    }

    /// Key of a namespaced object.
    #[must_use]
    pub fn namespaced(namespace: impl Into<String>, name: impl Into<String>) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
        }
    }

    /// Key of an object.
    #[must_use]
    pub fn of<K: Resource>(object: &K) -> Self {
        Self::of_metadata(object.meta())
    }

    /// Key of the object that has this metadata.
    #[must_use]
    pub fn of_metadata(metadata: &ObjectMeta) -> Self {
        let name = metadata.name.as_ref().or(metadata.generate_name.as_ref());
        Self {
            namespace: metadata.namespace.clone().unwrap_or_default(),
            name: name.cloned().unwrap_or_default(),
        }
    }
}

impl Ord for ObjectKey {
    /// By namespace, then by name. Empty namespaces skip `memcmp`: with AVX-512, glibc's takes many times as long for
    /// the dangling pointer of an empty string, and every lookup in a cache compares a dozen keys.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (own, others) = (&self.namespace, &other.namespace);
        let by_namespace = match own.is_empty() || others.is_empty() {
            true => own.len().cmp(&others.len()),
            false => own.cmp(others),
        };
        by_namespace.then_with(|| self.name.cmp(&other.name))
    }
}

impl PartialOrd for ObjectKey {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl std::fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.namespace.is_empty() {
            f.write_str(&self.name)
        } else {
            write!(f, "{}/{}", self.namespace, self.name)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_ordered_by_namespace_and_then_by_name() {
        let all = [
            ("", ""),
            ("", "a"),
            ("", "b"),
            ("aa", "b"),
            ("b", ""),
            ("b", "a"),
        ];
        for (one, other) in all.iter().flat_map(|one| all.map(|other| (*one, other))) {
            let key = |(namespace, name)| ObjectKey::namespaced(namespace, name);
            assert_eq!(
                key(one).cmp(&key(other)),
                one.cmp(&other),
                "{one:?} {other:?}"
            );
        }
    }
}

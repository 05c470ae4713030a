//! Ownership marks. A label holds a hash of the owner, which watches select on. An annotation with the same key holds
//! the owner in plain text.

use kube::core::ObjectMeta;
use windlass_api::ObjectKey;
use windlass_status::Digest;

/// A component as the owner of objects: `<cluster>/<namespace>/<name>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    reconciler: &'static str,
    id: String,
    hash: String,
}

/// Who owns an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnedBy {
    /// This component owns the object.
    Ours,
    /// The named component or controller owns the object.
    Others(String),
    /// The object has no owner.
    Nobodys,
}

impl Owner {
    /// Creates the owner identity of a component. `cluster` is the UID of the component's cluster. Two clusters can
    /// have components with the same name, and a third cluster can hold objects of both.
    #[must_use]
    pub fn new(reconciler: &'static str, cluster: &str, component: &ObjectKey) -> Self {
        let id = format!("{cluster}/{}/{}", component.namespace, component.name);
        let mut hash = Digest::of_bytes(id.as_bytes()).to_string();
        // A label value has at most 63 characters.
        hash.truncate(40);
        Self {
            reconciler,
            id,
            hash,
        }
    }

    /// Key of the owner label and the owner annotation.
    #[must_use]
    pub fn key(reconciler: &str) -> String {
        format!("{reconciler}/owner-id")
    }

    /// Value of the label.
    #[must_use]
    pub fn hash(&self) -> &str {
        &self.hash
    }

    /// Value of the annotation.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The component that the annotation of an object names, whatever cluster it is on.
    #[must_use]
    pub fn component_of(reconciler: &str, meta: &ObjectMeta) -> Option<ObjectKey> {
        let annotations = meta.annotations.as_ref()?;
        let mut parts = annotations.get(&Self::key(reconciler))?.split('/').skip(1);
        let (namespace, name) = (parts.next()?, parts.next()?);
        Some(ObjectKey::namespaced(namespace, name))
    }

    /// Returns who owns an object. An object without the label belongs to its controller owner, if it has one.
    #[must_use]
    pub fn owned_by(&self, meta: &ObjectMeta) -> OwnedBy {
        let key = Self::key(self.reconciler);
        let label = meta.labels.as_ref().and_then(|labels| labels.get(&key));
        match label {
            Some(hash) if *hash == self.hash => OwnedBy::Ours,
            Some(hash) => {
                let annotation = meta.annotations.as_ref().and_then(|all| all.get(&key));
                OwnedBy::Others(annotation.unwrap_or(hash).clone())
            }
            None => {
                let mut owners = meta.owner_references.iter().flatten();
                let controller = owners.find(|owner| owner.controller == Some(true));
                controller.map_or(OwnedBy::Nobodys, |owner| {
                    OwnedBy::Others(format!("{} {}", owner.kind, owner.name))
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn owner_is_read_from_the_marks_or_the_controller_reference() {
        let us = Owner::new("demo.example.com", "c1", &ObjectKey::namespaced("n", "a"));
        assert!(us.hash().len() <= 63);
        let meta = |value| serde_json::from_value::<ObjectMeta>(value).unwrap();
        let marked = |owner: &Owner| {
            meta(
                json!({"labels": {"demo.example.com/owner-id": owner.hash()},
                        "annotations": {"demo.example.com/owner-id": owner.id()}}),
            )
        };
        assert_eq!(us.owned_by(&marked(&us)), OwnedBy::Ours);
        let other = Owner::new("demo.example.com", "c2", &ObjectKey::namespaced("n", "a"));
        assert_eq!(
            us.owned_by(&marked(&other)),
            OwnedBy::Others("c2/n/a".into())
        );
        assert_eq!(us.owned_by(&meta(json!({}))), OwnedBy::Nobodys);
        let controlled = json!({"ownerReferences": [
            {"apiVersion": "v1", "kind": "ReplicaSet", "name": "r", "uid": "u", "controller": true}]});
        assert_eq!(
            us.owned_by(&meta(controlled)),
            OwnedBy::Others("ReplicaSet r".into())
        );
        assert_eq!(
            Owner::component_of("demo.example.com", &marked(&us)),
            Some(ObjectKey::namespaced("n", "a"))
        );
    }
}

//! The hash of a resource snapshot. `62c5b1e` had a format of its own; later releases use KubeFleet's.

use serde_json::Value;
use windlass_status::digest::Digest;
use windlass_status::kubefleet::{is_namespace, resource_hash};

/// Hashes of a list of selected objects. A resource snapshot with any of them contains these objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResourceHashes {
    /// KubeFleet's format, which new snapshots get.
    pub kubefleet: Digest,
    former: Digest,
}

impl ResourceHashes {
    /// Hashes objects in selection order. The result is the same whether KubeFleet or Windlass stored them.
    #[must_use]
    pub fn of<'a>(objects: impl IntoIterator<Item = &'a Value> + Clone) -> Self {
        let digests = objects
            .clone()
            .into_iter()
            .map(|it| (it, Digest::of_json(it)));
        Self {
            former: former_hash(digests),
            kubefleet: resource_hash(objects),
        }
    }

    /// The hash in each format.
    #[must_use]
    pub const fn all(&self) -> [Digest; 2] {
        [self.kubefleet, self.former]
    }
}

/// Whether `hash` is that of these objects in a format that new snapshots don't get. Each comes with its digest.
#[must_use]
pub fn is_former_hash<'a>(
    hash: Digest,
    objects: impl Iterator<Item = (&'a Value, Digest)>,
) -> bool {
    hash == former_hash(objects)
}

fn former_hash<'a>(objects: impl Iterator<Item = (&'a Value, Digest)>) -> Digest {
    let digests = objects.map(|(object, digest)| match is_namespace(object) {
        true => digest_without_spec(object).to_string(),
        false => digest.to_string(),
    });
    Digest::of_bytes(Vec::from_iter(digests).join("\n").as_bytes())
}

/// Namespaces were stored without their specs.
fn digest_without_spec(namespace: &Value) -> Digest {
    let mut fields = namespace.as_object().cloned().unwrap_or_default();
    fields.remove("spec");
    Digest::of_json(&Value::Object(fields))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hashes_are_equal_with_and_without_the_namespace_spec() {
        let namespace = |spec: &Value| {
            let mut object =
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}});
            if !spec.is_null() {
                object["spec"] = spec.clone();
            }
            object
        };
        let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}});
        let of = |spec: &Value| ResourceHashes::of(&[namespace(spec), config.clone()]);
        let (kubefleet, ours) = (of(&json!({"finalizers": ["kubernetes"]})), of(&Value::Null));
        assert_eq!(kubefleet, ours);
        let other = ResourceHashes::of(&[config]);
        assert!(other.kubefleet != ours.kubefleet && other.former != ours.former);
    }
}

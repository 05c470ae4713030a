//! Which workload a Pod belongs to.

use kube::core::ObjectMeta;
use windlass_objects::manifest::ManifestId;

pub(crate) fn workload_of(pod: &ObjectMeta) -> Option<ManifestId> {
    let mut owners = pod.owner_references.iter().flatten();
    let owner = owners.find(|it| it.controller == Some(true) && it.api_version == "apps/v1")?;
    let (kind, name) = match owner.kind.as_str() {
        // A Deployment names its ReplicaSets after itself, so nobody has to watch them.
        "ReplicaSet" => {
            let hash = pod.labels.as_ref()?.get("pod-template-hash")?;
            (
                "Deployment",
                owner.name.strip_suffix(hash.as_str())?.strip_suffix('-')?,
            )
        }
        kind => (kind, owner.name.as_str()),
    };
    Some(ManifestId {
        group: "apps".to_owned(),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespace: pod.namespace.clone(),
        name: name.to_owned(),
    })
}

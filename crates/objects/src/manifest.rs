//! Manifests as they are delivered to member clusters.

use std::borrow::Cow;
use std::sync::Arc;

use kube_core::{GroupVersion, GroupVersionKind};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::conditions::ManifestReason::{self, DecodingErred, FoundGenerateName};
use windlass_api::gitops::{has_tracking_marks, remove_tracking_marks};
use windlass_api::names::{AGENT, GUARD, HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_api::placement::EnvelopeIdentifier;
use windlass_api::{CLUSTER_GROUP, PLACEMENT_GROUP};
use windlass_status::digest::Digest;

use crate::object::{ObjectId, is_cluster_scoped};

/// Identifies an object on a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ManifestId {
    /// API group; empty means the core group.
    pub group: String,
    /// API version without the group, such as `v1`.
    pub version: String,
    /// The object's kind, such as `Deployment`.
    pub kind: String,
    /// Namespace; none for cluster-scoped objects.
    pub namespace: Option<String>,
    /// The object's `metadata.name`.
    pub name: String,
}

impl ManifestId {
    /// The ID of the Namespace with this name.
    #[must_use]
    pub fn of_namespace(name: &str) -> Self {
        Self {
            version: "v1".to_owned(),
            kind: "Namespace".to_owned(),
            name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Returns the ID with an empty version, for use as a key that is the same in all API versions.
    #[must_use]
    pub fn any_version(&self) -> Self {
        Self {
            version: String::new(),
            ..self.clone()
        }
    }

    /// Returns the group, version and kind.
    #[must_use]
    pub fn gvk(&self) -> GroupVersionKind {
        GroupVersionKind::gvk(&self.group, &self.version, &self.kind)
    }

    /// Returns the `apiVersion`, such as `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        GroupVersion::gv(&self.group, &self.version).api_version()
    }
}

impl std::fmt::Display for ManifestId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind, self.name),
            None => write!(f, "{} {}", self.kind, self.name),
        }
    }
}

/// Why a manifest can't be delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// The reason in the object's status condition.
    pub reason: ManifestReason,
    /// A message that says what went wrong and how to fix it.
    pub message: String,
}

/// The hub's object that a manifest was made from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The first 8 characters of the object's UID, which show whether it was recreated.
    pub uid: String,
    /// The object's generation. `None` if only the snapshot is known, or if the kind has no generations.
    pub generation: Option<i64>,
}

impl Source {
    /// Creates a source from a full or shortened UID.
    #[must_use]
    pub fn new(uid: &str, generation: Option<i64>) -> Self {
        Self {
            uid: uid.chars().take(8).collect(),
            generation,
        }
    }
}

/// One object to deliver to a cluster, with its digest and origin.
#[derive(Clone, Debug)]
pub struct Manifest {
    /// Identifies the object on the cluster.
    pub id: ManifestId,
    /// The object as it was selected.
    pub object: Value,
    /// The digest of `object`, used to detect changes.
    pub digest: Digest,
    /// Set if the manifest can't be delivered.
    pub problem: Option<Problem>,
    /// The index of the snapshot part that contains the manifest.
    pub part: usize,
    /// The envelope that contains the manifest, if any.
    pub envelope: Option<Arc<EnvelopeIdentifier>>,
    /// Whether the hub rendered the envelope from an Addon.
    pub vouched: bool,
    /// Whether the manifest is from an envelope whose Deployments can be divided.
    pub is_in_divisible_envelope: bool,
    /// The hub object that the manifest was made from, if known. It does not affect `object` or `digest`.
    pub source: Option<Source>,
}

impl Manifest {
    /// Creates the manifest for an object in a snapshot. Sets `problem` if the apiVersion, kind or name is missing.
    #[must_use]
    pub fn of_snapshot(object: Value) -> Self {
        let id = ObjectId::of(&object);
        let id = ManifestId {
            group: id.group.to_owned(),
            version: id.version.to_owned(),
            kind: id.kind.to_owned(),
            namespace: id.namespace.map(str::to_owned),
            name: id.name.to_owned(),
        };
        let problem = validation_problem(&id, &object);
        Self {
            digest: Digest::of_json(&object),
            id,
            object,
            problem,
            part: 0,
            envelope: None,
            vouched: false,
            is_in_divisible_envelope: false,
            source: None,
        }
    }

    /// The same manifest with other content. The object must keep its identity.
    #[must_use]
    pub fn with_object(&self, object: Value) -> Self {
        Self {
            id: self.id.clone(),
            digest: Digest::of_json(&object),
            object,
            problem: self.problem.clone(),
            envelope: self.envelope.clone(),
            source: self.source.clone(),
            ..*self
        }
    }

    /// The manifest as it counts when versions are compared: clusters never get the tracking marks of GitOps tools.
    #[must_use]
    pub fn without_tracking_marks(&self) -> Cow<'_, Self> {
        if !has_tracking_marks(&self.object) {
            return Cow::Borrowed(self);
        }
        let mut object = self.object.clone();
        remove_tracking_marks(&mut object);
        Cow::Owned(self.with_object(object))
    }

    /// The object's ID on a cluster on which its kind is cluster-scoped, if the hub may only have guessed that it has a
    /// namespace. A tenant must not reach a cluster-scoped object in this way, so the hub must vouch for the manifest.
    #[must_use]
    pub fn id_if_cluster_scoped(&self) -> Option<ManifestId> {
        let id = &self.id;
        let is_open = self.vouched
            && id.namespace.is_some()
            && is_cluster_scoped(&id.group, &id.kind).is_none();
        is_open.then(|| ManifestId {
            namespace: None,
            ..id.clone()
        })
    }

    /// Sets the snapshot part and the envelope that contain the manifest.
    #[must_use]
    pub fn from(mut self, part: usize, envelope: Option<Arc<EnvelopeIdentifier>>) -> Self {
        self.part = part;
        self.envelope = envelope;
        self
    }

    /// Sets the hub object that the manifest was made from.
    #[must_use]
    pub fn made_from(mut self, source: Option<Source>) -> Self {
        self.source = source;
        self
    }

    /// Sets whether the hub rendered the envelope.
    #[must_use]
    pub const fn vouched(mut self, vouched: bool) -> Self {
        self.vouched = vouched;
        self
    }
}

fn validation_problem(id: &ManifestId, object: &Value) -> Option<Problem> {
    let (reason, message) = if id.version.is_empty() || id.kind.is_empty() {
        (DecodingErred, "the manifest has no apiVersion or no kind")
    } else if !id.name.is_empty() {
        return None;
    } else if object.pointer("/metadata/generateName").is_some() {
        (
            FoundGenerateName,
            "generateName is not supported; give the object a name",
        )
    } else {
        (DecodingErred, "the manifest has no name")
    };
    let message = message.to_owned();
    Some(Problem { reason, message })
}

/// Whether Windlass itself needs this object on member clusters. No placement may contain such an object, because it
/// could change the hub's rights or remove the fleet's CRDs. Checking a CRD's name is enough, because the API server
/// requires the name to end in the group.
#[must_use]
pub fn is_own(id: &ManifestId) -> bool {
    match (id.group.as_str(), id.kind.as_str()) {
        ("rbac.authorization.k8s.io", "ClusterRole" | "ClusterRoleBinding") => {
            [SERVICE_ACCOUNT, AGENT].contains(&&*id.name)
        }
        (
            "admissionregistration.k8s.io",
            "ValidatingAdmissionPolicy" | "ValidatingAdmissionPolicyBinding",
        ) => id.name == GUARD,
        ("", "ServiceAccount") => {
            id.namespace.as_deref() == Some(HUB_NAMESPACE)
                && [SERVICE_ACCOUNT, AGENT].contains(&&*id.name)
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") => id
            .name
            .split_once('.')
            .is_some_and(|(_, group)| [PLACEMENT_GROUP, CLUSTER_GROUP].contains(&group)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn manifest_id_is_read_from_the_object() {
        let manifest = Manifest::of_snapshot(json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a", "namespace": "n"}}));
        assert_eq!(manifest.id.to_string(), "Deployment n/a");
        assert_eq!(
            (manifest.id.group.as_str(), manifest.id.version.as_str()),
            ("apps", "v1")
        );
        assert_eq!(manifest.problem, None);
    }

    #[test]
    fn manifest_without_kind_or_name_is_invalid() {
        for (object, reason) in [
            (json!({}), ManifestReason::DecodingErred),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}}),
                ManifestReason::DecodingErred,
            ),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "x-"}}),
                ManifestReason::FoundGenerateName,
            ),
        ] {
            assert_eq!(
                Manifest::of_snapshot(object)
                    .problem
                    .map(|problem| problem.reason),
                Some(reason)
            );
        }
    }
}

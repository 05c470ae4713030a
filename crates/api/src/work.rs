//! AppliedWork: the owner and the inventory of one placement's objects on a member.

mod version;

use kube_derive::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::version::*;

/// AppliedWork owns the objects that a placement put on this cluster.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[kube(
    group = "placement.kubernetes-fleet.io",
    version = "v1beta1",
    kind = "AppliedWork",
    plural = "appliedworks",
    category = "fleet",
    category = "fleet-placement",
    status = "AppliedWorkStatus",
    derive = "PartialEq",
    derive = "Default",
    crates(kube_core = "::kube_core")
)]
#[serde(rename_all = "camelCase")]
pub struct AppliedWorkSpec {
    /// Name of the Work.
    pub work_name: String,
    /// Namespace of the Work on the hub.
    pub work_namespace: String,
}

/// Inventory of applied objects.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedWorkStatus {
    /// Every object that was, or is about to be, applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_resources: Option<Vec<AppliedResourceMeta>>,
    /// Extension: the values of appliedVersion, joined with slashes. Statuses and messages name the version
    /// by this text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// Extension: the version on the cluster. It is recorded before the first object changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_version: Option<AppliedVersion>,
}

/// One object in the inventory.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedResourceMeta {
    /// Position among the manifests.
    #[schemars(transform = crate::raw::remove_integer_format)]
    pub ordinal: i32,
    /// API group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// API version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Plural name of the kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// Namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// UID on the member. Unset until applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
    /// Extension: whether Windlass created the object or took it over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// Extension: generation on the member after Windlass last applied the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Extension: digest of the manifest as last applied (hex SHA-256).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// Extension: whether other field managers have released the manifest's fields. Applies to objects that Windlass
    /// took over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manages_fields: Option<bool>,
    /// Extension: the first eight characters of the UID of the source object on the hub.
    #[serde(rename = "sourceUID", skip_serializing_if = "Option::is_none")]
    pub source_uid: Option<String>,
}

/// Whether Windlass created the object or took it over.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum Origin {
    /// Windlass created the object, and deletes it on removal.
    Created,
    /// The object already existed. On removal, Windlass releases it and does not delete it.
    Adopted,
}

/// Why placed objects are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovalMode {
    /// The placement was deleted, or no longer selects the cluster. Created objects are deleted, and adopted ones are
    /// released.
    Placement,
    /// The placement was deleted, and its deleteStrategy is Abandon. All objects stay, without an owner.
    Abandon,
    /// The cluster leaves the fleet. All objects stay, without an owner.
    Leave,
    /// The cluster leaves the fleet, and placed objects are removed as with [`Self::Placement`].
    Purge,
}

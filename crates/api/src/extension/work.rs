//! The further fields of an AppliedWork's status. An upgrade of the hub doesn't update a member's CRD, so the member may
//! drop any of them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedWorkExtension {
    /// Extension: the version on the cluster. It is recorded before the first object changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_version: Option<AppliedVersion>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedVersion {
    /// Digest of the desired state (hex SHA-256). Unset until everything is applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The objects on the hub that the version comes from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<AppliedRevision>,
    /// The placement has not finished taking over the objects of another one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub taking_over: bool,
    /// Identifies the cluster's counts of divided replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica_counts: Option<AppliedCounts>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedRevision {
    /// UID of the placement.
    #[serde(rename = "placementUID")]
    pub placement_uid: String,
    /// Number of the version.
    pub index: u64,
    /// The first eight digits of the version's hash.
    pub hash: String,
    /// The first eight characters of the binding's UID.
    #[serde(rename = "bindingUID")]
    pub binding_uid: String,
    /// Generation of the binding.
    pub binding_generation: i64,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedCounts {
    /// Serial number of the binding's counts.
    pub serial: u64,
    /// Short digest of the counts.
    pub digest: String,
    /// Short digest of the objects and the apply strategy.
    pub content_digest: String,
}

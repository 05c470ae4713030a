//! The versions in a placement's status, and the rollback between them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::version::VersionName;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionStatus {
    /// Number of the version.
    pub index: u64,
    #[serde(flatten)]
    pub name: VersionName,
    /// Number of clusters that have applied it, in whole or in part.
    pub clusters: u32,
    /// On how many of those it has started.
    pub started: u32,
    /// Number of other clusters on which its Pods may still run, because a later version has not started.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub remaining: u32,
    /// Its images after overrides, once for all clusters that have the same.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_sets: Vec<ImageSet>,
    /// Number of clusters whose images are not in imageSets.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unknown_images: u32,
}

impl VersionStatus {
    /// The version with this number in a placement's list.
    #[must_use]
    pub fn find(versions: &[Self], index: u64) -> Option<&Self> {
        versions.iter().find(|it| it.index == index)
    }
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
const fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImageSet {
    /// The name by which the status of a binding refers to these images.
    pub id: String,
    /// The images, sorted. `${MEMBER-CLUSTER-NAME}` stands for the name of each cluster.
    pub images: Vec<String>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RollbackStatus {
    /// Tells this rollback from others.
    pub id: String,
    /// Number of the version that a user has gone back to. Unset if a run has failed or was aborted, and
    /// takes each of its clusters back to what that had before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Number of selected clusters.
    pub selected: u32,
    /// How many of those have the target available, including those that never left it.
    pub back: u32,
    /// How many of those don't answer.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unreachable: u32,
    /// The version on the hub that the rollback takes from the clusters. Unset once the hub has another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undoes: Option<UndoneVersion>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UndoneVersion {
    /// Number of the version.
    pub index: u64,
    /// Digest of the resources and the overrides.
    pub digest: String,
}

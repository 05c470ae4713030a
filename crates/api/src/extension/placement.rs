//! The further fields of a placement's status.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlacementExtension {
    /// Extension: what this status has no entries for, while the condition StatusTruncated is True.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub omitted: Option<OmittedEntries>,
    /// Extension: index of the snapshot that the condition AutoRun reports as not rolled out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_resource_index: Option<u64>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OmittedEntries {
    /// Number of selected clusters without an entry.
    #[schemars(with = "u64")]
    pub clusters: usize,
    /// How many of those clusters are available. Unset if the placement is complete or only reports differences.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<u64>")]
    pub available: Option<usize>,
    /// Number of selected resources without an entry.
    #[schemars(with = "u64")]
    pub resources: usize,
}

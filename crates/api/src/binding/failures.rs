//! What a binding remembers about its failed objects from one version to the next.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Time, schema};

/// Maximum number of objects in a record.
pub const MAX_FAILURES: usize = 100;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailureRecord {
    /// Start of the digest of the version that the cluster has last reported on.
    pub version: String,
    /// The objects that are not applied or not available.
    #[schemars(length(max = MAX_FAILURES))]
    pub objects: Vec<RecordedFailure>,
    /// Since when only objects that had failed before are not available.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub only_old_since: Option<Time>,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecordedFailure {
    /// Start of the digest of the object's content, after overrides.
    pub content: String,
    /// Since when the object has not been available. Unset if it is refused, or has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::Time>")]
    pub waiting_since: Option<Time>,
    /// It had already failed with this content under the previous version.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub old: bool,
}

//! The version that an AppliedWork records, and its name.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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

const TAKING: &str = "taking";

/// The name of a version: `DIGEST/UID/INDEX/HASH/BINDING/GENERATION/taking/SERIAL.COUNTS.CONTENT`. A part that doesn't
/// apply is empty, or left out if no other follows. Users allow the hub to replace a version by this name.
impl fmt::Display for AppliedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = vec![self.digest.clone().unwrap_or_default()];
        if let Some(it) = &self.revision {
            parts.push(format!(
                "{}/{}/{}/{}/{}",
                it.placement_uid, it.index, it.hash, it.binding_uid, it.binding_generation
            ));
        }
        parts.extend(self.taking_over.then(|| TAKING.to_owned()));
        if let Some(it) = &self.replica_counts {
            parts.extend((!self.taking_over).then(String::new));
            parts.push(format!("{}.{}.{}", it.serial, it.digest, it.content_digest));
        }
        f.write_str(&parts.join("/"))
    }
}

impl AppliedVersion {
    /// The version with this name. If the index is missing or invalid, it has no revision.
    #[must_use]
    pub fn named(text: &str) -> Self {
        let mut parts = text.split('/');
        let [
            digest,
            placement,
            index,
            hash,
            binding,
            generation,
            taking,
            counts,
        ] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        Self {
            digest: (!digest.is_empty()).then(|| digest.to_owned()),
            revision: index.parse().ok().map(|index| AppliedRevision {
                placement_uid: placement.to_owned(),
                index,
                hash: hash.to_owned(),
                binding_uid: binding.to_owned(),
                binding_generation: generation.parse().unwrap_or_default(),
            }),
            taking_over: taking == TAKING,
            replica_counts: parse_counts(counts),
        }
    }
}

fn parse_counts(text: &str) -> Option<AppliedCounts> {
    let mut parts = text.split('.');
    Some(AppliedCounts {
        serial: parts.next()?.parse().ok()?,
        digest: parts.next()?.to_owned(),
        content_digest: parts.next()?.to_owned(),
    })
}

//! The record on an object that its placement has released, and may get back. Its field names are a storage format.

use std::collections::BTreeSet;

use kube::core::ObjectMeta;
use serde::{Deserialize, Serialize};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_render::manifest::ManifestId;
use windlass_render::revision::{Record, Revision};
use windlass_status::managed_fields::Fields;

/// What the AppliedWork and the managed fields said about an object before its release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ReleaseRecord {
    /// UID of the object, so that the record doesn't count for a copy.
    pub uid: String,
    /// The `status.digest` of the AppliedWork.
    pub version: String,
    /// Hash of the manifest that was applied last.
    pub spec_hash: Option<String>,
    /// The kinds of the objects that were released with it.
    pub kinds: BTreeSet<ReleasedKind>,
    /// Digest of the fields that others had set.
    pub others: String,
    /// The fields that the placement had applied.
    pub fields: Fields,
}

impl ReleaseRecord {
    /// The record of an object that no placement has applied since its release.
    pub fn read(metadata: &ObjectMeta) -> Option<Self> {
        let annotations = metadata.annotations.as_ref()?;
        let record: Self = serde_json::from_str(annotations.get(keys::RELEASED)?).ok()?;
        let is_applied = annotations.contains_key(labels::SPEC_HASH);
        (!is_applied && metadata.uid.as_ref() == Some(&record.uid)).then_some(record)
    }

    /// As [`Self::read`], if this placement has released the object.
    pub fn of(metadata: &ObjectMeta, placement_uid: &str) -> Option<Self> {
        let record = Self::read(metadata)?;
        (record.revision()?.placement_uid == placement_uid).then_some(record)
    }

    pub fn revision(&self) -> Option<Revision> {
        Record::parse(&self.version).revision
    }
}

/// A kind, as `GROUP/VERSION/KIND`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ReleasedKind(String);

impl ReleasedKind {
    pub fn of(id: &ManifestId) -> Self {
        Self(format!("{}/{}/{}", id.group, id.version, id.kind))
    }

    pub fn volume_claim() -> Self {
        Self("/v1/PersistentVolumeClaim".to_owned())
    }

    /// The kind as an identifier without a name.
    pub fn to_id(&self) -> ManifestId {
        let mut parts = self.0.split('/').map(str::to_owned);
        ManifestId {
            group: parts.next().unwrap_or_default(),
            version: parts.next().unwrap_or_default(),
            kind: parts.next().unwrap_or_default(),
            ..ManifestId::default()
        }
    }
}

//! The record on an object that its placement has released, and may get back. Its field names are a storage format.

use std::collections::BTreeSet;

use kube::core::ObjectMeta;
use serde::{Deserialize, Serialize};
use windlass_api::labels;
use windlass_api::registry::keys;
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::{Known, Record, Revision};
use windlass_status::managed_fields::Fields;

/// What the AppliedWork and the managed fields said about an object before its release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct ReleaseRecord {
    /// UID of the object, so that the record doesn't count for a copy.
    pub uid: String,
    /// The `status.digest` of the AppliedWork.
    pub version: String,
    /// Name of the AppliedWork. It follows from the placement's name.
    pub work: String,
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
    pub(crate) fn read(metadata: &ObjectMeta) -> Option<Self> {
        let annotations = metadata.annotations.as_ref()?;
        let record: Self = serde_json::from_str(annotations.get(keys::RELEASED)?).ok()?;
        let is_applied = annotations.contains_key(labels::SPEC_HASH);
        (!is_applied && metadata.uid.as_ref() == Some(&record.uid)).then_some(record)
    }

    /// As [`Self::read`], if this placement has released the object, or has succeeded the one that did.
    pub(crate) fn of(metadata: &ObjectMeta, placement: &Lineage) -> Option<Self> {
        let record = Self::read(metadata)?;
        (placement.has_released(&record) || placement.has_inherited(&record)).then_some(record)
    }

    pub(crate) fn revision(&self) -> Option<Revision> {
        Record::parse(&self.version).revision
    }
}

/// What shows that released objects are a placement's own.
#[derive(Default)]
pub(crate) struct Lineage {
    placement_uid: String,
    work: String,
    /// Hashes of its snapshots up to the desired one, except the latest. A cluster that waits for its turn gets the
    /// released version first.
    earlier: Vec<String>,
}

impl Lineage {
    pub(crate) fn new(work: &str, known: &Known) -> Self {
        let superseded = known.snapshots.iter().rev().skip(1);
        let earlier = superseded.filter(|(index, _)| **index <= known.wanted.index);
        Self {
            placement_uid: known.wanted.placement_uid.clone(),
            work: work.to_owned(),
            earlier: earlier.map(|(_, hash)| hash.clone()).collect(),
        }
    }

    pub(crate) fn has_released(&self, record: &ReleaseRecord) -> bool {
        record
            .revision()
            .is_some_and(|it| it.placement_uid == self.placement_uid)
    }

    /// Whether it has had the released version under the same name, and has moved on. A name alone proves nothing:
    /// another hub may use it for another app, and a hub that is being filled again lacks objects.
    fn has_inherited(&self, record: &ReleaseRecord) -> bool {
        let version = Record::parse(&record.version);
        let has_had = |it: Revision| {
            !it.hash.is_empty() && self.earlier.iter().any(|own| own.starts_with(&it.hash))
        };
        record.work == self.work
            && version.digest.is_some()
            && version.revision.is_some_and(has_had)
    }
}

/// A kind, as `GROUP/VERSION/KIND`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ReleasedKind(String);

impl ReleasedKind {
    pub(crate) fn of(id: &ManifestId) -> Self {
        Self(format!("{}/{}/{}", id.group, id.version, id.kind))
    }

    pub(crate) fn volume_claim() -> Self {
        Self("/v1/PersistentVolumeClaim".to_owned())
    }

    /// The kind as an identifier without a name.
    pub(crate) fn to_id(&self) -> ManifestId {
        let mut parts = self.0.split('/').map(str::to_owned);
        ManifestId {
            group: parts.next().unwrap_or_default(),
            version: parts.next().unwrap_or_default(),
            kind: parts.next().unwrap_or_default(),
            ..ManifestId::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use windlass_status::digest::Digest;

    use super::*;

    #[test]
    fn successor_inherits_only_a_complete_version_that_it_has_left_behind() {
        let mut known = Known::default();
        known
            .snapshots
            .extend((0..).zip(["a", "b", "c", "e"].map(str::to_owned)));
        let complete = Some(Digest::of_bytes(b""));
        for (what, wanted, work, hash, digest, expected) in [
            ("an earlier version", 1, "web-work", "a", complete, true),
            ("a part of it", 1, "web-work", "a", None, false),
            ("another name", 1, "db-work", "a", complete, false),
            ("the desired version", 1, "web-work", "b", complete, true),
            ("a later version", 1, "web-work", "c", complete, false),
            ("the latest version", 3, "web-work", "e", complete, false),
            ("an unknown version", 1, "web-work", "d", complete, false),
        ] {
            known.wanted.index = wanted;
            let revision = Revision {
                placement_uid: "old".into(),
                hash: hash.into(),
                ..Revision::default()
            };
            let record = ReleaseRecord {
                work: work.into(),
                version: Record::new(digest, &revision).to_string(),
                ..ReleaseRecord::default()
            };
            assert_eq!(
                Lineage::new("web-work", &known).has_inherited(&record),
                expected,
                "{what}"
            );
        }
    }
}

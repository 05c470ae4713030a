//! Records the placement and version in an AppliedWork, and decides whether the hub may replace that version.
//!
//! After a restore or a reinstall, the hub's state may be older than a cluster's. The hub must then neither roll the
//! cluster back nor delete objects that it does not know. So an AppliedWork records the placement's UID, and the index
//! and hash of its snapshot. Before the hub changes anything, [`judge`] compares them with the hub's snapshots.

use std::collections::BTreeMap;
use std::fmt;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use windlass_api::work::{AppliedCounts, AppliedRevision, AppliedVersion, AppliedWork};
use windlass_status::digest::Digest;

use crate::deletion::holds_data;
use crate::manifest::ManifestId;

/// How many characters of a snapshot's hash are recorded. This is enough to tell one placement's snapshots apart.
const HASH_DIGITS: usize = 8;
/// The maximum assumed clock skew between clusters. An AppliedWork without a recorded version belongs to another
/// placement if it predates the current placement by more than this.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(10);

/// A version of a placement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// UID of the placement.
    pub placement_uid: String,
    /// Index of the resource snapshot.
    pub index: u64,
    /// Hash of the resource snapshot.
    pub hash: String,
    /// UID of the binding.
    pub binding: String,
    /// Generation of the binding. It also increases when overrides or the apply strategy change.
    pub generation: i64,
}

impl Revision {
    /// Whether a recorded version came through another binding than the wanted one. A record without a binding fits any.
    #[must_use]
    pub fn is_of_other_binding(&self, wanted: &Self) -> bool {
        !wanted.binding.starts_with(&self.binding)
    }
}

/// What an AppliedWork records about the version on its cluster. Its text form is the `status.digest`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// Digest of the desired state that was applied completely.
    pub digest: Option<String>,
    /// The version on the cluster. `None` if the record has only a digest.
    pub revision: Option<Revision>,
    /// The placement is taking over existing objects, and has not finished yet.
    pub is_taking: bool,
}

impl Record {
    /// Creates a record, and shortens the snapshot's hash and the binding's UID.
    #[must_use]
    pub fn new(digest: Option<Digest>, revision: &Revision) -> Self {
        let mut revision = revision.clone();
        revision.hash.truncate(HASH_DIGITS);
        revision.binding.truncate(HASH_DIGITS);
        Self {
            digest: digest.map(|digest| digest.to_string()),
            revision: Some(revision),
            is_taking: false,
        }
    }

    /// Parses the `status.digest` of an AppliedWork. If the index is missing or invalid, the record has no revision.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self::of_version(AppliedVersion::named(text))
    }

    /// Reads the record of an AppliedWork. It is empty if there is none.
    #[must_use]
    pub fn read(work: &AppliedWork) -> Self {
        Self::of_version(version_of(work).unwrap_or_default())
    }

    fn of_version(version: AppliedVersion) -> Self {
        Self {
            digest: version.digest,
            revision: version.revision.map(|it| Revision {
                placement_uid: it.placement_uid,
                index: it.index,
                hash: it.hash,
                binding: it.binding_uid,
                generation: it.binding_generation,
            }),
            is_taking: version.taking_over,
        }
    }

    /// The stored form of this record. Only a record with a revision can have counts.
    #[must_use]
    pub fn into_version(self, counts: Option<&ReplicaCountsRevision>) -> AppliedVersion {
        AppliedVersion {
            digest: self.digest,
            revision: self.revision.map(|it| AppliedRevision {
                placement_uid: it.placement_uid,
                index: it.index,
                hash: it.hash,
                binding_uid: it.binding,
                binding_generation: it.generation,
            }),
            taking_over: self.is_taking,
            replica_counts: counts.cloned().map(|it| AppliedCounts {
                serial: it.serial,
                digest: it.counts,
                content_digest: it.content,
            }),
        }
    }

    /// Clears the binding's UID and generation, so that clusters with the same content have equal records.
    #[must_use]
    pub fn content(mut self) -> Self {
        if let Some(revision) = &mut self.revision {
            revision.binding.clear();
            revision.generation = 0;
        }
        self
    }
}

/// The version that an AppliedWork records.
#[must_use]
pub fn version_of(work: &AppliedWork) -> Option<AppliedVersion> {
    work.status.as_ref()?.applied_version.clone()
}

/// Records a version in an AppliedWork.
pub fn set_version(work: &mut AppliedWork, version: Option<AppliedVersion>) {
    let status = work.status.get_or_insert_default();
    // The name of an unchanged version must stay, because a user may have allowed the hub to replace exactly that.
    if version != status.applied_version {
        status.digest = version.as_ref().map(ToString::to_string);
        status.applied_version = version;
    }
}

/// The name of the version that an AppliedWork records.
#[must_use]
pub fn text_of(work: &AppliedWork) -> Option<&str> {
    work.status.as_ref()?.digest.as_deref()
}

/// Whether a removal has left nothing of the recorded version but its data.
#[must_use]
pub(crate) fn has_only_data(work: &AppliedWork) -> bool {
    let mut entries = work
        .status
        .iter()
        .flat_map(|it| it.applied_resources.iter().flatten());
    Record::read(work).digest.is_none()
        && entries.all(|entry| {
            let id = ManifestId {
                group: entry.group.clone().unwrap_or_default(),
                kind: entry.kind.clone().unwrap_or_default(),
                ..ManifestId::default()
            };
            holds_data(&id, &serde_json::Value::Null)
        })
}

/// The UID of the placement whose app an AppliedWork has, unless that is being deleted or only its data is left.
#[must_use]
pub fn running_placement_uid(work: &AppliedWork) -> Option<String> {
    let revision = Record::read(work).revision?;
    (work.metadata.deletion_timestamp.is_none() && !has_only_data(work))
        .then_some(revision.placement_uid)
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.clone().into_version(None).fmt(f)
    }
}

/// The counts of divided replicas in a record. Scaling changes neither a snapshot nor a binding's generation, so a
/// [`Revision`] does not show that the hub has lost it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaCountsRevision {
    /// The serial of the binding's shares.
    pub serial: u64,
    /// Identifies the counts.
    pub counts: String,
    /// Identifies the objects and the apply strategy. Unlike the digest, it is the same on a new hub.
    pub content: String,
}

impl ReplicaCountsRevision {
    /// Shortens the digests.
    #[must_use]
    pub fn new(serial: u64, counts: Digest, content: Digest) -> Self {
        let [mut counts, mut content] = [counts, content].map(|it| it.to_string());
        counts.truncate(HASH_DIGITS);
        content.truncate(2 * HASH_DIGITS);
        Self {
            serial,
            counts,
            content,
        }
    }

    /// The counts in the text of a record.
    #[must_use]
    pub fn of(record: &str) -> Option<AppliedCounts> {
        AppliedVersion::named(record).replica_counts
    }
}

/// The hub's knowledge of a placement, which [`judge`] compares with the record on a cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Known {
    /// The version that the cluster should have.
    pub wanted: Revision,
    /// Other digests of the same desired state. They exist because a snapshot's hash may have been computed in another
    /// way.
    pub equal: Vec<Digest>,
    /// Hashes of the placement's snapshots, by index.
    pub snapshots: BTreeMap<u64, String>,
    /// When the placement was created.
    #[serde(with = "time")]
    pub created: Option<Timestamp>,
    /// When the hub first reported a status for the cluster, if known.
    #[serde(with = "time")]
    pub reported: Option<Timestamp>,
    /// The record that a user has allowed the hub to replace.
    pub accepted: Option<String>,
    /// The record that last made the hub leave the cluster unchanged.
    pub kept: Option<String>,
}

/// Writes times as Kubernetes does.
mod time {
    use jiff::Timestamp;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use windlass_api::Time;

    #[expect(clippy::ref_option, reason = "serde passes a reference")]
    pub(super) fn serialize<S: Serializer>(
        time: &Option<Timestamp>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        time.map(Time).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Timestamp>, D::Error> {
        Ok(Option::<Time>::deserialize(from)?.map(|time| time.0))
    }
}

/// Whether the hub may change the existing objects of a placement on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The objects belong to this placement. Update them, and delete those that it no longer selects.
    Ours,
    /// The placement takes the objects over. Update them, but delete nothing.
    Taken,
    /// Leave the objects unchanged.
    Kept(Unknown),
}

/// Why the hub leaves a cluster unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unknown {
    /// The cluster has a version of this placement that the hub does not know.
    Version,
    /// The objects belong to another placement of this name.
    Placement,
}

/// Decides whether the hub may change the objects of an AppliedWork. The first matching row applies:
///
/// | the record | standing |
/// |---|---|
/// | nothing was applied yet | ours |
/// | exactly the record that a user has allowed the hub to replace | taken |
/// | the desired state, from another placement | taken |
/// | the desired state | ours |
/// | only the data of the desired snapshot, from another placement | taken |
/// | the record for which the cluster was left unchanged before | kept |
/// | another placement | kept |
/// | a later generation of the binding than the hub has, or the same one with another snapshot | kept |
/// | a snapshot that this placement has or had: the index is lower than the latest, and the hash matches if the snapshot still exists | ours |
/// | a later snapshot, or one with another hash | kept |
/// | no version, but a digest; the first report (or else the AppliedWork) is older than the placement | kept |
/// | the same without a digest: it belongs to another implementation | taken |
/// | a version of this placement that is still taking over earlier objects | taken |
/// | no version | ours |
///
/// With divided replicas, counts from a later state of the binding are an unknown version, and the same counts are the
/// desired state whatever their serial.
#[must_use]
pub fn judge(
    work: &AppliedWork,
    desired: Digest,
    known: &Known,
    counts: Option<&ReplicaCountsRevision>,
) -> Standing {
    let text = text_of(work);
    let mut version = version_of(work).unwrap_or_default();
    let counts = version.replica_counts.take().zip(counts);
    let record = Record::of_version(version);
    let entries = work
        .status
        .as_ref()
        .and_then(|s| s.applied_resources.as_ref());
    if entries.is_none_or(Vec::is_empty) && record.digest.is_none() {
        return Standing::Ours;
    }
    if text.is_some() && text == known.accepted.as_deref() {
        return Standing::Taken;
    }
    let is_foreign = match (&record.revision, known.reported) {
        (Some(revision), _) => revision.placement_uid != known.wanted.placement_uid,
        // Both timestamps come from the hub's clock, so there is no skew.
        (None, Some(reported)) => known.created.is_some_and(|created| reported < created),
        (None, None) => is_older_than_placement(work, known.created),
    };
    let has = |digest: &Digest| record.digest.as_deref().is_some_and(|text| digest.is(text));
    let has_content = record.digest.is_some()
        && counts
            .iter()
            .any(|(has, wanted)| has.content_digest == wanted.content);
    if has(&desired) || known.equal.iter().any(has) || has_content {
        return if is_foreign {
            Standing::Taken
        } else {
            Standing::Ours
        };
    }
    let was_kept = text.is_some() && text == known.kept.as_deref();
    match &record.revision {
        _ if is_foreign && record == Record::default() => Standing::Taken,
        Some(it)
            if is_foreign && known.wanted.hash.starts_with(&it.hash) && has_only_data(work) =>
        {
            Standing::Taken
        }
        _ if is_foreign => Standing::Kept(Unknown::Placement),
        Some(revision) if was_kept || !known.has_revision(revision) => {
            Standing::Kept(Unknown::Version)
        }
        Some(revision)
            if counts
                .iter()
                .any(|(has, wanted)| known.has_lost_counts(revision, has, wanted)) =>
        {
            Standing::Kept(Unknown::Version)
        }
        Some(_) if record.is_taking => Standing::Taken,
        _ => Standing::Ours,
    }
}

impl Known {
    fn has_binding_of(&self, revision: &Revision) -> bool {
        !revision.binding.is_empty() && self.wanted.binding.starts_with(&revision.binding)
    }

    /// Whether a restore has undone the recorded counts. A later generation may have started the serial again.
    fn has_lost_counts(
        &self,
        revision: &Revision,
        recorded: &AppliedCounts,
        wanted: &ReplicaCountsRevision,
    ) -> bool {
        self.has_binding_of(revision)
            && revision.generation >= self.wanted.generation
            && recorded.serial >= wanted.serial
            && recorded.digest != wanted.counts
    }

    /// Whether the placement has or had this version.
    #[must_use]
    pub fn has_revision(&self, revision: &Revision) -> bool {
        let same_binding = self.has_binding_of(revision);
        // One generation of a binding names one snapshot, so a restore has undone the generation in the record.
        let is_rewritten =
            revision.generation == self.wanted.generation && revision.index != self.wanted.index;
        if same_binding && (revision.generation > self.wanted.generation || is_rewritten) {
            return false;
        }
        let latest = self.snapshots.last_key_value().map(|(index, _)| *index);
        match self.snapshots.get(&revision.index) {
            Some(hash) => hash.starts_with(&revision.hash),
            // The hub deletes old snapshots, so a missing index is known unless it is above both the latest and the
            // desired one.
            None => Some(revision.index) <= latest || revision.index <= self.wanted.index,
        }
    }
}

fn is_older_than_placement(work: &AppliedWork, placement: Option<Timestamp>) -> bool {
    let created = work.metadata.creation_timestamp.as_ref();
    created
        .zip(placement)
        .is_some_and(|(created, placement)| placement.duration_since(created.0) > MAX_CLOCK_SKEW)
}

/// Reports that the hub left a cluster unchanged because it does not know the version there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Kept {
    /// Whether the version or the whole placement is unknown.
    pub why: Unknown,
    /// The record of the AppliedWork. To replace it, pass it in [`Known::accepted`].
    pub record: String,
}

#[cfg(test)]
mod tests;

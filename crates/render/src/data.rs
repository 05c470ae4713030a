//! What a cluster reports about a placement's data: which objects hold any, and which are retained.
//!
//! The apply engine makes the [`DataRecord`], and delivery stores it in the binding's annotation
//! `windlass.dev/data`. So it is also known while the cluster is away, and after a restore of the hub. The names of its
//! fields and variants are a storage format.

use std::time::Duration;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use windlass_api::collections::StableSort;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;

use crate::manifest::ManifestId;

/// The default of the hub's flag `--data-retention`.
pub const DEFAULT_RETENTION: Duration = Duration::from_hours(24);
/// The retention on a paused cluster. It ends after the last [`Timestamp`], so agents of any release keep the data.
pub const RETENTION_WHILE_PAUSED: Duration = Duration::from_hours(24 * 366 * 10_000);
/// The most objects in each list of a record.
pub const MAX_LISTED: usize = 200;
/// The longest record. All annotations of an object may have 256 KiB together.
const MAX_BYTES: usize = 128 * 1024;

/// How long an object stays if deleting it would delete a bound claim or a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataRetention {
    /// A person has asked for this very deletion, or the hub retains nothing.
    #[default]
    Off,
    /// The object stays for a while.
    #[serde(rename_all = "camelCase")]
    Limited {
        /// How long it stays.
        seconds: u64,
        /// A person has confirmed the deletion of the objects that were retained at this time.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        confirmed: Option<Timestamp>,
        /// The placement wanted the object again at this time, but no version has reached the cluster since. A
        /// retention that began earlier starts again.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        wanted: Option<Timestamp>,
    },
    /// The hub has chosen the removal by itself, or a tool has deleted the placement. The data is never deleted.
    Unlimited,
}

/// The claims and volumes that would be deleted with an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AffectedVolumes {
    /// There are none.
    #[default]
    None,
    /// There are only claims that have no volume yet.
    Unbound,
    /// There is a bound claim or a volume.
    Bound,
}

/// A placed object whose deletion would delete a claim or a volume on the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VolumeHolder {
    /// The object.
    pub id: ManifestId,
    /// What would be deleted with it.
    pub volumes: AffectedVolumes,
}

/// An object that is no longer placed, and stays for now because it holds data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RetainedObject {
    /// The object.
    pub id: ManifestId,
    /// When the cluster could first have deleted it.
    pub since: Timestamp,
    /// When it is deleted.
    pub until: Timestamp,
}

impl RetainedObject {
    /// Returns a message that names the object, its deadline, how to keep it, and how to delete it now.
    #[must_use]
    pub fn explain(&self) -> String {
        format!(
            "{}, which holds data and is retained until {}; {}",
            self.id,
            deadline_text(self.until),
            retention_advice(self.since)
        )
    }
}

/// The end of a retention, as it reads after "until" or "at".
#[must_use]
pub fn deadline_text(until: Timestamp) -> String {
    match until.as_second() == Timestamp::MAX.as_second() {
        true => "the end of the cluster's pause or later".to_owned(),
        false => format!("{until:.0}"),
    }
}

/// How to keep retained objects, and how to delete those that were retained at `since`.
#[must_use]
pub fn retention_advice(since: Timestamp) -> String {
    format!(
        "to keep it, place it there again, or annotate it on the cluster with {}=true; to delete it now, with its \
         data, annotate the placement with {}={since} {LASTING_HINT}",
        keys::KEEP,
        keys::DELETE_RETAINED
    )
}

/// What is left of a placement that is being removed from a cluster, if that concerns others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemainingObjectsState {
    /// Only retained objects, and what they need. For rollouts, the removal is done.
    Retained,
    /// A Namespace or CRD that holds objects of another placement, so that placement must not wait for this one.
    Shared,
}

/// What a cluster last reported about a placement's data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DataRecord {
    /// The objects of the placement's version that hold a claim or a volume, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holders: Vec<VolumeHolder>,
    /// Whether a claim or volume belongs to the placement. Those of another placement in its Namespace, and those that
    /// it holds only through a CRD, don't count.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_volumes: bool,
    /// The retained objects, sorted by deadline.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retained: Vec<RetainedObject>,
    /// What is left of a removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remains: Option<RemainingObjectsState>,
    /// The hub's `--data-retention`, for previews. Delivery sets it if there are holders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_seconds: Option<u64>,
}

impl DataRecord {
    /// The record on a binding; empty if it has none that this release can read.
    #[must_use]
    pub fn of(binding: &Binding) -> Self {
        let text = binding.annotations().get(keys::DATA);
        text.and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// The value of the annotation; none for an empty record.
    #[must_use]
    pub fn to_annotation(&self) -> Option<String> {
        (*self != Self::default()).then(|| serde_json::to_string(self).unwrap_or_default())
    }

    /// What would be deleted with an object, in any API version.
    #[must_use]
    pub fn volumes_of(&self, id: &ManifestId) -> AffectedVolumes {
        let id = id.any_version();
        let holder = self.holders.iter().find(|it| it.id.any_version() == id);
        holder.map_or(AffectedVolumes::None, |it| it.volumes)
    }
}

/// What one sync of the apply engine has learned about a placement's data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DataReport {
    /// None if the sync has not seen the cluster's claims.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holdings: Option<VolumeInventory>,
    /// None if the sync could not decide about every dropped object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped: Option<DroppedObjects>,
}

/// The claims and volumes of a placement, as in [`DataRecord`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VolumeInventory {
    /// See [`DataRecord::holders`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holders: Vec<VolumeHolder>,
    /// See [`DataRecord::has_volumes`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_volumes: bool,
}

/// What is left of the objects that a placement no longer places, as in [`DataRecord`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DroppedObjects {
    /// See [`DataRecord::retained`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retained: Vec<RetainedObject>,
    /// See [`DataRecord::remains`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remains: Option<RemainingObjectsState>,
}

impl DroppedObjects {
    /// Sorts the objects by deadline. If there are too many, it omits some in the middle: the first one is deleted
    /// next, and the last one says how to confirm the deletion of all.
    #[must_use]
    pub fn new(mut retained: Vec<RetainedObject>, remains: Option<RemainingObjectsState>) -> Self {
        retained.stable_sort_by(|a, b| (a.until, &a.id).cmp(&(b.until, &b.id)));
        if retained.len() > MAX_LISTED {
            retained.drain(MAX_LISTED - 1..retained.len() - 1);
        }
        Self { retained, remains }
    }
}

impl DataReport {
    /// The record after this report. What the sync has not seen stays as it was last seen.
    #[must_use]
    pub fn updated_record(&self, previous: &DataRecord, retention: Duration) -> DataRecord {
        let mut record = previous.clone();
        // An agent can write anything.
        if let Some(holdings) = &self.holdings {
            record.holders = holdings.holders.iter().take(MAX_LISTED).cloned().collect();
            record.has_volumes = holdings.has_volumes;
        }
        if let Some(dropped) = &self.dropped {
            record.retained = dropped.retained.iter().take(MAX_LISTED).cloned().collect();
            record.remains = dropped.remains;
        }
        while record
            .to_annotation()
            .is_some_and(|text| text.len() > MAX_BYTES)
        {
            match record.holders.len() {
                0 => record.retained.truncate(record.retained.len() / 2),
                holders => record.holders.truncate(holders / 2),
            }
        }
        record.retention_seconds = (!record.holders.is_empty()).then_some(retention.as_secs());
        record
    }
}

/// Whether a deleted binding only waits for the end of a retention. The app has left its cluster, so nothing waits for
/// such a binding, and no budget counts it.
#[must_use]
pub fn is_only_retaining_data(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_some()
        && DataRecord::of(binding).remains == Some(RemainingObjectsState::Retained)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn retained(second: i64) -> RetainedObject {
        let at = |second| Timestamp::from_second(second).unwrap();
        let id = ManifestId {
            kind: "PersistentVolumeClaim".to_owned(),
            name: "data".to_owned(),
            ..ManifestId::default()
        };
        let (since, until) = (at(second), at(second + 60));
        RetainedObject { id, since, until }
    }

    #[test]
    fn the_stored_form_of_a_record_is_stable() {
        let id = json!({"group": "", "version": "", "kind": "PersistentVolumeClaim", "namespace": null, "name": "data"});
        let stored = json!({
            "holders": [{"id": id, "volumes": "Bound"}],
            "hasVolumes": true,
            "retained": [{"id": id, "since": "1970-01-01T00:00:00Z", "until": "1970-01-01T00:01:00Z"}],
            "remains": "Retained",
            "retentionSeconds": 60,
        });
        let record: DataRecord = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(record.retained, [retained(0)]);
        assert_eq!(json!(record), stored);
        assert_eq!(DataRecord::default().to_annotation(), None);
    }

    #[test]
    fn a_report_changes_only_what_its_sync_has_seen() {
        let previous = DataRecord {
            has_volumes: true,
            retained: vec![retained(0)],
            ..DataRecord::default()
        };
        let after = |holdings, dropped| {
            let record =
                DataReport { holdings, dropped }.updated_record(&previous, DEFAULT_RETENTION);
            (record.has_volumes, record.retained.len())
        };
        assert_eq!(after(None, None), (true, 1));
        assert_eq!(after(Some(VolumeInventory::default()), None), (false, 1));
        assert_eq!(after(None, Some(DroppedObjects::default())), (true, 0));
    }

    #[test]
    fn a_long_list_keeps_its_first_and_its_last_deadline() {
        let listed = DroppedObjects::new((0..500).rev().map(retained).collect(), None).retained;
        assert_eq!(listed.len(), MAX_LISTED);
        assert_eq!(listed.first(), Some(&retained(0)));
        assert_eq!(listed.last(), Some(&retained(499)));
    }
}

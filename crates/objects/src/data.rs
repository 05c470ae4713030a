//! What a cluster reports about a placement's data: which objects hold any.
//!
//! The apply engine makes the [`DataRecord`], and delivery stores it in the binding's annotation
//! `windlass.dev/data`. So it is also known while the cluster is away, and after a restore of the hub. The names of its
//! fields and variants are a storage format.

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;

use crate::manifest::ManifestId;

/// The most objects in each list of a record.
pub const MAX_LISTED: usize = 200;
/// The longest record. All annotations of an object may have 256 KiB together.
const MAX_BYTES: usize = 128 * 1024;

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
    /// The bound claims and volumes that a removal with `--delete-data` may delete, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<ManifestId>,
    /// A removal waits for another placement's objects in a Namespace or CRD, so that placement must not wait for it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_placement: bool,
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
    /// None if the sync could not decide about every object of a removal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for_placement: Option<bool>,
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
    /// See [`DataRecord::claims`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<ManifestId>,
}

impl DataReport {
    /// The record after this report. What the sync has not seen stays as it was last seen.
    #[must_use]
    pub fn updated_record(&self, previous: &DataRecord) -> DataRecord {
        let mut record = previous.clone();
        // An agent can write anything.
        if let Some(holdings) = &self.holdings {
            record.holders = holdings.holders.iter().take(MAX_LISTED).cloned().collect();
            record.claims = holdings.claims.iter().take(MAX_LISTED).cloned().collect();
            record.has_volumes = holdings.has_volumes;
        }
        if let Some(waits) = self.waits_for_placement {
            record.waits_for_placement = waits;
        }
        while record
            .to_annotation()
            .is_some_and(|text| text.len() > MAX_BYTES)
        {
            record.holders.truncate(record.holders.len() / 2);
            record.claims.truncate(record.claims.len() / 2);
        }
        record
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_stored_form_of_a_record_is_stable() {
        let id = json!({"group": "", "version": "", "kind": "PersistentVolumeClaim", "namespace": null, "name": "data"});
        let stored = json!({
            "holders": [{"id": id, "volumes": "Bound"}],
            "hasVolumes": true,
            "claims": [id],
            "waitsForPlacement": true,
        });
        let record: DataRecord = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(json!(record), stored);
        assert_eq!(DataRecord::default().to_annotation(), None);
    }

    #[test]
    fn a_report_changes_only_what_its_sync_has_seen() {
        let previous = DataRecord {
            has_volumes: true,
            waits_for_placement: true,
            ..DataRecord::default()
        };
        let after = |holdings, waits_for_placement| {
            let report = DataReport {
                holdings,
                waits_for_placement,
            };
            let record = report.updated_record(&previous);
            (record.has_volumes, record.waits_for_placement)
        };
        assert_eq!(after(None, None), (true, true));
        assert_eq!(after(Some(VolumeInventory::default()), None), (false, true));
        assert_eq!(after(None, Some(false)), (true, false));
    }
}

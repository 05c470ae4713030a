//! How the status of an update run is stored (docs/development/design.md#size-of-an-update-run).
//!
//! A status that is too large for etcd has the entries of its clusters in `compressedClusters`: base64 of gzip of a
//! JSON list with one list of entries per stage, in the order of the fields. The stages then show the first of these
//! that fits, which readers ignore:
//!
//! 1. each cluster with its last condition; in a rollback, the forward stages have only names
//! 2. the names
//! 3. nothing

use std::io;

use schemars::Schema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{ClusterStatus, StageStatus, UpdateRunStatus, UpdateStrategySpec};
use crate::placement::ApplyStrategy;
use crate::raw::stored_size;
use crate::{Condition, gzip};

/// The largest status that is stored uncompressed, in bytes. Every run from a release without compression fits.
const PLAIN: usize = 1_500_000;
/// A compressed status keeps a readable summary of its clusters up to this size, in bytes.
const WITH_SUMMARY: usize = 1_300_000;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StoredRunStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    policy_snapshot_index_used: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    policy_observed_cluster_count: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_snapshot_index_used: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_strategy: Option<ApplyStrategy>,
    #[serde(skip_serializing_if = "Option::is_none")]
    staged_update_strategy_snapshot: Option<UpdateStrategySpec>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stages_status: Option<Vec<StageStatus>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    deletion_stage_status: Option<StageStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    conditions: Option<Vec<Condition>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    joined_clusters: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rollback_status: Option<Vec<StageStatus>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    compressed_clusters: Option<String>,
}

/// Adds the field that only the stored form has.
pub(super) fn add_compressed_field(schema: &mut Schema) {
    let description = "Extension: the entries of all clusters, if they are too large for one object. The stages then \
        show only a summary of them. The value is base64 of gzip of a JSON list with one list of entries per stage.";
    if let Some(properties) = schema.get_mut("properties") {
        properties["compressedClusters"] =
            json!({"type": ["string", "null"], "description": description});
    }
}

fn compress(entries: &[impl Serialize]) -> io::Result<String> {
    gzip::compress(&serde_json::to_vec(entries)?)
}

fn decompress_clusters(compressed: &str) -> Option<Vec<Vec<ClusterStatus>>> {
    serde_json::from_slice(&gzip::decompress(compressed)?).ok()
}

/// The bytes that these entries of stages take when they are compressed.
#[must_use]
pub fn compressed_size(entries: &[Vec<ClusterStatus>]) -> usize {
    compress(entries).map_or(usize::MAX >> 16, |text| text.len())
}

fn summarize_cluster(cluster: &ClusterStatus, with_condition: bool) -> ClusterStatus {
    let last = cluster.conditions.iter().flatten().next_back();
    ClusterStatus {
        cluster_name: cluster.cluster_name.clone(),
        conditions: last
            .filter(|_| with_condition)
            .map(|last| vec![last.clone()]),
        ..ClusterStatus::default()
    }
}

impl StoredRunStatus {
    fn stages(&mut self) -> impl Iterator<Item = &mut StageStatus> {
        let forward = self.stages_status.iter_mut().flatten();
        let back = self.rollback_status.iter_mut().flatten();
        forward.chain(&mut self.deletion_stage_status).chain(back)
    }

    fn compress(&mut self) {
        let entries: Vec<_> = self.stages().map(|stage| &stage.clusters).collect();
        // Without compression, the API server rejects the status, and that error is reported.
        let Ok(compressed) = compress(&entries) else {
            return;
        };
        self.compressed_clusters = Some(compressed);
        let stages = self.stages().count();
        let current = self.rollback_status.as_ref().map_or(stages, Vec::len);
        for with_conditions in [current, 0] {
            for (at, stage) in self.stages().enumerate() {
                for cluster in &mut stage.clusters {
                    *cluster = summarize_cluster(cluster, at + with_conditions >= stages);
                }
            }
            if stored_size(self) <= WITH_SUMMARY {
                return;
            }
        }
        self.stages().for_each(|stage| stage.clusters.clear());
    }
}

impl From<UpdateRunStatus> for StoredRunStatus {
    fn from(status: UpdateRunStatus) -> Self {
        let mut stored = Self {
            policy_snapshot_index_used: status.policy_snapshot_index_used,
            policy_observed_cluster_count: status.policy_observed_cluster_count,
            resource_snapshot_index_used: status.resource_snapshot_index_used,
            applied_strategy: status.applied_strategy,
            staged_update_strategy_snapshot: status.strategy_snapshot,
            stages_status: status.stages_status,
            deletion_stage_status: status.deletion_stage_status,
            conditions: status.conditions,
            blocked: status.blocked,
            joined_clusters: status.joined_clusters,
            rollback_status: status.rollback_status,
            compressed_clusters: None,
        };
        if stored_size(&stored) > PLAIN {
            stored.compress();
        }
        stored
    }
}

impl TryFrom<StoredRunStatus> for UpdateRunStatus {
    type Error = &'static str;

    fn try_from(mut stored: StoredRunStatus) -> Result<Self, Self::Error> {
        if let Some(compressed) = stored.compressed_clusters.take() {
            let entries = decompress_clusters(&compressed)
                .filter(|entries| entries.len() == stored.stages().count())
                .ok_or("compressedClusters does not contain the clusters of these stages")?;
            for (stage, clusters) in stored.stages().zip(entries) {
                stage.clusters = clusters;
            }
        }
        Ok(Self {
            policy_snapshot_index_used: stored.policy_snapshot_index_used,
            policy_observed_cluster_count: stored.policy_observed_cluster_count,
            resource_snapshot_index_used: stored.resource_snapshot_index_used,
            applied_strategy: stored.applied_strategy,
            strategy_snapshot: stored.staged_update_strategy_snapshot,
            stages_status: stored.stages_status,
            deletion_stage_status: stored.deletion_stage_status,
            conditions: stored.conditions,
            blocked: stored.blocked,
            joined_clusters: stored.joined_clusters,
            rollback_status: stored.rollback_status,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn status(clusters: usize, name_length: usize, rolls_back: bool) -> UpdateRunStatus {
        let condition = |type_: &str| {
            json!({"type": type_, "status": "True", "reason": format!("ClusterUpdating{type_}"), "message": "",
                "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let cluster = |number| {
            json!({"clusterName": format!("{number:0name_length$}"),
                "previous": {"resourceSnapshotName": "web-0-snapshot"},
                "conditions": [condition("Started"), condition("Succeeded")]})
        };
        let stages =
            json!([{"stageName": "a", "clusters": Vec::from_iter((0..clusters).map(cluster))}]);
        let back = rolls_back.then_some(&stages);
        serde_json::from_value(json!({"stagesStatus": stages, "rollbackStatus": back})).unwrap()
    }

    #[test]
    fn large_status_is_compressed_and_reads_back_unchanged() {
        for (clusters, name_length, rolls_back, is_compressed, conditions) in [
            (2_500, 10, false, false, [2, 0]),
            (1_300, 10, true, false, [2, 2]),
            (4_000, 10, false, true, [1, 0]),
            (4_000, 10, true, true, [0, 1]),
            (4_000, 63, true, true, [0, 0]),
        ] {
            let status = status(clusters, name_length, rolls_back);
            let stored = serde_json::to_value(&status).unwrap();
            let shown = ["stagesStatus", "rollbackStatus"].map(|field| {
                let first = &stored[field][0]["clusters"][0];
                first["conditions"].as_array().map_or(0, Vec::len)
            });
            let listed = stored["stagesStatus"][0]["clusters"]
                .as_array()
                .unwrap()
                .len();
            let found = (stored.get("compressedClusters").is_some(), shown, listed);
            assert_eq!(found, (is_compressed, conditions, clusters));
            assert!(stored_size(&stored) <= PLAIN);
            assert!(serde_json::from_value::<UpdateRunStatus>(stored).unwrap() == status);
        }
    }

    #[test]
    fn damaged_compressed_clusters_make_a_status_unreadable() {
        let two_stages = compress(&[json!([]), json!([])]).unwrap();
        for compressed in ["", "not base64", "AAAA", &two_stages] {
            let stored: Value = json!({"stagesStatus": [{"stageName": "a", "clusters": []}],
                "compressedClusters": compressed});
            assert!(serde_json::from_value::<UpdateRunStatus>(stored).is_err());
        }
    }
}

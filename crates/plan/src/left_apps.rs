//! Where a PickN placement had data when it was deleted. Its successor picks those clusters first; elsewhere,
//! it would start with empty claims.
//!
//! The record is on the MemberCluster, because it must outlive the placement and precede the successor's first pick. It
//! names an app by its objects, which keep their names in a rename.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::binding::BindingState;
use windlass_api::gitops::{GitOpsTool, SyncUnit};
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementType;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_objects::data::{AffectedVolumes, DataRecord};
use windlass_objects::deletion::{is_container, is_workload};
use windlass_objects::volumes::is_volume;
use windlass_status::defaults::placement_type;

use crate::catalog::Catalog;
use crate::cluster::is_cordoned;
use crate::record::FAILED_OVER;
use crate::removal::deleted_placement::short_hash;

/// How many objects of one app are recorded.
const MAX_OF_APP: usize = 20;
/// How many objects one cluster records. The oldest entries go first.
const MAX_OF_CLUSTER: usize = 400;

/// For how long a successor's pick passes a cordon.
const RECENT_SECONDS: u64 = 24 * 3600;

/// The second in which a placement was deleted, by the hash of an object's name.
type Record = BTreeMap<String, i64>;

/// The hashes of the names of an app's workloads, custom resources and volumes.
pub struct AppIdentity(BTreeSet<String>);

impl AppIdentity {
    #[must_use]
    pub fn of(version: &Catalog) -> Self {
        let ids = version.ids().filter(|id| version.places(id));
        let core = ids.filter(|id| is_workload(id) || is_volume(id));
        Self(core.map(short_hash).collect())
    }

    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }

    /// The cluster with this app in its record; none if it has that already.
    #[must_use]
    pub fn recorded_on(&self, cluster: &MemberCluster, second: i64) -> Option<MemberCluster> {
        let before = record_of(cluster);
        let mut record = before.clone();
        record.extend(
            self.0
                .iter()
                .take(MAX_OF_APP)
                .map(|it| (it.clone(), second)),
        );
        let mut entries = Vec::from_iter(record.clone());
        entries.sort_by_cached_key(|(_, second)| std::cmp::Reverse(*second));
        for (hash, _) in entries.iter().skip(MAX_OF_CLUSTER) {
            record.remove(hash);
        }
        (record != before).then(|| {
            let mut changed = cluster.clone();
            let text = json!(record).to_string();
            changed
                .annotations_mut()
                .insert(keys::LEFT_APPS.to_owned(), text);
            changed
        })
    }

    /// The clusters on which the app's last deletion has left data. It may have moved since an earlier one. A pick of
    /// these passes a cordon, and nothing reports the data's deletion. So an old record yields to a cordon.
    #[must_use]
    pub fn clusters_in(&self, clusters: &[Arc<MemberCluster>], now: Timestamp) -> BTreeSet<String> {
        let mut by_second = BTreeMap::<i64, BTreeSet<String>>::new();
        for cluster in clusters {
            let record = record_of(cluster);
            if let Some(second) = self.0.iter().filter_map(|it| record.get(it)).max() {
                let is_old = now.as_second().abs_diff(*second) > RECENT_SECONDS;
                let name = (!is_old || !is_cordoned(cluster)).then(|| cluster.name_any());
                by_second.entry(*second).or_default().extend(name);
            }
        }
        by_second.into_values().next_back().unwrap_or_default()
    }
}

fn record_of(cluster: &MemberCluster) -> Record {
    let text = cluster.annotations().get(keys::LEFT_APPS);
    text.and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

/// Whether another placement with the same policy could pick other clusters.
#[must_use]
pub fn picks_some(placement: &Placement) -> bool {
    placement_type(placement.spec.policy.as_ref()) == PlacementType::PickN
}

/// Whether a binding's cluster has reported data of its app, and has not been given up.
#[must_use]
pub fn has_data(binding: &Binding) -> bool {
    let record = DataRecord::of(binding);
    let mut holders = record.holders.iter();
    let has_volumes = record.has_volumes
        || holders.any(|it| it.volumes == AffectedVolumes::Bound && !is_container(&it.id));
    has_volumes && binding.spec.state != BindingState::Unscheduled && !FAILED_OVER.is_set(binding)
}

/// Whether `new` may be replacing `old`, so that no cluster has the record yet. With another policy, `new`
/// may be meant to run beside `old`.
#[must_use]
pub fn may_replace(new: &Placement, old: &Placement) -> bool {
    let metadata = &old.metadata;
    let is_managed =
        GitOpsTool::of(metadata).is_some() || SyncUnit::presumed_application(metadata).is_some();
    picks_some(old)
        && new.metadata.namespace == metadata.namespace
        && new.metadata.name != metadata.name
        && (metadata.deletion_timestamp.is_some()
            || is_managed && new.spec.policy == old.spec.policy)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(names: impl IntoIterator<Item = usize>) -> AppIdentity {
        AppIdentity(names.into_iter().map(|it| it.to_string()).collect())
    }

    fn cluster(name: &str) -> MemberCluster {
        let mut cluster = MemberCluster::default();
        cluster.metadata.name = Some(name.to_owned());
        cluster
    }

    #[test]
    fn only_the_last_deletion_of_an_app_counts() {
        let all = [("a", 1, 10), ("b", 1, 20), ("c", 1, 20), ("d", 2, 30)]
            .map(|(name, id, second)| app([id]).recorded_on(&cluster(name), second).unwrap())
            .map(Arc::new);
        for (names, expected) in [([1, 3], "b c"), ([2, 3], "d"), ([3, 4], "")] {
            let found = Vec::from_iter(app(names).clusters_in(&all, Timestamp::UNIX_EPOCH));
            assert_eq!(found.join(" "), expected, "{names:?}");
        }
        assert!(app([2]).recorded_on(&all[3], 30).is_none());
    }

    #[test]
    fn an_old_record_yields_to_a_cordon() {
        let mut cordoned = app([1]).recorded_on(&cluster("a"), 0).unwrap();
        let taints =
            json!([{"key": "cordon-key", "value": "cordon-value", "effect": "NoSchedule"}]);
        cordoned.spec.taints = serde_json::from_value(taints).unwrap();
        let all = [Arc::new(cordoned)];
        let found = [23, 25].map(|hours| {
            let now = Timestamp::from_second(hours * 3600).unwrap();
            app([1]).clusters_in(&all, now).len()
        });
        assert_eq!(found, [1, 0]);
    }

    #[test]
    fn a_full_record_loses_its_oldest_entry() {
        let mut full = cluster("a");
        for id in 0..=MAX_OF_CLUSTER {
            full = app([id])
                .recorded_on(&full, id.try_into().unwrap())
                .unwrap();
        }
        let all = [Arc::new(full)];
        assert_eq!(
            [0, 1].map(|id| app([id]).clusters_in(&all, Timestamp::UNIX_EPOCH).len()),
            [0, 1]
        );
    }
}

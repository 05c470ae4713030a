//! Marks the entries of clusters that don't answer. Their other conditions are their last report.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::conditions::Status;
use windlass_api::member::MemberCluster;
use windlass_api::placement::PerClusterPlacementStatus;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, Time};
use windlass_status::conditions::{find, status};

use crate::cluster;

/// Since when each cluster has been unreachable, by name.
pub type Unreachable<'a> = BTreeMap<&'a str, Timestamp>;

/// When a cluster's condition Healthy stopped being True. The stored status decides, not the hub's connections, so
/// that a restart changes no status.
#[must_use]
pub fn unreachable_since(cluster: &MemberCluster) -> Option<Timestamp> {
    let conditions = cluster.status.as_ref()?.conditions.as_deref()?;
    let healthy = find(conditions, condition_types::HEALTHY)?;
    (status(healthy) != Status::True).then_some(healthy.last_transition_time.0)
}

/// The clusters that are unreachable.
#[must_use]
pub fn unreachable(clusters: &[Arc<MemberCluster>]) -> Unreachable<'_> {
    let clusters = clusters.iter();
    let found = clusters.filter_map(|cluster| {
        Some((
            cluster.metadata.name.as_deref()?,
            unreachable_since(cluster)?,
        ))
    });
    found.collect()
}

/// Marks an entry if its cluster is unreachable.
pub fn mark(entry: &mut PerClusterPlacementStatus, unreachable: &Unreachable<'_>, generation: i64) {
    let name = entry.cluster_name.as_deref().unwrap_or_default();
    let Some(since) = unreachable.get(name).filter(|_| mark_of(entry).is_none()) else {
        return;
    };
    let message = format!("Cluster {name} has been unreachable since {since}");
    let mark = Condition {
        type_: condition_types::REACHABLE.to_owned(),
        status: Status::False.as_str().to_owned(),
        reason: reasons::CLUSTER_UNREACHABLE.to_owned(),
        message,
        observed_generation: Some(generation),
        last_transition_time: Time(*since),
    };
    cluster::insert_extra_condition(entry, mark);
}

/// The condition that says that an entry's cluster is unreachable.
#[must_use]
pub fn mark_of(entry: &PerClusterPlacementStatus) -> Option<&Condition> {
    find(entry.conditions.as_deref()?, condition_types::REACHABLE)
}

//! Finds the clusters that keep a version unknown to the hub, from the status of their bindings.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::registry::condition_types::VERSION_KEPT;
use windlass_api::scoped::Binding;
use windlass_frontend::suggest;
use windlass_objects::revision::{Record, ReplicaCountsRevision, Revision};
use windlass_plan::binding_status::kept::kept_record;
use windlass_plan::owner::{named_by, placement_of};
use windlass_status::conditions::find;

/// A cluster that keeps a placement version that the hub does not know.
#[derive(Clone)]
pub struct ClusterKeptVersion {
    pub placement: ObjectKey,
    pub binding: Binding,
    /// The cluster's record of its version.
    pub record: String,
}

impl ClusterKeptVersion {
    /// Returns `None` unless the binding reports a kept version.
    pub fn of(binding: Binding) -> Option<Self> {
        Some(Self {
            placement: placement_of(&binding)?,
            record: kept_record(&binding)?.to_owned(),
            binding,
        })
    }

    pub fn cluster(&self) -> &str {
        &self.binding.spec.target_cluster
    }

    /// The version that the cluster has.
    pub fn revision(&self) -> Option<Revision> {
        Record::parse(&self.record).revision
    }

    /// The record without what differs between clusters that have the same content.
    pub(crate) fn content_record(&self) -> Record {
        Record::parse(&self.record).content()
    }

    /// The reason of the `VersionKept` condition.
    pub fn reason(&self) -> &str {
        let status = self.binding.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_deref());
        conditions
            .and_then(|conditions| find(conditions, VERSION_KEPT))
            .map_or("", |condition| &condition.reason)
    }
}

/// Picks the cluster to restore from. All clusters must keep the same content.
///
/// # Errors
/// The clusters have different versions, or overrides made their objects differ.
pub(crate) fn choose_source_cluster<'a>(
    kept: &[&'a ClusterKeptVersion],
) -> Result<&'a ClusterKeptVersion, String> {
    let (first, rest) = kept
        .split_first()
        .ok_or_else(|| "no cluster keeps a version".to_owned())?;
    // Shares of divided replicas differ by design.
    let is_share = |it: &ClusterKeptVersion| {
        ReplicaCountsRevision::of(&it.record).is_some()
            && it.content_record().digest.is_some()
            && named_by(&it.binding.spec).is_empty()
    };
    let differs = |other: &ClusterKeptVersion| match is_share(first) && is_share(other) {
        true => other.content_record().revision != first.content_record().revision,
        false => other.content_record() != first.content_record(),
    };
    let Some(other) = rest.iter().find(|other| differs(other)) else {
        return Ok(first);
    };
    let placement = &first.placement;
    let (one, another) = (
        first.content_record().revision,
        other.content_record().revision,
    );
    if one.is_some() && one == another {
        return Err(format!(
            "clusters {} and {} have the same version of placement {placement}, but divided replicas or overrides \
             made them differ, so the hub can't restore the originals from them. On the hub, apply the objects that \
             placement {placement} selects, and its overrides; then: windlass recover {placement} --accept hub{}",
            first.cluster(),
            other.cluster(),
            suggest::flags()
        ));
    }
    let named: Vec<String> = kept
        .iter()
        .map(|kept| match kept.revision() {
            Some(revision) => format!("{} ({})", kept.cluster(), revision.index),
            None => kept.cluster().to_owned(),
        })
        .collect();
    Err(format!(
        "clusters keep different versions of placement {placement}: {}; choose one with --cluster NAME",
        named.join(", ")
    ))
}

/// The kind and name of a binding, for error messages.
pub(crate) fn binding_kind_and_name(binding: &Binding) -> String {
    format!("{} {}", binding.kind_text(), binding.name_any())
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    /// A cluster that keeps the version in `record`.
    pub(crate) fn kept(cluster: &str, record: &str, reason: &str) -> ClusterKeptVersion {
        let binding = serde_json::from_value(json!({
            "metadata": {"name": "web", "labels": {"kubernetes-fleet.io/parent-CRP": "web"}},
            "spec": {"state": "Bound", "resourceSnapshotName": "web-3-snapshot", "targetCluster": cluster,
                "schedulingPolicySnapshotName": "web-0",
                "clusterDecision": {"clusterName": cluster, "selected": true, "reason": ""}},
            "status": {"keptVersion": record, "conditions": [{"type": "VersionKept", "status": "True", "reason": reason,
                "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
        }));
        let mut binding: Binding = binding.unwrap();
        windlass_migrate::upgrade(&mut binding);
        ClusterKeptVersion::of(binding).unwrap()
    }

    #[test]
    fn restore_requires_the_same_version_on_all_clusters() {
        let rows = [
            (vec!["d/u/5/h", "d/u/5/h"], Ok("a")),
            (vec!["d/u/5/h"], Ok("a")),
            (
                vec!["d/u/5/h", "e/u/6/i"],
                Err("a (5), b (6); choose one with --cluster"),
            ),
            (
                vec!["d/u/5/h", "e/u/5/h"],
                Err("overrides made them differ"),
            ),
            (vec!["d", "e"], Err("a, b; choose one with --cluster")),
            (vec![], Err("no cluster")),
        ];
        for (records, expected) in rows {
            let all: Vec<ClusterKeptVersion> = records
                .iter()
                .zip(["a", "b"])
                .map(|(record, cluster)| kept(cluster, record, "UnknownVersion"))
                .collect();
            let all: Vec<&ClusterKeptVersion> = all.iter().collect();
            match (choose_source_cluster(&all), expected) {
                (Ok(kept), Ok(cluster)) => assert_eq!(kept.cluster(), cluster),
                (Err(why), Err(words)) => assert!(why.contains(words), "{why}"),
                (other, _) => panic!("{records:?}: {:?}", other.map(ClusterKeptVersion::cluster)),
            }
        }
    }
}

//! Which clusters keep a version that the hub does not know, by the statuses of their bindings.

use kube::{Api, Client, ResourceExt};
use windlass_api::collections::StableSort;
use windlass_api::scoped::{Binding, Scope};
use windlass_api::text::natural;
use windlass_api::{ObjectKey, labels};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::{self, Found};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::binding_status::kept::{VERSION_KEPT, kept_record};
use windlass_plan::owner::placement_of;
use windlass_render::revision::{Record, Revision};
use windlass_status::conditions::find;

use super::Of;
use crate::cli::{Failure, api_failure};
use crate::same_hub;
use crate::table::by_key;

/// A cluster that keeps a version of a placement.
#[derive(Clone)]
pub struct Kept {
    /// The placement.
    pub placement: ObjectKey,
    /// The binding that stands for it on the cluster.
    pub binding: Binding,
    /// What the cluster records of the version that it has.
    pub record: String,
}

impl Kept {
    /// What a binding says.
    pub fn of(binding: Binding) -> Option<Self> {
        Some(Self {
            placement: placement_of(&binding)?,
            record: kept_record(&binding)?.to_owned(),
            binding,
        })
    }

    /// The cluster.
    pub fn cluster(&self) -> &str {
        &self.binding.spec.target_cluster
    }

    /// The version that the cluster has.
    pub fn revision(&self) -> Option<Revision> {
        Record::parse(&self.record).revision
    }

    fn content(&self) -> Record {
        Record::parse(&self.record).content()
    }

    /// Why the hub does not know it.
    pub fn reason(&self) -> &str {
        let status = self.binding.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_deref());
        conditions
            .and_then(|conditions| find(conditions, VERSION_KEPT))
            .map_or("", |condition| &condition.reason)
    }
}

/// The bindings of the chosen placements, for all clusters.
pub async fn bindings(hub: &Client, of: &Of) -> Result<Found<Binding>, Failure> {
    let scopes: &[Scope] = match (&of.placement, of.namespace.as_str()) {
        (None, "") => &Scope::BOTH,
        (_, namespace) => &[Scope::of_namespace(Some(namespace))],
    };
    let label = of.placement.as_ref();
    let label = label.map(|placement| format!("{}={}", labels::PARENT_PLACEMENT, placement.name));
    let mut all = Found::default();
    for scope in scopes {
        let api: Api<Binding> = match of.namespace.as_str() {
            "" => Api::all_with(hub.clone(), scope),
            namespace => api_in(hub.clone(), namespace),
        };
        let found = once::list(&api, label.as_deref())
            .await
            .map_err(|error| match error {
                ApiError::NotFound(_) => {
                    let install = same_hub::install_crds();
                    format!(
                        "this API server has no placement kinds; to install them, run: {install}"
                    )
                    .into()
                }
                error => api_failure("reading the bindings", &error),
            })?;
        all.extend(found);
    }
    Ok(all)
}

/// The chosen clusters that keep something, by placement and name.
pub fn among(bindings: Vec<Binding>, of: &Of) -> Vec<Kept> {
    let mut all: Vec<Kept> = bindings.into_iter().filter_map(Kept::of).collect();
    let wanted = of.cluster.as_deref();
    all.retain(|kept| wanted.is_none_or(|name| kept.cluster() == name));
    all.stable_sort_by_key(|kept| (by_key(&kept.placement), natural(kept.cluster())));
    all
}

/// One cluster of a placement whose version can count for all that are listed.
///
/// # Errors
/// When they have different ones, or overrides made them differ.
pub fn choose<'a>(kept: &[&'a Kept]) -> Result<&'a Kept, String> {
    let (first, rest) = kept
        .split_first()
        .ok_or_else(|| "no cluster keeps a version".to_owned())?;
    let Some(other) = rest.iter().find(|other| other.content() != first.content()) else {
        return Ok(first);
    };
    let placement = &first.placement;
    let (one, another) = (first.content().revision, other.content().revision);
    if one.is_some() && one == another {
        return Err(format!(
            "clusters {} and {} have the same version of placement {placement}, but overrides made them differ, so \
             the hub can't restore the originals from them. On the hub, apply the objects that placement {placement} \
             selects, and its overrides; then: windlass recover {placement} --accept hub{}",
            first.cluster(),
            other.cluster(),
            same_hub::flags()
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

/// The name of a binding, for messages of errors.
pub fn name_of(binding: &Binding) -> String {
    format!("{} {}", binding.kind_text(), binding.name_any())
}

#[cfg(test)]
pub mod tests {
    use serde_json::json;

    use super::*;

    /// A cluster that keeps what it records so.
    pub fn kept(cluster: &str, record: &str, reason: &str) -> Kept {
        let message = format!("The cluster keeps what it records as {record}");
        let binding = serde_json::from_value(json!({
            "metadata": {"name": "web", "labels": {"kubernetes-fleet.io/parent-CRP": "web"}},
            "spec": {"state": "Bound", "resourceSnapshotName": "web-3-snapshot", "targetCluster": cluster,
                "schedulingPolicySnapshotName": "web-0",
                "clusterDecision": {"clusterName": cluster, "selected": true, "reason": ""}},
            "status": {"conditions": [{"type": "VersionKept", "status": "True", "reason": reason, "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
        }));
        Kept::of(binding.unwrap()).unwrap()
    }

    #[test]
    fn whose_version_counts() {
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
            let all: Vec<Kept> = records
                .iter()
                .zip(["a", "b"])
                .map(|(record, cluster)| kept(cluster, record, "UnknownVersion"))
                .collect();
            let all: Vec<&Kept> = all.iter().collect();
            match (choose(&all), expected) {
                (Ok(kept), Ok(cluster)) => assert_eq!(kept.cluster(), cluster),
                (Err(why), Err(words)) => assert!(why.contains(words), "{why}"),
                (other, _) => panic!("{records:?}: {:?}", other.map(Kept::cluster)),
            }
        }
    }
}

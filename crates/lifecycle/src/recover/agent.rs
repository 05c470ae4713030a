//! Reads the version of a placement from its Works on the hub, for a cluster where KubeFleet's agent has applied it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_hub::secret_values;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::{ValuesSecret, first_with_references};
use windlass_plan::works::packs;

use super::compare::{Differences, LiveObject, diff_against_live};
use crate::restore::kept::ClusterKeptVersion;
use crate::restore::works;

/// Whether the hub has written the Works for the Windlass agent. Reading the manifests reports a failed request.
pub(crate) async fn has_desired_state(hub: &Client, kept: &ClusterKeptVersion) -> bool {
    let found = works::list_for_cluster(hub, &kept.placement, kept.cluster()).await;
    found.is_ok_and(|works| works::have_desired_state(&works))
}

/// The manifests in the Works of a placement for a cluster.
///
/// # Errors
/// The Works can't be listed or read.
pub(crate) async fn read_work_manifests(
    hub: &Client,
    kept: &ClusterKeptVersion,
) -> Result<Vec<Value>, String> {
    let works = works::list_for_cluster(hub, &kept.placement, kept.cluster()).await?;
    let mut all = Vec::new();
    for work in works {
        let (name, from) = (
            work.name_any(),
            ValuesSecret::of_work(&ObjectKey::of(&work)),
        );
        let objects = packs::objects_of(work);
        let mut objects =
            objects.ok_or_else(|| format!("the objects in Work {name} can't be read"))?;
        let revealed = secret_values::reveal(hub, &from, &mut objects).await;
        revealed
            .map_err(|error| format!("reading Secret {} failed: {}", from.key, error.message()))?;
        if let Some(object) = first_with_references(&objects) {
            return Err(format!(
                "the values of {object} are missing in Secret {}, or you may not read it",
                from.key
            ));
        }
        all.extend(objects);
    }
    Ok(all)
}

/// Compares the hub's version with the manifests in the Works.
pub(crate) async fn compare_with_works(
    hub: &Client,
    kept: &ClusterKeptVersion,
    wanted: &[Arc<Manifest>],
) -> Result<Differences, String> {
    let objects = read_work_manifests(hub, kept).await?;
    let mut had = BTreeMap::new();
    for object in objects {
        let Ok(live) = serde_json::from_value(object.clone()) else {
            continue;
        };
        let id = Manifest::of_snapshot(object.clone()).id;
        let applied = Some(object);
        had.insert(id, LiveObject { live, applied });
    }
    let names: Vec<_> = had.keys().cloned().collect();
    let mut found = diff_against_live(wanted, &names, &had);
    found.deleted = std::mem::take(&mut found.released);
    Ok(found)
}

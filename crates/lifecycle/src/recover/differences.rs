//! Finds the changes that the hub's version would make on each cluster. The results contain paths, never values.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::Client;
use tokio::sync::Semaphore;
use windlass_api::work::AppliedWork;
use windlass_api::{ObjectKey, values};
use windlass_cluster::{Discovery, Writer, clock};
use windlass_frontend::kubernetes::get_object;
use windlass_frontend::member_clusters::{Members, Use, unanswered};
use windlass_member::inventory::id_of;
use windlass_member::object::FIELD_MANAGER;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::revision::{Record, text_of};
use windlass_plan::works::names as works;
use windlass_status::digest::Digest;

use super::agent;
use super::compare::{Differences, LiveObject, diff_against_live};
use super::source::VersionSource;
use super::wanted::DesiredManifests;
use crate::restore::applied_resources;
use crate::restore::kept::ClusterKeptVersion;

/// How many clusters to query concurrently.
pub(crate) const CONCURRENCY: usize = 16;

/// Returns the differences, or an error, for each cluster. `missing` is the error for a version without a source.
pub(crate) async fn read(
    members: &Arc<Members>,
    all: &[(&ClusterKeptVersion, VersionSource<'_>)],
    wanted: &DesiredManifests,
    missing: &str,
) -> Vec<Result<Differences, String>> {
    let permits = Arc::new(Semaphore::new(CONCURRENCY));
    // One cluster may stand in for many, and is read once for all that would get the same manifests.
    let (mut tasks, mut started) = (Vec::new(), BTreeMap::new());
    let begin = |&(kept, source): &(&ClusterKeptVersion, VersionSource<'_>)| {
        let (from, is_in_works) = match source {
            VersionSource::Cluster(from) => (from.clone(), false),
            VersionSource::Works => (kept.clone(), true),
            VersionSource::Missing => return Err(missing.to_owned()),
        };
        let cluster = members.get(kept.cluster());
        let labels = &cluster
            .map(|it| values::labels_and_values(it))
            .unwrap_or_default();
        let manifests = wanted.render_for(&kept.binding, labels);
        let manifests =
            manifests.map_err(|why| format!("can't determine the hub's version: {why}"))?;
        let digests: Vec<Digest> = manifests.iter().map(|it| it.digest).collect();
        let key = (ObjectKey::of(&from.binding), digests);
        let (members, permits) = (Arc::clone(members), Arc::clone(&permits));
        Ok(*started.entry(key).or_insert_with(|| {
            tasks.push(clock::spawn("differences", async move {
                // The semaphore is never closed.
                let _permit = permits.acquire().await;
                if is_in_works {
                    return agent::compare_with_works(members.hub(), &from, &manifests).await;
                }
                let client = members.connect(from.cluster(), Use::Read).await?;
                compare_with_cluster(&client, &from, &manifests).await
            }));
            tasks.len() - 1
        }))
    };
    let positions: Vec<Result<usize, String>> = all.iter().map(begin).collect();
    let mut found = Vec::with_capacity(tasks.len());
    for task in tasks {
        found.push(task.await.unwrap_or_else(|error| Err(error.to_string())));
    }
    let each = positions.into_iter();
    each.map(|position| found[position?].clone()).collect()
}

async fn compare_with_cluster(
    client: &Client,
    kept: &ClusterKeptVersion,
    manifests: &[Arc<Manifest>],
) -> Result<Differences, String> {
    let cluster = kept.cluster();
    let member = Writer::new(client.clone(), FIELD_MANAGER);
    let work = read_applied_work(&member, kept).await?;
    let discovery = Discovery::new(client.clone());
    let mut live = BTreeMap::new();
    for manifest in manifests {
        let id = &manifest.id;
        let found = get_object(&discovery, &member, id).await;
        if let Some(object) = found.map_err(|error| unanswered(cluster, &error))? {
            live.insert(id.clone(), LiveObject::of(manifest, object));
        }
    }
    let ids: Vec<ManifestId> = applied_resources(&work).iter().map(id_of).collect();
    Ok(diff_against_live(manifests, &ids, &live))
}

/// Reads the AppliedWork of the version that a cluster keeps.
///
/// # Errors
/// The cluster does not answer, or has changed since the hub reported its version.
pub(crate) async fn read_applied_work(
    member: &Writer,
    kept: &ClusterKeptVersion,
) -> Result<AppliedWork, String> {
    let parent = works::parent(kept.placement.clone(), |_: &ObjectKey| false);
    for name in [parent.usual_name(), parent.hashed_name()] {
        let found = member.get::<AppliedWork>(None, &name).await;
        let found = found.map_err(|error| unanswered(kept.cluster(), &error))?;
        if found.as_ref().is_some_and(|work| {
            let text = text_of(work).unwrap_or_default();
            parent.owns(work) && text != kept.record && Record::parse(text).digest.is_none()
        }) {
            return Err(format!(
                "cluster {} has no list of the objects of that version, because placement {} had released them; to \
                 keep the version, apply it on the hub",
                kept.cluster(),
                kept.placement
            ));
        }
        if let Some(work) = found.filter(|work| text_of(work) == Some(&*kept.record)) {
            return Ok(work);
        }
    }
    Err(format!(
        "cluster {} now has another version of placement {}; try again",
        kept.cluster(),
        kept.placement
    ))
}

#[cfg(test)]
mod tests {
    use kube::core::DynamicObject;
    use serde_json::{Value, json};

    use super::*;
    use crate::recover::compare::ObjectToChange;

    fn map(name: &str, data: &Value) -> Value {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "web"}, "data": data})
    }

    /// An object on a cluster, with all its data applied by the hub.
    fn applied(name: &str, data: &Value) -> DynamicObject {
        let fields: serde_json::Map<String, Value> = data
            .as_object()
            .unwrap()
            .keys()
            .map(|key| (format!("f:{key}"), json!({})))
            .collect();
        let mut object = map(name, data);
        object["metadata"]["managedFields"] = json!([{"manager": FIELD_MANAGER, "operation": "Apply",
            "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:data": fields}}]);
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn comparison_lists_changed_created_and_released_objects() {
        let wanted: Vec<Arc<Manifest>> = [
            map("same", &json!({"a": "1"})),
            map("changed", &json!({"a": "1", "b": "2"})),
            map("lost", &json!({"a": "1"})),
        ]
        .into_iter()
        .map(|object| Arc::new(Manifest::of_snapshot(object)))
        .collect();
        let live = [
            applied("same", &json!({"a": "1"})),
            applied("changed", &json!({"a": "secret", "c": "3"})),
        ];
        let live = live
            .into_iter()
            .map(|object| {
                let id = Manifest::of_snapshot(serde_json::to_value(&object).unwrap()).id;
                let wanted = wanted.iter().find(|manifest| manifest.id == id).unwrap();
                (id, LiveObject::of(wanted, object))
            })
            .collect();
        let entry = |name: &str| Manifest::of_snapshot(map(name, &json!({}))).id;
        let found = diff_against_live(&wanted, &["same", "changed", "new"].map(entry), &live);
        let expected = Differences {
            changed: vec![ObjectToChange {
                object: "ConfigMap web/changed".into(),
                paths: vec!["/data/a".into(), "/data/b".into(), "/data/c".into()],
            }],
            created: vec!["ConfigMap web/lost".into()],
            released: vec!["ConfigMap web/new".into()],
            deleted: vec![],
        };
        assert_eq!(found, expected);
    }
}

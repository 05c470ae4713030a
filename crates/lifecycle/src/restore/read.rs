//! Reconstructs manifests from the live objects of an AppliedWork.

use kube::core::{ApiResource, DynamicObject};
use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_cluster::{ApiError, Discovery, Writer};
use windlass_frontend::kubernetes::get_object;
use windlass_frontend::member_clusters::unanswered;
use windlass_member::extract::manifest_of;
use windlass_member::inventory::{digest_of, id_of};
use windlass_member::object::{FIELD_MANAGER, is_ours};
use windlass_plan::selection::order;
use windlass_status::digest::Digest;

use super::{RestoredObject, applied_resources};

/// Reads an AppliedWork's objects in the form that they had on the hub, in creation order.
///
/// # Errors
/// One message for each object that can't be reconstructed.
pub(crate) async fn reconstruct_objects(
    cluster: &str,
    client: &Client,
    work: &AppliedWork,
) -> Result<Vec<RestoredObject>, Vec<String>> {
    let member = Writer::new(client.clone(), FIELD_MANAGER);
    let discovery = Discovery::new(client.clone());
    let (mut objects, mut problems) = (Vec::new(), Vec::new());
    for entry in applied_resources(work) {
        let id = id_of(entry);
        let live = read_live(&discovery, &member, entry).await;
        let live = live.map_err(|error| vec![unanswered(cluster, &error)])?;
        match reconstruct_object(work, entry, live.as_ref()) {
            Ok(object) => objects.push(object),
            Err(why) => problems.push(format!("{id} on cluster {cluster} {why}")),
        }
    }
    if !problems.is_empty() {
        return Err(problems);
    }
    Ok(sort_in_creation_order(objects))
}

/// Converts manifests to objects, in creation order.
pub(crate) fn objects_from_manifests(manifests: Vec<Value>) -> Vec<RestoredObject> {
    sort_in_creation_order(manifests.into_iter().map(RestoredObject::new).collect())
}

fn sort_in_creation_order(mut objects: Vec<RestoredObject>) -> Vec<RestoredObject> {
    objects.sort_by_cached_key(|object| order::key(&object.id));
    objects
}

/// Reads an entry's object. Uses discovery only if the entry has no plural.
async fn read_live(
    discovery: &Discovery,
    member: &Writer,
    entry: &AppliedResourceMeta,
) -> Result<Option<DynamicObject>, ApiError> {
    let id = id_of(entry);
    let Some(plural) = entry.resource.as_ref().filter(|plural| !plural.is_empty()) else {
        return get_object(discovery, member, &id).await;
    };
    let kind = ApiResource::from_gvk_with_plural(&id.gvk(), plural);
    let namespace = id.namespace.as_deref();
    member.get_dyn(&kind, namespace, &id.name).await
}

/// Reconstructs the hub's object from the live one. The error says why that is impossible.
fn reconstruct_object(
    work: &AppliedWork,
    entry: &AppliedResourceMeta,
    live: Option<&DynamicObject>,
) -> Result<RestoredObject, &'static str> {
    let live = live.ok_or("no longer exists: create it on the hub")?;
    if !is_ours(
        live,
        &work.uid().unwrap_or_default(),
        entry.uid.as_deref(),
        |_, _| true,
    ) {
        return Err("now has another owner: create it on the hub");
    }
    let changed =
        "was changed by somebody else after the hub applied it: apply its manifest on the hub";
    let manifest = manifest_of(live).ok_or(changed)?;
    // The server gives every Namespace a finalizer in its spec, whatever is applied.
    let is_exact = id_of(entry).kind == "Namespace"
        || digest_of(entry).is_none_or(|digest| Digest::of_json(&manifest).is(digest));
    if !is_exact {
        return Err(changed);
    }
    Ok(RestoredObject::new(manifest))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_unmodified_owned_objects_are_restored() {
        let mut work = AppliedWork::default();
        work.metadata.uid = Some("u".into());
        let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": "1"}});
        let live = |owner: &str, manager: &str| -> DynamicObject {
            let mut live: Value = manifest.clone();
            live["metadata"]["ownerReferences"] =
                json!([{"apiVersion": "g/v1", "kind": "AppliedWork", "name": "w", "uid": owner}]);
            live["metadata"]["managedFields"] = json!([{"manager": manager, "operation": "Apply",
                "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:data": {"f:a": {}}}}]);
            serde_json::from_value(live).unwrap()
        };
        let entry = |digest: Option<String>| AppliedResourceMeta {
            kind: Some("ConfigMap".into()),
            digest,
            ..Default::default()
        };
        let exact = || Some(Digest::of_json(&manifest).to_string());
        let other = || Some(Digest::of_bytes(b"").to_string());
        let ours = || Some(live("u", FIELD_MANAGER));
        for (live, digest, expected) in [
            (ours(), exact(), Ok(())),
            (ours(), None, Ok(())),
            (ours(), other(), Err("was changed by somebody else")),
            (
                Some(live("u", "kubectl")),
                exact(),
                Err("was changed by somebody else"),
            ),
            (
                Some(live("v", FIELD_MANAGER)),
                exact(),
                Err("now has another owner"),
            ),
            (None, exact(), Err("no longer exists")),
        ] {
            match (
                reconstruct_object(&work, &entry(digest), live.as_ref()),
                expected,
            ) {
                (Ok(object), Ok(())) => assert_eq!(object.manifest, manifest),
                (Err(why), Err(words)) => assert!(why.contains(words), "{why}"),
                (other, _) => panic!("{other:?}, and not {expected:?}"),
            }
        }
    }
}

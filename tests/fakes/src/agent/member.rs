//! What the agent does on its member. An AppliedWork with the Work's name owns the objects.

use std::sync::Arc;

use http::Method;
use serde_json::{Value, json};
use windlass_simulator::text;

use super::status::identifier;
use super::{
    APPLY, Connection, JSON, Reply, get, is_deleted, items, manifests, merge, name_of, set_status,
};
use crate::paths::{collection, path};

const API: &str = "placement.kubernetes-fleet.io/v1beta1";

fn applied_work(work: &Value) -> Value {
    json!({ "apiVersion": API, "kind": "AppliedWork", "metadata": { "name": name_of(work) },
        "spec": { "workName": name_of(work), "workNamespace": work["metadata"]["namespace"] } })
}

fn path_of(id: &Value) -> String {
    let version = [text(id, "/group"), text(id, "/version")].join("/");
    path(
        &json!({ "apiVersion": version.trim_start_matches('/'), "kind": id["kind"], "metadata": id }),
    )
}

async fn delete(member: &impl Connection, path: &str, policy: &str) -> Reply {
    let options = json!({ "propagationPolicy": policy });
    member.send(Method::DELETE, path, JSON, &options).await
}

/// Deletes the AppliedWork of a deleted Work, and with it the objects. Fails until it is gone.
pub(super) async fn remove(member: &impl Connection, work: &Value) -> Reply<()> {
    let path = path(&applied_work(work));
    let Some(applied) = get(member, &path).await? else {
        return Ok(());
    };
    if !is_deleted(&applied) {
        delete(member, &path, "Foreground").await?;
    }
    Err(json!({ "message": format!("{path} is being deleted") }))
}

/// Deletes what has left a Work, and applies its manifests. Returns the object of each.
pub(super) async fn apply(
    member: &impl Connection,
    work: &Value,
    all: &[Arc<Value>],
) -> Reply<Vec<Reply>> {
    let new = applied_work(work);
    let applied = match get(member, &path(&new)).await? {
        Some(applied) => applied,
        None => {
            member
                .send(Method::POST, &collection(&new), JSON, &new)
                .await?
        }
    };
    let owner = json!({ "apiVersion": API, "kind": "AppliedWork", "name": name_of(work),
        "uid": applied["metadata"]["uid"], "blockOwnerDeletion": true });
    for entry in items(&work["status"]["manifestConditions"]) {
        let left = path_of(&entry["identifier"]);
        if manifests(work).all(|it| path(it) != left)
            && let Some(object) = get(member, &left).await?
            && object["metadata"]["ownerReferences"][0] == owner
        {
            delete(member, &left, "Background").await?;
        }
    }
    let (mut live, mut resources) = (Vec::new(), Vec::new());
    for (ordinal, manifest) in manifests(work).enumerate() {
        let object = apply_object(member, manifest, &owner, all).await;
        if let Ok(object) = &object {
            let mut id = identifier(ordinal, object);
            id["uid"] = object["metadata"]["uid"].clone();
            resources.push(id);
        }
        live.push(object);
    }
    set_status(member, &applied, json!({ "appliedResources": resources })).await?;
    Ok(live)
}

async fn apply_object(
    member: &impl Connection,
    manifest: &Value,
    owner: &Value,
    works: &[Arc<Value>],
) -> Reply {
    let path = path(manifest);
    let before = get(member, &path).await?.unwrap_or_default();
    let mut others = Vec::from_iter(items(&before["metadata"]["ownerReferences"]));
    others.retain(|it| it["uid"] != owner["uid"]);
    if works
        .iter()
        .any(|work| others.iter().any(|it| it["name"] == name_of(work)))
    {
        return Err(json!({ "message": format!("another Work owns {path}") }));
    }
    if !others.is_empty() {
        merge(
            member,
            &path,
            json!({ "metadata": { "ownerReferences": [owner] } }),
        )
        .await?;
    }
    let mut object = manifest.clone();
    object["metadata"]["ownerReferences"] = json!([owner]);
    let url = format!("{path}?fieldManager=work-api-agent&force=true");
    member.send(Method::PATCH, &url, APPLY, &object).await
}

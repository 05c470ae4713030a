//! Writes restored objects to the hub.

use std::time::Duration;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Discovery, Writer, clock};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::stdio::print_line;
use windlass_plan::selection::authored;
use windlass_plan::selection::sanitise::sanitise;
use windlass_plan::selection::written::Written;

use super::RestoredObject;

/// How long to wait for a new CustomResourceDefinition to be established.
const CRD_TIMEOUT: Duration = Duration::from_secs(15);

enum RestoreOutcome {
    Created,
    Replaced,
    Unchanged,
}

/// Creates missing objects on the hub and replaces those that differ, in order. It is safe to run again.
///
/// # Errors
/// The hub lacks a kind, or a write fails.
pub(crate) async fn write(hub: &Writer, objects: &[RestoredObject]) -> Result<(), Failure> {
    let discovery = Discovery::new(hub.client().clone());
    // Check the kinds before anything is written.
    for object in objects
        .iter()
        .filter(|object| !may_include_crd_of(objects, object))
    {
        discover_kind(&discovery, object, false).await?;
    }
    for object in objects {
        let kind = discover_kind(&discovery, object, true).await?;
        let done = create_or_replace(hub, &kind, object).await;
        let done = done.context(&format!("writing {} on the hub", object.id))?;
        match done {
            RestoreOutcome::Created => print_line(&format!("created {} on the hub", object.id)),
            RestoreOutcome::Replaced => print_line(&format!("replaced {} on the hub", object.id)),
            RestoreOutcome::Unchanged => {}
        }
    }
    Ok(())
}

/// Whether the restored objects may include the CustomResourceDefinition of `object`.
fn may_include_crd_of(all: &[RestoredObject], object: &RestoredObject) -> bool {
    all.iter().any(|other| {
        other.id.kind == "CustomResourceDefinition"
            && other
                .manifest
                .pointer("/spec/group")
                .and_then(Value::as_str)
                == Some(&object.id.group)
    })
}

/// Discovers an object's kind on the hub. With `may_be_new`, waits for a CRD that was just created.
async fn discover_kind(
    discovery: &Discovery,
    object: &RestoredObject,
    may_be_new: bool,
) -> Result<KnownKind, Failure> {
    let id = &object.id;
    let gvk = id.gvk();
    let timeout = if may_be_new {
        CRD_TIMEOUT
    } else {
        Duration::ZERO
    };
    let until = clock::monotonic() + timeout;
    let found = wait::poll(until, Duration::from_millis(200), async || {
        let found = discovery.kind(&gvk).await;
        found.context("listing the hub's kinds")
    });
    found.await?.ok_or_else(|| {
        format!(
            "the hub does not know the kind of {id} ({}): apply its CustomResourceDefinition there, then run \
             this command again",
            id.api_version()
        )
        .into()
    })
}

async fn create_or_replace(
    hub: &Writer,
    kind: &KnownKind,
    object: &RestoredObject,
) -> Result<RestoreOutcome, ApiError> {
    let id = &object.id;
    let unreadable = |_| ApiError::Rejected("its metadata is malformed".to_owned());
    let mut retry = ConflictRetry::with_jitter();
    loop {
        let live = hub
            .get_dyn(&kind.resource, id.namespace.as_deref(), &id.name)
            .await?;
        let result = match live {
            None => {
                let new = serde_json::from_value(object.manifest.clone()).map_err(unreadable)?;
                let created = hub.create_dyn(&kind.resource, &new).await;
                created.map(|_| RestoreOutcome::Created)
            }
            Some(live) if live.metadata.deletion_timestamp.is_some() => {
                return Err(ApiError::Rejected("it is being deleted".to_owned()));
            }
            Some(live) => match replacement_if_changed(&live, &object.manifest) {
                None => return Ok(RestoreOutcome::Unchanged),
                Some(new) => {
                    let new: DynamicObject = serde_json::from_value(new).map_err(unreadable)?;
                    let replaced = hub.replace_dyn(&kind.resource, &new).await;
                    replaced.map(|_| RestoreOutcome::Replaced)
                }
            },
        };
        match result {
            Ok(restored) => return Ok(restored),
            Err(error) => retry.retry_if_conflict(error).await?,
        }
    }
}

/// The live object with the manifest's content, or `None` if it already has that content.
fn replacement_if_changed(live: &DynamicObject, manifest: &Value) -> Option<Value> {
    let written = Written::of(live);
    let live = serde_json::to_value(live).ok()?;
    let mut stored = live.clone();
    sanitise(&mut stored);
    authored::restore(&written, &live, &mut stored);
    if stored == *manifest {
        return None;
    }
    let mut new = manifest.clone();
    keep_hub_only_fields(&live, &stored, &mut new);
    Some(new)
}

/// Copies to `new` the fields that exist only on the hub: those that `live` has and its snapshot form `stored` lacks.
fn keep_hub_only_fields(live: &Value, stored: &Value, new: &mut Value) {
    match (live, new) {
        (Value::Object(live), Value::Object(new)) => {
            for (field, value) in live {
                match (stored.get(field), new.get_mut(field)) {
                    (None, None) => drop(new.insert(field.clone(), value.clone())),
                    (Some(stored), Some(new)) => keep_hub_only_fields(value, stored, new),
                    (None, Some(_)) | (Some(_), None) => {}
                }
            }
        }
        (Value::Array(live), Value::Array(new)) if live.len() == new.len() => {
            for (place, (live, new)) in live.iter().zip(new).enumerate() {
                if let Some(stored) = stored.get(place) {
                    keep_hub_only_fields(live, stored, new);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn replacement_keeps_server_assigned_fields() {
        let service = |spec: Value, metadata: Value| json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec});
        let live = service(
            json!({"clusterIP": "10.0.0.1", "type": "NodePort", "old": 1, "ports": [{"port": 80, "nodePort": 30000}]}),
            json!({"name": "s", "uid": "u", "resourceVersion": "7", "labels": {"old": "1"}}),
        );
        let live: DynamicObject = serde_json::from_value(live).unwrap();
        let same = service(
            json!({"type": "NodePort", "old": 1, "ports": [{"port": 80}]}),
            json!({"name": "s", "labels": {"old": "1"}}),
        );
        assert_eq!(replacement_if_changed(&live, &same), None);
        let manifest = service(
            json!({"type": "NodePort", "ports": [{"port": 81}]}),
            json!({"name": "s", "labels": {"new": "1"}}),
        );
        let expected = service(
            json!({"clusterIP": "10.0.0.1", "type": "NodePort", "ports": [{"port": 81, "nodePort": 30000}]}),
            json!({"name": "s", "uid": "u", "resourceVersion": "7", "labels": {"new": "1"}}),
        );
        assert_eq!(replacement_if_changed(&live, &manifest), Some(expected));
    }
}

//! Handles get and list requests, and serializes objects in the requested format.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Value, json};

use crate::call::{Query, ResponseFormat};
use crate::refusal::StatusError;
use crate::selector::Selector;
use crate::state::{RequestTarget, ServerState};
use crate::store::StoredValue;
use crate::table::table;

/// The fields of built-in kinds that field selectors may use, besides name and namespace.
const SELECTABLE: [(&str, &[&str]); 8] = [
    (
        "pods",
        &[
            "spec.nodeName",
            "spec.restartPolicy",
            "spec.schedulerName",
            "spec.serviceAccountName",
            "spec.hostNetwork",
            "status.phase",
            "status.podIP",
            "status.nominatedNodeName",
        ],
    ),
    ("secrets", &["type"]),
    ("namespaces", &["status.phase"]),
    ("nodes", &["spec.unschedulable"]),
    ("services", &["spec.clusterIP", "spec.type"]),
    ("jobs", &["status.successful"]),
    ("replicasets", &["status.replicas"]),
    (
        "events",
        &[
            "involvedObject.kind",
            "involvedObject.namespace",
            "involvedObject.name",
            "involvedObject.uid",
            "involvedObject.apiVersion",
            "involvedObject.resourceVersion",
            "involvedObject.fieldPath",
            "reason",
            "reportingComponent",
            "source",
            "type",
            "regarding.kind",
            "regarding.namespace",
            "regarding.name",
            "regarding.uid",
        ],
    ),
];

/// Serializes an object without apiVersion and kind, as in a list of a built-in kind.
struct WithoutTypeMeta<'a>(&'a Value);

impl Serialize for WithoutTypeMeta<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Value::Object(fields) = self.0 else {
            return self.0.serialize(serializer);
        };
        let mut map = serializer.serialize_map(None)?;
        for (key, value) in fields
            .iter()
            .filter(|(key, _)| *key != "apiVersion" && *key != "kind")
        {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

/// Serializes an object as PartialObjectMetadata.
struct AsPartialMetadata<'a>(&'a Value);

impl Serialize for AsPartialMetadata<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(3))?;
        map.serialize_entry("kind", "PartialObjectMetadata")?;
        map.serialize_entry("apiVersion", "meta.k8s.io/v1")?;
        map.serialize_entry("metadata", &self.0["metadata"])?;
        map.end()
    }
}

pub(crate) fn to_json_string(value: &impl Serialize) -> String {
    // Serialization fails only for maps with non-string keys, and there are none here.
    serde_json::to_string(value).unwrap_or_default()
}

/// Serializes one object in the requested format. `with_head` includes a table's column definitions.
pub(crate) fn serialize_object(
    at: &RequestTarget<'_>,
    object: &StoredValue,
    form: ResponseFormat,
    with_head: bool,
) -> String {
    match form {
        ResponseFormat::Table => {
            let metadata = json!({ "resourceVersion": object["metadata"]["resourceVersion"] });
            to_json_string(&table(
                at,
                std::slice::from_ref(object),
                &metadata,
                with_head,
            ))
        }
        ResponseFormat::Metadata => to_json_string(&AsPartialMetadata(object)),
        ResponseFormat::Whole | ResponseFormat::Discovery => to_json_string(&**object),
    }
}

/// Parses the request's label and field selectors.
pub(crate) fn parse_selector(
    at: &RequestTarget<'_>,
    query: &Query,
) -> Result<Selector, StatusError> {
    let builtin = SELECTABLE
        .iter()
        .find(|(plural, _)| *plural == at.kind.plural);
    let mut fields: Vec<&str> = builtin.map_or(Vec::new(), |(_, fields)| fields.to_vec());
    if let Some(custom) = &at.version.custom {
        fields = custom
            .selectable
            .iter()
            .map(|path| path.trim_start_matches('.'))
            .collect();
    }
    Selector::parse(
        query.text("labelSelector"),
        query.text("fieldSelector"),
        &fields,
    )
}

/// Decodes the `continue` token into the list's revision and the last key of the previous page.
fn decode_continue_token(query: &Query) -> Result<Option<(u64, String)>, StatusError> {
    let token = query.text("continue");
    if token.is_empty() {
        return Ok(None);
    }
    let decoded = URL_SAFE_NO_PAD.decode(token).ok();
    let read = decoded.and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let invalid = || {
        StatusError::bad_request(
            "invalid continue token: continue key is not valid: it is malformed",
        )
    };
    read.map(Some).ok_or_else(invalid)
}

/// Returns the body of a list response, with selectors and pagination applied.
pub(crate) fn list(
    state: &ServerState,
    at: &RequestTarget<'_>,
    query: &Query,
    form: ResponseFormat,
) -> Result<String, StatusError> {
    let selector = parse_selector(at, query)?;
    let resource = at.kind.storage_name();
    let continued = decode_continue_token(query)?;
    let (revision, from) = match &continued {
        Some((revision, from)) => (*revision, from.as_str()),
        None => (state.store.revision(), ""),
    };
    let in_namespace =
        |key: &String| at.namespace.is_empty() || key.starts_with(&format!("{}/", at.namespace));
    let then: BTreeMap<String, StoredValue>;
    let objects: Vec<(&String, &StoredValue)> = match revision == state.store.revision() {
        true => state.store.list(&resource, at.namespace).collect(),
        false => {
            let expired =
                "The provided continue parameter is too old to display a consistent list result.";
            then = state
                .store
                .list_at_revision(&resource, revision)
                .ok_or_else(|| StatusError::expired(expired))?;
            then.iter().filter(|(key, _)| in_namespace(key)).collect()
        }
    };
    let fits =
        |(key, object): &(&String, &StoredValue)| key.as_str() > from && selector.matches(object);
    let mut found: Vec<(&String, &StoredValue)> = objects.into_iter().filter(fits).collect();
    let mut metadata = json!({ "resourceVersion": revision.to_string() });
    if at.version.custom.is_some() && form == ResponseFormat::Whole {
        metadata["continue"] = json!("");
    }
    let limit = query
        .number("limit")
        .and_then(|limit| usize::try_from(limit).ok())
        .filter(|limit| *limit > 0);
    if let Some(limit) = limit
        && found.len() > limit
    {
        let left = found.len() - limit;
        found.truncate(limit);
        let last = found.last().map_or("", |(key, _)| key.as_str());
        metadata["continue"] = json!(URL_SAFE_NO_PAD.encode(to_json_string(&(revision, last))));
        if query.text("labelSelector").is_empty() && query.text("fieldSelector").is_empty() {
            metadata["remainingItemCount"] = json!(left);
        }
    }
    let items: Vec<StoredValue> = found
        .into_iter()
        .map(|(_, object)| ServerState::convert_to_request_version(at, object))
        .collect();
    Ok(serialize_list(at, &items, &metadata, form))
}

/// Serializes objects as a list in the requested format.
pub(crate) fn serialize_list(
    at: &RequestTarget<'_>,
    items: &[StoredValue],
    metadata: &Value,
    form: ResponseFormat,
) -> String {
    let (kind, api_version, items): (String, String, Vec<String>) = match form {
        ResponseFormat::Table => return to_json_string(&table(at, items, metadata, true)),
        ResponseFormat::Metadata => (
            "PartialObjectMetadataList".to_owned(),
            "meta.k8s.io/v1".to_owned(),
            items
                .iter()
                .map(|object| to_json_string(&AsPartialMetadata(object)))
                .collect(),
        ),
        ResponseFormat::Whole | ResponseFormat::Discovery => {
            let is_custom = at.version.custom.is_some();
            let item = |object: &StoredValue| {
                if is_custom {
                    to_json_string(&**object)
                } else {
                    to_json_string(&WithoutTypeMeta(object))
                }
            };
            (
                format!("{}List", at.kind.kind),
                at.api_version(),
                items.iter().map(item).collect(),
            )
        }
    };
    format!(
        "{{\"kind\":{},\"apiVersion\":{},\"metadata\":{metadata},\"items\":[{}]}}",
        json!(kind),
        json!(api_version),
        items.join(",")
    )
}

/// Returns the requested object, or its Scale.
pub(crate) fn get(state: &ServerState, at: &RequestTarget<'_>) -> Result<StoredValue, StatusError> {
    let object = ServerState::convert_to_request_version(at, state.read(at)?);
    match at.subresource {
        "scale" => Ok(Arc::new(crate::scale::from_object(at, &object))),
        _ => Ok(object),
    }
}

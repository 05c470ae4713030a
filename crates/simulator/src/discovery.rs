//! Serves discovery, `/version`, and the OpenAPI documents that kubectl reads.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use kube::core::GroupVersion;
use serde_json::{Map, Value, json};

use crate::builtin;
use crate::call::ResponseFormat;
use crate::kinds::{Kind, ServedVersion, Subresource};
use crate::refusal::StatusError;
use crate::registry::KindRegistry;
use crate::state::ServerState;
use crate::types::{FieldSchema, ListItemIdentity, ListSchema, Scalar, Type};

/// The Kubernetes minor version from which the built-in kinds were recorded.
const MINOR: u32 = 36;

/// Maps the letters in `builtin.txt` to verbs.
const VERBS: [(char, &str); 8] = [
    ('c', "create"),
    ('d', "delete"),
    ('x', "deletecollection"),
    ('g', "get"),
    ('l', "list"),
    ('p', "patch"),
    ('u', "update"),
    ('w', "watch"),
];

/// A real API server lists the verbs of custom resources in a different order.
fn verbs_of(version: &ServedVersion) -> Vec<&'static str> {
    match version.custom {
        Some(_) => vec![
            "delete",
            "deletecollection",
            "get",
            "list",
            "patch",
            "create",
            "update",
            "watch",
        ],
        None => verbs_from_letters(&version.verbs),
    }
}

fn verbs_from_letters(letters: &str) -> Vec<&'static str> {
    VERBS
        .iter()
        .filter(|(letter, _)| letters.contains(*letter))
        .map(|(_, verb)| *verb)
        .collect()
}

/// Returns the aggregated discovery document, if the request asks for it.
pub(crate) fn aggregated_answer(
    kinds: &KindRegistry,
    path: &str,
    form: ResponseFormat,
) -> Option<String> {
    let core = match path.trim_matches('/') {
        "api" => true,
        "apis" => false,
        _ => return None,
    };
    let make = || aggregated_document(kinds, core).to_string();
    (form == ResponseFormat::Discovery).then(|| kinds.cached_discovery(core, make))
}

/// Serves a discovery, version or OpenAPI path. Returns NotFound for any other path.
pub(crate) fn serve_path(state: &ServerState, path: &str) -> Result<Value, StatusError> {
    let (kinds, minor) = (&state.kinds, state.minor_version.unwrap_or(MINOR));
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    match parts.as_slice() {
        ["version"] => Ok(json!({
            "major": "1", "minor": minor.to_string(), "gitVersion": format!("v1.{minor}.0+simulated"), "gitCommit": "",
            "gitTreeState": "clean", "buildDate": "", "goVersion": "", "compiler": "", "platform": "",
        })),
        ["api"] => Ok(
            json!({ "kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": [] }),
        ),
        ["apis"] => {
            let groups: Vec<Value> = groups(kinds)
                .into_iter()
                .filter(|name| !name.is_empty())
                .map(|name| api_group(kinds, name))
                .collect();
            Ok(json!({ "kind": "APIGroupList", "apiVersion": "v1", "groups": groups }))
        }
        ["apis", name] if groups(kinds).contains(name) => {
            let mut group = api_group(kinds, name);
            group["kind"] = json!("APIGroup");
            group["apiVersion"] = json!("v1");
            Ok(group)
        }
        ["api", version] => api_resource_list(kinds, "", version),
        ["apis", group, version] => api_resource_list(kinds, group, version),
        ["openapi", "v3"] => Ok(openapi_index(kinds)),
        ["openapi", "v3", "api", version] => openapi_document(kinds, "", version),
        ["openapi", "v3", "apis", group, version] => openapi_document(kinds, group, version),
        _ => Err(StatusError::resource_not_found()),
    }
}

/// Returns the names of all API groups, in discovery order.
fn groups(kinds: &KindRegistry) -> Vec<&str> {
    distinct(kinds.all().map(|kind| &*kind.group).collect())
}

fn versions<'a>(kinds: &'a KindRegistry, group: &str) -> Vec<&'a str> {
    let of_group = kinds.all().filter(|kind| kind.group == group);
    let versions = of_group.flat_map(|kind| &kind.versions);
    distinct(versions.map(|version| &*version.name).collect())
}

/// Keeps the first occurrence of each name.
fn distinct(mut names: Vec<&str>) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(*name));
    names
}

/// Whether the server serves this version of an API group.
pub(crate) fn serves_group_version(kinds: &KindRegistry, group: &str, version: &str) -> bool {
    !kinds_in_group_version(kinds, group, version).is_empty()
}

fn kinds_in_group_version<'a>(
    kinds: &'a KindRegistry,
    group: &str,
    version: &str,
) -> Vec<(&'a Arc<Kind>, &'a ServedVersion)> {
    let kinds = kinds.all().filter(|kind| kind.group == group);
    kinds
        .filter_map(|kind| Some((kind, kind.version(version)?)))
        .collect()
}

fn api_group(kinds: &KindRegistry, name: &str) -> Value {
    let versions = versions(kinds, name);
    let versions: Vec<Value> = versions
        .iter()
        .map(|version| json!({ "groupVersion": format!("{name}/{version}"), "version": version }))
        .collect();
    json!({ "name": name, "preferredVersion": versions.first(), "versions": versions })
}

fn add_short_names_and_categories(mut value: Value, kind: &Kind) -> Value {
    for (key, list) in [
        ("shortNames", &kind.short),
        ("categories", &kind.categories),
    ] {
        if !list.is_empty() {
            value[key] = json!(list);
        }
    }
    value
}

fn aggregated_document(kinds: &KindRegistry, core: bool) -> Value {
    let groups = groups(kinds)
        .into_iter()
        .filter(|name| name.is_empty() == core);
    let items = groups.map(|name| {
        let versions = versions(kinds, name).into_iter().map(|version| {
            let resources = kinds_in_group_version(kinds, name, version).into_iter().map(
                |(kind, version)| aggregated_resource(kind, version)
            );
            json!({ "version": version, "resources": resources.collect::<Vec<_>>(), "freshness": "Current" })
        });
        let metadata = if core { json!({}) } else { json!({ "name": name }) };
        json!({ "metadata": metadata, "versions": versions.collect::<Vec<_>>() })
    });
    json!({ "kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {},
        "items": items.collect::<Vec<_>>() })
}

/// Builds `responseKind`. For built-in kinds, group and version are empty unless a subresource has its own.
fn response_kind(kind: &Kind, version: &ServedVersion, sub: Option<&Subresource>) -> Value {
    let name = sub.map_or(&kind.kind, |sub| &sub.kind);
    match sub.and_then(|sub| sub.at.as_ref()) {
        Some((group, version)) => json!({ "group": group, "version": version, "kind": name }),
        None if version.custom.is_some() => {
            json!({ "group": kind.group, "version": version.name, "kind": name })
        }
        None => json!({ "group": "", "version": "", "kind": name }),
    }
}

fn aggregated_resource(kind: &Kind, version: &ServedVersion) -> Value {
    let subresources = version.subresources.iter().map(|sub| {
        json!({
            "subresource": sub.name,
            "responseKind": response_kind(kind, version, Some(sub)),
            "verbs": verbs_from_letters(&sub.verbs)
        })
    });
    let mut resource = json!({
        "resource": kind.plural, "responseKind": response_kind(kind, version, None), "verbs": verbs_of(version),
        "scope": if kind.namespaced { "Namespaced" } else { "Cluster" }, "singularResource": kind.singular,
    });
    if !version.subresources.is_empty() {
        resource["subresources"] = subresources.collect();
    }
    add_short_names_and_categories(resource, kind)
}

fn api_resource_list(
    kinds: &KindRegistry,
    group: &str,
    version: &str,
) -> Result<Value, StatusError> {
    let found = kinds_in_group_version(kinds, group, version);
    if found.is_empty() {
        return Err(StatusError::resource_not_found());
    }
    let mut list = Vec::new();
    for (kind, version) in found {
        list.push(add_short_names_and_categories(
            json!({ "name": kind.plural, "singularName": kind.singular, "namespaced": kind.namespaced, "kind": kind.kind,
                "verbs": verbs_of(version) }),
            kind,
        ));
        for sub in &version.subresources {
            let mut resource = json!({ "name": format!("{}/{}", kind.plural, sub.name), "singularName": "",
                "namespaced": kind.namespaced, "kind": sub.kind, "verbs": verbs_from_letters(&sub.verbs) });
            if let Some((group, version)) = &sub.at {
                resource["group"] = json!(group);
                resource["version"] = json!(version);
            }
            list.push(resource);
        }
    }
    let at = GroupVersion::gv(group, version).api_version();
    Ok(
        json!({ "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": at, "resources": list }),
    )
}

fn openapi_index(kinds: &KindRegistry) -> Value {
    let mut paths = Map::new();
    for group in groups(kinds) {
        for version in versions(kinds, group) {
            let path = api_path(group, version);
            let url = format!("/openapi/v3/{path}");
            paths.insert(path, json!({ "serverRelativeURL": url }));
        }
    }
    json!({ "paths": paths })
}

fn api_path(group: &str, version: &str) -> String {
    match group {
        "" => format!("api/{version}"),
        group => format!("apis/{group}/{version}"),
    }
}

/// Builds the OpenAPI document of a group version. kubectl checks its PATCH parameters to find out whether the server
/// validates fields.
fn openapi_document(
    kinds: &KindRegistry,
    group: &str,
    version: &str,
) -> Result<Value, StatusError> {
    let found = kinds_in_group_version(kinds, group, version);
    if found.is_empty() {
        return Err(StatusError::resource_not_found());
    }
    let root = api_path(group, version);
    let (mut paths, mut schemas) = (Map::new(), schemas());
    for (kind, version) in found {
        let gvk = json!({ "group": group, "version": version.name, "kind": kind.kind });
        let scope = if kind.namespaced {
            "/namespaces/{namespace}"
        } else {
            ""
        };
        let parameters: Vec<Value> = ["dryRun", "fieldManager", "fieldValidation", "force"]
            .iter()
            .map(|name| json!({ "name": name, "in": "query", "schema": { "type": "string" } }))
            .collect();
        let patch = json!({ "patch": { "x-kubernetes-group-version-kind": gvk, "parameters": parameters,
            "responses": { "200": { "description": "OK" } } } });
        paths.insert(format!("/{root}{scope}/{}/{{name}}", kind.plural), patch);
        let (name, mut schema) = match (&version.type_, &version.custom) {
            (Type::Named(place), _) => {
                let name = builtin::type_name_at(*place).to_owned();
                let schema = schemas.remove(&name).unwrap_or_default();
                (name, schema)
            }
            (_, Some(custom)) => (
                format!("{group}.{}.{}", version.name, kind.kind),
                custom.schema.clone(),
            ),
            _ => continue,
        };
        schema["x-kubernetes-group-version-kind"] = json!([gvk]);
        schemas.insert(name, schema);
    }
    Ok(
        json!({ "openapi": "3.0.0", "info": { "title": "Kubernetes", "version": format!("v1.{MINOR}.0") }, "paths": paths,
        "components": { "schemas": schemas } }),
    )
}

/// Returns the OpenAPI schemas of all built-in types, by name.
fn schemas() -> Map<String, Value> {
    static ALL: LazyLock<Map<String, Value>> = LazyLock::new(|| {
        let types = builtin::types().iter().enumerate();
        types
            .map(|(place, type_)| (builtin::type_name_at(place).to_owned(), schema(type_)))
            .collect()
    });
    ALL.clone()
}

/// Converts a type to an OpenAPI schema.
fn schema(type_: &Type) -> Value {
    match type_ {
        Type::Named(place) => {
            json!({ "$ref": format!("#/components/schemas/{}", builtin::type_name_at(*place)) })
        }
        Type::Any => json!({}),
        Type::Whole => json!({ "type": "object" }),
        Type::List(list) => json!({ "type": "array", "items": schema(&list.items) }),
        Type::Map(map) => {
            let mut found = json!({ "type": "object" });
            if let Some(others) = &map.others {
                found["additionalProperties"] = schema(others);
            }
            if !map.fields.is_empty() {
                found["properties"] = map
                    .fields
                    .iter()
                    .map(|(name, of)| (name.clone(), field_schema(of)))
                    .collect::<Map<_, _>>()
                    .into();
                let required: Vec<&String> = map
                    .fields
                    .iter()
                    .filter(|(_, of)| of.required)
                    .map(|(name, _)| name)
                    .collect();
                if !required.is_empty() {
                    found["required"] = json!(required);
                }
            }
            found
        }
        Type::Scalar(scalar) => match scalar {
            Scalar::Text | Scalar::Quantity => json!({ "type": "string" }),
            Scalar::Bytes => json!({ "type": "string", "format": "byte" }),
            Scalar::Time => json!({ "type": "string", "format": "date-time" }),
            Scalar::Integer => json!({ "type": "integer" }),
            Scalar::Number => json!({ "type": "number" }),
            Scalar::Bool => json!({ "type": "boolean" }),
            Scalar::Either => json!({ "oneOf": [{ "type": "integer" }, { "type": "string" }] }),
        },
    }
}

fn field_schema(field: &FieldSchema) -> Value {
    let mut found = match &field.of {
        // OpenAPI ignores the siblings of `$ref`, so wrap it in `allOf`.
        Type::Named(_) => json!({ "allOf": [schema(&field.of)] }),
        other => schema(other),
    };
    if let Type::List(list) = &field.of {
        add_list_merge_extensions(list, &mut found);
    }
    found
}

fn add_list_merge_extensions(list: &ListSchema, found: &mut Value) {
    match &list.by {
        ListItemIdentity::Nothing => {}
        ListItemIdentity::Value => found["x-kubernetes-list-type"] = json!("set"),
        ListItemIdentity::Keys(keys) => {
            found["x-kubernetes-list-type"] = json!("map");
            found["x-kubernetes-list-map-keys"] = json!(keys);
        }
    }
    if let Some(key) = &list.patch {
        found["x-kubernetes-patch-strategy"] = json!("merge");
        if !key.is_empty() {
            found["x-kubernetes-patch-merge-key"] = json!(key);
        }
    }
}

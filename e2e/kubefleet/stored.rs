//! Loads the objects that a KubeFleet hub and its agents have stored into another API server.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually};

/// One object per line, as KubeFleet left them: five ClusterResourcePlacements and two ResourcePlacements on three
/// clusters with agents. They come from a dedicated fleet, without server-set fields.
const OBJECTS: &str = include_str!("objects.jsonl");
/// The AppliedWorks on `kind-cluster-1`, and the objects that KubeFleet's agent has placed there.
const MEMBER_OBJECTS: &str = include_str!("member.jsonl");

/// Objects by `Kind namespace/name`, without `resourceVersion` and `managedFields`.
pub(crate) type Objects = BTreeMap<String, Value>;

pub(crate) fn objects() -> Vec<Value> {
    parse(OBJECTS)
}

pub(crate) fn member_objects() -> Vec<Value> {
    parse(MEMBER_OBJECTS)
}

fn parse(text: &str) -> Vec<Value> {
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

pub(crate) fn name_of(object: &Value) -> String {
    let meta = &object["metadata"];
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (namespace, name) = (text(&meta["namespace"]), text(&meta["name"]));
    let kind = text(&object["kind"]);
    match namespace.as_str() {
        "" => format!("{kind} {name}"),
        namespace => format!("{kind} {namespace}/{name}"),
    }
}

/// Creates all objects, owners first because UIDs change. Then it writes their statuses.
pub(crate) fn load(fleet: &Fleet) {
    let mut left = objects();
    let mut uids: BTreeMap<String, Value> = BTreeMap::new();
    let mut statuses = Vec::new();
    while !left.is_empty() {
        let owned = |object: &Value| -> Vec<String> {
            let owners = object["metadata"]["ownerReferences"].as_array();
            let uid = |owner: &Value| owner["uid"].as_str().unwrap().to_owned();
            owners.into_iter().flatten().map(uid).collect()
        };
        // Some namespaces have owners, too. Their objects must wait for them.
        let namespaces: BTreeSet<String> = left
            .iter()
            .filter(|object| object["kind"] == "Namespace")
            .map(|object| object["metadata"]["name"].to_string())
            .collect();
        let (ready, rest): (Vec<Value>, Vec<Value>) = left.into_iter().partition(|object| {
            !namespaces.contains(&object["metadata"]["namespace"].to_string())
                && owned(object).iter().all(|owner| uids.contains_key(owner))
        });
        assert!(!ready.is_empty(), "an owner is missing");
        left = rest;
        let mut new = Vec::new();
        for mut object in ready.clone() {
            let status = of_first_generation(&mut object);
            let meta = object["metadata"].as_object_mut().unwrap();
            meta.remove("uid");
            for owner in meta
                .get_mut("ownerReferences")
                .and_then(Value::as_array_mut)
                .into_iter()
                .flatten()
            {
                owner["uid"] = uids[owner["uid"].as_str().unwrap()].clone();
            }
            if let Some(status) = status {
                let mut whole = object.clone();
                whole["status"] = status;
                statuses.push(whole);
            }
            new.push(object);
        }
        let made = send(fleet, "hub", "create -f - -o json", &new);
        assert_eq!(made.len(), ready.len());
        for (old, new) in ready.iter().zip(&made) {
            assert_eq!(name_of(old), name_of(new));
            if let Some(uid) = old["metadata"]["uid"].as_str() {
                uids.insert(uid.to_owned(), new["metadata"]["uid"].clone());
            }
        }
    }
    // A binding that has reported before its placement was created would be that of an earlier placement.
    for object in &mut statuses {
        if object["spec"].get("targetCluster").is_some() {
            for condition in object["status"]["conditions"].as_array_mut().unwrap() {
                condition["lastTransitionTime"] = json!(now());
            }
        }
    }
    send(
        fleet,
        "hub",
        "replace --subresource=status -f - -o json",
        &statuses,
    );
}

/// Creates the objects of `kind-cluster-1` on a control plane that has the CRD AppliedWork.
pub(crate) fn load_member(fleet: &Fleet, plane: &str) {
    // UIDs are also in annotations and in the keys of managedFields, so they are replaced in the text.
    let mut text = MEMBER_OBJECTS.to_owned();
    let batch = |object: &Value| match object["kind"].as_str() {
        Some("AppliedWork") => 0,
        Some("Namespace") => 1,
        _ => 2,
    };
    for number in 0..3 {
        let mut stored = parse(&text);
        stored.retain(|object| batch(object) == number);
        let mut new = stored.clone();
        for object in &mut new {
            object.as_object_mut().unwrap().remove("status");
            let meta = object["metadata"].as_object_mut().unwrap();
            meta.retain(|key, _| key != "uid" && key != "managedFields");
        }
        let create = "create --field-manager=work-api-agent -f - -o json";
        for (old, new) in stored.iter().zip(send(fleet, plane, create, &new)) {
            let uid = |object: &Value| object["metadata"]["uid"].as_str().unwrap().to_owned();
            text = text.replace(&uid(old), &uid(&new));
        }
    }
    eventually("the stored Deployment is available", || {
        fleet.get(plane, "deploy web -n shop", "{.status.availableReplicas}") == "2"
    });
    for object in parse(&text) {
        let patch = match object.get("status") {
            Some(status) => format!("--subresource=status -p {}", json!({ "status": status })),
            None => {
                let fields = &object["metadata"]["managedFields"];
                format!("-p {}", json!({ "metadata": { "managedFields": fields } }))
            }
        };
        let what = reference(&object);
        fleet.kubectl(plane, &format!("patch {what} --type=merge {patch}"));
    }
}

/// The arguments with which kubectl finds an object.
pub(crate) fn reference(object: &Value) -> String {
    let meta = &object["metadata"];
    let kind = object["kind"].as_str().unwrap().to_lowercase();
    let name = meta["name"].as_str().unwrap();
    match meta["namespace"].as_str() {
        Some(namespace) => format!("{kind} {name} -n {namespace}"),
        None => format!("{kind} {name}"),
    }
}

/// Sends objects with kubectl, and returns the stored objects in the same order.
fn send(fleet: &Fleet, plane: &str, how: &str, objects: &[Value]) -> Vec<Value> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    let told = fleet.try_kubectl(plane, how, Some(&list.to_string()));
    let told = told.unwrap();
    let stream = serde_json::Deserializer::from_str(&told).into_iter();
    stream.collect::<Result<_, _>>().unwrap()
}

/// Removes the object's status and returns it. A new object has generation 1, so references to the current generation
/// become 1, too.
fn of_first_generation(object: &mut Value) -> Option<Value> {
    let generation = object["metadata"]["generation"].clone();
    if let Some(meta) = object["metadata"].as_object_mut() {
        meta.remove("generation");
    }
    // A policy snapshot records its placement's generation. In this data, that is always the current one.
    let of_placement = "/metadata/annotations/kubernetes-fleet.io~1CRP-generation";
    if let Some(told) = object.pointer_mut(of_placement) {
        *told = json!("1");
    }
    // With a long period, the missing heartbeats go unnoticed.
    if object["spec"].get("heartbeatPeriodSeconds").is_some() {
        object["spec"]["heartbeatPeriodSeconds"] = json!(600);
    }
    let mut status = object.as_object_mut()?.remove("status")?;
    renumber(&mut status, &generation);
    Some(status)
}

fn renumber(value: &mut Value, present: &Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| renumber(item, present)),
        Value::Object(fields) => {
            for (key, field) in fields {
                match key.as_str() {
                    "observedGeneration" => *field = json!(u8::from(field == present)),
                    "observedCRPGeneration" => *field = json!(1),
                    "lastReceivedHeartbeat" | "observationTime" => *field = json!(now()),
                    _ => renumber(field, present),
                }
            }
        }
        _ => {}
    }
}

fn now() -> String {
    let now = windlass_cluster::clock::now().round(jiff::Unit::Second);
    now.unwrap().to_string()
}

/// The current objects of all kinds that were loaded.
pub(crate) fn now_stored(fleet: &Fleet) -> Objects {
    let mut kinds: Vec<String> = objects()
        .iter()
        .map(|object| {
            let api = object["apiVersion"].as_str().unwrap();
            let group = api.split_once('/').map_or("", |(group, _)| group);
            let kind = object["kind"].as_str().unwrap().to_lowercase();
            format!("{kind}.{group}").trim_end_matches('.').to_owned()
        })
        .collect();
    kinds.sort();
    kinds.dedup();
    let all = fleet.kubectl("hub", &format!("get {} -A -o json", kinds.join(",")));
    let all: Value = serde_json::from_str(&all).unwrap();
    let items = all["items"].as_array().unwrap().iter();
    items
        .map(|object| {
            let mut object = object.clone();
            let meta = object["metadata"].as_object_mut().unwrap();
            meta.remove("managedFields");
            meta.remove("resourceVersion");
            (name_of(&object), object)
        })
        .collect()
}

/// Lists the differences as `Kind namespace/name: path, path`. An added object is `new`, and a deleted one `gone`.
pub(crate) fn changes(before: &Objects, after: &Objects) -> Vec<String> {
    let mut changes = Vec::new();
    for name in before
        .keys()
        .chain(after.keys().filter(|name| !before.contains_key(*name)))
    {
        match (before.get(name), after.get(name)) {
            (Some(_), None) => changes.push(format!("{name}: gone")),
            (None, Some(_)) => changes.push(format!("{name}: new")),
            (Some(old), Some(new)) if old != new => {
                let mut paths = Vec::new();
                differences(old, new, "", &mut paths);
                changes.push(format!("{name}: {}", paths.join(", ")));
            }
            _ => {}
        }
    }
    changes
}

fn differences(old: &Value, new: &Value, path: &str, found: &mut Vec<String>) {
    match (old, new) {
        (Value::Object(a), Value::Object(b)) if path.matches('/').count() < 3 => {
            let keys = a.keys().chain(b.keys().filter(|key| !a.contains_key(*key)));
            for key in keys {
                let get =
                    |of: &serde_json::Map<String, Value>| of.get(key).cloned().unwrap_or_default();
                differences(&get(a), &get(b), &format!("{path}/{key}"), found);
            }
        }
        _ if old == new => {}
        _ => found.push(path.to_owned()),
    }
}

//! Builds the Table responses that `kubectl get` prints.

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_cluster::clock;

use self::Cell::{Field, Number, Of};
use crate::jsonpath;
use crate::kinds::{JsonObjectExt, text};
use crate::selector::label_pairs;
use crate::state::RequestTarget;
use crate::store::StoredValue;

/// A table column. kubectl shows columns with a priority above 0 only with `-o wide`.
struct Column {
    name: String,
    type_: String,
    format: String,
    priority: i64,
    cell: Cell,
}

enum Cell {
    Of(fn(&Value) -> Value),
    /// The value at a JSON pointer.
    Field(&'static str),
    /// The number at a JSON pointer, or 0.
    Number(&'static str),
    Path(String),
}

fn column(name: &str, type_: &str, priority: i64, cell: Cell) -> Column {
    Column {
        name: name.to_owned(),
        type_: type_.to_owned(),
        format: if name == "Name" { "name" } else { "" }.to_owned(),
        priority,
        cell,
    }
}

/// Builds a Table with one row per object. `with_head` includes the column definitions.
pub(crate) fn table(
    at: &RequestTarget<'_>,
    objects: &[StoredValue],
    metadata: &Value,
    with_head: bool,
) -> Value {
    let columns = columns(at);
    let rows: Vec<Value> = objects.iter().map(|object| row(&columns, object)).collect();
    let head = columns.iter().map(|column| {
        json!({ "name": column.name, "type": column.type_, "format": column.format, "description": "", "priority": column.priority })
    });
    json!({
        "kind": "Table", "apiVersion": "meta.k8s.io/v1", "metadata": metadata,
        "columnDefinitions": if with_head { json!(head.collect::<Vec<_>>()) } else { Value::Null },
        "rows": rows,
    })
}

fn row(columns: &[Column], object: &Value) -> Value {
    let cells = columns.iter().map(|column| match &column.cell {
        Of(cell) => cell(object),
        Field(pointer) => object.pointer(pointer).cloned().unwrap_or_default(),
        Number(pointer) => json!(integer_at(object, pointer)),
        Cell::Path(path) => custom_column_cell(path, &column.type_, object),
    });
    json!({ "cells": cells.collect::<Vec<_>>(),
        "object": { "kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": object["metadata"] } })
}

fn columns(at: &RequestTarget<'_>) -> Vec<Column> {
    let name = column("Name", "string", 0, Field("/metadata/name"));
    let Some(custom) = &at.version.custom else {
        return std::iter::once(name)
            .chain(builtin_columns(&at.kind.group, &at.kind.plural))
            .collect();
    };
    let Some(columns) = custom.columns.as_array() else {
        return vec![name, column("Age", "date", 0, Of(age))];
    };
    let given = columns.iter().map(|column| Column {
        name: text(column, "/name").to_owned(),
        type_: text(column, "/type").to_owned(),
        format: text(column, "/format").to_owned(),
        priority: column["priority"].as_i64().unwrap_or_default(),
        cell: Cell::Path(text(column, "/jsonPath").to_owned()),
    });
    std::iter::once(name).chain(given).collect()
}

/// Returns the first match of a JSONPath. Also supports `[-1:]`, which selects the last item of a list.
fn first_match<'a>(path: &str, object: &'a Value) -> Option<&'a Value> {
    match path.split_once("[-1:]") {
        Some((list, rest)) => first_match(rest, first_match(list, object)?.as_array()?.last()?),
        None => jsonpath::find(&jsonpath::parse_path(path)?, object)
            .first()
            .copied(),
    }
}

fn custom_column_cell(path: &str, type_: &str, object: &Value) -> Value {
    let Some(found) = first_match(path, object) else {
        return Value::Null;
    };
    match (type_, found) {
        ("date", Value::String(time)) => json!(format_elapsed(time)),
        ("string", Value::String(_)) | ("integer" | "number" | "boolean", _) => found.clone(),
        _ => json!(found.to_string()),
    }
}

fn age(object: &Value) -> Value {
    json!(format_elapsed(text(object, "/metadata/creationTimestamp")))
}

/// Formats the time elapsed since an RFC 3339 timestamp.
fn format_elapsed(time: &str) -> String {
    match time.parse() {
        Ok(time) => format_time_between(time, clock::now()),
        Err(_) => "<unknown>".to_owned(),
    }
}

/// Formats the duration between two times like kubectl, for example `3m20s`.
fn format_time_between(from: Timestamp, to: Timestamp) -> String {
    let seconds = to.duration_since(from).as_secs().max(0);
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86400);
    let pair = |a: i64, unit: char, b: i64, small: char| match b {
        0 => format!("{a}{unit}"),
        b => format!("{a}{unit}{b}{small}"),
    };
    match seconds {
        0..120 => format!("{seconds}s"),
        120..600 => pair(minutes, 'm', seconds % 60, 's'),
        600..10_800 => format!("{minutes}m"),
        10_800..28_800 => pair(hours, 'h', minutes % 60, 'm'),
        28_800..172_800 => format!("{hours}h"),
        172_800..691_200 => pair(days, 'd', hours % 24, 'h'),
        691_200..63_072_000 => format!("{days}d"),
        _ => pair(days / 365, 'y', days % 365, 'd'),
    }
}

fn integer_at(object: &Value, pointer: &str) -> i64 {
    object
        .pointer(pointer)
        .and_then(Value::as_i64)
        .unwrap_or_default()
}

fn join_container_field(object: &Value, field: &str) -> Value {
    let containers = object["spec"]["template"]["spec"]["containers"].items();
    let all: Vec<&str> = containers
        .map(|container| text(container, &format!("/{field}")))
        .collect();
    json!(all.join(","))
}

fn selector(object: &Value) -> Value {
    let selector = &object["spec"]["selector"];
    let labels = selector.get("matchLabels").unwrap_or(selector);
    list_or_none(&label_pairs(labels))
}

fn pod_template_columns() -> [Column; 3] {
    let (names, images) = (
        |it: &_| join_container_field(it, "name"),
        |it: &_| join_container_field(it, "image"),
    );
    [
        column("Containers", "string", 1, Of(names)),
        column("Images", "string", 1, Of(images)),
        column("Selector", "string", 1, Of(selector)),
    ]
}

fn job_status(object: &Value) -> Value {
    let conditions = object["status"]["conditions"].as_array();
    let holds = |type_: &&str| {
        let mut conditions = conditions.into_iter().flatten();
        conditions.any(|condition| condition["type"] == *type_ && condition["status"] == "True")
    };
    let ends = ["Complete", "Failed"].into_iter().find(holds);
    json!(match ends {
        Some(end) => end,
        None if object["metadata"]["deletionTimestamp"].is_string() => "Terminating",
        None if holds(&"Suspended") => "Suspended",
        None => "Running",
    })
}

fn job_duration(object: &Value) -> Value {
    let time = |field: &str| text(object, &format!("/status/{field}")).parse().ok();
    json!(time("startTime").map_or_else(String::new, |start| {
        format_time_between(start, time("completionTime").unwrap_or_else(clock::now))
    }))
}

fn ready_replicas_cell(object: &Value) -> Value {
    let ready = integer_at(object, "/status/readyReplicas");
    json!(format!("{ready}/{}", integer_at(object, "/spec/replicas")))
}

fn completions(object: &Value) -> Value {
    let wanted = integer_at(object, "/spec/completions");
    json!(format!(
        "{}/{wanted}",
        integer_at(object, "/status/succeeded")
    ))
}

fn key_count_cell(object: &Value, fields: &[&str]) -> Value {
    let sizes = fields
        .iter()
        .map(|field| object[*field].as_object().map_or(0, serde_json::Map::len));
    json!(sizes.sum::<usize>())
}

/// Returns the columns of a built-in kind, except for Name.
fn builtin_columns(group: &str, plural: &str) -> Vec<Column> {
    let string = |name, cell| column(name, "string", 0, cell);
    let integer = |name, pointer| column(name, "integer", 0, Number(pointer));
    let age = || string("Age", Of(age));
    let workload = |own: [Column; 3]| own.into_iter().chain([age()]).chain(pod_template_columns());
    match (group, plural) {
        ("", "namespaces") => vec![string("Status", Field("/status/phase")), age()],
        ("", "configmaps") => vec![
            string("Data", Of(|it| key_count_cell(it, &["data", "binaryData"]))),
            age(),
        ],
        ("", "secrets") => vec![
            string("Type", Field("/type")),
            string("Data", Of(|it| key_count_cell(it, &["data"]))),
            age(),
        ],
        ("", "services") => vec![
            string("Type", Field("/spec/type")),
            string("Cluster-IP", Of(|it| or_none(&it["spec"]["clusterIP"]))),
            string("External-IP", Of(|it| or_none(&it["spec"]["externalName"]))),
            string("Port(s)", Of(ports)),
            age(),
            column("Selector", "string", 1, Of(selector)),
        ],
        ("", "nodes") => vec![
            string("Status", Of(|_| json!("Ready"))),
            string("Roles", Of(|_| json!("<none>"))),
            age(),
            string("Version", Field("/status/nodeInfo/kubeletVersion")),
        ],
        ("" | "events.k8s.io", "events") => event_columns(),
        ("apps", "deployments") => workload([
            string("Ready", Of(ready_replicas_cell)),
            string("Up-to-date", Number("/status/updatedReplicas")),
            string("Available", Number("/status/availableReplicas")),
        ])
        .collect(),
        ("apps", "statefulsets") => {
            let [containers, images, _] = pod_template_columns();
            vec![
                string("Ready", Of(ready_replicas_cell)),
                age(),
                containers,
                images,
            ]
        }
        ("apps", "replicasets") => workload([
            integer("Desired", "/spec/replicas"),
            integer("Current", "/status/replicas"),
            integer("Ready", "/status/readyReplicas"),
        ])
        .collect(),
        ("batch", "jobs") => workload([
            string("Status", Of(job_status)),
            string("Completions", Of(completions)),
            string("Duration", Of(job_duration)),
        ])
        .collect(),
        ("apiextensions.k8s.io", "customresourcedefinitions") => {
            let created = Field("/metadata/creationTimestamp");
            vec![column("Created At", "date", 0, created)]
        }
        _ => vec![age()],
    }
}

fn or_none(value: &Value) -> Value {
    if value.is_null() {
        json!("<none>")
    } else {
        value.clone()
    }
}

fn list_or_none(items: &[String]) -> Value {
    match items {
        [] => json!("<none>"),
        items => json!(items.join(",")),
    }
}

fn ports(object: &Value) -> Value {
    let ports = object["spec"]["ports"].items().map(|port| {
        let (number, protocol) = (&port["port"], text(port, "/protocol"));
        match &port["nodePort"] {
            Value::Null => format!("{number}/{protocol}"),
            node => format!("{number}:{node}/{protocol}"),
        }
    });
    list_or_none(&ports.collect::<Vec<_>>())
}

fn event_columns() -> Vec<Column> {
    let seen = |object: &Value| {
        let times = [
            "/lastTimestamp",
            "/deprecatedLastTimestamp",
            "/series/lastObservedTime",
            "/eventTime",
        ];
        let mut times = times.iter().map(|field| text(object, field));
        let time = times.find(|time| !time.is_empty());
        json!(format_elapsed(time.unwrap_or_default()))
    };
    let about = |object: &Value| {
        let of = object.get("involvedObject").unwrap_or(&object["regarding"]);
        json!(format!(
            "{}/{}",
            text(of, "/kind").to_lowercase(),
            text(of, "/name")
        ))
    };
    let message = |object: &Value| object.get("message").unwrap_or(&object["note"]).clone();
    vec![
        column("Last Seen", "string", 0, Of(seen)),
        column("Type", "string", 0, Field("/type")),
        column("Reason", "string", 0, Field("/reason")),
        column("Object", "string", 0, Of(about)),
        column("Message", "string", 0, Of(message)),
    ]
}

//! Generates `crates/simulator/src/builtin.txt`, the list of an API server's built-in kinds. The data comes from the server's
//! discovery and OpenAPI documents, without descriptions. A server doesn't publish protobuf field numbers, so those
//! come from the `generated.proto` files of its Go modules.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde_json::Value;

/// Verbs and their abbreviations.
const VERBS: [(&str, char); 8] = [
    ("create", 'c'),
    ("delete", 'd'),
    ("deletecollection", 'x'),
    ("get", 'g'),
    ("list", 'l'),
    ("patch", 'p'),
    ("update", 'u'),
    ("watch", 'w'),
];

/// Builds the file from the aggregated discovery of `/api` and `/apis`, the OpenAPI documents, and the proto files.
#[must_use]
pub fn text(discovery: &[Value], documents: &[Value], protos: &[String]) -> String {
    let numbers = protos.iter().flat_map(|proto| numbers(proto)).collect();
    let schemas: BTreeMap<&String, &Value> = documents
        .iter()
        .filter_map(|document| document.pointer("/components/schemas")?.as_object())
        .flatten()
        .collect();
    let mut text = String::new();
    for group in discovery.iter().flat_map(|list| items(&list["items"])) {
        for version in items(&group["versions"]) {
            let name = group["metadata"]["name"].as_str().unwrap_or_default();
            let version_name = word(version, "version");
            if !is_stable(version_name) {
                continue;
            }
            for resource in items(&version["resources"]) {
                text += &kind(name, version_name, resource, &schemas);
            }
        }
    }
    for (name, schema) in &schemas {
        text += &type_(name, schema, &numbers);
    }
    text
}

/// Whether an OpenAPI path belongs to a stable API version.
#[must_use]
pub fn is_version(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(is_stable)
}

fn is_stable(version: &str) -> bool {
    version
        .strip_prefix('v')
        .is_some_and(|number| number.parse::<u8>().is_ok())
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn word<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

fn words(value: &Value) -> String {
    let words: Vec<&str> = items(value).iter().filter_map(Value::as_str).collect();
    words.join(",")
}

/// `kind GROUP/VERSION plural singular Kind scope verbs type=… short=… in=… /subresource:Kind:verbs …`
fn kind(group: &str, version: &str, of: &Value, schemas: &BTreeMap<&String, &Value>) -> String {
    let kind = word(&of["responseKind"], "kind");
    let mut line = format!(
        "kind {group}/{version} {} {} {kind} {} {}",
        word(of, "resource"),
        word(of, "singularResource"),
        word(of, "scope"),
        verbs(of),
    );
    let is_it = |schema: &&Value| {
        items(&schema["x-kubernetes-group-version-kind"])
            .iter()
            .any(|of| {
                word(of, "group") == group
                    && word(of, "version") == version
                    && word(of, "kind") == kind
            })
    };
    if let Some((name, _)) = schemas.iter().find(|(_, schema)| is_it(schema)) {
        let _ = write!(line, " type={}", short(name));
    }
    for (key, list) in [("short", "shortNames"), ("in", "categories")] {
        if !items(&of[list]).is_empty() {
            let _ = write!(line, " {key}={}", words(&of[list]));
        }
    }
    for sub in items(&of["subresources"]) {
        let of = &sub["responseKind"];
        let at = match (word(of, "group"), word(of, "version")) {
            ("", "") => String::new(),
            (group, version) => format!("@{group}/{version}"),
        };
        let _ = write!(
            line,
            " /{}:{}{at}:{}",
            word(sub, "subresource"),
            word(of, "kind"),
            verbs(sub)
        );
    }
    line + "\n"
}

fn verbs(of: &Value) -> String {
    let has = |verb: &str| items(&of["verbs"]).iter().any(|other| other == verb);
    let found = VERBS.iter().filter(|(verb, _)| has(verb));
    found.map(|(_, letter)| letter).collect()
}

/// `type NAME`, then a line for each field with its name, type and attributes.
fn type_(name: &str, schema: &Value, numbers: &Numbers) -> String {
    let Some(fields) = schema["properties"].as_object() else {
        return String::new();
    };
    let mut text = format!("type {}{}\n", short(name), whole(schema));
    for (field, of) in fields {
        let _ = write!(text, " {field} {}{}", expression(of), whole(of));
        if items(&schema["required"]).iter().any(|name| name == field) {
            text.push_str(" !");
        }
        match &of["default"] {
            Value::Null => {}
            Value::Object(_) => text.push_str(" ="),
            default => {
                let _ = write!(text, " ={default}");
            }
        }
        match word(of, "x-kubernetes-list-type") {
            "map" => {
                let _ = write!(text, " by:{}", words(&of["x-kubernetes-list-map-keys"]));
            }
            "set" => text.push_str(" set"),
            _ => {}
        }
        let strategy = word(of, "x-kubernetes-patch-strategy");
        if strategy.contains("merge") {
            let key = word(of, "x-kubernetes-patch-merge-key");
            let _ = write!(text, " patch:{key}");
        }
        if strategy.contains("retainKeys") {
            text.push_str(" retain");
        }
        if let Some(number) = numbers.get(&format!("{}.{field}", short(name))) {
            let _ = write!(text, " #{number}");
        }
        text.push('\n');
    }
    text
}

/// Protobuf field numbers, keyed by `type.field`.
type Numbers = BTreeMap<String, String>;

fn numbers(proto: &str) -> Vec<(String, String)> {
    let (mut package, mut message) = ("", "");
    let mut found = Vec::new();
    for line in proto.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix("package ") {
            package = name.trim_end_matches(';');
        } else if let Some(name) = line.strip_prefix("message ") {
            message = name.trim_end_matches(" {");
        } else if !line.starts_with("//")
            && let Some((field, number)) = line.trim_end_matches(';').split_once(" = ")
        {
            let field = field.rsplit(' ').next().unwrap_or_default();
            let name = short(&format!("{package}.{message}"));
            found.push((format!("{name}.{field}"), number.to_owned()));
        }
    }
    found
}

/// Removes the protobuf field numbers, which a server doesn't publish.
#[must_use]
pub fn without_numbers(text: &str) -> String {
    let lines = text
        .lines()
        .map(|line| line.split(" #").next().unwrap_or_default());
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn whole(schema: &Value) -> &'static str {
    match word(schema, "x-kubernetes-map-type") {
        "atomic" => " whole",
        _ => "",
    }
}

fn expression(schema: &Value) -> String {
    let reference = schema["$ref"]
        .as_str()
        .or_else(|| schema["allOf"][0]["$ref"].as_str());
    if let Some(reference) = reference {
        let name = reference.rsplit('/').next().unwrap_or_default();
        return match short(name).as_str() {
            "api.resource.Quantity" => "quantity".to_owned(),
            "util.intstr.IntOrString" => "intstr".to_owned(),
            "meta.v1.Time" | "meta.v1.MicroTime" => "time".to_owned(),
            "pkg.runtime.RawExtension" => "whole".to_owned(),
            "meta.v1.FieldsV1"
            | "apiextensions.v1.JSON"
            | "apiextensions.v1.JSONSchemaPropsOrArray"
            | "apiextensions.v1.JSONSchemaPropsOrBool"
            | "apiextensions.v1.JSONSchemaPropsOrStringArray" => "any".to_owned(),
            name => name.to_owned(),
        };
    }
    match (word(schema, "type"), word(schema, "format")) {
        ("array", _) => format!("[{}]", expression(&schema["items"])),
        ("object", _) if schema["additionalProperties"].is_object() => {
            format!("{{{}}}", expression(&schema["additionalProperties"]))
        }
        ("string", "byte") => "bytes".to_owned(),
        ("string", _) => "text".to_owned(),
        ("integer", _) => "int".to_owned(),
        ("number", _) => "number".to_owned(),
        ("boolean", _) => "bool".to_owned(),
        _ => "any".to_owned(),
    }
}

/// The last three parts of a name, which are enough to make it unique.
fn short(name: &str) -> String {
    let parts: Vec<&str> = name.split('.').collect();
    parts[parts.len().saturating_sub(3)..].join(".")
}

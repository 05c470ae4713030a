//! What one CRD defines, and another one lacks.

use serde_json::Value;

const PRESERVES_UNKNOWN: &str = "x-kubernetes-preserve-unknown-fields";

/// The versions, subresources, fields and enum values of `other` that `crd` lacks, as a message names them.
pub(super) fn gaps(crd: &Value, other: &Value) -> Vec<String> {
    let (mut found, mut details) = (Vec::new(), Vec::new());
    if let Some(scope) = other["spec"]["scope"].as_str()
        && crd["spec"]["scope"] != scope
    {
        found.push(format!("the scope {scope}"));
    }
    for wanted in versions(other).filter(|it| it["served"] != false) {
        let name = wanted["name"].as_str().unwrap_or_default();
        let Some(version) = find_version(crd, name).filter(|it| it["served"] != false) else {
            found.push(format!("the version {name}"));
            continue;
        };
        let mut walk = SchemaWalk::default();
        let subresources = wanted["subresources"].as_object().into_iter().flatten();
        for (subresource, _) in subresources.filter(|(_, it)| !it.is_null()) {
            if version["subresources"][subresource].is_null() {
                walk.found.push(format!("the subresource {subresource}"));
            }
        }
        let [schema, wanted] = [version, wanted].map(|it| &it["schema"]["openAPIV3Schema"]);
        walk.compare(schema, wanted);
        details.extend(walk.found.iter().map(|it| format!("{it} in {name}")));
    }
    [found, details].concat()
}

pub(super) fn find_version<'a>(crd: &'a Value, name: &str) -> Option<&'a Value> {
    versions(crd).find(|it| it["name"] == name)
}

fn versions(crd: &Value) -> impl Iterator<Item = &Value> {
    crd["spec"]["versions"].as_array().into_iter().flatten()
}

#[derive(Default)]
struct SchemaWalk<'a> {
    path: Vec<&'a str>,
    found: Vec<String>,
}

impl<'a> SchemaWalk<'a> {
    fn compare(&mut self, schema: &Value, wanted: &'a Value) {
        if let Some(allowed) = schema["enum"].as_array() {
            let values = wanted["enum"].as_array().into_iter().flatten();
            for value in values.filter(|it| !allowed.contains(it)) {
                let field = self.path.join(".");
                self.found.push(format!("the value {value} of {field}"));
            }
        }
        if wanted["items"].is_object() && schema["items"].is_object() {
            self.compare(&schema["items"], &wanted["items"]);
        }
        for (name, field) in wanted["properties"].as_object().into_iter().flatten() {
            self.compare_field(schema, name, field);
        }
        if wanted["additionalProperties"].is_object() {
            self.compare_field(schema, "*", &wanted["additionalProperties"]);
        } else if accepts_any_field(wanted) {
            self.compare_field(schema, "*", &Value::Null);
        }
    }

    fn compare_field(&mut self, parent: &Value, name: &'a str, wanted: &'a Value) {
        // Every resource has these, whether or not its schema says so.
        let is_implied = (self.path.is_empty() || parent["x-kubernetes-embedded-resource"] == true)
            && ["apiVersion", "kind", "metadata"].contains(&name);
        self.path.push(name);
        let schemas = [&parent["properties"][name], &parent["additionalProperties"]];
        match schemas.into_iter().find(|it| it.is_object()) {
            _ if is_implied => {}
            Some(schema) => self.compare(schema, wanted),
            None if accepts_any_field(parent) => {}
            None => self
                .found
                .push(format!("the field {}", self.path.join("."))),
        }
        self.path.pop();
    }
}

fn accepts_any_field(schema: &Value) -> bool {
    schema[PRESERVES_UNKNOWN] == true || schema["additionalProperties"] == true
}

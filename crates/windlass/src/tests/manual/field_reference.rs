//! Generates `docs/reference/fields` from the CRDs.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use windlass_api::crd::all_crds;

use crate::tests::repository::assert_generated;

const COMMAND: &str = "WINDLASS_RECORD=1 hack/test field_reference";

/// Kubernetes types, recognized by their fields. The Kubernetes documentation describes them.
const KUBERNETES: [(&str, &[&str]); 3] = [
    (
        "Condition",
        &[
            "lastTransitionTime",
            "message",
            "observedGeneration",
            "reason",
            "status",
            "type",
        ],
    ),
    ("LabelSelector", &["matchExpressions", "matchLabels"]),
    (
        "Affinity",
        &["nodeAffinity", "podAffinity", "podAntiAffinity"],
    ),
];

/// Keywords of a schema that limit a value, and the words for them.
const LIMITS: [(&str, &str); 9] = [
    ("default", "Default"),
    ("minimum", "Minimum"),
    ("maximum", "Maximum"),
    ("minLength", "Minimum length"),
    ("maxLength", "Maximum length"),
    ("minItems", "Minimum items"),
    ("maxItems", "Maximum items"),
    ("maxProperties", "Maximum entries"),
    ("pattern", "Pattern"),
];

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn fields(schema: &Value) -> BTreeMap<&str, &Value> {
    let all = schema["properties"].as_object().into_iter().flatten();
    all.map(|(name, field)| (name.as_str(), field)).collect()
}

fn code(value: &Value) -> String {
    match value.as_str() {
        Some(text) if !text.is_empty() => format!("`{text}`"),
        _ => format!("`{value}`"),
    }
}

fn codes(values: &Value) -> String {
    items(values).map(code).collect::<Vec<_>>().join(", ")
}

/// A description on one line. Outside of code, `<` would start a tag.
fn prose(description: &Value) -> String {
    let line = text(description)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    let parts = line.split('`').enumerate();
    let parts = parts.map(|(at, part)| {
        if at % 2 == 0 {
            part.replace('<', "&lt;")
        } else {
            part.to_owned()
        }
    });
    parts.collect::<Vec<_>>().join("`")
}

fn kubernetes_type(schema: &Value) -> Option<&'static str> {
    let known = KUBERNETES
        .iter()
        .find(|(_, names)| fields(schema).keys().eq(names.iter()));
    known.map(|(name, _)| *name)
}

fn type_of(schema: &Value) -> String {
    if let Some(name) = kubernetes_type(schema) {
        return format!("Kubernetes {name}");
    }
    match text(&schema["type"]) {
        _ if schema["x-kubernetes-int-or-string"] == true => "integer or string".to_owned(),
        _ if schema["format"] == "date-time" => "time".to_owned(),
        _ if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_of(&schema["additionalProperties"]))
        }
        "array" => format!("list of {}", type_of(&schema["items"])),
        "" => "any".to_owned(),
        other => other.to_owned(),
    }
}

/// The values that a field can have.
fn limits(schema: &Value) -> Vec<String> {
    let values = schema
        .get("enum")
        .map(|values| format!("One of {}.", codes(values)));
    let bounds = LIMITS
        .iter()
        .filter_map(|(keyword, words)| Some(format!("{words}: {}.", code(schema.get(keyword)?))));
    let mut all: Vec<String> = values.into_iter().chain(bounds).collect();
    let of_items = schema.get("items").map(limits).unwrap_or_default();
    if !of_items.is_empty() {
        all.push(format!("For each item: {}", of_items.join(" ")));
    }
    all
}

/// Adds a section with the fields of an object, and then the sections of the objects in it.
fn section(path: &str, schema: &Value, page: &mut String) {
    let mut inner = Vec::new();
    let mut rows = String::new();
    for (name, field) in fields(schema) {
        if path.is_empty() && ["apiVersion", "kind", "metadata"].contains(&name) {
            continue;
        }
        let full = format!("{path}.{name}");
        let mut shown = format!("`{name}`");
        if let Some((full, object)) = object_in(full.trim_start_matches('.'), field) {
            let anchor = full
                .to_lowercase()
                .replace(|c: char| !c.is_alphanumeric(), "");
            shown = format!("[{shown}](#{anchor})");
            inner.push((full, object));
        }
        let required = if items(&schema["required"]).any(|one| one == name) {
            ", required"
        } else {
            ""
        };
        let cells = [
            shown,
            type_of(field) + required,
            prose(&field["description"]),
            limits(field).join(" "),
        ];
        rows += &format!(
            "| {} |\n",
            cells.map(|cell| cell.replace('|', "\\|")).join(" | ")
        );
    }
    if !path.is_empty() {
        *page += &format!("\n## `{path}`\n");
    }
    *page += &format!("\n| field | type | description | values |\n|---|---|---|---|\n{rows}");
    for (path, object) in inner {
        section(&path, object, page);
    }
}

/// The object with fields that a field holds, directly or in a list or map, and its path.
fn object_in<'a>(path: &str, schema: &'a Value) -> Option<(String, &'a Value)> {
    if let Some(item) = schema.get("items") {
        return object_in(&format!("{path}[]"), item);
    }
    if schema["additionalProperties"].is_object() {
        return object_in(&format!("{path}.*"), &schema["additionalProperties"]);
    }
    let is_ours = !fields(schema).is_empty() && kubernetes_type(schema).is_none();
    is_ours.then(|| (path.to_owned(), schema))
}

/// The tables of a kind's fields.
fn tables(crd: &Value) -> String {
    let mut tables = String::new();
    section("", stored_schema(crd), &mut tables);
    tables
}

fn stored_schema(crd: &Value) -> &Value {
    let stored = items(&crd["spec"]["versions"]).find(|version| version["storage"] == true);
    &stored.unwrap()["schema"]["openAPIV3Schema"]
}

/// The tables of a kind, or a link if its cluster-scoped twin has the same.
fn tables_or_link(crd: &Value, all: &[Value]) -> String {
    let twin = format!("Cluster{}", text(&crd["spec"]["names"]["kind"]));
    let own = tables(crd);
    let is_twin = |other: &Value| other["spec"]["names"]["kind"] == twin && tables(other) == own;
    if !all.iter().any(is_twin) {
        return own;
    }
    format!(
        "\nIt has the same fields as [{twin}]({}.md).\n",
        twin.to_lowercase()
    )
}

/// The pages by file name: one for each kind, and an index.
fn pages() -> BTreeMap<String, String> {
    let notice = format!("<!-- Generated from the CRDs. To update it, run: {COMMAND} -->\n");
    let mut pages = BTreeMap::new();
    let mut index = BTreeMap::new();
    let crds = all_crds().unwrap();
    for crd in &crds {
        let spec = &crd["spec"];
        let (group, kind) = (text(&spec["group"]), text(&spec["names"]["kind"]));
        let versions = codes(
            &items(&spec["versions"])
                .map(|version| version["name"].clone())
                .collect(),
        );
        let file = format!("{}.md", kind.to_lowercase());
        let (scope, short) = (text(&spec["scope"]), codes(&spec["names"]["shortNames"]));
        let page = format!(
            "{notice}# {kind}\n\n{}\n\nGroup: `{group}`. Versions: {versions}. Scope: {scope}. [All kinds](README.md).\n{}",
            prose(&stored_schema(crd)["description"]),
            tables_or_link(crd, &crds)
        );
        index.insert(
            (group.to_owned(), kind.to_owned()),
            format!("| [{kind}]({file}) | `{group}` | {scope} | {short} |\n"),
        );
        pages.insert(file, page);
    }
    let rows: String = index.into_values().collect();
    let index = format!(
        "{notice}# Fields\n\nEach page lists the fields of one kind, with their types, defaults and allowed values. A \
         required field is required only if you set the object that contains it. For rules that involve several \
         fields, see [Validation](../extensions.md#validation).\n\n| kind | group | scope | short names |\n\
         |---|---|---|---|\n{rows}"
    );
    pages.insert("README.md".to_owned(), index);
    pages
}

#[test]
fn field_pages_match_the_crds() {
    assert_generated("docs/reference/fields", &pages(), COMMAND);
}

#[test]
fn field_row_shows_type_description_and_allowed_values() {
    let schema = json!({"required": ["mode"], "properties": {
        "mode": {"type": "string", "description": "A <b> or\n`<c>`.", "enum": ["A", ""], "default": "A"},
        "rules": {"type": "array", "maxItems": 2, "items": {"type": "object", "properties": {
            "size": {"x-kubernetes-int-or-string": true, "pattern": "a|b"},
        }}},
    }});
    let mut page = String::new();
    section("spec", &schema, &mut page);
    for line in [
        r#"| `mode` | string, required | A &lt;b> or `<c>`. | One of `A`, `""`. Default: `A`. |"#,
        "| [`rules`](#specrules) | list of object |  | Maximum items: `2`. |",
        "## `spec.rules[]`",
        r"| `size` | integer or string |  | Pattern: `a\|b`. |",
    ] {
        assert!(page.lines().any(|found| found == line), "{line}\n{page}");
    }
}

//! Builds kinds and types from CustomResourceDefinitions, and evaluates their CEL rules.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use kube_cel::{Validator, compile_schema};
use parking_lot::Mutex;
use regex::{Captures, Regex};
use serde_json::Value;

use crate::builtin;
use crate::kinds::{CrdVersionSettings, JsonObjectExt, Kind, ServedVersion, Subresource, text};
use crate::refusal::FieldError;
use crate::types::{FieldSchema, ListItemIdentity, ListSchema, MapSchema, Scalar, Type};

/// Caches compiled CRD versions across servers. Compiling CEL rules is slow, and all members have the same CRDs.
static KNOWN: LazyLock<Mutex<HashMap<String, Arc<CrdVersionSettings>>>> =
    LazyLock::new(Mutex::default);

fn parse_version_settings(version: &Value) -> Arc<CrdVersionSettings> {
    let key = version.to_string();
    let mut known = KNOWN.lock();
    let custom = known.entry(key).or_insert_with(|| {
        let schema = version
            .field("/schema/openAPIV3Schema")
            .cloned()
            .unwrap_or_default();
        let selectable = version["selectableFields"].items();
        Arc::new(CrdVersionSettings {
            rules: compile_schema(&with_supported_cel(&schema)),
            ignores_status: !has_rules(&schema["properties"]["status"])
                && !schema["x-kubernetes-validations"]
                    .to_string()
                    .contains("status"),
            schema,
            columns: version["additionalPrinterColumns"].clone(),
            scale: version.field("/subresources/scale").cloned(),
            selectable: selectable
                .map(|field| text(field, "/jsonPath").to_owned())
                .collect(),
        })
    });
    Arc::clone(custom)
}

fn has_rules(schema: &Value) -> bool {
    match schema {
        Value::Object(map) => {
            map.contains_key("x-kubernetes-validations") || map.values().any(has_rules)
        }
        Value::Array(items) => items.iter().any(has_rules),
        _ => false,
    }
}

/// Rewrites `type(x) == string` and `type(x) == int` in CEL rules, because the evaluator has no type values. It uses `x
/// == string(x)` to test for a string.
fn with_supported_cel(schema: &Value) -> Value {
    static TYPE: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r"type\(([^()]*)\) (==|!=) (int|string)").ok());
    match schema {
        Value::Object(map) => {
            let fields = map.iter().map(|(key, value)| {
                let value = match (value, &*TYPE) {
                    (Value::String(rule), Some(type_)) if key == "rule" => {
                        let known = type_.replace_all(rule, |found: &Captures<'_>| {
                            let is = if (&found[2] == "==") == (&found[3] == "string") {
                                "=="
                            } else {
                                "!="
                            };
                            format!("{0} {is} string({0})", &found[1])
                        });
                        Value::from(known)
                    }
                    (value, _) => with_supported_cel(value),
                };
                (key.clone(), value)
            });
            Value::Object(fields.collect())
        }
        Value::Array(items) => items.iter().map(with_supported_cel).collect(),
        other => other.clone(),
    }
}

impl CrdVersionSettings {
    /// Returns the top-level fields that the CEL rules don't read. An update of only these fields can skip the rules.
    pub(crate) fn ignored_by_rules(&self) -> &'static [&'static str] {
        &["metadata", "status"][..if self.ignores_status { 2 } else { 1 }]
    }

    /// Evaluates the CEL rules, and returns the violations.
    pub(crate) fn rule_violations(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
        let Err(errors) = Validator::new().validate_compiled(&self.rules, object, old) else {
            return Vec::new();
        };
        let causes = errors.into_vec().into_iter().map(|error| {
            let field = error.field_path.trim_start_matches('.').to_owned();
            let field = if field.is_empty() {
                "<nil>".to_owned()
            } else {
                field
            };
            let value = object.pointer(&format!("/{}", field.replace('.', "/")));
            let shown = match value {
                Some(value @ (Value::String(_) | Value::Number(_) | Value::Bool(_))) => {
                    format!(": {value}")
                }
                _ => String::new(),
            };
            match error.reason.as_deref() {
                Some("FieldValueForbidden") => FieldError::forbidden(field, &error.message),
                Some("FieldValueRequired") => FieldError::required(field, &error.message),
                Some("FieldValueDuplicate") => FieldError::new(
                    "FieldValueDuplicate",
                    field,
                    format!("Duplicate value{shown}: {}", error.message),
                ),
                _ => FieldError::new(
                    "FieldValueInvalid",
                    field,
                    format!("Invalid value{shown}: {}", error.message),
                ),
            }
        });
        causes.collect()
    }
}

/// Builds the kind that a CRD defines, with its served versions.
pub(crate) fn kind_of(definition: &Value) -> Option<Kind> {
    let spec = definition.get("spec")?;
    let names = spec.get("names")?;
    let word = |key: &str| text(names, &format!("/{key}")).to_owned();
    let words = |key: &str| names[key].strings().map(str::to_owned).collect();
    let all = || spec["versions"].items();
    let storage = all().find(|version| version["storage"] == true)?;
    let served = all().filter(|version| version["served"] == true);
    let mut versions: Vec<ServedVersion> =
        served.map(|of| parse_version(of, &word("kind"))).collect();
    versions.sort_by_cached_key(|version| std::cmp::Reverse(version_priority(&version.name)));
    Some(Kind {
        group: text(spec, "/group").to_owned(),
        plural: word("plural"),
        singular: match word("singular") {
            none if none.is_empty() => word("kind").to_lowercase(),
            singular => singular,
        },
        kind: word("kind"),
        short: words("shortNames"),
        categories: words("categories"),
        namespaced: text(spec, "/scope") == "Namespaced",
        versions,
        storage: text(storage, "/name").to_owned(),
    })
}

fn parse_version(of: &Value, kind: &str) -> ServedVersion {
    let custom = parse_version_settings(of);
    let mut subresources = Vec::new();
    let mut add = |name: &str, kind: &str, at: Option<(&str, &str)>| {
        subresources.push(Subresource {
            name: name.to_owned(),
            kind: kind.to_owned(),
            at: at.map(|(group, version)| (group.to_owned(), version.to_owned())),
            verbs: "gpu".to_owned(),
        });
    };
    if of.field("/subresources/status").is_some() {
        add("status", kind, None);
    }
    if custom.scale.is_some() {
        add("scale", "Scale", Some(("autoscaling", "v1")));
    }
    ServedVersion {
        subresources,
        custom: Some(Arc::clone(&custom)),
        ..ServedVersion::new(text(of, "/name"), root_type(&custom.schema))
    }
}

/// Returns the sort key for version priority: GA, then beta, then alpha, each by number. Other names rank lowest.
fn version_priority(name: &str) -> (u8, u64, u64) {
    let read = || {
        let rest = name.strip_prefix('v')?;
        let end = rest
            .find(|c: char| !c.is_ascii_digit())
            .unwrap_or(rest.len());
        let (major, rest) = rest.split_at(end);
        let major = major.parse().ok()?;
        if rest.is_empty() {
            return Some((3, major, 0));
        }
        let beta = rest.strip_prefix("beta").map(|minor| (2, minor));
        let (stage, minor) = beta.or_else(|| rest.strip_prefix("alpha").map(|minor| (1, minor)))?;
        Some((stage, major, minor.parse().ok()?))
    };
    read().unwrap_or_default()
}

/// Builds a custom resource's type: its schema, plus apiVersion, kind and metadata.
fn root_type(schema: &Value) -> Type {
    let mut map = match type_of(schema) {
        Type::Map(map) => (*map).clone(),
        _ => MapSchema {
            others: Some(Type::Any),
            ..MapSchema::default()
        },
    };
    let own = [
        ("apiVersion", Type::Scalar(Scalar::Text)),
        ("kind", Type::Scalar(Scalar::Text)),
        ("metadata", builtin::object_meta_type()),
    ];
    for (name, of) in own {
        map.fields.insert(
            name.to_owned(),
            FieldSchema {
                of,
                whole: false,
                required: false,
                default: None,
                number: 0,
            },
        );
    }
    Type::Map(Arc::new(map))
}

fn type_of(schema: &Value) -> Type {
    let is = |key: &str| schema[key] == true;
    if is("x-kubernetes-int-or-string") {
        return Type::Scalar(Scalar::Either);
    }
    match text(schema, "/type") {
        "string" => Type::Scalar(Scalar::Text),
        "integer" => Type::Scalar(Scalar::Integer),
        "number" => Type::Scalar(Scalar::Number),
        "boolean" => Type::Scalar(Scalar::Bool),
        "array" => Type::List(Arc::new(ListSchema {
            items: type_of(&schema["items"]),
            by: match text(schema, "/x-kubernetes-list-type") {
                "set" => ListItemIdentity::Value,
                "map" => {
                    let keys = schema["x-kubernetes-list-map-keys"].strings();
                    ListItemIdentity::Keys(keys.map(str::to_owned).collect())
                }
                _ => ListItemIdentity::Nothing,
            },
            patch: None,
        })),
        "object" => {
            let free =
                is("x-kubernetes-preserve-unknown-fields") || is("x-kubernetes-embedded-resource");
            let others = &schema["additionalProperties"];
            let properties = schema["properties"].entries();
            let required: Vec<&str> = schema["required"].strings().collect();
            let field = |(name, of): (&String, &Value)| {
                let field = FieldSchema {
                    of: type_of(of),
                    whole: false,
                    required: required.contains(&name.as_str()),
                    default: of.get("default").cloned(),
                    number: 0,
                };
                (name.clone(), field)
            };
            let map = MapSchema {
                fields: properties.map(field).collect(),
                others: match others {
                    Value::Object(_) => Some(type_of(others)),
                    Value::Bool(true) => Some(Type::Any),
                    _ if free || schema["properties"].is_null() => Some(Type::Any),
                    _ => None,
                },
                whole: text(schema, "/x-kubernetes-map-type") == "atomic",
            };
            Type::Map(Arc::new(map))
        }
        _ => Type::Any,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cel_type_checks_are_rewritten_as_string_comparisons() {
        let rule =
            |rule: &str| with_supported_cel(&serde_json::json!({ "rule": rule }))["rule"].clone();
        assert_eq!(
            rule("type(self.a) != int || x"),
            "self.a == string(self.a) || x"
        );
        assert_eq!(rule("type(self) == string"), "self == string(self)");
        assert_eq!(rule("type(self) == int"), "self != string(self)");
    }

    #[test]
    fn versions_sort_by_kubernetes_version_priority() {
        let mut names = ["foo", "v1alpha2", "v10", "v1beta1", "v2", "v2beta1", "v1"];
        names.sort_by_key(|name| std::cmp::Reverse(version_priority(name)));
        assert_eq!(
            names,
            ["v10", "v2", "v1", "v2beta1", "v1beta1", "v1alpha2", "foo"]
        );
    }
}

//! Checks the fields of a manifest against the schema of its built-in kind, for `windlass place` and `windlass plan`.
//!
//! This reports only what no API server could decode. It leaves required fields and other rules to the clusters.

use std::sync::LazyLock;

use serde_json::{Map, Value};
use windlass_api::quantity::{Quantity, QuantityError};
use windlass_files::outline::{FieldPath, FieldStep};

use crate::builtin;
use crate::types::{MapSchema, Scalar, Type};

pub struct FieldProblem<'a> {
    pub path: FieldPath,
    pub value: &'a Value,
    pub fault: FieldFault,
}

pub enum FieldFault {
    /// The schema has only these other fields there.
    Unknown(Vec<&'static str>),
    /// What the value must be, and what to do. This never quotes the value.
    Invalid(String),
}

/// The fields of an object that don't fit its schema. Without a schema, this checks only the metadata.
#[must_use]
pub fn field_problems(object: &Value) -> Vec<FieldProblem<'_>> {
    static METADATA: LazyLock<Type> = LazyLock::new(builtin::object_meta_type);
    let mut check = SchemaCheck::default();
    match (schema_of(object), object.as_object()) {
        (Some(schema), Some(fields)) => check.fields(schema, fields),
        _ => check.part(
            FieldStep::Key("metadata".to_owned()),
            &METADATA,
            &object["metadata"],
        ),
    }
    check.problems
}

fn schema_of(object: &Value) -> Option<&'static MapSchema> {
    let api_version = object["apiVersion"].as_str()?;
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let mut kinds = builtin::kinds().iter();
    let kind = kinds.find(|it| it.group == group && object["kind"] == *it.kind)?;
    let version = kind.versions.iter().find(|it| it.name == version)?;
    version.type_.as_map()
}

#[derive(Default)]
struct SchemaCheck<'a> {
    path: FieldPath,
    problems: Vec<FieldProblem<'a>>,
}

impl<'a> SchemaCheck<'a> {
    fn report(&mut self, value: &'a Value, fault: FieldFault) {
        let path = self.path.clone();
        self.problems.push(FieldProblem { path, value, fault });
    }

    fn part(&mut self, step: FieldStep, type_: &'static Type, value: &'a Value) {
        self.path.0.push(step);
        match (type_.resolved(), value) {
            (Type::Map(map), Value::Object(fields)) => self.fields(map, fields),
            (Type::List(list), Value::Array(items)) => {
                for (at, item) in items.iter().enumerate() {
                    self.part(FieldStep::Item(at), &list.items, item);
                }
            }
            (type_, value) => {
                if let Some(why) = mismatch(type_, value) {
                    self.report(value, FieldFault::Invalid(why));
                }
            }
        }
        self.path.0.pop();
    }

    fn fields(&mut self, schema: &'static MapSchema, fields: &'a Map<String, Value>) {
        for (name, value) in fields {
            let step = FieldStep::Key(name.clone());
            let own = schema.fields.get(name).map(|it| &it.of);
            match own.or(schema.others.as_ref()) {
                // An apply ignores the status, and generators often leave one behind.
                Some(_) if name == "status" && self.path.0.is_empty() => {}
                Some(type_) => self.part(step, type_, value),
                None => {
                    let known = schema.fields.keys().map(String::as_str).collect();
                    self.path.0.push(step);
                    self.report(value, FieldFault::Unknown(known));
                    self.path.0.pop();
                }
            }
        }
    }
}

/// Why a value is not of a type. Maps and lists that fit their type don't get here.
fn mismatch(type_: &Type, value: &Value) -> Option<String> {
    let found = match value {
        Value::Null => return None,
        Value::Bool(_) => "a boolean",
        Value::Number(number) if number.is_f64() => "a decimal number",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "a map",
    };
    let (expected, advice) = match type_ {
        Type::List(_) if value.is_object() => ("a list", "; start each item with a dash"),
        Type::List(_) => ("a list", ""),
        Type::Map(_) if value.is_array() => ("a map", "; write it as key: value, without dashes"),
        Type::Map(_) => ("a map", ""),
        Type::Scalar(scalar) => match expected_scalar(*scalar, value) {
            Some(expected) => (expected, quoting_advice(*scalar, value)),
            None => return malformed_text(*scalar, value.as_str()?).map(str::to_owned),
        },
        Type::Any | Type::Whole | Type::Named(_) => return None,
    };
    Some(format!("must be {expected}, not {found}{advice}"))
}

/// What a value must be; none if it is that.
fn expected_scalar(scalar: Scalar, value: &Value) -> Option<&'static str> {
    let (fits, expected) = match scalar {
        Scalar::Text | Scalar::Bytes | Scalar::Time => (value.is_string(), "a string"),
        Scalar::Integer => (value.is_i64(), "an integer"),
        Scalar::Number => (value.is_number(), "a number"),
        Scalar::Bool => (value.is_boolean(), "true or false"),
        Scalar::Quantity => (value.is_string() || value.is_number(), "a quantity"),
        Scalar::Either => (
            value.is_string() || value.is_i64(),
            "an integer or a string",
        ),
    };
    (!fits).then_some(expected)
}

fn quoting_advice(scalar: Scalar, value: &Value) -> &'static str {
    let unquoted = |text: &str| serde_json::from_str::<Value>(text).ok();
    let fits = |value: Value| expected_scalar(scalar, &value).is_none();
    match value {
        Value::Bool(_) | Value::Number(_) if scalar == Scalar::Text => "; put it in quotes",
        Value::String(text) if unquoted(text).is_some_and(fits) => "; remove the quotes",
        _ => "",
    }
}

fn malformed_text(scalar: Scalar, text: &str) -> Option<&'static str> {
    match scalar {
        Scalar::Bytes if !is_base64(text) => {
            Some("must be base64; encode it, or in a Secret use stringData")
        }
        Scalar::Quantity if !is_quantity(text) => Some("must be a quantity, such as 500m or 128Mi"),
        _ => None,
    }
}

/// Go's decoder needs the padding, and skips line breaks.
fn is_base64(text: &str) -> bool {
    let text = text.replace(['\r', '\n'], "");
    let digits = text.trim_end_matches('=');
    let is_digit = |it: u8| it.is_ascii_alphanumeric() || it == b'+' || it == b'/';
    text.len().is_multiple_of(4) && text.len() - digits.len() <= 2 && digits.bytes().all(is_digit)
}

/// An API server trims the text, and reads a suffix without a number as zero.
fn is_quantity(text: &str) -> bool {
    let parses = |text: &str| Quantity::parse(text) != Err(QuantityError::Malformed);
    let text = text.trim();
    !text.is_empty() && (parses(text) || parses(&format!("0{text}")))
}

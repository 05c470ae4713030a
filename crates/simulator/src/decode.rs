//! Decodes objects of built-in kinds like a real API server. Drops unknown fields, and values that are not stored, such
//! as empty lists and zeros.

use serde_json::{Map as Object, Value};
use windlass_api::quantity::nanos;
use windlass_member::manifest::ManifestId;
use windlass_member::schema::Schema;

use crate::types::{FieldSchema, MapSchema, Scalar, Type};

/// The pattern that the error message for an invalid quantity quotes.
const QUANTITY: &str = r"^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$";
/// String fields in which an empty value means something other than an absent one.
const MEANINGFUL: [&str; 2] = ["storageClassName", "ingressClassName"];
/// Numeric fields that are omitted when they are zero.
const ZERO_DROPPED: [&str; 9] = [
    "minReadySeconds",
    "nodePort",
    "hostPort",
    "healthCheckNodePort",
    "initialDelaySeconds",
    "weight",
    "count",
    "observedGeneration",
    "generation",
];

/// A decoded object, and the problems found in the input.
#[derive(Debug, Default)]
pub(crate) struct DecodedObject {
    pub(crate) value: Value,
    /// The paths of unknown fields.
    pub(crate) unknown: Vec<String>,
    /// The error message for the first invalid value, if there is one.
    pub(crate) wrong: Option<String>,
}

struct BuiltinDecoder<'a> {
    schema: Schema<'a>,
    unknown: Vec<String>,
    wrong: Option<String>,
}

pub(crate) fn decode(type_: &Type, id: &ManifestId, value: &Value) -> DecodedObject {
    let mut reader = BuiltinDecoder {
        schema: Schema::of(id),
        unknown: Vec::new(),
        wrong: None,
    };
    let value = reader
        .decode_value(type_, value, "", "")
        .unwrap_or_default();
    DecodedObject {
        value,
        unknown: reader.unknown,
        wrong: reader.wrong,
    }
}

/// Returns the zero value of a type. A new object is compared with it to compute managedFields.
pub(crate) fn zero_value(type_: &Type) -> Value {
    let Some(map) = type_.as_map() else {
        return Value::Object(Object::new());
    };
    let fields = map.fields.iter().filter_map(|(name, field)| {
        let value = match &field.default {
            Some(Value::Object(_)) => zero_value(&field.of),
            Some(default) => default.clone(),
            None if field.required => Value::Null,
            _ => return None,
        };
        Some((name.clone(), value))
    });
    Value::Object(fields.collect())
}

impl BuiltinDecoder<'_> {
    /// Decodes one value. Returns `None` if the server would not store it.
    fn decode_value(
        &mut self,
        type_: &Type,
        value: &Value,
        name: &str,
        path: &str,
    ) -> Option<Value> {
        if value.is_null() {
            return None;
        }
        match (type_.resolved(), value) {
            (Type::Map(map), Value::Object(object)) if map.fields.is_empty() => {
                let others = map.others.as_ref()?;
                let read = object.iter().filter_map(|(key, value)| {
                    // Maps keep empty strings as values.
                    let read = self.decode_value(others, value, "", &format!("{path}.{key}"));
                    Some((
                        key.clone(),
                        read.or_else(|| value.is_string().then(|| value.clone()))?,
                    ))
                });
                let read: Object<String, Value> = read.collect();
                (!read.is_empty()).then_some(Value::Object(read))
            }
            (Type::Map(map), Value::Object(object)) => Some(self.decode_fields(map, object, path)),
            (Type::List(list), Value::Array(items)) => {
                let read = items.iter().enumerate();
                let read = read.map(|(place, item)| {
                    let read =
                        self.decode_value(&list.items, item, "", &format!("{path}[{place}]"));
                    read.unwrap_or_else(|| item.clone())
                });
                let read: Vec<Value> = read.collect();
                (!read.is_empty()).then_some(Value::Array(read))
            }
            (Type::Scalar(scalar), value) => self.decode_scalar(*scalar, value, name, path),
            (Type::Any | Type::Whole, value) => Some(value.clone()),
            _ => {
                self.record_type_mismatch(path, value);
                None
            }
        }
    }

    fn record_type_mismatch(&mut self, path: &str, value: &Value) {
        let found = match value {
            Value::Bool(_) => "bool",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            _ => "object",
        };
        let field = path.trim_start_matches('.');
        let text = format!("json: cannot unmarshal {found} into Go struct field {field}");
        self.wrong.get_or_insert(text);
    }

    fn decode_fields(
        &mut self,
        map: &MapSchema,
        object: &Object<String, Value>,
        path: &str,
    ) -> Value {
        let mut read = Object::new();
        for (name, value) in object {
            let path = format!("{path}.{name}");
            let Some(field) = map.fields.get(name) else {
                self.unknown.push(path.trim_start_matches('.').to_owned());
                continue;
            };
            read.extend(
                self.decode_value(&field.of, value, name, &path)
                    .map(|value| (name.clone(), value)),
            );
        }
        for (name, field) in &map.fields {
            if !read.contains_key(name) {
                let given = object.get(name);
                read.extend(
                    self.missing_field_value(field, given)
                        .map(|value| (name.clone(), value)),
                );
            }
        }
        Value::Object(read)
    }

    /// Returns the value for a missing field: its default, or an empty value if it is required.
    fn missing_field_value(&mut self, field: &FieldSchema, given: Option<&Value>) -> Option<Value> {
        match &field.default {
            Some(Value::Object(_)) => {
                self.decode_value(&field.of, &Value::Object(Object::new()), "", "")
            }
            Some(default) => Some(default.clone()),
            None if field.required => Some(
                given
                    .filter(|given| given.is_array())
                    .cloned()
                    .unwrap_or_default(),
            ),
            _ => None,
        }
    }

    fn decode_scalar(
        &mut self,
        scalar: Scalar,
        value: &Value,
        name: &str,
        path: &str,
    ) -> Option<Value> {
        let fits = match scalar {
            Scalar::Text | Scalar::Bytes | Scalar::Time => value.is_string(),
            Scalar::Integer => value.is_i64() || value.is_u64(),
            Scalar::Number => value.is_number(),
            Scalar::Bool => value.is_boolean(),
            Scalar::Quantity | Scalar::Either => value.is_string() || value.is_number(),
        };
        if !fits {
            self.record_type_mismatch(path, value);
            return None;
        }
        if scalar == Scalar::Quantity {
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            let read = canonical_quantity(&text);
            if read.is_none() {
                self.wrong.get_or_insert(format!(
                    "quantities must match the regular expression '{QUANTITY}'"
                ));
            }
            return read.map(Value::String);
        }
        let in_status = path.starts_with(".status.");
        let dropped = match value {
            Value::String(text) => text.is_empty() && !MEANINGFUL.contains(&name),
            Value::Bool(false) => in_status || self.schema.may_be_absent(name, value),
            Value::Number(_) => value == 0 && (in_status || ZERO_DROPPED.contains(&name)),
            _ => false,
        };
        (!dropped).then(|| value.clone())
    }
}

/// Returns a quantity in canonical form: with the largest binary or decimal suffix that leaves no fraction.
fn canonical_quantity(text: &str) -> Option<String> {
    const ONE: i128 = 1_000_000_000;
    const BINARY: [&str; 6] = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
    const DECIMAL: [(&str, u32); 9] = [
        ("E", 27),
        ("P", 24),
        ("T", 21),
        ("G", 18),
        ("M", 15),
        ("k", 12),
        ("", 9),
        ("m", 6),
        ("u", 3),
    ];
    let amount = nanos(text)?;
    if amount == 0 {
        return Some("0".to_owned());
    }
    if text.ends_with('i') && amount % ONE == 0 {
        let (mut count, mut unit) = (amount / ONE, "");
        for next in BINARY {
            if count % 1024 != 0 {
                break;
            }
            (count, unit) = (count / 1024, next);
        }
        return Some(format!("{count}{unit}"));
    }
    if text.contains(['e']) || text.contains('E') && !text.ends_with('E') {
        return Some(text.to_owned());
    }
    let fits = |(_, exponent): &&(&str, u32)| amount % 10_i128.pow(*exponent) == 0;
    match DECIMAL.iter().find(fits) {
        Some((unit, exponent)) => Some(format!("{}{unit}", amount / 10_i128.pow(*exponent))),
        None => Some(format!("{amount}n")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canonical_quantity_uses_the_largest_exact_suffix() {
        for (given, expected) in [
            ("1000m", "1"),
            ("0.5", "500m"),
            ("1024Mi", "1Gi"),
            ("1500Mi", "1500Mi"),
            ("100", "100"),
            ("1000", "1k"),
            ("0", "0"),
            ("0.1", "100m"),
            ("2048", "2048"),
            ("1G", "1G"),
            ("512Ki", "512Ki"),
        ] {
            assert_eq!(
                canonical_quantity(given).as_deref(),
                Some(expected),
                "{given}"
            );
        }
    }
}

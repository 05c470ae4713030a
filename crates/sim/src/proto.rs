//! Decodes protobuf request bodies, which `kubectl create` sends for some kinds. Responses are always JSON, which every
//! client accepts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Map as Object, Value, json};

use crate::builtin;
use crate::types::{Scalar, Type};

/// The prefix of every Kubernetes protobuf body.
const MAGIC: &[u8] = b"k8s\0";

/// A field's value, by protobuf wire type.
enum Wire<'a> {
    Number(u64),
    Double([u8; 8]),
    Bytes(&'a [u8]),
}

/// Splits a message into field numbers and values. Returns `None` if it is malformed.
fn fields(mut bytes: &[u8]) -> Option<Vec<(u64, Wire<'_>)>> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let tag = varint(&mut bytes)?;
        let wire = match tag & 7 {
            0 => Wire::Number(varint(&mut bytes)?),
            1 => {
                let (value, rest) = bytes.split_first_chunk::<8>()?;
                bytes = rest;
                Wire::Double(*value)
            }
            2 => {
                let length = usize::try_from(varint(&mut bytes)?).ok()?;
                let (value, rest) = bytes.split_at_checked(length)?;
                bytes = rest;
                Wire::Bytes(value)
            }
            _ => return None,
        };
        found.push((tag >> 3, wire));
    }
    Some(found)
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

fn part<'a>(message: &'a [(u64, Wire<'a>)], number: u64) -> Option<&'a [u8]> {
    message.iter().find_map(|(found, wire)| match wire {
        Wire::Bytes(bytes) if *found == number => Some(*bytes),
        _ => None,
    })
}

fn text(bytes: &[u8]) -> Option<String> {
    String::from_utf8(bytes.to_vec()).ok()
}

/// Decodes a protobuf body to JSON. Returns `None` if the body is not protobuf, or is malformed.
pub(crate) fn decode(body: &[u8]) -> Option<Value> {
    let envelope = fields(body.strip_prefix(MAGIC)?)?;
    let types = fields(part(&envelope, 1)?)?;
    let word = |number| text(part(&types, number).unwrap_or_default());
    let (api_version, kind) = (word(1)?, word(2)?);
    let type_ = builtin::by_kind(&api_version, &kind)?;
    let mut object = message(&type_, part(&envelope, 2).unwrap_or_default())?;
    object["apiVersion"] = json!(api_version);
    object["kind"] = json!(kind);
    Some(object)
}

fn message(type_: &Type, bytes: &[u8]) -> Option<Value> {
    let map = type_.map()?;
    let mut object = Object::new();
    for (number, wire) in fields(bytes)? {
        let Some((name, field)) = map.fields.iter().find(|(_, field)| field.number == number)
        else {
            continue;
        };
        match field.of.resolved() {
            Type::List(list) => {
                let items = object.entry(name.clone()).or_insert_with(|| json!([]));
                items.as_array_mut()?.push(value(&list.items, &wire)?);
            }
            Type::Map(map) if map.fields.is_empty() => {
                let Wire::Bytes(entry) = wire else {
                    return None;
                };
                let entry = fields(entry)?;
                let key = text(part(&entry, 1).unwrap_or_default())?;
                let wire = entry.into_iter().find(|(number, _)| *number == 2);
                let read = value(
                    map.others.as_ref()?,
                    &wire.map_or(Wire::Bytes(b""), |(_, wire)| wire),
                )?;
                let entries = object.entry(name.clone()).or_insert_with(|| json!({}));
                entries.as_object_mut()?.insert(key, read);
            }
            type_ => drop(object.insert(name.clone(), value(type_, &wire)?)),
        }
    }
    Some(Value::Object(object))
}

fn value(type_: &Type, wire: &Wire<'_>) -> Option<Value> {
    match (type_.resolved(), wire) {
        (Type::Scalar(Scalar::Bool), Wire::Number(number)) => Some(json!(*number != 0)),
        // Protobuf encodes negative integers in two's complement.
        (Type::Scalar(_), Wire::Number(number)) => Some(json!(number.cast_signed())),
        (Type::Scalar(_), Wire::Double(bytes)) => Some(json!(f64::from_le_bytes(*bytes))),
        (Type::Scalar(scalar), Wire::Bytes(bytes)) => match scalar {
            Scalar::Bytes => Some(json!(STANDARD.encode(bytes))),
            Scalar::Quantity => Some(json!(text(part(&fields(bytes)?, 1).unwrap_or_default())?)),
            Scalar::Time => time(bytes),
            Scalar::Either => either(bytes),
            _ => Some(json!(text(bytes)?)),
        },
        (Type::Any | Type::Whole, Wire::Bytes(bytes)) => {
            serde_json::from_slice(part(&fields(bytes)?, 1).unwrap_or(b"null")).ok()
        }
        (type_, Wire::Bytes(bytes)) => message(type_, bytes),
        _ => None,
    }
}

fn number(message: &[(u64, Wire<'_>)], wanted: u64) -> i64 {
    let found = message.iter().find_map(|(number, wire)| match wire {
        Wire::Number(value) if *number == wanted => Some(value.cast_signed()),
        _ => None,
    });
    found.unwrap_or_default()
}

fn time(bytes: &[u8]) -> Option<Value> {
    let message = fields(bytes)?;
    let nanos = i32::try_from(number(&message, 2)).ok()?;
    let time = Timestamp::new(number(&message, 1), nanos).ok()?;
    // An empty message means that the time is not set.
    Some(if bytes.is_empty() {
        Value::Null
    } else {
        json!(time.to_string())
    })
}

fn either(bytes: &[u8]) -> Option<Value> {
    let message = fields(bytes)?;
    Some(match number(&message, 1) {
        0 => json!(number(&message, 2)),
        _ => json!(text(part(&message, 3).unwrap_or_default())?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a length-delimited field.
    fn put(number: u8, bytes: &[u8]) -> Vec<u8> {
        let mut field = vec![number << 3 | 2, u8::try_from(bytes.len()).unwrap()];
        field.extend(bytes);
        field
    }

    #[test]
    fn protobuf_body_is_decoded_and_invalid_input_is_rejected() {
        let types = [put(1, b"v1"), put(2, b"ConfigMap")].concat();
        let data = put(2, &[put(1, b"k"), put(2, b"v")].concat());
        let raw = [put(1, &put(1, b"cm")), data].concat();
        let body = [MAGIC.to_vec(), put(1, &types), put(2, &raw)].concat();
        let expected = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cm"}, "data": {"k": "v"}});
        assert_eq!(decode(&body), Some(expected));
        assert_eq!(decode(b"{}"), None);
        assert_eq!(decode(&body[..body.len() - 1]), None);
    }
}

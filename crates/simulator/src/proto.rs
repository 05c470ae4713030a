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
enum WireValue<'a> {
    Number(u64),
    Double([u8; 8]),
    Bytes(&'a [u8]),
}

/// Splits a message into field numbers and values. Returns `None` if it is malformed.
fn split_fields(mut bytes: &[u8]) -> Option<Vec<(u64, WireValue<'_>)>> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let tag = read_varint(&mut bytes)?;
        let wire = match tag & 7 {
            0 => WireValue::Number(read_varint(&mut bytes)?),
            1 => {
                let (value, rest) = bytes.split_first_chunk::<8>()?;
                bytes = rest;
                WireValue::Double(*value)
            }
            2 => {
                let length = usize::try_from(read_varint(&mut bytes)?).ok()?;
                let (value, rest) = bytes.split_at_checked(length)?;
                bytes = rest;
                WireValue::Bytes(value)
            }
            _ => return None,
        };
        found.push((tag >> 3, wire));
    }
    Some(found)
}

fn read_varint(bytes: &mut &[u8]) -> Option<u64> {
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

fn bytes_field<'a>(message: &'a [(u64, WireValue<'a>)], number: u64) -> Option<&'a [u8]> {
    message.iter().find_map(|(found, wire)| match wire {
        WireValue::Bytes(bytes) if *found == number => Some(*bytes),
        _ => None,
    })
}

fn decode_string(bytes: &[u8]) -> Option<String> {
    String::from_utf8(bytes.to_vec()).ok()
}

/// Decodes a protobuf body to JSON. Returns `None` if the body is not protobuf, or is malformed.
pub(crate) fn decode(body: &[u8]) -> Option<Value> {
    let envelope = split_fields(body.strip_prefix(MAGIC)?)?;
    let types = split_fields(bytes_field(&envelope, 1)?)?;
    let word = |number| decode_string(bytes_field(&types, number).unwrap_or_default());
    let (api_version, kind) = (word(1)?, word(2)?);
    let type_ = builtin::type_of_kind(&api_version, &kind)?;
    let mut object = decode_message(&type_, bytes_field(&envelope, 2).unwrap_or_default())?;
    object["apiVersion"] = json!(api_version);
    object["kind"] = json!(kind);
    Some(object)
}

fn decode_message(type_: &Type, bytes: &[u8]) -> Option<Value> {
    let map = type_.as_map()?;
    let mut object = Object::new();
    for (number, wire) in split_fields(bytes)? {
        let Some((name, field)) = map.fields.iter().find(|(_, field)| field.number == number)
        else {
            continue;
        };
        match field.of.resolved() {
            Type::List(list) => {
                let items = object.entry(name.clone()).or_insert_with(|| json!([]));
                items
                    .as_array_mut()?
                    .push(decode_value(&list.items, &wire)?);
            }
            Type::Map(map) if map.fields.is_empty() => {
                let WireValue::Bytes(entry) = wire else {
                    return None;
                };
                let entry = split_fields(entry)?;
                let key = decode_string(bytes_field(&entry, 1).unwrap_or_default())?;
                let wire = entry.into_iter().find(|(number, _)| *number == 2);
                let read = decode_value(
                    map.others.as_ref()?,
                    &wire.map_or(WireValue::Bytes(b""), |(_, wire)| wire),
                )?;
                let entries = object.entry(name.clone()).or_insert_with(|| json!({}));
                entries.as_object_mut()?.insert(key, read);
            }
            type_ => drop(object.insert(name.clone(), decode_value(type_, &wire)?)),
        }
    }
    Some(Value::Object(object))
}

fn decode_value(type_: &Type, wire: &WireValue<'_>) -> Option<Value> {
    match (type_.resolved(), wire) {
        (Type::Scalar(Scalar::Bool), WireValue::Number(number)) => Some(json!(*number != 0)),
        // Protobuf encodes negative integers in two's complement.
        (Type::Scalar(_), WireValue::Number(number)) => Some(json!(number.cast_signed())),
        (Type::Scalar(_), WireValue::Double(bytes)) => Some(json!(f64::from_le_bytes(*bytes))),
        (Type::Scalar(scalar), WireValue::Bytes(bytes)) => match scalar {
            Scalar::Bytes => Some(json!(STANDARD.encode(bytes))),
            Scalar::Quantity => Some(json!(decode_string(
                bytes_field(&split_fields(bytes)?, 1).unwrap_or_default()
            )?)),
            Scalar::Time => decode_time(bytes),
            Scalar::Either => decode_int_or_string(bytes),
            _ => Some(json!(decode_string(bytes)?)),
        },
        (Type::Any | Type::Whole, WireValue::Bytes(bytes)) => {
            serde_json::from_slice(bytes_field(&split_fields(bytes)?, 1).unwrap_or(b"null")).ok()
        }
        (type_, WireValue::Bytes(bytes)) => decode_message(type_, bytes),
        _ => None,
    }
}

fn integer_field(message: &[(u64, WireValue<'_>)], wanted: u64) -> i64 {
    let found = message.iter().find_map(|(number, wire)| match wire {
        WireValue::Number(value) if *number == wanted => Some(value.cast_signed()),
        _ => None,
    });
    found.unwrap_or_default()
}

fn decode_time(bytes: &[u8]) -> Option<Value> {
    let message = split_fields(bytes)?;
    let nanos = i32::try_from(integer_field(&message, 2)).ok()?;
    let time = Timestamp::new(integer_field(&message, 1), nanos).ok()?;
    // An empty message means that the time is not set.
    Some(if bytes.is_empty() {
        Value::Null
    } else {
        json!(time.to_string())
    })
}

fn decode_int_or_string(bytes: &[u8]) -> Option<Value> {
    let message = split_fields(bytes)?;
    Some(match integer_field(&message, 1) {
        0 => json!(integer_field(&message, 2)),
        _ => json!(decode_string(bytes_field(&message, 3).unwrap_or_default())?),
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

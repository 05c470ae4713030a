//! Conversions between types, and base64. Where CEL leaves a text's form open, it is the one that Flux uses.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, PAD};

use super::format;
use crate::time::{self, Timestamp};
use crate::value::Value;

#[rustfmt::skip]
pub(super) const NAMES: &[&str] = &[
    "bool", "int", "uint", "double", "string", "bytes", "duration", "timestamp", "base64.encode", "base64.decode",
];

const PADDED: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));
const UNPADDED: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

pub(super) fn call(name: &str, args: &[Value]) -> Option<Value> {
    let [value] = args else {
        return None;
    };
    match (name, value) {
        ("bool", Value::Bool(_))
        | ("string", Value::String(_))
        | ("bytes", Value::Bytes(_))
        | ("duration", Value::Duration(_))
        | ("timestamp", Value::Timestamp(_)) => Some(value.clone()),
        (_, Value::String(text)) => convert_from_string(name, text),
        ("int", _) => convert_to_int(value).map(Value::Int),
        ("uint", _) => convert_to_uint(value).map(Value::Uint),
        ("double", _) => value.as_double().map(Value::Double),
        ("string", _) => convert_to_string(value).map(Value::from),
        ("timestamp", Value::Int(seconds)) => {
            Timestamp::from_seconds(*seconds).map(Value::Timestamp)
        }
        ("base64.encode", Value::Bytes(bytes)) => Some(PADDED.encode(bytes).into()),
        _ => None,
    }
}

fn convert_from_string(name: &str, text: &str) -> Option<Value> {
    match (name, text) {
        ("bool", "1" | "t" | "T" | "true" | "True" | "TRUE") => Some(true.into()),
        ("bool", "0" | "f" | "F" | "false" | "False" | "FALSE") => Some(false.into()),
        ("int", _) => text.parse().ok().map(Value::Int),
        ("uint", _) if !text.starts_with('+') => text.parse().ok().map(Value::Uint),
        ("double", _) => parse_double(text).map(Value::Double),
        ("bytes", _) => Some(Value::Bytes(text.as_bytes().into())),
        ("duration", _) => time::parse_duration(text).map(Value::Duration),
        ("timestamp", _) => Timestamp::parse(text).map(Value::Timestamp),
        ("base64.decode", _) => {
            let text = text.replace(['\r', '\n'], "");
            let bytes = PADDED.decode(&text).or_else(|_| UNPADDED.decode(&text));
            bytes.ok().map(|it| Value::Bytes(it.into()))
        }
        _ => None,
    }
}

/// Rust's parser also accepts a sign before NaN, and rounds a number that is too large to infinity.
fn parse_double(text: &str) -> Option<f64> {
    let number: f64 = text.parse().ok()?;
    let is_invalid = match number.is_nan() {
        true => text.starts_with(['+', '-']),
        false => number.is_infinite() && text.contains(|it: char| it.is_ascii_digit()),
    };
    (!is_invalid).then_some(number)
}

fn convert_to_int(value: &Value) -> Option<i64> {
    match *value {
        // CEL excludes both ends of the range.
        Value::Double(number) => (number.abs() < i64::MAX as f64).then_some(number as i64),
        Value::Timestamp(at) => Some(at.seconds()),
        Value::Duration(nanos) => Some(nanos),
        _ => value.as_integer()?.try_into().ok(),
    }
}

fn convert_to_uint(value: &Value) -> Option<u64> {
    match *value {
        Value::Double(number) => (0.0..u64::MAX as f64)
            .contains(&number)
            .then_some(number as u64),
        _ => value.as_integer()?.try_into().ok(),
    }
}

fn convert_to_string(value: &Value) -> Option<String> {
    match value {
        Value::Bool(value) => Some(value.to_string()),
        Value::Double(number) => Some(format_double(*number)),
        Value::Bytes(bytes) => str::from_utf8(bytes).ok().map(str::to_owned),
        Value::Timestamp(at) => at.to_rfc3339(),
        Value::Duration(nanos) => Some(time::format_duration(*nanos)),
        _ => value.as_integer().map(|number| number.to_string()),
    }
}

fn format_double(number: f64) -> String {
    match number {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ if number == 0.0 || (1e-4..1e6).contains(&number.abs()) => number.to_string(),
        _ => format::pad_exponent(&format!("{number:e}")),
    }
}

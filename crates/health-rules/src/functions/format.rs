//! The function `format` of CEL's extension for strings.

use crate::cost::BYTES_PER_STEP;
use crate::time;
use crate::value::{CelMap, Value};

/// The length of the longest double without an exponent.
const LONGEST_NUMBER: usize = 330;
const DEFAULT_PRECISION: usize = 6;
/// Rust's formatter panics at a precision near 65,536.
const MAX_PRECISION: usize = 60_000;

pub(super) fn call(args: &[Value]) -> Option<Value> {
    let [Value::String(template), Value::List(values)] = args else {
        return None;
    };
    let (mut result, mut rest, mut values) = (String::new(), &**template, values.iter());
    while let Some((plain, clause)) = rest.split_once('%') {
        result.push_str(plain);
        if let Some(after) = clause.strip_prefix('%') {
            result.push('%');
            rest = after;
            continue;
        }
        let (precision, clause) = split_precision(clause)?;
        let (verb, after) = clause.split_at_checked(1)?;
        result.push_str(&format_clause(verb, precision, values.next()?)?);
        rest = after;
    }
    Some((result + rest).into())
}

/// The steps for the longest result. `size` is the price of reading the values.
pub(super) fn max_cost(template: &str, size: usize) -> usize {
    let numbers = size.saturating_mul(LONGEST_NUMBER) / BYTES_PER_STEP;
    let clauses = template.split('%').skip(1).filter(|it| it.starts_with('.'));
    let precisions = clauses.filter_map(|it| Some(split_precision(it)?.0));
    precisions.fold(numbers, usize::saturating_add)
}

/// The precision at the start of a clause, and the rest of it.
fn split_precision(clause: &str) -> Option<(usize, &str)> {
    let Some(rest) = clause.strip_prefix('.') else {
        return Some((DEFAULT_PRECISION, clause));
    };
    let (digits, rest) = rest.split_at(rest.find(|it: char| !it.is_ascii_digit())?);
    Some((digits.parse().ok()?, rest))
}

fn format_clause(verb: &str, precision: usize, value: &Value) -> Option<String> {
    match (verb, value) {
        ("s", _) | ("d", Value::Int(_) | Value::Uint(_) | Value::Double(_)) => text_of(value),
        ("f" | "e", Value::Double(number)) if !number.is_finite() => text_of(value),
        ("f" | "e", _) if precision > MAX_PRECISION => None,
        ("f", _) => Some(format!("{:.precision$}", value.as_double()?)),
        ("e", _) => Some(pad_exponent(&format!(
            "{:.precision$e}",
            value.as_double()?
        ))),
        ("b", Value::Bool(value)) => Some(u8::from(*value).to_string()),
        ("X", _) => format_clause("x", precision, value).map(|it| it.to_ascii_uppercase()),
        ("x", Value::String(text)) => Some(hex(text.as_bytes())),
        ("x", Value::Bytes(bytes)) => Some(hex(bytes)),
        (_, Value::Int(_) | Value::Uint(_)) => format_in_radix(verb, value.as_integer()?),
        _ => None,
    }
}

/// Rust would write a negative number as its two's complement.
fn format_in_radix(verb: &str, number: i128) -> Option<String> {
    let (sign, amount) = (if number < 0 { "-" } else { "" }, number.unsigned_abs());
    match verb {
        "b" => Some(format!("{sign}{amount:b}")),
        "o" => Some(format!("{sign}{amount:o}")),
        "x" => Some(format!("{sign}{amount:x}")),
        _ => None,
    }
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|it| char::from_digit(it.into(), 16))
        .collect()
}

/// Gives the exponent of a number a sign and at least two digits.
pub(super) fn pad_exponent(number: &str) -> String {
    let Some((start, exponent)) = number.split_once('e') else {
        return number.to_owned();
    };
    match exponent.strip_prefix('-') {
        Some(digits) => format!("{start}e-{digits:0>2}"),
        None => format!("{start}e+{exponent:0>2}"),
    }
}

fn text_of(value: &Value) -> Option<String> {
    let mut text = String::new();
    write(value, &mut text).map(|()| text)
}

/// Appends a value as `%s` shows it.
fn write(value: &Value, out: &mut String) -> Option<()> {
    match value {
        Value::Null => out.push_str("null"),
        Value::Bool(value) => out.push_str(&value.to_string()),
        Value::Int(_) | Value::Uint(_) => out.push_str(&value.as_integer()?.to_string()),
        Value::Double(f64::INFINITY) => out.push_str("Infinity"),
        Value::Double(f64::NEG_INFINITY) => out.push_str("-Infinity"),
        Value::Double(number) => out.push_str(&number.to_string()),
        Value::String(text) => out.push_str(text),
        Value::Bytes(bytes) => write_bytes(bytes, out),
        Value::Timestamp(at) => out.push_str(&at.in_utc().to_rfc3339()?),
        Value::Duration(nanos) => out.push_str(&time::format_duration(*nanos)),
        Value::Type(name) => out.push_str(name),
        Value::List(items) => {
            out.push('[');
            for (index, item) in items.iter().enumerate() {
                out.push_str(if index > 0 { ", " } else { "" });
                write(item, out)?;
            }
            out.push(']');
        }
        Value::Map(map) => write_map(map, out)?,
        Value::Optional(_) => return None,
    }
    Some(())
}

/// Each run of invalid bytes becomes one replacement character.
fn write_bytes(bytes: &[u8], out: &mut String) {
    for (index, chunk) in bytes.utf8_chunks().enumerate() {
        out.push_str(chunk.valid());
        if !chunk.invalid().is_empty() && (index == 0 || !chunk.valid().is_empty()) {
            out.push(char::REPLACEMENT_CHARACTER);
        }
    }
}

/// The entries are sorted by the texts of their keys.
fn write_map(map: &CelMap, out: &mut String) -> Option<()> {
    let entries = map
        .sorted_keys()
        .map(|key| Some((text_of(key)?, map.get(key)?)));
    let mut entries = entries.collect::<Option<Vec<_>>>()?;
    entries.sort_by(|a, b| a.0.cmp(&b.0));
    out.push('{');
    for (index, (key, value)) in entries.iter().enumerate() {
        out.extend([if index > 0 { ", " } else { "" }, key, ": "]);
        write(value, out)?;
    }
    out.push('}');
    Some(())
}

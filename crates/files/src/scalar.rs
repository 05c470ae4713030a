//! What a scalar without quotes means to kubectl and Helm.
//!
//! They follow YAML 1.1 with the numbers of Go: `0644` is 420, `yes` is true, and `1_000` is 1000. No Rust library
//! has exactly these rules.

use serde_json::{Map, Number, Value};

/// The value of a plain scalar; none if it is a text.
///
/// # Errors
/// JSON has no such value.
pub(crate) fn resolve(text: &str) -> Result<Option<Value>, &'static str> {
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" => Some(Value::Null),
        "true" | "True" | "TRUE" | "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            Some(true.into())
        }
        "false" | "False" | "FALSE" | "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            Some(false.into())
        }
        ".nan" | ".NaN" | ".NAN" | ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF"
        | "-.inf" | "-.Inf" | "-.INF" => {
            return Err("JSON has only finite numbers; put the value in quotes");
        }
        _ if text.starts_with('.') && has_underscores_only_between_digits(text) => {
            parse_float(&text.replace('_', ""))
        }
        _ if text.starts_with(|c: char| c.is_ascii_digit() || c == '+' || c == '-') => {
            let digits = text.replace('_', "");
            parse_integer(&digits).or_else(|| parse_float(&digits))
        }
        _ => None,
    })
}

fn has_underscores_only_between_digits(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let mut all = text.match_indices('_');
    all.all(|(at, _)| text[..at].ends_with(is_digit) && text[at + 1..].starts_with(is_digit))
}

/// Go's integers: `0x`, `0o`, `0b`, and `0` for octal numbers.
pub(crate) fn parse_integer(text: &str) -> Option<Value> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (digits, radix) = match unsigned.as_bytes() {
        [b'0', b'x' | b'X', ..] => (&unsigned[2..], 16),
        [b'0', b'o' | b'O', ..] => (&unsigned[2..], 8),
        [b'0', b'b' | b'B', ..] => (&unsigned[2..], 2),
        [b'0', _, ..] => (&unsigned[1..], 8),
        _ => (unsigned, 10),
    };
    let size = u64::from_str_radix(digits, radix)
        .ok()
        .filter(|_| !digits.starts_with('+'))?;
    let sign = if text.starts_with('-') { -1 } else { 1 };
    match i64::try_from(sign * i128::from(size)) {
        Ok(whole) => Some(whole.into()),
        Err(_) if unsigned == text => as_stored(size as f64),
        Err(_) => None,
    }
}

fn parse_float(text: &str) -> Option<Value> {
    text.parse().ok().and_then(as_stored)
}

/// A float as an API server returns it. Go writes those below 10²¹ without an exponent, so many come back as integers.
/// In any other form, the digest of an envelope would change on its way through the server.
fn as_stored(number: f64) -> Option<Value> {
    if number == 0.0 {
        return Some(0.into());
    }
    let stored = Number::from_f64(number).filter(|_| number.abs() >= 1e21);
    stored
        .or_else(|| number.to_string().parse().ok())
        .map(Value::Number)
}

/// The text that a key becomes in JSON; none if kubectl would refuse it, or write it with an exponent.
pub(crate) fn key_text(key: Value, is_written_as_integer: bool) -> Option<String> {
    match key {
        Value::String(text) => Some(text),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) if is_written_as_integer && number.is_i64() => {
            Some(number.to_string())
        }
        Value::Number(number) => {
            let float = number
                .as_f64()
                .filter(|it| (1e-4..1e6).contains(&it.abs()))?;
            Some((float as f32).to_string())
        }
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// What an API server stores for a value in a map of texts, such as labels. A key without a value gets an empty text.
#[must_use]
pub fn stored_text(value: &Value) -> Option<&str> {
    value.as_str().or(value.is_null().then_some(""))
}

/// Gives the keys without a value their [`stored_text`].
pub fn fill_empty_texts(texts: &mut Map<String, Value>) {
    for text in texts.values_mut().filter(|it| it.is_null()) {
        *text = stored_text(text).into();
    }
}

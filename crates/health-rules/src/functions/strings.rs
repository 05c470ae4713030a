//! The functions of strings. Positions count characters, not bytes.

use crate::value::Value;

/// Calls a function whose first argument is a string. `args` are the others.
pub(super) fn call(name: &str, text: &str, args: &[Value]) -> Option<Value> {
    use Value::{Int, String};
    Some(match (name, args) {
        ("size", []) => Value::from_usize(text.chars().count()),
        ("lowerAscii", []) => text.to_ascii_lowercase().into(),
        ("upperAscii", []) => text.to_ascii_uppercase().into(),
        ("trim", []) => text.trim().into(),
        ("reverse", []) => reverse_string(text).into(),
        ("strings.quote", []) => quote_string(text).into(),
        ("contains", [String(part)]) => text.contains(&**part).into(),
        ("startsWith", [String(part)]) => text.starts_with(&**part).into(),
        ("endsWith", [String(part)]) => text.ends_with(&**part).into(),
        ("charAt", [Int(index)]) => characters(&text[byte_offset(text, *index)?..])
            .next()
            .unwrap_or("")
            .into(),
        ("substring", [Int(start)]) => text[byte_offset(text, *start)?..].into(),
        ("substring", [Int(start), Int(end)]) => text
            .get(byte_offset(text, *start)?..byte_offset(text, *end)?)?
            .into(),
        ("indexOf", [String(part)]) => char_position(text, text.find(&**part)),
        ("indexOf", [String(part), Int(start)]) => {
            let start = byte_offset(text, *start)?;
            char_position(text, text[start..].find(&**part).map(|it| start + it))
        }
        ("lastIndexOf", [String(part)]) => char_position(text, text.rfind(&**part)),
        ("lastIndexOf", [String(part), Int(start)]) => {
            // The part may start at that position, and so end after it.
            let mut end = text.len().min(byte_offset(text, *start)? + part.len());
            while !text.is_char_boundary(end) {
                end -= 1;
            }
            char_position(text, text[..end].rfind(&**part))
        }
        ("replace", [String(old), String(new), rest @ ..]) => {
            text.replacen(&**old, new, limit_argument(rest)?).into()
        }
        ("split", [String(separator), rest @ ..]) => split(text, separator, limit_argument(rest)?),
        _ => return None,
    })
}

/// The optional last argument that limits a count. A negative one is no limit.
pub(super) fn limit_argument(rest: &[Value]) -> Option<usize> {
    match rest {
        [] => Some(usize::MAX),
        [Value::Int(limit)] => Some(usize::try_from(*limit).unwrap_or(usize::MAX)),
        _ => None,
    }
}

fn characters(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(|_| true)
}

/// Where a character starts. The end of the text is a position, too.
fn byte_offset(text: &str, index: i64) -> Option<usize> {
    let starts = text.char_indices().map(|(start, _)| start);
    starts.chain([text.len()]).nth(index.try_into().ok()?)
}

fn char_position(text: &str, byte: Option<usize>) -> Value {
    byte.map_or(Value::Int(-1), |it| {
        Value::from_usize(text[..it].chars().count())
    })
}

fn split(text: &str, separator: &str, limit: usize) -> Value {
    if !separator.is_empty() {
        return Value::List(text.splitn(limit, separator).map(Value::from).collect());
    }
    // Rust would add an empty part at each end.
    let (mut parts, mut rest) = (Vec::new(), text);
    for letter in characters(text).take(limit.saturating_sub(1)) {
        parts.push(letter.into());
        rest = &rest[letter.len()..];
    }
    parts.extend((limit > 0 && !rest.is_empty()).then(|| rest.into()));
    Value::List(parts.into())
}

fn reverse_string(text: &str) -> String {
    text.chars().rev().collect()
}

fn quote_string(text: &str) -> String {
    let mut result = String::from('"');
    for letter in text.chars() {
        match "\x07\x08\x0c\n\r\t\x0b\\\"".find(letter) {
            Some(index) => result.extend(['\\', char::from(b"abfnrtv\\\""[index])]),
            None => result.push(letter),
        }
    }
    result + "\""
}

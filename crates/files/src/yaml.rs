//! Reads YAML in the same way as Helm and kubectl.
//!
//! These follow YAML 1.1: a plain `0644` is 420, `yes` is true, and `1_000` is 1000. The library used here follows
//! YAML 1.2, in which all of these are texts, so an API server would reject `defaultMode: 0644` from a chart. So
//! plain scalars that the library reads as texts are evaluated again with the rules of `go.yaml.in/yaml/v2`
//! (resolve.go). As there, aliases and merge keys (`<<`) are expanded, the last of two equal keys counts, keys of
//! other types become texts, and numbers without a fraction are whole numbers.

use std::cell::Cell;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Number, Value};

/// Approximate maximum size that aliases may add to a text, in bytes. This is also the maximum size of a file.
pub const LARGEST: usize = 96 * 1024 * 1024;
/// Estimated size of a value in addition to its text. A small map needs more, a large one less.
const EACH: usize = 64;
/// The parser's limit of nested maps and lists.
const DEEPEST: usize = 128;
const TOO_LARGE: &str = "too large after its aliases are expanded";

/// Reads every document in a text. `left` is the remaining size budget for aliases, out of [`LARGEST`]. A text without
/// aliases takes none of it.
///
/// # Errors
/// The text is not valid YAML, has tags, or is too large.
pub fn read(text: &str, left: &Cell<usize>) -> Result<Vec<Value>, yaml_serde::Error> {
    read_counted(text, left, &Cell::new(usize::MAX))
}

/// As [`read`], for a text that must not fill the memory. Each key and value takes one of `values`.
///
/// # Errors
/// As for [`read`], or `values` has reached zero.
pub fn read_counted(
    text: &str,
    left: &Cell<usize>,
    values: &Cell<usize>,
) -> Result<Vec<Value>, yaml_serde::Error> {
    let reader = YamlValueReader {
        text,
        own: &Cell::new(2 * (text.len() + 1)),
        left,
        values,
    };
    yaml_serde::Deserializer::from_str(text)
        .map(|document| reader.deserialize(document))
        .collect()
}

/// The limit that an error of [`read`] is about, and what to do. `largest` was the budget for aliases.
#[must_use]
pub fn exceeded_limit(error: &yaml_serde::Error, largest: usize) -> Option<String> {
    let message = error.to_string();
    let advice = "use fewer aliases";
    if message.contains(TOO_LARGE) {
        let most = largest >> 20;
        Some(format!("{TOO_LARGE}: they may add {most} MiB; {advice}"))
    } else if message.starts_with("repetition limit") {
        Some(format!(
            "aliases are expanded more than 100 times per value of the document; {advice}"
        ))
    } else if message.starts_with("recursion limit") {
        Some(format!(
            "maps and lists are nested more than {DEEPEST} levels deep; check the brackets and the indentation"
        ))
    } else {
        None
    }
}

#[derive(Clone, Copy)]
struct YamlValueReader<'a> {
    text: &'a str,
    /// The values and bytes that the text can have without aliases: at most two for each of its own bytes.
    own: &'a Cell<usize>,
    left: &'a Cell<usize>,
    values: &'a Cell<usize>,
}

impl YamlValueReader<'_> {
    fn consume_budget<E: Error>(&self, bytes: usize) -> Result<(), E> {
        let take = |from: &Cell<usize>, amount| {
            let rest = from.get().checked_sub(amount);
            rest.map(|rest| from.set(rest))
        };
        take(self.values, 1).ok_or_else(|| E::custom("too many values"))?;
        take(self.own, bytes.max(1))
            .or_else(|| take(self.left, bytes + EACH))
            .ok_or_else(|| E::custom(TOO_LARGE))
    }

    /// Whether a part of the text has neither quotes nor a tag.
    fn is_plain(&self, part: &str) -> bool {
        let at = (part.as_ptr() as usize).checked_sub(self.text.as_ptr() as usize);
        let before = at.and_then(|at| self.text.get(..at));
        before.is_some_and(|before| {
            !before.ends_with(['\'', '"']) && !before.trim_end().ends_with("!!str")
        })
    }
}

impl<'de> DeserializeSeed<'de> for YamlValueReader<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for YamlValueReader<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("plain YAML without tags")
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        self.consume_budget(0)?;
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        self.visit_unit()
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Value, E> {
        self.consume_budget(0)?;
        Ok(Value::Bool(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Value, E> {
        self.consume_budget(0)?;
        Ok(value.into())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Value, E> {
        self.consume_budget(0)?;
        Ok(value.into())
    }

    fn visit_i128<E: Error>(self, value: i128) -> Result<Value, E> {
        self.visit_f64(value as f64)
    }

    fn visit_u128<E: Error>(self, value: u128) -> Result<Value, E> {
        self.visit_f64(value as f64)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        self.consume_budget(0)?;
        go_style_number(value).ok_or_else(|| E::custom("JSON has no infinite numbers"))
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<Value, E> {
        match parse_plain_scalar(text).filter(|_| self.is_plain(text)) {
            Some(value) => {
                self.consume_budget(0)?;
                Ok(value)
            }
            None => self.visit_str(text),
        }
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Value, E> {
        self.consume_budget(text.len())?;
        Ok(Value::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        self.consume_budget(0)?;
        let mut all = Vec::new();
        while let Some(item) = items.next_element_seed(self)? {
            all.push(item);
        }
        Ok(Value::Array(all))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        self.consume_budget(0)?;
        let mut all = Map::new();
        let mut merged = Vec::new();
        while let Some(key) = fields.next_key_seed(self)? {
            let value = fields.next_value_seed(self)?;
            match key {
                Value::String(key) if key == "<<" => merged.push(value),
                Value::String(key) => drop(all.insert(key, value)),
                Value::Array(_) | Value::Object(_) => {
                    return Err(A::Error::custom("a key must be a string"));
                }
                key => drop(all.insert(key.to_string(), value)),
            }
        }
        for value in merged {
            merge(&mut all, value).map_err(A::Error::custom)?;
        }
        Ok(Value::Object(all))
    }
}

/// The map's own values take precedence over merged ones, and earlier merged maps over later ones.
fn merge(into: &mut Map<String, Value>, from: Value) -> Result<(), &'static str> {
    match from {
        Value::Object(fields) => {
            for (key, value) in fields {
                into.entry(key).or_insert(value);
            }
            Ok(())
        }
        Value::Array(maps) => maps.into_iter().try_for_each(|map| merge(into, map)),
        _ => Err("<< can merge only maps"),
    }
}

/// The value of a plain scalar that YAML 1.2 reads as a text; none if it is a text.
fn parse_plain_scalar(text: &str) -> Option<Value> {
    match text {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => return Some(true.into()),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => return Some(false.into()),
        _ => {}
    }
    let first = text.bytes().next()?;
    if !first.is_ascii_digit() && first != b'-' && first != b'+' {
        return None;
    }
    let plain = text.replace('_', "");
    let (sign, digits) = match plain.as_bytes().first() {
        Some(b'-') => (-1, plain.get(1..)?),
        Some(b'+') => (1, plain.get(1..)?),
        _ => (1, plain.as_str()),
    };
    if let Some(whole) = parse_go_integer(digits) {
        let whole = sign * whole;
        let signed = i64::try_from(whole).ok().map(Value::from);
        return signed.or_else(|| u64::try_from(whole).ok().map(Value::from));
    }
    let is_decimal = digits.bytes().any(|byte| byte.is_ascii_digit())
        && digits
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b".eE+-".contains(&byte));
    if !is_decimal {
        return None;
    }
    plain.parse().ok().and_then(go_style_number)
}

/// Go's integers: `0x`, `0o`, `0b`, and `0` for octal numbers.
fn parse_go_integer(digits: &str) -> Option<i128> {
    let lower = digits.to_ascii_lowercase();
    let (digits, radix) = match lower.as_bytes() {
        [b'0', b'x', ..] => (lower.get(2..)?, 16),
        [b'0', b'o', ..] => (lower.get(2..)?, 8),
        [b'0', b'b', ..] => (lower.get(2..)?, 2),
        [b'0', _, ..] => (lower.get(1..)?, 8),
        _ => (lower.as_str(), 10),
    };
    let is_number = digits.bytes().all(|byte| byte.is_ascii_alphanumeric());
    is_number
        .then(|| i128::from_str_radix(digits, radix).ok())
        .flatten()
        .filter(|whole| *whole <= i128::from(u64::MAX))
}

/// A number in Go's form: without a fraction if it has none.
pub(crate) fn go_style_number(value: f64) -> Option<Value> {
    if value.fract() == 0.0 && value.abs() < 9e15 {
        return Some(Value::from(value as i64));
    }
    Number::from_f64(value).map(Value::Number)
}

/// A value as YAML that kubectl reads as the same value. The serializer writes YAML 1.2, which leaves texts such as
/// `yes` and `1_000` without quotes.
///
/// # Errors
/// The serializer has failed.
pub fn write(value: &Value) -> Result<String, yaml_serde::Error> {
    let (whole, mut mark) = (value.to_string(), "quoted-".to_owned());
    while whole.contains(&mark) {
        mark.insert(0, 'q');
    }
    let mut texts = Vec::new();
    let written = yaml_serde::to_string(&replace_ambiguous_strings(value, &mark, &mut texts))?;
    let mut parts = written.split(&mark);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for (text, rest) in texts.iter().zip(parts) {
        // The number keeps the marked keys of a map different.
        result += &Value::from(*text).to_string();
        result += rest.trim_start_matches(|c: char| c.is_ascii_digit());
    }
    Ok(result)
}

/// Replaces each text that needs quotes by a mark, in the order in which they are written.
fn replace_ambiguous_strings<'a>(
    value: &'a Value,
    mark: &str,
    texts: &mut Vec<&'a str>,
) -> yaml_serde::Value {
    let marked = |text: &'a str, texts: &mut Vec<&'a str>| {
        if !is_ambiguous(text) {
            return yaml_serde::Value::from(text);
        }
        texts.push(text);
        format!("{mark}{}", texts.len()).into()
    };
    match value {
        Value::String(text) => marked(text, texts),
        Value::Array(items) => items
            .iter()
            .map(|it| replace_ambiguous_strings(it, mark, texts))
            .collect(),
        Value::Object(fields) => {
            let each = fields.iter().map(|(key, it)| {
                (
                    marked(key, texts),
                    replace_ambiguous_strings(it, mark, texts),
                )
            });
            yaml_serde::Value::Mapping(each.collect())
        }
        other => yaml_serde::to_value(other).unwrap_or_default(),
    }
}

/// Whether YAML 1.1 may take a text for a boolean, a number, a time or a merge key.
fn is_ambiguous(text: &str) -> bool {
    let words = ["y", "n", "yes", "no", "on", "off", "<<", "="];
    let is_numeric = |c: char| c.is_ascii_hexdigit() || "+-._:xXoOtTZ ".contains(c);
    words.iter().any(|it| text.eq_ignore_ascii_case(it))
        || text.starts_with(|c: char| c.is_ascii_digit() || "+.".contains(c) || c == '-')
            && text.contains(|c: char| c.is_ascii_digit())
            && text.chars().all(is_numeric)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn one(text: &str) -> Value {
        let all = read(text, &Cell::new(LARGEST)).unwrap();
        assert_eq!(all.len(), 1, "{text:?}: {all:?}");
        all.into_iter().next().unwrap()
    }

    #[test]
    fn plain_scalars_are_parsed_as_helm_parses_them() {
        for (text, value) in [
            ("0644", json!(420)),
            ("-0644", json!(-420)),
            ("'0644'", json!("0644")),
            ("\"0644\"", json!("0644")),
            ("!!str 0644", json!("0644")),
            ("0x1F", json!(31)),
            ("0o14", json!(12)),
            ("0b101", json!(5)),
            ("08", json!(8)),
            ("0129.5", json!(129.5)),
            ("1_000", json!(1000)),
            ("1e+06", json!(1_000_000)),
            ("1.5", json!(1.5)),
            (
                "18446744073709551615",
                json!(18_446_744_073_709_551_615_u64),
            ),
            ("9007199254740993", json!(9_007_199_254_740_993_i64)),
            ("yes", json!(true)),
            ("Off", json!(false)),
            ("'yes'", json!("yes")),
            ("y", json!(true)),
            ("yess", json!("yess")),
            ("~", json!(null)),
            ("", json!(null)),
            ("1.2.3", json!("1.2.3")),
            ("1-2", json!("1-2")),
            ("12e", json!("12e")),
            ("2026-01-02", json!("2026-01-02")),
            ("10:30", json!("10:30")),
            ("0xyz", json!("0xyz")),
            ("-", json!([null])),
            ("--", json!("--")),
            ("500m", json!("500m")),
            ("[0644, 'no', no]", json!([420, "no", false])),
            ("{\"a\":yes,'b':\"yes\"}", json!({"a": true, "b": "yes"})),
            ("a: |\n  yes\n", json!({"a": "yes\n"})),
            ("a: >-\n  0644\n", json!({"a": "0644"})),
            ("8080: x\non: y", json!({"8080": "x", "true": true})),
            ("a: 1\na: 2", json!({"a": 2})),
            (
                "a: &x yes\nb: *x\nc: &z 'yes'\nd: *z",
                json!({"a": true, "b": true, "c": "yes", "d": "yes"}),
            ),
            (
                "a: &x {p: 1, q: 2}\nb:\n  <<: *x\n  q: 3",
                json!({"a": {"p": 1, "q": 2}, "b": {"p": 1, "q": 3}}),
            ),
        ] {
            assert_eq!(one(text), value, "{text:?}");
        }
        for text in [".inf", "!thing x", "[a", "{[a]: b}", "a: 1\nb: {<<: 5}"] {
            assert!(read(text, &Cell::new(LARGEST)).is_err(), "{text:?}");
        }
    }

    #[test]
    fn text_without_aliases_takes_no_budget() {
        for text in [
            "",
            "a",
            "{a,b,c,d,e,f,g,h}",
            "[[[[[[[[]]]]]]]]",
            "[a: ,b: ,c: ,d: ]",
            "?\n?\n?\n?",
            "- - - - - -",
            r#""\L\L\L\L\L\L\L\L\L\L""#,
            "a: b\n---\nc: [1, 2]",
        ] {
            assert!(read(text, &Cell::new(0)).is_ok(), "{text:?}");
        }
    }

    #[test]
    fn refusal_names_the_limit_that_was_exceeded() {
        let levels = |first: String| {
            let level =
                |at: usize| format!("a{at}: &a{at} [{}]\n", format!("*a{},", at - 1).repeat(10));
            format!("a0: &a0 {first}\n{}", String::from_iter((1..9).map(level)))
        };
        let nested = |depth| "[".repeat(depth) + &"]".repeat(depth);
        for (text, expected) in [
            (levels("x".repeat(10_000)), Some("they may add 1 MiB")),
            (levels("x".to_owned()), Some("more than 100 times")),
            (nested(DEEPEST + 1), Some("more than 128 levels")),
            ("a: [".to_owned(), None),
        ] {
            let error = read(&text, &Cell::new(1 << 20)).unwrap_err();
            match (exceeded_limit(&error, 1 << 20), expected) {
                (Some(why), Some(expected)) => assert!(why.contains(expected), "{why}"),
                (why, expected) => assert_eq!(why.as_deref(), expected, "{error}"),
            }
        }
        assert!(read(&nested(DEEPEST), &Cell::new(0)).is_ok());
    }
}

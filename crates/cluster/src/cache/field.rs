//! Finds the field of a JSON text that a decoder could not read.

/// A step from the root to a field.
enum JsonPathSegment<'a> {
    Field(&'a str),
    Item(usize),
}

/// The field at which a decoder has stopped: `spec.containers[0].name`. A dot means the root.
pub(super) fn error_field_path(text: &str, error: &serde_json::Error) -> String {
    let before = text.split_inclusive('\n').take(error.line().max(1) - 1);
    let stopped = before.map(str::len).sum::<usize>() + error.column();
    let mut path = Vec::new();
    let mut at = 0;
    while at < stopped
        && let Some(rest) = text.as_bytes().get(at..)
        && let Some(first) = rest.first()
    {
        let length = match first {
            b'"' => length_of_string(rest),
            _ => 1,
        };
        match first {
            b'{' => path.push(JsonPathSegment::Field("")),
            b'[' => path.push(JsonPathSegment::Item(0)),
            b'}' | b']' => drop(path.pop()),
            b',' => {
                if let Some(JsonPathSegment::Item(index)) = path.last_mut() {
                    *index += 1;
                }
            }
            b'"' if is_key(&rest[length..]) => {
                if let Some(JsonPathSegment::Field(name)) = path.last_mut() {
                    *name = text.get(at + 1..at + length - 1).unwrap_or_default();
                }
            }
            _ => {}
        }
        at += length;
    }
    format_path(&path)
}

/// The length of a JSON string including its quotes, or up to the end of the text if it is unterminated.
fn length_of_string(text: &[u8]) -> usize {
    let mut is_escaped = false;
    let end = text.iter().skip(1).position(|byte| {
        let ends = *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        ends
    });
    end.map_or(text.len(), |end| end + 2)
}

fn is_key(rest: &[u8]) -> bool {
    rest.iter().find(|byte| !byte.is_ascii_whitespace()) == Some(&b':')
}

fn format_path(path: &[JsonPathSegment<'_>]) -> String {
    let mut text = String::new();
    for step in path {
        match step {
            JsonPathSegment::Field("") => {}
            JsonPathSegment::Field(name) if text.is_empty() => text.push_str(name),
            JsonPathSegment::Field(name) => text.extend([".", name]),
            JsonPathSegment::Item(index) => text.push_str(&format!("[{index}]")),
        }
    }
    if text.is_empty() {
        ".".to_owned()
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Deserialize)]
    #[allow(dead_code, reason = "only what can't be read counts")]
    struct Sample {
        a: Option<BTreeMap<String, Vec<u8>>>,
        #[serde(default)]
        b: Vec<Inner>,
    }

    #[derive(Debug, Deserialize)]
    #[allow(dead_code, reason = "only what can't be read counts")]
    struct Inner {
        x: bool,
    }

    #[test]
    fn unreadable_field_is_named_by_its_full_path() {
        for (text, field) in [
            (r#"{"a": {"k": [1, 2], "l": [1, 2, "3"]}}"#, "a.l[2]"),
            (r#"{"a": {"k": [1, 300]}}"#, "a.k[1]"),
            (
                r#"{"a": {"a \"quoted\" {key}": [{}]}}"#,
                r#"a.a \"quoted\" {key}[0]"#,
            ),
            (r#"{"a": [1]}"#, "a"),
            (
                r#"{"other": ["]", {"a": "}"}], "b": [{"x": true}, {"x": 1}]}"#,
                "b[1].x",
            ),
            (r#"{"b": [{"x": true}, {"y": 1}], "a": 1}"#, "b[1]"),
            (
                "{\n  \"a\": null,\n  \"b\": [\n    {\"x\": null}\n  ]\n}",
                "b[0].x",
            ),
            ("[]", "."),
            ("7", "."),
            (r#"{"a": {"k": "#, "a.k"),
            (r#"{"a": {"k"#, "a"),
            ("", "."),
        ] {
            let error = serde_json::from_str::<Sample>(text).unwrap_err();
            assert_eq!(error_field_path(text, &error), field, "{text}: {error}");
        }
    }
}

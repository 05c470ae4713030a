//! Reads manifests from files with kubectl's rules: UTF-8 or UTF-16, with or without a byte-order mark; several YAML
//! documents or JSON objects; lists; and the booleans and numbers of YAML 1.1 ([`crate::yaml`]).

use std::cell::Cell;
use std::io::Read;
use std::path::Path;

use serde_json::Value;

use crate::yaml;

/// Reads the values in a file, or from standard input for `-`. Empty documents are omitted.
///
/// # Errors
/// Why the file can't be read, with its name.
pub fn read(path: &Path) -> Result<Vec<Value>, String> {
    let mut bytes = Vec::new();
    let all = if path == Path::new("-") {
        std::io::stdin().read_to_end(&mut bytes).map(drop)
    } else {
        std::fs::read(path).map(|read| bytes = read)
    };
    all.map_err(|error| error.to_string())
        .and_then(|()| values(&text(bytes)?))
        .map_err(|error| format!("{}: {error}", path.display()))
}

/// The text of a file.
///
/// # Errors
/// The file is not a text.
fn text(bytes: Vec<u8>) -> Result<String, String> {
    let wide = |bytes: &[u8], read: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(read).collect();
        String::from_utf16(&units).ok().filter(|_| rest.is_empty())
    };
    let text = match bytes.as_slice() {
        [0xFF, 0xFE, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, rest @ ..] => String::from_utf8(rest.to_vec()).ok(),
        _ => String::from_utf8(bytes).ok(),
    };
    text.ok_or_else(|| "the file is not UTF-8 or UTF-16 text".to_owned())
}

/// The values in a text. Lists are split into their items.
///
/// # Errors
/// The position that is neither YAML nor JSON.
pub fn values(text: &str) -> Result<Vec<Value>, String> {
    values_within(text, yaml::LARGEST)
}

/// As [`values`], if YAML takes at most about `largest` bytes after its aliases are expanded.
///
/// # Errors
/// The position that is neither YAML nor JSON, or at which the values become too large.
pub fn values_within(text: &str, largest: usize) -> Result<Vec<Value>, String> {
    let read = match text.trim_start().starts_with('{') {
        true => json(text).map_err(|error| error.to_string())?,
        false => yaml(text, largest)?,
    };
    let values = read.into_iter().flat_map(items);
    Ok(values.filter(|value| !value.is_null()).collect())
}

fn json(text: &str) -> Result<Vec<Value>, serde_json::Error> {
    serde_json::Deserializer::from_str(text)
        .into_iter()
        .collect()
}

fn yaml(text: &str, largest: usize) -> Result<Vec<Value>, String> {
    let left = Cell::new(largest);
    let mut all = Vec::new();
    for document in documents(text) {
        all.extend(yaml::read(document, &left).map_err(|error| {
            let offset = document.as_ptr() as usize - text.as_ptr() as usize;
            let before = text.get(..offset).unwrap_or_default().matches('\n').count();
            match before {
                0 => error.to_string(),
                _ => format!(
                    "in the document that starts on line {}: {error}",
                    before + 1
                ),
            }
        })?);
    }
    Ok(all)
}

/// The documents in a text, each with the comments before it. A line that starts with `---` always separates
/// documents, because YAML does not allow it elsewhere.
#[must_use]
pub fn documents(text: &str) -> Vec<&str> {
    let mut documents = Vec::new();
    let (mut begin, mut at) = (0, 0);
    for line in text.split_inclusive('\n') {
        let is_mark = line
            .strip_prefix("---")
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace));
        if is_mark {
            documents.push(text.get(begin..at).unwrap_or_default());
            begin = at;
        }
        at += line.len();
    }
    documents.push(text.get(begin..).unwrap_or_default());
    documents.retain(|document| !document.trim().is_empty());
    documents
}

/// The items of a list. In a typed list, they get apiVersion and kind from the list. Any other value is returned
/// unchanged.
#[must_use]
pub fn items(mut value: Value) -> Vec<Value> {
    let kind = value.get("kind").and_then(Value::as_str);
    let Some(of) = kind
        .and_then(|kind| kind.strip_suffix("List"))
        .map(str::to_owned)
    else {
        return vec![value];
    };
    let items = match value.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items,
        Some(other) => {
            value["items"] = other;
            return vec![value];
        }
        None => return vec![value],
    };
    let version = value.get("apiVersion");
    let typed = items.into_iter().map(|mut item| {
        if let (false, Some(item)) = (of.is_empty(), item.as_object_mut()) {
            item.entry("kind").or_insert_with(|| of.as_str().into());
            item.entry("apiVersion")
                .or_insert_with(|| version.cloned().unwrap_or_default());
        }
        item
    });
    typed.flat_map(self::items).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const OBJECT: &str = "apiVersion: v1\nkind: Secret\n";

    fn object() -> Value {
        json!({"apiVersion": "v1", "kind": "Secret"})
    }

    #[test]
    fn a_text_in_every_encoding_that_editors_save() {
        let wide = |mark: [u8; 2], write: fn(u16) -> [u8; 2]| {
            let units = OBJECT.encode_utf16().flat_map(write);
            mark.into_iter().chain(units).collect::<Vec<u8>>()
        };
        for bytes in [
            OBJECT.as_bytes().to_vec(),
            [b"\xEF\xBB\xBF", OBJECT.as_bytes()].concat(),
            [b"\xEF\xBB\xBF---\n", OBJECT.as_bytes()].concat(),
            wide([0xFF, 0xFE], u16::to_le_bytes),
            wide([0xFE, 0xFF], u16::to_be_bytes),
        ] {
            assert_eq!(values(&text(bytes).unwrap()), Ok(vec![object()]));
        }
        for bytes in [b"\xFF\xFEa".as_slice(), b"a\xFF", b"\xFE\xFF\xD8\x00"] {
            assert!(text(bytes.to_vec()).is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn every_object_of_a_text() {
        let two = [object(), object()];
        let json = object().to_string();
        let rows = [
            (
                format!("{OBJECT}---\n\n---\n# nothing\n---\n{OBJECT}"),
                &two[..],
            ),
            (format!("{json}\n{json}"), &two),
            (
                format!("{{\"kind\": \"List\", \"items\": [{json}, {json}]}}"),
                &two,
            ),
            (
                "apiVersion: v1\nkind: SecretList\nitems: [{}, {}]".to_owned(),
                &two,
            ),
            (String::new(), &[]),
        ];
        for (text, expected) in rows {
            assert_eq!(values(&text).unwrap(), expected, "{text}");
        }
        let list = json!({"kind": "AllowList", "items": {"a": 1}});
        assert_eq!(values(&list.to_string()), Ok(vec![list]));
        assert_eq!(
            values("a: yes\nb: 010"),
            Ok(vec![json!({"a": true, "b": 8})])
        );
        assert!(
            values("{apiVersion: v1, kind: Secret}").is_err(),
            "as kubectl"
        );
        let error = values(&format!("{OBJECT}---\na: [")).unwrap_err();
        assert!(
            error.starts_with("in the document that starts on line 3"),
            "{error}"
        );
    }
}

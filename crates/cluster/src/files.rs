//! Reads manifests from files with kubectl's rules: UTF-8 or UTF-16, with or without a byte-order mark; several YAML
//! documents or JSON objects; lists; and the booleans and numbers of YAML 1.1 ([`crate::parse_yaml_documents`]).

#[doc(hidden)]
pub mod located;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::yaml;

/// Reads the values in a file, in the manifests of a folder, or from standard input for `-`. Empty documents are
/// omitted.
///
/// # Errors
/// Why a file can't be read, with its name.
pub fn read(path: &Path) -> Result<Vec<Value>, String> {
    if path != Path::new("-") && path.is_dir() {
        let files =
            list_manifest_files(path).map_err(|error| format!("{}: {error}", path.display()))?;
        let all: Result<Vec<_>, _> = files.iter().map(|file| read(file)).collect();
        return Ok(all?.concat());
    }
    Ok(read_file(path)?.into_iter().map(|it| it.value).collect())
}

/// A value, and the line on which its document starts.
#[derive(Default)]
struct ValueWithLine {
    line: usize,
    /// Its index in a list of several.
    item: Option<usize>,
    /// The line on which its document seems to have another object.
    second_kind: Option<usize>,
    value: Value,
}

/// The values of a file, or of the standard input.
fn read_file(path: &Path) -> Result<Vec<ValueWithLine>, String> {
    let mut bytes = Vec::new();
    let most = yaml::LARGEST as u64;
    let all = match path == Path::new("-") {
        true => std::io::stdin().take(most + 1).read_to_end(&mut bytes),
        false => {
            std::fs::File::open(path).and_then(|file| file.take(most + 1).read_to_end(&mut bytes))
        }
    };
    let read = match all {
        Ok(size) if size > yaml::LARGEST => Err(format!("it is larger than {} MiB", most >> 20)),
        Ok(_) => decode(&bytes),
        Err(error) => Err(error.to_string()),
    };
    read.map_err(|why| format!("{}: {why}", path.display()))
}

/// The JSON and YAML files in a folder, without those in its subfolders.
fn list_manifest_files(folder: &Path) -> std::io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let extension = path.extension().and_then(OsStr::to_str);
        if matches!(extension, Some("json" | "yaml" | "yml")) && !path.is_dir() {
            files.insert(path);
        }
    }
    Ok(files)
}

/// The values in a file's content. Comments can have any encoding. In values, kubectl would silently replace the bytes
/// that are not UTF-8.
fn decode(bytes: &[u8]) -> Result<Vec<ValueWithLine>, String> {
    let is_intact =
        |it: &ValueWithLine| !it.value.to_string().contains(char::REPLACEMENT_CHARACTER);
    match decode_text(bytes.to_vec()) {
        Ok(text) => parse_documents(&text, yaml::LARGEST),
        Err(why) => parse_documents(&String::from_utf8_lossy(bytes), yaml::LARGEST)
            .ok()
            .filter(|values| values.iter().all(is_intact))
            .ok_or(why),
    }
}

/// The text of a file.
///
/// # Errors
/// The file is not a text.
fn decode_text(bytes: Vec<u8>) -> Result<String, String> {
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
    Ok(parse_documents(text, largest)?
        .into_iter()
        .map(|it| it.value)
        .collect())
}

fn parse_documents(text: &str, largest: usize) -> Result<Vec<ValueWithLine>, String> {
    let (mut read, end) = parse_leading_json(text);
    read.extend(parse_yaml_documents(text, end, largest)?);
    let each = |mut whole: ValueWithLine| {
        let all = items(whole.value.take());
        let is_list = all.len() > 1;
        all.into_iter()
            .enumerate()
            .map(move |(at, value)| ValueWithLine {
                item: is_list.then_some(at),
                value,
                ..whole
            })
    };
    Ok(read
        .into_iter()
        .flat_map(each)
        .filter(|it| !it.value.is_null())
        .collect())
}

fn count_line_breaks(text: &str) -> usize {
    text.matches('\n').count()
}

/// How many lines come before the content of a document.
fn count_preamble_lines(document: &str) -> usize {
    let is_empty = |line: &&str| {
        let rest = line.strip_prefix("---").unwrap_or(line).trim();
        rest.is_empty() || rest.starts_with('#')
    };
    document.lines().take_while(is_empty).count()
}

/// The JSON objects at the start of a text, and where they end. What follows is YAML, which may start with a brace, too.
fn parse_leading_json(text: &str) -> (Vec<ValueWithLine>, usize) {
    let (mut all, mut end, mut before) = (Vec::new(), 0, 0);
    let mut stream = serde_json::Deserializer::from_str(text).into_iter();
    while let Some(Ok(mut value @ Value::Object(_))) = stream.next() {
        convert_whole_floats(&mut value);
        let document = text.get(end..stream.byte_offset()).unwrap_or_default();
        let line = before + count_preamble_lines(document) + 1;
        all.push(ValueWithLine {
            line,
            value,
            ..ValueWithLine::default()
        });
        (end, before) = (stream.byte_offset(), before + count_line_breaks(document));
    }
    (all, end)
}

/// kubectl sends 30.0 as 30.
fn convert_whole_floats(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(convert_whole_floats),
        Value::Object(fields) => fields.values_mut().for_each(convert_whole_floats),
        Value::Number(number) if number.is_f64() => {
            if let Some(whole) = number.as_f64().and_then(yaml::go_style_number) {
                *value = whole;
            }
        }
        _ => {}
    }
}

/// The values in the text from an offset on.
fn parse_yaml_documents(
    text: &str,
    from: usize,
    largest: usize,
) -> Result<Vec<ValueWithLine>, String> {
    let left = Cell::new(largest);
    let (mut all, mut counted, mut before) = (Vec::new(), 0, 0);
    for document in documents(text.get(from..).unwrap_or_default()) {
        let offset = document.as_ptr() as usize - text.as_ptr() as usize;
        before += count_line_breaks(text.get(counted..offset).unwrap_or_default());
        counted = offset;
        let values =
            yaml::read(&strip_document_markers(document), &left).map_err(|error| match before {
                0 => error.to_string(),
                _ => format!(
                    "in the document that starts on line {}: {error}",
                    before + 1
                ),
            })?;
        let line = before + count_preamble_lines(document) + 1;
        let second_kind = duplicate_kind_line(document)
            .filter(|_| values.len() == 1)
            .map(|at| before + at + 1);
        all.extend(values.into_iter().map(|value| ValueWithLine {
            line,
            item: None,
            second_kind,
            value,
        }));
    }
    Ok(all)
}

/// The index of the line with the second `kind` of a document that also has a second `metadata`.
fn duplicate_kind_line(document: &str) -> Option<usize> {
    let second = |key| {
        document
            .lines()
            .enumerate()
            .filter(|it| it.1.starts_with(key))
            .nth(1)
    };
    second("metadata:").and(second("kind:")).map(|it| it.0)
}

/// kubectl reads each document as a file of its own. So a comment may touch the `---`, and files with byte-order marks
/// can be concatenated. The lines keep their numbers.
fn strip_document_markers(document: &str) -> String {
    let is_mark = |line: &str| {
        let rest = line.strip_prefix("---").map(str::trim);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('#'))
    };
    match document.split_once('\n') {
        Some((first, rest)) if is_mark(first) => {
            format!("\n{}", rest.trim_start_matches('\u{feff}'))
        }
        None if is_mark(document) => String::new(),
        _ => document.to_owned(),
    }
}

/// The documents in a text, each with the comments before it. A line that starts with `---` always separates
/// documents, because YAML does not allow it elsewhere.
#[must_use]
pub fn documents(text: &str) -> Vec<&str> {
    let mut documents = Vec::new();
    let (mut begin, mut at) = (0, 0);
    for line in text.split_inclusive('\n') {
        let is_mark = line.strip_prefix("---").is_some_and(|rest| {
            rest.is_empty() || rest.starts_with(|c: char| c.is_whitespace() || c == '#')
        });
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

    const FLOW: &str = "{apiVersion: v1,\n kind: Secret}";

    fn object() -> Value {
        json!({"apiVersion": "v1", "kind": "Secret"})
    }

    #[test]
    fn utf8_and_utf16_files_are_decoded() {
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
            assert_eq!(values(&decode_text(bytes).unwrap()), Ok(vec![object()]));
        }
        for bytes in [b"\xFF\xFEa".as_slice(), b"a\xFF", b"\xFE\xFF\xD8\x00"] {
            assert!(decode_text(bytes.to_vec()).is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn invalid_utf8_is_allowed_only_in_comments() {
        let with = |line: &[u8]| {
            decode(&[OBJECT.as_bytes(), line].concat())
                .map(|all| Vec::from_iter(all.into_iter().map(|it| it.value)))
        };
        assert_eq!(with(b"# caf\xE9"), Ok(vec![object()]));
        assert!(with(b"a: caf\xE9").unwrap_err().contains("not UTF-8"));
    }

    #[test]
    fn manifests_in_a_folder_are_read_in_name_order() {
        let folder = std::env::temp_dir().join(format!("windlass-files-{}", std::process::id()));
        std::fs::create_dir_all(folder.join("sub.yaml")).unwrap();
        for name in ["c.yml", "a.yaml", "b.json", "d.txt", "sub.yaml/e.yaml"] {
            std::fs::write(folder.join(name), json!({"name": name}).to_string()).unwrap();
        }
        let found = read(&folder);
        std::fs::remove_dir_all(&folder).unwrap();
        let expected = ["a.yaml", "b.json", "c.yml"].map(|name| json!({"name": name}));
        assert_eq!(found.unwrap(), expected);
    }

    #[test]
    fn yaml_documents_json_streams_and_lists_are_split_into_objects() {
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
            (format!("{FLOW}\n---\n{FLOW}"), &two),
            (format!("{json}\n---\n{json}\n"), &two),
            (format!("{json}\r\n---\r\n{OBJECT}"), &two),
            (format!("{json} # first\n---\n# second\n{json}"), &two),
            (format!("{json}\n{}", json.replace('}', ",}")), &two),
            (format!("{json}{json}\n\t\n"), &two),
            (format!("{OBJECT}---# second\n{OBJECT}---"), &two),
            (format!("{OBJECT}---\n\u{feff}{OBJECT}"), &two),
            (format!("{OBJECT}...\n---\n{OBJECT}...\n"), &two),
            (format!("{OBJECT}--- {FLOW}"), &two),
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
        assert_eq!(
            values(r#"{"a": [30.0, 1e2, 1.5, {"b": -0.0}]}"#),
            Ok(vec![json!({"a": [30, 100, 1.5, {"b": 0}]})])
        );
        for broken in ["{\"a\": 1", "{\"a\": 1} {\"b\"", "{a: [}"] {
            assert!(values(broken).unwrap_err().contains("line"), "{broken}");
        }
        let error = values(&format!("{OBJECT}---\na: [")).unwrap_err();
        assert!(
            error.starts_with("in the document that starts on line 3"),
            "{error}"
        );
    }
}

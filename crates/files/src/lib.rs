//! Reads manifests from files with kubectl's rules: UTF-8 or UTF-16, with or without a byte-order mark; several YAML
//! documents or JSON objects; lists; and the booleans and numbers of YAML 1.1 ([`crate::parse_yaml_documents`]).

pub mod located;
pub mod outline;
mod syntax;
pub mod yaml;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde_json::Value;

use self::syntax::{RejectedDocument, SyntaxError};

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
    Ok(into_values(read_file(path)?))
}

/// A part of a text, with one JSON object or usually one YAML document.
struct ParsedDocument {
    text: String,
    format: DocumentFormat,
    /// The line of the file on which `text` starts.
    first_line: usize,
    values: Vec<Value>,
}

#[derive(Clone, Copy)]
enum DocumentFormat {
    Json,
    Yaml,
}

fn into_values(documents: Vec<ParsedDocument>) -> Vec<Value> {
    let values = documents.into_iter().flat_map(|it| it.values);
    values.flat_map(items).filter(|it| !it.is_null()).collect()
}

/// A line of a file, as messages name it.
fn describe_line(file: &Path, line: usize) -> String {
    match file == Path::new("-") {
        true => format!("standard input, line {line}"),
        false => format!("{}:{line}", file.display()),
    }
}

/// The documents of a file, or of the standard input.
fn read_file(path: &Path) -> Result<Vec<ParsedDocument>, String> {
    let mut bytes = Vec::new();
    let most = yaml::LARGEST as u64;
    let (name, all) = match path == Path::new("-") {
        true => (
            "standard input".into(),
            std::io::stdin().take(most + 1).read_to_end(&mut bytes),
        ),
        false => (
            path.to_string_lossy(),
            std::fs::File::open(path).and_then(|file| file.take(most + 1).read_to_end(&mut bytes)),
        ),
    };
    match all {
        Ok(size) if size > yaml::LARGEST => Err(format!(
            "{name}: it is larger than {} MiB; split it into several files",
            most >> 20
        )),
        Ok(_) => {
            decode(&bytes).map_err(|it| format!("{}: {}", describe_line(path, it.line), it.why))
        }
        Err(error) => Err(format!("{name}: {error}")),
    }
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

/// The documents in a file's content. Comments can have any encoding. In values, kubectl would silently replace the
/// bytes that are not UTF-8.
fn decode(bytes: &[u8]) -> Result<Vec<ParsedDocument>, SyntaxError> {
    let lossy = match decode_text(bytes) {
        Ok(text) => return parse_documents(&text, yaml::LARGEST),
        Err(lossy) => lossy,
    };
    let is_intact = |it: &Value| !it.to_string().contains(char::REPLACEMENT_CHARACTER);
    let all = parse_documents(&lossy, yaml::LARGEST)?;
    match all.iter().flat_map(|it| &it.values).all(is_intact) {
        true => Ok(all),
        false => Err(syntax::encoding_error(&lossy)),
    }
}

/// The text of a file.
///
/// # Errors
/// The text, with replacement characters for the bytes that don't fit its encoding.
fn decode_text(bytes: &[u8]) -> Result<String, String> {
    let wide = |bytes: &[u8], read: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        // Half a surrogate pair stands for a byte that is left over.
        let left_over = rest.iter().map(|_| 0xD800);
        let units: Vec<u16> = pairs.iter().copied().map(read).chain(left_over).collect();
        String::from_utf16(&units).map_err(|_| String::from_utf16_lossy(&units))
    };
    match bytes {
        [0xFF, 0xFE, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, rest @ ..] | rest => {
            String::from_utf8(rest.to_vec()).map_err(|_| String::from_utf8_lossy(rest).into_owned())
        }
    }
}

/// The values in a text. Lists are split into their items.
///
/// # Errors
/// The position that is neither YAML nor JSON.
pub fn values(text: &str) -> Result<Vec<Value>, String> {
    values_within(text, yaml::LARGEST)
}

/// As [`values`], if the aliases in YAML add at most about `largest` bytes.
///
/// # Errors
/// The position that is neither YAML nor JSON, or at which the values become too large.
pub fn values_within(text: &str, largest: usize) -> Result<Vec<Value>, String> {
    let documents = parse_documents(text, largest).map_err(|error| error.to_string())?;
    Ok(into_values(documents))
}

fn parse_documents(text: &str, largest: usize) -> Result<Vec<ParsedDocument>, SyntaxError> {
    let (mut all, end) = parse_leading_json(text);
    all.extend(parse_yaml_documents(text, end, largest)?);
    Ok(all)
}

fn count_line_breaks(text: &str) -> usize {
    syntax::line_breaks(text).count()
}

/// How many lines come before the content of a document.
fn count_preamble_lines(document: &str) -> usize {
    let is_empty = |line: &&str| {
        let rest = line.strip_prefix("---").unwrap_or(line).trim();
        rest.is_empty() || rest.starts_with('#')
    };
    syntax::lines(document).take_while(is_empty).count()
}

/// The JSON objects at the start of a text, and where they end. What follows is YAML, which may start with a brace, too.
fn parse_leading_json(text: &str) -> (Vec<ParsedDocument>, usize) {
    let (mut all, mut end, mut before) = (Vec::new(), 0, 0);
    let mut stream = serde_json::Deserializer::from_str(text).into_iter();
    while let Some(Ok(mut value @ Value::Object(_))) = stream.next() {
        convert_whole_floats(&mut value);
        let document = text.get(end..stream.byte_offset()).unwrap_or_default();
        all.push(ParsedDocument {
            text: document.to_owned(),
            format: DocumentFormat::Json,
            first_line: before + 1,
            values: vec![value],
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

/// The documents in the text from an offset on.
fn parse_yaml_documents(
    text: &str,
    from: usize,
    largest: usize,
) -> Result<Vec<ParsedDocument>, SyntaxError> {
    let left = Cell::new(largest);
    let (mut all, mut counted, mut before) = (Vec::new(), 0, 0);
    for document in documents(text.get(from..).unwrap_or_default()) {
        let offset = document.as_ptr() as usize - text.as_ptr() as usize;
        before += count_line_breaks(text.get(counted..offset).unwrap_or_default());
        counted = offset;
        let (text, first_line) = (strip_document_markers(document), before + 1);
        let values = yaml::read(&text, &left).map_err(|error| {
            let rejected = RejectedDocument {
                text: &text,
                first_line,
                content_line: first_line + count_preamble_lines(&text),
            };
            rejected.explain(&error, largest)
        })?;
        all.push(ParsedDocument {
            text,
            format: DocumentFormat::Yaml,
            first_line,
            values,
        });
    }
    Ok(all)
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
    match take_items(&mut value) {
        Some(all) => all.into_iter().flat_map(items).collect(),
        None => vec![value],
    }
}

/// The direct items of a list; none for any other value.
fn take_items(list: &mut Value) -> Option<Vec<Value>> {
    let of = list.get("kind")?.as_str()?.strip_suffix("List")?.to_owned();
    let mut items = std::mem::take(list.get_mut("items")?.as_array_mut()?);
    let objects = items.iter_mut().filter_map(Value::as_object_mut);
    for item in objects.filter(|_| !of.is_empty()) {
        item.entry("kind").or_insert_with(|| of.as_str().into());
        item.entry("apiVersion")
            .or_insert_with(|| list["apiVersion"].clone());
    }
    Some(items)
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
            assert_eq!(values(&decode_text(&bytes).unwrap()), Ok(vec![object()]));
        }
        for bytes in [b"\xFF\xFEa".as_slice(), b"a\xFF", b"\xFE\xFF\xD8\x00"] {
            assert!(decode_text(bytes).is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn invalid_utf8_is_allowed_only_in_comments() {
        let with = |line: &[u8]| {
            decode(&[OBJECT.as_bytes(), line].concat())
                .map(into_values)
                .map_err(|error| error.to_string())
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
    }

    #[test]
    fn parse_error_has_its_line_in_any_document() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        let rows: [(&[u8], usize, &str); 22] = [
            (b"```yaml\na: 1\n```\n", 1, "a Markdown fence"),
            (b"a: 1\n```\n", 2, "a Markdown fence"),
            (b"Try this\n~~~yaml\na: 1\n", 2, "a Markdown fence"),
            (b"a: 1\n<<<<<<< HEAD\nb: 1\n=======\n", 2, "merge conflict"),
            (b"{\n // a comment\n \"a\": 1\n}\n", 2, "start with //"),
            (b"a:\xC2\xA01\nb: 2\n", 1, "a no-break space"),
            (b"a:\n\tb: 1\n", 2, "with a tab"),
            (b"a:\n  b: 1\n\tc: 2\n", 3, "with a tab"),
            (b"a: 1\nb: {{ .Values.b }}\n", 2, "a template"),
            (b"a: 1\nb: !hidden\n", 2, "starts with !"),
            (b"a: 1\nb: !!int hidden\n", 2, "its YAML tag"),
            (b"a: 1\nb: *hidden\n", 2, "no anchor"),
            (b"a: 1\nb: \"hidden\nc: 2\nd: 3\n", 2, "quoted scalar"),
            (b"a: 1\nhidden\n\nc: 2\n", 2, "expected ':'"),
            (b"a:\n    b: 1\n  c: '{{ d }}'\n", 3, "expected key"),
            (b"a: 1\nb: c: d\n", 2, "mapping values"),
            (b"a: 1\nb: [\n", 2, "expected node content"),
            (b"a: 1\nb: \x1b[0m\n", 2, "a control character"),
            (b"# caf\xE9\na: 1\nb: caf\xE9\n", 3, "not UTF-8"),
            (b"{\n\"a\": \"b\"\n\"c\": 2\n}\n", 3, "expected ','"),
            (b"# a comment\n\n@a\n", 3, "cannot start any token"),
            (deep.as_bytes(), 1, "128 levels"),
        ];
        let json = format!("{:#}\n---\n", object());
        for before in ["", "---\n", &format!("{OBJECT}\n---\r\n"), &json] {
            for (text, line, why) in rows {
                let error = decode(&[before.as_bytes(), text].concat()).err().unwrap();
                let about = format!("{before}{}: {error}", String::from_utf8_lossy(text));
                assert_eq!(error.line, count_line_breaks(before) + line, "{about}");
                assert!(error.why.contains(why), "{about}");
                assert!(!error.why.contains("hidden"), "{about}");
            }
        }
    }

    #[test]
    fn lines_are_counted_as_an_editor_shows_them() {
        for (text, expected) in [
            (
                "a: 1\rb: c: d\re: 2\r",
                "line 2: mapping values are not allowed in this context at line 2 ",
            ),
            (
                "a: 1\rb: 2\r\n---\nc:\r\td: 1\r",
                "line 5: this line is indented with a tab",
            ),
            ("a: 1\rb: \"c\rd: 2\r", "line 2: "),
            (
                "a: 'x\u{2028} y'\nb: c: d\ne: 2\n",
                "line 2: mapping values are not allowed in this context at line 2 ",
            ),
            (
                "a: 1\n---\n# x\u{2029}\u{85}\nb: \"c\nd: 2\ne: 3\n",
                "line 4: ",
            ),
        ] {
            let error = values(text).unwrap_err();
            assert!(error.starts_with(expected), "{text:?}: {error}");
        }
    }

    #[test]
    fn parsers_own_message_has_the_lines_of_the_file() {
        assert_eq!(
            values(&format!("{OBJECT}---\na:\n    b: 1\n  c: 2")).unwrap_err(),
            "line 6: did not find expected key at line 6 column 3, while parsing a block mapping at line 4 column 1"
        );
    }

    #[test]
    fn limit_for_aliases_does_not_apply_to_other_values() {
        let many = format!("---\n{OBJECT}").repeat(100);
        assert_eq!(values_within(&many, 0).unwrap().len(), 100);
    }
}

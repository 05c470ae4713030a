//! Reads the manifests of folders with their subfolders, and remembers where each one is.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use super::outline::{FieldLines, FieldPath, FieldStep};
use super::scalar::fill_empty_texts;
use super::stream::take_items;
use super::yaml::YamlDocument;

/// Where an object starts, and which item it is if its document is a list.
#[derive(Clone, Debug)]
pub struct DocumentPosition {
    file: Arc<Path>,
    line: usize,
    item: Option<usize>,
    fields: Arc<FieldLines>,
}

impl DocumentPosition {
    /// The position of one of the object's fields.
    #[must_use]
    pub fn of_field(&self, path: &FieldPath) -> Self {
        Self {
            line: self.fields.line_of(&path.0),
            ..self.clone()
        }
    }

    /// The keys that the object has more than once. As in kubectl, the last one counts.
    #[must_use]
    pub fn repeated_keys(&self) -> Vec<FieldPath> {
        self.fields.repeated_keys()
    }

    #[must_use]
    pub const fn line(&self) -> usize {
        self.line
    }
}

impl fmt::Display for DocumentPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&super::describe_line(&self.file, self.line))?;
        self.item
            .map_or(Ok(()), |at| write!(f, ", item {}", at + 1))
    }
}

#[derive(Clone)]
pub struct LocatedManifest {
    pub at: DocumentPosition,
    pub value: Value,
}

/// The files that some paths stand for, in order. A file that is named or linked twice counts once. Hidden files and
/// folders, such as `.git`, are skipped.
///
/// # Errors
/// A path can't be read.
pub fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    for path in paths {
        collect_manifest_paths(path, &mut seen, &mut found)?;
    }
    Ok(found)
}

fn collect_manifest_paths(
    path: &Path,
    seen: &mut BTreeSet<PathBuf>,
    found: &mut Vec<PathBuf>,
) -> Result<(), String> {
    // The standard input and other pipes have no real path.
    if !seen.insert(path.canonicalize().unwrap_or_else(|_| path.to_owned())) {
        return Ok(());
    }
    if path == Path::new("-") || !path.is_dir() {
        found.push(path.to_owned());
        return Ok(());
    }
    let named = |error: std::io::Error| format!("{}: {error}", path.display());
    let mut entries = BTreeSet::new();
    for entry in std::fs::read_dir(path).map_err(named)? {
        entries.insert(entry.map_err(named)?.path());
    }
    for entry in entries {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        let extension = entry
            .extension()
            .and_then(OsStr::to_str)
            .unwrap_or_default();
        let is_manifest = ["json", "yaml", "yml"]
            .iter()
            .any(|it| extension.eq_ignore_ascii_case(it));
        if !name.starts_with('.') && (is_manifest || name == "Kustomization" || entry.is_dir()) {
            collect_manifest_paths(&entry, seen, found)?;
        }
    }
    Ok(())
}

/// The values of a file.
///
/// # Errors
/// As for [`super::read`], or two objects lack a separator. kubectl reads only the last of them.
pub fn read(file: &Path) -> Result<Vec<LocatedManifest>, String> {
    let (name, mut all) = (Arc::from(file), Vec::new());
    for document in super::read_file(file)? {
        all.extend(locate_objects(&name, document));
    }
    match all.iter().find_map(|it| second_kind(&it.at)) {
        Some(at) => Err(format!(
            "{at}: this is a second kind in one document; put a line with --- between the objects"
        )),
        None => Ok(all),
    }
}

fn locate_objects(file: &Arc<Path>, document: YamlDocument) -> Vec<LocatedManifest> {
    let objects = split_lists(document.value, document.lines);
    let is_list = objects.len() > 1;
    let located = objects
        .into_iter()
        .enumerate()
        .map(|(at, (mut value, fields))| {
            fill_empty_labels(&mut value);
            let at = DocumentPosition {
                file: Arc::clone(file),
                line: fields.line,
                item: is_list.then_some(at),
                fields: Arc::new(fields),
            };
            LocatedManifest { at, value }
        });
    located.filter(|it| !it.value.is_null()).collect()
}

fn fill_empty_labels(object: &mut Value) {
    for path in ["/metadata/labels", "/metadata/annotations"] {
        if let Some(Value::Object(texts)) = object.pointer_mut(path) {
            fill_empty_texts(texts);
        }
    }
}

/// The objects in a value, each with its outline: the items of a list, or else the value itself.
fn split_lists(mut value: Value, outline: FieldLines) -> Vec<(Value, FieldLines)> {
    let Some(items) = take_items(&mut value) else {
        return Vec::from_iter((!is_list_without_items(&value)).then_some((value, outline)));
    };
    // Items that come from a merge key have no outline.
    let mut outlines = outline.into_items().into_iter();
    items
        .into_iter()
        .flat_map(|item| split_lists(item, outlines.next().unwrap_or_default()))
        .collect()
}

/// A template writes `items:` alone if it has no items.
fn is_list_without_items(value: &Value) -> bool {
    let is_list = value["kind"]
        .as_str()
        .is_some_and(|it| it.ends_with("List"));
    is_list && value.get("items") == Some(&Value::Null) && value["metadata"]["name"].is_null()
}

/// The position of the last `kind` of an object that also has several `metadata`.
fn second_kind(at: &DocumentPosition) -> Option<DocumentPosition> {
    let repeated = at.repeated_keys();
    let [kind, metadata] =
        ["kind", "metadata"].map(|it| FieldPath(vec![FieldStep::Key(it.to_owned())]));
    (repeated.contains(&kind) && repeated.contains(&metadata)).then(|| at.of_field(&kind))
}

//! Reads the manifests of folders with their subfolders, and remembers where each one is.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

/// Where a document starts, and which item of it is meant if it is a list.
#[derive(Clone, Debug)]
pub struct DocumentPosition {
    file: Arc<Path>,
    line: usize,
    item: Option<usize>,
}

impl fmt::Display for DocumentPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.file == Path::new("-") {
            true => write!(f, "standard input, line {}", self.line),
            false => write!(f, "{}:{}", self.file.display(), self.line),
        }?;
        self.item
            .map_or(Ok(()), |at| write!(f, ", item {}", at + 1))
    }
}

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
    let name: Arc<Path> = file.into();
    let located = |it: super::ValueWithLine| LocatedManifest {
        at: DocumentPosition {
            file: Arc::clone(&name),
            line: it.line,
            item: it.item,
        },
        value: it.value,
    };
    let all = super::read_file(file)?;
    match all.iter().find_map(|it| it.second_kind) {
        Some(line) => Err(format!(
            "{}: line {line} has a second kind in one document; put a line with --- between the objects",
            file.display()
        )),
        None => Ok(all.into_iter().map(located).collect()),
    }
}

//! Reads manifests from files, so that they mean what they mean to kubectl. What we can't read in that way, we refuse
//! with its line. The suite `kubectl_files` compares the two.
//!
//! | module | job |
//! |---|---|
//! | [`outline`] | the line of each field |
//! | `syntax` | why a text can't be read |
//! | `scalar` | what a word or a number means |
//! | [`yaml`] | reads and writes one document |
//! | `stream` | splits a text into documents, and lists into their items |
//! | [`located`] | the manifests of folders, each with its position |

pub mod located;
pub mod outline;
mod scalar;
mod stream;
mod syntax;
#[cfg(test)]
mod tests;
pub mod yaml;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io::Read;
use std::path::{Path, PathBuf};

use serde_json::Value;

pub use self::scalar::{fill_empty_texts, stored_text};
pub use self::stream::{documents, items};
pub use self::syntax::SyntaxError;
use self::yaml::{Budget, YamlDocument};

/// The text in UTF-8, or in the encoding of its byte-order mark. Bytes that don't fit become U+FFFD.
#[must_use]
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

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
    let documents = stream::parse(text, Budget::for_aliases(largest));
    Ok(into_values(documents.map_err(|error| error.to_string())?))
}

fn into_values(documents: Vec<YamlDocument>) -> Vec<Value> {
    let values = documents.into_iter().flat_map(|it| items(it.value));
    values.filter(|it| !it.is_null()).collect()
}

/// A line of a file, as messages name it.
fn describe_line(file: &Path, line: usize) -> String {
    match file == Path::new("-") {
        true => format!("standard input, line {line}"),
        false => format!("{}:{line}", file.display()),
    }
}

/// The documents of a file, or of the standard input.
fn read_file(path: &Path) -> Result<Vec<YamlDocument>, String> {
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
fn decode(bytes: &[u8]) -> Result<Vec<YamlDocument>, SyntaxError> {
    let (text, _, is_damaged) = encoding_rs::UTF_8.decode(bytes);
    let all = stream::parse(&text, Budget::default())?;
    match all.iter().find_map(|it| it.replaced_at) {
        Some(line) if is_damaged => Err(SyntaxError::new(
            line,
            "this line is not UTF-8 or UTF-16 text; save the file as UTF-8",
        )),
        _ => Ok(all),
    }
}

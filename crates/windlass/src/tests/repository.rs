//! The files of the repository.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The folders that have pages, sources or manifests.
const FOLDERS: [&str; 7] = ["crates", "crds", "deploy", "docs", "e2e", "hack", "tests"];

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The paths of the repository's files.
pub(crate) fn files() -> Vec<String> {
    let (mut files, mut folders) = (Vec::new(), vec![String::new()]);
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(root().join(&folder))
            .unwrap()
            .map(Result::unwrap)
        {
            let path = format!("{folder}{}", entry.file_name().display());
            if entry.path().is_file() {
                files.push(path);
            } else if !folder.is_empty() || FOLDERS.contains(&path.as_str()) {
                folders.push(path + "/");
            }
        }
    }
    files.sort();
    files
}

/// Fails unless a folder has exactly these pages. With `WINDLASS_RECORD`, which `command` sets, writes them first.
pub(crate) fn assert_generated(folder: &str, pages: &BTreeMap<String, String>, command: &str) {
    let path = root().join(folder);
    if std::env::var_os("WINDLASS_RECORD").is_some() {
        drop(std::fs::remove_dir_all(&path));
        std::fs::create_dir(&path).unwrap();
        for (file, page) in pages {
            std::fs::write(path.join(file), page).unwrap();
        }
    }
    for (file, page) in pages {
        let found = std::fs::read_to_string(path.join(file)).unwrap_or_default();
        assert!(
            found == *page,
            "{folder}/{file} is outdated; run: {command}"
        );
    }
    let files = std::fs::read_dir(&path).unwrap().count();
    assert_eq!(
        files,
        pages.len(),
        "{folder} has other files; run: {command}"
    );
}

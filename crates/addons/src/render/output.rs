//! Joins the files that Helm has written into the text that `helm template` prints.
//!
//! With a server, Helm fails if it prints an object of a kind that the server lacks, such as a custom resource. It
//! doesn't check what it writes to a folder. It then prints one line for each document, which gives their order.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Component, Path};

/// The folder for `--output-dir`, below Helm's working directory.
pub(super) const FOLDER: &str = "rendered";

/// Replaces each line of `stdout` that names a file below `dir` with the next document of that file.
///
/// # Errors
/// `FileTooLarge` if the files have more than `most` bytes, and `InvalidData` if they are not UTF-8.
pub(super) fn join_documents(stdout: &[u8], dir: &Path, most: usize) -> io::Result<String> {
    let stdout = str::from_utf8(stdout).map_err(|_| ErrorKind::InvalidData)?;
    let prefix = format!("wrote {FOLDER}/");
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in stdout.lines().filter_map(|it| it.strip_prefix(&prefix)) {
        *counts.entry(name).or_default() += 1;
    }
    let (mut files, mut left) = (BTreeMap::new(), most);
    for (name, count) in counts {
        let text = read_file(&dir.join(FOLDER), name, left)?;
        left -= text.len();
        files.insert(name, split_documents(&text, name, count));
    }
    let mut joined = String::new();
    // Helm prints an empty line in place of the documents. It must not end up in a block of text.
    for line in stdout.lines().filter(|it| !it.is_empty()) {
        let file = line.strip_prefix(&prefix).and_then(|it| files.get_mut(it));
        let document = file.and_then(VecDeque::pop_front);
        joined.push_str(document.as_deref().unwrap_or(line));
        joined.push('\n');
    }
    Ok(joined)
}

fn read_file(folder: &Path, name: &str, most: usize) -> io::Result<String> {
    // The chart chooses the names.
    let mut parts = Path::new(name).components();
    if !parts.all(|it| matches!(it, Component::Normal(_))) {
        return Err(ErrorKind::InvalidFilename.into());
    }
    let mut bytes = Vec::new();
    let file = File::open(folder.join(name))?;
    file.take((most as u64).saturating_add(1))
        .read_to_end(&mut bytes)?;
    if bytes.len() > most {
        return Err(ErrorKind::FileTooLarge.into());
    }
    String::from_utf8(bytes).map_err(|_| ErrorKind::InvalidData.into())
}

fn split_documents(text: &str, name: &str, count: usize) -> VecDeque<String> {
    let header = format!("---\n# Source: {name}\n");
    let bodies = text.splitn(count + 1, &header).skip(1);
    let bodies = bodies.map(|body| match name.contains("/templates/") {
        // Helm 3 trims these, and Helm 4 doesn't. That would change a block of text at the end.
        true => body.trim_end(),
        false => body.strip_suffix('\n').unwrap_or(body),
    });
    bodies.map(|it| format!("{header}{it}")).collect()
}

#[cfg(test)]
mod tests {
    use super::super::scratch::ScratchDir;
    use super::*;

    #[test]
    fn documents_keep_helms_order_and_come_only_from_its_folder() {
        let scratch = ScratchDir::new(&std::env::temp_dir()).unwrap();
        std::fs::create_dir(scratch.path().join(FOLDER)).unwrap();
        let document = |name: &str, body: &str| format!("---\n# Source: {name}\n{body}\n");
        let [first, second, third] =
            [("a", "1"), ("b", "2"), ("a", "3")].map(|(name, body)| document(name, body));
        for (name, text) in [
            ("rendered/a", format!("{first}{third}")),
            ("rendered/b", second.clone()),
            ("outside", document("../outside", "4")),
        ] {
            scratch.write(name, text.as_bytes()).unwrap();
        }
        let all = "wrote rendered/a\nwrote rendered/b\n\nwrote rendered/a\n";
        for (stdout, most, expected) in [
            (all, 54, Ok([first, second, third].concat())),
            (all, 53, Err(ErrorKind::FileTooLarge)),
            (
                "wrote rendered/../outside",
                99,
                Err(ErrorKind::InvalidFilename),
            ),
        ] {
            let joined = join_documents(stdout.as_bytes(), scratch.path(), most);
            assert_eq!(joined.map_err(|it| it.kind()), expected, "{stdout}");
        }
    }
}

//! Finds names that many types share. Such a name doesn't say what a type is about.

use std::collections::BTreeMap;
use std::fs::read_to_string;

use super::modules::tokens;
use super::{product_sources, root};

/// The structs, enums and traits of a source that only their own crate can name. The others have a path that says
/// more.
fn private_types(source: &str) -> Vec<String> {
    let mut names = Vec::new();
    for words in tokens(&format!("; {source}")).windows(3) {
        let (visibility, kind, name) = (&words[0], &words[1], &words[2]);
        let is_type = ["struct", "enum", "trait"].contains(&kind.as_str()) && name != "$";
        if is_type && visibility != "pub" {
            names.push(name.clone());
        }
    }
    names
}

pub(super) fn no_three_private_types_share_a_name() {
    let mut files = BTreeMap::<_, Vec<_>>::new();
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let folder = entry.unwrap().path();
        for file in product_sources(&folder.join("src")) {
            for name in private_types(&read_to_string(&file).unwrap()) {
                files.entry(name).or_default().push(file.clone());
            }
        }
    }
    assert!(files.len() > 1000, "only {} types were found", files.len());
    files.retain(|_, all| all.len() > 2);
    assert!(files.is_empty(), "name their subjects: {files:#?}");
}

pub(super) fn only_private_types_of_the_product_count() {
    for (source, expected) in [
        ("struct Facts; enum Fate {} pub trait Source {}", 2),
        ("pub struct Rules;", 0),
        ("pub(crate) struct Rules;", 1),
        ("#[cfg(test)] mod tests { struct Facts; }", 0),
        (
            "// struct Facts\nmacro_rules! m { () => { struct $name; } }",
            0,
        ),
    ] {
        let found = private_types(source);
        assert_eq!(found.len(), expected, "{source}");
    }
}

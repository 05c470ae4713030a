//! Finds names that many types share. Such a name doesn't say what a type is about.

use std::collections::BTreeMap;
use std::fs::read_to_string;

use super::modules::tokens;
use super::{product_sources, root};

/// The structs, enums and traits of a source, except those in its crate's `public-api.txt`.
fn private_types(source: &str, public_api: &str) -> Vec<String> {
    let tokens = tokens(&format!("; {source}"));
    let names = tokens.windows(3).filter_map(|words| {
        let [visibility, kind, name] = words else {
            return None;
        };
        let is_type = ["struct", "enum", "trait"].contains(&kind.as_str()) && name != "$";
        let is_released =
            || visibility == "pub" && public_api.contains(&format!("::{name} {kind}\n"));
        (is_type && !is_released()).then(|| name.clone())
    });
    names.collect()
}

pub fn no_three_private_types_share_a_name() {
    let mut files = BTreeMap::<_, Vec<_>>::new();
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let folder = entry.unwrap().path();
        let public_api = read_to_string(folder.join("public-api.txt")).unwrap();
        for file in product_sources(&folder.join("src")) {
            for name in private_types(&read_to_string(&file).unwrap(), &public_api) {
                files.entry(name).or_default().push(file.clone());
            }
        }
    }
    assert!(files.len() > 1000, "only {} types were found", files.len());
    files.retain(|_, all| all.len() > 2);
    assert!(files.is_empty(), "name their subjects: {files:#?}");
}

pub fn only_unreleased_types_of_the_product_count() {
    for (source, expected) in [
        ("struct Facts; enum Fate {} pub trait Source {}", 3),
        ("pub struct Released;", 0),
        ("pub(crate) struct Released;", 1),
        ("#[cfg(test)] mod tests { struct Facts; }", 0),
        (
            "// struct Facts\nmacro_rules! m { () => { struct $name; } }",
            0,
        ),
    ] {
        let found = private_types(source, "windlass_api::Released struct\n");
        assert_eq!(found.len(), expected, "{source}");
    }
}

//! Finds names that many types share. Such a name doesn't say what a type is about.

use std::collections::BTreeMap;
use std::fs::read_to_string;

use super::modules::tokens;
use super::{product_sources, root};

/// The structs, enums and traits of a source, except released ones. Each line of `public_api` exempts only one type,
/// and is then removed.
fn private_types(source: &str, public_api: &mut Vec<&str>) -> Vec<String> {
    let mut names = Vec::new();
    for words in tokens(&format!("; {source}")).windows(3) {
        let (visibility, kind, name) = (&words[0], &words[1], &words[2]);
        if !["struct", "enum", "trait"].contains(&kind.as_str()) || name == "$" {
            continue;
        }
        let entry = format!("::{name} {kind}");
        match public_api.iter().position(|line| line.ends_with(&entry)) {
            Some(at) if visibility == "pub" => {
                public_api.remove(at);
            }
            _ => names.push(name.clone()),
        }
    }
    names
}

pub fn no_three_private_types_share_a_name() {
    let mut files = BTreeMap::<_, Vec<_>>::new();
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let folder = entry.unwrap().path();
        let public_api = read_to_string(folder.join("public-api.txt")).unwrap();
        let mut public_api = Vec::from_iter(public_api.lines());
        for file in product_sources(&folder.join("src")) {
            for name in private_types(&read_to_string(&file).unwrap(), &mut public_api) {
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
        ("pub struct Released; mod a { pub struct Released; }", 1),
        ("pub(crate) struct Released;", 1),
        ("#[cfg(test)] mod tests { struct Facts; }", 0),
        (
            "// struct Facts\nmacro_rules! m { () => { struct $name; } }",
            0,
        ),
    ] {
        let found = private_types(source, &mut vec!["windlass_api::Released struct"]);
        assert_eq!(found.len(), expected, "{source}");
    }
}

//! Finds import cycles between modules by scanning the source text of a crate.
//!
//! Sibling modules must have an order: each, with its submodules, may import only from earlier siblings. A parent and
//! its children may import each other. Re-exports are followed to their source. Test code is ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

type Module = Vec<String>;

/// The paths that a module uses, and its imports by local name.
#[derive(Default)]
struct Names {
    used: BTreeSet<Module>,
    imported: BTreeMap<String, Module>,
}

/// Finds the import cycles in a crate. Each cycle is a list of module names.
pub(super) fn cycles(source: &Path) -> Vec<Vec<String>> {
    imports(source)
        .iter()
        .filter_map(|(parent, edges)| cycle(parent, edges))
        .collect()
}

/// For each module of a crate, returns the imports between its child modules.
pub(super) fn imports(source: &Path) -> BTreeMap<Module, BTreeMap<String, BTreeSet<String>>> {
    let mut files = Vec::new();
    super::sources(source, &mut files);
    let texts: BTreeMap<Module, String> = files
        .iter()
        .filter(|file| !is_test(file.strip_prefix(source).unwrap()) && !file.ends_with("main.rs"))
        .map(|file| {
            let module = module_of(file.strip_prefix(source).unwrap());
            (module, std::fs::read_to_string(file).unwrap())
        })
        .collect();
    let modules: BTreeSet<Module> = texts.keys().cloned().collect();
    let names: BTreeMap<&Module, Names> = texts
        .iter()
        .map(|(module, text)| (module, names_in(module, &tokens(text), &modules)))
        .collect();
    let mut edges: BTreeMap<Module, BTreeMap<String, BTreeSet<String>>> = BTreeMap::new();
    for (from, used) in &names {
        for to in used.used.iter().map(|path| resolve(path, &names, 8)) {
            let common = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            if let (Some(one), Some(other)) = (from.get(common), to.get(common)) {
                let siblings = edges.entry(from[..common].to_vec()).or_default();
                let of_one = siblings.entry(one.clone()).or_default();
                of_one.insert(other.clone());
            }
        }
    }
    edges
}

pub(super) fn is_test(file: &Path) -> bool {
    let mut parts = file.iter().map(|part| part.to_string_lossy());
    parts.any(|part| part.starts_with("test"))
}

fn module_of(file: &Path) -> Module {
    let file = file.with_extension("");
    let parts = file.iter().map(|part| part.to_string_lossy().into_owned());
    parts.filter(|part| part != "lib").collect()
}

/// Splits source text into words, `::` and punctuation. Skips comments, string literals and test-only code.
pub(super) fn tokens(text: &str) -> Vec<String> {
    let mut found = tokens_and_strings(text);
    found.retain(|token| !token.starts_with('"'));
    found
}

/// Like [`tokens`], but keeps the string literals that aren't raw, with their quotes.
pub(super) fn tokens_and_strings(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let skipped = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if let Some(raw) = raw_text(rest) {
            raw
        } else if first == '"' {
            let end = text_end(rest);
            found.push(rest[..end].to_owned());
            end
        } else if rest.starts_with("'\"'") {
            3
        } else {
            0
        };
        if skipped > 0 {
            rest = &rest[skipped..];
            continue;
        }
        let is_word = |sign: char| sign.is_alphanumeric() || sign == '_';
        let length = match rest.find(|sign| !is_word(sign)).unwrap_or(rest.len()) {
            0 if rest.starts_with("::") => 2,
            0 => first.len_utf8(),
            word => word,
        };
        if !first.is_whitespace() {
            found.push(rest[..length].to_owned());
        }
        rest = &rest[length..];
    }
    without_tests(&found)
}

/// Returns the length of the raw string literal at the start of `text`, if there is one.
fn raw_text(text: &str) -> Option<usize> {
    let marks = text.strip_prefix('r')?;
    let count = marks.len() - marks.trim_start_matches('#').len();
    let inside = marks[count..].strip_prefix('"')?;
    let end = format!("\"{}", "#".repeat(count));
    Some(inside.find(&end)? + 2 + count + end.len())
}

fn text_end(text: &str) -> usize {
    let mut escaped = false;
    let end = text.char_indices().skip(1).find(|(_, sign)| {
        let ends = *sign == '"' && !escaped;
        escaped = *sign == '\\' && !escaped;
        ends
    });
    end.map_or(text.len(), |(at, _)| at + 1)
}

fn without_tests(tokens: &[String]) -> Vec<String> {
    let mark = ["#", "[", "cfg", "(", "test", ")", "]"];
    let mut left = Vec::new();
    let mut at = 0;
    while at < tokens.len() {
        if !tokens[at..].iter().take(mark.len()).eq(mark) {
            left.push(tokens[at].clone());
            at += 1;
            continue;
        }
        let mut depth = 0;
        for token in &tokens[at..] {
            at += 1;
            match token.as_str() {
                "{" => depth += 1,
                "}" if depth == 1 => break,
                "}" => depth -= 1,
                ";" if depth == 0 => break,
                _ => {}
            }
        }
    }
    left
}

/// Returns the paths that a module uses, relative to the crate root.
fn names_in(module: &Module, tokens: &[String], modules: &BTreeSet<Module>) -> Names {
    let mut names = Names::default();
    let mut at = 0;
    while at < tokens.len() {
        let is_path = at == 0 || !["::", "."].contains(&tokens[at - 1].as_str());
        if tokens.get(at + 1).is_some_and(|next| next == "::") && is_path {
            let is_import = tokens[..at].last().is_some_and(|before| before == "use");
            let mut leaves = Vec::new();
            at = leaves_of(tokens, at, &mut Vec::new(), &mut leaves);
            for (path, name) in leaves {
                if let Some(path) = from_root(module, &path, modules) {
                    if is_import {
                        names.imported.insert(name, path.clone());
                    }
                    names.used.insert(path);
                }
            }
        } else {
            at += 1;
        }
    }
    names
}

/// Parses a path or a use tree, such as `a::{b, c::d}`, and returns where it ends.
fn leaves_of(
    tokens: &[String],
    mut at: usize,
    path: &mut Module,
    leaves: &mut Vec<(Module, String)>,
) -> usize {
    let depth = path.len();
    loop {
        match tokens.get(at).map(String::as_str) {
            Some("{") => {
                at += 1;
                while tokens.get(at).is_some_and(|token| token != "}") {
                    at = leaves_of(tokens, at, path, leaves);
                    at += usize::from(tokens.get(at).is_some_and(|token| token == ","));
                }
                path.truncate(depth);
                return at + 1;
            }
            Some(word) => path.push(word.to_owned()),
            None => return at,
        }
        at += 1;
        if tokens.get(at).is_none_or(|token| token != "::") {
            break;
        }
        at += 1;
    }
    if path.last().is_some_and(|last| last == "self") && path.len() > 1 {
        path.pop();
    }
    let mut name = path.last().cloned().unwrap_or_default();
    if tokens.get(at).is_some_and(|token| token == "as") {
        name = tokens.get(at + 1).cloned().unwrap_or_default();
        at += 2;
    }
    leaves.push((path.clone(), name));
    path.truncate(depth);
    at
}

fn from_root(module: &Module, path: &Module, modules: &BTreeSet<Module>) -> Option<Module> {
    let (first, rest) = path.split_first()?;
    let ups = path.iter().take_while(|part| *part == "super").count();
    match first.as_str() {
        "crate" => Some(rest.to_vec()),
        "self" => Some([module, rest].concat()),
        "super" => Some([&module[..module.len().checked_sub(ups)?], &path[ups..]].concat()),
        _ => {
            let child = [module.as_slice(), std::slice::from_ref(first)].concat();
            modules
                .contains(&child)
                .then(|| [child.as_slice(), rest].concat())
        }
    }
}

/// Returns the module that a path refers to, following re-exports.
fn resolve(path: &Module, names: &BTreeMap<&Module, Names>, steps: usize) -> Module {
    let module = (0..=path.len()).rev().map(|length| path[..length].to_vec());
    let module = module
        .into_iter()
        .find(|module| names.contains_key(module))
        .unwrap_or_default();
    let passed = path
        .get(module.len())
        .and_then(|name| names.get(&module)?.imported.get(name));
    match passed {
        Some(passed) if steps > 0 && passed != path => {
            let rest = &path[module.len() + 1..];
            resolve(&[passed, rest].concat(), names, steps - 1)
        }
        _ => module,
    }
}

/// A cycle among the children of a module, if there is one.
fn cycle(parent: &Module, edges: &BTreeMap<String, BTreeSet<String>>) -> Option<Vec<String>> {
    let mut left = edges.clone();
    // Remove modules that import no remaining module, or that none imports. They can't be in a cycle.
    while let Some(outside) = left
        .iter()
        .find(|(name, others)| {
            others.iter().all(|other| !left.contains_key(other))
                || left.values().all(|others| !others.contains(*name))
        })
        .map(|(name, _)| name.clone())
    {
        left.remove(&outside);
    }
    let full = |name: &String| {
        [parent.as_slice(), std::slice::from_ref(name)]
            .concat()
            .join("::")
    };
    (!left.is_empty()).then(|| left.keys().map(full).collect())
}

pub(super) fn cycles_through_reexports_and_submodules_are_found() {
    let folder = std::env::temp_dir().join(format!("modules-{}", std::process::id()));
    type Files<'a> = &'a [(&'a str, &'a str)];
    let cases: [(&str, Files<'_>, usize); 5] = [
        (
            "none",
            &[("a.rs", "use super::b::B;"), ("b.rs", "// crate::a")],
            0,
        ),
        (
            "plain",
            &[
                ("a.rs", "use crate::{b::B, c};"),
                ("b.rs", "fn f() { super::a::g() }"),
            ],
            1,
        ),
        (
            "by a name that is passed on",
            &[
                ("lib.rs", "mod a; mod b; pub use a::A;"),
                ("a.rs", "use crate::b;"),
                ("b.rs", "use crate::A;"),
            ],
            1,
        ),
        (
            "below",
            &[
                ("a.rs", ""),
                ("a/x.rs", "use crate::b;"),
                ("b.rs", "use crate::a::x::X;"),
            ],
            1,
        ),
        (
            "of tests",
            &[
                ("a.rs", "use crate::b;"),
                ("b.rs", "#[cfg(test)] mod tests { use crate::a; }"),
            ],
            0,
        ),
    ];
    for (about, files, expected) in cases {
        let source = folder.join(about);
        for (name, text) in files {
            let file = source.join(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, text).unwrap();
        }
        let found = cycles(&source);
        assert_eq!(found.len(), expected, "{about}: {found:?}");
    }
    std::fs::remove_dir_all(folder).unwrap();
}

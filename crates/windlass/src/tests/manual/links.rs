//! Each link, and each path that a page, a message or an alert names, leads somewhere.

use super::page::{Page, Target, pages};
use crate::tests::repository::{files, root};

fn problem(target: &Target) -> Option<&'static str> {
    let page = pages().iter().find(|page| page.path == target.path);
    match (page, &target.anchor) {
        _ if !root().join(&target.path).exists() => Some("doesn't exist"),
        (Some(page), Some(anchor)) if !page.anchors.contains(anchor) => Some("has no such heading"),
        _ => None,
    }
}

fn broken_links(page: &Page) -> Vec<String> {
    let check = |link: &String| {
        Some(format!(
            "{}: {link} {}",
            page.path,
            problem(&page.resolve(link)?)?
        ))
    };
    page.links.iter().filter_map(check).collect()
}

#[test]
fn every_link_leads_to_a_file_and_a_heading() {
    let broken = Vec::from_iter(pages().iter().flat_map(broken_links));
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn broken_links_are_found() {
    for (text, expected) in [
        (
            "[a](../start/concepts.md#hub-and-members) [b](https://example.com/x.md)",
            0,
        ),
        ("[a](../../README.md) `[b](no.md)`", 0),
        ("[a](concepts.md)", 1),
        ("[a](../start/concepts.md#nothing)", 1),
        ("| a |\n|---|\n| ![b](no.png) |", 1),
        (
            "<picture>\n<source srcset=\"no.png\">\n<img src=\"no.png\">\n</picture>",
            2,
        ),
    ] {
        assert_eq!(
            broken_links(&Page::new("docs/guides/a.md", text)).len(),
            expected,
            "{text}"
        );
    }
}

/// The paths in a text that start with `docs/` and name a page or an example.
fn paths_into_the_manual(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"/.-#_".contains(c));
    let paths = words.map(|word| word.trim_end_matches('.'));
    paths.filter(|path| {
        path.starts_with("docs/") && [".md", ".yaml"].iter().any(|end| path.contains(end))
    })
}

#[test]
fn messages_alerts_and_comments_name_current_pages() {
    let (mut checked, mut broken) = (0, Vec::new());
    // These tests have wrong paths on purpose.
    for file in files()
        .iter()
        .filter(|file| !file.contains("/tests/manual"))
    {
        let text = std::fs::read_to_string(root().join(file)).unwrap_or_default();
        for path in paths_into_the_manual(&text) {
            checked += 1;
            broken.extend(problem(&Target::new(path)).map(|why| format!("{file}: {path} {why}")));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
    assert!(checked > 200, "only {checked} paths were found");
}

#[test]
fn source_paths_on_the_pages_exist() {
    let is_path = |span: &&String| {
        ["crates/", "deploy/", "e2e/", "hack/", "tests/"]
            .iter()
            .any(|folder| span.starts_with(folder))
            && !span.contains(['{', '*', ' '])
            && !["NAME", "VERSION"].iter().any(|part| span.contains(part))
    };
    let mut paths = Vec::from_iter(pages().iter().flat_map(|page| &page.spans).filter(is_path));
    assert!(paths.len() > 100, "only {} paths were found", paths.len());
    paths.retain(|path| !root().join(path).exists());
    assert!(paths.is_empty(), "these don't exist: {paths:#?}");
}

#[test]
fn pages_are_in_folders() {
    let at_the_top = pages().iter().filter(|page| page.folder() == "docs");
    assert_eq!(
        Vec::from_iter(at_the_top.map(|page| &page.path)),
        ["docs/README.md", "docs/SUMMARY.md"],
        "move the others into a folder"
    );
}

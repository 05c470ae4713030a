//! Checks the manual against the product, and against the rules in docs/development/manual.md.

mod command_pages;
mod commands;
mod field_reference;
mod links;
mod page;
mod registry_tables;

use self::page::{Page, pages};

const README_WORDS: usize = 600;
/// A newcomer reads this many in ten minutes.
const ARCHITECTURE_WORDS: usize = 1_500;
const GUIDE_WORDS: usize = 900;
const START_AND_GUIDES_WORDS: usize = 18_000;

fn words(page: &Page) -> usize {
    page.text.split_whitespace().count()
}

#[test]
fn pages_for_new_users_are_short() {
    let mut total = 0;
    for page in pages() {
        let limit = match page.folder() {
            "" if page.path == "README.md" => README_WORDS,
            "docs/guides" => GUIDE_WORDS,
            _ if page.path == "docs/development/architecture.md" => ARCHITECTURE_WORDS,
            _ => usize::MAX,
        };
        assert!(
            words(page) <= limit,
            "{} has {} words",
            page.path,
            words(page)
        );
        if ["docs/start", "docs/guides"].contains(&page.folder()) {
            total += words(page);
        }
    }
    assert!(
        (1..=START_AND_GUIDES_WORDS).contains(&total),
        "start and guides have {total} words"
    );
}

#[test]
fn every_guide_has_an_example_before_its_first_section() {
    for page in pages().iter().filter(|page| page.folder() == "docs/guides") {
        let start = page.text.split("\n## ").next().unwrap();
        assert!(
            start.contains("```"),
            "{} doesn't start with an example",
            page.path
        );
    }
}

#[test]
fn every_page_is_in_the_sidebar_and_in_the_contents() {
    let targets = |path: &str| {
        let page = pages().iter().find(|page| page.path == path).unwrap();
        Vec::from_iter(
            page.links
                .iter()
                .filter_map(|link| page.resolve(link))
                .map(|target| target.path),
        )
    };
    let (sidebar, contents) = (targets("docs/SUMMARY.md"), targets("docs/README.md"));
    for page in pages()
        .iter()
        .filter(|page| page.path.starts_with("docs/") && page.folder() != "docs")
    {
        assert!(
            sidebar.contains(&page.path),
            "docs/SUMMARY.md lacks {}",
            page.path
        );
        let has_its_own_index = page.folder().starts_with("docs/reference/");
        assert!(
            has_its_own_index || contents.contains(&page.path),
            "docs/README.md lacks {}",
            page.path
        );
    }
}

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
const START_AND_GUIDES_WORDS: usize = 15_000;

fn words(page: &Page) -> usize {
    page.text.split_whitespace().count()
}

fn guides() -> impl Iterator<Item = &'static Page> {
    let all = pages().iter();
    all.filter(|page| page.folder() == "docs/guides")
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
    for page in guides() {
        let start = page.text.split("\n## ").next().unwrap();
        assert!(
            start.contains("```"),
            "{} doesn't start with an example",
            page.path
        );
    }
}

#[test]
fn only_the_guides_for_charts_and_for_objects_on_the_hub_do_without_place() {
    let places = |page: &&Page| page.scripts.iter().any(|it| it.contains("windlass place "));
    let mut others = Vec::from_iter(guides().filter(|it| !places(it)).map(|it| &it.path));
    others.sort();
    assert_eq!(
        others,
        [
            "docs/guides/helm-charts.md",
            "docs/guides/objects-on-the-hub.md"
        ]
    );
}

#[test]
fn pages_for_new_users_have_one_word_for_a_version() {
    let start = pages().iter().filter(|page| page.folder() == "docs/start");
    for page in start.chain(guides()) {
        let text = page.text.to_lowercase();
        let mut words = text.split(|c: char| !c.is_alphanumeric());
        let other = words.find(|word| ["index", "snapshot", "snapshots", "v2"].contains(word));
        assert_eq!(other, None, "{}", page.path);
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

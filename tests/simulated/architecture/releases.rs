//! Only `crates/migrate` may know what an earlier release has stored.

use super::{product_sources, root};

/// Runs of words that can only mean an earlier release. An "earlier agent" can be one that a join has replaced.
const SIGNS: [&str; 17] = [
    "earlier release",
    "older release",
    "previous release of",
    "first releases",
    "earlier hubs",
    "earlier hub version",
    "older hub",
    "older agent",
    "earlier operator",
    "earlier versions of the hub",
    "earlier versions of windlass",
    "legacy",
    "62c5b1e",
    "365299bc",
    "087f31fc",
    "4e4f1c5a",
    "d42ee3e8",
];

/// Names that others have chosen.
const FOREIGN: [&str; 3] = [
    "hyper_util::client::legacy",
    "legacy_stderr_threshold_behavior",
    "All legacy kube types",
];

/// The signs in a source's code, strings and comments, outside of its tests. A sign may wrap across lines.
fn signs_in(source: &str) -> Vec<&'static str> {
    let lines = source
        .lines()
        .take_while(|line| !line.ends_with("mod tests {"));
    let code = Vec::from_iter(lines).join("\n");
    let own = FOREIGN.iter().fold(code, |code, it| code.replace(it, ""));
    let words = own.split(|it: char| !it.is_ascii_alphanumeric());
    let words = Vec::from_iter(words.filter(|it| !it.is_empty()));
    let text = format!(" {} ", words.join(" ").to_lowercase());
    let is_found = |sign: &&str| {
        ["", "s"]
            .iter()
            .any(|plural| text.contains(&format!(" {sign}{plural} ")))
    };
    SIGNS.into_iter().filter(is_found).collect()
}

pub(super) fn only_migrate_mentions_an_earlier_release() {
    let (crates, mut mentions) = (root().join("crates"), Vec::new());
    let folders = std::fs::read_dir(&crates).unwrap();
    for folder in folders.map(|it| it.unwrap().path()) {
        if folder.ends_with("migrate") {
            continue;
        }
        for file in product_sources(&folder.join("src")) {
            let name = file.strip_prefix(&crates).unwrap().display();
            let signs = signs_in(&std::fs::read_to_string(&file).unwrap());
            mentions.extend(signs.iter().map(|sign| format!("{name}: {sign}")));
        }
    }
    assert!(
        mentions.is_empty(),
        "convert the old form in crates/migrate, or delete the case: {mentions:#?}"
    );
}

pub(super) fn mentions_of_releases_are_found_and_other_words_are_not() {
    for (source, expected) in [
        ("// Earlier releases wrote none.", Some("earlier release")),
        (
            "/// as an earlier\n    /// release did",
            Some("earlier release"),
        ),
        ("\"an older \\\n    hub\"", Some("older hub")),
        ("fn is_of_earlier_release() {}", Some("earlier release")),
        ("use crate::legacy;", Some("legacy")),
        ("let earlier = ReleaseRecord::read();", None),
        ("// Since `087f31fc`.", Some("087f31fc")),
        ("use hyper_util::client::legacy::Client;", None),
        ("// The holder releases the lease.", None),
        (
            "// An earlier version of the app, or its earlier agent.",
            None,
        ),
        ("Arc::downgrade(&state)", None),
        ("mod tests {\n    // An earlier release.", None),
    ] {
        assert_eq!(signs_in(source), Vec::from_iter(expected), "{source}");
    }
}

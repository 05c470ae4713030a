//! The changed parts of a page. The browser keeps the parts that it has received, and builds the next version from
//! them, so a change of one row in a table of thousands costs about as much as that row.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::Serialize;

/// The tags at which a page is split into parts. Text is escaped, so it can't contain them.
const BOUNDARIES: [&str; 5] = ["<tr", "</tbody", "<li", "<section", "<pre"];

/// One instruction for building the next version of a page.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(crate) enum Instruction<'a> {
    /// Reuses the previous version's parts in this half-open range of indexes.
    Keep(usize, usize),
    New(&'a str),
}

/// The hashes of the parts that a browser has.
#[derive(Default)]
pub(crate) struct SentParts(Vec<u64>);

impl SentParts {
    /// Returns the steps that build this version of the page. `None` if the browser already has it.
    pub(crate) fn update<'a>(&mut self, html: &'a str) -> Option<Vec<Instruction<'a>>> {
        let parts = split_into_parts(html);
        let hashes: Vec<u64> = parts.iter().map(hash).collect();
        if hashes == self.0 {
            return None;
        }
        let known: HashMap<u64, usize> = self.0.iter().copied().zip(0..).collect();
        let mut steps = Vec::new();
        for (part, hash) in parts.into_iter().zip(&hashes) {
            match (steps.last_mut(), known.get(hash)) {
                (Some(Instruction::Keep(_, end)), _) if self.0.get(*end) == Some(hash) => *end += 1,
                (_, Some(at)) => steps.push(Instruction::Keep(*at, at + 1)),
                (_, None) => steps.push(Instruction::New(part)),
            }
        }
        self.0 = hashes;
        Some(steps)
    }
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

fn split_into_parts(html: &str) -> Vec<&str> {
    let is_boundary = |at: &usize| BOUNDARIES.iter().any(|tag| html[*at..].starts_with(tag));
    let ends = html
        .match_indices('<')
        .map(|(at, _)| at)
        .filter(is_boundary);
    let mut start = 0;
    let part = |end| &html[std::mem::replace(&mut start, end)..end];
    ends.chain([html.len()]).map(part).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn table(rows: impl IntoIterator<Item = u16>) -> String {
        let rows: String = rows
            .into_iter()
            .map(|row| format!("<tr><td>é{row}</td></tr>"))
            .collect();
        format!("<tbody>{rows}</tbody>")
    }

    #[test]
    fn delta_contains_only_the_changed_row() {
        let mut sent = SentParts::default();
        sent.update(&table(0..1000));
        assert_eq!(sent.update(&table(0..1000)), None);
        let next = table((0..1000).map(|row| if row == 500 { 7777 } else { row }));
        let steps = serde_json::to_string(&sent.update(&next)).unwrap();
        assert_eq!(steps, r#"[[0,501],"<tr><td>é7777</td></tr>",[502,1002]]"#);
    }

    proptest! {
        #[test]
        fn applying_deltas_reproduces_each_version(versions in prop::collection::vec(prop::collection::vec(0..8u16, 0..12), 1..6)) {
            let (mut sent, mut browser) = (SentParts::default(), Vec::<String>::new());
            for html in versions.into_iter().map(table) {
                if let Some(steps) = sent.update(&html) {
                    browser = steps.into_iter().flat_map(|step| match step {
                        Instruction::Keep(from, to) => browser[from..to].to_vec(),
                        Instruction::New(part) => vec![part.to_owned()],
                    }).collect();
                }
                prop_assert_eq!(browser.concat(), html);
            }
        }
    }
}

//! The name of a version, in the terms that people use: a commit, its author and a chart (docs/reference/versions.md).
//!
//! Commands and tools write it as annotations of a placement. The hub copies it to the snapshot that has the content,
//! and reports it in the placement's status.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::registry::keys;
use crate::text;

/// Digits of a commit's hash that a label shows.
const SHORT_HASH: usize = 7;
/// Maximum number of characters of any other revision in a label.
const LONGEST_LABEL: usize = 40;

/// What people call a version. Authors write these texts, so nothing may depend on them.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionName {
    /// The commit or tag that the version was made from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// Who wrote the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// What the change is for, in one line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The HTTP or HTTPS address of the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The version of an Addon's chart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chart_version: Option<String>,
}

impl VersionName {
    /// Reads the annotations of a placement or a snapshot. Each text becomes one line of limited length.
    #[must_use]
    pub fn from_annotations(annotations: &BTreeMap<String, String>) -> Self {
        let line = |key: &str, bytes: usize| {
            let first = annotations.get(key)?.trim().lines().next()?;
            let mut line = first.replace(char::is_control, " ").trim().to_owned();
            text::fit(&mut line, bytes);
            (!line.is_empty()).then_some(line)
        };
        Self {
            revision: line(keys::REVISION, 128),
            author: line(keys::AUTHOR, 128),
            message: line(keys::MESSAGE, 256),
            link: annotations
                .get(keys::LINK)
                .filter(|it| is_link(it))
                .cloned(),
            chart_version: line(keys::CHART_VERSION, 128),
        }
    }

    /// The annotations that [`Self::from_annotations`] reads.
    pub fn annotations(&self) -> impl Iterator<Item = (&'static str, &str)> {
        [
            (keys::REVISION, &self.revision),
            (keys::AUTHOR, &self.author),
            (keys::MESSAGE, &self.message),
            (keys::LINK, &self.link),
            (keys::CHART_VERSION, &self.chart_version),
        ]
        .into_iter()
        .filter_map(|(key, value)| Some((key, value.as_deref()?)))
    }

    /// The name for a column: `3f2a9c1`, `chart 1.1.0` or `chart 1.1.0, 3f2a9c1`.
    #[must_use]
    pub fn label(&self) -> Option<String> {
        let chart = self.chart_version.iter().map(|it| format!("chart {it}"));
        let parts = Vec::from_iter(chart.chain(self.revision.as_deref().map(short_revision)));
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    /// The name for a sentence: `3f2a9c1 by Alice: Fix the cart`.
    #[must_use]
    pub fn describe(&self) -> Option<String> {
        let author = self.author.as_ref().map(|it| format!("by {it}"));
        let head = Vec::from_iter(self.label().into_iter().chain(author)).join(" ");
        match (head.is_empty(), &self.message) {
            (true, message) => message.clone(),
            (false, None) => Some(head),
            (false, Some(message)) => Some(format!("{head}: {message}")),
        }
    }
}

/// Whether a text can be shown as a link. Other schemes can run code in a browser.
#[must_use]
pub fn is_link(text: &str) -> bool {
    (text.starts_with("https://") || text.starts_with("http://"))
        && text.len() <= 512
        && text.bytes().all(|it| it.is_ascii_graphic())
}

/// Shortens a commit's hash as Git does, and keeps what follows it.
fn short_revision(revision: &str) -> String {
    let digits = revision.bytes().take_while(u8::is_ascii_hexdigit).count();
    match digits {
        40 | 64 => format!("{}{}", &revision[..SHORT_HASH], &revision[digits..]),
        _ => text::cut_chars(revision, LONGEST_LABEL),
    }
}

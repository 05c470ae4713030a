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
/// Maximum length of a revision, in bytes.
pub const LONGEST_REVISION: usize = 128;
/// Maximum length of an author, in bytes.
pub const LONGEST_AUTHOR: usize = 128;
/// Maximum length of a message, in bytes.
pub const LONGEST_MESSAGE: usize = 256;
/// Maximum length of a link, in bytes.
pub const LONGEST_LINK: usize = 512;
/// Ends the revision of content that has changed on the hub since that revision.
pub const CHANGED: &str = "-changed";
/// Ends the revision of files that no commit has.
pub const DIRTY: &str = "-dirty";
/// The annotations with which users and tools name a version.
pub const SIGNATURE_KEYS: [&str; 6] = [
    keys::REVISION,
    keys::AUTHOR,
    keys::MESSAGE,
    keys::LINK,
    keys::PLACED_BY,
    keys::PLACED_CONTENT,
];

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
            revision: line(keys::REVISION, LONGEST_REVISION),
            author: line(keys::AUTHOR, LONGEST_AUTHOR),
            message: line(keys::MESSAGE, LONGEST_MESSAGE),
            link: annotations
                .get(keys::LINK)
                .filter(|it| is_link(it))
                .cloned(),
            chart_version: line(keys::CHART_VERSION, 1024),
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

    /// The name of content that was made from this version by a change that has no name.
    #[must_use]
    pub fn changed(&self) -> Self {
        let marked = |revision: &String| {
            let start = text::start(revision, LONGEST_REVISION - CHANGED.len());
            format!("{start}{CHANGED}")
        };
        Self {
            revision: self.revision.as_ref().map(marked),
            ..Self::default()
        }
    }

    /// The chart version of one of the placement's Addons.
    #[must_use]
    pub fn chart_version_of(&self, addon: &str) -> Option<&str> {
        let all = self.chart_version.as_deref()?;
        match all.contains(' ') {
            true => all
                .split(", ")
                .find_map(|it| it.strip_prefix(addon)?.strip_prefix(' ')),
            false => Some(all),
        }
    }

    /// The name for a column: `3f2a9c1`, `chart 1.1.0` or `chart 1.1.0, 3f2a9c1`.
    #[must_use]
    pub fn label(&self) -> Option<String> {
        let chart = self.chart_version.iter().map(|it| format!("chart {it}"));
        let parts = Vec::from_iter(chart.chain(self.revision.as_deref().map(short_revision)));
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    /// The name with its link, for a line of its own: `Version 3: 3f2a9c1 by Alice: Fix the cart (LINK)`.
    #[must_use]
    pub fn note(&self, index: u64) -> Option<String> {
        let link = self.link.as_ref().map(|it| format!("({it})"));
        let parts = Vec::from_iter(self.describe().into_iter().chain(link));
        (!parts.is_empty()).then(|| format!("Version {index}: {}", parts.join(" ")))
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

/// The value of [`VersionName::chart_version`] for content with that many renders. `known` is by Addon.
#[must_use]
pub fn chart_versions(known: &BTreeMap<&str, &str>, renders: usize) -> Option<String> {
    let entries = known.iter().map(|(addon, version)| match renders {
        1 => (*version).to_owned(),
        _ => format!("{addon} {version}"),
    });
    Some(Vec::from_iter(entries).join(", ")).filter(|it| !it.is_empty())
}

/// What users and tools say about a version. Only the hub knows its chart version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signature {
    pub name: VersionName,
    pub placed_by: Option<String>,
}

impl Signature {
    #[must_use]
    pub fn from_annotations(annotations: &BTreeMap<String, String>) -> Self {
        let user = annotations.get(keys::PLACED_BY);
        Self {
            name: VersionName {
                chart_version: None,
                ..VersionName::from_annotations(annotations)
            },
            // A part of a name could be that of another user.
            placed_by: user.filter(|it| (1..=1024).contains(&it.len())).cloned(),
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// What an Addon says about the render in its status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddonRenderName {
    pub addon: String,
    /// The digest by which snapshots list the render.
    pub render: Option<String>,
    pub chart_version: Option<String>,
    pub signature: Signature,
    /// Whether the render is of the current spec, which the signature describes.
    pub is_current: bool,
}

impl AddonRenderName {
    /// Whether a snapshot's list of renders has this one.
    #[must_use]
    pub fn is_among(&self, renders: &str) -> bool {
        let own = self.render.as_deref().map(|it| (self.addon.as_str(), it));
        own.is_some() && renders.split(',').any(|it| it.split_once('=') == own)
    }
}

/// Whether a text can be shown as a link. Other schemes can run code in a browser, and a user's part can be a password.
#[must_use]
pub fn is_link(text: &str) -> bool {
    let rest = text
        .strip_prefix("https://")
        .or_else(|| text.strip_prefix("http://"));
    let authority = rest.and_then(|it| it.split(['/', '?', '#']).next());
    authority.is_some_and(|it| !it.contains('@'))
        && text.len() <= LONGEST_LINK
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

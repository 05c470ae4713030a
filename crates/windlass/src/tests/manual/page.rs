//! Reads the Markdown files of the repository.

use std::path::Path;
use std::sync::LazyLock;

use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

use crate::tests::repository::{files, root};

#[derive(Default)]
pub(crate) struct Page {
    /// Relative to the repository.
    pub path: String,
    pub text: String,
    pub anchors: Vec<String>,
    /// The destinations of links and images, as they are written.
    pub links: Vec<String>,
    /// Code within a sentence or a table.
    pub spans: Vec<String>,
    /// Fenced code blocks for a shell.
    pub scripts: Vec<String>,
    /// The other code blocks: manifests, and what commands print.
    pub listings: Vec<String>,
}

/// A file of the repository that a link leads to.
pub(crate) struct Target {
    pub path: String,
    pub anchor: Option<String>,
}

pub(crate) fn pages() -> &'static [Page] {
    static PAGES: LazyLock<Vec<Page>> = LazyLock::new(|| {
        let is_page = |path: &&String| Path::new(path).extension().is_some_and(|end| end == "md");
        let read =
            |path: &String| Page::new(path, &std::fs::read_to_string(root().join(path)).unwrap());
        files().iter().filter(is_page).map(read).collect()
    });
    &PAGES
}

/// The anchor that GitHub and mdBook give a heading.
fn anchor(heading: &str) -> String {
    let is_kept = |c: &char| c.is_alphanumeric() || "-_ ".contains(*c);
    String::from_iter(heading.to_lowercase().chars().filter(is_kept)).replace(' ', "-")
}

impl Page {
    pub(super) fn new(path: &str, text: &str) -> Self {
        let mut page = Self {
            path: path.to_owned(),
            text: text.to_owned(),
            ..Self::default()
        };
        // The text since the start of the last heading or code block.
        let (mut content, mut block) = (String::new(), CodeBlockKind::Indented);
        for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
            match event {
                Event::Start(Tag::Heading { .. }) => content.clear(),
                Event::End(TagEnd::Heading(_)) => page.anchors.push(anchor(&content)),
                Event::Start(Tag::CodeBlock(kind)) => {
                    content.clear();
                    block = kind;
                }
                Event::End(TagEnd::CodeBlock) => match &block {
                    CodeBlockKind::Fenced(language) if ["", "sh"].contains(&&**language) => {
                        page.scripts.push(content.clone());
                    }
                    // A synopsis has placeholders only, and is generated.
                    CodeBlockKind::Fenced(language) if &**language == "usage" => {}
                    _ => page.listings.push(content.clone()),
                },
                Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                    page.links.push(dest_url.into_string());
                }
                Event::Html(html) => {
                    let after = [" src=\"", " srcset=\""]
                        .iter()
                        .flat_map(|start| html.split(start).skip(1));
                    page.links
                        .extend(after.filter_map(|rest| Some(rest.split_once('"')?.0.to_owned())));
                }
                Event::Code(code) => {
                    content.push_str(&code);
                    page.spans.push(code.into_string());
                }
                Event::Text(text) => content.push_str(&text),
                _ => {}
            }
        }
        page
    }

    pub(super) fn folder(&self) -> &str {
        self.path.rsplit_once('/').map_or("", |(folder, _)| folder)
    }

    /// Where a link on this page leads, unless that is another site.
    pub(super) fn resolve(&self, link: &str) -> Option<Target> {
        if link.contains("://") {
            return None;
        }
        let Target { path, anchor } = Target::new(link);
        if path.is_empty() {
            return Some(Target {
                path: self.path.clone(),
                anchor,
            });
        }
        let mut parts = Vec::from_iter(self.folder().split_terminator('/'));
        for part in path.split('/') {
            if part != ".." || parts.pop().is_none() {
                parts.push(part);
            }
        }
        Some(Target {
            path: parts.join("/"),
            anchor,
        })
    }
}

impl Target {
    pub(super) fn new(link: &str) -> Self {
        let (path, anchor) = link
            .split_once('#')
            .map_or((link, None), |(path, anchor)| (path, Some(anchor)));
        Self {
            path: path.to_owned(),
            anchor: anchor.map(str::to_owned),
        }
    }
}

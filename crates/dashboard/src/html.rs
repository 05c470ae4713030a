//! HTML templates. They only render view models, and maud escapes all their text.

pub(crate) mod addons;
mod checks;
pub(crate) mod fleet;
pub(crate) mod forms;
pub(crate) mod grid;
pub(crate) mod layout;
pub(crate) mod log;
mod names;
mod news;
pub(crate) mod object;
mod parts;
pub(crate) mod placement;
pub(crate) mod placements;
pub(crate) mod preview;
pub(crate) mod problem;
pub(crate) mod run;

use http::StatusCode;
use maud::Markup;

/// The content of a page's `main` element.
#[derive(Clone)]
pub(crate) struct PageContent {
    pub status: StatusCode,
    title: String,
    pub body: Markup,
    pub lifetime: PageLifetime,
}

/// How long a drawn page is valid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PageLifetime {
    UntilChanged,
    /// A request has failed. The page needs a timed retry, because no change may follow.
    UntilRetried,
}

impl PageContent {
    fn new(title: impl Into<String>, body: Markup) -> Self {
        Self {
            status: StatusCode::OK,
            title: title.into(),
            body,
            lifetime: PageLifetime::UntilChanged,
        }
    }

    pub(crate) fn full_title(&self) -> String {
        format!("{} · Windlass", self.title)
    }
}

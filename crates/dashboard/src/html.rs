//! HTML templates. They only render view models, and maud escapes all their text.

pub mod addons;
mod checks;
pub mod fleet;
pub mod forms;
pub mod grid;
pub mod layout;
pub mod log;
mod names;
mod news;
pub mod object;
mod parts;
pub mod placement;
pub mod placements;
pub mod preview;
pub mod problem;
pub mod run;

use http::StatusCode;
use maud::Markup;

/// The content of a page's `main` element.
#[derive(Clone)]
pub struct PageContent {
    pub status: StatusCode,
    title: String,
    pub body: Markup,
    pub lifetime: PageLifetime,
}

/// How long a drawn page is valid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PageLifetime {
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

    pub fn full_title(&self) -> String {
        format!("{} · Windlass", self.title)
    }
}

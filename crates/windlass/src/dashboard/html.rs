//! Templates. They only draw view models, and maud escapes all text in them.

pub mod addons;
pub mod fleet;
pub mod forms;
pub mod layout;
pub mod object;
mod parts;
pub mod placement;
pub mod placements;
pub mod preview;
pub mod problem;
pub mod run;

use http::StatusCode;
use maud::Markup;

/// What is inside a page's `main` element.
#[derive(Clone)]
pub struct Content {
    pub status: StatusCode,
    title: String,
    pub body: Markup,
}

impl Content {
    fn new(title: impl Into<String>, body: Markup) -> Self {
        Self {
            status: StatusCode::OK,
            title: title.into(),
            body,
        }
    }

    pub fn full_title(&self) -> String {
        format!("{} · Windlass", self.title)
    }
}

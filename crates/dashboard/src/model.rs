//! Pure functions from objects to what the pages show. They extend the view models of `windlass status`, `windlass run
//! show` and `windlass plan`, so the commands and the pages agree.

pub mod addons;
pub mod app;
pub mod change;
pub mod chart;
pub mod decisions;
pub mod events;
pub mod fleet;
pub mod grid;
pub mod news;
pub mod notice;
pub mod object;
pub mod placement;
pub mod run;
pub mod scheduling;
#[cfg(test)]
pub mod testing;
pub mod versions;

use windlass_views::overview;
use windlass_views::tone::Tone;

/// A state, as a word with a tone. Unlike [`overview::Badge`], a page can draw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Badge(pub Tone, pub &'static str);

impl From<overview::Badge> for Badge {
    fn from(badge: overview::Badge) -> Self {
        Self(badge.0, badge.1)
    }
}

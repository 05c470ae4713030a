//! Pure functions from objects to what the pages show. They extend the view models of `windlass status`, `windlass run
//! show` and `windlass plan`, so the commands and the pages agree.

pub(crate) mod addons;
pub(crate) mod app;
pub(crate) mod change;
pub(crate) mod chart;
pub(crate) mod decisions;
pub(crate) mod events;
pub(crate) mod fleet;
pub(crate) mod grid;
pub(crate) mod news;
pub(crate) mod notice;
pub(crate) mod object;
#[cfg(test)]
mod placement_test;
pub(crate) mod run;
pub(crate) mod scheduling;
#[cfg(test)]
pub(crate) mod testing;
pub(crate) mod versions;

use windlass_views::overview;
use windlass_views::tone::Tone;

/// A state, as a word with a tone. Unlike [`overview::Badge`], a page can draw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Badge(pub Tone, pub &'static str);

impl From<overview::Badge> for Badge {
    fn from(badge: overview::Badge) -> Self {
        Self(badge.0, badge.1)
    }
}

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
pub(crate) mod run;
pub(crate) mod scheduling;
#[cfg(test)]
pub(crate) mod testing;
pub(crate) mod versions;

#[cfg(test)]
mod tests;

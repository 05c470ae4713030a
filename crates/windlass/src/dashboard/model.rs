//! Pure functions from objects to what the pages show. They extend the view models of `windlass status`, `windlass run
//! show` and `windlass plan`, so the commands and the pages agree.

pub mod addons;
pub mod events;
pub mod fleet;
pub mod notice;
pub mod object;
pub mod placement;
pub mod run;
pub mod scheduling;
mod selector;
#[cfg(test)]
pub mod testing;
pub mod versions;

/// How good a state is. Each tone has its own colour and shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Bad,
    Unknown,
    Busy,
    Waiting,
    Good,
}

/// A state, as a word with a tone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Badge(pub Tone, pub &'static str);

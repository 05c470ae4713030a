//! How good or bad a state is.

/// How good a state is. Each tone has its own colour and shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Bad,
    Unknown,
    Busy,
    Waiting,
    Good,
}

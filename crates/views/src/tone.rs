//! The severity of a state, for display.

/// The severity of a state. Each tone has its own colour and shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    /// The operation has failed.
    Bad,
    /// The state is not reported, or is outdated.
    Unknown,
    /// The operation is in progress.
    Busy,
    /// The operation has not started, or is paused.
    Waiting,
    /// The operation has succeeded.
    Good,
}

/// A state, as a word with a tone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Badge(pub Tone, pub &'static str);

impl Tone {
    /// The name in lower case. The dashboard uses it as a CSS class.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Bad => "bad",
            Self::Unknown => "unknown",
            Self::Busy => "busy",
            Self::Waiting => "waiting",
            Self::Good => "good",
        }
    }
}

//! How good or bad a state is.

/// How good a state is. Each tone has its own colour and shape.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Tone {
    /// Failed.
    Bad,
    /// Not reported, or outdated.
    Unknown,
    /// In progress.
    Busy,
    /// Not started, or paused.
    Waiting,
    /// Done.
    Good,
}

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

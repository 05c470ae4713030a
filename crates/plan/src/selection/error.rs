//! Why the selection of a placement is unknown.

/// Why the selection of a placement is unknown. The placed resources stay
/// (docs/development/design.md#no-deletion-in-doubt).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectError {
    /// The user has to act; the text says how.
    User(String),
    /// A list is not complete yet; the hub wakes the placement when it is.
    Pending(String),
    /// The hub is writing the render of an Addon, or waits for a cluster, and then wakes the placement. The text says
    /// which.
    Unwritten(String),
    /// The API server does not answer, or rejects the request.
    Api {
        /// The error message.
        message: String,
        /// Whether a retry in a short time can help.
        retry: bool,
    },
}

impl std::fmt::Display for SelectError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::User(message) | Self::Unwritten(message) | Self::Api { message, .. } => {
                f.write_str(message)
            }
            Self::Pending(what) => write!(f, "waiting for {what}"),
        }
    }
}

//! Errors from reading a repository, classified by whether a retry can help.

use std::time::Duration;

use windlass_api::registry::reasons;

/// A problem that the user must fix. The hub still retries at the longest delay, so that the repository recovers by
/// itself after the fix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The server returned 401 or 403, or the token endpoint rejected the request.
    AuthenticationFailed,
    /// The server returned 404.
    SourceNotFound,
    /// The server returned any other 4xx except 408, 425 and 429, or a redirect that is not allowed.
    SourceRejectedRequest,
    /// The URL has no host or no chart name, or contains credentials.
    InvalidRepositoryUrl,
    /// The URL's scheme is not http, https or oci.
    UnsupportedRepositoryType,
    /// A Secret has no usable credentials, certificate or key.
    InvalidCredentials,
    /// The index exceeds a size limit.
    IndexTooLarge,
}

impl Fault {
    /// Returns the reason to use in a condition.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::AuthenticationFailed => reasons::AUTHENTICATION_FAILED,
            Self::SourceNotFound => reasons::SOURCE_NOT_FOUND,
            Self::SourceRejectedRequest => reasons::SOURCE_REJECTED_REQUEST,
            Self::InvalidRepositoryUrl => reasons::INVALID_REPOSITORY_URL,
            Self::UnsupportedRepositoryType => reasons::UNSUPPORTED_REPOSITORY_TYPE,
            Self::InvalidCredentials => reasons::INVALID_CREDENTIALS,
            Self::IndexTooLarge => reasons::INDEX_TOO_LARGE,
        }
    }
}

/// A failed read. The message tells the user which request failed, what the server returned and what to do. It never
/// contains credentials.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// A failure that the user must fix.
    #[error("{message}")]
    Terminal {
        /// The kind of problem.
        fault: Fault,
        /// The message for the user.
        message: String,
    },
    /// A retry may succeed: 408, 425, 429, 5xx, a connection error or a malformed response.
    #[error("{message}")]
    Transient {
        /// The message for the user, with the most recent cause.
        message: String,
        /// The delay that the server requested with `Retry-After`.
        retry_after: Option<Duration>,
    },
    /// The content doesn't match its expected digest. This may be temporary: either may be newer than the other.
    #[error("{0}")]
    Mismatch(String),
}

impl Failure {
    /// Creates a terminal failure.
    #[must_use]
    pub fn terminal(fault: Fault, message: impl Into<String>) -> Self {
        Self::Terminal {
            fault,
            message: message.into(),
        }
    }

    /// Creates a transient failure without a retry delay.
    #[must_use]
    pub fn transient(message: impl Into<String>) -> Self {
        Self::Transient {
            message: message.into(),
            retry_after: None,
        }
    }

    /// Classifies an HTTP status code. Returns `None` for codes below 400.
    ///
    /// `message` should name the request, the host and the response.
    #[must_use]
    pub fn of_status(code: u16, retry_after: Option<Duration>, message: String) -> Option<Self> {
        let fault = match code {
            ..=399 => return None,
            401 | 403 => Fault::AuthenticationFailed,
            404 => Fault::SourceNotFound,
            408 | 425 | 429 | 500.. => {
                return Some(Self::Transient {
                    message,
                    retry_after,
                });
            }
            _ => Fault::SourceRejectedRequest,
        };
        Some(Self::Terminal { fault, message })
    }

    /// Whether the content didn't match its expected digest.
    #[must_use]
    pub fn is_mismatch(&self) -> bool {
        matches!(self, Self::Mismatch(_))
    }

    /// Returns the fault if the failure is terminal.
    #[must_use]
    pub fn fault(&self) -> Option<Fault> {
        match self {
            Self::Terminal { fault, .. } => Some(*fault),
            Self::Transient { .. } | Self::Mismatch(_) => None,
        }
    }

    /// Returns the delay that the server requested, if any.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Terminal { .. } | Self::Mismatch(_) => None,
            Self::Transient { retry_after, .. } => *retry_after,
        }
    }
}

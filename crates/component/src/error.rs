//! Reconcile errors, classified by their effect on the component.

use std::time::Duration;

use windlass_cluster::ApiError;
use windlass_member::applier::Refusal;

/// An error from a generator, a hook, a reference or a request. Its message appears in the component's status and in
/// events, so it must not contain secrets.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Error {
    /// A transient error. The component is Pending, and the controller retries.
    #[error("{message}")]
    Retriable {
        /// The problem, and how to fix it.
        message: String,
        /// Delay before the retry. Defaults to the component's retry interval.
        after: Option<Duration>,
    },
    /// A referenced object is missing. The component is Pending until it exists. During deletion, the controller
    /// ignores this error for a [`crate::reference::NotOnDeletion`] reference.
    #[error("{0}")]
    Missing(String),
    /// The cluster did not respond, or a concurrent change interfered. The component is Pending, and the controller
    /// retries with backoff.
    #[error("{message}")]
    Outage {
        /// What happened.
        message: String,
        /// The retry delay that the server requested.
        after: Option<Duration>,
    },
    /// Somebody must act. The component is in state Error. The controller still retries with backoff.
    #[error("{0}")]
    Failed(String),
}

impl Error {
    /// Creates a transient error.
    #[must_use]
    pub fn retriable(message: impl Into<String>, after: impl Into<Option<Duration>>) -> Self {
        Self::Retriable {
            message: message.into(),
            after: after.into(),
        }
    }

    /// Whether the error can resolve without a fix to the component.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        !matches!(self, Self::Failed(_))
    }

    /// Prefixes the message with the operation that failed.
    #[must_use]
    pub fn context(self, what: &str) -> Self {
        self.reworded(|message| format!("{what}: {message}"))
    }

    /// Rewrites the message.
    #[must_use]
    pub fn reworded(mut self, words: impl FnOnce(&str) -> String) -> Self {
        match &mut self {
            Self::Retriable { message, .. }
            | Self::Missing(message)
            | Self::Outage { message, .. }
            | Self::Failed(message) => *message = words(message),
        }
        self
    }
}

/// Outages and races are transient, and rejections are permanent. NotFound counts as a race: the object existed, or was
/// expected to exist, a moment ago.
impl From<ApiError> for Error {
    fn from(error: ApiError) -> Self {
        let message = error.message().to_owned();
        match error {
            ApiError::Rejected(_) | ApiError::Unauthorized(_) => Self::Failed(message),
            ApiError::NotFound(_)
            | ApiError::AlreadyExists(_)
            | ApiError::Conflict(_)
            | ApiError::Transient { .. } => Self::Outage {
                message,
                after: error.retry_after(),
            },
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Answer(error) => error.into(),
            Refusal::Raced => Self::Outage {
                message: "it changed while the operator applied it; will retry".to_owned(),
                after: None,
            },
        }
    }
}

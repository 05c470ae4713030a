//! Errors that set the exit code.

use windlass_frontend::Failure;

/// The exit code if a version is stalled, or can't run without a change.
pub(crate) const STALLED: u8 = 4;

/// An error that ends a command with a specific exit code.
#[derive(Debug)]
pub(crate) struct ExitError {
    pub code: u8,
    /// The error to print, if there is one.
    pub cause: Option<Failure>,
}

impl ExitError {
    pub(crate) fn failure(code: u8, cause: Option<Failure>) -> Failure {
        Self { code, cause }.into()
    }

    /// A usage error that clap can't detect. It has the same exit code as clap's errors.
    pub(crate) fn usage(message: &str) -> Self {
        Self {
            code: 2,
            cause: Some(message.into()),
        }
    }
}

impl std::fmt::Display for ExitError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.cause {
            Some(cause) => cause.fmt(f),
            None => write!(f, "exit code {}", self.code),
        }
    }
}

impl std::error::Error for ExitError {}

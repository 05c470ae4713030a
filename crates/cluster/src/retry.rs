//! Retries a write that has lost against another writer.

use std::time::Duration;

use crate::clock;
use crate::error::ApiError;

/// The attempts of one loop that reads, changes and writes an object.
#[derive(Clone, Debug)]
pub struct ConflictRetry {
    /// The attempts that are left, including the current one.
    attempts: usize,
    pause: Option<Duration>,
}

impl ConflictRetry {
    /// Five attempts without a pause.
    #[must_use]
    pub const fn immediate() -> Self {
        Self {
            attempts: 5,
            pause: None,
        }
    }

    /// Five attempts, with a short, random pause between them.
    #[must_use]
    pub const fn with_jitter() -> Self {
        Self {
            pause: Some(Duration::from_millis(100)),
            ..Self::immediate()
        }
    }

    /// Sets the number of attempts.
    #[must_use]
    pub const fn with_max_attempts(self, attempts: usize) -> Self {
        Self { attempts, ..self }
    }

    /// Counts a conflict, and waits for the next attempt. Returns false if none is left.
    pub async fn next_attempt(&mut self) -> bool {
        if self.attempts <= 1 {
            return false;
        }
        self.attempts -= 1;
        if let Some(pause) = self.pause {
            clock::sleep(clock::jitter(pause, 0.5)).await;
        }
        true
    }

    /// Waits for the next attempt after a failed write.
    ///
    /// # Errors
    /// `error`, if no other writer has caused it, or if no attempt is left.
    pub async fn retry_if_conflict(&mut self, error: ApiError) -> Result<(), ApiError> {
        match error {
            ApiError::Conflict(_) | ApiError::AlreadyExists(_) if self.next_attempt().await => {
                Ok(())
            }
            _ => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_conflicts_are_retried_until_no_attempt_is_left() {
        for (error, expected) in [
            (ApiError::Conflict("m".into()), 5),
            (ApiError::AlreadyExists("m".into()), 5),
            (ApiError::Rejected("m".into()), 1),
            (ApiError::transient("m"), 1),
        ] {
            let (mut retry, mut attempts) = (ConflictRetry::immediate(), 1);
            while retry.retry_if_conflict(error.clone()).await.is_ok() {
                attempts += 1;
            }
            assert_eq!(attempts, expected, "{error}");
        }
    }
}

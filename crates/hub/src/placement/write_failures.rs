//! The hub's API server answers, but writes for a placement keep failing, for example because a webhook is down.
//! The hub retries, and after a while the placement's status says why nothing changes.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, clock};

use super::actor::{Actor, REFUSED_RETRY};

/// How long writes may fail before the status reports it.
const FAILURE_GRACE_PERIOD: Duration = Duration::from_secs(10);
/// Delay between retries once the status reports the failing writes.
const FAILING_RETRY: Duration = Duration::from_secs(5);
/// Timeout of the request that checks whether the API server answers.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

impl Actor {
    /// Turns a temporary error into a rejection, which the status reports, if writes have kept failing while the
    /// server answers. Call it only once for each result, because it would mistake its own rejection for the
    /// server's.
    pub(super) async fn escalate_write_failure<T>(
        &self,
        placement: &ObjectKey,
        result: Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let Err(ApiError::Transient { message, .. }) = &result else {
            if matches!(result, Err(ApiError::Rejected(_))) {
                self.reset_write_failures(placement);
            }
            return result;
        };
        if !self.writer.gate().is_open() || !self.is_server_reachable().await {
            self.reset_write_failures(placement);
            return result;
        }
        let now = clock::monotonic();
        let since = {
            let mut memory = self.memory.entry(placement.clone()).or_default();
            *memory.failing_since.get_or_insert(now)
        };
        if now.saturating_duration_since(since) < FAILURE_GRACE_PERIOD {
            return result;
        }
        tracing::warn!(
            error = message,
            "writes to the hub's API server keep failing"
        );
        let why = format!("writes to the hub's API server keep failing: {message}");
        Err(ApiError::Rejected(why))
    }

    /// When to retry after a rejection: soon, if the same request can succeed later.
    pub(super) fn retry_after_refusal(&self, placement: &ObjectKey) -> Duration {
        let memory = self.memory.get(placement);
        match memory.and_then(|memory| memory.failing_since) {
            Some(_) => FAILING_RETRY,
            None => REFUSED_RETRY,
        }
    }

    /// Resets the time since when writes have failed.
    pub(super) fn reset_write_failures(&self, placement: &ObjectKey) {
        if let Some(mut memory) = self.memory.get_mut(placement) {
            memory.failing_since = None;
        }
    }

    /// Why the selected resources are not stored: the new reason, or the previous one while the next attempt is
    /// delayed.
    pub(super) fn update_refusal_reason(
        &self,
        placement: &ObjectKey,
        now: Option<String>,
        waits: bool,
    ) -> Option<String> {
        if now.is_some() {
            let mut memory = self.memory.entry(placement.clone()).or_default();
            memory.refused.clone_from(&now);
            return now;
        }
        let mut memory = self.memory.get_mut(placement)?;
        if !waits {
            memory.refused = None;
        }
        memory.refused.clone()
    }

    async fn is_server_reachable(&self) -> bool {
        let asked = self.writer.client().apiserver_version();
        matches!(tokio::time::timeout(PROBE_TIMEOUT, asked).await, Ok(Ok(_)))
    }
}

//! The failover settings of a class, with their defaults.

use jiff::SignedDuration;
use windlass_api::class::{self, OnReturn};
use windlass_status::duration;

const DEFAULT_AFTER: SignedDuration = SignedDuration::from_mins(5);
const DEFAULT_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);
const DEFAULT_RETURN_AFTER: SignedDuration = SignedDuration::from_mins(10);

/// Valid failover settings.
#[derive(Clone, Debug)]
pub struct Failover {
    /// How long a cluster must be unhealthy before it fails over.
    pub after: SignedDuration,
    /// How long a new copy, or additional replicas, may take to become available.
    pub timeout: SignedDuration,
    /// Which copy stays after a recovery.
    pub on_return: OnReturn,
    /// How long a cluster must be healthy again before that applies.
    pub return_after: SignedDuration,
    /// Whether apps with persistent volumes fail over.
    pub allows_volumes: bool,
}

impl Failover {
    pub(crate) fn new(spec: &class::Failover) -> Result<Self, String> {
        let read = |field: &str, text: Option<&str>, default| match text {
            None => Ok(default),
            Some(text) => duration::parse(text).ok_or_else(|| {
                format!("spec.failover.{field} {text:?} is not a duration such as 90s, 5m or 1h30m")
            }),
        };
        Ok(Self {
            after: read("after", spec.after.as_deref(), DEFAULT_AFTER)?,
            timeout: read("timeout", spec.timeout.as_deref(), DEFAULT_TIMEOUT)?,
            on_return: spec.on_return.unwrap_or_default(),
            return_after: read(
                "returnAfter",
                spec.return_after.as_deref(),
                DEFAULT_RETURN_AFTER,
            )?,
            allows_volumes: spec.allow_volumes.unwrap_or_default(),
        })
    }
}

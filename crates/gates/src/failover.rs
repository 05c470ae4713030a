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
    after: SignedDuration,
    timeout: SignedDuration,
    on_return: OnReturn,
    return_after: SignedDuration,
    allows_volumes: bool,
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

    /// How long a cluster must be unhealthy before it fails over.
    #[must_use]
    pub const fn after(&self) -> SignedDuration {
        self.after
    }

    /// How long a new copy, or additional replicas, may take to become available.
    #[must_use]
    pub const fn timeout(&self) -> SignedDuration {
        self.timeout
    }

    /// Which copy stays after a recovery.
    #[must_use]
    pub const fn on_return(&self) -> OnReturn {
        self.on_return
    }

    /// How long a cluster must be healthy again before that applies.
    #[must_use]
    pub const fn return_after(&self) -> SignedDuration {
        self.return_after
    }

    /// Whether apps with persistent volumes fail over.
    #[must_use]
    pub const fn allows_volumes(&self) -> bool {
        self.allows_volumes
    }
}

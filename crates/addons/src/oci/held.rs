//! Tracks which registries are rate-limiting the hub. A limit applies to all repositories of a registry.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use url::Url;
use windlass_cluster::clock::{self, Instant};

use crate::failure::Failure;

/// The delay if the registry sends no `Retry-After`.
const PAUSE: Duration = Duration::from_secs(60);
/// The maximum delay, in case the registry requests an unreasonable one.
const LONGEST: Duration = Duration::from_hours(6);

static HELD: LazyLock<Mutex<HashMap<String, Instant>>> = LazyLock::new(Mutex::default);

fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// Blocks requests to a registry until the delay has passed.
pub(super) fn block_registry(registry: &Url, retry_after: Option<Duration>) {
    let until = clock::monotonic() + retry_after.unwrap_or(PAUSE).min(LONGEST);
    let mut held = HELD.lock();
    held.insert(origin(registry), until);
}

/// Checks that requests to a registry are not blocked.
///
/// # Errors
///
/// Transient while they are blocked. The failure has the remaining delay.
pub(crate) fn check_not_blocked(registry: &Url) -> Result<(), Failure> {
    let now = clock::monotonic();
    let mut held = HELD.lock();
    held.retain(|_, until| *until > now);
    let Some(until) = held.get(&origin(registry)) else {
        return Ok(());
    };
    let left = until.saturating_duration_since(now);
    Err(Failure::Transient {
        message: format!(
            "{} limits requests; the hub will retry in {} s",
            registry.host_str().unwrap_or_default(),
            left.as_secs()
        ),
        retry_after: Some(left),
    })
}

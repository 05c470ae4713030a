//! Failpoints: with the feature `test-settings`, the process can die or lose an answer at a chosen write.
//!
//! `WINDLASS_FAILPOINT=MODE:N` chooses the N-th write of the process, counted from 1 over hub and members. Writes
//! that depend on time and not on changes (leases, and the statuses of member clusters) don't count, nor do
//! questions for the user's name or rules. A test that increases N from 1 covers every write. `MODE:N/M` also chooses each
//! M-th write after that one.
//!
//! | mode | what happens at that write |
//! |---|---|
//! | `before` | the process dies before the request is sent |
//! | `after` | the request is sent and answered, then the process dies, unless the request was rejected |
//! | `lost` | the request is sent and answered, and the answer is lost; the process continues |

use std::future::Future;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::error::ApiError;
use crate::exchange::ExchangeFailure;
use crate::testing;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FailpointMode {
    Before,
    After,
    Lost,
}

/// The setting of this process.
static CHOSEN: LazyLock<Option<(FailpointMode, FailpointSchedule)>> =
    LazyLock::new(|| parse(&testing::setting("WINDLASS_FAILPOINT")?));
/// Number of counted writes so far.
static WRITES: AtomicU64 = AtomicU64::new(0);

/// The chosen writes: the first one, and the interval after it, if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FailpointSchedule {
    first: u64,
    step: Option<u64>,
}

impl FailpointSchedule {
    fn includes_write(self, number: u64) -> bool {
        match (number.checked_sub(self.first), self.step) {
            (None, _) => false,
            (Some(after), Some(step)) => after.checked_rem(step) == Some(0),
            (Some(after), None) => after == 0,
        }
    }
}

fn parse(text: &str) -> Option<(FailpointMode, FailpointSchedule)> {
    let (mode, numbers) = text.split_once(':')?;
    let mode = match mode {
        "before" => FailpointMode::Before,
        "after" => FailpointMode::After,
        "lost" => FailpointMode::Lost,
        _ => return None,
    };
    let (first, step) = match numbers.split_once('/') {
        None => (numbers, None),
        Some((first, step)) => (first, Some(step.parse().ok()?)),
    };
    let first = first.parse().ok()?;
    Some((mode, FailpointSchedule { first, step }))
}

fn is_counted_write(path: &str) -> bool {
    let path = path.split_once('?').map_or(path, |(path, _)| path);
    let is_cluster = path.contains("/memberclusters/") || path.contains("/internalmemberclusters/");
    let heartbeat = is_cluster && path.ends_with("/status");
    let is_question =
        path.ends_with("/selfsubjectreviews") || path.ends_with("/selfsubjectrulesreviews");
    !heartbeat && !is_question && !path.contains("/leases") && !path.contains("/events")
}

/// Sends a write, unless a failpoint changes that.
pub(crate) async fn intercept_write<T>(
    path: &str,
    write: impl Future<Output = Result<T, ExchangeFailure>>,
) -> Result<T, ExchangeFailure> {
    let Some((mode, choice)) = CHOSEN.filter(|_| is_counted_write(path)) else {
        return write.await;
    };
    let number = WRITES.fetch_add(1, Ordering::SeqCst) + 1;
    if !choice.includes_write(number) {
        return write.await;
    }
    tracing::warn!(?mode, number, path, "failpoint");
    if mode == FailpointMode::Before {
        std::process::abort();
    }
    let answer = write.await;
    // A rejected write has changed nothing, so dying now would be the same as dying before the next one.
    if mode == FailpointMode::After && answer.is_ok() {
        std::process::abort();
    }
    // A rejection is returned as it is. The answer to a successful write is lost.
    answer.and_then(|_| {
        Err(ExchangeFailure::Lost(ApiError::transient(
            "failpoint: the answer is lost",
        )))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failpoint_parses_its_setting_and_skips_periodic_writes() {
        for (text, expected, chosen) in [
            ("before:1", FailpointMode::Before, vec![1]),
            ("after:20", FailpointMode::After, vec![20]),
            ("lost:2/8", FailpointMode::Lost, vec![2, 10, 18]),
            ("lost:0/0", FailpointMode::Lost, vec![]),
        ] {
            let (mode, choice) = parse(text).unwrap();
            let numbers: Vec<u64> = (1..=20)
                .filter(|number| choice.includes_write(*number))
                .collect();
            assert_eq!((mode, numbers), (expected, chosen), "{text}");
        }
        for text in ["", "before", "before:", "never:1", "after:x", "after:1/"] {
            assert_eq!(parse(text), None, "{text}");
        }
        for (path, expected) in [
            (
                "/apis/g/v1/clusterresourcebindings/a/status?fieldManager=x",
                true,
            ),
            ("/apis/g/v1/memberclusters/a?x", true),
            ("/apis/g/v1/selfsubjectreviews?x", false),
            ("/apis/g/v1/selfsubjectrulesreviews", false),
            ("/apis/g/v1/memberclusters/a/status?fieldManager=x", false),
            ("/apis/g/v1/namespaces/n/internalmemberclusters/a", true),
            (
                "/apis/g/v1/namespaces/n/internalmemberclusters/a/status",
                false,
            ),
            ("/apis/coordination.k8s.io/v1/namespaces/n/leases/l", false),
            ("/apis/events.k8s.io/v1/namespaces/default/events", false),
        ] {
            assert_eq!(is_counted_write(path), expected, "{path}");
        }
    }
}

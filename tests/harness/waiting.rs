//! Waits for conditions by polling.

use std::cell::RefCell;
use std::time::Duration;

use crate::time::{self, monotonic};

thread_local! {
    /// The errors of this thread's current poll. `None` outside a wait.
    static LOOK: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Waits up to a minute for a condition.
///
/// # Panics
/// If the wait times out.
pub fn eventually(what: &str, holds: impl FnMut() -> bool) {
    within(Duration::from_secs(60), what, holds);
}

/// Waits until the hub's counts have not changed for a while, and returns them.
///
/// # Panics
/// If the counts keep changing for a minute.
pub fn unchanged_for<T: PartialEq>(quiet: Duration, counts: impl Fn() -> T) -> T {
    let mut seen = (counts(), monotonic());
    eventually("the hub is at rest", || {
        let now = counts();
        if now != seen.0 {
            seen = (now, monotonic());
        }
        monotonic() - seen.1 >= quiet
    });
    seen.0
}

/// Waits for a condition. A poll in which a request failed doesn't count.
///
/// # Panics
/// If the wait times out. The message has the errors of the last poll.
pub fn within(limit: Duration, what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = monotonic() + limit;
    loop {
        // Waits can be nested.
        let outer = LOOK.replace(Some(Vec::new()));
        let held = holds();
        let wrong = LOOK.replace(outer).unwrap_or_default();
        if held && wrong.is_empty() {
            return;
        }
        assert!(
            monotonic() < deadline,
            "not within {} s: {what}\n{}",
            limit.as_secs(),
            wrong.join("\n")
        );
        time::pass(Duration::from_millis(100));
    }
}

/// Reports a failed request. Inside a wait, this causes a retry. Outside, it panics.
pub(crate) fn unanswered(why: &str) {
    let waits = LOOK.with_borrow_mut(|look| {
        if let Some(wrong) = look {
            wrong.push(why.to_owned());
        }
        look.is_some()
    });
    assert!(waits || std::thread::panicking(), "{why}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poll_with_a_failed_request_is_retried() {
        let mut looks = 0;
        eventually("all is answered", || {
            looks += 1;
            // A nested wait has its own list of errors.
            eventually("something else", || true);
            if looks < 3 {
                unanswered("no answer");
            }
            true
        });
        assert_eq!(looks, 3);
    }

    #[test]
    #[should_panic(expected = "not within 0 s: it\nno answer")]
    fn timeout_message_includes_the_last_error() {
        within(Duration::ZERO, "it", || {
            unanswered("no answer");
            true
        });
    }

    #[test]
    #[should_panic(expected = "no answer")]
    fn failed_request_outside_a_wait_panics() {
        unanswered("no answer");
    }
}

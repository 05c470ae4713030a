//! The facts that earlier releases have only in messages and reasons. Never change these words.

/// The start of the reason with which earlier releases have paused a placement for a rollback.
pub(crate) fn rollback_reason(index: u64) -> String {
    format!("rollback to index {index}")
}

//! The facts that earlier releases have only in messages and reasons. Never change these words.

use windlass_api::Condition;

/// The start of the message in the Windlass agent's condition `Joined`. Earlier hubs recognize the agent only by it.
pub const SIGNATURE: &str = "Windlass agent";

/// Whether the Windlass agent wrote this condition `Joined`.
pub(crate) fn is_from_windlass_agent(joined: &Condition) -> bool {
    joined.message.starts_with(SIGNATURE)
}

/// The start of the reason with which earlier releases have paused a placement for a rollback.
pub(crate) fn rollback_reason(index: u64) -> String {
    format!("rollback to index {index}")
}

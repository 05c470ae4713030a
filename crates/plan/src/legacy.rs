//! The facts that earlier releases have only in messages and reasons. Never change these words.

pub(crate) mod replicas;

use windlass_api::Condition;

/// The start of the message in the Windlass agent's condition `Joined`. Earlier hubs recognize the agent only by it.
pub const SIGNATURE: &str = "Windlass agent";

/// Whether the Windlass agent wrote this condition `Joined`.
pub(crate) fn is_from_windlass_agent(joined: &Condition) -> bool {
    joined.message.starts_with(SIGNATURE)
}

/// The cluster's record of its version, from a binding's condition `VersionKept`.
pub(crate) fn kept_version_record(kept: &Condition) -> Option<&str> {
    kept.message
        .strip_prefix("The cluster keeps what it records as ")
}

/// Whether a binding's condition `DiffReported` says that the status omits differences.
pub(crate) fn omits_differences(reported: &Condition) -> bool {
    [
        "omitted from the lists to limit the size of the status",
        "the lists of objects are omitted because",
        "the result is an estimate for",
    ]
    .iter()
    .any(|words| reported.message.contains(words))
}

/// The index that a placement's condition `AutoRun` reports as not rolled out.
pub(crate) fn failed_index(auto_run: &Condition) -> Option<u64> {
    let (index, _) = auto_run.message.strip_prefix("Index ")?.split_once(' ')?;
    index.parse().ok()
}

/// The start of the reason with which earlier releases have paused a placement for a rollback.
pub(crate) fn rollback_reason(index: u64) -> String {
    format!("rollback to index {index}")
}

/// The reason of a placement's condition `VersionNotRolledOut`.
pub(crate) fn index_reason(index: u64) -> String {
    format!("Index:{index}")
}

/// Parses an [`index_reason`].
pub(crate) fn index_in_reason(reason: &str) -> Option<u64> {
    reason.strip_prefix("Index:")?.parse().ok()
}

//! What people decide about a rollout with commands, and how the hub reports it (docs/reference/decisions.md).
//!
//! A command writes annotations on a placement or an update run. Each decision has one annotation for its value, and
//! one for the user, which an admission policy can compare with the request's.

use serde::{Deserialize, Serialize};

/// On a placement: `true` while it is paused, and `false` after it was resumed.
pub const PAUSE: &str = "windlass.dev/pause";
/// The user who has set [`PAUSE`].
pub const PAUSE_BY: &str = "windlass.dev/pause-by";
/// Why the placement is paused.
pub const PAUSE_REASON: &str = "windlass.dev/pause-reason";
/// On a paused placement with strategy RollingUpdate: a [`RollbackTarget`], as JSON.
pub const ROLLBACK_TO: &str = "windlass.dev/rollback-to";

/// On an update run: the user who has aborted it.
pub const ABORT_BY: &str = "windlass.dev/abort-by";
/// On an update run that a command has created: the user.
pub const REQUESTED_BY: &str = "windlass.dev/requested-by";
/// On an update run: the name of the run whose version it tries again.
pub const RETRY_OF: &str = "windlass.dev/retry-of";
/// On a rollback: it skips its waiting times and approvals once the request [`now_request`] is approved.
pub const NOW: &str = "windlass.dev/now";
/// The stage that the request [`now_request`] names.
pub const NOW_STAGE: &str = "now";

/// Value of a skip on a placement until the hub has replaced it with the digest of the latest version.
pub const SKIP_LATEST: &str = "latest";
/// Value of a skip whose version needs it no more.
pub const SKIP_ENDED: &str = "ended";

/// Condition of a placement. It is True while the placement is paused, and False after it was resumed.
pub const PAUSED: &str = "Paused";
/// Reason of [`PAUSED`], False.
pub const RESUMED: &str = "Resumed";
/// Condition of a placement. It is present, and True, while a version may pass a gate.
pub const GATES_SKIPPED: &str = "GatesSkipped";

/// Condition of an update run. It is present, and True, if the run ends early although nothing has failed.
pub const ABORTED: &str = "Aborted";
/// Reason of [`ABORTED`].
pub const ABORTED_BY_USER: &str = "AbortedByUser";
/// Reason of [`ABORTED`]: the hub has the last version that succeeded again.
pub const VERSION_WITHDRAWN: &str = "VersionWithdrawn";
/// Condition of a rollback. It is present, and True, once the request [`now_request`] is approved.
pub const TASKS_SKIPPED: &str = "TasksSkipped";
/// Condition of an update run. Its message tells people which images the run changes.
pub const CHANGES: &str = "Changes";
/// On an approval request: the message of its run's condition [`CHANGES`].
pub const CHANGES_ANNOTATION: &str = "windlass.dev/changes";
/// Condition of an update run. It is present, and True, while a newer version waits for its own run.
pub const NEWER_VERSION: &str = "NewerVersion";

/// Whether a value of [`PAUSE`] pauses. One that can't be read does, because nothing is lost by waiting.
#[must_use]
pub const fn pauses(value: &str) -> bool {
    !value.is_empty() && !value.eq_ignore_ascii_case("false")
}

/// Name of the approval request that lets a rollback skip its waiting times and approvals.
#[must_use]
pub fn now_request(run: &str) -> String {
    format!("{run}-{NOW_STAGE}")
}

/// A gate that one version may pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gate {
    Windows,
    Dependencies,
}

impl Gate {
    pub const ALL: [Self; 2] = [Self::Windows, Self::Dependencies];

    /// On a placement: the version that passes the gate.
    #[must_use]
    pub const fn skip(self) -> &'static str {
        match self {
            Self::Windows => "windlass.dev/skip-windows",
            Self::Dependencies => "windlass.dev/skip-dependencies",
        }
    }

    /// On a placement: the user who has set [`Self::skip`]. On an update run: the user who lets it pass the gate.
    #[must_use]
    pub const fn skip_by(self) -> &'static str {
        match self {
            Self::Windows => "windlass.dev/skip-windows-by",
            Self::Dependencies => "windlass.dev/skip-dependencies-by",
        }
    }

    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Windows => "windows",
            Self::Dependencies => "dependencies",
        }
    }
}

/// The annotations of a placement, by decision. The first one of each has its value.
pub const OF_PLACEMENT: [&[&str]; 3] = [
    &[PAUSE, PAUSE_BY, PAUSE_REASON, ROLLBACK_TO],
    &[Gate::Windows.skip(), Gate::Windows.skip_by()],
    &[Gate::Dependencies.skip(), Gate::Dependencies.skip_by()],
];

/// The version that a rolling update goes back to. Overrides that it doesn't name stay as the clusters have them.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
pub struct RollbackTarget {
    /// Index of the resource snapshot.
    pub index: u64,
    /// The snapshot's hash, because an index can have other content after a restore.
    pub hash: String,
    /// Keys of the override snapshots to restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// Keys of the overrides that the version did not have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

/// Says who has made a decision, if that is recorded: ` by alice`.
#[must_use]
pub fn by(user: Option<&str>) -> String {
    let user = user.filter(|user| !user.is_empty());
    user.map_or_else(String::new, |user| {
        format!(" by {}", crate::text::cut_chars(user, 256))
    })
}

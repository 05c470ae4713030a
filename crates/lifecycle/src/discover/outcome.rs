//! What became of a source. Events, log lines, metrics, the condition and the table of `--once` all show this.

/// The class of an outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceState {
    /// The cluster is in the fleet.
    Joined,
    /// The cluster will join when it is ready.
    Waiting,
    /// The cluster does not join, and nobody has to act.
    Skipped,
    /// Somebody must act.
    Refused,
    /// An attempt has failed. Another one may succeed.
    Failed,
}

impl SourceState {
    pub const ALL: [Self; 5] = [
        Self::Joined,
        Self::Waiting,
        Self::Skipped,
        Self::Refused,
        Self::Failed,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Joined => "joined",
            Self::Waiting => "waiting",
            Self::Skipped => "skipped",
            Self::Refused => "refused",
            Self::Failed => "failed",
        }
    }

    pub const fn is_problem(self) -> bool {
        matches!(self, Self::Refused | Self::Failed)
    }

    pub(crate) fn to_outcome(
        self,
        reason: &'static str,
        message: impl Into<String>,
    ) -> SourceOutcome {
        SourceOutcome {
            state: self,
            reason,
            message: message.into(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourceOutcome {
    pub state: SourceState,
    /// One CamelCase word.
    pub reason: &'static str,
    /// The cause and the next step. It never contains a credential.
    pub message: String,
}

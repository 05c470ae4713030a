//! What a plan leaves for the next ones. All of it is safe to lose.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use windlass_scheduler::Unselected;

/// An automatic run or a rolling update that is needed, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Due {
    digest: String,
    since: Timestamp,
}

impl Due {
    /// The state after a plan that needs what this digest stands for.
    pub(in crate::planner) fn for_digest(
        known: Option<&Self>,
        digest: String,
        now: Timestamp,
    ) -> Self {
        let known = known.filter(|known| known.digest == digest);
        let since = known.map_or(now, |known| known.since.min(now));
        Self { digest, since }
    }

    pub(in crate::planner) fn settle_deadline(
        &self,
        settle_time: SignedDuration,
    ) -> Option<Timestamp> {
        self.since.checked_add(settle_time).ok()
    }
}

/// The cached scheduling result for the unselected clusters. The caller must drop it when a cluster changes in a way
/// that affects the placement.
#[derive(Clone, Debug)]
pub struct OtherClusters {
    pub(in crate::planner) inputs: u64,
    pub(in crate::planner) unselected: Vec<Unselected>,
    pub(in crate::planner) wake_at: Option<Timestamp>,
    pub(in crate::planner) trouble: Vec<String>,
    pub ineligible: BTreeSet<String>,
    pub(in crate::planner) shortage: Option<ClusterShortage>,
}

/// Why a policy finds no cluster, or too few.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterShortage {
    pub message: String,
    /// The message without its advice, for a preview.
    pub cause: String,
    /// Only another policy, another label or a new cluster ends the shortage.
    pub needs_change: bool,
}

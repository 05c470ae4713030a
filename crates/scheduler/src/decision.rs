//! The scheduling decision, and the part of it that is stored in objects.

use jiff::Timestamp;
use windlass_api::snapshot::ClusterDecision;

use crate::reason;
use crate::unselected::Unselected;

/// Maximum number of decisions in a policy snapshot's status (a limit of the schema).
pub const MAX_DECISIONS: usize = 1000;
/// Maximum number of listed clusters that were not selected.
pub const MAX_UNSELECTED: usize = 20;

/// The scheduler's result: the selected and unselected clusters of a placement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schedule {
    /// Every cluster that the placement should have, by name. The list is complete, because bindings follow from it.
    pub selected: Vec<ClusterDecision>,
    /// Why each other cluster was not selected: first the clusters with a lower score, best first, then those that a
    /// filter rejects, by name. The list is complete; objects contain only a part ([`Self::shown`]).
    pub unselected: Vec<Unselected>,
    /// Whether there are as many clusters as the policy requires. Always true for PickAll.
    pub fulfilled: bool,
    /// Message of the Scheduled condition.
    pub message: String,
    /// The end of that message, if users should see it although the policy is fulfilled.
    pub advice: Option<String>,
    /// When the reasons may change even if nothing else changes: a cluster that was not selected stops being
    /// eligible. Selected clusters stay selected, so this never changes the selection itself.
    pub wake_at: Option<Timestamp>,
    /// Terms of the policy that can't be evaluated or contradict themselves. Required ones match no cluster;
    /// preferred ones are ignored.
    pub trouble: Vec<String>,
}

impl Schedule {
    /// The unselected clusters that objects list: the first [`MAX_UNSELECTED`], and at most [`MAX_DECISIONS`]
    /// decisions in total.
    #[must_use]
    pub fn shown(&self) -> &[Unselected] {
        let room = MAX_UNSELECTED.min(MAX_DECISIONS.saturating_sub(self.selected.len()));
        self.unselected.get(..room).unwrap_or(&self.unselected)
    }

    /// The decisions for the policy snapshot's status: selected ones first, at most [`MAX_DECISIONS`].
    #[must_use]
    pub fn decisions(&self) -> Vec<ClusterDecision> {
        let shown = self.shown().iter().map(|it| &it.decision);
        let all = self.selected.iter().chain(shown);
        all.take(MAX_DECISIONS).cloned().collect()
    }

    /// Creates a schedule, and sorts the selected clusters.
    pub(crate) fn new(
        mut selected: Vec<ClusterDecision>,
        unselected: Vec<Unselected>,
        fulfilment: PolicyFulfilment,
    ) -> Self {
        selected.sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
        Schedule {
            selected,
            unselected,
            fulfilled: fulfilment.is_fulfilled,
            message: fulfilment.message,
            advice: None,
            wake_at: None,
            trouble: Vec::new(),
        }
    }
}

/// Whether a policy has all the clusters that it asks for, and the message that says so.
pub(crate) struct PolicyFulfilment {
    pub is_fulfilled: bool,
    pub message: String,
}

impl PolicyFulfilment {
    pub(crate) fn of(found: usize, wanted: usize) -> Self {
        let is_fulfilled = found == wanted;
        let message = if is_fulfilled {
            reason::fulfilled_message(found)
        } else {
            reason::unfulfilled_message(found, wanted)
        };
        Self {
            is_fulfilled,
            message,
        }
    }
}

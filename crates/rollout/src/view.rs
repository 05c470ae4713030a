//! The input of a rolling plan.

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use windlass_api::binding::BindingState;
use windlass_api::conditions::Stage;
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_status::ready;

/// Everything that determines which bindings can change.
#[derive(Clone, Copy, Debug)]
pub struct RollingView<'a> {
    /// Every binding of the placement, in any order.
    pub bindings: &'a [RolloutBinding<'a>],
    /// The number of clusters that the placement should have; see [`target_count`].
    pub target: usize,
    /// `maxUnavailable` of the strategy.
    pub max_unavailable: Option<&'a IntOrString>,
    /// `maxSurge` of the strategy.
    pub max_surge: Option<&'a IntOrString>,
}

/// The facts about a binding that the planner needs.
#[derive(Clone, Debug)]
pub struct RolloutBinding<'a> {
    /// The binding's name, which determines the order.
    pub name: &'a str,
    /// The binding's target cluster.
    pub cluster: &'a str,
    /// The binding's `spec.state`.
    pub state: BindingState,
    /// The binding has a deletion timestamp.
    pub deleting: bool,
    /// The binding's snapshot, overrides and apply strategy are the desired ones for its cluster.
    pub on_target: bool,
    /// The binding is outdated only in settings for which [`crate::touches_no_object`] holds, so it is updated at once.
    pub settings_only: bool,
    /// The cluster's desired content is not known yet, so the binding stays unchanged.
    pub waits: bool,
    /// The binding's readiness with the last content that it was given, not with the desired content.
    pub readiness: Readiness,
    /// The app is known to have no available Pod on the cluster, so an update risks nothing.
    pub is_down: bool,
    /// The cluster has got nothing of what others wait for, so it uses no update slot.
    pub is_left_alone: bool,
    /// The binding is Unscheduled, and was Bound before, so its cluster may still have the resources.
    pub previously_bound: bool,
}

/// How a binding counts with the last content that it was given (docs/development/design.md#how-a-cluster-counts).
///
/// The status must be about the binding's current digest. If it is about an earlier one, the binding is
/// [`InProgress`](Self::InProgress), unless the cluster is unreachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// The placed resources are available.
    Ready,
    /// Availability can't be tracked. The binding counts as available from this time (`unavailablePeriodSeconds`).
    ReadyAt(Timestamp),
    /// Differences were reported and nothing was applied (ReportDiff). The binding is ready, and uses no surge budget.
    DiffReported,
    /// The binding is not ready yet, but may become ready.
    InProgress,
    /// A reachable member has reported a real failure, or has exceeded its timeout.
    Failed,
    /// The desired content can't be built (an override can't be applied), and nothing is known to serve. Until that
    /// is fixed, the cluster does not count for the number that must stay available.
    Refused,
    /// The desired content can't be placed anywhere, and the previous content still serves. The cluster is available,
    /// but has already had its turn: as soon as the hub can place the content, the cluster gets it at once.
    Withheld,
    /// The member does not report.
    Unreachable,
    /// Some objects have drifted or had failed before this content, and the rest are available. The binding is
    /// unavailable, but uses no update slot.
    Drifted,
}

impl Readiness {
    /// Converts the readiness of the status crate. `report_diff`: the binding's own apply strategy has the type
    /// ReportDiff, so a ready binding has placed no resources.
    #[must_use]
    pub const fn of(class: ready::Readiness, report_diff: bool) -> Self {
        match class {
            ready::Readiness::Ready if report_diff => Self::DiffReported,
            // The running content is as available as before, and a change costs as much. The content that could not
            // be built costs nothing, and blocks no other cluster.
            ready::Readiness::Ready | ready::Readiness::Undisturbed => Self::Ready,
            ready::Readiness::Withheld => Self::Withheld,
            ready::Readiness::ReadyAt(at) => Self::ReadyAt(at),
            ready::Readiness::InProgress => Self::InProgress,
            ready::Readiness::Failed(Stage::Overridden) => Self::Refused,
            ready::Readiness::Failed(_) => Self::Failed,
            ready::Readiness::Unreachable => Self::Unreachable,
        }
    }
}

/// The number of clusters that a placement should have: for PickFixed and PickN according to the policy, for PickAll
/// the scheduled or bound clusters.
///
/// A binding that is being deleted also counts, because its cluster is unavailable. A cluster that was selected again
/// in the meantime counts once. If PickN or PickFixed can't find all clusters, the number stays, as in KubeFleet: the
/// missing clusters are unavailable and use the budget.
#[must_use]
pub fn target_count(policy: Option<&PlacementPolicy>, bindings: &[RolloutBinding<'_>]) -> usize {
    let fixed = || {
        let policy = policy?;
        match policy.placement_type? {
            PlacementType::PickAll => None,
            PlacementType::PickN => usize::try_from(policy.number_of_clusters?).ok(),
            PlacementType::PickFixed => {
                let names = policy.cluster_names.as_deref().unwrap_or_default();
                Some(names.iter().collect::<BTreeSet<_>>().len())
            }
        }
    };
    fixed().unwrap_or_else(|| {
        let wanted = bindings
            .iter()
            .filter(|b| b.state != BindingState::Unscheduled);
        wanted.map(|b| b.cluster).collect::<BTreeSet<_>>().len()
    })
}

//! The reasons and messages of the conditions in a placement's status.

use windlass_api::conditions::{Reason, Stage, Status};
use windlass_api::text;

/// Maximum number of clusters that a message names.
const NAMED: usize = 3;

/// Reason of a placement's condition. Entries of clusters use only the reasons for Unknown; their other reasons come
/// from the binding.
pub(crate) const fn condition_reason(stage: Stage, status: Status) -> Reason {
    match (stage, status) {
        (Stage::RolloutStarted, Status::Unknown) => Reason::RolloutStartedUnknown,
        (Stage::RolloutStarted, Status::False) => Reason::RolloutNotStartedYet,
        (Stage::RolloutStarted, Status::True) => Reason::RolloutStarted,
        (Stage::Overridden, Status::Unknown) => Reason::OverriddenPending,
        (Stage::Overridden, Status::False) => Reason::OverriddenFailed,
        (Stage::Overridden, Status::True) => Reason::OverriddenSucceeded,
        (Stage::WorkSynchronized, Status::Unknown) => Reason::WorkSynchronizedUnknown,
        (Stage::WorkSynchronized, Status::False) => Reason::WorkNotSynchronizedYet,
        (Stage::WorkSynchronized, Status::True) => Reason::WorkSynchronized,
        (Stage::Applied, Status::Unknown) => Reason::ApplyPending,
        (Stage::Applied, Status::False) => Reason::ApplyFailed,
        (Stage::Applied, Status::True) => Reason::ApplySucceeded,
        (Stage::Available, Status::Unknown) => Reason::ResourceAvailableUnknown,
        (Stage::Available, Status::False) => Reason::ResourceNotAvailableYet,
        (Stage::Available, Status::True) => Reason::ResourceAvailable,
        (Stage::DiffReported, Status::Unknown) => Reason::DiffReportingPending,
        (Stage::DiffReported, Status::False) => Reason::DiffReportingIncompleteOrFailed,
        (Stage::DiffReported, Status::True) => Reason::DiffReportingCompleted,
    }
}

/// Message of a placement's condition about the clusters in the text `clusters` (see [`format_cluster_list`]).
pub(crate) fn condition_message(stage: Stage, status: Status, clusters: &str) -> String {
    let what = match (stage, status) {
        (Stage::RolloutStarted, Status::Unknown) => {
            "No report yet whether the rollout has started on"
        }
        (Stage::RolloutStarted, Status::False) => "The rollout has not started yet on",
        (Stage::RolloutStarted, Status::True) => "The rollout has started on",
        (Stage::Overridden, Status::Unknown) => "Overrides are not applied yet for",
        (Stage::Overridden, Status::False) => "Overrides can't be applied for",
        (Stage::Overridden, Status::True) => "Overrides are applied for",
        (Stage::WorkSynchronized, Status::Unknown) => "The resources have not been sent yet to",
        (Stage::WorkSynchronized, Status::False) => "The resources could not be sent to",
        (Stage::WorkSynchronized, Status::True) => "The resources have been sent to",
        (Stage::Applied, Status::Unknown) => "No report yet whether resources are applied on",
        (Stage::Applied, Status::False) => {
            "Some resources are not applied (see failedPlacements) on"
        }
        (Stage::Applied, Status::True) => "Resources are applied on",
        (Stage::Available, Status::Unknown) => "No report yet whether resources are available on",
        (Stage::Available, Status::False) => {
            "Some resources are not available (see failedPlacements) on"
        }
        (Stage::Available, Status::True) => "Resources are available on",
        (Stage::DiffReported, Status::Unknown) => "No report yet about differences on",
        (Stage::DiffReported, Status::False) => "Some differences are not reported on",
        (Stage::DiffReported, Status::True) => "Differences are reported for",
    };
    format!("{what} {clusters}")
}

/// Formats a list of clusters, such as "5 clusters: a, b, c and 2 more".
pub(crate) fn format_cluster_list(names: &[&str]) -> String {
    format!(
        "{}: {}",
        text::count(names.len(), "cluster"),
        text::some_of(names, NAMED)
    )
}

/// Formats the total number of clusters, such as "all 5 clusters" or "1 cluster".
pub(crate) fn format_all_clusters(clusters: usize) -> String {
    format!(
        "{}{}",
        text::agree(clusters, "", "all "),
        text::count(clusters, "cluster")
    )
}

/// Why a condition of a cluster's entry is Unknown.
#[derive(Clone, Copy)]
pub(crate) enum UnknownStatusCause {
    /// The cluster has no live binding.
    Unbound,
    /// The binding refers to no snapshot.
    NotRolledOut,
    /// The binding has not reported on its current spec.
    Unreported,
    /// The binding has not reported on its current spec, and the cluster does not answer.
    Unreachable,
}

impl UnknownStatusCause {
    /// The message of the condition for `stage`.
    pub(crate) fn message(self, stage: Stage) -> String {
        match self {
            Self::Unbound => "The cluster has no binding for the current policy yet".to_owned(),
            Self::NotRolledOut => {
                "No version has been rolled out to the cluster yet".to_owned()
            }
            Self::Unreported => {
                format!(
                    "The cluster's binding has not reported {stage} for the current version yet"
                )
            }
            Self::Unreachable => {
                "The cluster does not answer, so the hub can't send it the current version; see the conditions of \
                 its MemberCluster"
                    .to_owned()
            }
        }
    }
}

//! Condition types and reasons: enums, with one place that turns them into strings.

use crate::binding::Progress;
use crate::registry::condition_types;
use crate::scoped::Scope;
use crate::words::words;

/// Status of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Status {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// It is not known whether the condition holds.
    Unknown,
}

impl Status {
    /// The string in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }

    /// Reads the string in the API; anything unexpected is Unknown.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        match text {
            "True" => Self::True,
            "False" => Self::False,
            _ => Self::Unknown,
        }
    }
}

words! {
    /// Condition types of a binding and of a cluster's entry, in the order in which they follow each other.
    Stage {
        /// The cluster has been assigned its version.
        RolloutStarted = "RolloutStarted",
        /// The overrides were applied.
        Overridden = "Overridden",
        /// The desired state is ready for the member, or its agent, to apply.
        WorkSynchronized = "WorkSynchronized",
        /// Every object was applied.
        Applied = "Applied",
        /// Every object is available.
        Available = "Available",
        /// Differences were reported (ReportDiff).
        DiffReported = "DiffReported",
    }
}

impl Stage {
    /// The stages of a placement that applies its objects, in order.
    pub const APPLY: [Self; 5] = [
        Self::RolloutStarted,
        Self::Overridden,
        Self::WorkSynchronized,
        Self::Applied,
        Self::Available,
    ];
    /// The stages of a placement that only reports differences, in order.
    pub const REPORT_DIFF: [Self; 4] = [
        Self::RolloutStarted,
        Self::Overridden,
        Self::WorkSynchronized,
        Self::DiffReported,
    ];

    /// Condition type on a placement: the kind, then the stage.
    #[must_use]
    pub const fn placement_type(self, scope: Scope) -> &'static str {
        match (self, scope) {
            (Self::RolloutStarted, Scope::Cluster) => {
                condition_types::CLUSTER_RESOURCE_PLACEMENT_ROLLOUT_STARTED
            }
            (Self::Overridden, Scope::Cluster) => {
                condition_types::CLUSTER_RESOURCE_PLACEMENT_OVERRIDDEN
            }
            (Self::WorkSynchronized, Scope::Cluster) => {
                condition_types::CLUSTER_RESOURCE_PLACEMENT_WORK_SYNCHRONIZED
            }
            (Self::Applied, Scope::Cluster) => condition_types::CLUSTER_RESOURCE_PLACEMENT_APPLIED,
            (Self::Available, Scope::Cluster) => {
                condition_types::CLUSTER_RESOURCE_PLACEMENT_AVAILABLE
            }
            (Self::DiffReported, Scope::Cluster) => {
                condition_types::CLUSTER_RESOURCE_PLACEMENT_DIFF_REPORTED
            }
            (Self::RolloutStarted, Scope::Namespaced) => {
                condition_types::RESOURCE_PLACEMENT_ROLLOUT_STARTED
            }
            (Self::Overridden, Scope::Namespaced) => condition_types::RESOURCE_PLACEMENT_OVERRIDDEN,
            (Self::WorkSynchronized, Scope::Namespaced) => {
                condition_types::RESOURCE_PLACEMENT_WORK_SYNCHRONIZED
            }
            (Self::Applied, Scope::Namespaced) => condition_types::RESOURCE_PLACEMENT_APPLIED,
            (Self::Available, Scope::Namespaced) => condition_types::RESOURCE_PLACEMENT_AVAILABLE,
            (Self::DiffReported, Scope::Namespaced) => {
                condition_types::RESOURCE_PLACEMENT_DIFF_REPORTED
            }
        }
    }
}

/// Extension: ends the message of a cluster's RolloutStarted if the cluster has the latest version, but waits for
/// a rollback, changed overrides or a changed apply strategy. Its number does not show that.
pub const AWAITS_CHANGE: &str =
    "; a rollback, or a change of overrides or of the apply strategy, waits for its turn";

/// Condition type of a placement: its policy is fulfilled.
#[must_use]
pub const fn placement_scheduled(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => condition_types::CLUSTER_RESOURCE_PLACEMENT_SCHEDULED,
        Scope::Namespaced => condition_types::RESOURCE_PLACEMENT_SCHEDULED,
    }
}

/// Extension: the condition type that reports what the deletion of a placement waits for.
#[must_use]
pub const fn placement_deleting(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => condition_types::CLUSTER_RESOURCE_PLACEMENT_DELETING,
        Scope::Namespaced => condition_types::RESOURCE_PLACEMENT_DELETING,
    }
}

/// Extension: the condition type that names the data that a placement has left on clusters.
#[must_use]
pub const fn placement_data_retained(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => condition_types::CLUSTER_RESOURCE_PLACEMENT_DATA_RETAINED,
        Scope::Namespaced => condition_types::RESOURCE_PLACEMENT_DATA_RETAINED,
    }
}

/// Extension: the condition type of a placement whose statuses were copied as its reportBackStrategy asks.
#[must_use]
pub const fn placement_reported_back(scope: Scope) -> &'static str {
    match scope {
        Scope::Cluster => condition_types::CLUSTER_RESOURCE_PLACEMENT_STATUS_REPORTED_BACK,
        Scope::Namespaced => condition_types::RESOURCE_PLACEMENT_STATUS_REPORTED_BACK,
    }
}

words! {
    /// Condition reasons for placements and their per-cluster entries.
    Reason {
        /// The resource selectors are invalid, or an edit that selects no object or no cluster is held.
        InvalidResourceSelectors = "InvalidResourceSelectors",
        /// Not scheduled for this generation yet.
        SchedulePending = "SchedulePending",
        /// The status was copied.
        StatusSyncSucceeded = "StatusSyncSucceeded",
        /// The status could not be copied.
        StatusSyncFailed = "StatusSyncFailed",
        /// The scheduler found enough clusters.
        SchedulingPolicyFulfilled = "SchedulingPolicyFulfilled",
        /// The scheduler found fewer clusters than requested.
        SchedulingPolicyUnfulfilled = "SchedulingPolicyUnfulfilled",
        /// The cluster was selected.
        Scheduled = "Scheduled",
        /// The scheduler found no cluster for this entry.
        ScheduleFailed = "ScheduleFailed",
        /// It is not known yet whether the rollout has started on every cluster.
        RolloutStartedUnknown = "RolloutStartedUnknown",
        /// An external controller controls the rollout.
        RolloutControlledByExternalController = "RolloutControlledByExternalController",
        /// The rollout's limits hold a cluster back.
        RolloutNotStartedYet = "RolloutNotStartedYet",
        /// The rollout has started.
        RolloutStarted = "RolloutStarted",
        /// The result of applying the overrides is not known yet.
        OverriddenPending = "OverriddenPending",
        /// An override failed.
        OverriddenFailed = "OverriddenFailed",
        /// No override applies.
        NoOverrideSpecified = "NoOverrideSpecified",
        /// The overrides were applied.
        OverriddenSucceeded = "OverriddenSucceeded",
        /// It is not known yet whether the desired state is synchronized.
        WorkSynchronizedUnknown = "WorkSynchronizedUnknown",
        /// The desired state is not synchronized.
        WorkNotSynchronizedYet = "WorkNotSynchronizedYet",
        /// The desired state is synchronized.
        WorkSynchronized = "WorkSynchronized",
        /// The result of the apply is not known yet.
        ApplyPending = "ApplyPending",
        /// An object could not be applied.
        ApplyFailed = "ApplyFailed",
        /// All objects were applied.
        ApplySucceeded = "ApplySucceeded",
        /// It is not known yet whether the objects are available.
        ResourceAvailableUnknown = "ResourceAvailableUnknown",
        /// An object is not available.
        ResourceNotAvailableYet = "ResourceNotAvailableYet",
        /// All objects are available.
        ResourceAvailable = "ResourceAvailable",
        /// The result of the comparison is not known yet.
        DiffReportingPending = "DiffReportingPending",
        /// The comparison failed or is incomplete.
        DiffReportingIncompleteOrFailed = "DiffReportingIncompleteOrFailed",
        /// All differences were reported.
        DiffReportingCompleted = "DiffReportingCompleted",
    }
}

words! {
    /// Condition reasons for bindings.
    BindingReason {
        /// The rollout has started on the cluster.
        RolloutStarted = "RolloutStarted",
        /// The rollout's limits hold the cluster back.
        RolloutNotStartedYet = "RolloutNotStartedYet",
        /// The overrides were applied.
        OverriddenSucceeded = "OverriddenSucceeded",
        /// No override applies.
        NoOverrideSpecified = "NoOverrideSpecified",
        /// An override failed.
        OverriddenFailed = "OverriddenFailed",
        /// The desired state is synchronized.
        AllWorkSynced = "AllWorkSynced",
        /// The desired state could not be synchronized.
        SyncWorkFailed = "SyncWorkFailed",
        /// The apply has started.
        ApplyInProgress = "ApplyInProgress",
        /// An object could not be applied.
        NotAllWorkHaveBeenApplied = "NotAllWorkHaveBeenApplied",
        /// All objects were applied.
        AllWorkHaveBeenApplied = "AllWorkHaveBeenApplied",
        /// An object is not available.
        NotAllWorkAreAvailable = "NotAllWorkAreAvailable",
        /// All objects are available.
        AllWorkAreAvailable = "AllWorkAreAvailable",
        /// All objects count as available, but the availability of some can't be tracked.
        NotAllWorkAreAvailabilityTrackable = "NotAllWorkAreAvailabilityTrackable",
        /// The comparison has started.
        DiffReportInProgress = "DiffReportInProgress",
        /// Some differences are not reported.
        NotAllWorkHaveDiffReported = "NotAllWorkHaveDiffReported",
        /// All differences were reported.
        AllWorkHaveDiffReported = "AllWorkHaveDiffReported",
        /// Extension, on the first condition that is not True: the cluster is reachable, but was not ready within the
        /// placement's `spec.strategy.timeout`.
        Timeout = "Timeout",
    }
}

words! {
    /// Condition types of an eviction.
    EvictionCondition {
        /// Whether the eviction passed its checks.
        Valid = "Valid",
        /// Whether the eviction was carried out.
        Executed = "Executed",
    }
}

words! {
    /// Condition reasons for an eviction.
    EvictionReason {
        /// The checks passed.
        Valid = "ClusterResourcePlacementEvictionValid",
        /// The eviction can never be carried out.
        Invalid = "ClusterResourcePlacementEvictionInvalid",
        /// The hub has requested the deletion of the binding.
        Executed = "ClusterResourcePlacementEvictionExecuted",
        /// The eviction was not allowed.
        NotExecuted = "ClusterResourcePlacementEvictionNotExecuted",
        /// Extension: the eviction waits until it is allowed.
        Waiting = "ClusterResourcePlacementEvictionWaiting",
    }
}

words! {
    /// Condition reasons for one object on a member cluster.
    ManifestReason {
        /// The object was applied.
        Applied = "Applied",
        /// The object is recorded, but not applied yet.
        PreparingToProcess = "PreparingToProcess",
        /// The manifest can't be read, or its kind is not known on the cluster.
        DecodingErred = "DecodingErred",
        /// The manifest has `generateName` but no name.
        FoundGenerateName = "FoundGenerateName",
        /// The same object occurs twice.
        Duplicated = "Duplicated",
        /// The object could not be read from the cluster.
        FailedToFindObjInMemberCluster = "FailedToFindObjInMemberCluster",
        /// The takeover failed or was refused.
        FailedToTakeOver = "FailedToTakeOver",
        /// The object exists and may not be taken over.
        NotTakenOver = "NotTakenOver",
        /// The apply failed.
        ManifestApplyFailed = "ManifestApplyFailed",
        /// The object is available.
        Available = "Available",
        /// The object's availability can't be tracked, so it counts as available.
        NotTrackable = "NotTrackable",
        /// The object is not available yet.
        ManifestNotAvailableYet = "ManifestNotAvailableYet",
        /// The availability check failed, or the object reports a failure.
        Failed = "Failed",
        /// The object was changed on the cluster, and is left unchanged.
        FoundDrifts = "FoundDrifts",
        /// Like `FoundDrifts`, but found without a dry run, because the cluster rejected the dry run.
        FoundDriftsInDegradedMode = "FoundDriftsInDegradedMode",
        /// The check for drift failed.
        FailedToRunDriftDetection = "FailedToRunDriftDetection",
        /// The comparison for ReportDiff failed.
        FailedToReportDiff = "FailedToReportDiff",
    }
}

words! {
    /// Condition types of an update run, its stages and clusters, of its tasks and of approval requests.
    RunCondition {
        /// Run: its stages are computed.
        Initialized = "Initialized",
        /// Run, stage: it is in progress.
        Progressing = "Progressing",
        /// Run, stage, cluster: True if it has finished, False if it has failed.
        Succeeded = "Succeeded",
        /// Cluster: its update has started.
        Started = "Started",
        /// Cluster (extension): the run skips it.
        Skipped = "Skipped",
        /// Cluster (extension): the cluster receives the run's version and reports its status. The condition appears
        /// only if that was false at some point during the cluster's update.
        InReach = "InReach",
        /// Run (extension): another run has taken over.
        Superseded = "Superseded",
        /// Run (extension): the clusters that it updated are back on their previous versions.
        RolledBack = "RolledBack",
        /// Task: the request exists.
        ApprovalRequestCreated = "ApprovalRequestCreated",
        /// Task: the request was approved.
        ApprovalRequestApproved = "ApprovalRequestApproved",
        /// Task: the wait time has elapsed.
        WaitTimeElapsed = "WaitTimeElapsed",
        /// Approval request: a user has approved it.
        Approved = "Approved",
        /// Approval request: the hub has accepted the approval, which can't be undone.
        ApprovalAccepted = "ApprovalAccepted",
    }
}

words! {
    /// Condition reasons for an update run, its stages, clusters, tasks and approval requests.
    RunReason {
        /// The stages are computed.
        UpdateRunInitializedSuccessfully = "UpdateRunInitializedSuccessfully",
        /// The stages can't be computed, so the run has ended.
        UpdateRunInitializedFailed = "UpdateRunInitializedFailed",
        /// Extension: the run waits for a prerequisite.
        UpdateRunInitializing = "UpdateRunInitializing",
        /// Clusters are being updated.
        UpdateRunProgressing = "UpdateRunProgressing",
        /// The run waits for a task.
        UpdateRunWaiting = "UpdateRunWaiting",
        /// A cluster takes longer than it should.
        UpdateRunStuck = "UpdateRunStuck",
        /// The run waits for the clusters that are being updated, and then stops.
        UpdateRunStopping = "UpdateRunStopping",
        /// The run has stopped.
        UpdateRunStopped = "UpdateRunStopped",
        /// The run has failed.
        UpdateRunFailed = "UpdateRunFailed",
        /// The run has succeeded.
        UpdateRunSucceeded = "UpdateRunSucceeded",
        /// Extension: another run has taken over.
        UpdateRunSuperseded = "UpdateRunSuperseded",
        /// Extension: clusters are returning to their previous versions.
        UpdateRunRollingBack = "UpdateRunRollingBack",
        /// Extension: the rollback has finished.
        UpdateRunRolledBack = "UpdateRunRolledBack",
        /// Extension: the rollback has failed.
        UpdateRunRollbackFailed = "UpdateRunRollbackFailed",
        /// The stage's clusters are being updated.
        StageUpdatingStarted = "StageUpdatingStarted",
        /// The stage waits for a task.
        StageUpdatingWaiting = "StageUpdatingWaiting",
        /// The stage waits for the clusters that are being updated, and then stops.
        StageUpdatingStopping = "StageUpdatingStopping",
        /// The stage has stopped.
        StageUpdatingStopped = "StageUpdatingStopped",
        /// The stage has failed.
        StageUpdatingFailed = "StageUpdatingFailed",
        /// The stage is done.
        StageUpdatingSucceeded = "StageUpdatingSucceeded",
        /// The stage has no cluster.
        StageUpdatingSkippedNoClusters = "StageUpdatingSkippedNoClusters",
        /// The cluster's update has started.
        ClusterUpdatingStarted = "ClusterUpdatingStarted",
        /// The cluster runs the new version.
        ClusterUpdatingSucceeded = "ClusterUpdatingSucceeded",
        /// The cluster has failed.
        ClusterUpdatingFailed = "ClusterUpdatingFailed",
        /// Extension: the cluster is leaving the fleet, or has left.
        ClusterLeft = "ClusterLeft",
        /// Extension: the placement no longer selects the cluster.
        ClusterNotSelected = "ClusterNotSelected",
        /// Extension: the cluster was to be removed, but the placement selects it again.
        ClusterSelectedAgain = "ClusterSelectedAgain",
        /// Extension: the cluster doesn't report.
        ClusterUnreachable = "ClusterUnreachable",
        /// Extension: the cluster has no binding.
        BindingMissing = "BindingMissing",
        /// Extension: the run has recorded a change of the cluster's binding, but has not written it yet.
        BindingUnwritten = "BindingUnwritten",
        /// Extension: the cluster's binding has the run's version, and the cluster reports.
        ClusterInReach = "ClusterInReach",
        /// Extension: another owner still has objects of the run's version on the cluster.
        AwaitingHandOver = "AwaitingHandOver",
        /// Extension: the cluster has waited for a hand-over, and no longer does.
        HandedOver = "HandedOver",
        /// Extension: somebody else has changed the cluster's binding since the run did.
        ClusterChangedByOthers = "ClusterChangedByOthers",
        /// Extension: the cluster has no previous version to roll back to.
        NothingToGoBackTo = "NothingToGoBackTo",
        /// Extension: the run passes over the stage, whose clusters keep content that has passed there.
        StageAlreadyPassed = "StageAlreadyPassed",
        /// The approval request exists.
        StageTaskApprovalRequestCreated = "StageTaskApprovalRequestCreated",
        /// The approval request was approved.
        StageTaskApprovalRequestApproved = "StageTaskApprovalRequestApproved",
        /// The wait time has elapsed.
        AfterStageTaskWaitTimeElapsed = "AfterStageTaskWaitTimeElapsed",
        /// The hub has accepted the approval.
        ApprovalRequestApprovalAccepted = "ApprovalRequestApprovalAccepted",
    }
}

impl Progress {
    /// The stage that the cluster is at. If it is done, the last one.
    #[must_use]
    pub const fn stage(self) -> Stage {
        match self {
            Self::Unknown | Self::Waiting => Stage::RolloutStarted,
            Self::OverrideFailed => Stage::Overridden,
            Self::SyncFailed | Self::Removing => Stage::WorkSynchronized,
            Self::Applying | Self::ApplyFailed => Stage::Applied,
            Self::Applied | Self::Available | Self::Untracked => Stage::Available,
            Self::Comparing | Self::CompareFailed | Self::Compared => Stage::DiffReported,
        }
    }

    /// Whether the cluster has finished a stage.
    #[must_use]
    pub fn has_passed(self, stage: Stage) -> bool {
        match stage {
            Stage::Applied => self.stage() == Stage::Available,
            Stage::Available => self.is_available(),
            Stage::DiffReported => self == Self::Compared,
            earlier => earlier < self.stage(),
        }
    }

    /// Whether all objects are available, as far as they can be tracked.
    #[must_use]
    pub const fn is_available(self) -> bool {
        matches!(self, Self::Available | Self::Untracked)
    }

    /// Whether the cluster has finished all stages.
    #[must_use]
    pub fn is_done(self) -> bool {
        self.has_passed(self.stage())
    }
}

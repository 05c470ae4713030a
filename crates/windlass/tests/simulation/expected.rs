//! The known bugs. A violation that an entry covers fails no seed. Each entry has a script of the same name, which must
//! still fail in that way, so a fix forces the removal of its entry. The script then stays as a test.

use crate::oracle::verdicts::{Rule, Situation, Violation};

pub struct Expected {
    /// The name of its script, whose comment says what goes wrong.
    pub name: &'static str,
    pub rule: Rule,
    pub situation: Situation,
}

impl Expected {
    pub fn covers(&self, violation: &Violation) -> bool {
        violation.rule == self.rule && violation.situation == Some(self.situation)
    }
}

pub fn is_expected(violation: &Violation) -> bool {
    EXPECTED.iter().any(|it| it.covers(violation))
}

pub const EXPECTED: &[Expected] = &[
    Expected {
        name: "failover-switches-off-checks",
        rule: Rule::Unmeasured,
        situation: Situation::CanaryFailedOver,
    },
    Expected {
        name: "failover-switches-off-approval",
        rule: Rule::Unapproved,
        situation: Situation::CanaryLostBeforeApproval,
    },
    Expected {
        name: "failover-spreads-failed-version",
        rule: Rule::FailedVersionSpreads,
        situation: Situation::MoveAfterFailedRun,
    },
    Expected {
        name: "dead-canary-is-measured",
        rule: Rule::MeasuresLostCluster,
        situation: Situation::FailoverOfMeasuredCluster,
    },
    Expected {
        name: "rebuild-freezes-divided-app",
        rule: Rule::KeptWithoutCause,
        situation: Situation::RebuiltAfterScaling,
    },
    Expected {
        name: "return-removes-dependency",
        rule: Rule::DependencyRemoved,
        situation: Situation::ReturnOfDependency,
    },
    Expected {
        name: "takeover-without-room",
        rule: Rule::FailoverServesNothing,
        situation: Situation::NoRoomForReplicas,
    },
    Expected {
        name: "withdrawn-version-rolls-out",
        rule: Rule::WithdrawnVersionSpreads,
        situation: Situation::VersionWithdrawn,
    },
    Expected {
        name: "failed-canary-promoted",
        rule: Rule::EarlierStageNotReady,
        situation: Situation::CanaryCrashed,
    },
    Expected {
        name: "rollback-undone-by-secret",
        rule: Rule::RollbackUndone,
        situation: Situation::EditAfterRollback,
    },
    Expected {
        name: "checks-skipped-without-canary",
        rule: Rule::Unmeasured,
        situation: Situation::CanaryNotSelected,
    },
    Expected {
        name: "checks-skipped-by-rolling-update",
        rule: Rule::ChecksIgnored,
        situation: Situation::ChecksOfRollingUpdate,
    },
    Expected {
        name: "checks-skipped-by-override",
        rule: Rule::Unmeasured,
        situation: Situation::CanaryUnchanged,
    },
    Expected {
        name: "stage-measured-too-late",
        rule: Rule::MeasuredTooLate,
        situation: Situation::BadVersionInLongStage,
    },
    Expected {
        name: "dependency-upgrade-order",
        rule: Rule::DependencyOutdated,
        situation: Situation::DependencyChanged,
    },
    Expected {
        name: "rollback-leaves-placement-stalled",
        rule: Rule::NotReadyWithoutCause,
        situation: Situation::RevertAfterRollback,
    },
    Expected {
        name: "revert-blocks-the-fix",
        rule: Rule::NotReadyWithoutCause,
        situation: Situation::RevertAfterFailure,
    },
    Expected {
        name: "retry-does-not-roll-back",
        rule: Rule::NotRolledBack,
        situation: Situation::RetryFailed,
    },
    Expected {
        name: "rule-ignores-old-status",
        rule: Rule::EarlierStageNotReady,
        situation: Situation::OperatorLags,
    },
    Expected {
        name: "flux-failed-rolls-back",
        rule: Rule::FailsWithoutCause,
        situation: Situation::OperatorDoubts,
    },
    Expected {
        name: "silent-agent-no-candidate",
        rule: Rule::CandidateOverlooked,
        situation: Situation::AgentSilent,
    },
    Expected {
        name: "no-nodes-no-failover",
        rule: Rule::FailoverServesNothing,
        situation: Situation::NodesLost,
    },
    Expected {
        name: "new-app-on-dead-cluster",
        rule: Rule::PlacedOnDeadCluster,
        situation: Situation::PlacedDuringFailure,
    },
    Expected {
        name: "failover-copies-broken-version",
        rule: Rule::FailoverServesNothing,
        situation: Situation::FailoverOfBrokenVersion,
    },
    Expected {
        name: "failover-sticks-to-first-candidate",
        rule: Rule::FailoverServesNothing,
        situation: Situation::ReplacementFull,
    },
    Expected {
        name: "failed-over-to-zero-replicas",
        rule: Rule::FailoverServesNothing,
        situation: Situation::ReplacementWithoutRule,
    },
    Expected {
        name: "takeover-shrinks-first",
        rule: Rule::ReplicasDrop,
        situation: Situation::TakeoverOfRunningApp,
    },
    Expected {
        name: "restore-scales-divided-app-down",
        rule: Rule::ReplicasDrop,
        situation: Situation::RestoredAfterScaling,
    },
    Expected {
        name: "removing-class-multiplies-replicas",
        rule: Rule::TooManyReplicas,
        situation: Situation::ClassDetached,
    },
    Expected {
        name: "dependency-moves-away",
        rule: Rule::DependencyRemoved,
        situation: Situation::RebalanceOfDependency,
    },
    Expected {
        name: "scale-down-keeps-dead-replicas",
        rule: Rule::ReplicasDrop,
        situation: Situation::ScaledDownWithDeadReplicas,
    },
    Expected {
        name: "restore-after-crash-downgrades",
        rule: Rule::ObjectLost,
        situation: Situation::RestoredBeforeRecord,
    },
    Expected {
        name: "restore-after-crash-names-earlier-version",
        rule: Rule::StatusInexact,
        situation: Situation::RestoredBeforeRecord,
    },
    Expected {
        name: "restore-hides-running-version",
        rule: Rule::StatusSilent,
        situation: Situation::CopyWithoutVersion,
    },
    Expected {
        name: "rollback-waits-for-stages",
        rule: Rule::RollbackWaits,
        situation: Situation::RollbackWithWaitingTime,
    },
];

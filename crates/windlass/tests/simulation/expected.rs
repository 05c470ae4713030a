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

pub fn entry_of(violation: &Violation) -> Option<&'static Expected> {
    EXPECTED.iter().find(|it| it.covers(violation))
}

pub fn is_expected(violation: &Violation) -> bool {
    entry_of(violation).is_some()
}

pub const EXPECTED: &[Expected] = &[
    Expected {
        name: "widen-skips-approval",
        rule: Rule::StageSkipped,
        situation: Situation::JoinedNewStage,
    },
    Expected {
        name: "policy-edit-empties-cordoned-cluster",
        rule: Rule::UnaskedRemoval,
        situation: Situation::LeavesCordonedCluster,
    },
    Expected {
        name: "rejoin-keeps-removed-fields",
        rule: Rule::Leftover,
        situation: Situation::LeftoverOfReleasedCopy,
    },
    Expected {
        name: "rollback-leaves-added-objects",
        rule: Rule::Leftover,
        situation: Situation::LeftoverOfRollback,
    },
    Expected {
        name: "deleted-bindings-update-all-at-once",
        rule: Rule::TooManyUnavailable,
        situation: Situation::RunningCopyRebound,
    },
    Expected {
        name: "rebuild-abandons-claim",
        rule: Rule::DataAbandoned,
        situation: Situation::SurplusWithData,
    },
    Expected {
        name: "flag-hands-claim-to-stranger",
        rule: Rule::SharedObjectLost,
        situation: Situation::ExcludedClaimInherited,
    },
    Expected {
        name: "reselected-cluster-names-removed-version",
        rule: Rule::StatusStale,
        situation: Situation::ReselectedAfterRemoval,
    },
    Expected {
        name: "replacement-inherits-passes",
        rule: Rule::CheckNotPassed,
        situation: Situation::PassesFromBeforeFailover,
    },
    Expected {
        name: "rejoined-cluster-shrinks-first",
        rule: Rule::ReplicasDrop,
        situation: Situation::RunningCopyRebound,
    },
    Expected {
        name: "restored-hub-downgrades-new-cluster",
        rule: Rule::Downgraded,
        situation: Situation::RunningCopyRebound,
    },
    Expected {
        name: "pickn-raised-in-failover",
        rule: Rule::NoWayOut,
        situation: Situation::MoveHoldsLastCluster,
    },
    Expected {
        name: "restored-member-skips-hook",
        rule: Rule::HookSkipped,
        situation: Situation::HookAfterRestore,
    },
    Expected {
        name: "restored-report-starts-failover",
        rule: Rule::FailoverWithoutCause,
        situation: Situation::UnhealthyInBackup,
    },
    Expected {
        name: "unrecorded-install-has-no-index",
        rule: Rule::StatusSilent,
        situation: Situation::InstallNeverRecorded,
    },
    Expected {
        name: "excluded-hooks-update-all-at-once",
        rule: Rule::TooManyUnavailable,
        situation: Situation::HooksExcluded,
    },
    Expected {
        name: "restore-downgrades-evicted-cluster",
        rule: Rule::Downgraded,
        situation: Situation::EvictedAfterBackup,
    },
    Expected {
        name: "restored-hub-shrinks-first",
        rule: Rule::ReplicasDrop,
        situation: Situation::RestoredBeforeFirstVersion,
    },
    Expected {
        name: "reselected-cluster-loses-override",
        rule: Rule::SharedObjectLost,
        situation: Situation::ProtectedClusterReselected,
    },
    Expected {
        name: "unused-binding-releases-claim",
        rule: Rule::NoWayOut,
        situation: Situation::ClaimOfUnusedBinding,
    },
    Expected {
        name: "migrated-envelope-blocks-placement",
        rule: Rule::NoWayOut,
        situation: Situation::EnvelopeOfFormerAgent,
    },
    Expected {
        name: "unnoticed-restore-fails-run",
        rule: Rule::FailsWithoutCause,
        situation: Situation::RestoreUnnoticed,
    },
    Expected {
        name: "rebuild-moves-running-app",
        rule: Rule::UnaskedRemoval,
        situation: Situation::SurplusWithWorkload,
    },
    Expected {
        name: "rebuilt-hub-updates-all-at-once",
        rule: Rule::TooManyUnavailable,
        situation: Situation::RebuiltWithoutSnapshot,
    },
    Expected {
        name: "unbuilt-version-hides-restore",
        rule: Rule::StatusStale,
        situation: Situation::RestoredWhileUnbuilt,
    },
    Expected {
        name: "inherited-object-is-pruned-first",
        rule: Rule::SharedObjectLost,
        situation: Situation::InheritedObjectPruned,
    },
    Expected {
        name: "excluded-hook-is-skipped",
        rule: Rule::HookSkipped,
        situation: Situation::HooksExcluded,
    },
    Expected {
        name: "deleted-binding-escapes-rollback",
        rule: Rule::NotRolledBack,
        situation: Situation::UpdatedClusterDismissed,
    },
    Expected {
        name: "deleted-run-counts-as-success",
        rule: Rule::WrongVersion,
        situation: Situation::FirstRunDeleted,
    },
    Expected {
        name: "replacement-misses-override",
        rule: Rule::Unmeasured,
        situation: Situation::CanaryReplacedWithoutOverride,
    },
    Expected {
        name: "rejoined-clusters-update-all-at-once",
        rule: Rule::TooManyUnavailable,
        situation: Situation::RunningCopyRebound,
    },
    Expected {
        name: "restored-report-passes-check",
        rule: Rule::CheckNotPassed,
        situation: Situation::ForgottenVersionMeasured,
    },
    Expected {
        name: "rebuilt-hub-ignores-policy-edit",
        rule: Rule::FalseReady,
        situation: Situation::EditedDuringRebuild,
    },
    Expected {
        name: "deselected-run-succeeds-unmeasured",
        rule: Rule::Unmeasured,
        situation: Situation::UpdatedClustersDeselected,
    },
    Expected {
        name: "rollback-to-half-restored-version",
        rule: Rule::ObjectLost,
        situation: Situation::RolledBackAfterRebuild,
    },
    Expected {
        name: "restored-member-passes-check",
        rule: Rule::CheckNotPassed,
        situation: Situation::RestoredMemberMeasured,
    },
    Expected {
        name: "deleted-binding-stops-scaling",
        rule: Rule::NoOverflow,
        situation: Situation::RunningCopyRebound,
    },
    Expected {
        name: "restored-hub-makes-agent-poll",
        rule: Rule::AgentMisbehaves,
        situation: Situation::RetainedAfterRestore,
    },
    Expected {
        name: "rollback-deletes-workload",
        rule: Rule::CopiesDrop,
        situation: Situation::RunWithoutWorkload,
    },
];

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
];

//! The rules, the situations in which they apply, and what the oracle has found.

use std::collections::BTreeMap;
use std::fmt;

macro_rules! rules {
    ($($rule:ident)*) => {
        /// A way to break a rule. `docs/development/simulated-clusters.md` has the rules.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Rule { $($rule,)* }

        impl Rule {
            pub(crate) const ALL: &[Self] = &[$(Self::$rule),*];
        }
    };
}

rules! {
    // A status names exactly the version that the cluster runs.
    StatusAhead StatusStale StatusInexact StatusSilent FalseReady CutOffAvailable UnsoundCondition Leftover
    AvailableTooEarly ErrorHidden ErrorOutlasts
    ValueNeverTried UnsoundLog
    // No cluster gets a version past a gate that has failed or was not measured.
    NeverAssigned WindowClosed ClassUnusable DependencyNotReady DependencyOutdated CheckNotPassed Unmeasured
    MeasuredTooLate ChecksIgnored Unapproved WaitSkipped WrongStage StageSkipped EarlierStageNotReady
    ReleasedWithClass FailureIgnored
    FailedVersionSpreads WithdrawnVersionSpreads RollbackUndone PauseIgnored NotRolledBack RollbackWaits WrongVersion
    WrongVariant HookSkipped WrongHook MixedVersion UnsoundRun FailsWithoutCause BakeSkipped PausedClusterChanged
    MislabelledClusterChanged
    // Going back undoes the change.
    RollbackGoesForward FixWaits
    // Nothing is removed unless a user has asked for it.
    UnaskedRemoval ObjectLost DataLost DataAbandoned Downgraded StrangerTouched SharedObjectLost
    AgentMisbehaves DependencyRemoved NamedDataStays RemovalHangs WrongLeftData
    // A takeover overwrites nothing unasked.
    ValueOverwritten
    // The value of a Secret is only in Secrets.
    ValueExposed
    // No sync of a GitOps tool loses data.
    SyncHangs KeepMarkIgnored TrackingMarkPlaced ToolObjectPlaced
    // No step of the hub lowers what is available below what the user asked for.
    TooManyUnavailable TooManyCopies CopiesDrop ReplicasDrop PlacedOnDeadCluster PlacedOnCordonedCluster SilenceMoves
    ChosenBeforeReport LastCopyRemoved TurnSkipped
    // A failover has a cause, keeps its timers, and works.
    FailoverWithoutCause LockedOutFailsOver BrakeIgnored ReturnsTooEarly WrongCopyStays ReturnsOutdated
    MeasuresLostCluster FailoverServesNothing BrokenVersionCopied CandidateOverlooked NoOverflow
    // Everything comes to rest, and either `Ready` is True or the status names a step that works.
    Restless NoWayOut NotReadyWithoutCause KeptWithoutCause TooManyReplicas Panic
}

macro_rules! situations {
    (common: $($common:ident)*; rare: $($rare:ident)*;) => {
        /// A situation in which a rule applies. A rule can't fail in seeds that never reach its situation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Situation { $($common,)* $($rare,)* }

        impl Situation {
            /// Those that the default seeds must reach. Each of the others has a script that reaches it.
            pub(crate) const COMMON: &[Self] = &[$(Self::$common),*];
            pub(crate) const ALL: &[Self] = &[$(Self::$common,)* $(Self::$rare),*];
        }
    };
}

situations! {
    common: PassedGate FailedByCheck RolledBack HubDiedDuringRun WaitedForWindow OverrideRolledOut ReplacementAdded
        CopyRemoved ReplicasTakenOver CountLowered FailoverDuringRun VersionKept SharedStep Migrated
        DeliveredByKubeFleet TurnedReady WentBack StageApproved WaitedAfterStage FailoverEnded;
    rare:
        ServiceCutOff RestartDue
        // Gates and runs.
        WentOnWithoutPausedCluster CaughtUpAfterRun WentBackAfterPause WentOnWithoutMislabelledCluster
        PassedGateAfterFailure PassedGateAfterNoData PassedGateAfterOutage ChecksOfRollingUpdate WaitedForClass
        WaitedForRemovedClass
        WaitedForDependency DependencyChanged ExceptionOutsideWindow GateSkipped FirstVersionWithoutRun
        ReplacedWithEarlierOverride FollowedFirstBatch CrashesAfterStart ServingClusterHadFailed
        JoinedPassedStage JoinedNewStage StageTakenOver CanaryFailedOver CanaryNotSelected CanaryUnchanged
        CanaryLostBeforeApproval CanaryCrashed UpdatedClusterDismissed OperatorLags
        OperatorDoubts FailedByCluster Superseded Replaced RunDeleted FirstRunDeleted Aborted RetryFailed
        VersionWithdrawn OvertakenRunResumed OvertakenIndexResumed Returned UpdatedClustersDeselected
        RollbackWithoutWorkload RollbackWithNewContent SuccessorUninitialized RunLacksNewCluster
        // Decisions and edits.
        EditAfterRollback RevertAfterRollback RevertAfterFailure RollbackWithWaitingTime ChangedWhilePaused
        PublishedWhilePaused PublishedWhileStopped SyncedWhilePaused AppliedSlowly ClassDetached
        RollbackMeetsEarlierVersion FixDuringRollback
        // Delivery.
        HookRan HookHangs HooksExcluded InstallNeverRecorded VariantDelivered EnvelopesListed DiedInDelivery
        SecretAwaited EnvelopeEdited PostSyncStarted
        TakeoverOfRunningApp RunningCopyRebound LeftoverOfReleasedCopy LeftoverOfRollback EnvelopeOfFormerAgent
        // Failures and moves.
        AgentSilent NodesLost ClusterFull LockedOutForLong LostClusterFailsOver BrakeEngaged FailoversInLine
        FailoverDuringRollingUpdate FailoverOfMeasuredCluster FailoverOfBrokenVersion MoveAfterFailedRun
        OverrideDuringFailover ReplacementFull NoRoomForReplicas ScaledDownWithDeadReplicas PlacedDuringFailure
        PolicyEditedDuringFailure Rebalanced ReturnOfDependency RebalanceOfDependency Surged
        MoveHoldsLastCluster RevertDuringMove ReplacedClusterDismissed ReplacementReplaced DeselectedReplicasWait
        RecoveredDuringRun
        // Removals.
        DeselectedCopyRemoved EditedDuringCordon ClusterLeft PartlyRemoved ObjectPruned
        DataLeft DataDisposedOf DataRemoved DataEvicted DataPurged RemovedBesideOfflineCluster SharedDataDeleted
        SurplusWithData SurplusWithWorkload ExcludedClaimInherited OrphansDeleted ReselectedAfterRemoval
        DismissedAfterFailedRun ClaimOfUnusedBinding ProtectedClusterReselected InheritedObjectPruned
        UnhealthyClusterNamedAgain TenantChoseNewCluster LastCopyDeselected LastCopyDrained PolicyEditHeld
        // Syncs of a GitOps tool.
        ClaimTakenBack WorkloadTakenBack KeepMarkHeld PrunedClaimDisposedOf LeftDataDeleted PrunedWhenReady
        CommitInSeveralRequests ToolObjectInNamespace TakenFromMembersTool RenamedWithKubeFleet RenamedWithoutTrackingId
        // Takeovers.
        OverwriteRefused OverwriteAllowed TakenOverUnchanged
        // Restores.
        NameTaken NameTakenDuringRun
        RestoreUnnoticed RestoredBeforeFirstVersion RestoredAfterScaling RebuiltAfterScaling RebuiltWithoutSnapshot
        RestoredWhileUnbuilt ReadyAfterRestore MemberRestored HookAfterRestore UnhealthyInBackup
        ForgottenVersionMeasured EditedDuringRebuild RestoredMemberMeasured RolledBackAfterRebuild
        LeftAfterRestore KeptVersionLosesNodes RollbackMeetsKeptVersion AcceptedBesideOpenRuns;
}

impl Situation {
    /// The first situation that occurs.
    pub(crate) fn first(all: impl IntoIterator<Item = (Self, bool)>) -> Option<Self> {
        all.into_iter()
            .find_map(|(it, occurs)| occurs.then_some(it))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    pub rule: Rule,
    /// What has led to it, if the oracle can tell.
    pub situation: Option<Situation>,
    pub text: String,
}

impl Violation {
    pub(crate) const fn new(rule: Rule, text: String) -> Self {
        let situation = None;
        Self {
            rule,
            situation,
            text,
        }
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (self.rule, self.situation) == (other.rule, other.situation)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let situation = self.situation.map(|it| format!(" in {it:?}"));
        write!(
            f,
            "[{:?}{}] {}",
            self.rule,
            situation.unwrap_or_default(),
            self.text
        )
    }
}

pub(crate) type Counts = BTreeMap<Situation, u64>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Verdicts {
    pub counts: Counts,
    /// The first violation of each rule in each situation.
    pub violations: Vec<Violation>,
}

impl Verdicts {
    pub(crate) fn count(&mut self, situation: Situation, occurs: bool) {
        if occurs {
            *self.counts.entry(situation).or_default() += 1;
        }
    }

    pub(crate) fn has(&self, violation: &Violation) -> bool {
        self.violations.iter().any(|it| it.is_like(violation))
    }

    pub(crate) fn add(&mut self, violation: Violation) {
        if !self.has(&violation) {
            self.violations.push(violation);
        }
    }

    pub(crate) fn require(&mut self, rule: Rule, holds: bool, otherwise: impl FnOnce() -> String) {
        self.require_in(None, rule, holds, otherwise);
    }

    /// Also counts the situation, whether the rule holds or not.
    pub(crate) fn require_in(
        &mut self,
        situation: Option<Situation>,
        rule: Rule,
        holds: bool,
        otherwise: impl FnOnce() -> String,
    ) {
        situation.into_iter().for_each(|it| self.count(it, true));
        if !holds {
            let text = otherwise();
            self.add(Violation {
                rule,
                situation,
                text,
            });
        }
    }

    /// Adds other verdicts, and starts their texts with the place where they were found.
    pub(crate) fn include(&mut self, other: Self, place: impl Fn() -> String) {
        for (situation, count) in other.counts {
            *self.counts.entry(situation).or_default() += count;
        }
        for mut violation in other.violations {
            violation.text = format!("{}: {}", place(), violation.text);
            self.add(violation);
        }
    }
}

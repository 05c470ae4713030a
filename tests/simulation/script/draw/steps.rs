//! Draws the steps of a script.

use super::Draw;
use crate::fleet::Delivery;
use crate::script::{
    Act, App, ClassState, Failure, Feature, Gate, Happening, Incident, MetricFault, Name, Pruned,
    Quality, Rearrangement, Saved, Step, Trait, Tuning,
};

impl Draw {
    fn member(&mut self) -> usize {
        // The canary, which PickN also prefers, matters most.
        let any = 1 + self.random.below(self.script.members.len() as u64);
        self.one_of(&[
            1,
            usize::try_from(any).unwrap(),
            usize::try_from(any).unwrap(),
        ])
    }

    pub(super) fn fleet(&mut self, happening: Happening) {
        self.script.steps.push(Step::Fleet(happening));
    }

    /// Whether the hub may forget a cluster, or give it up. The models of shared objects and of syncs don't know that.
    pub(super) fn may_forget(&self) -> bool {
        !self.has(Trait::Sharing) && self.script.synced.is_none()
    }

    pub(super) fn pause(&mut self) {
        let most = self.one_of(&[2, 20, 60, 120]);
        let seconds = self.random.below(most);
        if self.once_in(8) {
            self.fleet(Happening::Rest);
        } else if seconds > 0 {
            self.fleet(Happening::Wait { seconds });
        }
    }

    /// Adds a step or a few that belong together, and a pause.
    pub(super) fn steps(&mut self) {
        if self.once_in(6) {
            let writes = self.random.below(25);
            self.fleet(Happening::Crash { writes });
        }
        let names = Vec::from_iter(self.script.apps.keys().copied());
        match self.random.below(10) {
            0 | 1 => self.incident(),
            2 => self.happening(),
            _ if self.script.synced.is_some() => self.git_acts(),
            roll if self.has(Trait::Sharing) && (names.is_empty() || roll < 7) => {
                let step = Step::Shared(self.one_of(&REARRANGEMENTS), self.random.below(1000));
                self.script.steps.push(step);
            }
            _ => {
                let any = self.one_of(&names);
                let name = self.one_of(&[any, names[names.len() - 1]]);
                self.acts(name);
            }
        }
        self.pause();
    }

    fn acts(&mut self, name: Name) {
        let app = self.script.apps[&name].clone();
        let act = loop {
            if let Some(act) = self.act(&app) {
                break act;
            }
        };
        self.script.steps.push(Step::App(name, act));
        let is_version = matches!(
            act,
            Act::Publish { .. } | Act::Revert | Act::Override { .. }
        );
        let edit = ClassState::Sound;
        let sequel = match act {
            _ if is_version => return self.follow_version(name, &app),
            Act::Class { .. } => Act::Class { edit },
            Act::StopRun => Act::ResumeRun,
            Act::Pause | Act::Rollback | Act::RollbackNow => self.one_of(&[
                Act::Resume,
                Act::Sync,
                Act::Rotate,
                Act::Publish {
                    quality: Quality::Good,
                },
            ]),
            Act::Remove | Act::RemoveWithData => Act::Place,
            Act::ToggleDisposable => Act::Exclude { member: 1 },
            Act::Exclude { .. } | Act::Select { .. } | Act::Pick { .. }
                if app.has(Feature::Claim) =>
            {
                return self.follow_policy_edit(name, &app);
            }
            Act::Select { .. } | Act::Pick { .. } if app.has(Feature::ManualRuns) => Act::Run,
            Act::DeleteBinding { .. } => Act::DeleteBinding {
                member: self.member(),
            },
            _ => return,
        };
        if !self.once_in(3) {
            self.pause();
            self.script.steps.push(Step::App(name, sequel));
        }
    }

    /// Users may take an edit of the policy back, some of them after a day.
    fn follow_policy_edit(&mut self, name: Name, app: &App) {
        if app.has(Feature::ManualRuns) {
            self.script.steps.push(Step::App(name, Act::Run));
        }
        self.pause();
        if self.has(Trait::LooseClock) && !self.has(Trait::Sharing) && self.once_in(2) {
            let hours = self.one_of(&[23, 25]);
            self.fleet(Happening::Pass { hours });
            self.fleet(Happening::Rest);
        }
        if self.once_in(2) {
            self.script
                .steps
                .push(Step::App(name, Act::Exclude { member: 0 }));
        }
    }

    /// Rolls a version out. Often a cluster fails as soon as it has it.
    fn follow_version(&mut self, name: Name, app: &App) {
        if app.has(Feature::ManualRuns) {
            self.script.steps.push(Step::App(name, Act::Run));
        }
        if self.once_in(if app.on_return.is_some() { 2 } else { 5 }) {
            let seconds = self.one_of(&[2, 7, 12, 40]);
            self.fleet(Happening::Wait { seconds });
            self.incident();
        }
    }

    /// Returns none if the app lacks a feature for the act that was drawn.
    fn act(&mut self, app: &App) -> Option<Act> {
        use ClassState::{Deleted, Detached, Frozen, Invalid, Misnamed};
        use Quality::{Bad, BadEnvelope, BadOverride, Good, Missing};
        let (member, is_divided) = (self.member(), app.divide.is_some());
        let publish = |quality| Act::Publish { quality };
        Some(match self.random.below(54) {
            0..=4 => publish(Good),
            5..=7 if app.has_checks() => publish(Bad),
            5 if !app.is_staged() => publish(Quality::Crashing),
            8 | 9 => publish(self.one_of(&[Missing, Missing, BadOverride, BadEnvelope])),
            10 | 11 => Act::Revert,
            12 => Act::Rotate,
            13..=15 => Act::Override {
                kind: self.one_of(&[Tuning::All, Tuning::Production, Tuning::Namespace]),
                quality: self.one_of(&[Good, Good, Bad]),
            },
            16..=18 if is_divided => Act::Scale {
                total: 1 + self.random.below(24),
            },
            19 if is_divided => Act::Weigh {
                member,
                weight: 1 + self.random.below(3),
            },
            20 => Act::Exclude { member },
            21 if app.has(Feature::Claim) && member > 1 => {
                self.one_of(&[Act::RemoveWithData, Act::RemoveWithData, Act::Remove])
            }
            21 => self.one_of(&[Act::DropConfig, Act::Stranger { member }, Act::Remove]),
            22..=24 => Act::Class {
                edit: match self.one_of(&[Frozen, Frozen, Deleted, Invalid, Misnamed, Detached]) {
                    // Its next version would get a rolling update, but the oracle knows one strategy per app.
                    Detached if app.has(Feature::NoStrategy) => Deleted,
                    edit => edit,
                },
            },
            25 if app.is_staged() => self.one_of(&[Act::Run, Act::RunIndex]),
            26 | 27 => self.one_of(&[Act::Rollback, Act::RollbackNow]),
            28 if app.is_staged() => Act::StopRun,
            29 if app.is_staged() => Act::DeleteRun,
            30 => Act::DeleteBinding { member },
            32 if app.has(Feature::Claim) => Act::EvictWithData { member },
            31 | 32 => Act::Evict { member },
            33 | 34 if app.pick.is_some() => Act::Rebalance {
                from: member,
                to: self.script.members.len(),
            },
            35 => Act::Await { member },
            36 | 37 => Act::Pause,
            38 if app.is_staged() => Act::Abort,
            39 if app.is_staged() => Act::Retry,
            40 => Act::Skip {
                gate: Gate::Windows,
            },
            41 if app.has(Feature::Dependent) => Act::Skip {
                gate: Gate::Dependencies,
            },
            42 => Act::Sync,
            43 => Act::History,
            44 | 45 => {
                let (first, last) = self.one_of(&[(0, 2), (0, 2), (0, 0), (1, 2)]);
                Act::Select { first, last }
            }
            46 if app.pick.is_some() => Act::Pick { count: member },
            47 | 48 => Act::Recreate {
                what: self.one_of(&[Pruned::Config, Pruned::Claim, Pruned::Placement]),
                seconds: self.one_of(&[0, 1, 5, 30]),
            },
            49 => Act::DeleteOrphans,
            50 | 51 if app.has(Feature::Claim) => Act::Exclude { member },
            52 if app.has(Feature::Claim) => Act::ToggleDisposable,
            53 if app.last_stage.is_some() => Act::Select { first: 0, last: 2 },
            _ => return None,
        })
    }

    fn incident(&mut self) {
        use Failure::{Cut, Down, Full, Hangs, LockedOut, Nodes, Pods};
        use MetricFault::{Empty, NotANumber, Refuses, Spike, Unavailable};
        let (member, forgets) = (self.member(), self.may_forget());
        let has_data = self.script.apps.values().any(|it| it.has(Feature::Claim));
        let incident = match self.random.below(15) {
            0 if forgets && has_data && member == 2 => Incident::PurgeWithData,
            0 if forgets && has_data && member > 2 => Incident::Purge,
            0 if forgets => Incident::Leave,
            11 if forgets && self.once_in(2) => Incident::Replace,
            12 if forgets => self.one_of(&[Incident::Cordon, Incident::Drain, Incident::Drain]),
            14 if forgets => Incident::Pause,
            13 => return self.most_fail(),
            1 | 2 => Incident::Migrate {
                to: self.one_of(&[Delivery::Push, Delivery::Agent]),
            },
            3 | 4 if self.script.apps.values().any(App::has_checks) => Incident::Metrics {
                fault: self.one_of(&[
                    Unavailable,
                    Refuses,
                    MetricFault::Hangs,
                    Empty,
                    NotANumber,
                    Spike,
                    MetricFault::Warns,
                ]),
                // A run is stuck after 5 minutes without data.
                seconds: self.one_of(&[20, 60, 400]),
            },
            _ => Incident::Fail {
                how: self.one_of(&[Down, Down, Hangs, Hangs, Cut, LockedOut, Full, Pods, Nodes]),
                // After five minutes, the hub no longer selects an unreachable cluster.
                seconds: self.one_of(&[20, 120, 200, 380]) + self.random.below(60),
            },
        };
        self.script.steps.push(Step::Member(member, incident));
        let sequel = match incident {
            Incident::Leave | Incident::Purge | Incident::PurgeWithData => Incident::Join,
            Incident::Cordon | Incident::Drain if self.once_in(3) => Incident::Uncordon,
            Incident::Pause if self.once_in(3) => Incident::Resume,
            Incident::Fail { .. } if self.once_in(8) => Incident::DeclareLost,
            Incident::Fail { seconds, .. } if self.once_in(2) => {
                return self.fleet(Happening::Wait {
                    seconds: seconds.min(110),
                });
            }
            _ => return,
        };
        self.pause();
        self.script.steps.push(Step::Member(member, sequel));
    }

    /// So many clusters fail that the brake may engage. They come back one after the other.
    fn most_fail(&mut self) {
        let count = self.script.members.len();
        for member in 1..=count.min(3) {
            let how = self.one_of(&[Failure::Down, Failure::Hangs]);
            let seconds = 150 + self.random.below(200);
            self.script
                .steps
                .push(Step::Member(member, Incident::Fail { how, seconds }));
        }
        self.fleet(Happening::Wait { seconds: 140 });
    }

    fn happening(&mut self) {
        let restores = self.may_forget();
        let happening = match self.random.below(8) {
            0..=3 if restores => {
                self.fleet(Happening::BackUp);
                let names = Vec::from_iter(self.script.apps.keys().copied());
                for _ in 0..=self.random.below(2) {
                    let name = self.one_of(&names);
                    self.acts(name);
                    self.pause();
                }
                if self.once_in(4) {
                    let step = Step::Member(self.member(), Incident::Restore);
                    return self.script.steps.push(step);
                }
                let restore = |seconds| Happening::Restore { seconds };
                self.one_of(&[restore(1), Happening::RestoreUnnoticed, restore(60)])
            }
            4 if restores => Happening::Rebuild {
                from: self.one_of(&[Saved::Manifests, Saved::Everything]),
            },
            5 if restores && self.has(Trait::LooseClock) => Happening::Jump {
                seconds: self.random.below(900).cast_signed() - 300,
            },
            6 => Happening::Restart,
            _ => Happening::Outage {
                how: self.one_of(&[Failure::Down, Failure::Hangs, Failure::Cut]),
                seconds: 10 + self.random.below(80),
            },
        };
        self.fleet(happening);
    }
}

/// Some are listed several times, because they are often impossible, or have many variants.
const REARRANGEMENTS: [Rearrangement; 41] = {
    use Rearrangement::{
        AddForeignObject, AddObject, BreakStatefulSet, ChangeFlags, ChangeObject, ChangePolicy,
        DeleteApp, DeleteObject, DeleteOperator, DeletePlacement, DeleteWithData, Drain, Merge,
        Mislabel, MistypePolicy, MistypeSelectors, MoveObject, Narrow, Orphan, OverrideData,
        RecreateClaim, RelabelCluster, Release, Rename, Repack, ReplaceObject, RestoreApp,
        ShareNamespace, Split, ToggleCrd, ToggleOverride, Unprotect,
    };
    [
        AddForeignObject,
        AddObject,
        BreakStatefulSet,
        ChangeFlags,
        ChangeObject,
        ChangePolicy,
        DeleteApp,
        DeleteApp,
        DeleteObject,
        DeleteOperator,
        DeletePlacement,
        Drain,
        Merge,
        Mislabel,
        Mislabel,
        MistypePolicy,
        MistypePolicy,
        MistypeSelectors,
        MoveObject,
        Narrow,
        Narrow,
        Orphan,
        OverrideData,
        RecreateClaim,
        RelabelCluster,
        DeleteWithData,
        Release,
        Release,
        Release,
        Rename,
        Rename,
        Repack,
        Repack,
        ReplaceObject,
        RestoreApp,
        ShareNamespace,
        Split,
        Split,
        ToggleCrd,
        ToggleOverride,
        Unprotect,
    ]
};

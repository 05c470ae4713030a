//! Draws the app that a GitOps tool syncs, and its steps.

use super::Draw;
use crate::script::synced::{Files, GitAct, Habit, Pruning, SyncedApp, Tool};
use crate::script::{Happening, Step, Trait};

/// The chance of each is 1 in this number.
const HABITS: [(Habit, u64); 10] = [
    (Habit::Printed, 2),
    (Habit::Namespaced, 3),
    (Habit::Protected, 3),
    (Habit::AutoRuns, 4),
    (Habit::Kept, 3),
    (Habit::OwnObjects, 3),
    (Habit::Unmarked, 4),
    (Habit::OtherManager, 6),
    (Habit::Running, 6),
    (Habit::OwnValues, 4),
];

impl Draw {
    pub(super) fn synced_app(&mut self) -> SyncedApp {
        SyncedApp {
            tool: self.one_of(&[Tool::ArgoCd, Tool::Flux]),
            with: self.features(&HABITS).into_iter().collect(),
        }
    }

    pub(super) fn git_acts(&mut self) {
        use Files::{All, Claim, Config, Kept, Placement};
        let what = self.one_of(&[Config, Kept, Claim, Claim, Placement, Placement, All, All]);
        let act = match self.random.below(12) {
            0..=2 => GitAct::Commit {
                gap: self.one_of(&[0, 100, 1000]),
            },
            3..=5 => GitAct::Rename {
                prune: self.one_of(&[
                    Pruning::First,
                    Pruning::Alongside,
                    Pruning::Last,
                    Pruning::WhenReady,
                ]),
            },
            6 | 7 => GitAct::Recreate {
                what,
                seconds: self.one_of(&[0, 1, 5, 30]),
            },
            8 => GitAct::Sync,
            _ => return self.prune(what),
        };
        self.script.steps.push(Step::Synced(act));
    }

    /// The files often come back, some of them after a day.
    fn prune(&mut self, what: Files) {
        self.script.steps.push(Step::Synced(GitAct::Prune { what }));
        self.pause();
        if self.has(Trait::LooseClock) && self.once_in(3) {
            let hours = self.one_of(&[23, 25]);
            self.fleet(Happening::Pass { hours });
            self.fleet(Happening::Rest);
        }
        let sequels = [
            self.once_in(6).then_some(GitAct::DeleteOrphans),
            (!self.once_in(4)).then_some(GitAct::Restore { what }),
        ];
        let sequels = sequels.into_iter().flatten();
        self.script.steps.extend(sequels.map(Step::Synced));
    }
}

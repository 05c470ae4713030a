//! Turns a seed into a script.
//!
//! An even seed draws everything. An odd one varies a script of the folder `scripts`: it adds features, and continues
//! with random steps. Those scripts lead to situations that pure chance reaches too seldom.

mod steps;
mod syncs;

use windlass_cluster::simulated::Random;

use super::synced::Habit;
use super::{
    Act, App, Failure, Feature, Happening, Incident, Member, Name, OnExceeded, OnReturn, Quality,
    Script, Setting, Step, Trait, text,
};
use crate::fleet::Delivery;
use crate::net::{once_in, one_of};
use crate::number;

/// What every seed must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Focus {
    None,
    Sharing,
    Gates,
    Failover,
    /// A claim, and a placement that moves.
    Data,
    /// An app that a GitOps tool syncs.
    Tool,
}

impl Focus {
    const ALL: [Self; 6] = [
        Self::None,
        Self::Sharing,
        Self::Gates,
        Self::Failover,
        Self::Data,
        Self::Tool,
    ];

    /// The focus of a seed, according to `WINDLASS_FOCUS`. With `each`, the seed draws it.
    pub(crate) fn of(seed: u64) -> Self {
        let name = std::env::var("WINDLASS_FOCUS").unwrap_or_else(|_| "none".to_owned());
        let drawn = one_of(&mut Random(seed), &Self::ALL);
        let named = Self::ALL.into_iter().find(|it| it.name() == name);
        named
            .or((name == "each").then_some(drawn))
            .unwrap_or_else(|| {
                panic!(
                    "WINDLASS_FOCUS={name} is not each, or one of {:?}",
                    Self::ALL.map(Self::name)
                )
            })
    }

    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

pub(crate) fn script(seed: u64, focus: Focus) -> Script {
    let mut draw = Draw {
        random: Random(seed ^ 0x5eed_0000),
        script: Script::default(),
    };
    let steps = if focus == Focus::None && seed % 2 == 1 {
        let names = text::names();
        let turn = usize::try_from(seed / 2).unwrap();
        draw.vary(&names[turn % names.len()], (turn / names.len()) as u64);
        1 + draw.random.below(4)
    } else {
        draw.set_up(focus);
        draw.script.fleet.dice = seed;
        4 + draw.random.below(9)
    };
    if let Some(count) = number("WINDLASS_AGENTS") {
        for (at, member) in (0..).zip(&mut draw.script.members) {
            member.delivery = if at < count {
                Delivery::Agent
            } else {
                Delivery::Push
            };
        }
    }
    (0..steps).for_each(|_| draw.steps());
    // These take no random number, so that they leave the rest of each seed as it is.
    if let Some(web) = draw
        .script
        .apps
        .get_mut(&Name::Web)
        .filter(|_| seed.is_multiple_of(2))
    {
        web.with
            .extend(seed.is_multiple_of(3).then_some(Feature::Hooks));
        web.with
            .extend(seed.is_multiple_of(5).then_some(Feature::Variants));
        web.with
            .extend(seed.is_multiple_of(8).then_some(Feature::ReplacedOwners));
        web.with.extend((seed % 8 == 4).then_some(Feature::Listed));
        web.with
            .extend((seed % 16 == 12).then_some(Feature::Folder));
    }
    if let Some(synced) = draw.script.synced.as_mut().filter(|_| seed % 4 == 2) {
        synced.with.insert(Habit::Disposable);
    }
    if seed % 16 == 6 {
        add_restarts(&mut draw.script);
    }
    if seed % 8 == 2 {
        add_service(&mut draw.script);
    }
    if seed.is_multiple_of(2) && draw.may_forget() {
        add_obstacle(&mut draw.script, seed / 2);
    }
    draw.script
}

/// Ends every other script with a version that meets a wrong label, a refused object, or a member that refuses writes.
fn add_obstacle(script: &mut Script, turn: u64) {
    let Some(web) = script.apps.get(&Name::Web) else {
        return;
    };
    let member = 1 + usize::try_from(turn / 6).unwrap() % script.members.len();
    let refuses = Incident::Fail {
        how: Failure::Refuses,
        seconds: 60,
    };
    let (incident, quality) = match turn % 6 {
        0 => (Some(Incident::Mislabel), Quality::Good),
        2 => (None, Quality::Refused),
        4 => (Some(refuses), Quality::Good),
        _ => return,
    };
    let run = web.has(Feature::ManualRuns).then_some(Act::Run);
    let acts = [Act::Publish { quality }].into_iter().chain(run);
    script
        .steps
        .extend(incident.map(|it| Step::Member(member, it)));
    script.steps.extend(acts.map(|it| Step::App(Name::Web, it)));
    script
        .steps
        .push(Step::Fleet(Happening::Wait { seconds: 90 }));
    if incident == Some(Incident::Mislabel) {
        script.steps.push(Step::Member(member, Incident::Relabel));
    }
}

/// Lets `web` restart for its Secret, and ends the script with a new one.
fn add_restarts(script: &mut Script) {
    if let Some(web) = script.apps.get_mut(&Name::Web) {
        web.with.extend([Feature::Restarts]);
        script.steps.extend([
            Step::App(Name::Web, Act::Rotate),
            Step::Fleet(Happening::Wait { seconds: 30 }),
        ]);
    }
}

/// Gives `web` a Service, and ends the script with a version that cuts it off.
fn add_service(script: &mut Script) {
    if let Some(web) = script.apps.get_mut(&Name::Web) {
        web.with.extend([Feature::Service]);
        let quality = Quality::CutOff;
        script.steps.extend([
            Step::App(Name::Web, Act::Publish { quality }),
            Step::Fleet(Happening::Wait { seconds: 30 }),
        ]);
    }
}

struct Draw {
    random: Random,
    script: Script,
}

/// Features that change no script's course, with the chance of each as 1 in this number.
const ASIDES: [(Feature, u64); 4] = [
    (Feature::Namespaced, 3),
    (Feature::Envelope, 3),
    (Feature::Budget, 3),
    (Feature::KeepsDrift, 5),
];
const GATES: [(Feature, u64); 8] = [
    (Feature::Replace, 2),
    (Feature::ApproveBefore, 6),
    (Feature::ApproveAfter, 3),
    (Feature::Soak, 3),
    (Feature::ClusterCheck, 2),
    (Feature::StageCheck, 3),
    (Feature::CheckCanary, 2),
    (Feature::DoubtingOperator, 12),
];
const OTHERS: [(Feature, u64); 9] = [
    (Feature::Fixed, 6),
    (Feature::NoCanary, 12),
    (Feature::AllowWindows, 6),
    (Feature::DenyWindows, 6),
    (Feature::Claim, 4),
    (Feature::AllowVolumes, 2),
    (Feature::SlowOperator, 12),
    (Feature::Running, 10),
    (Feature::ClusterCheck, 16),
];

impl Draw {
    fn once_in(&mut self, times: u64) -> bool {
        once_in(&mut self.random, times)
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        one_of(&mut self.random, choices)
    }

    fn features<T: Copy>(&mut self, chances: &[(T, u64)]) -> Vec<T> {
        let drawn = chances.iter().filter(|(_, times)| self.once_in(*times));
        drawn.map(|(feature, _)| *feature).collect()
    }

    fn has(&self, it: Trait) -> bool {
        self.script.fleet.with.contains(&it)
    }

    /// The variation doesn't depend on the other scripts, so a new one leaves those of the ordinary tests as they are.
    fn vary(&mut self, name: &str, round: u64) {
        let hash = |sum: u64, byte| sum.wrapping_mul(31).wrapping_add(u64::from(byte));
        self.random = Random(name.bytes().fold(round, hash));
        self.script = text::read(name);
        self.script.reaches.clear();
        self.script.fleet.dice = self.random.below(1_000_000);
        if round > 0 {
            self.enrich();
        }
        let asides = self.features(&ASIDES);
        if let Some(web) = self.script.apps.get_mut(&Name::Web) {
            web.with.extend(asides);
        }
        for at in 0..self.script.members.len() {
            if self.script.members[at].delivery == Delivery::Push && self.once_in(3) {
                self.script.members[at].delivery = Delivery::Agent;
            }
        }
    }

    /// Adds any features and faults, although the script may then miss its situation.
    fn enrich(&mut self) {
        let more = self.app(Focus::None);
        self.script.fleet.faults = self.one_of(&[0, 0, 200, 50]);
        if let Some(mut synced) = self.script.synced.take() {
            synced.with.extend(self.synced_app().with);
            self.script.synced = Some(synced);
        }
        let skips_hours = self
            .script
            .steps
            .iter()
            .any(|it| matches!(it, Step::Fleet(Happening::Pass { .. })));
        let Some(web) = self
            .script
            .apps
            .get_mut(&Name::Web)
            .filter(|_| !(skips_hours && (more.has_checks() || more.has_windows())))
        else {
            return;
        };
        let is_staged = web.is_staged();
        let fits = |it: &Feature| match it {
            Feature::ManualRuns | Feature::AutoRuns => !is_staged,
            Feature::NoStrategy => !web.has(Feature::ManualRuns),
            _ => true,
        };
        let has_clusters = |it: &Feature| {
            *it != Feature::NoCanary
                || web.last_stage.is_none() && self.script.members.iter().any(|it| it.stage > 0)
        };
        let more_features = Vec::from_iter(more.with.into_iter().filter(fits).filter(has_clusters));
        web.with.extend(more_features);
        web.on_return = web.on_return.or(more.on_return);
        web.divide = web.divide.or(more.divide);
        web.pick = web.pick.or(more.pick);
    }

    fn set_up(&mut self, focus: Focus) {
        let shares = focus == Focus::Sharing || focus == Focus::None && self.once_in(4);
        self.script.fleet = Setting {
            // The oracle is strictest on a network without faults.
            faults: self.one_of(&[0, 0, 0, 200, 50, 15]),
            approval: self.one_of(&[1, 10, 40]),
            ..Setting::default()
        };
        let traits = [
            (Trait::Sharing, shares),
            (Trait::Elections, self.once_in(6)),
            (Trait::AgentFaults, self.once_in(3)),
            (Trait::AnyOrder, self.once_in(4)),
        ];
        let traits = traits.into_iter().filter(|(_, is_drawn)| *is_drawn);
        self.script.fleet.with.extend(traits.map(|(it, _)| it));
        self.members();
        if focus == Focus::Tool {
            self.script.synced = Some(self.synced_app());
        } else if !shares || self.once_in(2) {
            let mut web = self.app(focus);
            if self.once_in(3) {
                let mut db = self.app(Focus::None);
                if !self.once_in(4) {
                    web.with.insert(Feature::Dependent);
                    // A ResourcePlacement can't depend on one in another namespace.
                    db.with.remove(&Feature::Namespaced);
                }
                // A dependent app waits wherever its dependency is not, so both get the same clusters.
                let is_policy = |it: &Feature| matches!(it, Feature::Fixed | Feature::NoCanary);
                db.with.retain(|it| !is_policy(it));
                db.with.extend(web.with.iter().copied().filter(is_policy));
                db.pick = web.pick.filter(|_| self.once_in(2));
                db.last_stage = web.last_stage;
                self.script.apps.insert(Name::Db, db);
            }
            self.script.apps.insert(Name::Web, web);
        }
        let mut apps = self.script.apps.values();
        if !apps.any(|app| app.has_checks() || app.has_windows()) {
            self.script.fleet.with.insert(Trait::LooseClock);
        }
        let seconds = self.one_of(&[5, 40, 90]);
        self.fleet(Happening::Wait { seconds });
    }

    fn members(&mut self) {
        use Delivery::{Agent, KubeFleet, Push};
        let kinds: &[Delivery] = match self.random.below(6) {
            0 | 1 => &[Push],
            2 => &[Agent],
            // The model of shared objects promises more than KubeFleet's agent can.
            3 | 4 if !self.has(Trait::Sharing) => &[Push, Agent, KubeFleet, KubeFleet],
            _ => &[Push, Agent],
        };
        let mut stage = 0;
        for at in 0..self.one_of(&[2, 3, 3, 3, 4, 5]) {
            stage += usize::from(at > 0 && stage < 2 && self.once_in(4) != (stage == 0));
            let member = Member {
                delivery: self.one_of(kinds),
                stage,
                max: self.once_in(8).then(|| self.one_of(&[0, 2, 4])),
            };
            self.script.members.push(member);
        }
        let last = self.script.members.last_mut().unwrap();
        last.stage = last.stage.max(1);
    }

    fn app(&mut self, focus: Focus) -> App {
        use OnReturn::{Both, Return, Stay};
        let mut app = App::default();
        app.with.extend(self.features(&ASIDES));
        app.with.extend(self.features(&OTHERS));
        if focus == Focus::Gates || !self.once_in(3) {
            let is_manual = focus != Focus::Gates && self.once_in(3);
            let runs = if is_manual {
                Feature::ManualRuns
            } else {
                Feature::AutoRuns
            };
            app.with.insert(runs);
            app.with.extend(self.features(&GATES));
            let thresholds = [None, Some(OnExceeded::Stop), Some(OnExceeded::Rollback)];
            app.on_exceeded = self.one_of(&thresholds).filter(|_| !is_manual);
            if !is_manual && app.with.len().is_multiple_of(2) {
                app.with.insert(Feature::NoStrategy);
            }
        }
        if app.has_checks() {
            app.more_passes = self.random.below(3);
            app.max_failures = self.random.below(3);
            app.initial_delay = self.one_of(&[0, 0, 15]);
        }
        let fails_over = focus == Focus::Failover || self.once_in(2);
        app.on_return = fails_over.then(|| self.one_of(&[Return, Return, Stay, Both]));
        app.divide = self.once_in(3).then(|| 6 + self.random.below(12));
        let picks = focus == Focus::Data || fails_over && app.divide.is_none() || self.once_in(2);
        let most = 1.max(self.script.members.len() - 1);
        app.pick = picks.then(|| self.one_of(&[1, 2, 2, 3]).min(most));
        app.last_stage = (self.once_in(6) && !app.has(Feature::NoCanary)).then_some(0);
        app.with
            .extend((focus == Focus::Data).then_some(Feature::Claim));
        if !app.has(Feature::Claim) {
            app.with.remove(&Feature::AllowVolumes);
        }
        app
    }
}

//! Plays a script: one fleet, its hubs and agents, its users and its faults.
//!
//! | module | what it does |
//! |---|---|
//! | `hubs` | runs the hub's processes |
//! | `clerk` | does what happens by itself: approvals, volumes, and the operator of a custom resource |
//! | `prometheus` | answers metric checks |
//! | `troubles` | lets servers fail and recover |
//! | `users`, `syncs`, `members`, `restores` | take the steps of a script |
//! | `ending` | stops the faults, and follows the advice in the statuses until everything is ready |

mod clerk;
mod decisions;
mod ending;
pub(crate) mod hubs;
mod members;
mod prometheus;
mod provider;
mod restores;
mod syncs;
pub(crate) mod troubles;
mod users;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use windlass_cluster::clock;
use windlass_cluster::simulated::{self, Random};
use windlass_simulator::Backup;

use self::clerk::Clerk;
use self::hubs::Hubs;
use self::prometheus::Prometheus;
use self::troubles::Troubles;
use crate::agents::{Crew, kubefleet};
use crate::apps::PROMETHEUS;
use crate::apps::repository::Repository;
use crate::expected::is_expected;
use crate::fleet::{Delivery, Fleet, HUB, MEMBERS, Template, address, epoch};
use crate::net::Net;
use crate::oracle::verdicts::{Rule, Situation, Verdicts, Violation};
use crate::oracle::{Oracle, Replaced, Sight};
use crate::script::{Delivered, Happening, LostWrite, Script, Step, Trait};
use crate::sharing::Sharing;

/// What all parts of a simulation share.
#[derive(Clone)]
pub(crate) struct Stage {
    pub fleet: Fleet,
    pub net: Arc<Net>,
    pub oracle: Arc<Oracle>,
}

/// The result of a script.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Played {
    /// A hash of all requests.
    pub course: u64,
    pub verdicts: Verdicts,
    /// The steps that were not possible, or whose command has failed.
    pub idle: Vec<String>,
}

pub(crate) struct World {
    pub stage: Stage,
    script: Script,
    crew: Crew,
    pub hubs: Hubs,
    troubles: Troubles,
    clerk: Arc<Clerk>,
    prometheus: Arc<Prometheus>,
    sharing: Option<Sharing>,
    /// What a GitOps tool has synced last.
    repository: Option<Repository>,
    random: Random,
    /// The last number that an image, an override or a name has got.
    counter: u64,
    kubeconfig: PathBuf,
    /// The last etcd backups.
    saved: BTreeMap<&'static str, Backup>,
    /// The hub's API server before the first placement. It is useless after a cluster has changed its delivery.
    empty: Option<Backup>,
    idle: Vec<String>,
    /// The members that were restored from a backup.
    restored: BTreeSet<&'static str>,
    /// The members that are other clusters than the hub knows.
    unannounced: BTreeSet<&'static str>,
    /// The members whose migration has not ended.
    migrating: BTreeSet<&'static str>,
}

pub(crate) async fn play(template: &Template, script: &Script, is_loud: bool) -> Played {
    let mut world = World::new(template, script, is_loud);
    world.begin().await;
    for step in &script.steps {
        if !world.has_failed() {
            world.take(*step).await;
        }
    }
    world.end().await
}

impl World {
    /// Creates an idle fleet, before any step.
    pub(crate) fn new(template: &Template, script: &Script, is_loud: bool) -> Self {
        let setting = &script.fleet;
        simulated::begin(epoch(), setting.dice, BTreeMap::new());
        let fleet =
            template.fleet_with(&Vec::from_iter(script.members.iter().map(|it| it.delivery)));
        let net = Arc::new(Net::new(setting, is_loud));
        let oracle = Arc::new(Oracle::new(Arc::clone(&net)));
        let stage = Stage { fleet, net, oracle };
        let troubles = Troubles::new(&stage);
        let prometheus = Arc::new(Prometheus {
            stage: stage.clone(),
            troubles: troubles.clone(),
            state: parking_lot::Mutex::default(),
        });
        let mut wires = stage.net.wires(&stage.fleet, &stage.oracle);
        wires.insert(address(PROMETHEUS), prometheus.wire());
        wires.insert(
            provider::PROGRAM.to_owned(),
            provider::program(&stage, &troubles),
        );
        simulated::begin(epoch(), setting.dice, wires);
        let hubs = Hubs::start(&stage, &template.kubeconfig(), setting);
        let shares = setting.with.contains(&Trait::Sharing);
        Self {
            script: script.clone(),
            crew: Crew::start(&stage.fleet, &stage.net, setting),
            sharing: shares.then(|| Sharing::new(&stage, &hubs, &troubles, setting)),
            repository: None,
            clerk: Clerk::start(&stage, setting),
            hubs,
            troubles,
            prometheus,
            random: Random(setting.dice ^ 0x5eed),
            counter: 1,
            kubeconfig: template.kubeconfig(),
            saved: BTreeMap::new(),
            empty: None,
            idle: Vec::new(),
            restored: BTreeSet::new(),
            unannounced: BTreeSet::new(),
            migrating: BTreeSet::new(),
            stage,
        }
    }

    /// Starts the agents' faults, and places the apps.
    pub(crate) async fn begin(&mut self) {
        if self.script.fleet.with.contains(&Trait::AgentFaults) {
            self.crew.disturb(&self.stage.oracle);
        }
        for member in self.stage.fleet.members() {
            if self.stage.fleet.delivery(member) == Delivery::KubeFleet {
                kubefleet::start(&self.stage, &self.troubles, member);
            }
        }
        self.label_members();
        self.install_definitions();
        self.empty = Some(self.hub().backup());
        // The first plan should find all clusters.
        clock::sleep(Duration::from_secs(10)).await;
        for name in Vec::from_iter(self.script.apps.keys().copied()) {
            self.create(name).await;
        }
        self.first_sync().await;
        if let Some(sharing) = &mut self.sharing {
            sharing.begin().await;
        }
    }

    fn hub(&self) -> &windlass_simulator::Server {
        self.stage.fleet.server(HUB)
    }

    fn member(&self, number: usize) -> Option<&'static str> {
        self.stage
            .fleet
            .member(MEMBERS.get(number.checked_sub(1)?)?)
    }

    fn note(&self, text: impl FnOnce() -> String) {
        self.stage.net.note(text);
    }

    fn next_number(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    pub(crate) async fn take(&mut self, step: Step) {
        self.note(|| format!("STEP {step}"));
        if self.try_to_take(step).await.is_none() {
            self.note(|| format!("IDLE {step}"));
            self.idle.push(step.to_string());
        }
        self.stage.oracle.look(&self.stage.fleet, Sight::User);
    }

    async fn try_to_take(&mut self, step: Step) -> Option<()> {
        match step {
            Step::App(name, act) => self.act(name, act).await,
            Step::Synced(act) => self.act_in_git(act).await,
            Step::Member(number, incident) => self.suffer(self.member(number)?, incident).await,
            Step::Fleet(happening) => self.happen(happening).await,
            Step::Shared(what, dice) => {
                self.sharing.as_mut()?.step(what, dice).await?;
                self.stage.oracle.count(Situation::SharedStep);
                Some(())
            }
        }
    }

    async fn happen(&mut self, happening: Happening) -> Option<()> {
        let duration = Duration::from_secs;
        match happening {
            Happening::Wait { seconds } => clock::sleep(duration(seconds)).await,
            Happening::Rest => self.rest().await,
            Happening::Crash { writes } => self.stage.net.kill_in(writes),
            Happening::CrashAfter { write } => self.stage.net.kill_after(match write {
                Delivered::Record => "-work/status",
                Delivered::Workload => "/deployments/",
                Delivered::Secret => "/secrets/",
            }),
            Happening::Lose { write, seconds } => {
                let path = match write {
                    LostWrite::Run => "updateruns/",
                    LostWrite::Workload => "/deployments/",
                };
                self.stage.net.lose_next(path, duration(seconds));
            }
            Happening::Outage { how, seconds } => {
                self.troubles.fail(HUB, how, duration(seconds)).await?;
            }
            Happening::Jump { seconds } => simulated::jump(SignedDuration::from_secs(seconds)),
            Happening::Pass { hours } => {
                self.hubs.kill();
                self.stage
                    .fleet
                    .members()
                    .iter()
                    .for_each(|it| self.stage.net.kill_agent(it));
                simulated::jump(SignedDuration::from_hours(hours));
            }
            Happening::BackUp => self.back_up()?,
            Happening::Restart => self.hubs.kill(),
            Happening::Restore { seconds } => {
                self.restore(Replaced::Restored, duration(seconds)).await?;
            }
            Happening::RestoreUnnoticed => self.restore(Replaced::Unnoticed, duration(10)).await?,
            Happening::Rebuild { from } => self.rebuild(from).await?,
        }
        Some(())
    }

    /// Whether a rule is broken in a way that is not expected.
    pub(crate) fn has_failed(&self) -> bool {
        let oracle = &self.stage.oracle;
        if let Err(why) = self.crew.conduct() {
            oracle.violate(Violation::new(Rule::AgentMisbehaves, why));
        }
        for finding in self.sharing.iter().flat_map(Sharing::findings) {
            oracle.violate(finding.violation());
        }
        !oracle.verdicts().violations.iter().all(is_expected)
    }

    pub(crate) async fn end(mut self) -> Played {
        if !self.has_failed()
            && let Err(violation) = self.ending().await
        {
            self.stage.oracle.violate(violation);
        }
        self.abandon()
    }

    /// Stops without the ending.
    pub(crate) fn abandon(self) -> Played {
        self.has_failed();
        simulated::end();
        Played {
            course: self.stage.net.course(),
            verdicts: self.stage.oracle.verdicts(),
            idle: self.idle,
        }
    }

    /// Runs a command, and returns its error. A user interrupts one that hangs.
    async fn windlass(&self, command: &str) -> Result<(), String> {
        let hub = self.kubeconfig.display().to_string();
        let words = Vec::from_iter(
            ["windlass"]
                .into_iter()
                .chain(command.split(' '))
                .chain(["--kubeconfig", &hub]),
        );
        let done =
            tokio::time::timeout(Duration::from_secs(150), windlass_cli::execute(&words)).await;
        let done = done.map_or_else(
            |_| Err("it hangs".to_owned()),
            |it| it.map_err(|why| why.to_string()),
        );
        self.note(|| format!("USER windlass {command}: {done:?}"));
        done
    }

    /// The flag with a user's own credentials for a member.
    fn credentials(&self, member: &str) -> String {
        format!(
            "--member-kubeconfig={}",
            self.kubeconfig.with_file_name(member).display()
        )
    }
}

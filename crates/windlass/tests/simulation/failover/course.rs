//! One simulation: random steps of users, while clusters fail and return.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::simulated::{self, Process, Random};
use windlass_sim::{Server, text};

use super::app::{API, App, MERGE, annotate, bindings, label, on_hub};
use super::oracle::Oracle;
use crate::agents::{Agents, Crew};
use crate::apps::{path_of, write_stages};
use crate::fleet::{Fleet, HUB, MEMBERS, Template, ask, epoch};
use crate::invariants::condition;
use crate::net::{Net, once_in, one_of};
use crate::play::options;

pub const REBALANCE: &str = "windlass.dev/rebalance";

/// How a cluster fails.
#[derive(Clone, Copy, Debug)]
enum Failure {
    Down,
    Frozen,
    /// Its agent can't reach the hub.
    Cut,
}

pub struct Course {
    pub fleet: Fleet,
    pub net: Arc<Net>,
    pub crew: Crew,
    pub oracle: Arc<Oracle>,
    pub apps: Vec<App>,
    /// When each cluster fails, and when it returns.
    changes: BTreeMap<&'static str, VecDeque<(Instant, Option<Failure>)>>,
    /// Each second, users approve with a probability of 1 in this number.
    pub slowness: u64,
    random: Random,
    /// The last number that a run or an eviction has got.
    counter: u64,
    kubeconfig: PathBuf,
}

impl Course {
    pub fn new(template: &Template, seed: u64, is_loud: bool) -> Self {
        simulated::begin(epoch(), seed, BTreeMap::new());
        let mut random = Random(seed ^ 0xfa11_0000);
        let fleet = template.fleet_with(Agents::of(seed));
        let net = Arc::new(Net::new(seed, is_loud));
        let oracle = Arc::new(Oracle::new(Arc::clone(&net)));
        simulated::begin(epoch(), seed, net.wires(&fleet, &oracle));
        let apps = [("whole", false), ("divided", true)];
        let apps = apps.map(|(name, is_divided)| App::random(name, is_divided, &mut random));
        net.note(|| format!("{apps:?} {:?}", fleet.agents));
        Self {
            crew: Crew::start(&fleet, &net, seed),
            fleet,
            net,
            oracle,
            apps: apps.into(),
            changes: BTreeMap::new(),
            slowness: one_of(&mut random, &[5, 100]),
            random,
            counter: 0,
            kubeconfig: template.kubeconfig(),
        }
    }

    pub fn hub(&self) -> &Server {
        self.fleet.server(HUB)
    }

    pub async fn play(&mut self) {
        // On a network without faults, the steps follow each other most closely.
        if once_in(&mut self.random, 2) {
            self.net.heal();
        }
        self.supervise();
        write_stages(&self.fleet);
        for member in MEMBERS {
            label(self.hub(), member);
        }
        // Under strategy External, the first run should find all clusters.
        self.wait(20).await;
        for at in 0..self.apps.len() {
            self.apps[at].write_class(self.hub());
            self.apply(at);
            self.apps[at].write_placement(self.hub());
        }
        self.wait(5).await;
        (0..self.apps.len()).for_each(|at| self.start_run(at));
        self.wait(30).await;
        for app in self.apps.iter_mut().filter(|it| it.on_return == "Return") {
            let all = bindings(self.fleet.server(HUB), &app.name).into_iter();
            app.homes = all
                .filter(|it| !it.is_replacement)
                .map(|it| it.cluster)
                .collect();
        }
        for _ in 0..10 + self.random.below(10) {
            self.step();
            let most = one_of(&mut self.random, &[3, 30, 120]);
            let seconds = self.random.below(most);
            self.wait(seconds).await;
        }
    }

    fn supervise(&self) {
        let mut options = options(&self.kubeconfig);
        // There is only one hub, and Leases make a simulation much slower.
        options.leader_election = None;
        drop(clock::spawn("supervisor", async move {
            loop {
                let process = Process::default();
                let hub = windlass_hub::run(options.clone(), std::future::pending());
                drop(process.run(hub).await);
                process.kill();
                clock::sleep(Duration::from_secs(1)).await;
            }
        }));
    }

    fn step(&mut self) {
        let (at, member) = (
            one_of(&mut self.random, &[0, 1]),
            one_of(&mut self.random, &MEMBERS),
        );
        if once_in(&mut self.random, 6) {
            self.net.kill_in(self.random.below(25));
        }
        match self.random.below(16) {
            0..=3 => self.fail(member, 1, 400),
            4 | 5 => self.fail(member, 3, 150),
            6..=8 => self.publish(at, false),
            9 => self.publish(at, true),
            10 | 11 => {
                self.apps[1].total = 1 + self.random.below(24);
                self.apply(1);
            }
            12 => {
                self.apps[1].weights = [(); 3].map(|()| 1 + self.random.below(3));
                self.net
                    .note(|| format!("USER weighs {:?}", self.apps[1].weights));
                self.apps[1].write_class(self.hub());
            }
            13 => self.evict(member),
            _ => self.rebalance(at, member),
        }
    }

    /// Lets a cluster fail and return `times` times. Each phase lasts up to `seconds`.
    fn fail(&mut self, member: &'static str, times: u64, seconds: u64) {
        let failure = one_of(
            &mut self.random,
            &[Failure::Down, Failure::Frozen, Failure::Cut],
        );
        let changes = self.changes.entry(member).or_default();
        if !changes.is_empty() {
            return;
        }
        let mut at = clock::monotonic();
        for change in (0..times).flat_map(|_| [Some(failure), None]) {
            changes.push_back((at, change));
            at += Duration::from_secs(seconds / 5 + self.random.below(seconds));
        }
    }

    fn set(&self, member: &'static str, failure: Option<Failure>) {
        self.net
            .note(|| format!("CLUSTER {member} has the failure {failure:?}"));
        self.oracle.set_down(member, failure.is_some());
        let server = self.fleet.server(member);
        match failure {
            Some(Failure::Cut) if self.fleet.agents.has(member) => {
                self.net.cut_agent(member, Some(HUB));
            }
            Some(Failure::Down | Failure::Cut) => server.set_up(false),
            Some(Failure::Frozen) => server.set_frozen(true),
            None => {
                self.net.cut_agent(member, None);
                server.set_frozen(false);
                server.set_up(true);
            }
        }
    }

    /// Lets all clusters return for good.
    pub fn recover(&mut self) {
        for (member, changes) in std::mem::take(&mut self.changes) {
            if changes.front().is_some_and(|(_, next)| next.is_none()) {
                self.set(member, None);
            }
        }
    }

    /// Lets time pass, while clusters fail and return, and users approve stages.
    pub async fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            clock::sleep(Duration::from_millis(500 + self.random.below(1000))).await;
            self.oracle.look(&self.fleet);
            if once_in(&mut self.random, self.slowness) {
                self.approve();
            }
            for member in MEMBERS {
                let changes = self.changes.entry(member).or_default();
                if let Some((_, failure)) =
                    changes.pop_front_if(|(at, _)| *at <= clock::monotonic())
                {
                    self.set(member, failure);
                }
            }
        }
    }

    fn apply(&self, at: usize) {
        let app = &self.apps[at];
        self.net.note(|| format!("USER applies {app:?}"));
        self.oracle.expect(app);
        app.write_workload(self.hub());
    }

    /// Applies a new version. A run that is stuck on a broken one makes way for it.
    pub fn publish(&mut self, at: usize, is_broken: bool) {
        if let Some(run) = self.apps[at].open_run(&self.fleet) {
            if !self.apps[at].is_broken {
                return;
            }
            let name = text(&run, "/metadata/name");
            self.net.note(|| format!("USER deletes run {name}"));
            self.fleet.delete(&path_of("clusterstagedupdateruns", name));
        }
        self.apps[at].version += 1;
        self.apps[at].is_broken = is_broken;
        self.apply(at);
        self.start_run(at);
    }

    pub fn start_run(&mut self, at: usize) {
        let app = &self.apps[at];
        if !app.is_staged || app.open_run(&self.fleet).is_some() {
            return;
        }
        self.counter += 1;
        let name = format!("{}-{}", app.name, self.counter);
        self.net.note(|| format!("USER starts run {name}"));
        let run = json!({ "apiVersion": API, "kind": "ClusterStagedUpdateRun", "metadata": { "name": name },
            "spec": { "placementName": app.name, "stagedRolloutStrategyName": "stages", "state": "Run" } });
        self.fleet
            .apply(&path_of("clusterstagedupdateruns", &name), &run);
    }

    /// Evicts the divided app. An eviction of the other one may remove its last copy.
    fn evict(&mut self, member: &str) {
        self.counter += 1;
        self.apps[1].homes.clear();
        let name = format!("eviction-{}", self.counter);
        self.net
            .note(|| format!("USER evicts from {member}: {name}"));
        let eviction = json!({ "apiVersion": API, "kind": "ClusterResourcePlacementEviction",
            "metadata": { "name": name }, "spec": { "placementName": self.apps[1].name, "clusterName": member } });
        self.fleet.apply(
            &path_of("clusterresourceplacementevictions", &name),
            &eviction,
        );
    }

    fn rebalance(&mut self, at: usize, to: &str) {
        let app = &self.apps[at];
        let bindings = bindings(self.hub(), &app.name);
        let clusters = Vec::from_iter(bindings.iter().map(|it| &*it.cluster));
        if app.picks.is_some() && !clusters.is_empty() && !clusters.contains(&to) {
            let request =
                json!({ "moves": [{ "from": one_of(&mut self.random, &clusters), "to": to }] });
            self.net
                .note(|| format!("USER rebalances {}: {request}", app.name));
            annotate(
                self.hub(),
                &app.name,
                REBALANCE,
                &json!(request.to_string()),
            );
            self.apps[at].homes.clear();
        }
    }

    fn approve(&self) {
        for request in on_hub(self.hub(), "clusterapprovalrequests") {
            if condition(&request["status"], "Approved").is_empty() {
                let path = path_of("clusterapprovalrequests", text(&request, "/metadata/name"));
                self.net.note(|| format!("USER approves {path}"));
                let approved = json!({ "type": "Approved", "status": "True", "reason": "Seen", "message": "",
                    "observedGeneration": 1, "lastTransitionTime": clock::now().to_string() });
                let patch = json!({ "status": { "conditions": [approved] } });
                ask(self.hub(), "PATCH", &(path + "/status"), MERGE, &patch);
            }
        }
    }
}

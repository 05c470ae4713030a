//! The network between the API servers and the hubs and agents. It delays, drops and duplicates requests, and kills
//! their senders.

mod cable;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use http::{Method, Request, Response, StatusCode};
use kube::client::{Body, DynBody};
use parking_lot::{Mutex, MutexGuard};
use windlass_cluster::clock;
use windlass_cluster::simulated::{Process, Random, Wire};

use crate::fleet::{Fleet, HUB, address};
use crate::oracle::conduct::{Conduct, message_in};
use crate::oracle::view::APPLIED_WORKS;
use crate::script::Setting;

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The longest time that a request or an answer takes without a fault.
const LATENCY: Duration = Duration::from_millis(5);

/// Returns true with a probability of 1 in `times`.
pub(crate) fn once_in(random: &mut Random, times: u64) -> bool {
    random.below(times) == 0
}

pub(crate) fn one_of<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[usize::try_from(random.below(choices.len() as u64)).unwrap()]
}

/// A write that a server has answered.
pub(crate) struct Write<'a> {
    pub server: &'static str,
    pub method: &'a Method,
    pub path: &'a str,
    /// When the hub or the agent sent the write. It may have arrived much later.
    pub sent: clock::Instant,
}

/// Checks a simulation while it runs.
pub(crate) trait Observer: Send + Sync + 'static {
    fn written(&self, fleet: &Fleet, write: &Write<'_>);

    /// Called when a request to a server hits a fault of this duration.
    fn disturbed(&self, _server: &'static str, _lasts: Duration) {}

    /// Called when a fault of this duration hits the connection from a member's agent to the hub. The hub's own view is
    /// not affected.
    fn out_of_touch(&self, _member: &'static str, _lasts: Duration) {}

    /// Called when the hub dies at the write that a step has named.
    fn died_in_delivery(&self) {}

    /// Called when a server rejects the credentials of a member's agent, or those that the hub has for that member.
    fn rejected(&self, _member: &'static str) {}
}

/// The simulated outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Arrives,
    Lost,
    Twice,
    /// The request arrives, but the response is lost.
    Unanswered,
    /// The sending process crashes, before or after the request arrives.
    Dies {
        arrives: bool,
    },
}

/// The watches of a resource on a server report nothing for a while.
#[derive(Clone, Copy)]
struct Lag {
    server: &'static str,
    resource: &'static str,
    until: clock::Instant,
}

struct State {
    random: Random,
    /// The requests for logs have their own dice, so that a new kind of entry doesn't change how scripts run.
    log_random: Random,
    /// One in this many requests hits a fault. `None` disables faults.
    faults: Option<u64>,
    /// The number of writes until a hub or a command crashes.
    dies_in: Option<u64>,
    /// A hub crashes after its next write to a member whose path contains this.
    dies_after: Option<&'static str>,
    /// The next write whose path contains this is lost, after this time.
    loses: Option<(&'static str, Duration)>,
    /// The processes of agents, with their members.
    agents: Vec<(&'static str, Process)>,
    /// The members whose agent has started since the oracle last asked.
    started: BTreeSet<&'static str>,
    /// The members whose agent a step has cut off from the hub. Random faults don't end that.
    severed: BTreeSet<&'static str>,
    /// The number of writes, without heartbeats, until a member's agent crashes.
    agent_dies_in: BTreeMap<&'static str, u64>,
    /// The server that no process of a member's agent can reach.
    cuts: BTreeMap<&'static str, &'static str>,
    /// The server whose next client process is cut off by a network partition.
    parts_from: Option<&'static str>,
    apart: Option<(Process, &'static str)>,
    lag: Option<Lag>,
    /// The number of writes, without heartbeats.
    writes: u64,
    /// The number of those that a server has accepted, without dry runs and measurements.
    changes: u64,
    /// The number of refused writes, by server and path.
    refused: BTreeMap<(&'static str, String), u64>,
    /// A hash of all requests so far.
    course: u64,
}

/// The network of one simulation. Its faults depend only on the seed.
pub(crate) struct Net {
    state: Mutex<State>,
    conduct: Mutex<Conduct>,
    begun: clock::Instant,
    /// Whether to print every event.
    is_loud: bool,
}

/// Whether an idle fleet may write to this path regularly.
fn is_heartbeat(path: &str) -> bool {
    let often = ["/leases/", "/events", "accessreviews", "/token"];
    often.iter().any(|part| path.contains(part))
        || path.contains("memberclusters/") && path.ends_with("/status")
}

/// Whether a write changes something, and would not be repeated while a run waits.
fn is_lasting(uri: &http::Uri) -> bool {
    let is_dry = uri.query().is_some_and(|it| it.contains("dryRun"));
    !is_dry && !is_heartbeat(uri.path()) && !uri.path().contains("metricchecks/")
}

/// Disturbs one request in `faults`.
fn with_faults(
    random: &mut Random,
    faults: Option<u64>,
    before: Duration,
    after: Duration,
) -> (Fate, Duration, Duration) {
    if !faults.is_some_and(|it| once_in(random, it)) {
        return (Fate::Arrives, before, after);
    }
    let fates = [Fate::Arrives, Fate::Lost, Fate::Twice, Fate::Unanswered];
    let fate = one_of(random, &fates);
    let late = Duration::from_millis(random.below(40_000));
    match once_in(random, 2) {
        true => (fate, late, after),
        false => (fate, before, late),
    }
}

impl Net {
    pub(crate) fn new(setting: &Setting, is_loud: bool) -> Self {
        let random = Random(setting.dice);
        let faults = Some(setting.faults).filter(|it| *it > 0);
        Self {
            state: Mutex::new(State {
                random,
                log_random: Random(!setting.dice),
                faults,
                dies_in: None,
                dies_after: None,
                loses: None,
                agents: Vec::new(),
                started: BTreeSet::new(),
                severed: BTreeSet::new(),
                agent_dies_in: BTreeMap::new(),
                cuts: BTreeMap::new(),
                parts_from: None,
                apart: None,
                lag: None,
                writes: 0,
                changes: 0,
                refused: BTreeMap::new(),
                course: 0,
            }),
            conduct: Mutex::default(),
            begun: clock::monotonic(),
            is_loud,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn conduct(&self) -> MutexGuard<'_, Conduct> {
        self.conduct.lock()
    }

    pub(crate) fn add_agent(&self, member: &'static str, process: &Process) {
        self.state().agents.push((member, process.clone()));
        self.state().started.insert(member);
    }

    pub(crate) fn take_started_agents(&self) -> BTreeSet<&'static str> {
        std::mem::take(&mut self.state().started)
    }

    pub(crate) fn sever(&self, member: &'static str, is_severed: bool) {
        match is_severed {
            true => self.state().severed.insert(member),
            false => self.state().severed.remove(member),
        };
    }

    /// The member whose agent runs the current task.
    fn agent(&self) -> Option<&'static str> {
        let (current, state) = (Process::current()?, self.state());
        let found = state.agents.iter().rfind(|(_, it)| it.is(&current));
        found.map(|(member, _)| *member)
    }

    /// Kills all processes of a member's agent.
    pub(crate) fn kill_agent(&self, member: &str) {
        let agents = self.state().agents.clone();
        let own = agents.iter().filter(|(of, _)| *of == member);
        own.for_each(|(_, process)| process.kill());
    }

    /// Kills a member's agent when it sends a write, after `writes` more writes have passed.
    pub(crate) fn kill_agent_in(&self, member: &'static str, writes: u64) {
        self.state().agent_dies_in.insert(member, writes);
    }

    /// Cuts off a member's agent from a server, also after a restart. `None` ends the partition.
    pub(crate) fn cut_agent(&self, member: &'static str, server: Option<&'static str>) {
        match server {
            Some(server) => self.state().cuts.insert(member, server),
            None => self.state().cuts.remove(member),
        };
    }

    /// Stops the faults of single requests, and the crashes.
    pub(crate) fn heal(&self) {
        let mut state = self.state();
        (state.faults, state.dies_in, state.dies_after) = (None, None, None);
        state.agent_dies_in.clear();
        state.loses = None;
    }

    /// Cuts off a single process from a server. `None` ends the partition.
    pub(crate) fn part(&self, server: Option<&'static str>) {
        let mut state = self.state();
        (state.parts_from, state.apart) = (server, None);
    }

    /// Delays what a server's watches report about all objects of a resource. Reads are not delayed.
    pub(crate) fn lag(&self, server: &'static str, resource: &'static str, lasts: Duration) {
        let until = clock::monotonic() + lasts;
        self.state().lag = Some(Lag {
            server,
            resource,
            until,
        });
    }

    fn lag_of(&self, server: &str, uri: &http::Uri) -> Option<clock::Instant> {
        let lag = self.state().lag.filter(|it| it.server == server)?;
        let is_watch = uri.path().ends_with(lag.resource) && uri.query()?.contains("watch=true");
        (is_watch && clock::monotonic() < lag.until).then_some(lag.until)
    }

    fn is_apart(&self, server: &'static str) -> bool {
        let Some(process) = Process::current() else {
            return false;
        };
        let agent = self.agent();
        let mut state = self.state();
        let is_cut = |member| {
            state.cuts.get(member) == Some(&server)
                || server == HUB && state.severed.contains(member)
        };
        if agent.is_some_and(is_cut) {
            return true;
        }
        // Agents have their own partitions from the hub.
        if agent.is_some() && server == HUB {
            return false;
        }
        if state.parts_from.take_if(|from| *from == server).is_some() {
            state.apart = Some((process.clone(), server));
        }
        let apart = state.apart.as_ref();
        apart.is_some_and(|(who, from)| *from == server && who.is(&process))
    }

    /// Kills the process that sends a write, after `writes` more writes have passed.
    pub(crate) fn kill_in(&self, writes: u64) {
        self.state().dies_in = Some(writes);
    }

    pub(crate) fn kill_after(&self, path: &'static str) {
        self.state().dies_after = Some(path);
    }

    pub(crate) fn lose_next(&self, path: &'static str, after: Duration) {
        self.state().loses = Some((path, after));
    }

    /// Whether the hub dies of the write that it has just made, before it gets the answer.
    fn is_fatal(&self, path: &str) -> bool {
        let is_hub = self.agent().is_none();
        self.state()
            .dies_after
            .take_if(|it| is_hub && path.contains(*it))
            .is_some()
    }

    pub(crate) fn writes(&self) -> u64 {
        self.state().writes
    }

    /// The number of writes to one object that its server has refused.
    pub(crate) fn refused(&self, server: &'static str, path: String) -> u64 {
        let state = self.state();
        state.refused.get(&(server, path)).copied().unwrap_or(0)
    }

    pub(crate) fn changes(&self) -> u64 {
        self.state().changes
    }

    /// Counts a write that has not come through this network.
    pub(crate) fn count_change(&self) {
        let mut state = self.state();
        state.writes += 1;
        state.changes += 1;
    }

    /// Lets one in this many requests hit a fault, and returns the setting until now.
    pub(crate) fn set_faults(&self, faults: Option<u64>) -> Option<u64> {
        std::mem::replace(&mut self.state().faults, faults)
    }

    /// A hash that identifies this sequence of requests.
    pub(crate) fn course(&self) -> u64 {
        self.state().course
    }

    /// Prints an event when a seed is replayed.
    pub(crate) fn note(&self, text: impl FnOnce() -> String) {
        if self.is_loud {
            println!("{:>9.3} {}", self.begun.elapsed().as_secs_f64(), text());
        }
    }

    fn fate(&self, is_write: bool, path: &str) -> (Fate, Duration, Duration) {
        let agent = self.agent();
        let state = &mut *self.state();
        let mut hasher = DefaultHasher::new();
        (state.course, path, self.begun.elapsed()).hash(&mut hasher);
        state.course = hasher.finish();
        state.writes += u64::from(is_write && !is_heartbeat(path));
        let most = u64::from(LATENCY.subsec_micros());
        if path.contains("placementlogs")
            || path.contains("/windlass-") && path.contains("/validatingadmissionpolic")
        {
            let random = &mut state.log_random;
            let [before, after] = [(); 2].map(|()| Duration::from_micros(random.below(most)));
            return with_faults(random, state.faults, before, after);
        }
        let mut delay = || Duration::from_micros(state.random.below(most));
        let (before, after) = (delay(), delay());
        if let Some((_, late)) = state
            .loses
            .take_if(|(it, _)| is_write && path.contains(*it))
        {
            return (Fate::Lost, late, after);
        }
        let left = match agent {
            Some(_) if is_heartbeat(path) => None,
            Some(member) => state.agent_dies_in.get_mut(member),
            None => state.dies_in.as_mut(),
        };
        if is_write && let Some(left) = left {
            if *left == 0 {
                match agent {
                    Some(member) => state.agent_dies_in.remove(member),
                    None => state.dies_in.take(),
                };
                let arrives = once_in(&mut state.random, 2);
                return (Fate::Dies { arrives }, before, after);
            }
            *left -= 1;
        }
        with_faults(&mut state.random, state.faults, before, after)
    }

    /// The connections from the hubs and agents to the servers.
    pub(crate) fn wires(
        self: &Arc<Self>,
        fleet: &Fleet,
        observer: &Arc<impl Observer>,
    ) -> BTreeMap<String, Wire> {
        let wires = fleet.servers().map(|(name, _)| {
            let (net, fleet, observer) = (Arc::clone(self), fleet.clone(), Arc::clone(observer));
            let wire: Wire = Arc::new(move |request| {
                let (net, fleet, observer) =
                    (Arc::clone(&net), fleet.clone(), Arc::clone(&observer));
                Box::pin(async move { net.carry(name, &fleet, &*observer, request).await })
            });
            (address(name), wire)
        });
        wires.collect()
    }

    async fn carry(
        self: &Arc<Self>,
        name: &'static str,
        fleet: &Fleet,
        observer: &dyn Observer,
        request: Request<Body>,
    ) -> Result<Response<Box<DynBody>>, Error> {
        let (parts, body) = request.into_parts();
        let body = body.collect_bytes().await?;
        let is_write = parts.method != Method::GET;
        let agent = self.agent();
        let who = if agent.is_some() { "agent: " } else { "" };
        let what = || format!("{who}{name} {} {}", parts.method, parts.uri);
        if let Some(member) = agent {
            if parts.method == Method::DELETE {
                let works = fleet.server(member).objects(APPLIED_WORKS);
                self.conduct().note_merged_works(member, &works);
                self.conduct()
                    .note_blocking_pods(member, fleet.server(member));
            }
            self.conduct()
                .agent_sends(member, name, &parts.method, &parts.uri);
        }
        let (fate, before, after) = self.fate(is_write, parts.uri.path());
        let sent = clock::monotonic();
        if !is_heartbeat(parts.uri.path()) {
            self.report_fault(observer, name, fate, before + after);
        }
        let again = || Request::from_parts(parts.clone(), Body::from(body.to_vec()));
        let server = fleet.server(name);
        let epoch = server.epoch();
        clock::sleep(before).await;
        if let Some((how, error)) = self.loss(name, fate, server.epoch() != epoch) {
            self.note(|| format!("{} {how}", what()));
            return Err(error.into());
        }
        if fate == (Fate::Dies { arrives: false }) {
            return self.die(what()).await;
        }
        if fate == Fate::Twice && is_write {
            drop(server.exchange(again()).await?);
        }
        let response = server.exchange(again()).await?;
        let is_change = is_write && !parts.uri.path().contains("/leases/");
        if is_change || fate != Fate::Arrives {
            self.note(|| format!("{} {fate:?} {}", what(), response.status()));
        }
        if name == HUB {
            self.hub_has_answered(fleet, &parts, &body, response.status());
        }
        let (method, path) = (&parts.method, parts.uri.path());
        let request = Write {
            server: name,
            method,
            path,
            sent,
        };
        self.report(fleet, observer, &request, &parts.uri, response.status());
        if is_change && name != HUB && self.is_fatal(parts.uri.path()) {
            observer.died_in_delivery();
            return self.die(what()).await;
        }
        if fate == (Fate::Dies { arrives: true }) {
            return self.die(what()).await;
        }
        clock::sleep(after).await;
        // No answer outlives its connection, either.
        if fate == Fate::Unanswered || server.epoch() != epoch {
            return Err("the connection was closed".into());
        }
        Ok(response.map(|body| self.cable(name, parts.uri, body)))
    }

    /// Tells the observer if a request fails, or is late.
    fn report_fault(
        &self,
        observer: &dyn Observer,
        name: &'static str,
        fate: Fate,
        delay: Duration,
    ) {
        if fate != Fate::Arrives || delay > 2 * LATENCY {
            match self.agent().filter(|_| name == HUB) {
                Some(member) => observer.out_of_touch(member, delay),
                None => observer.disturbed(name, delay),
            }
        }
    }

    /// Counts an answered request, and tells the observer.
    fn report(
        &self,
        fleet: &Fleet,
        observer: &dyn Observer,
        request: &Write<'_>,
        uri: &http::Uri,
        status: StatusCode,
    ) {
        if [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].contains(&status)
            && let Some(member) = self.agent().or(fleet.member(request.server))
        {
            observer.rejected(member);
        }
        if request.method != Method::GET {
            self.count_answer(request.server, uri, status);
            if !request.path.contains("/leases/") {
                observer.written(fleet, request);
            }
        }
    }

    fn count_answer(&self, server: &'static str, uri: &http::Uri, status: StatusCode) {
        let mut state = self.state();
        if status.is_success() {
            state.changes += u64::from(is_lasting(uri));
        } else {
            let object = (server, uri.path().to_owned());
            *state.refused.entry(object).or_default() += 1;
        }
    }

    /// Records what a request to the hub's API server means for agents.
    fn hub_has_answered(&self, fleet: &Fleet, request: &Parts, body: &[u8], status: StatusCode) {
        let path = request.uri.path();
        match self.agent() {
            Some(member) => self.conduct().agent_got(member, status),
            None if request.method != Method::GET => self.conduct().hub_has_written(fleet, path),
            None => {}
        }
        if path.contains("/works") && !body.is_empty() {
            self.note(|| message_in(body));
        }
    }

    /// For a request that doesn't reach its server, returns the text for the log and the error for the hub.
    fn loss(
        &self,
        name: &'static str,
        fate: Fate,
        has_restarted: bool,
    ) -> Option<(&'static str, &'static str)> {
        if self.is_apart(name) {
            Some(("does not get through", "the network is cut"))
        } else if has_restarted {
            // No request outlives its connection.
            Some(("is lost with its connection", "the connection was closed"))
        } else {
            (fate == Fate::Lost).then_some(("is lost", "the connection was closed"))
        }
    }

    async fn die<T>(&self, what: String) -> T {
        self.note(|| format!("{what}: its sender dies of it"));
        if let Some(process) = Process::current() {
            process.kill();
        }
        std::future::pending().await
    }
}

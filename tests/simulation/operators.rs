//! Apps that live beside their own controllers, on a cluster in push mode and on one with our agent.

mod addons;
mod causes;
mod fights;
mod names;
mod webhooks;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::process::Tasks;
use windlass_cluster::simulated::{self, Process, Random};
use windlass_simulator::Server;

use crate::agents::Crew;
use crate::apps::{API, path, rolling};
use crate::fleet::{Delivery, Fleet, HUB, Template, ask, epoch, options};
use crate::net::{Net, Observer, Write, one_of};
use crate::oracle::view;
use crate::script::Setting;
use crate::{alone, number};

const APP: &str = "app";
const BOTH_MODES: &[Delivery] = &[Delivery::Push, Delivery::Agent];
/// Longer than a series of faults, and the backoff after it.
const PATIENCE: Duration = Duration::from_mins(15);

type Verdict = Result<(), String>;
type Invariant = Box<dyn FnMut(&Fleet) -> Verdict + Send>;

/// Checks an invariant after each write of a hub or an agent, and keeps the first violation.
#[derive(Default)]
struct Witness {
    invariant: Mutex<Option<Invariant>>,
    violation: Mutex<Option<String>>,
}

impl Observer for Witness {
    fn written(&self, fleet: &Fleet, write: &Write<'_>) {
        if let Some(Err(why)) = self.invariant.lock().as_mut().map(|check| check(fleet)) {
            let (server, method, path) = (write.server, write.method, write.path);
            let describe = || format!("after {method} {path} on {server}: {why}");
            self.violation.lock().get_or_insert_with(describe);
        }
    }
}

/// A fleet whose hub and agents start again when they have died.
struct Trial {
    fleet: Fleet,
    net: Arc<Net>,
    crew: Crew,
    seed: u64,
    random: Random,
    witness: Arc<Witness>,
    hub: Arc<Mutex<Process>>,
    _kubelet: Tasks,
}

/// Plays a story with several seeds. `WINDLASS_SEED` replays one, and prints its writes.
fn play(
    deliveries: &'static [Delivery],
    story: impl AsyncFn(&mut Trial) -> Verdict + Copy + Send + 'static,
) {
    let (template, only) = (Arc::new(Template::new()), number("WINDLASS_SEED"));
    let last = only.or_else(|| number("WINDLASS_SEEDS")).unwrap_or(3);
    for seed in only.unwrap_or(1)..=last {
        let template = Arc::clone(&template);
        let played = alone(async move || {
            let mut trial = Trial::start(&template, deliveries, seed);
            trial.until("all have joined", have_joined).await?;
            let ending = story(&mut trial).await;
            trial.witness.violation.lock().take().map_or(ending, Err)
        });
        if let Err(why) = played {
            panic!("seed {seed}: {why}");
        }
    }
}

async fn run_hub(kubeconfig: PathBuf, current: Arc<Mutex<Process>>) {
    loop {
        let process = Process::default();
        *current.lock() = process.clone();
        let hub = windlass_hub::run(options(&kubeconfig), std::future::pending());
        drop(process.run(hub).await);
        process.kill();
        clock::sleep(Duration::from_secs(1)).await;
    }
}

impl Trial {
    fn start(template: &Template, deliveries: &[Delivery], seed: u64) -> Self {
        simulated::begin(epoch(), seed, BTreeMap::new());
        let setting = Setting {
            dice: seed,
            ..Setting::default()
        };
        let (fleet, witness) = (template.fleet_with(deliveries), Arc::default());
        let net = Arc::new(Net::new(&setting, number("WINDLASS_SEED").is_some()));
        simulated::begin(epoch(), seed, net.wires(&fleet, &witness));
        let (mut tasks, hub) = (Tasks::default(), Arc::default());
        tasks.spawn("kubelet", run_hub(template.kubeconfig(), Arc::clone(&hub)));
        Self {
            crew: Crew::start(&fleet, &net, &setting),
            seed,
            random: Random(seed),
            fleet,
            net,
            witness,
            hub,
            _kubelet: tasks,
        }
    }

    /// Replaces the invariant.
    fn require(&self, invariant: impl FnMut(&Fleet) -> Verdict + Send + 'static) {
        *self.witness.invariant.lock() = Some(Box::new(invariant));
    }

    /// Lets requests fail, and agents crash or lose their connections.
    fn start_faults(&mut self) {
        self.net.set_faults(Some(40));
        self.crew.disturb(&self.witness);
    }

    fn end_faults(&mut self) {
        self.crew.calm_down();
        self.net.heal();
    }

    fn restart_hub(&self) {
        self.net.note(|| "STEP the hub is killed".to_owned());
        self.hub.lock().kill();
    }

    fn restart_all(&self) {
        self.restart_hub();
        self.fleet
            .agents()
            .iter()
            .for_each(|it| self.net.kill_agent(it));
    }

    /// Kills the hub or an agent, now or at one of its next writes.
    fn crash(&mut self) {
        let (member, writes) = (self.any_member(), self.random.below(8));
        let is_agent = self.fleet.delivery(member) == Delivery::Agent;
        match self.random.below(if is_agent { 6 } else { 2 }) {
            0 => self.restart_hub(),
            1 => self.net.kill_in(writes),
            2 | 3 => self.net.kill_agent(member),
            _ => self.net.kill_agent_in(member, writes),
        }
    }

    fn any_member(&mut self) -> &'static str {
        one_of(&mut self.random, &self.fleet.members())
    }

    /// The next step meets a delivery that is under way, or one that has ended.
    async fn pause(&mut self) {
        let longest = one_of(&mut self.random, &[200, 60_000]);
        clock::sleep(Duration::from_millis(self.random.below(longest))).await;
    }

    async fn until(&self, what: &str, holds: impl Fn(&Fleet) -> bool) -> Verdict {
        let begun = clock::monotonic();
        while !holds(&self.fleet) {
            if begun.elapsed() > PATIENCE {
                let status = &placement(&self.fleet)["status"];
                return Err(format!("in vain: {what}: {status}"));
            }
            clock::sleep(Duration::from_millis(500)).await;
        }
        self.net.note(|| format!("SEEN {what}"));
        Ok(())
    }

    /// Ends the faults. The placement must become `Ready`, and then not even a restart may change anything.
    async fn rest(&mut self) -> Verdict {
        self.end_faults();
        clock::sleep(Duration::from_mins(5)).await;
        self.until("it is ready", is_ready).await?;
        let before = self.net.changes();
        self.restart_all();
        clock::sleep(Duration::from_mins(10)).await;
        let changes = self.net.changes() - before;
        ensure(changes == 0, || format!("{changes} writes at rest"))
    }

    /// Places an object in an envelope, on all clusters at once.
    fn publish(&self, object: &Value) {
        self.net.note(|| format!("STEP publish {object}"));
        let envelope = json!({ "apiVersion": API, "kind": "ClusterResourceEnvelope", "metadata": { "name": APP },
            "data": { "object": object } });
        let selector = json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1",
            "kind": "ClusterResourceEnvelope", "name": APP });
        let placement = json!({ "apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": { "name": APP },
            "spec": { "resourceSelectors": [selector], "strategy": rolling(&json!("100%")) } });
        for object in [envelope, placement] {
            self.fleet.apply(&path(&object), &object);
        }
    }
}

fn ensure(holds: bool, why: impl FnOnce() -> String) -> Verdict {
    holds.then_some(()).ok_or_else(why)
}

fn have_joined(fleet: &Fleet) -> bool {
    fleet.members().into_iter().all(|member| {
        let cluster = view::member_cluster(fleet.server(HUB), member).unwrap_or_default();
        ["Joined", "Healthy"].map(|it| view::condition(&cluster["status"], it)) == ["True"; 2]
    })
}

/// The only placement, or null.
fn placement(fleet: &Fleet) -> Arc<Value> {
    let mut all = view::of_both_scopes(fleet.server(HUB), "resourceplacements");
    all.pop().unwrap_or_default()
}

fn is_ready(fleet: &Fleet) -> bool {
    view::is_ready(&placement(fleet))
}

/// The placement's condition `Ready`.
fn readiness(fleet: &Fleet) -> Value {
    view::find(&placement(fleet)["status"], "Ready").clone()
}

/// An object as a server has it.
fn live(server: &Server, object: &Value) -> Option<Value> {
    let (is_missing, found) = ask(
        server,
        "GET",
        &path(object),
        "application/json",
        &Value::Null,
    );
    (!is_missing).then_some(found)
}

/// Sets fields by their JSON pointers. Returns false if the object is missing.
fn edit(server: &Server, object: &Value, manager: &str, fields: &Value) -> bool {
    let fields = fields.as_object().unwrap().iter();
    let patch = fields.map(|(path, value)| json!({ "op": "add", "path": path, "value": value }));
    let url = format!("{}?fieldManager={manager}", path(object));
    let (is_refused, answer) = ask(
        server,
        "PATCH",
        &url,
        "application/json-patch+json",
        &patch.collect(),
    );
    assert!(!is_refused || answer["code"] == 404, "{answer}");
    !is_refused
}

/// Whether the fields at these JSON pointers have these values.
fn has_fields(object: &Value, fields: &Value) -> bool {
    let mut fields = fields.as_object().unwrap().iter();
    fields.all(|(pointer, value)| object.pointer(pointer) == Some(value))
}

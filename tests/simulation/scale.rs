//! Measures a large fleet. `hack/simulate --clusters N` prints a line for each step.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::simulated::{self, Process, Wire};
use windlass_simulator::{Server, text};

use crate::apps::{placement, rolling};
use crate::fleet::{HUB, address, apply, epoch, new_folder, new_hub, new_member, options, runtime};
use crate::oracle::view::condition;

pub(crate) const PLACEMENTS: &str = "clusterresourceplacements.placement.kubernetes-fleet.io";
/// The number of clusters that each app is on.
const EACH: usize = 100;
/// The timeout of every step, in virtual time.
const PATIENCE: Duration = Duration::from_secs(24 * 3600);

/// The servers' request counts and busy time.
#[derive(Default)]
struct Load {
    hub: AtomicU64,
    members: AtomicU64,
    /// The time spent in the servers. The rest counts as the hub's.
    busy: Mutex<Duration>,
}

struct Bench {
    folder: PathBuf,
    hub: Server,
    members: Vec<Server>,
    load: Arc<Load>,
    process: Process,
    begun: Instant,
    /// The time spent in the benchmark's own checks.
    own: Duration,
}

/// The resident memory of this process, in MiB.
fn memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kilobytes.unwrap_or_default() / 1024
}

fn wire(name: &str, server: &Server, load: &Arc<Load>) -> Wire {
    let (server, load, is_hub) = (server.clone(), Arc::clone(load), name == HUB);
    Arc::new(move |request| {
        let (server, load) = (server.clone(), Arc::clone(&load));
        Box::pin(async move {
            let count = if is_hub { &load.hub } else { &load.members };
            count.fetch_add(1, Ordering::Relaxed);
            // No other task runs during this measurement: there is one thread, and the server responds at once.
            let begun = now();
            let answer = server.exchange(request).await;
            *load.busy.lock().unwrap() += begun.elapsed();
            answer
        })
    })
}

/// The real time. The simulated clock doesn't measure CPU time.
fn now() -> Instant {
    #[allow(clippy::disallowed_methods, reason = "this measures the machine")]
    Instant::now()
}

/// Begins a simulation. Returns a new folder with the kubeconfigs, a hub, and members that have joined it.
pub(crate) async fn joined(
    clusters: usize,
    wire: impl Fn(&str, &Server) -> Wire,
) -> (PathBuf, Server, Vec<Server>) {
    let (folder, hub, members) = servers(clusters, wire);
    for number in 1..=clusters {
        crate::fleet::join(&format!("member-{number}"), &folder).await;
    }
    (folder, hub, members)
}

/// As [`joined`], but the members have not joined.
pub(crate) fn servers(
    clusters: usize,
    wire: impl Fn(&str, &Server) -> Wire,
) -> (PathBuf, Server, Vec<Server>) {
    let folder = new_folder();
    simulated::begin(epoch(), 1, BTreeMap::new());
    let hub = new_hub(&folder);
    let mut wires = BTreeMap::from([(address(HUB), wire(HUB, &hub))]);
    let names = Vec::from_iter((1..=clusters).map(|number| format!("member-{number}")));
    let mut members = Vec::new();
    for name in &names {
        let member = new_member(name, &folder);
        wires.insert(address(name), wire(name, &member));
        members.push(member);
    }
    simulated::begin(epoch(), 1, wires);
    (folder, hub, members)
}

impl Bench {
    async fn new(clusters: usize) -> Self {
        let load = Arc::new(Load::default());
        let (folder, hub, members) =
            joined(clusters, |name, server| wire(name, server, &load)).await;
        // Don't count the joins, which are the benchmark's own work.
        *load.busy.lock().unwrap() = Duration::ZERO;
        load.hub.store(0, Ordering::Relaxed);
        load.members.store(0, Ordering::Relaxed);
        Self {
            process: start(&folder.join(HUB)),
            folder,
            hub,
            members,
            load,
            begun: now(),
            own: Duration::ZERO,
        }
    }

    /// Waits for a condition on the hub's objects, and prints the cost.
    async fn until(&mut self, what: &str, is_done: impl Fn(&Server) -> bool) {
        let (started, patience) = (clock::monotonic(), clock::monotonic() + PATIENCE);
        loop {
            let looked = now();
            let done = is_done(&self.hub);
            // All tasks are idle now, so every watch has delivered its events.
            self.members
                .iter()
                .chain([&self.hub])
                .for_each(Server::compact);
            self.own += looked.elapsed();
            if done {
                break;
            }
            assert!(clock::monotonic() < patience, "{what} takes too long");
            clock::sleep(Duration::from_secs(1)).await;
        }
        self.tell(what, started);
    }

    fn tell(&mut self, what: &str, started: clock::Instant) {
        let busy = std::mem::take(&mut *self.load.busy.lock().unwrap());
        let hubs = self.begun.elapsed().saturating_sub(busy + self.own);
        println!(
            "| {what} | {:.0} | {:.1} | {} | {} | {} |",
            started.elapsed().as_secs_f64(),
            hubs.as_secs_f64(),
            self.load.hub.swap(0, Ordering::Relaxed),
            self.load.members.swap(0, Ordering::Relaxed),
            memory(),
        );
        (self.begun, self.own) = (now(), Duration::ZERO);
    }
}

/// Writes a version of an app: a Namespace with one ConfigMap.
pub(crate) fn write(hub: &Server, app: &str, version: u64) {
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": app } });
    apply(hub, &format!("/api/v1/namespaces/{app}"), &namespace);
    let config = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "app" },
        "data": { "version": version.to_string() } });
    apply(
        hub,
        &format!("/api/v1/namespaces/{app}/configmaps/app"),
        &config,
    );
}

pub(crate) fn start(kubeconfig: &Path) -> Process {
    let process = Process::default();
    drop(process.run(windlass_hub::run(
        options(kubeconfig),
        std::future::pending(),
    )));
    process
}

fn all(hub: &Server, resource: &str, count: usize, is_so: impl Fn(&Value) -> bool) -> bool {
    let objects = hub.objects(resource);
    objects.len() == count && objects.iter().all(|object| is_so(object))
}

pub(crate) fn is_available(placement: &Value, index: &str) -> bool {
    text(placement, "/status/observedResourceIndex") == index
        && condition(&placement["status"], "ClusterResourcePlacementAvailable") == "True"
}

/// Runs the benchmark.
pub(crate) fn run(clusters: usize, placements: usize) {
    runtime().block_on(async {
        println!(
            "| what | time | hub's CPU | requests to the hub's API server | to members | memory |"
        );
        println!("|---|---|---|---|---|---|");
        let mut bench = Bench::new(clusters).await;
        let has_joined = |cluster: &Value| condition(&cluster["status"], "Joined") == "True";
        bench
            .until(&format!("{clusters} clusters join"), |hub| {
                all(
                    hub,
                    "memberclusters.cluster.kubernetes-fleet.io",
                    clusters,
                    has_joined,
                )
            })
            .await;
        let each = EACH.min(clusters);
        let policy = json!({ "placementType": "PickN", "numberOfClusters": each });
        for number in 1..=placements {
            let app = format!("app-{number}");
            write(&bench.hub, &app, 1);
            placement(&bench.hub, &app, &policy, &rolling(&json!("20%")));
        }
        bench
            .until(
                &format!("{placements} placements on {each} clusters each"),
                |hub| {
                    all(hub, PLACEMENTS, placements, |placement| {
                        is_available(placement, "0")
                    })
                },
            )
            .await;
        write(&bench.hub, "app-1", 2);
        bench
            .until("one app changes", |hub| {
                hub.objects(PLACEMENTS)
                    .iter()
                    .any(|placement| is_available(placement, "1"))
            })
            .await;
        let started = clock::monotonic();
        clock::sleep(Duration::from_secs(60)).await;
        bench.tell("a minute at rest", started);
        bench.process.kill();
        bench.process = start(&bench.folder.join(HUB));
        write(&bench.hub, "app-2", 2);
        bench
            .until("the hub restarts, and another app changes", |hub| {
                let is_done = |placement: &std::sync::Arc<Value>| is_available(placement, "1");
                hub.objects(PLACEMENTS)
                    .iter()
                    .filter(|placement| is_done(placement))
                    .count()
                    == 2
            })
            .await;
        drop(std::fs::remove_dir_all(&bench.folder));
        simulated::end();
    });
}

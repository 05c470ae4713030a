//! The API servers of a simulation: a hub with its CustomResourceDefinitions, and members that have joined.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::Request;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_aggregator::StatusForm;
use windlass_cluster::clock;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::simulated::{self, Wire};
use windlass_hub::HubOptions;
use windlass_hub::installed::StartCheck;
use windlass_plan::selection::rules::ApiFilter;
use windlass_simulator::{Answer, Backup, Node, Server, Workloads};

pub(crate) const HUB: &str = "hub";
/// A fleet has the first few of these.
pub(crate) const MEMBERS: [&str; 5] = ["member-1", "member-2", "member-3", "member-4", "member-5"];
pub(crate) const MEMBER_CLUSTERS: &str = "/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters";
/// How long pods take until they are ready.
const READY_AFTER: Duration = Duration::from_secs(3);
/// An image that no cluster can pull, in any version.
pub(crate) const MISSING: &str = "missing";
/// An upper bound on the number of an app's versions.
const VERSIONS: u64 = 100;

/// A single-threaded runtime, whose clock advances when all tasks are idle.
pub(crate) fn runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().unwrap()
}

pub(crate) fn address(name: &str) -> String {
    format!("https://{name}.example")
}

/// The start time of every simulation. It is in the past, so that no file on this machine looks old to a hub.
pub(crate) fn epoch() -> Timestamp {
    "2020-01-01T00:00:00Z".parse().unwrap()
}

type Backups = BTreeMap<&'static str, Backup>;

/// Who applies objects on a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Delivery {
    #[default]
    Push,
    Agent,
    KubeFleet,
}

/// The servers before any member has joined.
struct Bare {
    servers: Backups,
    kubeconfigs: Vec<(&'static str, Vec<u8>)>,
}

/// Creates fleets in their initial state, and has their kubeconfigs.
pub(crate) struct Template {
    folder: PathBuf,
}

impl Drop for Template {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

/// The servers of one simulation.
#[derive(Clone)]
pub(crate) struct Fleet {
    servers: Arc<BTreeMap<&'static str, Server>>,
    deliveries: Arc<Mutex<BTreeMap<&'static str, Delivery>>>,
}

/// Sends a request as an administrator, without injected faults. Returns whether it was rejected, and the response.
pub(crate) fn ask(
    server: &Server,
    method: &str,
    path: &str,
    type_: &str,
    body: &Value,
) -> (bool, Value) {
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("content-type", type_)
        .header("user-agent", "kubectl")
        .body(body.into())
        .unwrap();
    let response = server.answer(request);
    let status = response.status();
    let answer = match response.into_body() {
        // For an unknown API group, the answer is plain text.
        Answer::Whole(Some(bytes)) => {
            serde_json::from_slice(&bytes).unwrap_or_else(|_| json!({ "code": status.as_u16() }))
        }
        _ => Value::Null,
    };
    (!status.is_success(), answer)
}

/// Sends a merge patch. Returns whether the server has accepted it.
pub(crate) fn merge(server: &Server, path: &str, patch: &Value) -> bool {
    !ask(server, "PATCH", path, "application/merge-patch+json", patch).0
}

/// Deletes an object, if it is there.
pub(crate) fn delete(server: &Server, path: &str) {
    let options = json!({ "propagationPolicy": "Background" });
    ask(server, "DELETE", path, "application/json", &options);
}

/// Applies an object as a user would.
pub(crate) fn apply(server: &Server, path: &str, object: &Value) {
    apply_as(server, "me", path, object).unwrap();
}

/// Applies an object server-side. The error has the server's answer.
pub(crate) fn apply_as(
    server: &Server,
    manager: &str,
    path: &str,
    object: &Value,
) -> Result<(), String> {
    let path = format!("{path}?fieldManager={manager}&force=true");
    let type_ = "application/apply-patch+yaml";
    let (is_refused, answer) = ask(server, "PATCH", &path, type_, object);
    match is_refused {
        true => Err(format!("{path}: {answer}")),
        false => Ok(()),
    }
}

pub(crate) fn new_folder() -> PathBuf {
    static MADE: AtomicU64 = AtomicU64::new(0);
    let number = MADE.fetch_add(1, Ordering::Relaxed);
    let name = format!("windlass-simulation-{}-{number}", std::process::id());
    let folder = std::env::temp_dir().join(name);
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

impl Template {
    pub(crate) fn new() -> Self {
        let folder = new_folder();
        for (name, text) in &bare().kubeconfigs {
            std::fs::write(folder.join(name), text).unwrap();
        }
        Self { folder }
    }

    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.folder.join(HUB)
    }

    /// A fleet of three members in push mode.
    pub(crate) fn fleet(&self) -> Fleet {
        self.fleet_with(&[Delivery::Push; 3])
    }

    /// A fleet with a member for each delivery. All have joined.
    pub(crate) fn fleet_with(&self, deliveries: &[Delivery]) -> Fleet {
        let deliveries = BTreeMap::from_iter(MEMBERS.into_iter().zip(deliveries.iter().copied()));
        let joined = apart(async || join_all(&self.folder, &deliveries).await);
        Fleet {
            servers: Arc::new(start(joined.iter())),
            deliveries: Arc::new(Mutex::new(deliveries)),
        }
    }
}

/// Runs a future in its own thread, like every simulation.
fn apart<T: Send>(what: impl AsyncFnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(16 << 20);
        let run = thread.spawn_scoped(scope, || runtime().block_on(what()));
        run.unwrap().join().unwrap()
    })
}

fn start<'a>(
    backups: impl Iterator<Item = (&'a &'static str, &'a Backup)>,
) -> BTreeMap<&'static str, Server> {
    let servers = backups.map(|(name, backup)| {
        let server = Server::of(backup);
        server.set_workloads(workloads(name));
        (*name, server)
    });
    servers.collect()
}

async fn back_up(servers: &BTreeMap<&'static str, Server>) -> Backups {
    clock::sleep(Duration::from_secs(1)).await;
    let all = servers.iter();
    all.map(|(name, server)| (*name, server.backup())).collect()
}

fn bare() -> &'static Bare {
    static BARE: OnceLock<Bare> = OnceLock::new();
    let create = async || {
        // Simulate the clock and randomness, because names and tokens depend on them.
        simulated::begin(epoch(), 0, BTreeMap::new());
        let folder = new_folder();
        let members = MEMBERS.map(|name| (name, new_member(name, &folder)));
        let servers = members.into_iter().chain([(HUB, new_hub(&folder))]);
        let servers = back_up(&servers.collect()).await;
        let read = |name: &&'static str| (*name, std::fs::read(folder.join(name)).unwrap());
        let kubeconfigs = servers.keys().map(read).collect();
        drop(std::fs::remove_dir_all(&folder));
        simulated::end();
        Bare {
            servers,
            kubeconfigs,
        }
    };
    BARE.get_or_init(|| apart(create))
}

pub(crate) fn options(kubeconfig: &Path) -> HubOptions {
    HubOptions {
        kubeconfig: Some(kubeconfig.to_owned()),
        metrics_bind_address: None,
        health_probe_bind_address: None,
        hub_rate: None,
        placement_workers: 4,
        cluster_profiles: false,
        status_form: StatusForm::default(),
        member_unhealthy_threshold: Duration::from_secs(60),
        force_delete_wait: Duration::from_secs(900),
        filter: ApiFilter::default(),
        leader_election_namespace: "fleet-system".to_owned(),
        helm_binary: None,
        leader_election: Some(Timing::default()),
        context: None,
        providers: Default::default(),
        etcd_quota: 2 << 30,
        start_check: StartCheck::Brief,
    }
}

pub(crate) fn workloads(name: &str) -> Workloads {
    Workloads {
        ready_after: (name != HUB).then_some(READY_AFTER),
        missing_images: (1..VERSIONS)
            .map(|version| format!("{MISSING}:{version}"))
            .collect(),
    }
}

/// The API server of a hub, with its CustomResourceDefinitions, and a kubeconfig for it in a folder.
pub(crate) fn new_hub(folder: &Path) -> Server {
    let hub = new_server(HUB, folder);
    for definition in windlass_api::crd::hub_crds().unwrap() {
        let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        hub.put(path, &definition);
    }
    hub
}

/// The API server of a cluster with one node, and a kubeconfig for it in a folder.
pub(crate) fn new_member(name: &str, folder: &Path) -> Server {
    let server = new_server(name, folder);
    add_node(&server);
    server
}

pub(crate) fn add_node(server: &Server) {
    server.add_node(&Node {
        name: "node-1",
        labels: &[],
        cpu: "64",
        memory: "64Gi",
    });
}

fn new_server(name: &str, folder: &Path) -> Server {
    let server = Server::new();
    server.set_workloads(workloads(name));
    let kubeconfig = server.kubeconfig(name, &address(name)).to_string();
    std::fs::write(folder.join(name), kubeconfig).unwrap();
    server
}

/// Runs `windlass join` for a member.
pub(crate) async fn join(name: &str, folder: &Path) {
    join_with(name, folder, &[]).await.unwrap();
}

/// Runs `windlass join --pull` for a member, without waiting for its agent.
pub(crate) async fn join_pull(name: &str, folder: &Path) -> Result<(), String> {
    let flags = ["--pull", "--no-wait", "--image", "windlass:1"];
    join_with(name, folder, &flags).await
}

pub(crate) async fn join_with(name: &str, folder: &Path, flags: &[&str]) -> Result<(), String> {
    let path = |name: &str| folder.join(name).display().to_string();
    let (hub, member) = (path(HUB), path(name));
    let mut words = vec!["windlass", "join", name, "--quiet"];
    words.extend(["--hub-kubeconfig", &hub, "--member-kubeconfig", &member]);
    words.extend(flags);
    let done = windlass_cli::execute(&words).await;
    done.map_err(|error| error.to_string())
}

/// Adds a member for KubeFleet's agent, as the manual says.
pub(crate) fn join_kubefleet(name: &str, hub: &Server, member: &Server) {
    let definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    member.put(definitions, &windlass_api::crd::applied_work().unwrap());
    let cluster = json!({ "apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
        "metadata": { "name": name },
        "spec": { "identity": { "kind": "User", "name": name }, "heartbeatPeriodSeconds": 15 } });
    hub.put(MEMBER_CLUSTERS, &cluster);
}

async fn join_all(folder: &Path, deliveries: &BTreeMap<&'static str, Delivery>) -> Backups {
    let all = bare().servers.iter();
    simulated::begin(epoch(), u64::MAX - 1, BTreeMap::new());
    let servers = start(all.filter(|(name, _)| **name == HUB || deliveries.contains_key(*name)));
    let wires = servers.iter().map(|(name, server)| {
        let server = server.clone();
        let wire: Wire = Arc::new(move |request| {
            let server = server.clone();
            Box::pin(async move { server.exchange(request).await })
        });
        (address(name), wire)
    });
    // Use a seed that no simulation uses, so that no later object gets the UID of a template object.
    simulated::begin(epoch(), u64::MAX, wires.collect());
    for (name, delivery) in deliveries {
        match delivery {
            Delivery::Push => join(name, folder).await,
            Delivery::Agent => join_pull(name, folder).await.unwrap(),
            Delivery::KubeFleet => join_kubefleet(name, &servers[HUB], &servers[name]),
        }
    }
    let backups = back_up(&servers).await;
    simulated::end();
    backups
}

impl Fleet {
    pub(crate) fn members(&self) -> Vec<&'static str> {
        self.deliveries.lock().keys().copied().collect()
    }

    /// The member with this name, if there is one.
    pub(crate) fn member(&self, name: &str) -> Option<&'static str> {
        let found = self.servers.get_key_value(name);
        found.map(|(name, _)| *name).filter(|name| *name != HUB)
    }

    /// How users last wanted a member to get its objects.
    pub(crate) fn delivery(&self, member: &str) -> Delivery {
        self.deliveries.lock()[member]
    }

    pub(crate) fn set_delivery(&self, member: &'static str, delivery: Delivery) {
        self.deliveries.lock().insert(member, delivery);
    }

    /// The members with our agent.
    pub(crate) fn agents(&self) -> Vec<&'static str> {
        let mut members = self.members();
        members.retain(|it| self.delivery(it) == Delivery::Agent);
        members
    }

    pub(crate) fn server(&self, name: &str) -> &Server {
        &self.servers[name]
    }

    pub(crate) fn servers(&self) -> impl Iterator<Item = (&'static str, &Server)> {
        self.servers.iter().map(|(name, server)| (*name, server))
    }

    /// Applies an object on the hub as a user would.
    pub(crate) fn apply(&self, path: &str, object: &Value) {
        apply(self.server(HUB), path, object);
    }

    /// Deletes an object on the hub, if it is there.
    pub(crate) fn delete(&self, path: &str) {
        delete(self.server(HUB), path);
    }
}
